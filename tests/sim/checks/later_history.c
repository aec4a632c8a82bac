/*
 * later_history.c - see later_history.h. What an entry has done is seen in the queues: their new rows are looked at
 * whenever a replica is the first to apply one. So nothing here knows how timers and transactions are kept.
 */
#include "tests/sim/checks/later_history.h"

#include <sys/param.h>

#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/checks/logged.h"
#include "tests/sim/checks/monitors.h"
#include "tests/sim/checks/roster.h"
#include "tests/sim/faults/rot.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/ring.h"

#define LATE_US (5 * SECOND) /* after its time a message is delivered within this, when all is well */

#define AGENDA_ROWS 64u /* of those that wait, so many are read back at a time */

static const struct queue_watch later_queues[LATER_PLACES] = {{SIM_LATER_TOPIC, 0, 0},
                                                              {SIM_LATER_TOPIC, 1, 0},
                                                              {TOPIC_TIMERS, 0, 0},
                                                              {TOPIC_HALVES, 0, 0},
                                                              {TOPIC_GIVEN_UP, 0, 0}};

/* Where a replica's log has a message that waits. */
struct later_row {
    uint64_t position, queue_offset, number;
    uint32_t size;
};

enum fate { SENT, ACKED, REFUSED };

struct later_fate {
    struct later_message m;
    enum fate fate;
    bool commits, rolls_back;   /* its sender has said so, once at least */
    enum half_outcome outcome;  /* as far as it has shown */
    uint32_t checks, questions; /* counted in the log; heard by a producer */
    bool is_at[LATER_PLACES];
    struct later_row first; /* where it waited first */
};

struct later_history {
    struct world *w;
    struct ring fates; /* struct later_fate, by number */
    uint64_t checked;  /* so many were sent before an earlier end */
    struct ring rows;  /* struct later_row: all that have waited, by position */
    struct queue_watch queues[LATER_PLACES];
    uint64_t busy_until_us; /* lateness counts from here at the earliest: see allow_for_entry */
};

static struct later_fate *fate_of(const struct later_history *h, uint64_t number)
{
    return ring_at(&h->fates, number);
}

static const struct later_row *row_of(const struct later_history *h, uint64_t i)
{
    return ring_at(&h->rows, i);
}

/* ---- messages as bytes ---- */

uint64_t later_sent(struct later_history *h, const struct later_message *m)
{
    return ring_add(&h->fates, &(struct later_fate){.m = *m}, sizeof(struct later_fate));
}

const struct later_message *later_message(const struct later_history *h, uint64_t number)
{
    return &fate_of(h, number)->m;
}

/* ---- what waits ---- */

/* The first row at the position or behind it. */
static uint64_t row_at(const struct later_history *h, uint64_t position)
{
    uint64_t low = ring_first(&h->rows), high = h->rows.count;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (row_of(h, middle)->position < position)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static const struct later_row *later_find(struct later_history *h, struct replica *r, const struct due *due)
{
    uint64_t i = row_at(h, due->position);
    if (i < h->rows.count && row_of(h, i)->position == due->position && row_of(h, i)->size == due->size)
        return row_of(h, i);
    world_fail(h->w, "B11: n%u has something to do at position %llu, where nothing waits", replica_id(r) - 1,
               (unsigned long long)due->position);
    return NULL;
}

static void check_is_kept(struct later_history *h, struct replica *r, const struct due *due, uint64_t number)
{
    struct buf *b = buf_new(due->size);
    struct message m;
    bool from_file = false;
    int rc = dl_store_read(replica_store(r), state_lies_at(replica_state(r), due->position), due->size,
                           b->data, &from_file);
    if (from_file && rot_may_have(h->w->rot, r))
        rc = ERR_AGAIN;
    if (rc == 0 && (message_decode(b->data, due->size, true, &m) != 0 || m.body.len < SIM_BODY_MIN ||
                    get_le64(m.body.p) != number))
        rc = ERR_DAMAGED;
    if (rc != 0 && rc != ERR_AGAIN)
        world_fail(h->w, "B14: n%u needs the message at position %llu and does not have it: %s",
                   replica_id(r) - 1, (unsigned long long)due->position, err_text(rc));
    buf_unref(b);
}

void later_check_waiting(struct later_history *h, struct replica *r)
{
    struct due due[AGENDA_ROWS];
    uint32_t found = state_agenda(replica_state(r), due, AGENDA_ROWS);
    for (uint32_t i = 0; i < found; i++) {
        const struct later_row *row = later_find(h, r, &due[i]);
        if (row)
            check_is_kept(h, r, &due[i], row->number);
    }
}

/* ---- what entries do ---- */

static const char *rule_of(const struct later_fate *f)
{
    return f->m.half ? "B10" : "B11";
}

/* Something has come of a transaction: it is in its queue, or waits for its time, or was given up. */
static void on_outcome(struct later_history *h, uint64_t number, enum half_outcome outcome)
{
    struct later_fate *f = fate_of(h, number);
    if (f->outcome != HALF_UNKNOWN)
        world_fail(h->w, "B10: transaction %llu ends as %d, and was %d before", (unsigned long long)number,
                   outcome, f->outcome);
    if (outcome == HALF_COMMITTED && !f->commits)
        world_fail(h->w, "B10: transaction %llu is delivered and nobody has committed it",
                   (unsigned long long)number);
    if (outcome == HALF_GIVEN_UP && f->checks != SIM_CHECKS_MAX)
        world_fail(h->w, "B10: transaction %llu is given up after %u checks", (unsigned long long)number,
                   f->checks);
    f->outcome = outcome;
}

/* The clocks of replicas are ahead of the time by less than SIM_AHEAD_MS. A transaction that is committed after its
 * time never was a timer: that decision delivers it, and it is not late, however long its sender took. */
static void on_delivered(const struct later_history *h, uint64_t number)
{
    const struct later_fate *f = fate_of(h, number);
    const struct world *w = h->w;
    uint64_t due_us = f->m.due_ms > 0 ? (f->m.due_ms - SIM_EPOCH_MS) * MS : 0;
    uint64_t from_us = MAX(h->busy_until_us, due_us);
    if (f->m.due_ms > 0 && w->now_us + SIM_AHEAD_MS * MS <= due_us)
        world_fail(h->w, "B11: message %llu is delivered %llu ms early", (unsigned long long)number,
                   (unsigned long long)(due_us - w->now_us) / MS);
    if (w->well_us > 0 && f->is_at[LATER_TIMERS] && w->now_us > from_us + LATE_US)
        world_fail(h->w, "B11: message %llu is delivered %llu ms late", (unsigned long long)number,
                   (unsigned long long)(w->now_us - due_us) / MS);
    if (!f->m.half && f->outcome == HALF_ROLLED_BACK)
        world_fail(h->w, "B11: message %llu was recalled and is delivered", (unsigned long long)number);
}

void later_on_waiting(struct later_history *h, uint64_t number, const struct message *m)
{
    struct later_row waits = {m->position, m->queue_offset, number, m->total_size};
    ring_add(&h->rows, &waits, sizeof waits);
}

static void on_waits(struct later_history *h, uint64_t number, const struct message *m)
{
    later_on_waiting(h, number, m);
    if (fate_of(h, number)->first.size == 0)
        fate_of(h, number)->first = *row_of(h, h->rows.count - 1);
}

static bool is_intact(const struct later_fate *f, uint64_t number, const struct message *m, uint32_t place)
{
    uint8_t expected[SIM_LATER_BODY_MAX];
    history_fill_body(number, expected, f->m.body_len);
    return m->body.len == f->m.body_len && memcmp(m->body.p, expected, m->body.len) == 0 &&
           (place >= SIM_LATER_QUEUES || place == f->m.queue);
}

static void on_stored(struct later_history *h, uint32_t place, const struct message *m)
{
    uint64_t number = m->body.len < SIM_BODY_MIN ? UINT64_MAX : get_le64(m->body.p);
    if (number >= h->fates.count) {
        world_fail(h->w, "B2: a message is in %s that nobody sent", later_queues[place].topic);
        return;
    }
    struct later_fate *f = fate_of(h, number);
    if (!is_intact(f, number, m, place))
        world_fail(h->w, "B3: message %llu has changed on its way", (unsigned long long)number);
    if (f->fate == REFUSED)
        world_fail(h->w, "B2: message %llu was refused and is stored all the same",
                   (unsigned long long)number);
    if (f->is_at[place])
        world_fail(h->w, "%s: message %llu is twice in %s", rule_of(f), (unsigned long long)number,
                   later_queues[place].topic);
    /* A transaction can end as a timer. When that is due, nothing is decided any more. */
    if (f->m.half && place != LATER_HALVES && !f->is_at[LATER_TIMERS])
        on_outcome(h, number, place == LATER_GIVEN_UP ? HALF_GIVEN_UP : HALF_COMMITTED);
    f->is_at[place] = true;
    if (place == LATER_HALVES || place == LATER_TIMERS)
        on_waits(h, number, m);
    else if (place < SIM_LATER_QUEUES)
        on_delivered(h, number);
}

/* How often somebody was to be asked. */
static void count_checks(struct later_history *h, const struct dl_entry *e)
{
    Ledgermq__Command__HalvesCheck *all =
        ledgermq__command__halves_check__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
    ENSURE(all);
    for (size_t i = 0; i < all->n_halves; i++) {
        struct later_fate *f = fate_of(h, row_of(h, row_at(h, all->halves[i]->position))->number);
        if (all->halves[i]->asked && f->outcome == HALF_UNKNOWN)
            f->checks++;
        h->w->count.hastened += !all->halves[i]->asked && all->halves[i]->next_ms <= all->now_ms;
    }
    ledgermq__command__halves_check__free_unpacked(all, NULL);
}

/* When the clients stop, the leader may still have a backlog, and a spool goes on with its replay. Entries are
 * committed in order, so no delivery can overtake them: with a window of one entry and a slow network, 70 of them
 * take 5 s. Each committed entry therefore excuses its share of a window's time, but never time that is still to come.
 * A group that sits idle while a timer is due commits nothing, and has no excuse. */
static void allow_for_entry(struct later_history *h)
{
    const struct world *w = h->w;
    uint64_t entry_us = world_window_us(w) / w->tune.window_entries;
    if (w->well_us > 0)
        h->busy_until_us = MIN(MAX(h->busy_until_us, w->well_us) + entry_us, w->now_us);
}

static void count_moved(struct later_history *h, const struct dl_entry *e)
{
    const uint8_t *body = dl_entry_body(e);
    for (uint32_t at = CARRYING_HEAD + get_le32(body); at < dl_entry_body_len(e); at += get_be32(body + at))
        h->w->count.moved++;
}

static bool is_of_plain_topic(const struct dl_entry *e)
{
    struct message m;
    return command_is_messages(e->kind) && logged_read(dl_entry_body(e), dl_entry_body_len(e), &m) == 0 &&
           str_is(m.topic, SIM_TOPIC);
}

void later_on_apply(struct later_history *h, struct replica *r, const struct dl_entry *e,
                    const struct state_result *result)
{
    bool is_leaders_own =
        e->kind == CMD_MESSAGES_DUE || e->kind == CMD_MESSAGES_MOVE || e->kind == CMD_HALVES_CHECK;
    allow_for_entry(h);
    if (is_leaders_own && result->code != 0)
        world_fail(h->w, "apply refuses what is due: code %d %s", result->code, result->remark);
    if (e->kind == CMD_HALVES_CHECK)
        count_checks(h, e);
    if (e->kind == CMD_MESSAGES_MOVE)
        count_moved(h, e);
    if (is_of_plain_topic(e))
        return;
    for (uint32_t place = 0; place < LATER_PLACES; place++)
        for (struct message m; queue_watch_next(&h->queues[place], h->w, r, e, &m);)
            on_stored(h, place, &m);
}

/* ---- what clients hear ---- */

/* A timer that is due on arrival goes straight to its queue. */
static bool is_stored(const struct later_fate *f)
{
    return f->m.half ? f->is_at[LATER_HALVES] : f->is_at[LATER_TIMERS] || f->is_at[f->m.queue];
}

static bool waited_at(const struct later_fate *f, uint64_t position, uint64_t queue_offset)
{
    return f->first.position == position && f->first.queue_offset == queue_offset;
}

void later_acked(struct later_history *h, uint64_t number, uint64_t position, uint64_t queue_offset)
{
    struct later_fate *f = fate_of(h, number);
    f->fate = ACKED;
    if (!is_stored(f))
        world_fail(h->w, "B1: message %llu is acknowledged and not there", (unsigned long long)number);
    else if (f->first.size > 0 && !waited_at(f, position, queue_offset))
        world_fail(h->w, "B7: message %llu is acknowledged at position %llu, where it is not",
                   (unsigned long long)number, (unsigned long long)position);
}

bool later_asked(struct later_history *h, struct str message, uint64_t position, uint64_t queue_offset,
                 uint64_t *number)
{
    struct message m;
    bool is_read =
        message_decode((const uint8_t *)message.p, message.len, true, &m) == 0 && m.body.len >= SIM_BODY_MIN;
    *number = is_read ? get_le64(m.body.p) : UINT64_MAX;
    struct later_fate *f = *number < h->fates.count ? fate_of(h, *number) : NULL;
    if (!f || !f->is_at[LATER_HALVES] || !is_intact(f, *number, &m, (uint32_t)m.queue_id) ||
        !waited_at(f, position, queue_offset))
        world_fail(h->w, "B10: a producer is asked about position %llu, where it has no such transaction",
                   (unsigned long long)position);
    else if (++f->questions > MIN(f->checks, SIM_CHECKS_MAX))
        world_fail(h->w, "B10: the producer of transaction %llu is asked %u times; the log counts %u",
                   (unsigned long long)*number, f->questions, f->checks);
    return !world_failed(h->w);
}

void later_refused(struct later_history *h, uint64_t number)
{
    struct later_fate *f = fate_of(h, number);
    f->fate = REFUSED;
    if (is_stored(f))
        world_fail(h->w, "B2: message %llu is stored and its sender is told it is not",
                   (unsigned long long)number);
}

void later_decides(struct later_history *h, uint64_t number, enum half_outcome outcome)
{
    struct later_fate *f = fate_of(h, number);
    f->commits |= outcome == HALF_COMMITTED;
    f->rolls_back |= outcome == HALF_ROLLED_BACK;
}

/* Does the answer to a decision (code 0: taken, else refused) agree with what has come of the transaction? */
static bool fits(const struct later_fate *f, enum half_outcome outcome, int32_t code)
{
    if (outcome == HALF_COMMITTED)
        return (f->outcome == HALF_COMMITTED) == (code == 0) && (f->outcome != HALF_UNKNOWN || f->rolls_back);
    return code == 0 ? f->outcome == HALF_UNKNOWN || f->outcome == HALF_ROLLED_BACK
                     : f->outcome == HALF_COMMITTED || f->outcome == HALF_GIVEN_UP;
}

void later_answered(struct later_history *h, uint64_t number, enum half_outcome outcome, int32_t code)
{
    struct later_fate *f = fate_of(h, number);
    if (!f->m.half) { /* recalled, or delivered before */
        if (f->is_at[f->m.queue] == (code == 0))
            world_fail(h->w, "B11: recalling message %llu is answered with %d, and it is %sdelivered",
                       (unsigned long long)number, code, f->is_at[f->m.queue] ? "" : "not ");
    } else if ((code != 0 && code != RC_ILLEGAL_OPERATION) || !fits(f, outcome, code)) {
        world_fail(h->w, "B10: who ends transaction %llu with %d is answered with %d; it was %d",
                   (unsigned long long)number, outcome, code, f->outcome);
    }
    if (outcome == HALF_ROLLED_BACK && code == 0)
        f->outcome = HALF_ROLLED_BACK;
    else if (f->m.half && outcome == HALF_COMMITTED && f->outcome == HALF_UNKNOWN)
        f->outcome = HALF_ROLLED_BACK; /* by one who has not heard it */
}

/* ---- the end ---- */

bool later_is_settled(const struct later_history *h)
{
    return state_agenda_count(replica_state(roster_first(h->w->roster))) == 0;
}

static void check_timer(const struct later_history *h, uint64_t number)
{
    const struct later_fate *f = fate_of(h, number);
    bool recalled = f->outcome == HALF_ROLLED_BACK || f->rolls_back; /* or it may be: the answer was lost */
    if (f->is_at[LATER_TIMERS] && !f->is_at[f->m.queue] && !recalled)
        world_fail(h->w, "B11: message %llu was never delivered", (unsigned long long)number);
}

static void check_transaction(const struct later_history *h, uint64_t number)
{
    const struct later_fate *f = fate_of(h, number);
    enum half_outcome known = state_outcome(replica_state(roster_first(h->w->roster)), f->first.queue_offset);
    enum half_outcome seen = f->outcome;
    if (seen == HALF_UNKNOWN && f->rolls_back) /* that shows nowhere else when the answer was lost */
        seen = HALF_ROLLED_BACK;
    if (seen == HALF_UNKNOWN || seen != known)
        world_fail(h->w, "B10: transaction %llu has ended as %d; the replicas say %d",
                   (unsigned long long)number, seen, known);
    if (seen == HALF_COMMITTED && !f->is_at[f->m.queue])
        world_fail(h->w, "B10: transaction %llu was committed and is not in its queue",
                   (unsigned long long)number);
}

void later_at_end(struct later_history *h)
{
    for (uint64_t number = h->checked; number < h->fates.count; number++) {
        if (!fate_of(h, number)->m.half)
            check_timer(h, number);
        else if (fate_of(h, number)->is_at[LATER_HALVES])
            check_transaction(h, number);
    }
    h->checked = h->fates.count;
}

struct later_history *later_history_new(struct world *w)
{
    struct later_history *h = mem_new(1, sizeof *h);
    h->w = w;
    memcpy(h->queues, later_queues, sizeof h->queues);
    return h;
}

void later_history_free(struct later_history *h)
{
    ring_release(&h->fates);
    ring_release(&h->rows);
    free(h);
}
