/* waiting.c - lists timers, undecided transactions and the outboxes of static topics; see waiting.h. */
#include "admin/messages/waiting.h"

#include <inttypes.h>
#include <sys/param.h>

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
