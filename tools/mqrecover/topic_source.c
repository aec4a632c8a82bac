/* topic_source.c - follows the archived log from the moment on, for what a topic got or was meant to get. */
#include "tools/mqrecover/topic_source.h"

#include <inttypes.h>

#include "broker/messaging/produce/entry.h"
#include "broker/messaging/transaction/transactions.h"
#include "broker/pipeline/message/parking.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "dledger/store/store.h"
#include "proto/command.pb-c.h"
#include "tools/mqrecover/topic_moment.h"
#include "tools/mqrecover/topic_waiting.h"
#include "tools/mqrecover/topic_walker.h"

struct refused_commit {
    uint64_t position; /* of the half message */
    UT_hash_handle hh;
};

/* The outbox has the uid 0 while it drops none of the topic's messages. */
struct walkers {
    struct walker topic, outbox;
    bool has_given_up;              /* The last entry has added to TOPIC_GIVEN_UP. */
    struct refused_commit *refused; /* a hash table */
    dl_pos_t done_to;               /* The entries before this position have been followed. */
    /* The rest is about the entries behind damage, which the state has not seen. */
    dl_index_t last_seen;
    bool is_deleted;
    struct rows waiting;
};

/* ---- the log after the moment ---- */

static bool is_waiting(const struct state *s, const Ledgermq__Command__DueRef *row)
{
    struct due found;
    return state_agenda_from(s, &(struct due){.due_ms = row->due_ms, .position = row->position}, &found, 1) ==
               1 &&
           found.position == row->position;
}

/* Call it before the entry is applied, which takes the timers off the agenda and drops them. */
static int visit_dropped_timers(struct walker *w, const struct chunk_entry *entry, struct err *err)
{
    struct str command;
    struct rd body = walker_split_entry(entry, &command);
    Ledgermq__Command__MessagesDue *due =
        ledgermq__command__messages_due__unpack(NULL, command.len, (const uint8_t *)command.p);
    struct message m;
    int rc = 0;
    for (size_t i = 0;
         rc == 0 && due && i < due->n_rows && message_decode(body.p, rd_left(&body), false, &m) == 0; i++) {
        dl_pos_t position = walker_position_in(entry, body.p);
        const uint8_t *bytes = rd_take(&body, m.total_size);
        if (str_is(m.topic, w->source->topic) && is_waiting(w->state, due->rows[i]))
            rc = walker_visit(w, bytes, (struct located){position, m.total_size, NO_QUEUE, position}, err);
    }
    ledgermq__command__messages_due__free_unpacked(due, NULL);
    return rc;
}

static bool was_refused(const struct walkers *both, uint64_t position)
{
    struct refused_commit *found;
    HASH_FIND(hh, both->refused, &position, sizeof position, found);
    return found != NULL;
}

static void free_refused(struct walkers *both)
{
    struct refused_commit *c = both->refused;
    HASH_CLEAR(hh, both->refused);
    for (struct refused_commit *next; c; c = next) {
        next = c->hh.next;
        free(c);
    }
}

static int visit_given_up(struct walkers *both, const struct chunk_entry *entry, uint64_t half_position,
                          struct err *err)
{
    struct walker *w = &both->topic;
    struct rd body = walker_split_entry(entry, &(struct str){0});
    struct message m;
    if (message_decode(body.p, rd_left(&body), false, &m) != 0 || !unpark_message(&m) ||
        !str_is(m.topic, w->source->topic))
        return 0;
    dl_pos_t position = walker_position_in(entry, body.p);
    if (was_refused(both, half_position) ||
        str_is(message_property(m.properties, PROPERTY_LAST_ANSWER), "commit"))
        return walker_visit(w, body.p, (struct located){position, m.total_size, NO_QUEUE, position}, err);
    ++*w->source->given_up;
    return 0;
}

/* Returns the numbers of a CMD_HALF_END, or zeros for any other entry. */
static Ledgermq__Command__HalfEnd decision_of(const struct chunk_entry *entry)
{
    Ledgermq__Command__HalfEnd decision = LEDGERMQ__COMMAND__HALF_END__INIT;
    struct str command;
    if (entry->head.kind != CMD_HALF_END)
        return decision;
    (void)walker_split_entry(entry, &command);
    Ledgermq__Command__HalfEnd *m =
        ledgermq__command__half_end__unpack(NULL, command.len, (const uint8_t *)command.p);
    decision = m ? *m : decision;
    ledgermq__command__half_end__free_unpacked(m, NULL);
    return decision;
}

/* A commit that finds no topic leaves its transaction undecided, until the broker gives that up. The next leader does
 * not know of the commit, but the log has it. */
static int follow_decision(struct walkers *both, const struct chunk_entry *entry, struct err *err)
{
    Ledgermq__Command__HalfEnd d = decision_of(entry);
    if (d.outcome == HALF_COMMITTED && state_half(both->topic.state, d.position) &&
        !was_refused(both, d.position)) {
        struct refused_commit *c = mem_new(1, sizeof *c);
        c->position = d.position;
        HASH_ADD(hh, both->refused, position, sizeof c->position, c);
    }
    return d.outcome == HALF_GIVEN_UP && both->has_given_up ? visit_given_up(both, entry, d.position, err)
                                                            : 0;
}

static void on_arrival(void *arg, const struct topic *t, uint32_t queue_id, uint64_t max_offset)
{
    struct walkers *both = arg;
    struct walker *w = t->uid == both->topic.uid ? &both->topic : &both->outbox;
    (void)max_offset;
    both->has_given_up |= strcmp(t->name, TOPIC_GIVEN_UP) == 0;
    if (t->uid == w->uid)
        rows_add(&w->arrivals, &(uint64_t){queue_id});
}

static bool may_delete(const struct topic_source *source, const struct chunk_entry *entry)
{
    return topic_moment_may_delete(entry, (struct topic_name){source->topic, source->broker}, &(uint64_t){0});
}

static int follow(void *arg, const struct chunk_entry *entry, struct err *err)
{
    struct walkers *both = arg;
    struct walker *w = &both->topic;
    const struct topic *t = state_topic(w->state, str_of(w->source->topic));
    bool was_static = t && t->static_topic;
    int rc = !t && entry->head.kind == CMD_MESSAGES_DUE ? visit_dropped_timers(w, entry, err) : 0;
    both->has_given_up = false;
    if (walker_topic(w) && may_delete(w->source, entry))
        w->source->on_deletion(w->source->arg, walker_topic(w));
    bool has_successor = t && !walker_topic(w);
    uint32_t uid = t ? t->uid : 0;
    rc = rc != 0 ? rc : replay_entry(w->source->replay, entry, err);
    *w->source->has_later_losses |=
        has_successor && replay_topic_uid(w->source->replay, w->source->topic) != uid;
    rc = rc != 0 ? rc : walker_visit_arrivals(w, entry, err);
    rc = rc != 0 ? rc : walker_visit_arrivals(&both->outbox, entry, err);
    rc = rc != 0 ? rc : follow_decision(both, entry, err);
    t = state_topic(w->state, str_of(w->source->topic));
    if (t && t->static_topic)
        both->outbox.uid = 0;
    else if (rc == 0 && was_static)
        rc = walker_read_present(&both->outbox, state_topic(w->state, STR(TOPIC_OUTBOX)), err);
    both->done_to = rc == 0 ? entry->head.pos + entry->head.len : both->done_to;
    return rc;
}

/* ---- the log behind damage ---- */

static void note_waiting(struct walkers *both, const struct chunk_entry *entry)
{
    struct rd body = walker_split_entry(entry, &(struct str){0});
    uint32_t kind = entry->head.kind;
    uint64_t due_ms =
        kind == CMD_MESSAGE_LATER ? entry_due_ms(entry->record + DL_RECORD_HEAD) : decision_of(entry).due_ms;
    dl_pos_t position = walker_position_in(entry, body.p);
    if (due_ms > 0 || kind == CMD_HALF_PUT || kind == CMD_HALF_RESTORE)
        rows_add(&both->waiting, &(struct waiting_row){position, rd_left(&body), position, due_ms});
}

static int on_later_entry(void *arg, const struct chunk_entry *entry, struct err *err)
{
    struct walkers *both = arg;
    struct walker *w = &both->topic;
    int rc = 0;
    if (both->last_seen > 0 && entry->head.index > both->last_seen + 1)
        rc = walker_pass_damage(w,
                                err_set(err, ERR_DAMAGED,
                                        "the entries %" PRIu64 " to %" PRIu64 " cannot be read",
                                        both->last_seen + 1, entry->head.index - 1),
                                err);
    both->last_seen = entry->head.index;
    both->is_deleted |= may_delete(w->source, entry);
    if (w->source->has_ended)
        note_waiting(both, entry);
    Ledgermq__Command__HalfEnd d = decision_of(entry);
    rc = rc != 0 || d.outcome != HALF_GIVEN_UP ? rc : visit_given_up(both, entry, d.position, err);
    rc = rc != 0 ? rc : walker_scan_entry(w, entry, both->is_deleted, err);
    return rc != 0 ? rc : walker_scan_entry(&both->outbox, entry, true, err);
}

static int on_later_message(void *arg, const uint8_t *bytes, const struct message_row *row, struct err *err)
{
    struct walkers *both = arg;
    struct located at = {row->position, row->size, both->is_deleted ? NO_QUEUE : 0, NO_OFFSET};
    int rc = walker_visit_if_own(&both->topic, bytes, at, err);
    at.queue_id = NO_QUEUE;
    return rc != 0 ? rc : walker_visit_if_own(&both->outbox, bytes, at, err);
}

static int read_behind_damage(struct walkers *both, struct err *err)
{
    const struct shipped_log *log = both->topic.source->log;
    struct salvage rest = {
        .log = log, .on_entry = on_later_entry, .on_message = on_later_message, .arg = both};
    both->is_deleted = !walker_topic(&both->topic);
    int rc = salvage_read(&rest, both->done_to, UINT64_MAX, err);
    salvage_release(&rest);
    return rc;
}

/* ---- the whole ---- */

static int read_later_log(struct walkers *both, dl_index_t last, struct err *err)
{
    const struct topic_source *source = both->topic.source;
    struct state *state = source->replay->state;
    both->done_to = state_place(state).end;
    state_on_arrival(state, on_arrival, both);
    int rc = shipped_log_read(source->log, state_applied(state) + 1, last, follow, both, err);
    state_on_arrival(state, NULL, NULL);
    bool is_damaged = rc == ERR_DAMAGED;
    rc = both->outbox.is_stopped ? rc : walker_pass_damage(&both->topic, rc, err);
    const struct topic *t = state_topic(state, str_of(source->topic));
    *source->has_later_losses |=
        !walker_topic(&both->topic) && replay_has_expired(source->replay, source->topic);
    if (rc == 0 && t && t->static_topic && (is_damaged || source->has_ended))
        rc = walker_read_present(&both->outbox, state_topic(state, STR(TOPIC_OUTBOX)), err);
    return rc != 0 || !is_damaged ? rc : read_behind_damage(both, err);
}

int topic_source_read(const struct topic_source *source, dl_index_t last, struct err *err)
{
    struct state *state = source->replay->state;
    struct walkers both = {.topic = walker_of(source, false),
                           .outbox = walker_of(source, true),
                           .waiting = ROWS_OF(struct waiting_row)};
    int rc = walker_read_present(&both.topic, state_topic(state, str_of(source->topic)), err);
    rc = rc != 0 ? rc : read_later_log(&both, last, err);
    rc = rc != 0 || !source->has_ended ? rc : topic_waiting_read(source, &both.waiting, err);
    rows_release(&both.waiting);
    free_refused(&both);
    walker_release(&both.topic);
    walker_release(&both.outbox);
    return rc;
}
