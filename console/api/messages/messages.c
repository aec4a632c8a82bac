/* messages.c - see messages.h. */
#include "console/api/messages/messages.h"

#include <stdio.h>

#include "admin/messages/inquiry.h"
#include "admin/messages/jsonl.h"
#include "common/base/clock.h"
#include "common/base/cut.h"
#include "common/base/jsonstr.h"
#include "console/cache/put.h"

#define ALL_TOPICS     "*"
#define CURSOR_BYTES   (2u << 20)
#define ROWS_DEFAULT   50
#define BUDGET_DEFAULT 20000
#define BUDGET_MAX     1000000
#define TIME_SHARES    5u /* of requestTimeoutMs: one for searching, one for each replica that is silent */
#define PREVIEW_BYTES  120u
#define ELLIPSIS       "\xe2\x80\xa6"
#define LABEL_BYTES    256u        /* of tags and keys in a list */
#define PART_BYTES     (64u << 10) /* of a body, in one answer */

struct page {
    struct api_request *rq;
    struct browse browse;
    const char *method; /* "scan", "index", "offsetId" or "topics" */
    messages_extra *extra;
    void *extra_arg;
    int64_t body_from;
    bool searches_bodies;
};

struct site messages_site(const struct api_request *rq)
{
    asker_wait_for(rq->asker, (uint32_t)rq->settings->request_timeout_ms / TIME_SHARES);
    return request_site(rq);
}

static bool needs_bodies(struct api_request *rq)
{
    if (!request_sees_bodies(rq))
        reply_problem(rq, 403, "forbidden", "viewers see no message bodies (setting viewerSeesBodies)");
    return request_sees_bodies(rq);
}

/* ---- a message as a row ---- */

/* At most so many bytes, and of a text no half of a character. */
static struct str beginning(struct str text, size_t most, struct charset *charset)
{
    if (charset && text.len > most)
        return charset_whole_characters(charset, (struct str){text.p, most});
    size_t len = text.len < most ? text.len : most;
    while (len < text.len && len + 3 > most && (text.p[len] & 0xC0) == 0x80)
        len--;
    if (len < text.len && !jsonstr_is_utf8((struct str){text.p, len}))
        len = most;
    return (struct str){len > 0 ? text.p : "", len};
}

/* The text is always there, and the bytes come as base64 too if they are not that text. */
static void put_label(struct jw *w, const char *key, struct str value, struct charset *charset)
{
    struct str label = beginning(value, LABEL_BYTES, charset), text = label;
    struct buf *decoded = charset_decode(charset, &text);
    jw_put_str(w, key, text);
    if (decoded || !jsonstr_is_utf8(label))
        jsonl_put_base64(w, key, label);
    buf_unref(decoded);
}

static void put_summary(struct jw *w, const char *broker, const struct stored *m,
                        const struct plain_body *body, struct charset *charset)
{
    jsonl_put_head(w, broker, m);
    put_label(w, "tags", message_property(m->properties, "TAGS"), charset);
    put_label(w, "keys", message_property(m->properties, "KEYS"), charset);
    jw_put_u64(w, "size", body->bytes.len);
    jw_put_u64(w, "storedSize", m->body.len);
    jw_put_bool(w, "compressed", m->sys_flag & SYS_COMPRESSED);
    if (body->flaw)
        jw_put_cstr(w, "flaw", body->flaw);
}

/* A binary body gets no excerpt. Its message has matched by a property. */
static void put_excerpt(struct jw *w, struct content *content, struct str body)
{
    struct excerpt excerpt = content_excerpt(content, body, PREVIEW_BYTES);
    if (!jsonstr_is_text(excerpt.text))
        return;
    char text[PREVIEW_BYTES + 2 * sizeof ELLIPSIS];
    snprintf(text, sizeof text, "%s%.*s%s", excerpt.is_cut_before ? ELLIPSIS : "", (int)excerpt.text.len,
             excerpt.text.p, excerpt.is_cut_after ? ELLIPSIS : "");
    jw_put_cstr(w, "excerpt", text);
}

static void describe_briefly(void *arg, struct jw *w, const char *broker, const struct stored *m)
{
    const struct page *page = arg;
    struct charset *charset = page->browse.filter.charset;
    struct plain_body body = stored_body(m);
    jw_object(w);
    put_summary(w, broker, m, &body, charset);
    if (request_sees_bodies(page->rq))
        jsonl_put_bytes(w, "preview", beginning(body.bytes, PREVIEW_BYTES, charset), charset);
    if (page->searches_bodies && !body.flaw) {
        struct buf *decoded = charset_decode(charset, &body.bytes);
        put_excerpt(w, page->browse.filter.content, body.bytes);
        buf_unref(decoded);
    }
    if (page->extra)
        page->extra(page->extra_arg, w, broker, m);
    jw_end_object(w);
    buf_unref(body.owned);
}

static void describe_in_detail(void *arg, struct jw *w, const char *broker, const struct stored *m)
{
    const struct page *page = arg;
    struct charset *charset = page->browse.filter.charset;
    struct plain_body body = stored_body(m);
    size_t from = (size_t)page->body_from < body.bytes.len ? (size_t)page->body_from : body.bytes.len;
    jw_object(w);
    put_summary(w, broker, m, &body, charset);
    jsonl_put_properties(w, m, charset);
    if (request_sees_bodies(page->rq)) {
        jw_put_u64(w, "partFrom", from);
        jsonl_put_bytes(
            w, "part",
            beginning((struct str){body.bytes.p + from, body.bytes.len - from}, PART_BYTES, charset),
            charset);
    }
    jw_end_object(w);
    buf_unref(body.owned);
}

static void describe_wholly(void *arg, struct jw *w, const char *broker, const struct stored *m)
{
    const struct page *page = arg;
    jsonl_write(w, broker, m, page->browse.filter.charset);
}

/* This row is no JSON. */
static void describe_by_body(void *arg, struct jw *w, const char *broker, const struct stored *m)
{
    (void)arg;
    (void)broker;
    struct plain_body body = stored_body(m);
    bld_str(w->out, body.bytes);
    buf_unref(body.owned);
}

/* ---- searching ---- */

static void begin_page(struct page *page, const char *topic, browse_describe *describe)
{
    page->browse =
        (struct browse){.site = messages_site(page->rq),
                        .filter = scan_everything(topic),
                        .limit = 1,
                        .budget = BUDGET_MAX,
                        .budget_ms = (uint32_t)page->rq->settings->request_timeout_ms / TIME_SHARES,
                        .describe = describe,
                        .arg = page};
}

/* False: 400 is replied. */
static bool read_query(struct api_request *rq, struct browse *b)
{
    struct scan_filter *f = &b->filter;
    f->key = request_text(rq, "key", NULL);
    f->tags = request_text(rq, "tag", NULL);
    f->broker = request_text(rq, "broker", NULL);
    b->cursor = request_text(rq, "next", NULL);
    b->since = request_text(rq, "since", NULL);
    b->budget = BUDGET_DEFAULT;
    int64_t limit = ROWS_DEFAULT;
    if (!request_number(rq, "queueId", 0, INT32_MAX, &f->queue_id) ||
        !request_number(rq, "minOffset", 0, INT64_MAX, &f->min_offset) ||
        !request_number(rq, "maxOffset", f->min_offset, INT64_MAX, &f->max_offset) ||
        !request_number(rq, "from", 0, INT64_MAX, &f->begin_ms) ||
        !request_number(rq, "to", 0, INT64_MAX, &f->end_ms) ||
        !request_number(rq, "budget", 1, BUDGET_MAX, &b->budget) ||
        !request_number(rq, "limit", 1, BROWSE_ROWS_MAX, &limit))
        return false;
    if (f->end_ms < f->begin_ms) {
        reply_problem(rq, 400, "invalid", "the time range ends before it begins: swap from and to");
        return false;
    }
    b->limit = (uint32_t)limit;
    return true;
}

/* Returns false if a problem is replied. The caller closes the charset. */
static bool read_charset(struct page *page)
{
    struct err err;
    int rc = charset_open(request_text(page->rq, "charset", NULL), &page->browse.filter.charset, &err);
    if (rc != 0)
        reply_error(page->rq, &err);
    return rc == 0;
}

/* False: a problem is replied. Who may not see bodies could spell one out by searching. SQL reads only properties. */
static bool read_content(struct page *page)
{
    struct api_request *rq = page->rq;
    struct content_query query = {.text = request_text(rq, "text", NULL),
                                  .field = request_text(rq, "field", NULL),
                                  .sql = request_text(rq, "sql", NULL)};
    page->searches_bodies = query.text || query.field;
    if (page->searches_bodies && !needs_bodies(rq))
        return false;
    struct err err;
    int rc = content_compile(&query, &page->browse.filter.content, &err);
    if (rc != 0)
        reply_error(rq, &err);
    return rc == 0;
}

static bool is_offset_id(const char *text)
{
    char address[HOST_TEXT_MAX];
    uint64_t position;
    return offset_id_parse(str_of(text), address, sizeof address, &position) == 0;
}

/* Both kinds of id look alike: what leads nowhere as a broker's is looked up as a sender's, or a key. */
static int search_by_key(struct page *page, struct err *err)
{
    struct browse *b = &page->browse;
    page->method = "offsetId";
    int rc = !b->cursor && is_offset_id(b->filter.key) ? browse_offset_id(b, b->filter.key, err) : 0;
    if (b->count > 0 && (b->filter.content || b->filter.min_offset > 0 || b->filter.max_offset < INT64_MAX))
        return err_set(err, ERR_INVALID,
                       "an offset id names one message: leave out text, field, sql and offsets");
    if (rc != 0 || b->count > 0)
        return rc;
    page->method = "index";
    return browse_index(b, err);
}

static int search(struct page *page, bool scans, struct err *err)
{
    struct browse *b = &page->browse;
    page->method = "scan";
    if (scans && !b->filter.topic)
        return err_set(err, ERR_INVALID, "a topic is wanted, or a key%s",
                       b->filter.charset ? " in ASCII" : "");
    struct missing absent = {0}; /* A group that the route lacks may be back when the page ends. */
    missing_add_absent(&absent, b->site, b->filter.topic);
    int rc = scans ? browse_queues(b, err) : search_by_key(page, err);
    if (strcmp(page->method, "offsetId") == 0)
        return rc;
    missing_add_absent(&absent, b->site, b->filter.topic);
    for (uint32_t i = 0; i < absent.count; i++)
        missing_add(&b->missing, absent.at[i].broker, &absent.at[i].why);
    return rc;
}

/* The timers that wait for a topic follow its last page, but only in a search for something that a sender has given. */
static int search_with_timers(struct page *page, bool scans, struct err *err)
{
    struct browse *b = &page->browse;
    const struct scan_filter *f = &b->filter;
    bool has_timers = f->topic && !page->extra && (f->key || f->content) && !b->since && f->min_offset == 0 &&
                      f->max_offset == INT64_MAX;
    if (has_timers && browse_is_among_timers(b->cursor)) {
        page->method = scans ? "scan" : "index";
        return browse_timers(b, err);
    }
    int rc = search(page, scans, err);
    if (rc != 0 || !has_timers || b->next || strcmp(page->method, "offsetId") == 0)
        return rc;
    b->cursor = NULL;
    return browse_timers(b, err);
}

/* Reads topic after topic, until one has hits or the page's time is over. The cursor is a topic, a slash, and the
 * cursor within that topic. Timers are found in the topics that store them. */
static int search_topics(struct page *page, const struct share_names *topics, struct err *err)
{
    struct browse *b = &page->browse;
    struct str within = str_of(b->cursor);
    char first[SITE_TOPIC_MAX] = "";
    if (b->cursor && !(strchr(b->cursor, '/') && str_copy(str_cut(&within, '/'), first, sizeof first)))
        return err_set(err, ERR_INVALID, "next: it is not from a search of all topics");
    uint32_t at = 0;
    while (at < topics->count && strcmp(topics->at[at], first) < 0)
        at++;
    b->cursor = at < topics->count && strcmp(topics->at[at], first) == 0 && within.len > 0 ? within.p : NULL;
    uint32_t begun = at + (b->cursor != NULL);
    uint64_t end_ms = clock_mono_ms() + b->budget_ms;
    struct scan_tally tally = {0};
    int64_t scanned = 0;
    for (bool goes_on = true; goes_on && at < topics->count; at += !b->next) {
        browse_release(b);
        b->filter.topic = topics->at[at];
        int rc = search(page, true, err);
        if (rc != 0 && rc != ERR_NO_ROUTE) /* It may have been deleted since it was listed. */
            return rc;
        b->cursor = NULL;
        scan_tally_add(&tally, &b->tally);
        scanned += b->scanned;
        goes_on = b->count == 0 && !b->next && scanned < b->budget && clock_mono_ms() < end_ms;
    }
    uint32_t reached = at + (b->next != NULL);
    struct bld next = bld_of(CURSOR_BYTES);
    if (at < topics->count)
        bld_fmt(&next, "%s/%.*s", topics->at[at], b->next ? (int)b->next->len : 0,
                b->next ? (const char *)b->next->data : "");
    buf_unref(b->next);
    buf_unref(b->head);
    b->next = at < topics->count ? bld_take(&next) : NULL;
    b->head = NULL;
    b->tally = tally;
    b->scanned = scanned;
    b->covered = reached - begun;
    b->left = topics->count - reached;
    return 0;
}

static int search_all_topics(struct page *page, struct err *err)
{
    struct browse *b = &page->browse;
    if (b->since)
        return err_set(err, ERR_INVALID, "since: it follows one topic");
    struct share_names topics = {0};
    int rc = browse_list_topics(b, &topics, err);
    rc = rc != 0 ? rc : search_topics(page, &topics, err);
    b->filter.topic = NULL;
    page->method = "topics";
    share_names_clear(&topics);
    return rc;
}

static void put_cursor(struct jw *w, const char *key, const struct buf *cursor)
{
    if (put_unless_null(w, key, cursor))
        jw_str(w, buf_str(cursor));
}

void messages_put_missing(struct jw *w, const struct missing *missing)
{
    jw_put_array(w, "missing");
    for (uint32_t i = 0; i < missing->count; i++) {
        jw_object(w);
        jw_put_cstr(w, "broker", missing->at[i].broker);
        jw_put_cstr(w, "detail", missing->at[i].why.text);
        jw_end_object(w);
    }
    jw_end_array(w);
}

static void put_tally(struct jw *w, const struct scan_tally *tally)
{
    jw_put_object(w, "passedOver");
    for (enum content_verdict verdict = CONTENT_BINARY; verdict < CONTENT_VERDICTS; verdict++)
        jw_put_i64(w, content_verdict_key(verdict), tally->of[verdict]);
    jw_end_object(w);
    jw_put_i64(w, "withoutField", tally->of[CONTENT_NO_FIELD]);
}

static void write_page(const struct page *page, bool topic_exists, struct jw *w)
{
    const struct browse *b = &page->browse;
    jw_object(w);
    jw_put_cstr(w, "method", page->method);
    jw_put_i64(w, "scanned", b->scanned);
    jw_put_i64(w, "budget", b->budget);
    jw_put_i64(w, "covered", b->covered);
    jw_put_i64(w, "left", b->left);
    put_tally(w, &b->tally);
    jw_put_bool(w, "complete", !b->next && !b->capped && b->missing.count == 0);
    if (b->capped || !topic_exists)
        jw_put_cstr(w, "why", b->capped ? "capped" : "noSuchTopic");
    put_cursor(w, "next", b->next);
    put_cursor(w, "head", b->head);
    messages_put_missing(w, &b->missing);
    jw_put_array(w, "rows");
    for (uint32_t i = 0; i < b->count; i++)
        jw_raw(w, buf_str(b->rows[i].json));
    jw_end_array(w);
    jw_end_object(w);
}

static bool is_set(const struct api_request *rq, const char *name)
{
    return strcmp(request_text(rq, name, ""), "true") == 0;
}

void messages_reply_page(struct api_request *rq, const char *topic, messages_extra *extra, void *arg)
{
    struct page page = {.rq = rq, .extra = extra, .extra_arg = arg};
    bool whole = is_set(rq, "whole");
    bool spans_topics = topic && strcmp(topic, ALL_TOPICS) == 0;
    begin_page(&page, spans_topics ? NULL : topic, whole ? describe_wholly : describe_briefly);
    if ((whole && !needs_bodies(rq)) || !read_query(rq, &page.browse) || !read_charset(&page) ||
        !read_content(&page)) {
        charset_close(page.browse.filter.charset);
        return;
    }
    struct err err;
    bool scans = !scan_can_use_index(&page.browse.filter) || is_set(rq, "scan");
    int rc = spans_topics && scans ? search_all_topics(&page, &err) : search_with_timers(&page, scans, &err);
    if (rc == 0 || rc == ERR_NO_ROUTE)
        write_page(&page, rc == 0 || page.browse.missing.count > 0, reply_json(rq));
    else
        reply_error(rq, &err);
    content_free(page.browse.filter.content);
    charset_close(page.browse.filter.charset);
    browse_release(&page.browse);
}

void messages_search(struct api_request *rq)
{
    messages_reply_page(rq, request_text(rq, "topic", NULL), NULL, NULL);
}

/* ---- one message ---- */

/* False: a problem is replied. "Not found" is said only if everybody was asked. */
static bool find_one(struct page *page, browse_describe *describe)
{
    struct browse *b = &page->browse;
    begin_page(page, request_text(page->rq, "topic", NULL), describe);
    b->filter.key = page->rq->part[0];
    if (!read_charset(page))
        return false;
    struct err err;
    int rc = search(page, false, &err);
    charset_close(b->filter.charset);
    if (b->count > 0)
        return true;
    if (missing_error(&b->missing, &err) == 0 && rc == 0)
        err_set(&err, b->next ? ERR_INVALID : ERR_NOT_FOUND, "no message %.64s: %s", b->filter.key,
                b->next ? "there are too many topics to search, name its topic"
                        : "it was never stored, or has expired");
    reply_error(page->rq, &err);
    return false;
}

void messages_get(struct api_request *rq)
{
    struct page page = {.rq = rq};
    if (request_number(rq, "partFrom", 0, INT32_MAX, &page.body_from) && find_one(&page, describe_in_detail))
        jw_raw(reply_json(rq), buf_str(page.browse.rows[0].json));
    browse_release(&page.browse);
}

void messages_body(struct api_request *rq)
{
    struct page page = {.rq = rq};
    if (needs_bodies(rq) && find_one(&page, describe_by_body))
        bld_str(reply_bytes(rq, "application/octet-stream", "body.bin"), buf_str(page.browse.rows[0].json));
    browse_release(&page.browse);
}

void messages_life(struct api_request *rq)
{
    struct life life = {0};
    struct err err;
    struct missing gone = {0};
    missing_add_absent(&gone, messages_site(rq), NULL);
    for (uint32_t i = 0; i < gone.count; i++)
        life_add_gap(&life, "copies", "copies at %s: %s", gone.at[i].broker, gone.at[i].why.text);
    if (inquire_life(messages_site(rq), rq->part[0], request_text(rq, "topic", NULL),
                     request_text(rq, "traceTopic", TOPIC_TRACE), &life, &err) == 0)
        life_write_json(&life, reply_json(rq));
    else
        reply_error(rq, &err);
    life_release(&life);
}
