/*
 * sample.c - see sample.h. Brokers do not note who sends to which topic, since that would cost every send. But each
 * message has the address from which it came.
 */
#include "console/api/sample.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "admin/messages/find.h"
#include "admin/messages/jsonl.h"
#include "admin/operations.h"
#include "client/message/wire.h"
#include "common/base/mem.h"
#include "console/api/fanout.h"

#define MESSAGES_MAX  32u /* from one queue */
#define QUEUES_MAX    16u
#define TALLIES_MAX   128u
#define PRODUCERS_MAX 1000u

struct sample {
    struct fanout *fanout;
    uint32_t spot_count, tally_count;
    struct spot {
        const struct route_broker *broker;
        int64_t queue_id, offset;
    } spots[QUEUES_MAX];
    struct tally {
        char text[128];
        uint32_t count;
        int64_t newest_ms;
    } tallies[TALLIES_MAX];
};

/* ---- on the loop: where to read ---- */

static void release(void *sample)
{
    fanout_free(((struct sample *)sample)->fanout);
    free(sample);
}

static struct sample *carry(struct api_request *rq, const struct census_topic *t)
{
    struct sample *s = rq->carried = mem_new(1, sizeof *s);
    rq->release = release;
    s->fanout = fanout_new(known_mirror(rq), t);
    return s;
}

/* `offset` -1: the newest messages. */
static void add_spot(struct sample *s, const struct share *share, uint32_t queue_id, int64_t offset)
{
    struct place p = census_bookmark(share, NULL, queue_id).place;
    uint64_t from = offset >= 0 ? (uint64_t)offset : p.end > MESSAGES_MAX ? p.end - MESSAGES_MAX : 0;
    for (const struct target *target = s->fanout->targets; target < s->fanout->targets + s->fanout->count;
         target++)
        if (!target->why && strcmp(target->broker.name, share->source->name) == 0 &&
            s->spot_count < QUEUES_MAX)
            s->spots[s->spot_count++] =
                (struct spot){&target->broker, queue_id, (int64_t)(from > p.begin ? from : p.begin)};
}

void sample_prepare_queue(struct api_request *rq)
{
    const struct census_topic *t = known_topic(rq);
    int64_t queue_id = 0, offset = -1;
    if (!t || !request_number(rq, "queueId", 0, INT32_MAX, &queue_id) ||
        !request_number(rq, "offset", 0, INT64_MAX, &offset))
        return;
    const char *name = request_text(rq, "broker", "");
    const struct broker *b = fleet_broker(&known_mirror(rq)->fleet, name);
    const struct share *share = b ? census_share(t, &b->feed.source) : NULL;
    if (!share || queue_id >= share->queue_count)
        reply_problem(rq, 404, "notFound", "topic %s has no queue %d on broker \"%s\"", t->name,
                      (int)queue_id, name);
    else if (broker_why(b))
        reply_problem(rq, 502, "brokerFailed", "no leader of broker %s answers", name);
    else
        add_spot(carry(rq, t), share, (uint32_t)queue_id, offset);
}

void sample_prepare_senders(struct api_request *rq)
{
    const struct census_topic *t = known_topic(rq);
    if (!t)
        return;
    struct sample *s = carry(rq, t);
    for (const struct share *share = t->shares; share; share = share->next) {
        /* Each broker gets its part. */
        uint32_t until = s->spot_count + 1 + (QUEUES_MAX - 1) / s->fanout->count;
        for (uint32_t id = 0; share->queues && id < share->queue_count && s->spot_count < until; id++)
            if (share->queues[id].max > share->queues[id].min)
                add_spot(s, share, id, -1);
    }
}

/* ---- on a worker ---- */

/* *messages is lent by *answer, which is to be released in any case. */
static int pull(const struct api_request *rq, const struct spot *at, struct answer *answer,
                struct rd *messages, struct err *err)
{
    struct remoting_out q;
    wire_pull(&q, &(struct pull_fields){TOOLS_GROUP, rq->part[0], "*", .queue_id = at->queue_id,
                                        .offset = at->offset, .max = MESSAGES_MAX});
    request_physical(&q);
    int rc = ask(rq->asker, at->broker->replicas[0].address, &q, NULL, 0, answer, err);
    *messages = rd_of(answer_body(answer).p, answer_body(answer).len);
    if (rc == 0 && !wire_is_pulled(answer->code))
        return err_set(err, ERR_IO, "%.*s", (int)answer->remark.len, answer->remark.p);
    return rc;
}

/* The same for the one message at a position in the log. It is none if it belongs to another topic. */
static int fetch(const struct api_request *rq, const struct route_broker *broker, uint64_t position,
                 struct answer *answer, struct rd *messages, struct err *err)
{
    struct stored m;
    int rc = find_at(request_site(rq), broker, position, answer, &m, err);
    struct str bytes = rc == 0 && str_is(m.topic, rq->part[0]) ? answer_body(answer) : STR("");
    *messages = rd_of(bytes.p, bytes.len);
    return rc;
}

static struct tally *tally_of(struct sample *s, struct str text)
{
    for (struct tally *t = s->tallies; t < s->tallies + s->tally_count; t++)
        if (str_is(text, t->text))
            return t;
    return NULL;
}

static void count(struct sample *s, struct str text, const struct stored *m)
{
    struct tally *t = tally_of(s, text);
    if (!t && text.len > 0 && s->tally_count < TALLIES_MAX &&
        str_copy(text, s->tallies[s->tally_count].text, sizeof t->text))
        t = &s->tallies[s->tally_count++];
    if (!t)
        return;
    t->count++;
    t->newest_ms = m->store_ms > t->newest_ms ? m->store_ms : t->newest_ms;
}

static int most_first(const void *a, const void *b)
{
    const struct tally *x = a, *y = b;
    return x->count == y->count ? strcmp(x->text, y->text) : x->count < y->count ? 1 : -1;
}

/* `time_key` may be NULL. */
static void write_tallies(struct jw *w, struct sample *s, const char *text_key, const char *count_key,
                          const char *time_key)
{
    qsort(s->tallies, s->tally_count, sizeof s->tallies[0], most_first);
    jw_array(w);
    for (const struct tally *t = s->tallies; t < s->tallies + s->tally_count; t++) {
        jw_object(w);
        jw_put_cstr(w, text_key, t->text);
        jw_put_i64(w, count_key, t->count);
        if (time_key)
            jw_put_i64(w, time_key, t->newest_ms);
        jw_end_object(w);
    }
    jw_end_array(w);
}

static void write_message(struct jw *w, const struct stored *m)
{
    char offset_id[OFFSET_ID_MAX + 1];
    jw_object(w);
    jw_put_str(w, "id", stored_id(m, offset_id));
    jw_put_cstr(w, "offsetId", offset_id);
    jw_put_i64(w, "offset", m->queue_offset);
    jw_put_str(w, "tags", message_property(m->properties, "TAGS"));
    jw_put_str(w, "keys", message_property(m->properties, "KEYS"));
    jw_put_str(w, "shardingKey", message_property(m->properties, "__SHARDINGKEY"));
    jw_put_i64(w, "storedAt", m->store_ms);
    jw_end_object(w);
}

static void write_sample(struct jw *w, struct sample *s, struct rd messages)
{
    struct stored m, first = {0};
    struct err err;
    uint32_t seen = 0;
    for (; seen < MESSAGES_MAX && stored_next(&messages, &m, &err) == 0; seen++) {
        struct str key = message_property(m.properties, "__SHARDINGKEY");
        count(s, key.len > 0 ? key : message_property(m.properties, "KEYS"), &m);
        first = seen == 0 ? m : first;
    }
    jw_object(w);
    jw_put_i64(w, "count", seen);
    if (put_unless_null(w, "first", seen > 0))
        write_message(w, &first);
    jw_key(w, "keys");
    write_tallies(w, s, "key", "count", NULL);
    jw_end_object(w);
}

void sample_queue(struct api_request *rq)
{
    struct sample *s = rq->carried;
    int64_t position = -1;
    if (!request_number(rq, "position", 0, INT64_MAX, &position))
        return;
    struct answer answer = {0};
    struct rd messages;
    struct err err;
    int rc = position < 0 ? pull(rq, &s->spots[0], &answer, &messages, &err)
                          : fetch(rq, s->spots[0].broker, (uint64_t)position, &answer, &messages, &err);
    if (rc == 0)
        write_sample(reply_json(rq), s, messages);
    else
        reply_broker_error(rq, &err, s->spots[0].broker->name, answer.code);
    answer_release(&answer);
}

static void count_senders(const struct api_request *rq, struct sample *s, const struct spot *at)
{
    struct answer answer;
    struct rd messages;
    struct stored m;
    struct err err;
    int rc = pull(rq, at, &answer, &messages, &err);
    for (uint32_t i = 0; rc == 0 && i < MESSAGES_MAX && stored_next(&messages, &m, &err) == 0; i++) {
        char ip[INET6_ADDRSTRLEN], address[INET6_ADDRSTRLEN + 16];
        inet_ntop(m.born_ip_len == 4 ? AF_INET : AF_INET6, m.born_ip, ip, sizeof ip);
        snprintf(address, sizeof address, "%s:%u", ip, m.born_port);
        count(s, str_of(address), &m);
    }
    answer_release(&answer);
}

/* Those of one broker group that are among the senders, or those that are not. */
static void write_producers(struct jw *w, struct sample *s, const struct json_doc *answer, bool sending,
                            uint32_t *room)
{
    for (const struct json *group = site_first(answer, "data"); group; group = group->next) {
        for (const struct json *p = group->first; p && *room > 0; p = p->next) {
            struct str address = json_get_str(p, "remoteIP");
            if (str_starts(address, "/")) /* as Java prints it */
                address = (struct str){address.p + 1, address.len - 1};
            if ((tally_of(s, address) != NULL) != sending || str_is(group->key, "CLIENT_INNER_PRODUCER") ||
                (!sending && str_starts(group->key, "_INNER_TRACE_PRODUCER")))
                continue;
            jw_object(w);
            jw_put_str(w, "group", group->key);
            fanout_put_client(w, p, address);
            jw_put_bool(w, "sends", sending);
            jw_end_object(w);
            --*room;
        }
    }
}

void sample_senders(struct api_request *rq)
{
    struct sample *s = rq->carried;
    struct remoting_out q = request_of(GET_ALL_PRODUCER_INFO);
    fanout_ask(s->fanout, rq, &q);
    for (uint32_t i = 0; i < s->spot_count; i++)
        count_senders(rq, s, &s->spots[i]);
    struct jw *w = reply_json(rq);
    jw_object(w);
    jw_key(w, "senders");
    write_tallies(w, s, "address", "messages", "lastMessageAt");
    jw_put_array(w, "rows");
    uint32_t room = PRODUCERS_MAX;
    for (int sending = 1; sending >= 0; sending--)
        for (uint32_t i = 0; i < s->fanout->count; i++)
            write_producers(w, s, s->fanout->targets[i].answer, sending, &room);
    fanout_end_rows(w, s->fanout);
}
