/* waiting.c - lists timers, undecided transactions and the outboxes of static topics; see waiting.h. */
#include "admin/messages/waiting.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "admin/messages/find.h"
#include "common/base/mem.h"
#include "common/text/base64.h"

int waiting_list(struct site site, const struct route_broker *group, const char *topic, waiting_visit *visit,
                 void *arg, struct err *err)
{
    int rc = 0;
    for (int64_t due_ms = 0, position = 0; rc == 0 && due_ms >= 0;) {
        struct json_doc *page;
        struct remoting_out q = request_of(PARKED_LIST);
        remoting_put_i64(&q, "dueMs", due_ms);
        remoting_put_i64(&q, "position", position);
        rc = site_group_json(site, group, &q, &page, err);
        if (rc != 0)
            return rc;
        for (const struct json *m = site_first(page, "messages"); rc == 0 && m; m = m->next)
            rc = !topic || str_is(json_get_str(m, "topic"), topic) ? visit(arg, group->name, m, err) : 0;
        due_ms = json_get_i64(json_root(page), "dueMs", -1);
        position = json_get_i64(json_root(page), "position", 0);
        json_free(page);
    }
    return rc;
}

static void put_filter(struct remoting_out *q, const char *field, const char *text)
{
    if (text)
        remoting_put_str(q, field, str_of(text));
}

int waiting_page(struct site site, const struct route_broker *group, const struct waiting_query *query,
                 struct waiting_cursor *cursor, uint32_t max, struct json_doc **page, struct err *err)
{
    static const char *const kinds[] = {
        [WAITING_TIMERS] = "timers", [WAITING_UNDECIDED] = "undecided", [WAITING_GIVEN_UP] = "givenUp"};
    *page = NULL;
    if ((query->id && !*query->id) || (query->key && !*query->key)) /* A broker would take it for "any". */
        return err_set(err, ERR_INVALID, "the id or key is empty");
    struct remoting_out q = request_of(query->topic ? PARKED_OF_TOPIC : PARKED_LIST);
    put_filter(&q, "kind", kinds[query->kind]);
    put_filter(&q, "topic", query->topic);
    put_filter(&q, "msgId", query->id);
    put_filter(&q, "key", query->key);
    put_filter(&q, "producerGroup", query->producer_group);
    remoting_put_i64(&q, "commitLogOffset", query->position);
    remoting_put_i64(&q, "dueMs", MAX(cursor->due_ms, query->since_ms));
    remoting_put_i64(&q, "untilMs", query->until_ms);
    remoting_put_i64(&q, "position", cursor->position);
    remoting_put_i64(&q, "maxNums", max);
    if (query->wants_content)
        remoting_put_bool(&q, "content", true);
    int rc = site_group_json(site, group, &q, page, err);
    if (rc != 0)
        return rc;
    const struct json *root = json_root(*page);
    *cursor = (struct waiting_cursor){json_get_i64(root, "dueMs", 0), json_get_i64(root, "position", 0),
                                      !json_get(root, "position")};
    if (json_get(root, "total"))
        return 0;
    json_free(*page);
    *page = NULL;
    return err_set(err, ERR_UNSUPPORTED, "%s is of an earlier release, which ignores the conditions",
                   group->name);
}

static bool append_decoded(struct buf *to, struct str base64, struct str *out)
{
    int64_t len = base64_read(base64, to->data + to->len, to->cap - to->len);
    if (len < 0)
        return false;
    *out = (struct str){(const char *)to->data + to->len, (size_t)len};
    to->len += (uint32_t)len;
    return true;
}

struct buf *waiting_read_content(const struct json *row, struct stored *m)
{
    struct str properties = json_get_str(row, "properties"), body = json_get_str(row, "body");
    if (body.len == 0)
        return nullptr;
    *m = (struct stored){.queue_id = (int32_t)json_get_i64(row, "queueId", 0),
                         .store_ms = json_get_i64(row, "storeMs", 0),
                         .sys_flag = (int32_t)json_get_i64(row, "sysFlag", 0)};
    struct buf *bytes = buf_new(properties.len + body.len);
    if (append_decoded(bytes, properties, &m->properties) && append_decoded(bytes, body, &m->body))
        return bytes;
    buf_unref(bytes);
    return nullptr;
}

int waiting_search(struct site site, const struct route_broker *group, const struct waiting_query *query,
                   waiting_visit *visit, void *arg, struct err *err)
{
    int rc = 0;
    for (struct waiting_cursor cursor = {0}; rc == 0 && !cursor.is_at_end;) {
        struct json_doc *page;
        rc = waiting_page(site, group, query, &cursor, WAITING_PAGE_MAX, &page, err);
        for (const struct json *m = site_first(page, "messages"); rc == 0 && m; m = m->next)
            rc = visit(arg, group->name, m, err);
        json_free(page);
    }
    return rc;
}

int waiting_resolve_id(struct site site, struct route *groups, struct waiting_query *query, struct err *err)
{
    char address[64];
    uint64_t position;
    if (!query->id || offset_id_parse(str_of(query->id), address, sizeof address, &position) != 0)
        return 0;
    struct route_broker named;
    int rc = find_place(site, query->id, &named, &position, err);
    if (rc != 0)
        return rc;
    bool is_known = route_find(groups, named.name) && position > 0 && position <= INT64_MAX;
    if (is_known)
        groups->brokers[0] = named;
    groups->broker_count = is_known ? 1 : 0;
    query->id = NULL;
    query->position = (int64_t)position;
    return 0;
}

int waiting_search_groups(struct site site, const struct route *groups, const struct waiting_query *query,
                          waiting_visit *visit, void *arg, struct err *err)
{
    size_t size = sizeof *groups + groups->broker_count * sizeof *groups->brokers;
    struct route *chosen = memcpy(mem_new(1, size), groups, size);
    struct waiting_query resolved = *query;
    int rc = waiting_resolve_id(site, chosen, &resolved, err);
    for (uint32_t i = 0; i < chosen->broker_count && rc == 0; i++)
        rc = waiting_search(site, &chosen->brokers[i], &resolved, visit, arg, err);
    free(chosen);
    return rc;
}

struct counts {
    int64_t timers, transactions;
};

static int count_message(void *arg, const char *group, const struct json *message, struct err *err)
{
    struct counts *counts = arg;
    (void)group;
    (void)err;
    if (json_get_bool(message, "transaction", false))
        counts->transactions++;
    else
        counts->timers++;
    return 0;
}

int waiting_check_none(struct site site, const struct route *groups, const char *topic, struct err *err)
{
    struct counts counts = {0};
    int rc = 0;
    for (uint32_t i = 0; i < groups->broker_count && rc == 0; i++)
        rc = waiting_list(site, &groups->brokers[i], topic, count_message, &counts, err);
    if (rc != 0 || counts.timers + counts.transactions == 0)
        return rc;
    return err_set(err, ERR_AGAIN,
                   "topic %s has %" PRId64 " timers and %" PRId64
                   " open transactions: wait until they are due or decided",
                   topic, counts.timers, counts.transactions);
}

/* An outbox commits its progress as a consumer group of its own name. */
static int skip_forwarded(struct site site, struct scan_queue *q, struct err *err)
{
    struct remoting_out request;
    int64_t forwarded = 0;
    wire_about_queue(&request, QUERY_CONSUMER_OFFSET, TOPIC_OUTBOX, TOPIC_OUTBOX, q->id);
    int rc = site_ask_offset(site, q->broker, &request, &forwarded, err);
    q->from = MIN(MAX(q->from, forwarded), q->to);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int waiting_open_outboxes(struct scan *s, struct site site, struct err *err)
{
    struct scan_filter filter = scan_everything(TOPIC_OUTBOX);
    int rc = scan_open(s, site, &filter, err);
    if (rc == ERR_NO_ROUTE) /* No group has had a static topic. */
        return 0;
    for (uint32_t i = 0; i < s->count && rc == 0; i++)
        if (s->queues[i].from < s->queues[i].to)
            rc = skip_forwarded(site, &s->queues[i], err);
    return rc != 0 ? rc : missing_error(&s->missing, err);
}
