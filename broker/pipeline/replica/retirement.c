/* retirement.c - reads and changes this group's phase of retirement; see retirement.h. */
#include "broker/pipeline/replica/retirement.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/pipeline/config/settings.h"
#include "common/base/clock.h"
#include "common/base/cut.h"
#include "proto/command.pb-c.h"

#define KEY            RETIREMENT_SETTING /* Its value has the members of struct retirement, with spaces between. */
#define PERMISSION_KEY "brokerPermission"
#define WRITE_BIT      2u

static int64_t number_or(struct str text, int64_t otherwise)
{
    int64_t number;
    return str_to_i64(text, &number) ? number : otherwise;
}

static struct str value_of(const struct state *s, const char *key)
{
    const struct override *o = state_override(s, str_of(key));
    return str_of(o ? o->value : "");
}

struct retirement retirement_read(const struct state *s)
{
    struct str text = value_of(s, KEY);
    struct retirement r = {.phase = retirement_phase_named(str_cut(&text, ' '))};
    r.phase = r.phase == RETIREMENT_PHASES ? RETIREMENT_ACTIVE : r.phase;
    r.since_ms = number_or(str_cut(&text, ' '), 0);
    r.permission = number_or(text, -1);
    return r;
}

bool retirement_allows_new_topic(const struct state *s, struct str topic)
{
    return retirement_read(s).phase == RETIREMENT_ACTIVE || str_starts(topic, RETRY_PREFIX) ||
           str_starts(topic, DLQ_PREFIX);
}

void retirement_propose(const struct front *f, enum retirement_phase phase, proposed_fn done, void *ctx)
{
    struct retirement old = retirement_read(f->state);
    bool was_closed = retirement_is_closed(old.phase), is_closed = retirement_is_closed(phase);
    int64_t earlier = was_closed ? old.permission : number_or(value_of(f->state, PERMISSION_KEY), -1);
    int64_t permission = is_closed ? (uint32_t)f->settings->broker_permission & ~WRITE_BIT : earlier;
    char phase_text[OVERRIDE_TEXT_MAX + 1] = "", permission_text[OVERRIDE_TEXT_MAX + 1] = "";
    if (phase != RETIREMENT_ACTIVE)
        snprintf(phase_text, sizeof phase_text, "%s %" PRIu64 " %" PRId64, retirement_phase_name(phase),
                 clock_wall_ms(), earlier);
    if (permission >= 0)
        snprintf(permission_text, sizeof permission_text, "%" PRId64, permission);
    Ledgermq__Command__Setting settings[] = {LEDGERMQ__COMMAND__SETTING__INIT,
                                             LEDGERMQ__COMMAND__SETTING__INIT};
    Ledgermq__Command__Setting *list[] = {&settings[0], &settings[1]};
    settings[0].key = KEY;
    settings[0].value = phase_text;
    settings[1].key = PERMISSION_KEY;
    settings[1].value = permission_text;
    Ledgermq__Command__SettingsPut put = LEDGERMQ__COMMAND__SETTINGS_PUT__INIT;
    put.settings = list;
    put.n_settings = was_closed == is_closed ? 1 : 2;
    propose_command(f->proposals, CMD_SETTINGS_PUT, &put.base, done, ctx);
}
