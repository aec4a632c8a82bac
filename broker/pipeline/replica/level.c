/*
 * level.c - see level.h.
 *
 * While one member runs an older program, or has not been heard since this replica started, the level stays: the old
 * program would stop at the first entry that it does not know.
 */
#include "broker/pipeline/replica/level.h"

#include <sys/param.h>

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/log.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"

static void on_proposed(void *ctx, int err, const struct dl_entry *e, const struct state_result *r)
{
    (void)ctx;
    (void)e;
    (void)r;
    if (err)
        LOG_WARN_EVERY(1000, "new level or window not stored, to be proposed again", "reason=\"%s\"",
                       err_text(err));
}

static void look_at_window(struct front *f)
{
    Ledgermq__Command__RepeatsWindow m = LEDGERMQ__COMMAND__REPEATS_WINDOW__INIT;
    m.names = (uint32_t)f->settings->repeats_window;
    if (state_level(f->state) >= LEVEL_REPEATS && m.names != state_repeats_window(f->state))
        propose_command(f->proposals, CMD_REPEATS_WINDOW, &m.base, on_proposed, NULL);
}

static void look_at_outcomes(struct front *f)
{
    Ledgermq__Command__OutcomesKept m = LEDGERMQ__COMMAND__OUTCOMES_KEPT__INIT;
    m.decisions = (uint32_t)f->settings->outcomes_kept;
    if (state_level(f->state) >= LEVEL_MEMBERS && m.decisions != state_outcomes_kept(f->state))
        propose_command(f->proposals, CMD_OUTCOMES_KEPT, &m.base, on_proposed, NULL);
}

uint32_t level_offered(const struct settings *s)
{
    return s->level_max > 0 && s->level_max < LEVEL_NEWEST ? (uint32_t)s->level_max : LEVEL_NEWEST;
}

void level_raise(struct front *f)
{
    uint32_t level = level_offered(f->settings);
    if (level <= state_level(f->state) || gate_is_paused(f->gate) || !gate_can_write(f->gate))
        return;
    level = MIN(level, dl_node_members_level(f->node));
    if (level <= state_level(f->state))
        return;
    Ledgermq__Command__Level m = LEDGERMQ__COMMAND__LEVEL__INIT;
    m.level = level;
    gate_propose_paused(f->gate, CMD_LEVEL, &m.base, on_proposed, NULL);
}

void level_look(struct front *f)
{
    if (!gate_can_write(f->gate))
        return;
    look_at_window(f);
    look_at_outcomes(f);
    level_raise(f);
}

bool level_require(const struct request *req, uint32_t level, const char *feature)
{
    const struct front *f = req->context;
    if (state_level(f->state) >= level)
        return true;
    reply_code(&req->reply, RC_NOT_SUPPORTED,
               "%s needs level %u, the group is at %u: a replica runs an older version, has levelMax, or was "
               "not heard yet",
               feature, level, state_level(f->state));
    return false;
}
