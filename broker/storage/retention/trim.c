/* trim.c - goes through the topics in pieces, and proposes their new minimum offsets in batches; see trim.h. */
#include "broker/storage/retention/trim.h"

#include <sys/param.h>

#include "broker/pipeline/request/propose.h"
#include "broker/storage/retention/index/offset_loader.h"
#include "common/base/mem.h"
#include "proto/command.pb-c.h"

#define STEPS_PER_PIECE 64u
#define ROWS_AT_ONCE    170u   /* a block of the index */
#define BATCH_ITEMS     1024u  /* Limits the topics of one entry, and its light queues. */
#define BATCH_MINS      32768u /* An entry is proposed once it has so many queues. */

/* The positions whose offsets decide a queue's minimum. */
enum mark { MARK_FIRST, MARK_END, MARK_KEPT, MARKS };

struct trimmer {
    const struct front *f;
    deletion_step_fn done;
    void *arg;
    const struct deletion_order *order;
    struct cut **cuts;
    struct piecework work;
    struct offset_loader loader;

    struct topic_trim { /* the topic that is being looked at */
        uint32_t uid, queue_id;
        enum { TOPIC_BEGINS, TOPIC_IS_SCANNED, TOPIC_IS_MEASURED } stage;
        bool is_in_queue;
        uint64_t scanned; /* the next offset of the scan */
        bool is_light_parent;
        dl_pos_t marks[MARKS];
        uint64_t offsets[MARKS];
        uint32_t found;   /* of the offsets of this queue */
        bool differs;     /* Some minimum is not where the deletion alone would put it. */
        bool expires;     /* Its own retention takes messages. */
        struct rows mins; /* pairs of a queue and its minimum */
    } topic;

    Ledgermq__Command__TopicTrim batch[BATCH_ITEMS];
    uint32_t batch_count, batch_mins, next_hold;
};

static bool has_archive(const struct trimmer *t)
{
    return state_archive(t->f->state)->head.origin != 0;
}

/* ---- the topics of plain light queues ---- */

/* A plain light queue has only positions. Its messages' topics are those whose indexes have them too. */
static int scan_queue(struct trimmer *t, const struct topic *topic)
{
    struct topic_trim *at = &t->topic;
    if (!at->is_in_queue) {
        int rc = offset_loader_find(&t->loader, topic, at->queue_id, t->order->begin, &at->scanned);
        at->is_in_queue = rc == 0;
        return rc;
    }
    struct index_row rows[ROWS_AT_ONCE];
    uint32_t count, i = 0;
    int rc = offset_loader_rows(&t->loader, topic, at->queue_id, at->scanned, ROWS_AT_ONCE, rows, &count);
    if (rc != 0)
        return rc;
    for (; i < count && rows[i].position < t->order->before; i++)
        at->is_light_parent |= rows_find(&t->order->owed->positions, rows[i].position) != NULL;
    at->scanned += i;
    at->is_in_queue = count > 0 && i == count;
    at->queue_id += !at->is_in_queue;
    return 0;
}

/* ---- one topic ---- */

/* Returns the position up to which the topic's messages are trimmed here. */
static dl_pos_t end_of(const struct trimmer *t, const struct topic *topic)
{
    const struct archived_topic *archived = state_archived_topic(topic);
    if (!has_archive(t))
        return t->order->before;
    if (!state_is_carried(topic))
        return 0;
    return archived->span_count > 1 ? archived->spans[1].from : t->order->begin;
}

/* Returns false if it is certain, without a load, that the deletion takes nothing that is owed. */
static bool may_take_owed(const struct trimmer *t, const struct topic *topic)
{
    const struct owed_topic *owed = owed_topic(t->order->owed, topic->uid);
    bool may = t->topic.marks[MARK_KEPT] < t->order->before;
    for (uint32_t id = 0; owed && !may && id < owed->queue_count; id++)
        may = owed->from[id] != OWED_NONE &&
              owed->from[id] < state_offset_at(t->f->state, topic, id, t->order->before).high;
    return may;
}

/* Sets the marks. Returns false if the topic needs no trim. */
static bool begin_measuring(struct trimmer *t, const struct topic *topic)
{
    struct topic_trim *at = &t->topic;
    const struct owed *owed = t->order->owed;
    dl_pos_t end = at->marks[MARK_END] = end_of(t, topic);
    if (has_archive(t) && !state_is_carried(topic))
        return false;
    if (expiry_has_own_time(topic)) {
        dl_pos_t expired = expiry_own_position(&owed->expiry, topic);
        at->marks[MARK_KEPT] = has_archive(t) ? MIN(expired, end) : expired;
        return true;
    }
    dl_pos_t light_from =
        MIN(owed_light_from(owed, topic), at->is_light_parent ? owed->plain_from : OWED_NONE);
    at->marks[MARK_KEPT] = MIN(light_from, end);
    return t->order->before > t->order->begin && (state_is_carried(topic) || may_take_owed(t, topic));
}

static int measure_queue(struct trimmer *t, const struct topic *topic)
{
    struct topic_trim *at = &t->topic;
    for (; at->found < MARKS; at->found++) {
        int rc = offset_loader_find(&t->loader, topic, at->queue_id, at->marks[at->found],
                                    &at->offsets[at->found]);
        if (rc != 0)
            return rc;
    }
    uint64_t first = at->offsets[MARK_FIRST], min = at->offsets[MARK_KEPT];
    if (expiry_has_own_time(topic))
        at->expires |= min > first;
    else
        min = MIN(min, owed_from(owed_topic(t->order->owed, topic->uid), at->queue_id));
    min = MAX(min, first);
    at->differs |= min != at->offsets[MARK_END];
    if (state_is_carried(topic) ? min > first : min > 0)
        rows_add(&at->mins, (uint64_t[]){archive_queue(topic->uid, at->queue_id), min});
    at->found = 0;
    at->queue_id++;
    return 0;
}

static Ledgermq__Command__TopicTrim *add_to_batch(struct trimmer *t)
{
    ENSURE(t->batch_count < BATCH_ITEMS);
    Ledgermq__Command__TopicTrim *trim = &t->batch[t->batch_count++];
    ledgermq__command__topic_trim__init(trim);
    trim->uid = t->topic.uid;
    trim->is_light_parent = t->topic.is_light_parent;
    return trim;
}

static void end_measuring(struct trimmer *t, const struct topic *topic)
{
    struct topic_trim *at = &t->topic;
    bool is_carried = state_is_carried(topic), has_own_time = expiry_has_own_time(topic);
    if (!is_carried && !at->differs)
        return;
    struct cut *cut = cuts_add(t->cuts, topic);
    for (uint32_t i = 0; i < at->mins.count; i++) {
        const uint64_t *min = rows_at(&at->mins, i);
        cut_take(cut, t->f->state, archive_queue_id(min[0]), min[1]);
    }
    /* Without its record, the expired messages of a topic would be back until the log goes. */
    bool ends = !at->differs && (has_archive(t) || !has_own_time);
    if (is_carried && !ends && at->mins.count == 0 && !at->is_light_parent)
        return;
    Ledgermq__Command__TopicTrim *trim = add_to_batch(t);
    trim->releases = ends && !has_archive(t);
    trim->expired_before = ends ? at->marks[MARK_END] : at->expires ? at->marks[MARK_KEPT] : 0;
    trim->mins = at->mins.values;
    trim->n_mins = 2 * (size_t)at->mins.count;
    t->batch_mins += at->mins.count;
    at->mins = (struct rows){0};
}

static void next_topic(struct trimmer *t)
{
    rows_release(&t->topic.mins);
    t->topic = (struct topic_trim){.uid = t->topic.uid + 1, .mins = {.columns = 2}};
}

static int step(struct trimmer *t)
{
    struct topic_trim *at = &t->topic;
    const struct topic *topic = state_topic_by_uid(t->f->state, at->uid);
    if (!topic || !archive_takes_topic(topic)) {
        next_topic(t);
    } else if (at->stage == TOPIC_IS_MEASURED) {
        if (at->queue_id < topic->queue_count)
            return measure_queue(t, topic);
        end_measuring(t, topic);
        next_topic(t);
    } else if (at->stage == TOPIC_BEGINS) {
        const struct archived_topic *archived = state_archived_topic(topic);
        bool is_known = archived && archived->is_light_parent;
        at->queue_id = t->order->owed->has_new_plain && !is_known ? 0 : UINT32_MAX;
        at->stage = TOPIC_IS_SCANNED;
    } else if (at->queue_id < topic->queue_count && !at->is_light_parent) {
        return scan_queue(t, topic);
    } else if (begin_measuring(t, topic)) {
        at->queue_id = 0;
        at->stage = TOPIC_IS_MEASURED;
    } else {
        if (at->is_light_parent && has_archive(t))
            (void)add_to_batch(t);
        next_topic(t);
    }
    return 0;
}

/* ---- proposing ---- */

static void clear_batch(struct trimmer *t)
{
    for (uint32_t i = 0; i < t->batch_count; i++)
        free(t->batch[i].mins);
    t->batch_count = t->batch_mins = 0;
}

static void finish(struct trimmer *t, int rc)
{
    clear_batch(t);
    if (!t->f->stopped)
        t->done(t->arg, rc);
}

static void on_proposed(void *arg, int err, const struct dl_entry *e, const struct state_result *result)
{
    struct trimmer *t = arg;
    (void)e;
    if (err != 0 || result->code != 0 || t->f->stopped)
        finish(t, err != 0 ? err : ERR_CLOSED);
    else
        pieces_start(t->f->pieces, &t->work);
}

/* Light queues come last, when their messages are certain to be kept. */
static void propose_batch(struct trimmer *t, uint32_t hold_count)
{
    Ledgermq__Command__TopicTrim *topics[BATCH_ITEMS];
    Ledgermq__Command__LightHold *holds = mem_new(hold_count, sizeof *holds), *list[BATCH_ITEMS];
    Ledgermq__Command__TopicsTrim m = LEDGERMQ__COMMAND__TOPICS_TRIM__INIT;
    m.log_begin = t->order->begin;
    m.topics = topics;
    m.holds = list;
    for (; m.n_topics < t->batch_count; m.n_topics++)
        topics[m.n_topics] = &t->batch[m.n_topics];
    for (; m.n_holds < hold_count; m.n_holds++) {
        const struct owed_hold *wanted = &t->order->owed->holds[t->next_hold++];
        Ledgermq__Command__LightHold *hold = list[m.n_holds] = &holds[m.n_holds];
        ledgermq__command__light_hold__init(hold);
        hold->topic_uid = wanted->topic_uid;
        hold->name = wanted->name;
        hold->queue_id = wanted->queue_id;
        hold->offset = wanted->offset;
    }
    propose_command(t->f->proposals, CMD_TOPICS_TRIM, &m.base, on_proposed, t);
    clear_batch(t);
    free(holds);
}

static bool next_piece(void *arg)
{
    struct trimmer *t = arg;
    int rc = deletion_order_holds(t->order) ? 0 : ERR_CLOSED;
    for (uint32_t i = 0; rc == 0 && i < STEPS_PER_PIECE; i++) {
        bool has_seen_all = t->topic.uid > state_last_topic_uid(t->f->state);
        uint32_t hold_count = has_seen_all ? MIN(t->order->owed->hold_count - t->next_hold, BATCH_ITEMS) : 0;
        if (has_seen_all && t->batch_count + hold_count == 0) {
            finish(t, 0);
            return false;
        }
        if (has_seen_all || t->batch_count == BATCH_ITEMS || t->batch_mins >= BATCH_MINS) {
            propose_batch(t, hold_count);
            return false;
        }
        rc = step(t);
    }
    if (rc == 0 || rc == ERR_AGAIN)
        return !t->loader.is_loading;
    finish(t, rc);
    return false;
}

void trimmer_start(struct trimmer *t, const struct deletion_order *order, struct cut **cuts)
{
    ENSURE(t->batch_count == 0 && !*cuts);
    t->order = order;
    t->cuts = cuts;
    t->topic.uid = t->next_hold = 0;
    next_topic(t);
    pieces_start(t->f->pieces, &t->work);
}

struct trimmer *trimmer_new(const struct front *f, deletion_step_fn done, void *arg)
{
    struct trimmer *t = mem_new(1, sizeof *t);
    t->f = f;
    t->done = done;
    t->arg = arg;
    t->work = (struct piecework){.next = next_piece, .arg = t};
    t->loader = (struct offset_loader){.f = f, .work = &t->work};
    return t;
}

void trimmer_free(struct trimmer *t)
{
    clear_batch(t);
    rows_release(&t->topic.mins);
    free(t);
}
