/*
 * range.c - from where on the log is kept.
 *
 *   LOG_FORGET   what lies before this position is forgotten, on all replicas alike. Who proposes that, and when, and
 *                how the files go: broker/storage/retention/retention.c
 */
#include <sys/param.h>

#include "broker/state/internal.h"

dl_pos_t state_archive_limit(const struct state *s)
{
    const struct archive_head *head = &s->archive.head;
    return head->origin != 0 ? MIN(head->end, head->shipped.end) : UINT64_MAX;
}

bool range_may_forget(struct state *s, const struct entry *e, dl_pos_t before)
{
    struct due carried;
    bool passes_carried = timeline_first(&s->carried_places, &carried, 1) > 0 && before > carried.due_ms;
    if (before > e->body_pos || before > state_needed_from(s) || passes_carried)
        refuse(s, RC_ILLEGAL_OPERATION, "messages are needed there");
    else if (before > s->kept_from && before > state_archive_limit(s))
        refuse(s, RC_ILLEGAL_OPERATION, "the archive lacks messages that are there");
    return s->result.code == 0;
}

void range_forget(struct state *s, dl_pos_t before)
{
    ENSURE(before > s->kept_from);
    s->kept_from = before;
    age_forget(s, before);
    state_trim(s, before);
    uint8_t fields[8];
    put_le64(fields, before);
    struct key key = key_named(range_table.letter, STR(""));
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static void apply_forget(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    dl_pos_t before = ((const Ledgermq__Command__LogForget *)msg)->before;
    if (range_may_forget(s, e, before) && before > s->kept_from) /* It may have been proposed twice. */
        range_forget(s, before);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    s->kept_from = rd_le64(value);
    state_trim(s, s->kept_from);
    return rd_left(key) > 0 || value->bad || rd_left(value) > 0 ? ERR_DAMAGED : 0;
}

static uint64_t digest(const struct state *s)
{
    return digest_u64(DIGEST_SEED, s->kept_from);
}

const struct table range_table = {
    .letter = 'k',
    .name = "range of the log",
    .commands = {{CMD_LOG_FORGET, LEVEL_REPEATS, COMMAND(log_forget), false, apply_forget}},
    .load = load,
    .digest = digest,
};

void state_trim(struct state *s, dl_pos_t log_begin)
{
    if (s->log_begin < log_begin)
        s->log_begin = log_begin;
}

dl_pos_t state_log_begin(const struct state *s)
{
    return s->kept_from;
}
