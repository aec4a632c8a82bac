/*
 * replay.c - the plan that delivers a topic's chosen messages to one group again; see redelivery.h.
 *
 * A step is one broker group. Its `before` is the round of the replay, and its `after` the position of the newest
 * message that the preview has counted. The queues are merged by position, so the group gets the messages as they
 * were stored, also where a key has changed its queue.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "admin/messages/find.h"
#include "admin/messages/redeliver.h"
#include "admin/messages/scan.h"
#include "admin/plans/redelivery/arguments.h"
#include "admin/static_layout.h"
#include "client/message/message.h"
#include "common/auth/sha256.h"
#include "common/base/age_heap.h"
#include "common/base/mem.h"

/* One filter with which members of the group subscribe. */
struct subscription_filter {
    char *tags;          /* It is NULL for SQL ... */
    struct content *sql; /* ... and this for tags. */
};

/* The chosen messages of one queue that are read and not taken yet. */
struct head {
    struct replaying *of;
    struct scan_queue *queue;
    uint32_t at, count;
    struct {
        int64_t offset, position;
    } messages[SCAN_PULL_MAX];
};

struct replaying {
    struct plan *plan;
    struct redelivery_hooks *hooks; /* or NULL */
    struct redelivery_texts texts;
    char topic[PLAN_NAME_MAX + 1], id_text[PLAN_NAME_MAX + 1];
    struct scan_filter filter;
    struct scan scan;
    int64_t id;
    struct subscription_filter *filters; /* at the broker group in hand */
    uint32_t filter_count, filter_cap;
    int64_t counted, last_position;
    struct place_batch batch;
};

/* ---- the arguments ---- */

/* A digest of the conditions. Brokers store the result, so it must stay the same in later releases. */
static int64_t id_of(const struct json *args)
{
    static const char *const keys[] = {"text",   "field",   "sql",     "key",    "id",   "tag",
                                       "broker", "queueId", "charset", "period", "from", "to"};
    size_t count = sizeof keys / sizeof keys[0] - (json_get(args, "period") ? 2 : 0);
    struct sha256 sha;
    sha256_begin(&sha);
    for (size_t i = 0; i < count; i++) {
        char *value = NULL;
        if (json_get(args, keys[i]))
            (void)value_set_node(&value, json_get(args, keys[i]));
        sha256_add(&sha, value ? value : "", (value ? strlen(value) : 0) + 1);
        free(value);
    }
    uint8_t hash[SHA256_BYTES];
    sha256_end(&sha, hash);
    return (int64_t)(get_be64(hash) >> 1);
}

static int read_content(struct replaying *r, struct err *err)
{
    char text[CONTENT_QUERY_MAX_BYTES + 1], field[CONTENT_QUERY_MAX_BYTES + 1],
        sql[CONTENT_QUERY_MAX_BYTES + 1];
    struct content_query query;
    if (redelivery_read_text(r->plan, "text", text, sizeof text, &query.text, err) ||
        redelivery_read_text(r->plan, "field", field, sizeof field, &query.field, err) ||
        redelivery_read_text(r->plan, "sql", sql, sizeof sql, &query.sql, err))
        return ERR_INVALID;
    return content_compile(&query, &r->filter.content, err);
}

/* Both kinds of id look alike, so one that leads nowhere as a broker's is taken for a sender's. */
static int read_id(struct replaying *r, struct err *err)
{
    const char *id;
    int rc = redelivery_read_text(r->plan, "id", r->id_text, sizeof r->id_text, &id, err);
    if (rc != 0 || !id)
        return rc;
    if (r->filter.key || r->filter.broker || r->filter.queue_id >= 0)
        return err_set(err, ERR_INVALID, "an id names one message, and goes with no key, broker or queue");
    struct found found;
    rc = find_in_cluster(r->plan->context.site, r->plan->cluster, id, &found, err);
    if (rc == 0 && str_is(found.m.topic, r->topic)) {
        r->filter.broker = found.broker->name;
        r->filter.queue_id = found.m.queue_id;
        r->filter.min_offset = r->filter.max_offset = found.m.queue_offset;
    } else {
        r->filter.key = id;
    }
    answer_release(&found.answer);
    return 0;
}

/* Call close_replay in any case. */
static int open_replay(struct plan *p, struct replaying **out, struct err *err)
{
    struct replaying *r = *out = mem_new(1, sizeof *r);
    r->plan = p;
    r->hooks = p->context.arg;
    r->id = id_of(p->args);
    int rc = redelivery_read_filter(p, &r->texts, &r->filter, err);
    rc = rc != 0 ? rc : redelivery_read_text(p, "topic", r->topic, sizeof r->topic, &r->filter.topic, err);
    if (rc == 0 && !r->filter.topic)
        return err_set(err, ERR_INVALID, "topic: the name of a topic is wanted");
    if (rc == 0 && str_starts(str_of(r->topic), DLQ_PREFIX))
        return err_set(err, ERR_INVALID, "dead letters are not replayed: use mqadmin dlq resend");
    rc = rc != 0 ? rc : read_content(r, err);
    return rc != 0 ? rc : read_id(r, err);
}

static void forget_filters(struct replaying *r)
{
    for (; r->filter_count > 0; r->filter_count--) {
        free(r->filters[r->filter_count - 1].tags);
        content_free(r->filters[r->filter_count - 1].sql);
    }
}

static void close_replay(struct replaying *r)
{
    forget_filters(r);
    free(r->filters);
    scan_close(&r->scan);
    content_free(r->filter.content);
    charset_close(r->filter.charset);
    free(r);
}

/* ---- one broker group ---- */

static bool has_messages_at(const struct replaying *r, const struct route_broker *b)
{
    for (const struct scan_queue *q = r->scan.queues; q < r->scan.queues + r->scan.count; q++)
        if (q->broker == b && q->from < q->to)
            return true;
    return false;
}

static int add_filter(struct replaying *r, const struct json *subscription, struct err *err)
{
    struct str expression = json_get_str(subscription, "expression");
    struct subscription_filter f = {.tags = expression.len > 0 ? mem_copy(expression.p, expression.len)
                                                               : mem_copy("*", 1)};
    int rc = 0;
    if (str_is(json_get_str(subscription, "type"), "SQL92")) {
        rc = content_compile(&(struct content_query){.sql = f.tags}, &f.sql, err);
        free(f.tags);
        f.tags = NULL;
    }
    if (rc != 0)
        return err_set(err, rc, "the SQL filter of group %s cannot be applied: %s", r->texts.group,
                       err->text);
    r->filters = mem_grow(r->filters, r->filter_count, &r->filter_cap, sizeof *r->filters);
    r->filters[r->filter_count++] = f;
    return 0;
}

/* Takes the group's filters from the broker's answer, and leaves out what this round has delivered there. */
static int prepare(struct replaying *r, const struct route_broker *b, const struct json *answer,
                   int64_t round, struct err *err)
{
    bool goes_on = json_get_i64(answer, FIELD_ROUND, 0) == round;
    int32_t id = 0;
    for (const struct json *next = goes_on ? json_first(answer, "next") : NULL; next; next = next->next) {
        struct scan_queue *q = scan_find(&r->scan, b->name, id++);
        int64_t offset;
        if (q && str_to_i64(json_str(next), &offset) && offset > q->from && q->from < q->to) {
            q->from = MIN(offset, q->to);
            plan_warn(r->plan, "replayedBefore");
        }
    }
    forget_filters(r);
    int rc = 0;
    for (const struct json *s = json_first(answer, "filters"); s && rc == 0; s = s->next)
        rc = add_filter(r, s, err);
    if (r->filter_count == 0)
        plan_warn(r->plan, "filterUnknown");
    return rc;
}

/* Consumers do not filter their retries, so they would get what they have never subscribed to. */
static bool is_subscribed(const struct replaying *r, const struct stored *m)
{
    for (const struct subscription_filter *f = r->filters; f < r->filters + r->filter_count; f++)
        if (f->tags ? tags_match(f->tags, message_property(m->properties, "TAGS"))
                    : content_match(f->sql, m, NULL) == CONTENT_MATCH)
            return true;
    return r->filter_count == 0;
}

/* ---- writing ---- */

static int add_to_head(void *head, const struct scan_queue *, const struct stored *m, struct err *)
{
    struct head *h = head;
    if (m->physical_offset <= h->of->last_position && is_subscribed(h->of, m)) {
        ENSURE(h->count < SCAN_PULL_MAX);
        h->messages[h->count].offset = m->queue_offset;
        h->messages[h->count++].position = m->physical_offset;
    }
    return 0;
}

static int fill(struct head *h, struct err *err)
{
    int rc = 0;
    while (rc == 0 && h->at == h->count && h->queue->from < h->queue->to) {
        h->at = h->count = 0;
        rc = scan_forward(&h->of->scan, h->queue, SCAN_PULL_MAX, add_to_head, h, err);
    }
    return rc;
}

static struct aged next_of(const struct head *heads, uint64_t index)
{
    const struct head *h = &heads[index];
    ENSURE(h->at < h->count);
    return (struct aged){.position = (uint64_t)h->messages[h->at].position, .reference = index};
}

static int merge_queues(struct replaying *r, struct err *err)
{
    struct head *heads = mem_new(r->scan.count, sizeof *heads);
    struct age_heap heap = {.items = mem_new(r->scan.count, sizeof *heap.items)};
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < r->scan.count; i++) {
        heads[i].of = r;
        heads[i].queue = &r->scan.queues[i];
        rc = fill(&heads[i], err);
        if (heads[i].count > 0)
            heap.items[heap.count++] = next_of(heads, i);
    }
    age_heap_build(&heap);
    while (rc == 0 && heap.count > 0) {
        uint64_t index = heap.items[0].reference;
        struct head *h = &heads[index];
        ENSURE(h->queue);
        rc = place_batch_add(&r->batch, h->queue->id, h->messages[h->at++].offset, err);
        rc = rc != 0 ? rc : fill(h, err);
        if (h->at < h->count)
            age_heap_replace_first(&heap, next_of(heads, index));
        else
            age_heap_remove_first(&heap);
    }
    free(heap.items);
    free(heads);
    return rc != 0 ? rc : place_batch_flush(&r->batch, err);
}

static int replay_at(struct replaying *r, const struct step *s, struct err *err)
{
    struct site site = r->plan->context.site;
    r->filter.broker = s->broker;
    int rc = scan_open(&r->scan, site, &r->filter, err);
    rc = rc != 0 ? rc : missing_error(&r->scan.missing, err);
    if (rc != 0)
        return rc;
    const struct route_broker *b = route_find(r->scan.route, s->broker);
    if (!b)
        return err_set(err, ERR_IO, "%s has left the route of topic %s", s->broker, r->topic);
    r->last_position = s->after ? value_number(s->after) : INT64_MAX - 1;
    r->batch = (struct place_batch){.site = site,
                                    .broker = *b,
                                    .code = REDELIVER,
                                    .group = r->texts.group,
                                    .topic = r->topic,
                                    .replay_id = r->id,
                                    .round = value_number(s->before),
                                    .has_deadline = !r->hooks,
                                    .tell = r->hooks ? r->hooks->tell : NULL,
                                    .arg = r->hooks};
    struct json_doc *doc;
    rc = redeliver_check(site, b, r->texts.group, r->topic, r->id, &doc, err);
    rc = rc != 0 ? rc : prepare(r, b, json_root(doc), r->batch.round, err);
    json_free(doc);
    return rc != 0 ? rc : merge_queues(r, err);
}

static int write_replay(struct plan *p, struct step *s, uint32_t, struct err *err)
{
    struct replaying *r;
    int rc = open_replay(p, &r, err);
    rc = rc != 0 ? rc : replay_at(r, s, err);
    if (r->batch.passed_over > 0)
        plan_warn(p, "messagesPassedOver");
    if (rc == 0)
        s->messages = r->batch.done;
    r->batch.is_uncertain |= s > p->steps; /* The earlier broker groups are done. */
    rc = place_batch_explain(&r->batch, rc, err);
    close_replay(r);
    return rc;
}

/* Messages that have come since the preview are left. If there are fewer, somebody else was faster. */
static bool replay_holds(const struct step *shown, struct step *fresh)
{
    bool holds = value_equal(shown->before, fresh->before) && fresh->messages >= shown->messages;
    value_set(&fresh->after, shown->after);
    fresh->messages = shown->messages;
    return holds;
}

static const struct step_kind replay = {.name = "replay", .write = write_replay, .holds = replay_holds};

/* ---- the preview ---- */

static int count_message(void *replaying, const struct scan_queue *, const struct stored *m, struct err *err)
{
    struct replaying *r = replaying;
    if (!is_subscribed(r, m))
        return 0;
    r->last_position = MAX(r->last_position, m->physical_offset);
    if (++r->counted > RESEND_MAX && !r->hooks)
        return err_set(err, ERR_TOO_LARGE, "more than %d messages: choose fewer, or use mqadmin group replay",
                       RESEND_MAX);
    return 0;
}

static int add_step(struct replaying *r, const struct route_broker *b, const struct json *answer,
                    int64_t round, struct err *err)
{
    bool counts = !r->hooks || !r->hooks->skips_count;
    int64_t counted = r->counted;
    r->last_position = -1;
    int rc = prepare(r, b, answer, round, err);
    for (struct scan_queue *q = r->scan.queues; counts && q < r->scan.queues + r->scan.count; q++)
        while (rc == 0 && q->broker == b && q->from < q->to)
            rc = scan_forward(&r->scan, q, SCAN_PULL_MAX, count_message, r, err);
    if (rc != 0 || (counts && r->counted == counted))
        return rc;
    struct step *s = plan_add(r->plan, &replay, b->name, str_of(r->topic), str_of(r->texts.group));
    s->messages = counts ? r->counted - counted : -1;
    value_set_number(&s->before, round);
    value_set_number(&s->after, r->last_position);
    return 0;
}

/* Each broker group has a retry topic of its own, and nothing orders those. */
static void warn_of_moved_queues(struct replaying *r)
{
    struct static_layout layout;
    if (static_layout_load(r->scan.site, r->scan.route, r->topic, &layout, &(struct err){0}) == 0)
        for (uint32_t id = 0; id < layout.mapping.queue_count; id++) {
            const struct route_broker *first = NULL;
            for (uint32_t i = 0; i < layout.mapping.queues[id].count; i++) {
                const struct static_piece *piece = &layout.mapping.queues[id].pieces[i];
                const struct scan_queue *q = scan_find(&r->scan, piece->broker, piece->queue_id);
                if (q && q->from < q->to && first && first != q->broker)
                    plan_warn(r->plan, "orderByBroker");
                first = !first && q && q->from < q->to ? q->broker : first;
            }
        }
    static_layout_release(&layout);
}

/* An interrupted round has not reached every broker group, so the latest that any of them knows is the present one. */
static int add_steps(struct replaying *r, struct err *err)
{
    const struct route *route = r->scan.route;
    uint32_t count = route->broker_count;
    struct json_doc **answers = mem_new(count, sizeof(struct json_doc *));
    int64_t round = 0;
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        if (has_messages_at(r, &route->brokers[i]))
            rc = redeliver_check(r->scan.site, &route->brokers[i], r->texts.group, r->topic, r->id,
                                 &answers[i], err);
        if (answers[i])
            round = MAX(round, json_get_i64(json_root(answers[i]), FIELD_ROUND, 0));
    }
    round += json_get_bool(r->plan->args, "again", false);
    for (uint32_t i = 0; i < count; i++) {
        if (rc == 0 && answers[i])
            rc = add_step(r, &route->brokers[i], json_root(answers[i]), round, err);
        json_free(answers[i]);
    }
    free(answers);
    return rc;
}

/* A group that is down is in no route, so nothing else would miss its messages. */
static int check_complete(struct replaying *r, struct err *err)
{
    if (!r->filter.broker)
        missing_add_absent(&r->scan.missing, r->scan.site, r->topic);
    if (r->scan.missing.count > 0)
        return err_set(err, ERR_IO, "nothing was replayed, because %s cannot be read: %s",
                       r->scan.missing.at[0].broker, r->scan.missing.at[0].why.text);
    return r->scan.count > 0 ? 0
                             : err_set(err, ERR_NO_ROUTE, "topic %s has no such broker or queue", r->topic);
}

int preview_replay(struct plan *p, struct err *err)
{
    struct replaying *r;
    int rc = open_replay(p, &r, err);
    rc = rc != 0 ? rc : scan_open(&r->scan, p->context.site, &r->filter, err);
    rc = rc != 0 ? rc : check_complete(r, err);
    if (rc == 0) {
        warn_of_moved_queues(r);
        rc = add_steps(r, err);
    }
    close_replay(r);
    return rc;
}
