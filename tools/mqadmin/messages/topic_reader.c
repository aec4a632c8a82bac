/*
 * topic_reader.c - see topic_reader.h. The cursors belong to the client's thread, whose lines find each group's leader.
 * A cursor is never dropped: a queue that has left the route may still have messages, or come back.
 */
#include "tools/mqadmin/messages/topic_reader.h"

#include <inttypes.h>
#include <sys/param.h>

#include "client/base/denial.h"
#include "client/base/handover.h"
#include "client/consumer/puller.h"
#include "client/route/directory.h"
#include "client/route/groups.h"
#include "client/route/logical.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/thread.h"
#include "common/protocol/browse.h"
#include "tools/mqadmin/cli/report.h"

#define PULL_MESSAGES 1024u /* Limits one answer; the broker also limits its bytes. */
#define POLL_MS       5000u /* A broker holds a pull for so long, and a silent leader is not noticed sooner. */
#define TICK_MS       1000u  /* The route is renewed, and a failed request repeated, this often. */
#define GIVE_UP_MS    30000u /* Limits how long a reader that stops at the end waits for a failing queue. */
#define CLOCK_SKEW_MS 900000 /* A broker's clock may be so far behind ours, as with the cluster key. */

enum step { FIND_END, FIND_START, PULL, FINISHED };

/* The reader's place in one queue. */
struct cursor {
    struct call call; /* first */
    struct topic_reader *reader;
    char broker[ROUTE_NAME_MAX];
    int32_t id;
    enum step step;
    int64_t offset, end;
    struct browse_history history; /* It is that of the last answer. */
    bool has_pulled; /* The first pull does not wait, so that the history of `offset` is known at once. */
    bool is_late;    /* The queue was new, or could not be reached, when the reader began. */
    bool is_exact;   /* The message at `offset` is wanted, so its deletion is reported. */
    bool is_listed;  /* The latest route has the queue. */
    bool was_empty;  /* The queue had never had a message when the reader began. */
    bool awaits_tick;
    uint64_t failing_since_ms; /* It is 0 while all is well. */
    struct line *line;         /* It has the call, or is NULL. */
    struct read_batch batch;
    STAILQ_ENTRY(cursor) link;
};

struct topic_reader {
    struct lmq_client *client;
    const struct read_options *options;
    int64_t began_ms; /* since 1970 */
    struct route *route;
    struct cursor *cursors[SCAN_QUEUES_MAX];
    uint32_t count, placed, finished, failing;
    bool has_begun, has_missed_offset;
    struct timer tick;
    /* The mutex guards the rest. */
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    STAILQ_HEAD(, cursor) ready;
    struct err outcome; /* Its code is 0 until the reading ends. */
};

static void advance(void *cursor);

static void end_reading(struct topic_reader *r, int code, const char *why)
{
    pthread_mutex_lock(&r->mutex);
    if (r->outcome.code == 0)
        (void)err_set(&r->outcome, code, "%s", why);
    pthread_cond_signal(&r->changed);
    pthread_mutex_unlock(&r->mutex);
}

/* ---- failures ---- */

/* An outage fails many queues, so only the first is named. */
static void retry_later(struct cursor *c, const char *why)
{
    struct topic_reader *r = c->reader;
    uint64_t now_ms = loop_now_ms(r->client->loop);
    struct err failure;
    (void)err_set(&failure, ERR_IO, "queue %d of %s cannot be read: %s", c->id, c->broker, why);
    c->awaits_tick = true;
    c->is_late |= c->step == FIND_END && !r->options->stops_at_end;
    if (c->failing_since_ms == 0) {
        c->failing_since_ms = now_ms;
        if (r->failing++ == 0)
            report_notice("%s; trying again", failure.text);
    } else if (r->options->stops_at_end && now_ms >= c->failing_since_ms + GIVE_UP_MS) {
        end_reading(r, ERR_IO, failure.text);
    }
}

static void clear_failure(struct cursor *c)
{
    c->reader->failing -= c->failing_since_ms != 0;
    c->failing_since_ms = 0;
}

static void take_failure(struct cursor *c, int rc, const struct remoting_cmd *answer)
{
    char why[ERR_TEXT_MAX];
    call_explain(&c->call, rc, answer, why, sizeof why);
    int32_t code = answer ? answer->code : 0;
    /* The former owner of a logical queue may lack a topic that lives on. */
    bool is_deleted = code == RC_TOPIC_NOT_EXIST && !logical_is_name(c->broker);
    if (rc == ERR_TLS || denial_of(answer) != 0 || code == RC_SUBSCRIPTION_PARSE_FAILED ||
        (is_deleted && c->reader->options->stops_at_end)) {
        end_reading(c->reader, ERR_IO, why);
        return;
    }
    if (is_deleted) { /* A later topic of this name begins anew. */
        c->offset = 0;
        c->is_exact = false;
    }
    retry_later(c, why);
}

/* ---- answers ---- */

static void start_at(struct cursor *c, int64_t offset, bool is_exact)
{
    c->offset = MAX(offset, 0);
    c->is_exact = is_exact;
    c->step = PULL;
    advance(c);
}

static void take_end(struct cursor *c, int64_t end)
{
    const struct read_options *o = c->reader->options;
    c->end = o->stops_at_end ? end : INT64_MAX;
    c->was_empty = end == 0;
    if (o->from == START_AT_TIME || o->from == START_AT_GROUP ||
        (o->from == START_BEFORE_END && c->is_late)) {
        c->step = FIND_START;
        advance(c);
    } else if (o->from == START_BEFORE_END) {
        start_at(c, end - o->start, o->start == 0);
    } else if (o->from == START_AT_BEGINNING || (c->is_late && o->filter.queue_id < 0)) {
        start_at(c, 0, false);
    } else if (o->start <= end) {
        start_at(c, o->start, true);
    } else {
        struct err why;
        (void)err_set(&why, ERR_INVALID,
                      "-o %" PRId64 ": queue %d of %s ends at %" PRId64 "; -i names a queue", o->start, c->id,
                      c->broker, end);
        end_reading(c->reader, why.code, why.text);
    }
}

static bool lacks_offset(const struct cursor *c, const struct remoting_cmd *answer)
{
    return c->step == FIND_START && c->reader->options->from == START_AT_GROUP &&
           answer->code == RC_QUERY_NOT_FOUND;
}

/* A misspelt group has no offsets either, so this is said, but only once. */
static void start_without_offset(struct cursor *c)
{
    struct topic_reader *r = c->reader;
    if (!c->was_empty && !r->has_missed_offset)
        report_notice("group %s has no offset on queue %d of %s; such queues are read from their beginning",
                      r->options->group, c->id, c->broker);
    r->has_missed_offset |= !c->was_empty;
    start_at(c, 0, false);
}

static void report_jump(const struct cursor *c, int64_t next)
{
    if (next > c->offset)
        report_notice(
            "queue %d of %s: offsets %" PRId64 " to %" PRId64 " were deleted before they were read%s", c->id,
            c->broker, c->offset, next - 1, logical_is_name(c->broker) ? ", if they held messages" : "");
    else
        report_notice("queue %d of %s was restored or created again: going back from offset %" PRId64
                      " to %" PRId64,
                      c->id, c->broker, c->offset, next);
}

/* The cursor rests until topic_reader_next has taken the batch. */
static void hand_over(struct cursor *c, const struct remoting_cmd *answer)
{
    struct topic_reader *r = c->reader;
    c->batch = (struct read_batch){.messages = buf_copy(answer->body.p, answer->body.len),
                                   .queue_id = c->id,
                                   .offset_delta = remoting_i64_or(answer, FIELD_OFFSET_DELTA, 0),
                                   .end = c->end};
    memcpy(c->batch.broker, c->broker, sizeof c->broker);
    pthread_mutex_lock(&r->mutex);
    STAILQ_INSERT_TAIL(&r->ready, c, link);
    pthread_cond_signal(&r->changed);
    pthread_mutex_unlock(&r->mutex);
}

/* Returns the cursor's offset, or a lower one from which on the queue now has other messages. */
static int64_t follow_history(struct cursor *c, const struct remoting_cmd *answer)
{
    struct browse_history old = c->history;
    c->history = (struct browse_history){remoting_i64_or(answer, FIELD_TOPIC_ID, 0),
                                         remoting_i64_or(answer, FIELD_EPOCH, 0),
                                         remoting_i64_or(answer, FIELD_EPOCH_START, 0)};
    /* The next piece of a logical queue has a history of its own. */
    bool begins_piece = c->offset <= remoting_i64_or(answer, FIELD_OFFSET_DELTA, 0);
    if (old.topic_id == 0 || c->history.topic_id == 0 || begins_piece)
        return c->offset;
    if (c->history.topic_id != old.topic_id || c->history.epoch < old.epoch)
        return 0;
    return c->history.epoch == old.epoch ? c->offset : MIN(c->offset, c->history.epoch_start);
}

static void note_first_pull(struct cursor *c)
{
    struct topic_reader *r = c->reader;
    c->has_pulled = true;
    if (++r->placed == r->count && !r->options->stops_at_end)
        report_notice("following %u queue%s of %s", r->count, r->count == 1 ? "" : "s",
                      r->options->filter.topic);
}

static void take_pulled(struct cursor *c, const struct remoting_cmd *answer)
{
    if (!c->has_pulled)
        note_first_pull(c);
    int64_t common = follow_history(c, answer);
    bool is_stale = common < c->offset;
    int64_t next = is_stale ? common : remoting_i64_or(answer, "nextBeginOffset", c->offset);
    if (!is_stale && answer->code != RC_PULL_OFFSET_MOVED)
        c->is_exact = true;
    else if (c->is_exact)
        report_jump(c, next);
    if (next < c->offset && c->reader->options->stops_at_end) {
        end_reading(c->reader, ERR_IO, "the topic was restored or created again while it was read");
        return;
    }
    c->offset = next;
    if (answer->code == RC_SUCCESS && !is_stale)
        hand_over(c, answer);
    else
        advance(c);
}

static bool ends_too_early(const struct cursor *c, const struct remoting_cmd *answer)
{
    return c->reader->options->stops_at_end && answer->code == RC_PULL_NOT_FOUND &&
           remoting_i64_or(answer, "nextBeginOffset", c->offset) == c->offset;
}

static void on_answer(struct call *call, int rc, const struct remoting_cmd *answer)
{
    struct cursor *c = (struct cursor *)call;
    c->line = NULL;
    if (rc != 0 || !(wire_is_pulled(answer->code) || lacks_offset(c, answer)) || ends_too_early(c, answer)) {
        take_failure(c, rc, answer);
        return;
    }
    clear_failure(c);
    if (c->step == FIND_END)
        take_end(c, MAX(remoting_i64_or(answer, "offset", 0), 0));
    else if (lacks_offset(c, answer))
        start_without_offset(c);
    else if (c->step == FIND_START)
        start_at(c, remoting_i64_or(answer, "offset", 0), true);
    else
        take_pulled(c, answer);
}

/* ---- requests ---- */

static void write_request(const struct cursor *c, struct remoting_out *out)
{
    const struct read_options *o = c->reader->options;
    const char *topic = o->filter.topic, *tags = o->filter.tags && !o->filter.charset ? o->filter.tags : "*";
    if (c->step == FIND_END) {
        wire_about_queue(out, GET_MAX_OFFSET, NULL, topic, c->id);
    } else if (c->step == FIND_START && o->from == START_AT_GROUP) {
        wire_about_queue(out, QUERY_CONSUMER_OFFSET, o->group, topic, c->id);
        remoting_put_bool(out, "setZeroIfNotFound", false);
    } else if (c->step == FIND_START) {
        wire_about_queue(out, SEARCH_OFFSET_BY_TIMESTAMP, NULL, topic, c->id);
        remoting_put_i64(out, "timestamp",
                         o->from == START_AT_TIME ? o->start : c->reader->began_ms - CLOCK_SKEW_MS);
    } else {
        wire_pull(out, &(struct pull_fields){.group = BROWSE_GROUP,
                                             .topic = topic,
                                             .expression = o->sql ? o->sql : tags,
                                             .sql = o->sql,
                                             .queue_id = c->id,
                                             .offset = c->offset,
                                             .max = PULL_MESSAGES,
                                             .wait_ms = o->stops_at_end || !c->has_pulled ? 0 : POLL_MS});
        remoting_put_bool(out, FIELD_BROWSE, true);
    }
    remoting_put_bool(out, FIELD_LOGICAL, true);
}

static void advance(void *cursor)
{
    struct cursor *c = cursor;
    struct topic_reader *r = c->reader;
    c->awaits_tick = false;
    if (c->step == PULL && c->offset >= c->end) {
        c->step = FINISHED;
        if (++r->finished == r->count)
            end_reading(r, SCAN_ENOUGH, "");
        return;
    }
    const struct route_broker *owner = logical_is_name(c->broker) ? logical_owner(r->route, c->id) : NULL;
    const struct group *g = group_find(r->client, owner ? owner->name : c->broker);
    if (!g) {
        retry_later(c, "no broker group that is up has it");
        return;
    }
    struct remoting_out request;
    write_request(c, &request);
    uint32_t answer_ms = (c->step == PULL ? POLL_MS : 0) + r->client->options.answer_ms;
    c->call = (struct call){.deadline_ms = loop_now_ms(r->client->loop) + answer_ms + ASK_TIMEOUT_MS,
                            .answer_ms = answer_ms,
                            .done = on_answer};
    if (remoting_encode(&request, NULL, 0, &c->call.frame) != 0) {
        end_reading(r, ERR_TOO_LARGE, "the filter is too long");
        return;
    }
    c->line = g->line;
    line_send(g->line, &c->call);
}

/* ---- the route ---- */

static void list_queue(struct topic_reader *r, const char *broker, int32_t id)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (r->cursors[i]->id == id && strcmp(r->cursors[i]->broker, broker) == 0) {
            r->cursors[i]->is_listed = true;
            return;
        }
    const struct scan_filter *f = &r->options->filter;
    if ((f->broker && strcmp(f->broker, broker) != 0) || (f->queue_id >= 0 && f->queue_id != id) ||
        (r->has_begun && r->options->stops_at_end))
        return;
    if (r->count == SCAN_QUEUES_MAX) {
        end_reading(r, ERR_TOO_LARGE, "the topic has too many queues to read at once: choose with -b or -i");
        return;
    }
    struct cursor *c = r->cursors[r->count++] = mem_new(1, sizeof *c);
    *c = (struct cursor){
        .reader = r, .id = id, .is_late = r->has_begun, .is_listed = true, .awaits_tick = true};
    (void)str_copy(str_of(broker), c->broker, sizeof c->broker);
}

/* A topic that becomes static lies on one group, and keeps the ids and offsets of its queues. */
static void list_queues(struct topic_reader *r)
{
    uint32_t logical = logical_count(r->route);
    char name[ROUTE_NAME_MAX] = "";
    if (logical > 0)
        logical_name(r->route, name);
    for (uint32_t i = 0; i < r->count; i++) {
        if (logical > 0 && r->cursors[i]->is_listed)
            memcpy(r->cursors[i]->broker, name, sizeof name);
        r->cursors[i]->is_listed = false;
    }
    for (uint32_t id = 0; id < logical; id++)
        list_queue(r, name, (int32_t)id);
    for (uint32_t i = 0; logical == 0 && i < route_read_queues(r->route); i++) {
        struct queue_at q = route_read_queue(r->route, i);
        list_queue(r, q.broker->name, (int32_t)q.id);
    }
}

static void on_tick(void *reader)
{
    struct topic_reader *r = reader;
    const struct route *latest = directory_route(r->client, r->options->filter.topic);
    if (latest && !route_same(latest, r->route)) {
        free(r->route);
        r->route = route_copy(latest);
        list_queues(r);
    }
    for (uint32_t i = 0; i < r->count; i++) {
        struct cursor *c = r->cursors[i];
        if (c->awaits_tick && (c->is_listed || r->options->stops_at_end))
            advance(c);
        else if (c->awaits_tick) /* Its group may have been retired, which must not hide the next outage. */
            clear_failure(c);
    }
    directory_ask(r->client, r->options->filter.topic);
    timer_start(&r->tick, TICK_MS);
}

static void begin(void *reader)
{
    struct topic_reader *r = reader;
    timer_init(&r->tick, r->client->loop, on_tick, r);
    list_queues(r);
    r->has_begun = true;
    if (r->count == 0)
        end_reading(r, ERR_NOT_FOUND, "the topic has no such queue that can be read; see topic route");
    on_tick(r);
}

static void cancel(void *reader)
{
    struct topic_reader *r = reader;
    timer_release(&r->tick);
    for (uint32_t i = 0; i < r->count; i++) {
        struct cursor *c = r->cursors[i];
        if (c->line)
            line_cancel(c->line, &c->call);
        buf_unref(c->batch.messages);
        free(c);
    }
}

/* ---- the caller's thread ---- */

int topic_reader_open(lmq_client *client, const struct read_options *options, struct topic_reader **out,
                      struct err *err)
{
    struct route *route;
    lmq_error e;
    if (client_find_route(client, options->filter.topic, false, &route, &e) != LMQ_OK)
        return err_set(err, ERR_NO_ROUTE, "%s", e.text);
    struct topic_reader *r = *out = mem_new(1, sizeof *r);
    r->client = client;
    r->options = options;
    r->route = route;
    r->began_ms = (int64_t)clock_wall_ms();
    pthread_mutex_init(&r->mutex, NULL);
    thread_cond_init(&r->changed);
    STAILQ_INIT(&r->ready);
    client_post(client, begin, r);
    return 0;
}

int topic_reader_next(struct topic_reader *r, uint32_t wait_ms, struct read_batch *out, struct err *err)
{
    out->messages = NULL;
    pthread_mutex_lock(&r->mutex);
    if (STAILQ_EMPTY(&r->ready) && r->outcome.code == 0)
        (void)thread_wait(&r->changed, &r->mutex, clock_mono_ms() + wait_ms);
    *err = r->outcome;
    struct cursor *c = err->code == 0 ? STAILQ_FIRST(&r->ready) : NULL;
    if (c) {
        STAILQ_REMOVE_HEAD(&r->ready, link);
        *out = c->batch;
        c->batch.messages = NULL;
    }
    pthread_mutex_unlock(&r->mutex);
    if (c)
        client_post(r->client, advance, c);
    return err->code;
}

void topic_reader_close(struct topic_reader *r)
{
    if (!r)
        return;
    client_run(r->client, cancel, r);
    pthread_cond_destroy(&r->changed);
    pthread_mutex_destroy(&r->mutex);
    free(r->route);
    free(r);
}
