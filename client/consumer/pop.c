/*
 * pop.c - fetches the messages of a shared consumer. See shared.h.
 *
 * A pop never waits at the broker; the source waits with a long poll (NOTIFICATION), which leases nothing. So a
 * consumer that closes or pauses cancels no request that could still lease a message, and a lease begins just after its
 * pop was sent. The source fetches only what the program will take soon, because no other member can have it.
 */
#include <sys/param.h>

#include "client/consumer/shared.h"
#include "client/message/message.h"
#include "common/base/clock.h"
#include "common/protocol/pop.h"

#define POP_TIMEOUT_MS   10000u /* It limits a pop with all its attempts, and a long poll beyond its wait. */
#define FAILURE_PAUSE_MS 1000u  /* Nothing is fetched for so long after a failure. */
#define POLL_PAUSE_MS    20u    /* Long polls that lead to no message begin at most this often. */
#define PREFETCH_MS      100u   /* The messages that wait for the program are its work for about so long. */
#define LEASES_MAX       8192u  /* It limits the messages of one source, whatever the number of queues. */

static const struct lmq_options *options_of(const struct pop_source *s)
{
    return &s->consumer->client->options;
}

static uint64_t now_of(const struct pop_source *s)
{
    return loop_now_ms(s->consumer->client->loop);
}

/* ---- responses ---- */

static struct pop_source *end_call(struct pop_call *p)
{
    struct pop_source *s = p->source;
    s->requested -= p->wanted;
    p->source = NULL;
    return s;
}

static void report_failure(struct pop_source *s, const struct call *call, int err,
                           const struct remoting_cmd *answer)
{
    char why[LMQ_ERROR_TEXT_MAX - 160];
    call_explain(call, err, answer, why, sizeof why);
    bool unsupported = err == 0 && answer->code == RC_NOT_SUPPORTED;
    client_trouble(
        s->consumer->client, client_status_of(err, answer), "pop of %.60s at %.60s: %s%s",
        s->subscription->topic, s->group->name,
        unsupported ? "a shared consumer needs POP of LedgerMQ 0.3 or later on all replicas; " : "", why);
    s->next_pop_ms = now_of(s) + FAILURE_PAUSE_MS;
}

/* What follows a damaged part of the response is not taken, and comes again when its lease has ended. */
static void take_messages(struct pop_source *s, struct str body, uint64_t pop_time_ms, uint64_t sent_ms)
{
    struct buf *bytes = buf_copy(body.p, body.len);
    struct rd left = rd_of(bytes->data, bytes->len);
    struct item_list fresh = TAILQ_HEAD_INITIALIZER(fresh);
    struct stored stored;
    struct err err;
    int rc = 0;
    while (rd_left(&left) > 0 && (rc = stored_next(&left, &stored, &err)) == 0) {
        if (stored.damaged)
            client_trouble(s->consumer->client, LMQ_IO,
                           "damaged body in queue %d of %.60s at %.60s: offset %lld", stored.queue_id,
                           s->subscription->topic, s->group->name, (long long)stored.queue_offset);
        /* The broker compares only the hashes of tags. */
        bool wanted = s->subscription->all ||
                      tags_match(s->subscription->expression, message_property(stored.properties, "TAGS"));
        lease_new(s, message_from_stored(bytes, &stored, s->group->name), pop_time_ms, sent_ms,
                  wanted ? &fresh : NULL);
    }
    if (rc != 0)
        client_trouble(s->consumer->client, LMQ_IO, "damaged answer to a pop of %.60s at %.60s: %s",
                       s->subscription->topic, s->group->name, err.text);
    buf_unref(bytes);
    leases_offer(s, &fresh);
}

static void on_popped(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct pop_call *p = (struct pop_call *)call;
    struct pop_source *s = end_call(p);
    source_wake(s);
    int64_t pop_time_ms = err == 0 ? remoting_i64_or(answer, "popTime", -1) : -1;
    bool found = err == 0 && answer->code == RC_SUCCESS && pop_time_ms >= 0;
    if (!found && (err != 0 || (answer->code != RC_POLLING_TIMEOUT && answer->code != RC_PULL_NOT_FOUND))) {
        report_failure(s, call, err, answer);
        return;
    }
    int64_t backlog = remoting_i64_or(answer, "restNum", 0);
    s->backlog = backlog > 0 ? (uint64_t)backlog : 0;
    s->has_messages = false;
    if (found && answer->body.len > 0) {
        s->has_messages = s->backlog > 0;
        s->next_poll_ms = 0;
        take_messages(s, answer->body, (uint64_t)pop_time_ms, p->sent_ms);
    }
}

static void on_polled(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct pop_source *s = end_call((struct pop_call *)call);
    source_wake(s);
    /* A pop follows in any case, so messages flow even when the broker has no room for another long poll. */
    s->has_messages = true;
    if (err != 0 || answer->code != RC_SUCCESS)
        report_failure(s, call, err, answer);
}

/* ---- requests ---- */

static void begin_request(const struct pop_source *s, int32_t code, uint32_t wait_ms,
                          struct remoting_out *out)
{
    wire_about_queue(out, code, s->consumer->group, s->subscription->topic, -1);
    remoting_put_i64(out, "pollTime", wait_ms);
    remoting_put_i64(out, "bornTime", (int64_t)clock_wall_ms());
    remoting_put_bool(out, "order", s->consumer->orderly);
    remoting_put_str(out, "expType", str_of(s->subscription->sql ? "SQL92" : "TAG"));
    remoting_put_str(out, "exp", str_of(s->subscription->expression));
}

static void send_request(struct pop_source *s, struct pop_call *p, const struct remoting_out *out,
                         uint32_t wait_ms, call_fn done)
{
    ENSURE(remoting_encode(out, NULL, 0, &p->call.frame) == 0); /* All fields are far below the limits. */
    p->source = s;
    p->sent_ms = now_of(s);
    p->call.deadline_ms = p->sent_ms + wait_ms + POP_TIMEOUT_MS;
    p->call.answer_ms = wait_ms + options_of(s)->answer_ms;
    p->call.done = done;
    s->requested += p->wanted;
    line_send(s->group->line, &p->call);
}

static void send_pop(struct pop_source *s, struct pop_call *p, uint32_t count)
{
    const struct lmq_options *o = options_of(s);
    struct remoting_out out;
    begin_request(s, POP_MESSAGE, 0, &out);
    remoting_put_i64(&out, "maxMsgNums", MIN(count, POP_MESSAGES_MAX));
    remoting_put_i64(&out, FIELD_BULK_COUNT, count);
    remoting_put_i64(&out, "invisibleTime", o->invisible_ms);
    remoting_put_i64(&out, "initMode",
                     strcmp(o->from_where, "CONSUME_FROM_FIRST_OFFSET") == 0 ? POP_INIT_MIN : POP_INIT_MAX);
    if (o->reconsume_max != UINT32_MAX)
        remoting_put_i64(&out, FIELD_MAX_ATTEMPTS, MIN(o->reconsume_max + 1, (uint32_t)INT32_MAX));
    p->wanted = count;
    send_request(s, p, &out, 0, on_popped);
}

static void send_long_poll(struct pop_source *s)
{
    uint32_t wait_ms = options_of(s)->suspend_ms;
    struct remoting_out out;
    begin_request(s, NOTIFICATION, wait_ms, &out);
    s->next_poll_ms = now_of(s) + POLL_PAUSE_MS;
    send_request(s, &s->long_poll, &out, wait_ms, on_polled);
}

/* ---- flow control ---- */

/* Returns how many messages should wait for the program: what it can take at once, or has finished lately. */
static uint32_t update_window(struct pop_source *s)
{
    uint64_t age_ms = now_of(s) - s->period_ms;
    if (age_ms >= PREFETCH_MS) {
        s->finished_before = (uint32_t)((uint64_t)s->finished * PREFETCH_MS / age_ms);
        s->finished = 0;
        s->period_ms = now_of(s);
    }
    uint32_t demand = atomic_load_explicit(&s->consumer->shared.demand, memory_order_relaxed);
    return MAX(demand, MAX(s->finished, s->finished_before));
}

static uint32_t room_below(uint64_t limit, uint64_t used)
{
    return used < limit ? (uint32_t)(limit - used) : 0;
}

/* Returns how many leases the source may have. Its bytes are estimated from the messages that it has now. */
static uint32_t lease_limit(const struct pop_source *s)
{
    const struct lmq_options *o = options_of(s);
    uint64_t limit = MIN((uint64_t)o->queue_messages_max * s->queue_count, LEASES_MAX);
    if (s->lease_bytes > 0)
        limit = MIN(limit, (uint64_t)o->queue_bytes_max * s->lease_count / s->lease_bytes);
    return (uint32_t)MAX(limit, 1);
}

void pop_fetch(struct pop_source *s)
{
    uint32_t limit = lease_limit(s);
    uint32_t window = update_window(s);
    if (now_of(s) < s->next_pop_ms)
        return;
    if (!s->has_messages) {
        if (s->requested == 0 && !s->long_poll.source && now_of(s) >= s->next_poll_ms)
            send_long_poll(s);
        return;
    }
    uint32_t waiting = s->held_count - tray_unsettled(&s->tray);
    uint32_t room = MIN(room_below(window, (uint64_t)waiting + s->requested),
                        room_below(limit, (uint64_t)s->lease_count + s->requested));
    uint32_t largest = s->consumer->orderly ? POP_MESSAGES_MAX : POP_BULK_MAX;
    uint32_t smallest = MIN((MIN(window, limit) + 1) / 2, largest); /* Small pops cost too much. */
    for (uint32_t i = 0; i < SOURCE_POPS_MAX && room >= smallest && s->requested <= s->backlog; i++) {
        if (s->pops[i].source)
            continue;
        uint32_t count = MIN(room, largest);
        room -= count;
        send_pop(s, &s->pops[i], count);
    }
}

static void cancel(struct pop_call *p)
{
    if (p->source)
        line_cancel(end_call(p)->group->line, &p->call);
}

void pop_cancel(struct pop_source *s, bool all)
{
    cancel(&s->long_poll);
    for (uint32_t i = 0; all && i < SOURCE_POPS_MAX; i++)
        cancel(&s->pops[i]);
}
