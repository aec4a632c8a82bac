/* retry_history.c - counts the copies of each message in the delay queues, the retry topic and the dead letters. */
#include "tests/sim/checks/retry_history.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/protocol/codes.h"
#include "tests/sim/checks/later_history.h"
#include "tests/sim/world/ring.h"

/* The send-backs of one message at one count of retries. */
struct send_backs {
    uint32_t sent, confirmed, copied, released;
    uint64_t first_sent_us;
};

struct retry_history {
    struct world *w;
    struct topic_history *topic;
    struct ring send_backs; /* It has RETRIES_MAX + 1 rows for each message. */
    uint64_t delayed;       /* So many copies wait for their time. */
    char retry_topic[32], dead_letter_topic[32];
    struct queue_watch delays[RETRIES_MAX], retries, dead_letters;
};

static struct send_backs *send_backs_of(struct retry_history *h, uint64_t number, uint32_t retries)
{
    uint64_t row = number * (RETRIES_MAX + 1) + retries;
    while (h->send_backs.count <= row)
        ring_add(&h->send_backs, &(struct send_backs){0}, sizeof(struct send_backs));
    return ring_at(&h->send_backs, row);
}

static void fail(struct retry_history *h, uint64_t number, const char *what)
{
    world_fail(h->w, "B37: message %" PRIu64 " of topic %s %s", number, topic_history_name(h->topic), what);
}

const char *retry_history_topic(const struct retry_history *h)
{
    return h->retry_topic;
}

void retry_history_sent_back(struct retry_history *h, uint64_t number, uint32_t retries)
{
    ENSURE(retries <= RETRIES_MAX); /* on_released has looked. */
    struct send_backs *s = send_backs_of(h, number, retries);
    topic_history_at(h->topic, number)->was_sent_back = true;
    if (s->sent++ == 0)
        s->first_sent_us = h->w->now_us;
}

void retry_history_confirmed(struct retry_history *h, uint64_t number, uint32_t retries)
{
    struct send_backs *s = send_backs_of(h, number, retries);
    if (++s->confirmed > s->copied)
        fail(h, number, "has no copy for a confirmed send-back");
}

/* ---- the log ---- */

/* Checks a copy that belongs to a send-back at this count of retries. Returns its message, or NULL. */
static struct topic_message *on_copy(struct retry_history *h, const struct message *copy, uint32_t retries)
{
    struct topic_message *m = topic_history_find(h->topic, copy->body);
    struct send_backs *s = m ? send_backs_of(h, m->number, retries) : NULL;
    if (m && copy->reconsume_times != (int32_t)retries + 1)
        fail(h, m->number, "has a copy whose count of retries does not fit its queue");
    else if (m && ++s->copied > s->sent)
        fail(h, m->number, "has more copies than it was sent back");
    return m;
}

static void on_delayed(struct retry_history *h, const struct message *copy, uint32_t retries)
{
    struct topic_message *m = on_copy(h, copy, retries);
    if (!m)
        return;
    later_on_waiting(h->w->later, m->number, copy);
    h->delayed++;
}

static void on_released(struct retry_history *h, const struct message *copy)
{
    struct topic_message *m = topic_history_find(h->topic, copy->body);
    uint32_t retries = (uint32_t)copy->reconsume_times - 1;
    if (!m)
        return;
    struct send_backs *s = retries < RETRIES_MAX ? send_backs_of(h, m->number, retries) : NULL;
    if (!s || ++s->released > s->copied)
        fail(h, m->number, "comes into the retry topic more often than it has waited");
    else if (h->w->now_us + SIM_AHEAD_MS * MS <
             s->first_sent_us + (retries + 1) * SECOND) /* SIM_DELAY_LEVELS */
        fail(h, m->number, "comes into the retry topic early");
    else if (!str_is(message_property(copy->properties, "RETRY_TOPIC"), topic_history_name(h->topic)))
        fail(h, m->number, "has a retry that does not name its topic");
    m->newest_position = copy->position;
    h->delayed--;
    h->w->count.retries++;
}

static void on_dead_letter(struct retry_history *h, const struct message *copy)
{
    struct topic_message *m = on_copy(h, copy, RETRIES_MAX);
    if (m)
        m->dead_us = h->w->now_us;
    h->w->count.retry_dead_letters++;
}

static void on_apply(void *self, struct replica *r, const struct dl_entry *e)
{
    struct retry_history *h = self;
    struct message copy;
    for (uint32_t retries = 0; retries < RETRIES_MAX; retries++)
        while (queue_watch_next(&h->delays[retries], h->w, r, e, &copy))
            if (str_is(message_property(copy.properties, "REAL_TOPIC"),
                       h->retry_topic)) /* Workloads share them. */
                on_delayed(h, &copy, retries);
    while (queue_watch_next(&h->retries, h->w, r, e, &copy))
        on_released(h, &copy);
    while (queue_watch_next(&h->dead_letters, h->w, r, e, &copy))
        on_dead_letter(h, &copy);
}

static bool is_waiting(void *self, char why[MONITOR_TEXT_MAX])
{
    const struct retry_history *h = self;
    snprintf(why, MONITOR_TEXT_MAX, "B37: %" PRIu64 " retries have not come into the retry topic",
             h->delayed);
    return h->delayed > 0;
}

static void release(void *self)
{
    ring_release(&((struct retry_history *)self)->send_backs);
}

struct retry_history *retry_history_new(struct world *w, struct topic_history *topic)
{
    static const struct monitor_ops ops = {on_apply, is_waiting, release};
    struct retry_history *h = monitor_new(w, &ops, sizeof *h);
    *h = (struct retry_history){
        .w = w, .topic = topic, .retries.topic = h->retry_topic, .dead_letters.topic = h->dead_letter_topic};
    snprintf(h->retry_topic, sizeof h->retry_topic, "%%RETRY%%%s", topic_history_name(topic));
    snprintf(h->dead_letter_topic, sizeof h->dead_letter_topic, "%%DLQ%%%s", topic_history_name(topic));
    for (uint32_t retries = 0; retries < RETRIES_MAX; retries++)
        h->delays[retries] =
            (struct queue_watch){.topic = TOPIC_DELAYED, .queue = RETRY_FIRST_LEVEL + retries - 1};
    return h;
}
