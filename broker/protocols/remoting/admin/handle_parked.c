/*
 * handle_parked.c - lists timers and transactions, page by page: all of them (PARKED_LIST), or those of one topic
 * (PARKED_OF_TOPIC). Only the second shows keys, tags and contents, because only it needs a right to the topic.
 * docs/internals/formats/stats.md has the fields.
 */
#include "broker/messaging/delay/parked_scan.h"
#include "broker/messaging/delay/recall.h"
#include "broker/messaging/transaction/transactions.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/message/parking.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/migration/migration.h"
#include "broker/state/tables/given_up.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/copies.h"
#include "common/text/base64.h"

#define PAGE_ROWS        128
#define PAGE_ROWS_MAX    1000
#define PAGE_MAX_BYTES   (1u << 20) /* A page ends with the row that reaches this size. */
#define PAGE_MAX_MS      500u       /* After so long a page ends, even if it is empty. */
#define FILTER_MAX_BYTES 1024u      /* It limits each name that is searched for. */
/* It limits the properties and body in a row. A larger message is worth a request of its own. */
#define CONTENT_MAX_BYTES (64u << 10)

struct page {
    struct parked_scan scan; /* It must be first. */
    struct pending *request;
    char topic[FILTER_MAX_BYTES + 1], id[FILTER_MAX_BYTES + 1], key[FILTER_MAX_BYTES + 1],
        group[FILTER_MAX_BYTES + 1]; /* An empty one matches all. */
    uint64_t position;               /* It is a client position, or 0. */
    bool shows_content;
    int64_t rows_left;
    struct bld body;
    struct jw w;
};

static bool matches(const struct page *page, const struct message *m)
{
    struct message_labels labels = message_labels(m->properties);
    return (!page->topic[0] || str_is(m->topic, page->topic)) &&
           (!page->id[0] || str_is_nocase(labels.id, page->id)) &&
           (!page->key[0] || message_has_key(labels.keys, page->key)) &&
           (!page->group[0] || str_is(message_property(m->properties, PROP_PRODUCER_GROUP), page->group));
}

static void put_message(struct page *page, const struct message *m, uint64_t client_position)
{
    struct jw *w = &page->w;
    struct message_labels labels = message_labels(m->properties);
    char id[MESSAGE_ID_CHARS + 1];
    message_id_format(&m->store, client_position, id);
    jw_put_str(w, "topic", m->topic);
    jw_put_i64(w, "queueId", m->queue_id);
    jw_put_str(w, "msgId", labels.id);
    jw_put_cstr(w, "offsetMsgId", id);
    jw_put_u64(w, "commitLogOffset", client_position);
    jw_put_i64(w, "bornMs", (int64_t)m->born_ms);
    jw_put_u64(w, "storeMs", m->store_ms);
    if (page->topic[0]) {
        jw_put_str(w, "keys", labels.keys);
        jw_put_str(w, "tags", labels.tag);
    }
    struct str original = copies_resent_from(m->properties);
    if (original.len > 0)
        jw_put_str(w, "restoredFrom", original);
}

static void put_base64(struct jw *w, const char *key, struct str bytes)
{
    char *text = mem_resize(nullptr, BASE64_CHARS(bytes.len) + 1, 1);
    base64_write(bytes.p, bytes.len, text);
    jw_put_cstr(w, key, text);
    free(text);
}

static void put_content(struct jw *w, const struct message *m)
{
    jw_put_i64(w, "sysFlag", m->sys_flag);
    put_base64(w, "properties", m->properties);
    put_base64(w, "body", m->body);
}

static void put_timer(struct page *page, const struct due *row, const struct message *m)
{
    jw_put_u64(&page->w, "dueMs", row->due_ms);
    jw_put_bool(&page->w, "transaction", row->half);
    jw_put_u64(&page->w, "position", row->position);
    jw_put_u64(&page->w, "delayLevel", row->level);
    if (!page->topic[0] || row->half)
        return;
    char handle[RECALL_HANDLE_MAX];
    recall_handle_write(&(struct recall_handle){m->topic, str_of(page->scan.f->settings->broker_name),
                                                message_labels(m->properties).id, *row},
                        handle);
    jw_put_cstr(&page->w, "recallHandle", handle);
}

static void put_undecided(struct jw *w, const struct half *h)
{
    jw_put_cstr(w, "state", "UNDECIDED");
    jw_put_cstr(w, "producerGroup", h->group);
    jw_put_u64(w, "tranStateTableOffset", h->queue_offset);
    jw_put_u64(w, "checks", h->checks);
    jw_put_u64(w, "dueMs", h->due_ms);
}

static int64_t number_of(const struct message *m, const char *property)
{
    int64_t number;
    return str_to_i64(message_property(m->properties, property), &number) ? number : -1;
}

static void put_given_up(struct page *page, const struct message *copy)
{
    struct jw *w = &page->w;
    jw_put_cstr(w, "state", copy_is_given_up(page->scan.f->state, copy) ? "GIVEN_UP" : "OBSOLETE");
    jw_put_str(w, "producerGroup", message_property(copy->properties, PROP_PRODUCER_GROUP));
    jw_put_i64(w, "tranStateTableOffset", number_of(copy, PROPERTY_HALF_OFFSET));
    jw_put_i64(w, "checks", number_of(copy, PROPERTY_CHECKS));
    jw_put_str(w, "reason", message_property(copy->properties, PROPERTY_REASON));
    jw_put_str(w, "lastAnswer", message_property(copy->properties, PROPERTY_LAST_ANSWER));
    jw_put_u64(w, "copyPosition", copy->position);
}

static bool visit(struct parked_scan *s, const struct due *row, const struct message *stored)
{
    struct page *page = (struct page *)s;
    struct message m = *stored;
    bool is_copy = s->kind == PARKED_GIVEN_UP;
    const struct half *h = s->kind == PARKED_UNDECIDED ? state_half(s->f->state, row->position) : NULL;
    if (!unpark_message(&m) || !matches(page, &m) || (s->kind == PARKED_UNDECIDED && !h) ||
        (is_copy && page->position > 0 && page->position != m.prepared_offset &&
         page->position != m.position))
        return true;
    jw_object(&page->w);
    put_message(page, &m, is_copy ? m.prepared_offset : state_client_position(s->f->state, row->position));
    if (is_copy)
        put_given_up(page, &m);
    else if (h)
        put_undecided(&page->w, h);
    else
        put_timer(page, row, &m);
    if (page->shows_content && m.properties.len + m.body.len <= CONTENT_MAX_BYTES)
        put_content(&page->w, &m);
    jw_end_object(&page->w);
    return --page->rows_left > 0 && buf_str(page->body.b).len < PAGE_MAX_BYTES;
}

static uint64_t total_of(const struct state *state, enum parked_kind kind)
{
    if (kind == PARKED_GIVEN_UP)
        return given_up_count(state);
    if (kind == PARKED_UNDECIDED)
        return state_half_count(state);
    return state_agenda_count(state) - (kind == PARKED_TIMERS ? state_half_count(state) : 0);
}

static void finish(struct parked_scan *s, int err)
{
    struct page *page = (struct page *)s;
    if (err == 0) {
        jw_end_array(&page->w);
        jw_put_u64(&page->w, "total", total_of(s->f->state, s->kind));
        if (!s->is_at_end) {
            jw_put_u64(&page->w, "dueMs", s->next.due_ms);
            jw_put_u64(&page->w, "position", s->next.position);
        }
        jw_end_object(&page->w);
        reply_body(&page->request->reply, &page->body);
    } else {
        reply_code(&page->request->reply, RC_SYSTEM_BUSY, "a waiting message cannot be read: %s",
                   err_text(err));
        bld_drop(&page->body);
    }
    gate_end(page->request);
    free(page);
}

static bool read_kind(struct str name, enum parked_kind *kind)
{
    static const char *const names[] = {[PARKED_AGENDA] = "",
                                        [PARKED_TIMERS] = "timers",
                                        [PARKED_UNDECIDED] = "undecided",
                                        [PARKED_GIVEN_UP] = "givenUp"};
    for (*kind = PARKED_AGENDA; *kind <= PARKED_GIVEN_UP; ++*kind)
        if (str_is(name, names[*kind]))
            return true;
    return false;
}

/* A field that is absent leaves *out as it is. */
static bool read_number(const struct remoting_cmd *cmd, const char *key, uint64_t *out)
{
    int64_t number;
    int rc = remoting_i64(cmd, key, &number);
    if (rc == 0)
        *out = (uint64_t)number;
    return rc == ERR_NOT_FOUND || (rc == 0 && number >= 0);
}

/* Returns what is wrong with the request, or NULL. */
static const char *read_request(const struct remoting_cmd *cmd, struct page *page)
{
    struct parked_scan *s = &page->scan;
    uint64_t rows = PAGE_ROWS;
    if (!read_kind(remoting_str(cmd, "kind"), &s->kind))
        return "kind must be timers, undecided or givenUp";
    if (!read_number(cmd, "dueMs", &s->next.due_ms) || !read_number(cmd, "position", &s->next.position) ||
        !read_number(cmd, "untilMs", &s->until_ms) || !read_number(cmd, "commitLogOffset", &page->position))
        return "dueMs, position, untilMs and commitLogOffset must be numbers from 0 on";
    if (!read_number(cmd, "maxNums", &rows) || rows < 1 || rows > PAGE_ROWS_MAX)
        return "maxNums must be 1 to 1000";
    page->rows_left = (int64_t)rows;
    if (!str_copy(remoting_str(cmd, "topic"), page->topic, sizeof page->topic) ||
        !str_copy(remoting_str(cmd, "msgId"), page->id, sizeof page->id) ||
        !str_copy(remoting_str(cmd, "key"), page->key, sizeof page->key) ||
        !str_copy(remoting_str(cmd, "producerGroup"), page->group, sizeof page->group))
        return "topic, msgId, key and producerGroup have at most 1024 bytes";
    page->shows_content = cmd->code == PARKED_OF_TOPIC && remoting_bool_or(cmd, "content", false);
    if (cmd->code == PARKED_OF_TOPIC)
        return topic_name_ok(str_of(page->topic)) ? NULL : "topic is missing or no valid name";
    return page->topic[0] || page->key[0] ? "only PARKED_OF_TOPIC takes a topic or a key" : NULL;
}

void handle_parked_list(struct request *req)
{
    const struct front *f = req->context;
    struct page *page = mem_new(1, sizeof *page);
    const char *wrong = read_request(req->cmd, page);
    if (wrong) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "%s", wrong);
        free(page);
        return;
    }
    struct parked_scan *s = &page->scan;
    s->f = f;
    s->topic_hint = page->topic[0] ? state_topic_hint(str_of(page->topic)) : 0;
    s->only_position = page->position > 0 ? state_table_position(f->state, page->position) : 0;
    s->deadline_ms = loop_now_ms(f->loop) + PAGE_MAX_MS;
    s->visit = visit;
    s->done = finish;
    page->request = gate_keep(req);
    page->body = bld_of(FRONT_BODY_MAX);
    page->w = jw_of(&page->body);
    jw_object(&page->w);
    jw_put_array(&page->w, "messages");
    parked_scan_start(s, pending_client(page->request));
}
