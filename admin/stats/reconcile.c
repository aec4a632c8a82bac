/*
 * reconcile.c - see reconcile.h.
 *
 * The order matters while clients are at work. Reports are read before the messages, so that each message that a report
 * calls acknowledged is in the log by the time it is looked for.
 */
#include "admin/stats/reconcile.h"

#include <stdio.h>
#include <sys/param.h>

#include "admin/messages/letters.h"
#include "admin/operations.h"
#include "admin/status.h"
#include "common/base/mem.h"

/* A client whose clock is ahead makes messages that are stored "before" they are born. Reading begins so much earlier,
 * and earlier again by what the clocks of reporting clients are seen to be ahead. */
#define CLOCKS_DIFFER_MS (5 * 60000)
#define UNDECIDED_MAX    4000000u /* transactions of one broker group */

struct audit {
    struct site site;
    struct books *books;
    /* Of what is being read. */
    struct books_topic *topic;
    const char *group;
    struct letters *letters; /* of `group`; it only tells their states */
    int64_t offset;          /* of `group` in the queue; -1: it has none */
    int64_t *undecided;      /* positions of half messages at the queue's broker group, ascending */
    uint32_t undecided_count, undecided_cap;
};

/* Called before the messages of a queue are read. */
typedef int queue_prepare(struct audit *a, const struct scan *s, const struct scan_queue *q, struct err *err);

/* ---- reading a topic ---- */

/* The audit reaches back to the first message of this queue, so retention may have deleted some that it needs. Ask the
 * broker from when on it has all messages. */
static int ask_forgotten(struct audit *a, const struct scan_queue *q, struct err *err)
{
    struct runtime_info info;
    int rc = runtime_info_ask_group(a->site, q->broker, &info, err);
    if (rc != 0)
        return rc;
    struct books *b = a->books;
    b->forgotten_ms = MAX(b->forgotten_ms,
                          is_known(info.earliest_message_ms) ? (int64_t)info.earliest_message_ms : b->now_ms);
    json_free(info.doc);
    return 0;
}

static int read_queue(struct audit *a, struct scan *s, struct scan_queue *q, queue_prepare *prepare,
                      scan_visit *visit, struct err *err)
{
    int rc = prepare ? prepare(a, s, q, err) : 0;
    bool may_lack = q->min > 0 && q->from == q->min;
    int64_t scanned = s->scanned, expected = q->to - q->from;
    while (rc == 0 && q->from < q->to)
        rc = scan_forward(s, q, SCAN_PULL_MAX, visit, a, err);
    may_lack = may_lack || s->scanned - scanned < expected; /* forgotten while we read */
    return rc == 0 && may_lack ? ask_forgotten(a, q, err) : rc;
}

/* ERR_NO_ROUTE: there is no such topic. */
static int read_topic(struct audit *a, const char *topic, queue_prepare *prepare, scan_visit *visit,
                      struct err *err)
{
    struct scan_filter filter = scan_everything(topic);
    filter.begin_ms = a->books->first_minute * TALLY_MINUTE_MS - CLOCKS_DIFFER_MS - a->books->ahead_ms;
    struct scan s;
    int rc = scan_open(&s, a->site, &filter, err);
    missing_add_absent(&s.missing, a->site, topic);
    if (s.missing.count > 0)
        rc = missing_error(&s.missing, err);
    for (uint32_t i = 0; rc == 0 && i < s.count; i++)
        if (read_queue(a, &s, &s.queues[i], prepare, visit, err) != 0)
            rc = ERR_IO; /* also for a topic that has just gone: half of it has been counted */
    scan_close(&s);
    return rc;
}

static int read_if_there(struct audit *a, const char *topic, queue_prepare *prepare, scan_visit *visit,
                         struct err *err)
{
    int rc = read_topic(a, topic, prepare, visit, err);
    return rc == ERR_NO_ROUTE ? 0 : rc;
}

static int ask_offset(const struct scan *s, const struct scan_queue *q, const char *group, int64_t *offset,
                      struct err *err)
{
    struct remoting_out request;
    wire_about_queue(&request, QUERY_CONSUMER_OFFSET, group, s->filter.topic, q->id);
    request_physical(&request);
    remoting_put_bool(&request, "setZeroIfNotFound", false);
    *offset = -1;
    int rc = site_ask_offset(s->site, q->broker, &request, offset, err);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Like ask_offset. A POP group has also passed the messages up to its cursor that have no lease. */
static int ask_progress(const struct scan *s, const struct scan_queue *q, struct books_group *g,
                        struct err *err)
{
    struct remoting_out request;
    wire_about_queue(&request, QUERY_CONSUMER_OFFSET, g->name, s->filter.topic, q->id);
    request_physical(&request);
    remoting_put_bool(&request, "setZeroIfNotFound", false);
    remoting_put_bool(&request, "leases", true);
    free(g->leases);
    g->leases = NULL;
    g->offset = -1;
    g->cursor = 0;
    struct answer answer;
    int rc = site_ask_group(s->site, q->broker, &request, STR(""), &answer, err);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    if (!str_to_i64(answer_str(&answer, "offset"), &g->offset))
        rc = err_set(err, ERR_MALFORMED, "broker %s has answered without an offset", q->broker->name);
    struct rd body = rd_of(answer_body(&answer).p, answer_body(&answer).len);
    g->lease_count = (uint32_t)(rd_left(&body) / sizeof *g->leases);
    if (str_to_i64(answer_str(&answer, "cursor"), &g->cursor) && g->lease_count > 0) {
        g->leases = mem_new(g->lease_count, sizeof *g->leases);
        for (uint32_t i = 0; i < g->lease_count; i++)
            g->leases[i] = (int64_t)rd_le64(&body);
    }
    answer_release(&answer);
    return rc;
}

/* ---- reports, and messages that wait ---- */

static int on_report(void *audit, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    (void)q, (void)err;
    books_add_report(((struct audit *)audit)->books, m);
    return 0;
}

static int ask_undecided(struct audit *a, const struct scan *s, const struct scan_queue *q, struct err *err)
{
    a->undecided_count = 0;
    for (int64_t from = 0, next; from >= 0 && q->from<q->to; from = next> from ? next : -1) {
        struct json_doc *doc;
        struct remoting_out request = request_of(TRANSACTION_LIST);
        remoting_put_i64(&request, "from", from);
        int rc = site_group_json(s->site, q->broker, &request, &doc, err);
        if (rc != 0)
            return rc;
        const struct json *row = site_first(doc, "transactions");
        for (; row && a->undecided_count < UNDECIDED_MAX; row = row->next) {
            a->undecided =
                mem_grow(a->undecided, a->undecided_count, &a->undecided_cap, sizeof *a->undecided);
            a->undecided[a->undecided_count++] = json_get_i64(row, "commitLogOffset", -1);
        }
        next = json_get_i64(json_root(doc), "next", -1);
        json_free(doc);
        if (row)
            return err_set(err, ERR_TOO_LARGE, "%s has more than %u undecided transactions", q->broker->name,
                           UNDECIDED_MAX);
    }
    return 0;
}

static int by_position(const void *left, const void *right)
{
    const int64_t *x = left, *y = right;
    return (*x > *y) - (*x < *y);
}

static int on_waiting(void *audit, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    (void)q, (void)err;
    struct audit *a = audit;
    bool undecided = a->undecided_count > 0 && bsearch(&m->physical_offset, a->undecided, a->undecided_count,
                                                       sizeof *a->undecided, by_position);
    books_add_waiting(a->books, m, undecided);
    return 0;
}

static int read_waiting(struct audit *a, struct err *err)
{
    int rc = read_if_there(a, TOPIC_DELAYED, NULL, on_waiting, err);
    rc = rc != 0 ? rc : read_if_there(a, TOPIC_TIMERS, NULL, on_waiting, err);
    rc = rc != 0 ? rc : read_if_there(a, TOPIC_GIVEN_UP, NULL, on_waiting, err);
    return rc != 0 ? rc : read_if_there(a, TOPIC_HALVES, ask_undecided, on_waiting, err);
}

/* ---- the topics themselves ---- */

static int ask_groups(struct audit *a, const struct route_broker *broker, struct err *err)
{
    struct json_doc *doc;
    struct remoting_out request = request_with(QUERY_TOPIC_CONSUME_BY_WHO, "topic", str_of(a->topic->name));
    int rc = site_group_json(a->site, broker, &request, &doc, err);
    for (const struct json *name = site_first(doc, "groupList"); name; name = name->next)
        if (!str_is(json_str(name), TOOLS_GROUP))
            (void)books_group(a->books, a->topic, json_str(name));
    json_free(doc);
    return rc;
}

/* All groups are known before the first message is read, also those that have offsets at one broker group only. */
static int ask_offsets(struct audit *a, const struct scan *s, const struct scan_queue *q, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && q == s->queues && i < s->route->broker_count; i++)
        rc = ask_groups(a, &s->route->brokers[i], err);
    for (struct books_group *g = a->topic->groups; rc == 0 && g; g = g->hh.next) {
        rc = ask_progress(s, q, g, err);
        g->has_offsets = g->has_offsets || g->offset >= 0;
    }
    return rc;
}

static int on_queued(void *audit, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    (void)q, (void)err;
    struct audit *a = audit;
    books_add_queued(a->books, a->topic, m);
    return 0;
}

/* A topic that reports name, but no broker, is an empty one: what was acknowledged is lost. */
static int read_queued(struct audit *a, struct books_topic *t, struct err *err)
{
    bool reported = t->producers || t->groups;
    a->topic = t;
    if (a->books->only_group)
        (void)books_group(a->books, t, str_of(a->books->only_group));
    return (reported ? read_if_there : read_topic)(a, t->name, ask_offsets, on_queued, err);
}

/* ---- retries and dead letters ---- */

static int ask_retry_offset(struct audit *a, const struct scan *s, const struct scan_queue *q,
                            struct err *err)
{
    return ask_offset(s, q, a->group, &a->offset, err);
}

static int on_retry(void *audit, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    (void)q, (void)err;
    struct audit *a = audit;
    books_add_retry(a->books, str_of(a->group), m, m->queue_offset < a->offset);
    return 0;
}

static int on_dead(void *audit, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    struct audit *a = audit;
    struct letter_range range;
    int rc = letters_state_at(a->letters, q, m->queue_offset, &range, err);
    if (rc == 0)
        books_add_dead(a->books, str_of(a->group), m, range.state == LETTER_RESENT);
    return rc;
}

static int read_given_back(struct audit *a, const char *group, struct err *err)
{
    struct letters letters;
    a->group = group;
    a->letters = &letters;
    int rc = letters_name(&letters, a->site, group, err);
    rc = rc != 0 ? rc : read_if_there(a, letters.retries, ask_retry_offset, on_retry, err);
    rc = rc != 0 ? rc : read_if_there(a, letters.topic, NULL, on_dead, err);
    a->letters = NULL;
    return rc;
}

struct group_name {
    UT_hash_handle hh; /* its key is lent by the books */
};

/* A group has one retry topic for all its topics, which must be read once. */
static int read_groups(struct audit *a, struct err *err)
{
    struct group_name *names = NULL, *name, *next;
    for (const struct books_topic *t = a->books->topics; t; t = t->hh.next)
        for (const struct books_group *g = t->groups; g; g = g->hh.next) {
            HASH_FIND(hh, names, g->name, strlen(g->name), name);
            if (name)
                continue;
            name = mem_new(1, sizeof *name);
            HASH_ADD_KEYPTR(hh, names, g->name, strlen(g->name), name);
        }
    int rc = 0;
    HASH_ITER(hh, names, name, next) {
        rc = rc != 0 ? rc : read_given_back(a, name->hh.key, err);
        HASH_DEL(names, name);
        free(name);
    }
    return rc;
}

int reconcile_read(struct site site, struct books *b, struct err *err)
{
    struct audit a = {.site = site, .books = b};
    if (b->only_topic && !books_topic(b, str_of(b->only_topic)))
        return err_set(err, ERR_INVALID, "a topic has a name of 1 to %u bytes", TALLY_NAME_MAX);
    int rc = read_if_there(&a, TOPIC_TALLIES, NULL, on_report, err);
    rc = rc != 0 ? rc : read_waiting(&a, err);
    for (struct books_topic *t = b->topics; rc == 0 && t; t = t->hh.next)
        rc = read_queued(&a, t, err);
    rc = rc != 0 ? rc : read_groups(&a, err);
    free(a.undecided);
    books_sort(b);
    if (rc == 0 && b->full)
        return err_set(err, ERR_TOO_LARGE,
                       "the counts need more than %u MiB: name a topic, or a shorter time",
                       BOOKS_MAX_BYTES >> 20);
    return rc;
}
