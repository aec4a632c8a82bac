/* skips.c - stores and records the dead letter of a message that an operator skips; see skips.h. */
#include "broker/state/skips/skips.h"

struct topic_rec *skips_find_queue(struct state *s, const skip_command *skip, struct disposition_queue *q)
{
    struct topic_rec *t = topics_find_uid(s, skip->topic_uid);
    if (!t || skip->queue_id >= t->t.queue_count || skip->offset >= t->queues[skip->queue_id].max ||
        !group_name_ok(str_of(skip->group))) {
        refuse(s, RC_INVALID_PARAMETER,
               "the message to skip does not exist, or its group's name is not valid");
        return NULL;
    }
    *q = (struct disposition_queue){str_of(skip->group), &t->t, skip->queue_id};
    return t;
}

bool skips_store_letter(struct state *s, const struct entry *e, const struct disposition_queue *q,
                        uint64_t offset)
{
    if (!dispositions_have_room(s, 1)) {
        refuse(s, RC_SYSTEM_ERROR, "the skip cannot be recorded: the table of dispositions has %u ranges",
               DISPOSITIONS_MAX);
        return false;
    }
    if (!agenda_deliver(s, e, 0))
        return false;
    dispositions_record(s, q, offset, offset + 1, DISPOSITION_SKIPPED);
    return true;
}

void skips_refuse_if_finished(struct state *s, const struct disposition_queue *q, uint64_t offset)
{
    if (state_disposition_count(s, q, DISPOSITION_SKIPPED, offset, offset + 1) == 0)
        refuse(s, RC_ILLEGAL_OPERATION, "nothing was skipped: the group has just gone past the message");
}

void skips_apply_to_retry(struct state *s, const struct entry *e, const skip_command *skip,
                          const struct disposition_queue *q)
{
    const struct due *row = timeline_find(&s->agenda, skip->retry->due_ms, skip->retry->position);
    if (!row || row->half) {
        skips_refuse_if_finished(s, q, skip->offset);
    } else if (skips_store_letter(s, e, q, skip->offset)) {
        bool is_recalled = agenda_recall(s, skip->retry);
        ENSURE(is_recalled);
    }
}
