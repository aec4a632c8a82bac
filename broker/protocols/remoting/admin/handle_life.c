/*
 * handle_life.c - what a broker knows about one stored message without any client's help. Not RocketMQ's requests:
 * `mqadmin messageLife` sends them, and docs/internals/formats/trace.md has their fields.
 *
 *   MESSAGE_FACTS    the leader, from log and state: its entry, which replicas have it, where the groups are
 *   MESSAGE_RECENT   any replica, from its own memory (recent.h): when it was committed, who has pulled it
 */
#include <arpa/inet.h>
#include <stdio.h>

#include "broker/messaging/consume/group_verdicts.h"
#include "broker/messaging/stats/recent.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/message/fetch.h"
#include "broker/pipeline/message/retry.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/migration/migration.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "dledger/locate.h"

#define INQUIRIES_MAX 4u    /* at once: followers that catch up need the store's other DL_STORE_LOADS_MAX */
#define LISTED_MAX    1000u /* pulls in one answer */

struct inquiry {
    struct pending *request;
    struct buf *bytes;
    struct message message; /* lent by `bytes` */
    dl_pos_t log_position;
};

static void put_text(struct jw *w, const char *key, struct str value)
{
    if (value.len == 0)
        return;
    jw_put_str(w, key, value);
}

static void put_host(struct jw *w, const char *key, const struct sockaddr_in *host)
{
    char ip[INET_ADDRSTRLEN], text[sizeof ip + sizeof ":65535"];
    inet_ntop(AF_INET, &host->sin_addr, ip, sizeof ip);
    snprintf(text, sizeof text, "%s:%u", ip, ntohs(host->sin_port));
    put_text(w, key, str_of(text));
}

/* ---- MESSAGE_FACTS ---- */

/* Returns the group whose retry or dead letter the message is, or an empty text. */
static struct str owner_of(const struct message *m)
{
    struct str topic =
        str_is(m->topic, TOPIC_DELAYED) ? message_property(m->properties, PROP_REAL_TOPIC) : m->topic;
    size_t prefix_len = str_starts(topic, RETRY_PREFIX) ? strlen(RETRY_PREFIX)
                        : str_starts(topic, DLQ_PREFIX) ? strlen(DLQ_PREFIX)
                                                        : 0;
    return prefix_len > 0 ? (struct str){topic.p + prefix_len, topic.len - prefix_len} : STR("");
}

static void put_message(const struct front *f, struct jw *w, const struct message *m)
{
    char id[MESSAGE_ID_CHARS + 1];
    message_id_format(&m->store, m->position, id);
    put_text(w, "offsetMsgId", str_of(id));
    put_text(w, "msgId", message_property(m->properties, PROP_UNIQ_KEY));
    put_text(w, "broker", str_of(f->settings->broker_name));
    put_text(w, "topic", m->topic);
    put_text(w, "realTopic", message_property(m->properties, PROP_REAL_TOPIC));
    put_text(w, "retryTopic", retry_named_topic(f->state, owner_of(m), m->properties));
    put_text(w, "tags", message_property(m->properties, "TAGS"));
    put_text(w, "keys", message_property(m->properties, "KEYS"));
    jw_put_u64(w, "queueId", (uint64_t)m->queue_id);
    jw_put_u64(w, "queueOffset", m->queue_offset);
    jw_put_u64(w, "position", m->position);
    jw_put_u64(w, "reconsumeTimes", (uint64_t)m->reconsume_times);
    jw_put_u64(w, "bornTime", m->born_ms);
    put_host(w, "bornHost", &m->born);
    jw_put_u64(w, "storeTime", m->store_ms);
    put_host(w, "leader", &m->store);
}

static bool has_entry(const struct front *f, dl_peer_t replica, dl_index_t index)
{
    struct dl_peer_view peer;
    if (replica != f->self)
        return dl_node_peer_view(f->node, replica, &peer) && peer.match >= index;
    struct dl_node_status own;
    dl_node_status(f->node, &own);
    return own.core.persisted >= index;
}

static void put_entry(const struct front *f, struct jw *w, const struct record_head *head)
{
    char replicas[DL_PEERS_MAX * sizeof ",n4294967295"] = "";
    size_t len = 0;
    for (uint32_t i = 0; i < f->members->count; i++)
        if (has_entry(f, f->members->id[i], head->index))
            len += (size_t)snprintf(replicas + len, sizeof replicas - len, "%sn%u", len > 0 ? "," : "",
                                    f->members->id[i] - 1);
    jw_put_u64(w, "index", head->index);
    jw_put_u64(w, "term", head->term);
    put_text(w, "replicas", str_of(replicas));
}

/* Of a message that was stored to wait for its time or for a decision. */
static void put_parking(const struct front *f, struct jw *w, const struct message *m)
{
    static const char *const outcomes[] = {[HALF_UNKNOWN] = "unknown",
                                           [HALF_COMMITTED] = "committed",
                                           [HALF_ROLLED_BACK] = "rolled back",
                                           [HALF_GIVEN_UP] = "given up"};
    if (str_is(m->topic, TOPIC_HALVES)) {
        bool undecided = state_half(f->state, state_table_position(f->state, m->position));
        put_text(w, "outcome",
                 str_of(undecided ? "undecided" : outcomes[state_outcome(f->state, m->queue_offset)]));
    } else if (str_is(m->topic, TOPIC_TIMERS)) {
        put_text(w, "dueTime", message_property(m->properties, PROP_TIMER_OUT));
    } else if (str_is(m->topic, TOPIC_DELAYED)) {
        jw_put_u64(w, "delayLevel", (uint64_t)m->queue_id + 1);
    }
    if (state_recalled(f->state, state_table_position(f->state, m->position)))
        put_text(w, "outcome", STR("recalled"));
}

/* `then`: gate_end or gate_again. */
static void finish(struct inquiry *q, void (*then)(struct pending *p))
{
    const struct front *f = q->request->context;
    f->counters->inquiries--;
    then(q->request);
    buf_unref(q->bytes);
    free(q);
}

static void on_located(void *arg, const struct record_head *head)
{
    struct inquiry *q = arg;
    const struct front *f = q->request->context;
    if (!gate_can_read(f->gate)) { /* not any more: the next leader knows */
        finish(q, gate_again);
        return;
    }
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    put_message(f, &w, &q->message);
    jw_put_u64(&w, "members", f->members->count);
    if (head)
        put_entry(f, &w, head);
    put_parking(f, &w, &q->message);
    group_verdicts_put(f, &w, &q->message, q->log_position);
    jw_end_object(&w);
    reply_body(&q->request->reply, &body);
    finish(q, gate_end);
}

/* The fetch has just loaded the row of an imported message, unless that waits and was found without it. */
static dl_pos_t log_position_of(const struct front *f, const struct message *m)
{
    uint64_t position = state_table_position(f->state, m->position);
    if (!state_is_imported(f->state, position))
        return position;
    dl_pos_t lies_at = state_lies_at(f->state, position);
    struct index_row row;
    uint32_t count;
    if (lies_at == position &&
        state_rows(f->state, m->topic, (uint32_t)m->queue_id, m->queue_offset, 1, &row, &count) == 0)
        return row.position;
    return lies_at;
}

static void on_fetched(void *arg, int err, struct buf *bytes, const struct message *m)
{
    struct inquiry *q = arg;
    const struct front *f = q->request->context;
    if (!gate_can_read(f->gate)) {
        finish(q, gate_again);
    } else if (err) {
        reply_code(&q->request->reply, err == ERR_NOT_FOUND ? RC_QUERY_NOT_FOUND : err_rmq_code(err),
                   "no message at that position: %s", err_text(err));
        finish(q, gate_end);
    } else if (!admission_allows_message(f->admission, q->request, m)) {
        finish(q, gate_end);
    } else {
        q->bytes = buf_ref(bytes);
        q->message = *m;
        q->log_position = log_position_of(f, m);
        dl_locate(f->store, q->log_position, state_applied(f->state), on_located, q);
    }
}

void handle_message_facts(struct request *req)
{
    const struct front *f = req->context;
    int64_t position = remoting_i64_or(req->cmd, "position", -1);
    if (position < 0) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "position is missing or no number");
    } else if (f->counters->inquiries == INQUIRIES_MAX) {
        reply_code(&req->reply, RC_SYSTEM_BUSY, "%u questions about messages are under way already",
                   INQUIRIES_MAX);
    } else {
        struct inquiry *q = mem_new(1, sizeof *q);
        q->request = gate_keep(req);
        f->counters->inquiries++;
        fetch_for_client(f->state, f->store, (uint64_t)position, on_fetched, q);
    }
}

/* ---- MESSAGE_RECENT ---- */

static void put_pulls(const struct report_handlers *handlers, struct jw *w, const struct topic *t,
                      uint32_t queue_id, uint64_t offset)
{
    struct recent_pull pulls[LISTED_MAX + 1];
    uint32_t count = t ? recent_pulls(handlers->recent, t->uid, queue_id, offset, pulls, LISTED_MAX + 1) : 0;
    jw_put_u64(w, "since", count > LISTED_MAX ? pulls[--count].time_ms : recent_since_ms(handlers->recent));
    jw_put_array(w, "pulls");
    while (count-- > 0) {
        jw_object(w);
        put_text(w, "group", str_of(pulls[count].group));
        put_text(w, "client", str_of(pulls[count].client));
        jw_put_u64(w, "time", pulls[count].time_ms);
        jw_put_bool(w, "given", pulls[count].given);
        if (pulls[count].lacks_filter)
            jw_put_bool(w, "lacksFilter", true);
        jw_end_object(w);
    }
    jw_end_array(w);
}

void handle_message_recent(struct request *req)
{
    const struct report_handlers *handlers = req->user;
    int64_t queue_id = remoting_i64_or(req->cmd, "queueId", -1);
    int64_t offset = remoting_i64_or(req->cmd, "queueOffset", -1);
    if (queue_id < 0 || queue_id >= QUEUES_MAX || offset < 0) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "queueId or queueOffset is missing or out of range");
        return;
    }
    uint64_t commit_ms = recent_commit_ms(handlers->recent, (dl_index_t)remoting_i64_or(req->cmd, "index", 0),
                                          (dl_term_t)remoting_i64_or(req->cmd, "term", 0));
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    put_text(&w, "replica", str_of(handlers->f->address));
    if (commit_ms > 0)
        jw_put_u64(&w, "commitTime", commit_ms);
    put_pulls(handlers, &w, state_topic(handlers->f->state, remoting_str(req->cmd, "topic")),
              (uint32_t)queue_id, (uint64_t)offset);
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}
