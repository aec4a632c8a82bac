/* verdicts.c - see verdicts.h. It also has the dispositions' row, which needs the leases. */
#include "broker/state/readers/verdicts.h"

#include <sys/param.h>

#include "broker/state/internal.h"
#include "broker/state/leases/leases.h"

struct message_verdict state_verdict(const struct state *s, const struct disposition_queue *q,
                                     uint64_t offset)
{
    uint64_t committed = 0;
    bool has_offset = state_offset(s, q->group, str_of(q->topic->name), q->queue_id, &committed) == 0;
    const struct lease_queue *leases = state_lease_queue(s, q->group, q->topic, q->queue_id);
    bool is_below = has_offset && offset < committed;
    bool is_passed = is_below || (leases && offset < leases->cursor && !state_lease(leases, offset));
    const struct disposition *range = state_disposition(s, q, offset);
    if (range)
        return (struct message_verdict){!is_passed && range->kind != DISPOSITION_SKIPPED, true, range->kind,
                                        range->earliest_ms, range->latest_ms};
    bool is_unknown =
        is_below && !offset_is_accounted(s, (const struct topic_rec *)q->topic, q->group, q->queue_id);
    return (struct message_verdict){.is_pending = !is_passed,
                                    .has_kind = is_passed,
                                    .kind = is_unknown ? DISPOSITION_UNKNOWN : DISPOSITION_CONSUMED};
}

/* A reset voids the leases, which alone show what was acknowledged behind the committed offset. */
static void move_offset(struct state *s, const struct offset_move *move)
{
    const struct disposition_queue q = {move->group, &move->topic->t, move->queue_id};
    const struct lease_queue *leases = state_lease_queue(s, q.group, q.topic, q.queue_id);
    if (s->level < LEVEL_OWED || move->kind == OFFSET_ADVANCED || !leases)
        return;
    for (const struct lease *lease = state_lease_from(leases, 0), *next; lease; lease = next) {
        next = state_lease_from(leases, lease->offset + 1);
        uint64_t first = lease->offset + 1, end = next ? next->offset : leases->cursor;
        dispositions_erase(s, &q, first, end, DISPOSITIONS_OF_DOUBT);
        (void)dispositions_fill(s, &q, first, end, DISPOSITION_CONSUMED);
    }
    /* offsets.c sees to what is below. */
    uint64_t committed = offset_or_zero(s, move->topic, q.group, q.queue_id);
    if (move->kind == OFFSET_REMOVED || move->is_by_operator)
        dispositions_erase(s, &q, MAX(move->offset, committed), leases->cursor,
                           DISPOSITION_BIT(DISPOSITION_SKIPPED));
}

const struct table dispositions_table = {
    .letter = DISPOSITIONS_LETTER,
    .name = "dispositions",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_DISPOSITIONS_TRIM, LEVEL_OWED, COMMAND(dispositions_trim), false,
                  dispositions_apply_trim}},
    .numbers = "42",
    .load = dispositions_load,
    .digest = dispositions_digest,
    .release = dispositions_release,
    .drop_topic = dispositions_drop_topic,
    .drop_group = dispositions_drop_group,
    .move_offset = move_offset,
};
