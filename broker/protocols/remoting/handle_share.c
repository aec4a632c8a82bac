/*
 * handle_share.c - a consumer asks who is in its group (38), to work out its share of the queues. Follows RocketMQ's
 * ConsumerManageProcessor.
 *
 * libledgermq adds the fields `clientID`, `topic` and `round`, and a body with the topic's queues and which of them it
 * has:
 *
 *   {"broker-a":{"queues":8,"keeps":[0,1],"leaves":[2]},"broker-b":{"queues":8,"keeps":[],"leaves":[]}}
 *
 * If all members are sticky, the answer says what it is to have (sharing.h):
 *
 *   {"consumerIdList":[...],"share":{"broker-a":[0,1],"broker-b":[]},"waits":false}
 *
 * RocketMQ's brokers, and older ones of ours, overlook what is added. Without "share" the member takes its average.
 */
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/clients/remote_members.h"
#include "broker/pipeline/clients/sharing.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define SHARED_BROKERS_MAX 256u
#define SHARED_QUEUES_MAX  8192u /* of one topic; a wider one is shared by average */
/* Of one topic, by all members together: each question walks through them. A queue has one or two honest claims. */
#define CLAIMED_QUEUES_MAX (4 * SHARED_QUEUES_MAX)
#define QUESTION_NODES_MAX (4 * (SHARED_BROKERS_MAX + SHARED_QUEUES_MAX))

static void write_ids(struct clients *table, struct str group, const struct client_group *except,
                      struct jw *w)
{
    const struct client_group *g = clients_group(table, CLIENT_CONSUMER, group);
    if (!g)
        return;
    struct walk walk;
    clients_walk_members(table, g, &walk);
    for (const struct client *member; (member = walk_next(&walk));)
        if (!except || !clients_member(except, str_of(member->id)))
            jw_str(w, member->full_id);
    walk_end(&walk);
}

static void refuse_offline(const struct reply_to *to, struct str group)
{
    if (client_needs_member_list(to->library)) {
        struct bld body = bld_of(FRONT_BODY_MAX);
        bld_fmt(&body, "{\"consumerIdList\":[]}");
        reply_body(to, &body);
        return;
    }
    reply_code(to, RC_SYSTEM_ERROR, "no consumer of group %.*s is connected", (int)group.len, group.p);
}

/* ---- members that only other replicas know ---- */

struct listing {
    struct pending *request;
    char group[GROUP_NAME_MAX + 1];
};

static void reply_all_members(const struct listing *l, struct clients *remote)
{
    const struct front *f = l->request->context;
    struct str group = str_of(l->group);
    const struct client_group *here = clients_group(f->clients, CLIENT_CONSUMER, group);
    const struct client_group *there = clients_group(remote, CLIENT_CONSUMER, group);
    if (!here && !there) {
        refuse_offline(&l->request->reply, group);
        return;
    }
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_array(&w, "consumerIdList");
    write_ids(f->clients, group, NULL, &w);
    write_ids(remote, group, here, &w); /* a heartbeat may have come here while the others were asked */
    jw_end_array(&w);
    jw_end_object(&w);
    reply_body(&l->request->reply, &body);
}

static void on_remote_members(void *ctx, struct clients *remote)
{
    struct listing *l = ctx;
    if (gate_role(l->request->gate)->serving) {
        reply_all_members(l, remote);
        gate_end(l->request);
    } else {
        gate_again(l->request);
    }
    clients_free(remote);
    free(l);
}

static void ask_other_replicas(const struct client_handlers *handlers, const struct request *req,
                               struct str group)
{
    struct listing *l = mem_new(1, sizeof *l);
    ENSURE(str_copy(group, l->group, sizeof l->group));
    l->request = gate_keep(req);
    remote_members_find(handlers->remote_members, group, on_remote_members, l);
}

/* ---- the question ---- */

static int compare_seats(const void *a, const void *b)
{
    return strcmp(((const struct sharing_seat *)a)->id, ((const struct sharing_seat *)b)->id);
}

/* False: a member is not sticky, too much is claimed, or the asker is not among those who want the topic. */
static bool find_seats(const struct request *req, const struct client_group *g, struct sharing_question *q)
{
    const struct front *f = req->context;
    struct str topic = remoting_str(req->cmd, "topic");
    const struct client *asker = clients_member(g, remoting_str(req->cmd, "clientID"));
    uint32_t cap = 0, claimed = 0;
    bool all_sticky = true;
    struct walk walk;
    clients_walk_members(f->clients, g, &walk);
    for (const struct client *member; all_sticky && (member = walk_next(&walk));) {
        struct claims *claims = clients_claims(member);
        struct claim *claim = claims_find(claims, topic);
        all_sticky = claims->sticky;
        if (!claim)
            continue;
        claimed += claim->held_count;
        q->seats = mem_grow(q->seats, q->seat_count, &cap, sizeof *q->seats);
        q->seats[q->seat_count++] = (struct sharing_seat){member->id, &member->handle, claims, claim, false};
    }
    walk_end(&walk);
    if (!asker || !all_sticky || claimed > CLAIMED_QUEUES_MAX || q->seat_count == 0)
        return false;
    qsort(q->seats, q->seat_count, sizeof *q->seats, compare_seats);
    while (q->asker < q->seat_count && q->seats[q->asker].id != asker->id)
        q->asker++;
    return q->asker < q->seat_count;
}

/* False: too many brokers or queues, or two names with one CRC. All members meet the same, and take their average. */
static bool read_brokers(const struct json *root, struct sharing_broker *brokers, struct sharing_question *q)
{
    for (const struct json *b = root->first; b; b = b->next) {
        int64_t count = json_get_i64(b, "queues", -1);
        uint32_t name = crc32c(0, b->key.p, b->key.len);
        if (q->broker_count == SHARED_BROKERS_MAX || count < 0 || count > SHARED_QUEUES_MAX - q->queues)
            return false;
        for (uint32_t i = 0; i < q->broker_count; i++)
            if (brokers[i].name == name)
                return false;
        brokers[q->broker_count++] = (struct sharing_broker){name, q->queues, (uint32_t)count};
        q->queues += (uint32_t)count;
    }
    return true;
}

static void read_ids(const struct json *ids, const struct sharing_broker *b, enum holding how, uint8_t *holds)
{
    for (const struct json *n = ids ? ids->first : NULL; n; n = n->next) {
        int64_t id = json_i64(n, -1);
        if (id >= 0 && id < b->count)
            holds[b->first + id] = (uint8_t)how;
    }
}

static void read_holds(const struct json *root, struct sharing_question *q)
{
    const struct sharing_broker *broker = q->brokers;
    q->holds = mem_new(q->queues, sizeof *q->holds);
    for (const struct json *b = root->first; b; b = b->next, broker++) {
        read_ids(json_get(b, "keeps"), broker, HOLDS_KEEPS, q->holds);
        read_ids(json_get(b, "leaves"), broker, HOLDS_LEAVES, q->holds);
    }
}

/* ---- the answer ---- */

static void write_share(const struct json *root, const struct sharing_question *q, struct jw *w)
{
    const struct sharing_broker *broker = q->brokers;
    jw_put_object(w, "share");
    for (const struct json *b = root->first; b; b = b->next, broker++) {
        jw_key_str(w, b->key);
        jw_array(w);
        for (uint32_t id = 0; id < broker->count; id++)
            if (q->holds[broker->first + id] == HOLDS_KEEPS)
                jw_i64(w, id);
        jw_end_array(w);
    }
    jw_end_object(w);
    jw_put_bool(w, "waits", q->waits);
}

/* The asker will now take its share by average, so we forget which queues it has claimed. */
static void outdate_claim(const struct request *req, const struct client_group *g)
{
    const struct client *asker = clients_member(g, remoting_str(req->cmd, "clientID"));
    struct claim *claim = asker ? claims_find(clients_claims(asker), remoting_str(req->cmd, "topic")) : NULL;
    if (!claim)
        return;
    claim->heard_ms = claim->called_ms = 0;
    ENSURE(claims_resize(clients_claims(asker), claim, 0));
}

/* Writes nothing when the member is to take its average. */
static int share_out(const struct request *req, const struct client_group *g, struct jw *w, struct err *err)
{
    const struct front *f = req->context;
    struct json_doc *doc;
    if (!remoting_has(req->cmd, "round") || json_parse(req->cmd->body, QUESTION_NODES_MAX, &doc, err) != 0)
        return 0;
    const struct json *root = json_root(doc);
    struct sharing_broker brokers[SHARED_BROKERS_MAX];
    struct sharing_question q = {
        .brokers = brokers, .round = remoting_i64_or(req->cmd, "round", 0), .now_ms = loop_now_ms(f->loop)};
    int rc = 0;
    if (root->type == JSON_OBJECT && read_brokers(root, brokers, &q) && find_seats(req, g, &q)) {
        read_holds(root, &q);
        rc = sharing_answer(&q, err);
        write_share(root, &q, w);
    } else {
        outdate_claim(req, g);
    }
    for (uint32_t i = 0; i < q.seat_count; i++)
        if (q.seats[i].to_call)
            clients_tell_one(f->clients, g, q.seats[i].handle);
    free(q.seats);
    free(q.holds);
    json_free(doc);
    return rc;
}

void handle_consumer_list(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    const struct front *f = handlers->f;
    struct str name = remoting_str(req->cmd, "consumerGroup");
    const struct client_group *g = clients_group(f->clients, CLIENT_CONSUMER, name);
    if (group_name_ok(name) && !remoting_has(req->cmd, "round") &&
        remote_members_are_likely(handlers->remote_members, name) && !gate_is_full(f->gate, 0)) {
        ask_other_replicas(handlers, req, name);
        return;
    }
    if (!g) {
        refuse_offline(&req->reply, name);
        return;
    }
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    struct err err;
    jw_object(&w);
    jw_put_array(&w, "consumerIdList");
    write_ids(f->clients, name, NULL, &w);
    jw_end_array(&w);
    if (share_out(req, g, &w, &err) != 0) {
        bld_drop(&body);
        reply_code(&req->reply, RC_SYSTEM_ERROR, "%s", err.text);
        return;
    }
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}
