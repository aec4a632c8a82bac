/*
 * handle_lock.c - queue locks of orderly consumers (41, 42). Follows RocketMQ's AdminBrokerProcessor and
 * RebalanceLockManager.
 *
 * Locks are replicated state, so that a new leader knows them. RocketMQ's are lost at a fail-over, and two consumers
 * of a queue overlap until they have locked it anew.
 *
 * The answer names the queues that are now the client's. Apply says which by their place in the command; the names are
 * read from the request's body a second time, so that nothing but the request waits for the commit.
 */
#include "broker/clients/client_id.h"
#include "broker/clients/forms.h"
#include "broker/remoting/handlers.h"
#include "broker/request/gate.h"
#include "common/base/mem.h"
#include "common/protocol/queue_key.h"
#include "proto/command.pb-c.h"

#define LOCK_NODES_MAX  8192u
#define LOCK_QUEUES_MAX 1024u /* bits of state_result.mask */

/* What a request asks for: of its queues those of this broker, in their order. */
struct wish {
    struct json_doc *doc;
    char group[GROUP_NAME_MAX + 1], client_id[CLIENT_ID_MAX + 1];
    char *topics; /* the names, one behind the other, each with its NUL */
    Ledgermq__Command__QueueRef *refs, **list;
    uint32_t count;
};

static void wish_release(struct wish *w)
{
    json_free(w->doc);
    free(w->topics);
    free(w->refs);
    free(w->list);
}

static bool add_queue(struct wish *w, const struct json *q, const char *broker, char **topic)
{
    struct str name = json_get_str(q, "topic");
    int64_t id = json_get_i64(q, "queueId", -1);
    if (id < 0 || id >= QUEUES_MAX || name.len > TOPIC_NAME_MAX || !str_copy(name, *topic, name.len + 1))
        return false;
    if (!str_is(json_get_str(q, "brokerName"), broker))
        return true;
    Ledgermq__Command__QueueRef *ref = &w->refs[w->count];
    ledgermq__command__queue_ref__init(ref);
    ref->topic = *topic;
    ref->queue_id = (uint32_t)id;
    w->list[w->count++] = ref;
    *topic += name.len + 1;
    return true;
}

static bool has_name(struct str name, char *out, size_t out_size)
{
    return name.len > 0 && str_copy(name, out, out_size);
}

/* ERR_* with the cause in err. To be released in any case. */
static int wish_read(struct wish *w, struct str body, const char *broker, struct err *err)
{
    *w = (struct wish){0};
    int rc = json_parse(body, LOCK_NODES_MAX, &w->doc, err);
    if (rc)
        return rc;
    const struct json *root = json_root(w->doc), *set = json_get(root, "mqSet");
    uint32_t queues = json_count(set);
    size_t topic_bytes = 1;
    for (const struct json *q = set ? set->first : NULL; q; q = q->next)
        topic_bytes += json_get_str(q, "topic").len + 1;
    w->topics = mem_new(topic_bytes, 1);
    w->refs = mem_new(queues, sizeof *w->refs);
    w->list = mem_new(queues, sizeof *w->list);
    char *topic = w->topics;
    bool good = queues <= LOCK_QUEUES_MAX &&
                has_name(json_get_str(root, "consumerGroup"), w->group, sizeof w->group) &&
                client_id_shorten(json_get_str(root, "clientId"), w->client_id);
    for (const struct json *q = set ? set->first : NULL; q && good; q = q->next)
        good = add_queue(w, q, broker, &topic);
    if (good)
        return 0;
    return err_set(err, ERR_INVALID, "consumerGroup, clientId or mqSet (at most %u queues) are malformed",
                   LOCK_QUEUES_MAX);
}

/* False when the request was answered. */
static bool read_request(const struct request *req, struct wish *w)
{
    const struct front *f = req->user;
    struct err err;
    if (wish_read(w, req->cmd->body, f->settings->broker_name, &err) == 0)
        return true;
    reply_err(&req->reply, &err);
    wish_release(w);
    return false;
}

static void answer_locked(struct pending *p, const struct state_result *r)
{
    const struct front *f = p->user;
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    struct wish wish;
    ENSURE(wish_read(&wish, pending_body(p), f->settings->broker_name, NULL) == 0); /* it was read before */
    jw_object(&w);
    jw_put_array(&w, "lockOKMQSet");
    for (uint32_t i = 0; i < wish.count; i++) {
        if (!(r->mask[i / 64] >> (i % 64) & 1))
            continue;
        jw_object(&w);
        queue_key_members(&w, str_of(wish.refs[i].topic), str_of(f->settings->broker_name),
                          wish.refs[i].queue_id);
        jw_end_object(&w);
    }
    jw_end_array(&w);
    jw_end_object(&w);
    reply_body(&p->reply, &body);
    wish_release(&wish);
}

static void on_locked(struct pending *p, int err, const struct dl_entry *e, const struct state_result *r)
{
    (void)e;
    if (!gate_reply_if_failed(&p->reply, err, r))
        answer_locked(p, r);
}

void handle_lock(struct request *req)
{
    const struct front *f = req->user;
    Ledgermq__Command__QueuesLock m = LEDGERMQ__COMMAND__QUEUES_LOCK__INIT;
    struct wish w;
    if (!read_request(req, &w))
        return;
    m.group = w.group;
    m.client_id = w.client_id;
    m.n_queues = w.count;
    m.queues = w.list;
    m.expire_ms = (uint64_t)f->settings->lock_expire_ms;
    gate_propose(req, CMD_QUEUES_LOCK, propose_pack(f->proposals, &m.base), on_locked);
    wish_release(&w);
}

void handle_unlock(struct request *req)
{
    Ledgermq__Command__QueuesUnlock m = LEDGERMQ__COMMAND__QUEUES_UNLOCK__INIT;
    struct wish w;
    if (!read_request(req, &w))
        return;
    m.group = w.group;
    m.client_id = w.client_id;
    m.n_queues = w.count;
    m.queues = w.list;
    gate_propose_command(req, CMD_QUEUES_UNLOCK, &m.base);
    wish_release(&w);
}
