/* pull_response.c - copies a response only if one of its messages must change; see pull_response.h. */
#include "broker/protocols/remoting/pull_response.h"

#include <sys/param.h>

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/context/counters.h"
#include "common/base/mem.h"
#include "common/protocol/browse.h"
#include "common/protocol/codes.h"
#include "common/protocol/static_mapping.h"
#include "common/runtime/job_queue.h"

#define ALI_ONS_RECONSUME_MAX 16    /* This is the default of its maxReconsumeTimes. */
#define SYS_ZLIB              0x300 /* RocketMQ 5 names zlib so, and older clients with 0. */

struct pull_responses {
    const struct front *f;
    struct inflater *inflater;
    struct job_queue *jobs;
};

/* One response while it is rewritten. */
struct rewrite {
    struct long_job job;
    const struct pull_responses *all;
    struct reply_to reply;
    struct client_handle handle;
    struct logical_place logical;
    struct pull_result result;
    struct json_doc *subscriptions;
    int32_t reconsume_max;
    size_t max_bytes;
    uint32_t read_bytes;         /* So much of result.messages is done. */
    struct inflation *inflation; /* The next message is partly inflated, or this is NULL. */
    struct bld out;
    bool is_refused;
};

static void send_result(const struct front *f, const struct reply_to *to, struct logical_place logical,
                        const struct pull_result *r)
{
    static const int32_t codes[] = {[PULL_FOUND] = RC_SUCCESS,
                                    [PULL_NOTHING_NEW] = RC_PULL_NOT_FOUND,
                                    [PULL_NO_MATCH] = RC_PULL_RETRY_IMMEDIATELY,
                                    [PULL_OFFSET_MOVED] = RC_PULL_OFFSET_MOVED};
    struct remoting_out out;
    reply_begin(to, &out, codes[r->status], str_of(r->reason));
    remoting_put_i64(&out, "suggestWhichBrokerId", r->suggested_broker);
    uint64_t delta = logical.is_set ? logical.first_offset : 0;
    remoting_put_i64(&out, "nextBeginOffset", (int64_t)(r->next_offset + delta));
    remoting_put_i64(&out, "minOffset", (int64_t)(r->min_offset + delta));
    remoting_put_i64(&out, "maxOffset", (int64_t)(r->max_offset + delta));
    if (logical.is_set) {
        remoting_put_i64(&out, FIELD_OFFSET_DELTA, (int64_t)delta);
        remoting_put_str(&out, FIELD_STORED_BY, str_of(f->settings->broker_name));
    }
    if (r->history_id != 0)
        remoting_put_i64(&out, FIELD_HISTORY, r->history_id);
    if (r->browsed.topic_id != 0) {
        remoting_put_i64(&out, FIELD_TOPIC_ID, r->browsed.topic_id);
        remoting_put_i64(&out, FIELD_EPOCH, r->browsed.epoch);
        remoting_put_i64(&out, FIELD_EPOCH_START, r->browsed.epoch_start + (int64_t)delta);
    }
    reply_out(to, &out, r->messages);
}

void pull_response_send(struct pending *p, const struct pull_result *result)
{
    send_result(p->context, &p->reply, p->logical, result);
}

/* ---- rewriting ---- */

static struct message message_at(const struct buf *messages, uint32_t at)
{
    struct message m;
    ENSURE(message_decode(messages->data + at, messages->len - at, false, &m) == 0);
    return m;
}

static bool needs_inflating(const struct message *m)
{
    int32_t method = m->sys_flag & SYS_COMPRESSION_MASK;
    return m->sys_flag & SYS_COMPRESSED && method != 0 && method != SYS_ZLIB;
}

enum change { CHANGE_NOTHING, CHANGE_FIELDS, CHANGE_BODIES };

static enum change needed_change(const struct buf *messages, int32_t reconsume_max)
{
    enum change change = CHANGE_NOTHING;
    for (uint32_t at = 0; messages && at < messages->len;) {
        struct message m = message_at(messages, at);
        if (needs_inflating(&m))
            return CHANGE_BODIES;
        if (m.reconsume_times > reconsume_max)
            change = CHANGE_FIELDS;
        at += m.total_size;
    }
    return change;
}

/* Appends a message with a body that any client reads. A body that cannot be inflated is passed on as plain bytes, so
 * that the application sees it. Returns ERR_TOO_LARGE if the message is not the first and has no room, and ERR_AGAIN if
 * the budget has run out. */
static int append(struct rewrite *w, struct message m, int64_t *budget_bytes)
{
    bool is_first = !w->out.b;
    size_t room_bytes = w->max_bytes - MIN(w->max_bytes, buf_str(w->out.b).len);
    struct buf *plain = NULL;
    int rc = 0;
    if (needs_inflating(&m)) {
        rc = inflater_inflate(w->all->inflater, &m,
                              is_first ? MESSAGE_BODY_MAX : MIN(room_bytes, MESSAGE_BODY_MAX), budget_bytes,
                              &w->inflation, &plain);
        m.sys_flag &= ~(SYS_COMPRESSED | SYS_COMPRESSION_MASK);
    }
    if (rc == ERR_AGAIN)
        return rc;
    if (plain)
        m.body = buf_str(plain);
    bool fits = is_first || (rc != ERR_TOO_LARGE && message_size(&m) <= room_bytes);
    if (fits) {
        uint8_t *room = bld_room(&w->out, message_size(&m));
        ENSURE(room);
        (plain ? message_encode : message_write)(&m, room);
    }
    buf_unref(plain);
    return fits ? 0 : ERR_TOO_LARGE;
}

/* ali-ons finds the handler by a message's topic, and stops consuming its retries if it has none for that. */
static void restore_topic(struct message *m, const struct json *subscriptions)
{
    struct str topic = message_property(m->properties, PROP_RETRY_TOPIC);
    char name[UINT8_MAX + 1];
    if (subscriptions && topic.len > 0 && str_copy(topic, name, sizeof name) && json_get(subscriptions, name))
        m->topic = topic;
}

/* Returns false if the budget has run out. */
static bool append_messages(struct rewrite *w, int64_t budget_bytes)
{
    while (w->read_bytes < w->result.messages->len) {
        struct message m = message_at(w->result.messages, w->read_bytes);
        m.reconsume_times = MIN(m.reconsume_times, w->reconsume_max);
        restore_topic(&m, w->subscriptions ? json_root(w->subscriptions) : NULL);
        int rc = append(w, m, &budget_bytes);
        if (rc == ERR_TOO_LARGE)
            w->result.next_offset = m.queue_offset;
        if (rc != 0)
            return rc != ERR_AGAIN;
        w->read_bytes += m.total_size;
    }
    return true;
}

static void send_and_release(struct rewrite *w)
{
    buf_unref(w->result.messages);
    inflation_free(w->inflation);
    json_free(w->subscriptions);
    if (w->is_refused) {
        bld_drop(&w->out);
        reply_code(&w->reply, RC_SYSTEM_BUSY, "%s",
                   w->all->f->stopped ? "this broker ends" : "too many responses are unread (readsMaxBytes)");
        return;
    }
    w->result.messages = bld_take(&w->out);
    send_result(w->all->f, &w->reply, w->logical, &w->result);
}

/* ---- jobs ---- */

/* The read has counted only the compressed size against the client's unread responses. */
static bool can_be_sent(const struct rewrite *w)
{
    const struct front *f = w->all->f;
    if (f->stopped || w->handle.id == 0)
        return !f->stopped;
    return client_handle_is_open(&w->handle) &&
           client_handle_backlog(&w->handle) <= (uint64_t)f->settings->reads_max_bytes;
}

static bool advance(struct long_job *job)
{
    struct rewrite *w = (struct rewrite *)job;
    w->is_refused = !can_be_sent(w);
    return w->is_refused || append_messages(w, JOB_STEP_BYTES);
}

static size_t finish(struct long_job *job)
{
    struct rewrite *w = (struct rewrite *)job;
    size_t bytes = buf_str(w->out.b).len;
    w->all->f->counters->cold_read_bytes -= w->result.messages->cap;
    send_and_release(w);
    free(w);
    return bytes;
}

void pull_response_adapt(struct pull_responses *all, struct pending *p, const struct pull_result *result,
                         struct json_doc *subscriptions)
{
    static const struct long_job_ops ops = {.advance = advance, .finish = finish};
    int32_t reconsume_max = client_is_ali_ons(p->reply.library) ? ALI_ONS_RECONSUME_MAX : INT32_MAX;
    enum change change = needed_change(result->messages, reconsume_max);
    if (change == CHANGE_NOTHING && !subscriptions) {
        pull_response_send(p, result);
        return;
    }
    size_t max_bytes = (size_t)all->f->settings->pull_bytes_max;
    struct rewrite w = {.job.ops = &ops,
                        .all = all,
                        .reply = p->reply,
                        .handle = p->handle,
                        .logical = p->logical,
                        .result = *result,
                        .subscriptions = subscriptions,
                        .reconsume_max = reconsume_max,
                        .max_bytes = max_bytes,
                        .out = bld_of(MAX(max_bytes, MESSAGE_BODY_MAX) + 2 * MESSAGE_PROPERTIES_MAX),
                        .is_refused = all->f->stopped};
    if (change == CHANGE_BODIES && !w.is_refused) {
        all->f->counters->cold_read_bytes += result->messages->cap;
        job_queue_add(all->jobs, message_at(result->messages, 0).topic, mem_copy(&w, sizeof w));
        return;
    }
    ENSURE(w.is_refused || append_messages(&w, 0));
    send_and_release(&w);
}

/* ---- life ---- */

struct pull_responses *pull_responses_new(const struct front *f, struct inflater *inflater)
{
    struct pull_responses *all = mem_new(1, sizeof *all);
    *all = (struct pull_responses){f, inflater, job_queue_new(f->loop, f->pieces)};
    return all;
}

static void on_stop(void *self, const struct front_event *)
{
    const struct pull_responses *all = self;
    job_queue_flush(all->jobs);
}

static void on_free(void *self, const struct front_event *)
{
    struct pull_responses *all = self;
    job_queue_free(all->jobs);
    free(all);
}

const struct module pull_responses_module = {{
    [EVENT_STOP] = on_stop,
    [EVENT_FREE] = on_free,
}};
