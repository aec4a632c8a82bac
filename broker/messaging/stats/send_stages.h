/*
 * send_stages.h - measures the stages through which the leader takes a batch of log entries.
 *
 *     admit    from the start of the turn that read the requests, until the batch is appended
 *     sync     from then until the leader's own disk has it; this runs beside `commit`, and may take longer
 *     commit   from then until a quorum has it, and it is next to be applied
 *     apply    from then until the end of the turn in which its last answer is made
 *
 * One batch is followed at a time, so that a message costs nothing. Loop thread.
 */
#ifndef BROKER_STATS_SEND_STAGES_H
#define BROKER_STATS_SEND_STAGES_H

#include "common/runtime/metrics.h"
#include "dledger/node.h"

enum send_stage { STAGE_ADMIT, STAGE_SYNC, STAGE_COMMIT, STAGE_APPLY, SEND_STAGES };

/* All zeros are a valid start. */
struct send_stages {
    struct dl_batch batch;
    uint64_t began_us[SEND_STAGES]; /* It is 0 for a stage that is not running. */
    struct metric_hist times[SEND_STAGES];
};

/* `appended` is the batch of the turn that began at `turn_us`, and `applied` is the last applied entry. */
void send_stages_on_turn_end(struct send_stages *s, uint64_t turn_us, struct dl_batch appended,
                             dl_index_t applied);
void send_stages_on_persisted(struct send_stages *s, dl_index_t index);
/* Call this before the entry is applied. */
void send_stages_on_apply(struct send_stages *s, dl_index_t index);
/* Forgets the batch, because another leader may replace it. */
void send_stages_on_role_changed(struct send_stages *s);

void send_stages_print(struct send_stages *s, const char *labels, struct bld *out);

#endif
