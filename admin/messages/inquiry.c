/*
 * inquiry.c - see inquiry.h.
 *
 *   the id or key --> one copy --> the sender's id and topic --> all copies, by that id --> trace records
 *
 * A consumer gives a message back first and moves its offset then. So offsets are read first and retries are searched
 * then: the other way round, a message that fails just now could be called finished.
 */
#include "admin/messages/inquiry.h"

#include <stdio.h>

#include "admin/messages/browse.h"
#include "admin/messages/facts.h"
#include "admin/messages/jsonl.h"
#include "common/base/mem.h"

#define COPIES_MAX     256u    /* in one topic of one broker group; and trace messages */
#define TOPICS_MAX     2000u   /* searched when the topic is not given */
#define CLOCK_SLACK_MS 3600000 /* by which the clocks of brokers may differ */

struct inquiry {
    struct site site;
    struct life *life;
    struct route *cluster;
    const struct route_broker *first_at; /* the copy that has named the message, or NULL */
    int64_t first_position;
    bool all_copies; /* no search has failed */
};

int inquire_traces(struct site site, struct search *s, struct traces *out, struct err *err)
{
    int rc = find_by_key(site, NULL, s, err);
    for (uint32_t i = 0; i < s->count; i++)
        traces_add(out, &s->hits[i].m, str_of(s->key));
    traces_join(out);
    return rc;
}

/* ---- one copy ---- */

static void miss(struct inquiry *q, const struct route_broker *b, const char *why)
{
    q->all_copies = false;
    life_add_gap(q->life, "copies", "copies at %s: %s", b->name, why);
}

/* NULL: there is no such message, or no answer. */
static struct json_doc *ask_facts(struct inquiry *q, const struct route_broker *b, int64_t position)
{
    struct json_doc *facts;
    struct err err;
    struct remoting_out request = request_of(MESSAGE_FACTS);
    remoting_put_i64(&request, "position", position);
    int rc = site_group_json(q->site, b, &request, &facts, &err);
    if (rc == ERR_UNSUPPORTED)
        rc = facts_gather(q->site, b, position, &facts, &err);
    if (rc != 0 && rc != ERR_NOT_FOUND)
        miss(q, b, err.text);
    return facts;
}

/* A replica that does not answer is taken out of `b`, so that we wait for it only once. */
static void add_copy(struct inquiry *q, struct route_broker *b, const struct json *facts)
{
    static const char *const fields[] = {"topic", "queueId", "queueOffset", "index", "term"};
    struct remoting_out request = request_of(MESSAGE_RECENT);
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        remoting_put_str(&request, fields[i], json_get_str(facts, fields[i]));
    struct json_doc *docs[ROUTE_REPLICAS_MAX];
    const struct json *recent[ROUTE_REPLICAS_MAX] = {0};
    uint32_t count = 0;
    for (uint32_t i = 0; i < b->replica_count; i++) {
        struct route_replica replica = b->replicas[i];
        struct err err;
        if (site_address_json(q->site, replica.address, &request, &docs[count], &err) != 0)
            continue;
        recent[count] = json_root(docs[count]);
        b->replicas[count++] = replica;
    }
    b->replica_count = count;
    life_add_copy(q->life, facts, recent, count);
    while (count-- > 0)
        json_free(docs[count]);
}

/* The first copy names the message. One with the same id that was sent to another topic is another message. */
static void take_copy(struct inquiry *q, struct route_broker *b, const struct json *facts)
{
    if (!q->life->id) {
        q->first_at = b;
        q->first_position = json_get_i64(facts, "position", -1);
        life_name(q->life, json_get_str(facts, "msgId"), life_topic_of(facts));
    }
    if (!str_is(life_topic_of(facts), q->life->topic))
        return;
    if (json_get(facts, "members"))
        add_copy(q, b, facts);
    else /* RocketMQ's brokers remember no pulls */
        life_add_copy(q->life, facts, NULL, 0);
}

/* ---- searches ---- */

/* Takes all copies with this id; or, before the message is named, the first one only. A group that cannot search is
 * asked no more. */
static void search_topic(struct inquiry *q, const char *topic, const char *id, int64_t begin_ms)
{
    bool wants_all = q->life->id;
    for (uint32_t i = 0; i < q->cluster->broker_count; i++) {
        struct route_broker *b = &q->cluster->brokers[i];
        struct search s = {.topic = topic,
                           .key = id,
                           .unique = true,
                           .places_only = true,
                           .begin_ms = begin_ms,
                           .end_ms = INT64_MAX,
                           .max = COPIES_MAX};
        struct err err;
        if (b->replica_count == 0) {
            q->all_copies = false;
        } else if (find_by_key(q->site, b, &s, &err) != 0) {
            miss(q, b, err.text);
            if (!asker_was_denied(q->site.asker)) /* The key may be allowed to search the next topic. */
                b->replica_count = 0;
        } else if (s.more) {
            miss(q, b, "there are too many");
        }
        for (uint32_t n = 0; n < s.count && (wants_all || !q->life->id); n++) {
            int64_t position = s.hits[n].m.physical_offset;
            struct json_doc *facts =
                b == q->first_at && position == q->first_position ? NULL : ask_facts(q, b, position);
            if (facts)
                take_copy(q, b, json_root(facts));
            json_free(facts);
        }
        search_release(&s);
    }
}

/* Both kinds of id look alike, and the address in a broker's may be that of a replica which has gone. So each group is
 * asked whether it has a message with this id at this position. */
static void find_by_position(struct inquiry *q, const char *id)
{
    char address[64];
    uint64_t position;
    if (offset_id_parse(str_of(id), address, sizeof address, &position) != 0 || position > INT64_MAX)
        return;
    for (uint32_t i = 0; i < q->cluster->broker_count && !q->life->id; i++) {
        struct json_doc *facts = ask_facts(q, &q->cluster->brokers[i], (int64_t)position);
        if (facts && find_same_id(json_get_str(json_root(facts), "offsetMsgId"), id))
            take_copy(q, &q->cluster->brokers[i], json_root(facts));
        json_free(facts);
    }
}

static int find_in_any_topic(struct inquiry *q, const char *id, struct err *err)
{
    struct json_doc *doc;
    struct remoting_out request = request_of(GET_ALL_TOPIC_LIST_FROM_NAMESERVER);
    int rc = site_namesrv_json(q->site, &request, &doc, err);
    if (rc == 0 && json_count(json_get(json_root(doc), "topicList")) > TOPICS_MAX)
        rc = err_set(err, ERR_INVALID,
                     "more than %u topics are too many to search: name the message's with -t", TOPICS_MAX);
    for (const struct json *t = site_first(doc, "topicList"); rc == 0 && t && !q->life->id; t = t->next) {
        char topic[256];
        if (str_copy(json_str(t), topic, sizeof topic))
            search_topic(q, topic, id, 0);
    }
    json_free(doc);
    return rc;
}

/* One copy of each message that has a key. */
struct keyed {
    const char *key, *topic;
    bool is_id; /* The key is a sender's id. */
    bool more;
    struct share_names names; /* Each is a topic and a sender's id. */
    uint32_t count;
    struct keyed_copy {
        int64_t store_ms;
        char offset_id[OFFSET_ID_MAX + 1];
    } copies[COPIES_MAX];
};

static void note_keyed(void *arg, struct jw *w, const char *, const struct stored *m)
{
    struct keyed *k = arg;
    char offset_id[OFFSET_ID_MAX + 1], prefix[SITE_TOPIC_MAX + 1];
    struct str id = stored_id(m, offset_id), topic = stored_named_topic(m);
    bld_str(w->out, id); /* A row must not be empty. */
    if (k->topic && !str_is(topic, k->topic) && !str_is(m->topic, k->topic))
        return;
    k->is_id |= str_is(id, k->key);
    k->more |= k->count == COPIES_MAX;
    snprintf(prefix, sizeof prefix, "%.*s ", (int)topic.len, topic.p);
    if (k->count < COPIES_MAX)
        share_names_add(&k->names, prefix, id);
    if (k->names.count == k->count)
        return;
    k->copies[k->count].store_ms = m->store_ms;
    memcpy(k->copies[k->count++].offset_id, offset_id, sizeof offset_id);
}

static void search_key(struct inquiry *q, struct keyed *k, const char *topic)
{
    struct browse *b = mem_new(1, sizeof *b);
    *b = (struct browse){.site = q->site,
                         .filter = scan_everything(topic),
                         .limit = COPIES_MAX,
                         .budget = INT64_MAX,
                         .budget_ms = UINT32_MAX,
                         .describe = note_keyed,
                         .arg = k};
    b->filter.key = k->key;
    struct err err; /* The searches by id name what cannot be searched. */
    if (browse_index(b, &err) == 0)
        k->more |= b->next || b->capped;
    browse_release(b);
    free(b);
}

static int newest_first(const void *left, const void *right)
{
    const struct keyed_copy *a = left, *b = right;
    return a->store_ms != b->store_ms ? (a->store_ms < b->store_ms ? 1 : -1)
                                      : strcmp(b->offset_id, a->offset_id);
}

/* Takes the newest message that has this key, and lists the others. */
static void find_newest_of_key(struct inquiry *q, const char *key, const char *topic)
{
    const char *const topics[] = {topic, TOPIC_TIMERS, TOPIC_DELAYED, TOPIC_HALVES};
    struct keyed *k = mem_new(1, sizeof *k);
    k->key = key;
    k->topic = topic;
    for (size_t i = 0; i < (topic ? sizeof topics / sizeof topics[0] : 1) && !k->is_id; i++)
        search_key(q, k, topics[i]);
    if (k->count > 0 && !k->is_id) {
        qsort(k->copies, k->count, sizeof k->copies[0], newest_first);
        find_by_position(q, k->copies[0].offset_id);
        for (uint32_t i = 1; i < k->count && i <= LIFE_OTHERS_MAX; i++)
            life_add_other(q->life, str_of(k->copies[i].offset_id));
        if (k->more || k->count > LIFE_OTHERS_MAX + 1)
            life_add_gap(q->life, "others", "further messages with this key, which message find --key lists");
    }
    share_names_clear(&k->names);
    free(k);
}

static void find_copies(struct inquiry *q)
{
    struct life *l = q->life;
    const char *const topics[] = {TOPIC_HALVES, TOPIC_GIVEN_UP, TOPIC_TIMERS, l->topic};
    for (size_t i = 0; i < sizeof topics / sizeof topics[0]; i++)
        search_topic(q, topics[i], l->id, 0);
    for (uint32_t i = 0; i < 2 * l->group_count; i++) {
        char topic[256];
        snprintf(topic, sizeof topic, "%s%s", i % 2 ? DLQ_PREFIX : RETRY_PREFIX, l->groups[i / 2].name);
        if (strcmp(topic, l->topic) != 0)
            search_topic(q, topic, l->id, l->store_ms - CLOCK_SLACK_MS);
    }
    search_topic(q, TOPIC_DELAYED, l->id, 0);
}

static void find_traces(struct inquiry *q, const char *trace_topic)
{
    struct search s = {.topic = trace_topic, .key = q->life->id, .end_ms = INT64_MAX, .max = COPIES_MAX};
    struct traces t = {0};
    struct err err;
    int rc = inquire_traces(q->site, &s, &t, &err);
    if (rc != 0 && rc != ERR_NO_ROUTE)
        life_add_gap(q->life, "traces", "trace records: %s", err.text);
    if (s.more || t.unread > 0)
        life_add_gap(q->life, "traces", "trace records: there are too many, or some cannot be read");
    for (uint32_t i = 0; i < t.count; i++)
        life_add_record(q->life, &t.records[i]);
    traces_release(&t);
    search_release(&s);
}

static int inquire(struct inquiry *q, const char *id, const char *topic, const char *trace_topic,
                   struct err *err)
{
    struct life *l = q->life;
    find_by_position(q, id);
    int rc = l->id || topic ? 0 : find_in_any_topic(q, id, err);
    if (rc != 0)
        return rc;
    if (!l->id)
        find_newest_of_key(q, id, topic);
    if (!l->id)
        life_name(l, str_of(id), str_of(topic));
    if (*l->topic)
        find_copies(q);
    find_traces(q, trace_topic); /* also without a copy: its send may have failed */
    if (l->event_count == 0 && l->gap_count > 0)
        return err_set(err, ERR_IO, "message %s is not found, but unknown are %s", id, l->gaps[0].text);
    if (l->event_count == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "no message with the id or key %s in %s, and no record of it in %s: it was never "
                       "stored, has expired, "
                       "or its whole broker group is down (see cluster status)",
                       id, topic ? topic : "any topic", trace_topic);
    life_conclude(l, q->all_copies);
    return 0;
}

/* Without a nameserver, an offset id names the only broker group that can be asked. */
static int find_groups(struct site site, const char *id, struct route **out, struct err *err)
{
    if (site.namesrv->count > 0)
        return site_brokers(site, out, err);
    struct route_broker named;
    uint64_t position;
    int rc = find_place(site, id, &named, &position, err);
    if (rc != 0)
        return rc;
    *out = mem_new(1, sizeof **out + sizeof named);
    (*out)->brokers[(*out)->broker_count++] = named;
    return 0;
}

int inquire_life(struct site site, const char *id, const char *topic, const char *trace_topic,
                 struct life *out, struct err *err)
{
    struct inquiry q = {.site = site, .life = out, .all_copies = out->gap_count == 0};
    int rc = find_groups(site, id, &q.cluster, err);
    if (rc != 0)
        return rc;
    rc = inquire(&q, id, topic, trace_topic, err);
    free(q.cluster);
    return rc;
}
