/* resizer.c - see resizer.h. */
#include "broker/scaling/resizer.h"

#include <sys/param.h>

#include "broker/context/context.h"
#include "broker/request/gate.h"
#include "broker/service/leaders.h"
#include "broker/state/tables/resizes.h"
#include "common/base/clock.h"
#include "proto/command.pb-c.h"

static bool phase_is_over(const struct front *f, const struct topic *t)
{
    const struct resize *r = t->resize;
    struct str group;
    if (r->phase == RESIZE_FENCED)
        return !state_resize_waits(f->state, t, &group);
    /* Each leader grants the whole grace: while there was none, producers could not learn the route. */
    uint64_t until_ms = MAX(r->since_ms, f->leaders->offices[f->leaders->count - 1].serving_ms) + r->grace_ms;
    /* The state's clock is ahead of ours if that of an earlier leader was. */
    return clock_wall_ms() >= until_ms || state_clock_ms(f->state) >= until_ms;
}

static void on_step(void *ctx, int err, const struct dl_entry *e, const struct state_result *r)
{
    (void)ctx, (void)err, (void)e, (void)r;
}

void resizer_look(const struct front *f)
{
    const struct topic *t;
    for (uint32_t i = 0; gate_can_write(f->gate) && (t = state_resizing(f->state, i)); i++) {
        char name[sizeof t->name];
        Ledgermq__Command__ResizeStep step = LEDGERMQ__COMMAND__RESIZE_STEP__INIT;
        step.topic = memcpy(name, t->name, sizeof name);
        step.entry = t->resize->entry;
        if (phase_is_over(f, t))
            propose_command(f->proposals, CMD_RESIZE_STEP, &step.base, on_step, NULL);
    }
}
