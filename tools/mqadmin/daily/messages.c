/*
 * messages.c - message find and describe. A search is one page of admin/messages/browse.h after another. Its hits go
 * to standard output, and all else to standard error.
 */
#include <inttypes.h>
#include <sys/param.h>
#include <unistd.h>

#include "admin/messages/browse.h"
#include "admin/messages/jsonl.h"
#include "common/base/cut.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/files/stream.h"
#include "tools/mqadmin/cli/files.h"
#include "tools/mqadmin/messages/conditions.h"
#include "tools/mqadmin/messages/stop.h"
#include "tools/mqadmin/messages/trace.h"

#define PAGE_MS       200U /* Hits and progress are printed, and a signal is noticed, this often. */
#define TERMINAL_HITS 50   /* A terminal gets so many hits unless --count is given. */
#define EXCERPT_BYTES 60U
#define KEYS_BYTES    40U
#define SUMMARY_BYTES 512U
#define ROW_FORMAT    "%-23s  %-24s  %-32.*s  "
#define TOPIC_FORMAT  "%-24.*s  "
#define ERASE_LINE    "\r\033[K"

struct finder {
    struct admin *a;
    struct browse browse;
    struct scan scan; /* It is open unless the search uses the index. */
    bool uses_index, spans_topics, is_found_by_position;
    struct share_names topics; /* of a search in all */
    struct output output;
    bool shows_progress;
    int64_t hits, hits_max, covered;
    struct scan_tally tally;
    struct missing missing;
    char *cursor; /* It says where the search goes on, and is NULL at the end. */
};

/* ---- hits ---- */

static void put_excerpt(struct bld *line, struct excerpt e)
{
    bld_fmt(line, "%s", e.is_cut_before ? "..." : "");
    bld_str(line, e.text);
    bld_fmt(line, "%s", e.is_cut_after ? "..." : "");
}

/* Writes a hit as a line of the table, in place of browse's JSON row. */
static void describe_as_line(void *finder, struct jw *w, const char *broker, const struct stored *m)
{
    struct finder *f = finder;
    char time[32], place[ROUTE_NAME_MAX + 40], offset_id[OFFSET_ID_MAX + 1];
    if (topic_is_for_waiting(m->topic) && !str_is(m->topic, f->browse.filter.topic))
        snprintf(place, sizeof place, "%s/waiting", broker);
    else
        snprintf(place, sizeof place, "%s/%d@%" PRId64, broker, m->queue_id, m->queue_offset);
    if (f->spans_topics)
        bld_fmt(w->out, TOPIC_FORMAT, (int)m->topic.len, m->topic.p);
    struct str id = stored_id(m, offset_id), keys = message_property(m->properties, "KEYS");
    struct buf *decoded = charset_decode(f->browse.filter.charset, &keys);
    bld_fmt(w->out, ROW_FORMAT, admin_time(m->store_ms, time), place, (int)id.len, id.p);
    put_excerpt(w->out, content_excerpt(NULL, keys.len > 0 ? keys : STR("-"), KEYS_BYTES));
    bld_fmt(w->out, "%*s  ", (int)(12 - MIN(12, MAX(keys.len, 1))), "");
    struct plain_body body = stored_text(m, f->browse.filter.charset);
    if (body.flaw || memchr(body.bytes.p, '\0', body.bytes.len))
        bld_fmt(w->out, "(%zu bytes, %s)", body.bytes.len, body.flaw ? body.flaw : "binary");
    else
        put_excerpt(w->out, content_excerpt(f->browse.filter.content, body.bytes, EXCERPT_BYTES));
    buf_unref(body.owned);
    buf_unref(decoded);
}

static void describe_as_json(void *finder, struct jw *w, const char *broker, const struct stored *m)
{
    const struct finder *f = finder;
    jsonl_write(w, broker, m, f->browse.filter.charset);
}

static int print_hits(struct finder *f, struct err *err)
{
    const struct browse *b = &f->browse;
    bool has_heading = f->hits == 0 && b->count > 0 && !f->a->json;
    if (has_heading && f->spans_topics)
        printf(TOPIC_FORMAT, INT32_MAX, "#Topic");
    if (has_heading)
        printf(ROW_FORMAT "%-12s  %s\n", "#Stored", "#Broker/Queue@Offset", INT32_MAX, "#ID", "#Keys",
               "#Body");
    for (uint32_t i = 0; i < b->count; i++) {
        struct output escaped = {stdout, true};
        output_line(f->a->json ? &f->output : &escaped, buf_str(b->rows[i].json));
    }
    f->hits += b->count;
    return stream_flush(stdout, "-", err);
}

/* ---- pages ---- */

/* Both kinds of id look alike, so one that leads nowhere as a broker's is looked up as a sender's. */
static int read_index_page(struct finder *f, struct err *err)
{
    struct browse *b = &f->browse;
    char address[HOST_TEXT_MAX];
    uint64_t position;
    if (admin_has(f->a, 'I') && !b->cursor &&
        offset_id_parse(str_of(b->filter.key), address, sizeof address, &position) == 0) {
        int rc = browse_offset_id(b, b->filter.key, err);
        f->is_found_by_position = b->count > 0;
        if (rc != 0 || b->count > 0)
            return rc;
    }
    return browse_index(b, err);
}

static int read_scan_page(struct finder *f, struct err *)
{
    browse_next_page(&f->browse, &f->scan);
    return 0;
}

static int read_timer_page(struct finder *f, struct err *err)
{
    return f->is_found_by_position ? 0 : browse_timers(&f->browse, err);
}

static bool has_enough(const struct finder *f)
{
    return f->hits == f->hits_max || stop_is_requested() || stream_has_no_reader(stdout);
}

static void take_page(struct finder *f)
{
    struct browse *b = &f->browse;
    scan_tally_add(&f->tally, &b->tally);
    f->covered += b->covered;
    for (uint32_t i = 0; i < b->missing.count; i++)
        missing_add(&f->missing, b->missing.at[i].broker, &b->missing.at[i].why);
    free(f->cursor);
    b->cursor = f->cursor = b->next ? mem_copy(b->next->data, b->next->len) : NULL;
}

static void show_progress(const struct finder *f)
{
    int64_t all = f->covered + f->browse.left;
    if (f->shows_progress && f->cursor && all > 0)
        (void)fprintf(stderr, "searched %" PRId64 " of %" PRId64 " messages (%.0f%%), found %" PRId64,
                      f->covered, all, 100.0 * (double)f->covered / (double)all, f->hits);
}

static int read_pages(struct finder *f, int (*read_page)(struct finder *, struct err *), struct err *err)
{
    (void)stop_on_signals();
    struct browse *b = &f->browse;
    int rc = 0;
    do {
        browse_release(b);
        b->limit = (uint32_t)MIN(f->hits_max - f->hits, BROWSE_ROWS_MAX);
        rc = read_page(f, err);
        if (f->shows_progress)
            (void)fputs(ERASE_LINE, stderr);
        rc = rc != 0 ? rc : print_hits(f, err);
        take_page(f);
        if (rc != 0 || has_enough(f))
            break;
        show_progress(f);
    } while (f->cursor);
    return rc;
}

/* ---- the outcome ---- */

static void put_passed_over(struct bld *text, const struct scan_tally *tally)
{
    static const char *const causes[CONTENT_VERDICTS] = {[CONTENT_BINARY] = "binary",
                                                         [CONTENT_HUGE] = "too large",
                                                         [CONTENT_NO_JSON] = "not JSON",
                                                         [CONTENT_UNDECODABLE] = "undecodable"};
    if (tally->of[CONTENT_NO_FIELD] > 0)
        bld_fmt(text, "; without the field: %" PRId64, tally->of[CONTENT_NO_FIELD]);
    const char *before = "; bodies passed over: ";
    for (int verdict = CONTENT_BINARY; verdict < CONTENT_VERDICTS; verdict++)
        if (tally->of[verdict] > 0) {
            bld_fmt(text, "%s%" PRId64 " %s", before, tally->of[verdict], causes[verdict]);
            before = ", ";
        }
}

static void print_summary(const struct finder *f)
{
    struct bld text = bld_of(SUMMARY_BYTES);
    int64_t searched = scan_tally_sum(&f->tally);
    if (f->hits == 0 && !f->cursor && f->missing.count == 0 && !f->browse.capped)
        bld_fmt(&text, "nothing found");
    else
        bld_fmt(&text, "found %" PRId64, f->hits);
    if (f->uses_index)
        bld_fmt(&text, " by the index of keys and ids");
    else
        bld_fmt(&text, " in %" PRId64 " message%s", searched, searched == 1 ? "" : "s");
    put_passed_over(&text, &f->tally);
    report_notice("%.*s", (int)text.b->len, (const char *)text.b->data);
    bld_drop(&text);
    if (f->cursor)
        escape_fprintf(stderr, "mqadmin: to go on, repeat the command with --continue %s\n", f->cursor);
}

static int check_complete(const struct finder *f, struct err *err)
{
    struct bld names = bld_of(MISSING_MAX * (ROUTE_NAME_MAX + 2));
    for (uint32_t i = 0; i < f->missing.count; i++)
        bld_fmt(&names, "%s%s", i > 0 ? ", " : "", f->missing.at[i].broker);
    int rc = 0;
    if (names.b)
        rc = err_set(err, ERR_IO, "incomplete, %.*s could not be searched: %s", (int)names.b->len,
                     (const char *)names.b->data, f->missing.at[0].why.text);
    else if (f->browse.capped)
        rc = err_set(err, ERR_IO, "incomplete, RocketMQ's index gives no more for one key; try --text");
    else if (f->cursor && f->hits < f->hits_max)
        rc = err_set(err, ERR_CLOSED, "interrupted before the end");
    bld_drop(&names);
    return rc;
}

/* ---- message find ---- */

/* With --all-topics, a bare word is the text. */
static int read_options(struct finder *f, struct err *err)
{
    const struct admin *a = f->a;
    const char *word = admin_value(a, 't'), *text = admin_value(a, 'x');
    f->spans_topics = admin_has(a, 'A');
    if (a->watch_s > 0)
        return err_set(err, ERR_INVALID,
                       "a search runs once: leave out --watch, or follow the topic with tail");
    if (!f->spans_topics && str_of(word).len == 0)
        return err_set(err, ERR_INVALID, "%s: the topic is missing; name one, or give --all-topics", a->name);
    if (f->spans_topics && word && text)
        return err_set(err, ERR_INVALID, "give a topic or --all-topics, not both");
    f->browse.filter = scan_everything(f->spans_topics ? NULL : word);
    int64_t usual_count = f->output.is_terminal ? TERMINAL_HITS : INT64_MAX;
    int rc = admin_number(a, 'c', usual_count, 1, INT64_MAX, &f->hits_max, err);
    rc = rc != 0 ? rc : conditions_read(a, f->spans_topics && word ? word : text, &f->browse.filter, err);
    f->uses_index = scan_can_use_index(&f->browse.filter);
    f->shows_progress = isatty(STDERR_FILENO) && !f->uses_index;
    return rc;
}

/* A group that is down is in no route, so nothing else would miss its queues. */
static void add_absent_groups(struct finder *f)
{
    const struct scan_filter *filter = &f->browse.filter;
    struct missing absent = {0};
    missing_add_absent(&absent, f->a->site, filter->topic);
    for (uint32_t i = 0; i < absent.count; i++)
        if (admin_allows(f->a, 'b', absent.at[i].broker))
            missing_add(&f->missing, absent.at[i].broker, &absent.at[i].why);
}

static int check_broker(const struct finder *f, struct err *err)
{
    const struct scan_filter *filter = &f->browse.filter;
    struct route *route = NULL;
    int rc = filter->broker ? site_route(f->a->site, filter->topic, &route, err) : 0;
    if (route && !route_find(route, filter->broker))
        rc = err_set(err, ERR_NO_ROUTE, "topic %s has no queues on %s", filter->topic, filter->broker);
    free(route);
    return rc;
}

/* Reads the queues or the index of the filter's topic, from f->browse.cursor on. */
static int search_topic(struct finder *f, struct err *err)
{
    struct browse *b = &f->browse;
    int rc = f->uses_index ? 0 : browse_open(b, &f->scan, err);
    if (!f->spans_topics)
        add_absent_groups(f); /* One may have gone while the scan opened. */
    if (rc == 0 && !f->uses_index && !f->spans_topics && f->scan.count == 0 && f->scan.missing.count == 0)
        rc = err_set(err, ERR_NO_ROUTE, "topic %s has no such queue", b->filter.topic);
    rc = rc != 0 ? rc : read_pages(f, f->uses_index ? read_index_page : read_scan_page, err);
    scan_close(&f->scan);
    f->scan = (struct scan){0};
    return rc;
}

/* The timers that wait for the topic come last. */
static int search_one_topic(struct finder *f, struct err *err)
{
    struct browse *b = &f->browse;
    int rc = check_broker(f, err);
    if (rc == 0 && !browse_is_among_timers(b->cursor)) {
        rc = search_topic(f, err);
        if (rc != 0 || f->cursor)
            return rc;
    }
    return rc != 0 ? rc : read_pages(f, read_timer_page, err);
}

static void set_cursor(struct finder *f, const char *topic, const char *in_topic)
{
    size_t size = strlen(topic) + strlen(in_topic) + 2;
    char *cursor = mem_new(size, 1);
    snprintf(cursor, size, "%s/%s", topic, in_topic);
    free(f->cursor);
    f->cursor = cursor;
}

/* Its cursor is a topic, a slash, and the cursor within that topic. Timers are found in the topics that store them. */
static int search_all_topics(struct finder *f, struct err *err)
{
    struct browse *b = &f->browse;
    struct str left = str_of(b->cursor);
    char first[SITE_TOPIC_MAX] = "";
    if (b->cursor && !(strchr(b->cursor, '/') && str_copy(str_cut(&left, '/'), first, sizeof first)))
        return err_set(err, ERR_INVALID, "\"%.80s\" is no cursor of a search in all topics", b->cursor);
    int rc = browse_list_topics(b, &f->topics, err);
    for (uint32_t i = 0; rc == 0 && i < f->topics.count && !f->cursor; i++) {
        const char *topic = b->filter.topic = f->topics.at[i];
        int order = strcmp(topic, first);
        if (order < 0)
            continue;
        b->cursor = order == 0 && left.len > 0 ? left.p : NULL;
        b->missing.count = 0; /* A user may be allowed to read one topic and not another. */
        bool must_stop = has_enough(f);
        rc = must_stop ? 0 : search_topic(f, err);
        if (rc == ERR_NO_ROUTE) /* It has just been deleted, or has no queues. */
            rc = 0;
        else if (rc == 0 && (must_stop || f->cursor))
            set_cursor(f, topic, f->cursor ? f->cursor : "");
        else if (f->is_found_by_position)
            break;
    }
    return rc;
}

static int search(struct finder *f, struct err *err)
{
    add_absent_groups(f); /* One may return while the scan opens. */
    int rc = f->spans_topics ? search_all_topics(f, err) : search_one_topic(f, err);
    if (rc == ERR_NO_ROUTE && f->missing.count > 0)
        return check_complete(f, err);
    if (rc != 0 || stream_has_no_reader(stdout))
        return rc;
    print_summary(f);
    return check_complete(f, err);
}

static int find_messages(struct admin *a, struct err *err)
{
    struct finder *f = mem_new(1, sizeof *f);
    f->a = a;
    f->output = (struct output){stdout, isatty(STDOUT_FILENO)};
    f->browse = (struct browse){.site = a->site,
                                .cursor = admin_value(a, 'C'),
                                .budget = INT64_MAX,
                                .budget_ms = PAGE_MS,
                                .describe = a->json ? describe_as_json : describe_as_line,
                                .arg = f};
    int rc = read_options(f, err);
    rc = rc != 0 ? rc : search(f, err);
    browse_release(&f->browse);
    share_names_clear(&f->topics);
    content_free(f->browse.filter.content);
    free(f->cursor);
    free(f);
    return rc;
}

static const struct admin_verb find_verb = {
    "messageFind",
    "Find messages by a text, a JSON field, SQL, a key or an id, newest first; --json prints a line for each",
    find_messages,
    VERB_READS | VERB_NAMESRV,
    {{'t', "topic", OPT_VALUE | STANDS_ALONE, "topic name"},
     MESSAGE_CONDITION_OPTIONS(OPT_VALUE | STANDS_ALONE),
     {'b', "brokerName", OPT_VALUE, "of this broker group only"},
     {'A', "all-topics", OPT_FLAG, "search all topics, one after the other, in place of naming one"},
     {'c', "count", OPT_VALUE, "stop after so many messages (50 at a terminal, else all)"},
     {'C', "continue", OPT_VALUE, "go on where the same search has stopped; it printed the value"}}};

/* ---- message describe ---- */

/* A single bare word is the id or key. */
static int describe_message(struct admin *a, struct err *err)
{
    const char *topic = admin_value(a, 't'), *id = admin_value(a, 'i');
    if (str_of(id ? id : topic).len == 0)
        return err_set(err, ERR_INVALID, "%s: the id or key is missing", a->name);
    return trace_message_life(a, id ? id : topic, id ? topic : NULL, err);
}

static const struct admin_verb describe_verb = {
    "messageDescribe",
    "Show when a message was sent and stored, and what each consumer group did with it",
    describe_message,
    VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
    {{'t', "topic", OPT_VALUE | STANDS_ALONE, "topic name; without it, all topics are searched"},
     {'i', "id", OPT_VALUE | STANDS_ALONE, "the id that its sender or a broker gave it, or a key"},
     LIFE_OPTIONS}};

const struct admin_subject daily_message_verbs = {"Finding a message", {&find_verb, &describe_verb}};
