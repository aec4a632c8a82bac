/* send_stages.c - see send_stages.h. */
#include "broker/messaging/stats/send_stages.h"

#include <stdio.h>
#include <string.h>

#include "common/base/clock.h"

#define METRIC           "ledgermq_send_stage_seconds"
#define LABELS_MAX_BYTES 1024

static bool is_running(const struct send_stages *s, enum send_stage stage)
{
    return s->began_us[stage] != 0;
}

/* Returns the time, at which the next stage begins. */
static uint64_t end_stage(struct send_stages *s, enum send_stage stage)
{
    uint64_t now_us = clock_mono_us();
    metric_hist_add(&s->times[stage], now_us - s->began_us[stage]);
    s->began_us[stage] = 0;
    return now_us;
}

void send_stages_on_turn_end(struct send_stages *s, uint64_t turn_us, struct dl_batch appended,
                             dl_index_t applied)
{
    if (is_running(s, STAGE_APPLY) && applied >= s->batch.last)
        (void)end_stage(s, STAGE_APPLY);
    bool follows_one = is_running(s, STAGE_SYNC) || is_running(s, STAGE_COMMIT) || is_running(s, STAGE_APPLY);
    if (follows_one || appended.first == 0)
        return;
    s->batch = appended;
    s->began_us[STAGE_ADMIT] = turn_us;
    s->began_us[STAGE_SYNC] = s->began_us[STAGE_COMMIT] = end_stage(s, STAGE_ADMIT);
}

void send_stages_on_persisted(struct send_stages *s, dl_index_t index)
{
    if (is_running(s, STAGE_SYNC) && index >= s->batch.last)
        (void)end_stage(s, STAGE_SYNC);
}

void send_stages_on_apply(struct send_stages *s, dl_index_t index)
{
    if (is_running(s, STAGE_COMMIT) && index >= s->batch.first)
        s->began_us[STAGE_APPLY] = end_stage(s, STAGE_COMMIT);
}

void send_stages_on_role_changed(struct send_stages *s)
{
    memset(s->began_us, 0, sizeof s->began_us);
}

void send_stages_print(struct send_stages *s, const char *labels, struct bld *out)
{
    static const char *const names[SEND_STAGES] = {"admit", "sync", "commit", "apply"};
    metrics_family(out, METRIC,
                   "time of sampled batches in the leader's stages admit, sync, commit and apply",
                   METRIC_HIST);
    for (int stage = 0; stage < SEND_STAGES; stage++) {
        char own[LABELS_MAX_BYTES];
        ENSURE(snprintf(own, sizeof own, "%s,stage=\"%s\"", labels, names[stage]) < LABELS_MAX_BYTES);
        metrics_hist(out, METRIC, &s->times[stage], own);
    }
}
