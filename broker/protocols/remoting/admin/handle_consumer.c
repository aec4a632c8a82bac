/*
 * handle_consumer.c - what operators ask about connected clients: connections (203, 204, 328), and what a group
 * subscribes to (345). Follows RocketMQ's AdminBrokerProcessor.
 */

#include "broker/pipeline/clients/around.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/responses/answer.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/base/clock.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"
#include "common/protocol/release.h"

#define ASK_REPLICA_MS   1000u
#define MEMBERS_TOLD_MAX 4096u /* producers that another replica names to the leader */

/* ---- one connection ---- */

/* The members of a Connection (203, 204) or ProducerInfo (328) that both have. */
static void write_client(struct jw *w, const char *address_key, const struct client *c)
{
    char address[ADDR_TEXT_MAX];
    addr_text(&c->addr, address);
    jw_put_cstr(w, address_key, address);
    jw_put_cstr(w, "clientId", c->id);
    jw_put_cstr(w, "language", release_language(c->language));
    if (c->grpc)
        jw_put_cstr(w, "protocol", "grpc");
    if (c->user[0])
        jw_put_cstr(w, "user", c->user);
    jw_put_i64(w, "version", c->version);
}

/* ---- 203: the members of a consumer group ---- */

struct connections {
    struct answer answer; /* first */
    char group[GROUP_NAME_MAX + 1];
};

/* What a consumer group has besides its connections. It may have gone while they were written. */
static void write_consumer_group(const struct front *f, struct jw *w, struct str group)
{
    static const struct client_model none;
    const struct client_group *g = clients_group(f->clients, CLIENT_CONSUMER, group);
    const struct client_model *model = g ? &g->model : &none;
    jw_put_cstr(w, "consumeFromWhere", model->from_where);
    jw_put_cstr(w, "consumeType", model->consume_type);
    jw_put_cstr(w, "messageModel", model->broadcasting ? "BROADCASTING" : "CLUSTERING");
    jw_put_object(w, "subscriptionTable");
    if (g) {
        const struct subscription *s;
        struct walk walk;
        clients_walk_subscriptions(f->clients, g, &walk);
        while ((s = walk_next(&walk))) {
            jw_key(w, s->topic);
            front_subscription_json(w, s);
        }
        walk_end(&walk);
    }
    jw_end_object(w);
}

static void begin_connections(struct answer *a)
{
    jw_object(&a->w);
    jw_put_array(&a->w, "connectionSet");
    answer_start(a);
}

/* False: the walk has no more. */
static bool write_next_connection(struct answer *a)
{
    const struct client *client = walk_next(&a->walk);
    if (!client)
        return false;
    jw_object(&a->w);
    write_client(&a->w, "clientAddr", client);
    if (client->wishes) {
        jw_key(&a->w, "subscriptions");
        jw_raw(&a->w, str_of(client->wishes));
    }
    jw_end_object(&a->w);
    return true;
}

static bool write_connection(struct answer *a)
{
    const struct connections *c = (const struct connections *)a;
    if (write_next_connection(a))
        return true;
    jw_end_array(&a->w);
    write_consumer_group(a->f, &a->w, str_of(c->group));
    jw_end_object(&a->w);
    return false;
}

static void answer_connections(const struct request *req, const struct client_group *g)
{
    const struct front *f = req->context;
    struct connections *c = answer_new(req, sizeof *c, write_connection);
    memcpy(c->group, g->name, sizeof c->group);
    clients_walk_members(f->clients, g, &c->answer.walk);
    begin_connections(&c->answer);
}

void handle_consumer_connections(struct request *req)
{
    const struct front *f = req->context;
    struct str name = remoting_str(req->cmd, "consumerGroup");
    const struct client_group *g = clients_group(f->clients, CLIENT_CONSUMER, name);
    if (g)
        answer_connections(req, g);
    else
        reply_code(&req->reply, RC_CONSUMER_NOT_ONLINE, "the consumer group[%.*s] not online", (int)name.len,
                   name.p);
}

/* ---- producers of other replicas ----
 *
 * Consumers send heartbeats to every replica, producers only to the one they take for the leader. So the leader asks
 * the others (PRODUCER_MEMBERS), and each answers with rows: group and client id, each behind a byte with its length;
 * then address u32, port u16, language u32, version u32, big-endian. An address of 0 is followed by the 16 bytes of
 * an IPv6 address. A row ends with a byte that is 1 for a gRPC client. Release 0.8.0 writes and reads the last two only
 * if request and answer have FIELD_IPV6 and FIELD_GRPC. If both have FIELD_USERS, the user follows, behind a byte with
 * its length. */
#define FIELD_IPV6  "ipv6"
#define FIELD_USERS "users"

static void write_member(struct bld *out, const char *group, const struct client *c, bool has_user)
{
    uint8_t row[PRODUCER_GROUP_MAX + CLIENT_ID_MAX + ACCOUNT_NAME_MAX + 34];
    struct wr w = wr_of(row, sizeof row);
    wr_u8(&w, (uint8_t)strlen(group));
    wr_bytes(&w, group, strlen(group));
    wr_u8(&w, (uint8_t)strlen(c->id));
    wr_bytes(&w, c->id, strlen(c->id));
    uint32_t ip = ntohl(addr_v4(&c->addr).sin_addr.s_addr);
    wr_be32(&w, ip);
    if (ip == 0)
        wr_bytes(&w, &c->addr.v6.sin6_addr, sizeof(struct in6_addr));
    wr_be16(&w, addr_port(&c->addr));
    wr_be32(&w, (uint32_t)c->language);
    wr_be32(&w, (uint32_t)c->version);
    wr_u8(&w, c->grpc);
    if (has_user) {
        wr_u8(&w, (uint8_t)strlen(c->user));
        wr_bytes(&w, c->user, strlen(c->user));
    }
    bld_bytes(out, row, (size_t)(w.p - row));
}

static bool read_member(struct rd *r, bool has_user, struct str *group, struct client *c)
{
    *group = rd_str(r, rd_u8(r));
    struct str id = rd_str(r, rd_u8(r));
    uint32_t ip = rd_be32(r);
    struct str ip6 = rd_str(r, ip == 0 ? sizeof(struct in6_addr) : 0);
    uint16_t port = rd_be16(r);
    c->addr =
        ip6.len > 0 ? addr_of_v6(ip6.p, port) : (union addr){.v4 = {AF_INET, htons(port), {htonl(ip)}, {0}}};
    c->language = (int32_t)rd_be32(r);
    c->version = (int32_t)rd_be32(r);
    c->grpc = rd_u8(r) == 1;
    struct str user = has_user ? rd_str(r, rd_u8(r)) : STR("");
    return !r->bad && id.len > 0 && str_copy(id, c->id, sizeof c->id) &&
           str_copy(user, c->user, sizeof c->user);
}

void handle_producer_members(struct request *req)
{
    const struct front *f = req->context;
    struct str only = remoting_str(req->cmd, "producerGroup");
    bool has_users = str_is(remoting_str(req->cmd, FIELD_USERS), "true");
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct walk groups, members;
    clients_walk_groups(f->clients, CLIENT_PRODUCER, &groups);
    const struct client_group *g =
        only.len ? clients_group(f->clients, CLIENT_PRODUCER, only) : walk_next(&groups);
    for (uint32_t told = 0; g && told < MEMBERS_TOLD_MAX; g = only.len ? NULL : walk_next(&groups)) {
        clients_walk_members(f->clients, g, &members);
        for (; walk_peek(&members) && told < MEMBERS_TOLD_MAX; told++)
            write_member(&body, g->name, walk_next(&members), has_users);
        walk_end(&members);
    }
    walk_end(&groups);
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_bool(&out, FIELD_IPV6, true);
    remoting_put_bool(&out, FIELD_GRPC, true);
    remoting_put_bool(&out, FIELD_USERS, has_users);
    reply_out(&req->reply, &out, bld_take(&body)); /* MEMBERS_TOLD_MAX rows always fit. */
}

struct producers {
    struct answer answer;               /* first */
    char group[PRODUCER_GROUP_MAX + 1]; /* 204 */
    struct clients *others;             /* those that are not connected here; a table for this answer alone */
    bool at_others;                     /* our own are written */
    void (*begin)(struct producers *p);
};

static void release_producers(struct answer *a)
{
    clients_free(((struct producers *)a)->others);
}

static bool on_members(void *ctx, const struct remoting_cmd *answer)
{
    struct producers *p = ctx;
    if (!answer) {
        p->begin(p);
        return false;
    }
    struct rd rows = rd_of(answer->body.p, answer->body.len);
    bool has_users = str_is(remoting_str(answer, FIELD_USERS), "true");
    struct client c = {0};
    struct str group;
    for (uint32_t i = 0; i < MEMBERS_TOLD_MAX && read_member(&rows, has_users, &group, &c); i++) {
        const struct client_group *here = clients_group(p->answer.f->clients, CLIENT_PRODUCER, group);
        if (!here || !clients_member(here, str_of(c.id)))
            (void)clients_join(p->others, CLIENT_PRODUCER, group, &c);
    }
    clients_settle(p->others);
    return true;
}

/* Of one group, or of all (""). `begin` is called when the other replicas have answered. */
static void find_producers(const struct client_handlers *handlers, const struct request *req,
                           struct str group, void (*begin)(struct producers *p))
{
    const struct front *f = req->context;
    struct producers *p = answer_new(req, sizeof *p, NULL);
    p->answer.release = release_producers;
    p->others = clients_new(f->loop, f->settings, f->state, handlers->pushes);
    p->begin = begin;
    (void)str_copy(group, p->group, sizeof p->group); /* too long: nobody has this name */
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, PRODUCER_MEMBERS, 0, false);
    remoting_put_bool(&out, FIELD_IPV6, true);
    remoting_put_bool(&out, FIELD_GRPC, true);
    remoting_put_bool(&out, FIELD_USERS, true);
    remoting_put_str(&out, "producerGroup", str_of(p->group));
    around_ask(f, &out, (struct str){NULL, 0}, ASK_REPLICA_MS, on_members, p);
}

/* ---- 204: the members of a producer group ---- */

/* False: the table has none. */
static bool walk_producers(struct producers *p, struct clients *table)
{
    const struct client_group *g = clients_group(table, CLIENT_PRODUCER, str_of(p->group));
    p->at_others = table == p->others;
    if (g)
        clients_walk_members(table, g, answer_new_walk(&p->answer));
    return g != NULL;
}

static bool write_producer(struct answer *a)
{
    struct producers *p = (struct producers *)a;
    if (write_next_connection(a) || (!p->at_others && walk_producers(p, p->others)))
        return true;
    jw_end_array(&a->w);
    jw_end_object(&a->w);
    return false;
}

static void begin_one_group(struct producers *p)
{
    p->answer.next = write_producer;
    if (walk_producers(p, p->answer.f->clients) || walk_producers(p, p->others)) {
        begin_connections(&p->answer);
        return;
    }
    char remark[PRODUCER_GROUP_MAX + 40];
    snprintf(remark, sizeof remark, "the producer group[%s] not exist", p->group);
    answer_refuse(&p->answer, RC_SYSTEM_ERROR, remark);
}

void handle_producer_connections(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    find_producers(handlers, req, remoting_str(req->cmd, "producerGroup"), begin_one_group);
}

/* ---- 328: all producers ---- */

static void write_producer_infos(struct answer *a, struct clients *table, const char *group)
{
    const struct client_group *g = clients_group(table, CLIENT_PRODUCER, str_of(group));
    if (!g)
        return;
    struct walk members;
    clients_walk_members(table, g, &members);
    for (const struct client *c; (c = walk_next(&members));) {
        jw_object(&a->w);
        write_client(&a->w, "remoteIP", c);
        jw_put_i64(&a->w, "lastUpdateTimestamp",
                   (int64_t)(clock_wall_ms() - (loop_now_ms(a->f->loop) - c->seen_ms)));
        jw_end_object(&a->w);
    }
    walk_end(&members);
}

static bool write_producer_group(struct answer *a)
{
    struct producers *p = (struct producers *)a;
    const struct client_group *g = walk_next(&a->walk);
    if (!g && p->at_others) {
        jw_end_object(&a->w);
        jw_end_object(&a->w);
        return false;
    }
    if (!g) {
        p->at_others = true;
        clients_walk_groups(p->others, CLIENT_PRODUCER, answer_new_walk(a));
    } else if (!p->at_others || !clients_group(a->f->clients, CLIENT_PRODUCER, str_of(g->name))) {
        jw_put_array(&a->w, g->name);
        write_producer_infos(a, a->f->clients, g->name);
        write_producer_infos(a, p->others, g->name);
        jw_end_array(&a->w);
    }
    return true;
}

static void begin_all_groups(struct producers *p)
{
    struct answer *a = &p->answer;
    a->next = write_producer_group;
    clients_walk_groups(a->f->clients, CLIENT_PRODUCER, &a->walk);
    jw_object(&a->w);
    jw_put_object(&a->w, "data");
    answer_start(a);
}

void handle_all_producers(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    find_producers(handlers, req, STR(""), begin_all_groups);
}

/* ---- 345 ---- */

void handle_subscription(struct request *req)
{
    const struct front *f = req->context;
    struct str group = remoting_str(req->cmd, "group"), topic = remoting_str(req->cmd, "topic");
    const struct client_group *g = clients_group(f->clients, CLIENT_CONSUMER, group);
    const struct subscription *s = g ? clients_subscription(g, topic) : NULL;
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_str(&w, "group", group);
    if (s) {
        jw_key(&w, "subscriptionData");
        front_subscription_json(&w, s);
    }
    jw_put_str(&w, "topic", topic);
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}
