/*
 * queue_merge.c - a k-way merge in bounded memory. The queues that are not finished share one budget for messages that
 * are pulled ahead. A message that exceeds its queue's share is dropped, and pulled again at its turn.
 */
#include "tools/mqmigrate/export/queue_merge.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/base/age_heap.h"
#include "common/base/mem.h"
#include "tools/mqmigrate/live/master_queues.h"

#define AHEAD_BYTES_MAX   (32u << 20) /* Limits the messages that are pulled ahead, in all queues together. */
#define PULL_COUNT_MAX    4096u       /* Limits the messages that one pull asks for. */
#define PULL_SUBSCRIPTION 4           /* This bit of sysFlag says that the pull has its own subscription. */

struct cursor {
    struct queue_range rest;
    struct buf *pulled; /* The message at rest.min begins `at` bytes into it. It may be NULL. */
    uint32_t at, last_size;
};

struct merge {
    struct target *target;
    struct cursor *cursors;
    struct age_heap heap;
};

static uint64_t share_bytes(const struct merge *m)
{
    return AHEAD_BYTES_MAX / m->heap.count;
}

static void replace_pulled(struct cursor *c, struct buf *pulled)
{
    buf_unref(c->pulled);
    c->pulled = pulled;
    c->at = 0;
}

/* Keeps the first message, and further ones as long as they fit the share. */
static struct buf *copy_share(struct str body, uint64_t share)
{
    size_t kept = 0;
    while (body.len - kept >= MESSAGE_FIXED_BYTES) {
        uint32_t size = get_be32(body.p + kept);
        if (size == 0 || size > body.len - kept || (kept > 0 && kept + size > share))
            break;
        kept += size;
    }
    return buf_copy(body.p, kept);
}

static void make_pull(const struct merge *m, const struct cursor *c, struct remoting_out *request)
{
    uint64_t fitting = c->last_size > 0 ? MAX(share_bytes(m) / c->last_size, 1) : 1;
    remoting_request(request, REMOTING_JSON, PULL_MESSAGE, 0, false);
    remoting_put_str(request, "consumerGroup", STR(TOOLS_GROUP));
    remoting_put_str(request, "topic", str_of(c->rest.topic));
    remoting_put_i64(request, "queueId", c->rest.id);
    remoting_put_i64(request, "queueOffset", (int64_t)c->rest.min);
    remoting_put_i64(request, "maxMsgNums", (int64_t)MIN(fitting, PULL_COUNT_MAX));
    remoting_put_i64(request, "sysFlag", PULL_SUBSCRIPTION);
    remoting_put_str(request, "subscription", STR("*"));
    remoting_put_i64(request, "commitOffset", 0);
    remoting_put_i64(request, "suspendTimeoutMillis", 0);
    remoting_put_i64(request, "subVersion", 0);
}

/* A message that cannot be pulled, as in RocketMQ's write-only topics of dead letters, is read by its position. */
static int make_lookup(const struct merge *m, const struct cursor *c, struct remoting_out *request,
                       struct err *err)
{
    struct source_queue queue = {.topic = str_of(c->rest.topic), .id = c->rest.id};
    master_position_request(request, &queue, c->rest.min);
    struct answer answer;
    struct json_doc *doc = NULL;
    int rc = group_reader_ask(m->target, request, &answer, err);
    rc = rc != 0 ? rc : site_parse(&answer, &doc, err);
    int64_t position = json_get_i64(site_first(doc, "queueData"), "physicOffset", -1);
    json_free(doc);
    remoting_request(request, REMOTING_JSON, VIEW_MESSAGE_BY_ID, 0, false);
    remoting_put_str(request, "topic", queue.topic);
    remoting_put_i64(request, "offset", position);
    return rc == 0 && position < 0 ? err_set(err, ERR_NOT_FOUND, EXPORT_DELETED_MEANWHILE) : rc;
}

static int pull(const struct merge *m, struct cursor *c, struct err *err)
{
    struct remoting_out request;
    int rc = 0;
    if (c->rest.can_pull)
        make_pull(m, c, &request);
    else
        rc = make_lookup(m, c, &request, err);
    struct answer answer;
    rc = rc != 0 ? rc : group_reader_ask(m->target, &request, &answer, err);
    if (rc != 0)
        return rc;
    replace_pulled(c, copy_share(answer_body(&answer), share_bytes(m)));
    answer_release(&answer);
    return 0;
}

static int decode_first(struct cursor *c, bool checks_body, struct source_record *out, struct err *err)
{
    const uint8_t *data = c->pulled->data + c->at;
    const struct message *message = &out->message;
    if (message_decode(data, c->pulled->len - c->at, checks_body, &out->message) != 0)
        return err_set(err, ERR_DAMAGED, "it is damaged");
    if (message->queue_offset > c->rest.min)
        return err_set(err, ERR_UNSUPPORTED,
                       "it is gone, as from a compacted topic, and RocketMQ's queues have no gaps");
    if (message->queue_offset != c->rest.min || (uint32_t)message->queue_id != c->rest.id ||
        !str_is(message->topic, c->rest.topic))
        return err_set(err, ERR_DAMAGED, "the group has given another one in its place");
    out->bytes = (struct str){(const char *)data, message->total_size};
    c->last_size = message->total_size;
    return 0;
}

static int read_first(const struct merge *m, struct cursor *c, bool checks_body, struct source_record *out,
                      struct err *err)
{
    int rc = c->pulled && c->at < c->pulled->len ? 0 : pull(m, c, err);
    rc = rc != 0 ? rc : decode_first(c, checks_body, out, err);
    if (rc != 0)
        err_set(err, rc, "message %" PRIu64 " in queue %u of %s cannot be read: %s", c->rest.min, c->rest.id,
                c->rest.topic, err->text);
    return rc;
}

/* Fills in the age of the first message of the queue that the item refers to. */
static int find_age(const struct merge *m, struct aged *item, struct err *err)
{
    struct cursor *c = &m->cursors[item->reference];
    struct source_record record = {0};
    int rc = read_first(m, c, false, &record, err);
    item->store_ms = record.message.store_ms;
    item->position = record.message.position;
    if (c->last_size > share_bytes(m))
        replace_pulled(c, NULL);
    return rc;
}

static int yield_oldest(struct merge *m, export_record_fn *fn, void *arg, struct err *err)
{
    struct aged item = m->heap.items[0];
    struct cursor *c = &m->cursors[item.reference];
    struct source_record record;
    int rc = read_first(m, c, true, &record, err);
    rc = rc != 0 ? rc : fn(arg, &record, err);
    if (rc != 0)
        return rc;
    c->at += c->last_size;
    if (++c->rest.min == c->rest.max) {
        replace_pulled(c, NULL);
        age_heap_remove_first(&m->heap);
        return 0;
    }
    rc = find_age(m, &item, err);
    age_heap_replace_first(&m->heap, item);
    return rc;
}

int queue_merge_run(struct target *t, const struct queue_range *ranges, uint32_t count, export_record_fn *fn,
                    void *arg, struct err *err)
{
    struct merge m = {t, mem_new(count, sizeof *m.cursors), {mem_new(count, sizeof *m.heap.items), 0}};
    for (uint32_t i = 0; i < count; i++) {
        m.cursors[i].rest = ranges[i];
        if (ranges[i].min < ranges[i].max)
            m.heap.items[m.heap.count++].reference = i;
    }
    int rc = 0;
    for (uint64_t i = 0; rc == 0 && i < m.heap.count; i++)
        rc = find_age(&m, &m.heap.items[i], err);
    age_heap_build(&m.heap);
    while (rc == 0 && m.heap.count > 0)
        rc = yield_oldest(&m, fn, arg, err);
    for (uint32_t i = 0; i < count; i++)
        buf_unref(m.cursors[i].pulled);
    free(m.cursors);
    free(m.heap.items);
    return rc;
}
