/*
 * browse.c - see browse.h. Cursors:
 *
 *   of a scan             broker-a:12.0.7,broker-b:3.3    an offset for each queue, in the order of their ids
 *   of a search by key    81920:broker-a:Orders           before this position, at this broker, in this topic
 *   among timers          @1700000000000:81920:broker-a   from this due time and position on, at this broker
 */
#include "admin/messages/browse.h"

#include <inttypes.h>
#include <sys/param.h>

#include "admin/messages/find.h"
#include "admin/messages/jsonl.h"
#include "admin/messages/waiting.h"
#include "common/base/clock.h"
#include "common/base/cut.h"
#include "common/base/mem.h"

#define CURSOR_MAX_BYTES   (1u << 20)
#define TIMERS_FETCHED_MIN 16u /* The budget ends the work on a list of timers only after so many fetches. */
#define HITS_ASKED         100u
#define ROCKETMQ_HITS_MAX  64u /* whatever is asked */

/* ---- the rows of a page ---- */

static bool is_full(const struct browse *b)
{
    return b->count >= b->limit || b->bytes >= BROWSE_ROWS_MAX_BYTES;
}

static bool has_budget(const struct browse *b, int64_t scanned)
{
    return scanned < b->budget && clock_mono_ms() - b->begun_ms < b->budget_ms;
}

/* Behind those of the same time. */
static void add_row(struct browse *b, struct browse_row row, const char *broker, const struct stored *m)
{
    struct bld json = bld_of(JSONL_MAX_BYTES);
    struct jw w = jw_of(&json);
    b->describe(b->arg, &w, broker, m);
    ENSURE(!json.full); /* no frame holds a message with a longer line */
    row.json = bld_take(&json);
    b->bytes += row.json->len;
    uint32_t at = b->count++;
    for (; at > 0 && b->rows[at - 1].time_ms < row.time_ms; at--)
        b->rows[at] = b->rows[at - 1];
    b->rows[at] = row;
}

static void drop_last_row(struct browse *b)
{
    b->bytes -= b->rows[--b->count].json->len;
    buf_unref(b->rows[b->count].json);
}

void browse_release(struct browse *b)
{
    while (b->count > 0)
        drop_last_row(b);
    buf_unref(b->next);
    buf_unref(b->head);
    b->next = b->head = NULL;
    b->scanned = b->covered = b->left = 0;
    b->tally = (struct scan_tally){0};
}

static int wrong_cursor(const char *cursor, struct err *err)
{
    return err_set(err, ERR_INVALID, "\"%.80s\" is no cursor of such a search", cursor);
}

/* ---- reading queues ---- */

struct merge {
    struct browse *b;
    struct scan *scan;
};

static struct buf *write_cursor(const struct scan *s, bool of_head)
{
    struct bld text = bld_of(CURSOR_MAX_BYTES);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct scan_queue *q = &s->queues[i];
        if (i > 0 && q[-1].broker == q->broker)
            bld_str(&text, STR("."));
        else
            bld_fmt(&text, "%s%s:", i > 0 ? "," : "", q->broker->name);
        bld_fmt(&text, "%" PRId64, of_head ? q->max : q->to);
    }
    return bld_take(&text);
}

/* Queues that the cursor does not know stay as they are. */
static int read_cursor(struct scan *s, const char *cursor, bool of_head, struct err *err)
{
    for (struct str left = str_of(cursor); left.len > 0;) {
        struct str offsets = str_cut(&left, ','), broker = str_cut(&offsets, ':');
        if (offsets.len == 0)
            return wrong_cursor(cursor, err);
        for (uint32_t i = 0; i < s->count && offsets.len > 0; i++) {
            struct scan_queue *q = &s->queues[i];
            int64_t offset;
            if (!str_is(broker, q->broker->name))
                continue;
            if (!str_to_i64(str_cut(&offsets, '.'), &offset))
                return wrong_cursor(cursor, err);
            *(of_head ? &q->from : &q->to) = offset < q->from ? q->from : offset > q->to ? q->to : offset;
        }
    }
    return 0;
}

static bool has_room_for(const struct browse *b, int64_t time_ms)
{
    return !is_full(b) || time_ms > b->rows[b->count - 1].time_ms;
}

/* Gives the page's last row back to its queue. The queue's pulls get shorter, since long ones would read most
 * messages several times where many match. */
static void unread_last_row(struct browse *b, struct scan *s)
{
    const struct browse_row *last = &b->rows[b->count - 1];
    struct scan_queue *q = &s->queues[last->queue];
    q->to = last->offset + 1;
    q->newest_ms = last->time_ms;
    q->tally = last->tally;
    q->step -= q->step > 1;
    drop_last_row(b);
}

/* A row that newer ones push off the page becomes unread again. It is never of the queue that is being read: rows are
 * ordered by newest_ms, which only falls along a queue, even where the clocks of two leaders differed. */
static int merge_message(void *arg, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    struct merge *merge = arg;
    struct browse *b = merge->b;
    (void)err;
    if (!has_room_for(b, q->newest_ms))
        return SCAN_ENOUGH;
    add_row(b,
            (struct browse_row){q->newest_ms, m->queue_offset, (uint32_t)(q - merge->scan->queues), NULL,
                                q->tally},
            q->broker->name, m);
    while (b->count > b->limit || b->bytes - b->rows[b->count - 1].json->len >= BROWSE_ROWS_MAX_BYTES)
        unread_last_row(b, merge->scan);
    return 0;
}

static int64_t unread_in(const struct scan *s, const struct scan_queue *q)
{
    return missing_has(&s->missing, q->broker->name) ? 0 : q->to - q->from;
}

static int64_t unread(const struct scan *s)
{
    int64_t sum = 0;
    for (uint32_t i = 0; i < s->count; i++)
        sum += unread_in(s, &s->queues[i]);
    return sum;
}

static struct scan_queue *newest_queue(const struct scan *s)
{
    struct scan_queue *best = NULL;
    for (uint32_t i = 0; i < s->count; i++)
        if (unread_in(s, &s->queues[i]) > 0 && (!best || s->queues[i].newest_ms > best->newest_ms))
            best = &s->queues[i];
    return best;
}

/* Even without time left one message is read, or a slow cluster would give the same empty page for ever. */
static void merge_queues(struct browse *b, struct scan *s)
{
    struct merge merge = {b, s};
    b->begun_ms = clock_mono_ms();
    for (struct scan_queue *q; (q = newest_queue(s)) && has_room_for(b, q->newest_ms);) {
        struct err why;
        if (scan_backward(s, q, merge_message, &merge, &why) < 0)
            missing_add(&s->missing, q->broker->name, &why);
        bool spent = !has_budget(b, s->scanned) || s->scanned_bytes >= BROWSE_READ_MAX_BYTES;
        if ((spent && s->scanned > 0) || s->missing.count == MISSING_MAX)
            break;
    }
}

/* If the scan stays open, rows that may be older than an unread message are left for the next page. A scan that is
 * opened for each page keeps them, because it would have to read every queue again to sort them in. */
static void read_page(struct browse *b, struct scan *s, bool stays_open)
{
    int64_t before = unread(s);
    merge_queues(b, s);
    const struct scan_queue *newest = stays_open ? newest_queue(s) : NULL;
    while (newest && b->count > 0 && b->rows[b->count - 1].time_ms < newest->newest_ms)
        unread_last_row(b, s);
    b->scanned = s->scanned;
    s->scanned = s->scanned_bytes = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        scan_tally_add(&b->tally, &s->queues[i].tally);
        s->queues[i].tally = (struct scan_tally){0};
    }
    b->left = unread(s);
    b->covered = before - b->left;
    b->next = b->left > 0 ? write_cursor(s, false) : NULL;
    b->head = write_cursor(s, true);
    b->missing = s->missing;
}

static int open_scan(struct browse *b, struct scan *s, struct err *err)
{
    int rc = scan_open(s, b->site, &b->filter, err);
    rc = rc != 0 ? rc : read_cursor(s, b->cursor, false, err);
    return rc != 0 ? rc : read_cursor(s, b->since, true, err);
}

int browse_queues(struct browse *b, struct err *err)
{
    struct scan s;
    int rc = open_scan(b, &s, err);
    if (rc == 0)
        read_page(b, &s, false);
    scan_close(&s);
    return rc;
}

int browse_open(struct browse *b, struct scan *s, struct err *err)
{
    int rc = open_scan(b, s, err);
    s->reads_ahead = true;
    return rc;
}

void browse_next_page(struct browse *b, struct scan *s)
{
    read_page(b, s, true);
}

/* ---- the index of keys ---- */

struct place {
    char topic[SITE_TOPIC_MAX], broker[ROUTE_NAME_MAX];
    int64_t before; /* 0: this broker has no more in this topic */
};

static int by_position(const void *left, const void *right)
{
    const struct search_hit *a = left, *b = right;
    return (a->m.physical_offset < b->m.physical_offset) - (a->m.physical_offset > b->m.physical_offset);
}

/* RocketMQ's brokers know no `before`, and give the same hits again. */
static void take_hits(struct browse *b, struct search *s, struct place *at)
{
    if (s->count > 1)
        qsort(s->hits, s->count, sizeof *s->hits, by_position);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct stored *m = &s->hits[i].m;
        if (is_full(b))
            return;
        if (m->physical_offset >= at->before)
            continue;
        at->before = m->physical_offset;
        b->scanned++;
        enum content_verdict verdict = scan_verdict(&b->filter, m);
        b->tally.of[verdict]++;
        if (verdict == CONTENT_MATCH)
            add_row(b, (struct browse_row){.time_ms = m->store_ms}, at->broker, m);
    }
    at->before = s->group.before;
}

/* Only a broker that ignores `before` finds something before the beginning of its log. */
static bool knows_no_pages(const struct browse *b, const struct route_broker *group,
                           const struct search *done)
{
    struct search s = {.topic = done->topic,
                       .key = done->key,
                       .end_ms = INT64_MAX,
                       .max = 1,
                       .group = {.name = group->name, .before = 1}};
    struct err why;
    bool ignores = find_next_page(b->site, group, &s, &why) < 0 || s.group.bytes > 0;
    search_release(&s);
    return ignores;
}

static void ask_index(struct browse *b, const struct route_broker *group, struct place *at)
{
    struct search s = {.topic = at->topic,
                       .key = b->filter.key,
                       .begin_ms = b->filter.begin_ms,
                       .end_ms = b->filter.end_ms,
                       .max = HITS_ASKED,
                       .group = {.name = group->name, .before = at->before}};
    struct err why;
    if (find_next_page(b->site, group, &s, &why) < 0) {
        missing_add(&b->missing, group->name, &why);
        b->begun_ms = clock_mono_ms();
        at->before = 0;
    } else {
        b->capped |= s.count == ROCKETMQ_HITS_MAX && knows_no_pages(b, group, &s);
        take_hits(b, &s, at);
        if (s.group.omitted.code != 0 && !missing_has(&b->missing, group->name))
            missing_add(&b->missing, group->name, &s.group.omitted);
    }
    search_release(&s);
}

static bool has_ended(const struct browse *b)
{
    return is_full(b) || (b->scanned + b->covered > 0 && !has_budget(b, b->scanned + b->covered));
}

/* False: the page has ended, and the next one begins `at`. A topic is covered by the page that begins to search it. */
static bool search_topic(struct browse *b, const struct route *groups, struct place *at)
{
    if (!at->broker[0]) {
        if (has_ended(b))
            return false;
        b->covered++;
    }
    bool may_end = at->broker[0];
    for (const struct route_broker *g = groups->brokers; g < groups->brokers + groups->broker_count; g++) {
        int order = strcmp(g->name, at->broker);
        if (order < 0 || missing_has(&b->missing, g->name) ||
            (b->filter.broker && strcmp(b->filter.broker, g->name) != 0))
            continue;
        if (order > 0)
            at->before = INT64_MAX;
        memcpy(at->broker, g->name, sizeof at->broker);
        while (at->before > 0) {
            if (may_end && has_ended(b))
                return false;
            may_end = true;
            ask_index(b, g, at);
        }
    }
    return true;
}

static void search_topics(struct browse *b, const struct route *groups, char *const *topics, uint32_t count,
                          struct place at)
{
    for (uint32_t i = 0; i < count; i++) {
        int order = strcmp(topics[i], at.topic);
        if (order < 0 || !str_copy(str_of(topics[i]), at.topic, sizeof at.topic))
            continue;
        if (order > 0)
            at.broker[0] = '\0';
        if (!search_topic(b, groups, &at)) {
            struct bld text = bld_of(CURSOR_MAX_BYTES);
            bld_fmt(&text, "%" PRId64 ":%s:%s", at.before, at.broker, at.topic);
            b->next = bld_take(&text);
            b->left = count - i - (at.broker[0] != '\0');
            return;
        }
    }
}

/* Trace records have the keys of the messages they tell of, and would only be in the way. */
int browse_list_topics(const struct browse *b, struct share_names *topics, struct err *err)
{
    struct remoting_out request = request_of(GET_ALL_TOPIC_LIST_FROM_NAMESERVER);
    struct json_doc *doc = NULL;
    int rc = b->filter.topic ? 0 : site_namesrv_json(b->site, &request, &doc, err);
    if (b->filter.topic)
        share_names_append(topics, str_of(b->filter.topic));
    for (const struct json *name = site_first(doc, "topicList"); name; name = name->next)
        if (!str_is(json_str(name), TOPIC_TRACE))
            share_names_append(topics, json_str(name));
    json_free(doc);
    share_names_sort(topics);
    return rc;
}

int browse_index(struct browse *b, struct err *err)
{
    struct place at = {0};
    struct str left = str_of(b->cursor);
    if (b->cursor && !(str_to_i64(str_cut(&left, ':'), &at.before) &&
                       str_copy(str_cut(&left, ':'), at.broker, sizeof at.broker) &&
                       str_copy(left, at.topic, sizeof at.topic)))
        return wrong_cursor(b->cursor, err);
    struct route *groups = NULL;
    struct share_names topics = {0};
    int rc = b->filter.topic ? site_route(b->site, b->filter.topic, &groups, err)
                             : site_brokers(b->site, &groups, err);
    rc = rc != 0 ? rc : browse_list_topics(b, &topics, err);
    b->begun_ms = clock_mono_ms();
    if (rc == 0)
        search_topics(b, groups, topics.at, topics.count, at);
    share_names_clear(&topics);
    free(groups);
    return rc;
}

/* ---- waiting timers ---- */

bool browse_is_among_timers(const char *cursor)
{
    return cursor && *cursor == '@';
}

/* Returns true if the timer's row shows that it does not match, which saves fetching it. */
static bool rule_out_timer(struct browse *b, const struct json *row)
{
    const struct scan_filter *f = &b->filter;
    if (scan_can_use_index(f))
        return !find_same_id(json_get_str(row, "msgId"), f->key) &&
               !message_has_key(json_get_str(row, "keys"), f->key);
    struct stored m;
    struct buf *bytes = waiting_read_content(row, &m);
    if (!bytes)
        return false;
    m.queue_offset = f->min_offset; /* The row does not tell it. */
    enum content_verdict verdict = scan_verdict(f, &m);
    buf_unref(bytes);
    if (verdict == CONTENT_MATCH)
        return false;
    b->scanned++;
    b->tally.of[verdict]++;
    return true;
}

static int take_timer(struct browse *b, const struct route_broker *group, const struct json *row,
                      struct err *err)
{
    struct answer answer;
    struct stored m;
    int rc = find_at(b->site, group, (uint64_t)json_get_i64(row, "commitLogOffset", 0), &answer, &m, err);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    struct stored due = m;
    due.queue_id = (int32_t)json_get_i64(row, "queueId", 0);
    enum content_verdict verdict = scan_verdict(&b->filter, &due);
    b->scanned++;
    b->tally.of[verdict]++;
    if (verdict == CONTENT_MATCH)
        add_row(b, (struct browse_row){0}, group->name, &m);
    answer_release(&answer);
    return 0;
}

/* Returns 1 if the page has ended before one of these rows, and sets `at` to that row. */
static int take_timers(struct browse *b, const struct route_broker *group, const struct json *rows,
                       struct waiting_cursor *at, struct err *err)
{
    int rc = 0;
    uint32_t fetched = 0;
    for (const struct json *row = rows; row && rc == 0; row = row->next) {
        if (is_full(b) || (fetched >= TIMERS_FETCHED_MIN && !has_budget(b, b->scanned))) {
            *at = (struct waiting_cursor){.due_ms = json_get_i64(row, "dueMs", 0),
                                          .position = json_get_i64(row, "position", 0)};
            return 1;
        }
        if (!rule_out_timer(b, row)) {
            rc = take_timer(b, group, row, err);
            fetched++;
        }
    }
    return rc;
}

/* Returns 1 if the page has ended before the group's last timer. A full page only asks whether there is one. */
static int search_timers(struct browse *b, const struct route_broker *group, struct waiting_cursor *at,
                         struct err *err)
{
    const struct waiting_query query = {
        .kind = WAITING_TIMERS, .topic = b->filter.topic, .wants_content = !scan_can_use_index(&b->filter)};
    int rc = 0;
    for (bool is_first = true; rc == 0 && !at->is_at_end; is_first = false) {
        if (!is_first && !has_budget(b, b->scanned))
            return 1;
        struct json_doc *page = NULL;
        int64_t wanted = is_full(b) ? 1 : MAX(b->budget - b->scanned, TIMERS_FETCHED_MIN);
        rc = waiting_page(b->site, group, &query, at, (uint32_t)MIN(wanted, WAITING_PAGE_MAX), &page, err);
        rc = rc != 0 ? rc : take_timers(b, group, site_first(page, "messages"), at, err);
        json_free(page);
    }
    return rc;
}

int browse_timers(struct browse *b, struct err *err)
{
    struct waiting_cursor at = {0};
    struct str left = str_of(b->cursor ? b->cursor + 1 : "0:0:");
    if (!str_to_i64(str_cut(&left, ':'), &at.due_ms) || !str_to_i64(str_cut(&left, ':'), &at.position))
        return wrong_cursor(b->cursor, err);
    struct route *groups = NULL;
    int rc = site_brokers(b->site, &groups, err);
    b->begun_ms = clock_mono_ms();
    for (uint32_t i = 0; rc == 0 && i < groups->broker_count && !b->next; i++) {
        const struct route_broker *g = &groups->brokers[i];
        int order = left.len > 0 ? strcmp(g->name, left.p) : 1;
        if (order < 0 || missing_has(&b->missing, g->name) ||
            (b->filter.broker && strcmp(b->filter.broker, g->name) != 0))
            continue;
        if (order > 0)
            at = (struct waiting_cursor){0};
        struct err why;
        int ended = search_timers(b, g, &at, &why);
        if (ended < 0 && ended != ERR_UNSUPPORTED) /* RocketMQ's brokers list no timers. */
            missing_add(&b->missing, g->name, &why);
        if (ended != 1)
            continue;
        struct bld text = bld_of(CURSOR_MAX_BYTES);
        bld_fmt(&text, "@%" PRId64 ":%" PRId64 ":%s", at.due_ms, at.position, g->name);
        b->next = bld_take(&text);
    }
    free(groups);
    return rc;
}

/* ---- an offset id ---- */

int browse_offset_id(struct browse *b, const char *id, struct err *err)
{
    struct route *groups;
    int rc = site_brokers(b->site, &groups, err);
    if (rc != 0)
        return rc;
    struct found found;
    rc = find_in_cluster(b->site, groups, id, &found, err);
    if (rc == 0 && (!b->filter.topic || str_is(found.m.topic, b->filter.topic) ||
                    str_is(stored_named_topic(&found.m), b->filter.topic)))
        add_row(b, (struct browse_row){0}, found.broker->name, &found.m);
    else if (rc != 0 && rc != ERR_NOT_FOUND)
        missing_add(&b->missing, found.broker->name, err);
    b->scanned = b->covered = b->count;
    answer_release(&found.answer);
    free(groups);
    return 0;
}
