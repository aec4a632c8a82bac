/*
 * handle_rows.c - operators look into the indexes of queues: their rows (321, `mqadmin queryCq`), and how far behind a
 * group is in time (303). No message is read. Follows RocketMQ's AdminBrokerProcessor.
 */
#include "broker/messaging/consume/gather.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/responses/answer.h"
#include "broker/pipeline/responses/queue_ref.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/migration/migration.h"
#include "common/base/clock.h"
#include "common/protocol/codes.h"
#include "common/protocol/queue_key.h"

#define ROWS_MAX 10000 /* in one answer */

static bool end_list(struct answer *a)
{
    jw_end_array(&a->w);
    jw_end_object(&a->w);
    return false;
}

/* ---- 321 ---- */

struct rows_answer {
    struct answer answer; /* first */
    char topic[TOPIC_NAME_MAX + 1];
    uint32_t queue_id;
    uint64_t next, end; /* offsets */
};

static bool write_row(struct answer *a)
{
    struct rows_answer *r = (struct rows_answer *)a;
    struct index_row row;
    int rc = r->next < r->end ? answer_row(a, str_of(r->topic), r->queue_id, r->next, &row) : ERR_NOT_FOUND;
    if (rc)
        return rc == ERR_AGAIN || end_list(a);
    jw_object(&a->w);
    jw_put_i64(&a->w, "physicOffset", (int64_t)state_client_position(a->f->state, row.position));
    jw_put_i64(&a->w, "physicSize", row.size);
    jw_put_i64(&a->w, "tagsCode", row.tag_hash);
    jw_end_object(&a->w);
    r->next++;
    return true;
}

static void write_subscription(struct answer *a, struct str group, struct str topic)
{
    const struct client_group *g = clients_group(a->f->clients, CLIENT_CONSUMER, group);
    const struct subscription *s = g ? clients_subscription(g, topic) : NULL;
    jw_key(&a->w, s ? "subscriptionData" : "filterData");
    if (s)
        front_subscription_json(&a->w, s);
    else
        jw_cstr(&a->w, "no consumer of this group and topic is online");
}

void handle_queue_rows(struct request *req)
{
    int64_t first = remoting_i64_or(req->cmd, "index", -1), count = remoting_i64_or(req->cmd, "count", 0);
    struct str group = remoting_str(req->cmd, "consumerGroup");
    struct queue_ref q;
    if (!queue_ref_read(req, &q))
        return;
    if (!q.exists) {
        reply_code(&req->reply, RC_TOPIC_NOT_EXIST, "queue %d of topic %.*s does not exist", q.queue_id,
                   (int)q.topic.len, q.topic.p);
        return;
    }
    if (first < 0 || count < 1 || count > ROWS_MAX) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "index must be 0 or more, and count 1..%d", ROWS_MAX);
        return;
    }
    struct rows_answer *r = answer_new(req, sizeof *r, write_row);
    ENSURE(str_copy(q.topic, r->topic, sizeof r->topic));
    r->queue_id = (uint32_t)q.queue_id;
    r->next = (uint64_t)first;
    r->end = r->next + (uint64_t)count;
    struct jw *w = &r->answer.w;
    jw_object(w);
    if (group.len > 0)
        write_subscription(&r->answer, group, q.topic);
    jw_put_i64(w, "minQueueIndex", (int64_t)q.min);
    jw_put_i64(w, "maxQueueIndex", (int64_t)q.max);
    jw_put_array(w, "queueData");
    answer_start(&r->answer);
}

/* ---- 303 ---- */

struct spans_answer {
    struct answer answer; /* first */
    char topic[TOPIC_NAME_MAX + 1], group[GROUP_NAME_MAX + 1];
    uint32_t queue_id, queue_count;
};

/* When the message was stored; -1: there is none. False: its row is being loaded. */
static bool read_time(struct spans_answer *s, uint64_t offset, int64_t *ms)
{
    struct index_row row;
    int rc = answer_row(&s->answer, str_of(s->topic), s->queue_id, offset, &row);
    *ms = rc == 0 ? (int64_t)row.store_ms : -1;
    return rc != ERR_AGAIN;
}

static bool write_span(struct answer *a)
{
    const struct report_handlers *handlers = a->user;
    struct spans_answer *s = (struct spans_answer *)a;
    struct str topic = str_of(s->topic);
    uint64_t min, max, next;
    if (s->queue_id == s->queue_count || state_queue_bounds(a->f->state, topic, s->queue_id, &min, &max) != 0)
        return end_list(a);
    if (gather_offset(handlers->gather, str_of(s->group), topic, s->queue_id, &next) != 0 || next < min)
        next = min;
    int64_t first_ms, last_ms, consumed_ms, next_ms, now_ms = (int64_t)clock_wall_ms();
    if (!read_time(s, min, &first_ms) || !read_time(s, max > min ? max - 1 : min, &last_ms) ||
        !read_time(s, next > min ? next - 1 : min, &consumed_ms) || !read_time(s, next, &next_ms))
        return true;
    jw_object(&a->w);
    jw_put_object(&a->w, "messageQueue");
    queue_key_members(&a->w, topic, str_of(a->f->settings->broker_name), s->queue_id++);
    jw_end_object(&a->w);
    jw_put_i64(&a->w, "minTimeStamp", first_ms);
    jw_put_i64(&a->w, "maxTimeStamp", last_ms);
    jw_put_i64(&a->w, "consumeTimeStamp", consumed_ms);
    jw_put_i64(&a->w, "delayTime", next_ms >= 0 && next_ms < now_ms ? now_ms - next_ms : 0);
    jw_end_object(&a->w);
    return true;
}

void handle_time_spans(struct request *req)
{
    const struct front *f = req->context;
    struct str name = remoting_str(req->cmd, "topic"), group = remoting_str(req->cmd, "group");
    const struct topic *t = state_topic(f->state, name);
    if (!t) {
        reply_code(&req->reply, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)name.len, name.p);
        return;
    }
    if (!group_name_ok(group)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "%s", GROUP_NAME_RULE);
        return;
    }
    struct spans_answer *s = answer_new(req, sizeof *s, write_span);
    ENSURE(str_copy(name, s->topic, sizeof s->topic) && str_copy(group, s->group, sizeof s->group));
    s->queue_count = t->read_queues;
    jw_object(&s->answer.w);
    jw_put_array(&s->answer.w, "consumeTimeSpanSet");
    answer_start(&s->answer);
}
