/* topic_history.c - compares what producers send with what comes into the topic's queues; see topic_history.h. */
#include "tests/sim/checks/topic_history.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "broker/state/base/command.h"
#include "broker/state/base/levels.h"
#include "tests/sim/checks/forgetting.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/world/ring.h"

#define WATCH_US (2 * SECOND) /* Progress is checked so often. */

struct topic_history {
    struct world *w;
    const char *name;
    bool is_lite;
    uint64_t stall_us, progress_us;
    uint64_t subscribed_us; /* It may be NEVER. */
    struct ring messages;   /* It has a struct topic_message for each number. */
    struct {
        struct queue_watch watch;
        struct ring numbers; /* It has a uint64_t for each offset. */
    } queues[TOPIC_QUEUES_MAX];
};

static void fail(struct topic_history *h, const char *rule, uint64_t number, const char *what)
{
    world_fail(h->w, "%s: message %" PRIu64 " of topic %s %s", rule, number, h->name, what);
}

/* ---- queries ---- */

const char *topic_history_name(const struct topic_history *h)
{
    return h->name;
}

uint64_t topic_history_count(const struct topic_history *h)
{
    return h->messages.count;
}

struct topic_message *topic_history_at(const struct topic_history *h, uint64_t number)
{
    return ring_at(&h->messages, number);
}

static struct topic_message *find_sent(struct topic_history *h, struct str body)
{
    uint64_t number = body.len == TOPIC_BODY_BYTES ? get_le64(body.p) : UINT64_MAX;
    uint8_t expected[TOPIC_BODY_BYTES];
    history_fill_body(number, expected, sizeof expected);
    if (number < h->messages.count && memcmp(body.p, expected, sizeof expected) == 0)
        return topic_history_at(h, number);
    fail(h, "B3", number, "has a body that nobody has sent");
    return NULL;
}

struct topic_message *topic_history_find(struct topic_history *h, struct str body)
{
    struct topic_message *m = find_sent(h, body);
    if (m && m->stored_us == NEVER)
        fail(h, "B2", m->number, "is delivered or copied, but not stored");
    if (m && !m->was_seen && m->position < forgetting_begin(h->w->forgetting)) {
        h->w->count.owed_from_carried += !h->w->tune.archives;
        h->w->count.owed_from_archive += h->w->tune.archives;
    }
    if (m)
        m->was_seen = true;
    return m && m->stored_us != NEVER ? m : NULL;
}

static bool is_owed(const struct topic_history *h, const struct topic_message *m)
{
    return m->stored_us > h->subscribed_us && m->finished_us == NEVER && m->dead_us == NEVER;
}

bool topic_history_is_deleted(const struct topic_history *h, const struct topic_message *m)
{
    /* One that is sent back lives on as its copy. */
    bool must_stay = is_owed(h, m) && !m->was_sent_back;
    return !must_stay && m->position < forgetting_deleted_before(h->w->forgetting, h->is_lite);
}

const struct topic_message *topic_history_next(const struct topic_history *h, uint32_t queue, uint64_t offset)
{
    for (const struct ring *numbers = &h->queues[queue].numbers; offset < numbers->count; offset++) {
        const struct topic_message *m = topic_history_at(h, *(uint64_t *)ring_at(numbers, offset));
        if (!topic_history_is_deleted(h, m))
            return m;
    }
    return NULL;
}

bool topic_history_precedes(const struct topic_message *a, const struct topic_message *b)
{
    return a->stored_us != NEVER && a->key == b->key && a->position < b->position &&
           (a->queue == b->queue ||
            (a->stored_us < a->ordered_until_us && b->stored_us < b->ordered_until_us));
}

/* ---- sending and storing ---- */

uint64_t topic_history_sent(struct topic_history *h, struct topic_message m)
{
    m.number = h->messages.count;
    m.sent_us = h->w->now_us;
    m.stored_us = m.finished_us = m.dead_us = NEVER;
    return ring_add(&h->messages, &m, sizeof m);
}

static void check_batch(struct topic_history *h, const struct topic_message *last)
{
    for (uint32_t i = 0; i < last->batch_count; i++) {
        const struct topic_message *m = topic_history_at(h, last->batch_first + i);
        if (m->stored_us == NEVER || m->queue != last->queue ||
            m->offset + last->batch_count != last->offset + 1 + i)
            fail(h, "B28", m->number, "is not at its place in its batch");
    }
    h->w->count.batches += last->batch_count > 1;
}

/* Returns the message, or NULL if nobody has sent it. */
static const struct topic_message *store(struct topic_history *h, uint32_t queue,
                                         const struct message *stored)
{
    struct topic_message *m = find_sent(h, stored->body);
    if (!m)
        return NULL;
    if (m->is_refused)
        fail(h, "B2", m->number, "was refused and is stored all the same");
    if (m->stored_us != NEVER)
        fail(h, "B13", m->number, "is stored twice");
    if (m->queue != TOPIC_ANY_QUEUE && m->queue != queue)
        fail(h, "B7", m->number, "is stored in another queue than its producer has chosen");
    m->stored_us = h->w->now_us;
    m->queue = queue;
    m->offset = ring_add(&h->queues[queue].numbers, &m->number, sizeof m->number);
    m->position = m->newest_position = stored->position;
    world_note(h->w, "%s: message %" PRIu64 " with key %u is stored in queue %u at offset %" PRIu64, h->name,
               m->number, m->key, queue, m->offset);
    return m;
}

static void on_apply(void *self, struct replica *r, const struct dl_entry *e)
{
    struct topic_history *h = self;
    const struct topic_message *last = NULL;
    struct message stored;
    for (uint32_t queue = 0; command_is_messages(e->kind) && queue < TOPIC_QUEUES_MAX; queue++)
        while (queue_watch_next(&h->queues[queue].watch, h->w, r, e, &stored))
            last = store(h, queue, &stored);
    if (last)
        check_batch(h, last);
}

void topic_history_acked(struct topic_history *h, uint64_t first, uint64_t queue, uint64_t offset,
                         struct str ids)
{
    const struct topic_message *m = topic_history_at(h, first);
    if (m->stored_us == NEVER)
        fail(h, "B1", first, "is acknowledged and not stored");
    else if (m->queue != queue || m->offset != offset)
        fail(h, "B7", first, "is not where its acknowledgement says");
    else if (ids.len != m->batch_count * (MESSAGE_ID_CHARS + 1) - 1)
        fail(h, "B28", first, "is acknowledged without one id for each message of its send");
    for (uint32_t i = 0; i < m->batch_count && !world_failed(h->w); i++) {
        char position[17]; /* An id ends with it. */
        snprintf(position, sizeof position, "%016" PRIX64, topic_history_at(h, first + i)->position);
        if (memcmp(ids.p + (size_t)i * (MESSAGE_ID_CHARS + 1) + 16, position, 16) != 0)
            fail(h, "B28", first + i, "is acknowledged with the id of another position");
    }
}

void topic_history_refused(struct topic_history *h, uint64_t first)
{
    for (uint32_t i = 0; i < topic_history_at(h, first)->batch_count; i++) {
        struct topic_message *m = topic_history_at(h, first + i);
        m->is_refused = true;
        if (m->stored_us != NEVER)
            fail(h, "B2", m->number, "is stored and its producer is told that it is not");
    }
}

/* ---- consuming ---- */

bool messages_next(struct world *w, struct str *left, struct message *m)
{
    if (left->len == 0 || world_failed(w))
        return false;
    if (message_decode((const uint8_t *)left->p, left->len, false, m) != 0) {
        world_fail(w, "B3: a response has a message that cannot be read");
        return false;
    }
    *left = (struct str){left->p + m->total_size, left->len - m->total_size};
    return true;
}

static void check_skip(struct topic_history *h, uint32_t queue, uint64_t from, uint64_t to)
{
    const struct topic_message *owed = topic_history_next(h, queue, from);
    if (to < from || to > h->queues[queue].numbers.count || (owed && owed->offset < to))
        world_fail(h->w, "B20: a pull of queue %u of topic %s goes from offset %" PRIu64 " to %" PRIu64,
                   queue, h->name, from, to);
}

void topic_history_pulled(struct topic_history *h, uint32_t queue, uint64_t offset, struct str messages,
                          uint64_t next)
{
    for (struct message given; messages_next(h->w, &messages, &given); offset = given.queue_offset + 1) {
        const struct topic_message *m = topic_history_find(h, given.body);
        if (m && (m->queue != queue || m->offset != given.queue_offset || m->position != given.position))
            fail(h, "B3", m->number, "is pulled with another queue, offset or position than it has");
        check_skip(h, queue, offset, given.queue_offset);
    }
    check_skip(h, queue, offset, next);
}

void topic_history_check_removed(struct topic_history *h, uint32_t first_queue, uint64_t since_us)
{
    for (uint64_t number = 0; number < h->messages.count; number++) {
        const struct topic_message *m = topic_history_at(h, number);
        if (m->stored_us < since_us && m->queue >= first_queue && !m->was_seen &&
            !topic_history_is_deleted(h, m))
            fail(h, "B33", number, "is in a queue that has been removed before its group has got it");
    }
}

void topic_history_subscribed(struct topic_history *h)
{
    if (h->subscribed_us == NEVER && h->w->level >= LEVEL_OWED)
        h->subscribed_us = h->w->now_us;
}

bool topic_history_has_subscriber(const struct topic_history *h)
{
    return h->subscribed_us != NEVER;
}

void topic_history_progress(struct topic_history *h)
{
    h->progress_us = h->w->now_us;
}

static bool is_waiting(void *self, char why[MONITOR_TEXT_MAX])
{
    const struct topic_history *h = self;
    dl_pos_t begin = forgetting_deleted_before(h->w->forgetting, h->is_lite);
    for (uint64_t number = 0; h->stall_us > 0 && number < h->messages.count; number++) {
        const struct topic_message *m = topic_history_at(h, number);
        if (m->stored_us == NEVER || m->finished_us != NEVER || m->dead_us != NEVER ||
            (m->newest_position < begin && !is_owed(h, m)))
            continue;
        snprintf(why, MONITOR_TEXT_MAX,
                 "L4: message %" PRIu64 " of topic %s, at offset %" PRIu64 " of queue %u, is not finished",
                 number, h->name, m->offset, m->queue);
        return true;
    }
    return false;
}

static void check_progress(void *self, uint64_t unused, uint64_t unused_too)
{
    struct topic_history *h = self;
    struct world *w = h->w;
    (void)unused, (void)unused_too;
    char why[MONITOR_TEXT_MAX];
    /* A corrupt message waits for its repair, which rule D1 limits. */
    if (w->well_us > 0 && !w->tune.rot && w->now_us > MAX(w->well_us, h->progress_us) + h->stall_us &&
        is_waiting(h, why))
        world_fail(w, "%s, and its group stands still", why);
    world_after(w, WATCH_US, check_progress, h, 0, 0);
}

/* ---- life ---- */

static void release(void *self)
{
    struct topic_history *h = self;
    ring_release(&h->messages);
    for (uint32_t queue = 0; queue < TOPIC_QUEUES_MAX; queue++)
        ring_release(&h->queues[queue].numbers);
}

struct topic_history *topic_history_new(struct world *w, const char *name, uint64_t stall_us, bool is_lite)
{
    static const struct monitor_ops ops = {on_apply, is_waiting, release};
    struct topic_history *h = monitor_new(w, &ops, sizeof *h);
    *h = (struct topic_history){
        .w = w, .name = name, .stall_us = stall_us, .subscribed_us = NEVER, .is_lite = is_lite};
    for (uint32_t queue = 0; queue < TOPIC_QUEUES_MAX; queue++)
        h->queues[queue].watch = (struct queue_watch){.topic = name, .queue = queue};
    world_after(w, WATCH_US, check_progress, h, 0, 0);
    return h;
}
