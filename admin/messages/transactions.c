/* transactions.c - finds open and decided transactions; see transactions.h. */
#include "admin/messages/transactions.h"

#include <stdlib.h>

#include "admin/messages/jsonl.h"
#include "admin/messages/waiting.h"
#include "common/json/json_put.h"

#define FACTS_MAX_BYTES (1u << 20)
#define FACTS_NODES_MAX 64u

static void read_half(const struct stored *m, struct half_facts *h)
{
    int64_t queue_id = -1;
    (void)str_to_i64(message_property(m->properties, PROP_REAL_QUEUE), &queue_id);
    *h = (struct half_facts){.position = (uint64_t)m->physical_offset,
                             .queue_offset = (uint64_t)m->queue_offset,
                             .queue_id = queue_id,
                             .store_ms = m->store_ms};
    stored_offset_id(m, h->id);
    (void)str_copy(message_property(m->properties, PROP_REAL_TOPIC), h->topic, sizeof h->topic);
    (void)str_copy(message_property(m->properties, PROP_PRODUCER_GROUP), h->group, sizeof h->group);
    (void)str_copy(message_property(m->properties, PROP_UNIQ_KEY), h->name, sizeof h->name);
}

static int load_half(struct site site, const struct route_broker *b, uint64_t position, struct half_facts *h,
                     struct err *err)
{
    struct answer r;
    struct stored m;
    int rc = find_at(site, b, position, &r, &m, err);
    if (rc != 0)
        return rc;
    uint64_t half = (uint64_t)m.prepared_offset;
    if (str_is(m.topic, TOPIC_HALVES))
        read_half(&m, h);
    else if (half > 0 && half < position)
        rc = ERR_AGAIN;
    else
        rc = err_set(err, ERR_NOT_FOUND, "that message of topic %.*s belongs to no transaction",
                     (int)m.topic.len, m.topic.p);
    answer_release(&r);
    return rc == ERR_AGAIN ? load_half(site, b, half, h, err) : rc;
}

/* ---- ids that senders make ---- */

/* The newest half message with this name in all broker groups: a sender that got no answer has sent it again. */
static int find_named(struct site site, const struct route *c, const char *name, struct found_copy *out,
                      struct err *err)
{
    struct wanted_copy want = {.name = name, .last = true};
    int rc = err_set(err, ERR_NOT_FOUND, "no broker is there");
    for (uint32_t i = 0; i < c->broker_count; i++) {
        struct found_copy copy;
        struct err why;
        int failed = find_copy(site, &c->brokers[i], TOPIC_HALVES, &want, &copy, &why);
        if (failed == 0 && (rc != 0 || copy.store_ms > out->store_ms)) {
            *out = copy;
            rc = 0;
        } else if (failed != 0 && rc == ERR_NOT_FOUND) {
            *err = why;
            rc = failed;
        }
    }
    return rc;
}

int transactions_offset_id(struct site site, const char *id, char out[OFFSET_ID_MAX + 1], struct err *err)
{
    struct route *c;
    struct found_copy half = {0};
    char address[64];
    uint64_t position;
    if (offset_id_parse(str_of(id), address, sizeof address, &position) == 0) {
        (void)str_copy(str_of(id), out, OFFSET_ID_MAX + 1);
        return 0;
    }
    if (site.namesrv->count == 0)
        return err_set(err, ERR_INVALID,
                       "this id was made by its sender: give -n, and all brokers are asked");
    int rc = site_brokers(site, &c, err);
    if (rc != 0)
        return rc;
    rc = find_named(site, c, id, &half, err);
    free(c);
    if (rc == 0)
        memcpy(out, half.id, sizeof half.id);
    else if (rc == ERR_NOT_FOUND)
        rc = err_set(err, rc,
                     "\"%s\" is neither an offset message id nor the id of a transaction that a broker has",
                     id);
    return rc;
}

int transactions_load(struct site site, const char *id, struct route_broker *broker, struct half_facts *half,
                      struct json_doc **status, struct err *err)
{
    char offset_id[OFFSET_ID_MAX + 1];
    uint64_t position;
    *half = (struct half_facts){0};
    int rc = transactions_offset_id(site, id, offset_id, err);
    rc = rc != 0 ? rc : find_place(site, offset_id, broker, &position, err);
    rc = rc != 0 ? rc : load_half(site, broker, position, half, err);
    if (rc != 0)
        return rc;
    struct remoting_out q = request_of(TRANSACTION_STATUS);
    remoting_put_i64(&q, "commitLogOffset", (int64_t)half->position);
    remoting_put_i64(&q, "tranStateTableOffset", (int64_t)half->queue_offset);
    return site_group_json(site, broker, &q, status, err);
}

/* ---- open ones first ---- */

/* Frees `text`. */
static int take_facts(struct transaction *t, struct bld *text, struct err *err)
{
    json_free(t->facts);
    t->facts = NULL;
    int rc = json_parse(buf_str(text->b), FACTS_NODES_MAX, &t->facts, err);
    bld_drop(text);
    return rc;
}

struct open_search {
    const struct route *groups;
    struct transaction *found;
};

/* A producer that got no answer may have sent its half message twice. Only a person can choose between them. */
static int take_open(void *arg, const char *group, const struct json *row, struct err *err)
{
    const struct open_search *search = arg;
    struct transaction *t = search->found;
    if (str_is(json_get_str(row, "state"), "OBSOLETE"))
        return 0;
    const struct json *other = t->facts ? json_root(t->facts) : NULL;
    if (other && (strcmp(t->broker.name, group) != 0 ||
                  json_get_i64(other, "commitLogOffset", 0) != json_get_i64(row, "commitLogOffset", 0))) {
        struct str first = json_get_str(other, "offsetMsgId"), second = json_get_str(row, "offsetMsgId");
        return err_set(
            err, ERR_INVALID,
            "several open transactions have this id: name one by its offset id, such as %.*s or %.*s",
            (int)first.len, first.p, (int)second.len, second.p);
    }
    t->broker = *route_find(search->groups, group);
    t->is_open = true;
    struct bld text = bld_of(FACTS_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_node(&w, row);
    return take_facts(t, &text, err);
}

static int find_ended(struct site site, const struct route *groups, const char *topic, const char *id,
                      struct transaction *out, struct err *err)
{
    struct half_facts half;
    struct json_doc *status;
    int rc = transactions_load(site, id, &out->broker, &half, &status, err);
    if (rc != 0)
        return err_set(err, rc, "no undecided or given-up transaction has this id: %s", err->text);
    struct bld text = bld_of(FACTS_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    jw_put_str(&w, "state", json_get_str(json_root(status), "outcome"));
    jw_put_cstr(&w, "topic", half.topic);
    jw_put_cstr(&w, "producerGroup", half.group);
    jw_put_cstr(&w, "msgId", half.name);
    jw_put_cstr(&w, "offsetMsgId", half.id);
    jw_put_u64(&w, "commitLogOffset", half.position);
    jw_put_u64(&w, "tranStateTableOffset", half.queue_offset);
    jw_end_object(&w);
    json_free(status);
    rc = take_facts(out, &text, err);
    if (rc == 0 && ((topic && strcmp(topic, half.topic) != 0) || !route_find(groups, out->broker.name)))
        return err_set(err, ERR_NOT_FOUND, "that transaction is one of topic %s at %s", half.topic,
                       out->broker.name);
    return rc;
}

int transactions_find(struct site site, const struct route *groups, const char *topic, const char *id,
                      struct transaction *out, struct err *err)
{
    *out = (struct transaction){0};
    struct open_search search = {groups, out};
    struct waiting_query query = {.kind = WAITING_UNDECIDED, .topic = topic, .id = id};
    int rc = waiting_search_groups(site, groups, &query, take_open, &search, err);
    query.kind = WAITING_GIVEN_UP;
    rc = rc != 0 ? rc : waiting_search_groups(site, groups, &query, take_open, &search, err);
    if (rc == 0 && !out->facts)
        rc = find_ended(site, groups, topic, id, out, err);
    if (rc != 0)
        json_free(out->facts);
    return rc;
}
