/* mirror.c - see mirror.h. */
#include "console/cache/mirror.h"

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "console/cache/curves.h"
#include "console/cache/rules.h"

#define TICK_MS 100u
/* The rules go through all rows, so they run less often in a large cluster: once a second with 60,000. */
#define ROWS_PER_MS 60u

static void on_tick(void *arg)
{
    struct mirror *m = arg;
    fleet_tick(&m->fleet);
    if (clock_mono_ms() - m->judged_ms >=
        (HASH_COUNT(m->census.readings) + HASH_COUNT(m->census.groups)) / ROWS_PER_MS) {
        m->judged_ms = clock_mono_ms();
        rules_apply(&m->problems, &m->fleet, &m->census, &m->history);
    }
    if (m->census.topics && history_begin_round(&m->history, clock_wall_ms())) {
        curves_note(&m->history, &m->fleet, &m->census);
        history_end_round(&m->history);
    }
    timer_start(&m->tick, TICK_MS);
}

struct mirror *mirror_new(struct loop *loop, const struct settings *settings, struct namesrv_list *namesrv)
{
    struct mirror *m = mem_new(1, sizeof *m);
    m->census.max_bytes = (size_t)settings->mirror_max_bytes;
    m->history.max_bytes = (uint64_t)settings->history_max_bytes;
    m->history.step_ms = (uint64_t)settings->history_step_ms;
    m->silence_file = silence_file_open(settings->data_dir, &m->problems);
    fleet_init(&m->fleet, loop, settings, namesrv, &m->census);
    timer_init(&m->tick, loop, on_tick, m);
    timer_start(&m->tick, 0);
    return m;
}

void mirror_free(struct mirror *m)
{
    if (!m)
        return;
    timer_release(&m->tick);
    fleet_release(&m->fleet);
    census_release(&m->census);
    silence_file_close(m->silence_file);
    problems_release(&m->problems);
    history_release(&m->history);
    free(m);
}
