/* remote_members.c - see remote_members.h. */
#include "broker/pipeline/clients/remote_members.h"

#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/clients/member_copies.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define ASK_REPLICA_MS   400u         /* a frozen replica delays an operator's request by so much */
#define ANSWER_MAX_BYTES (256u << 10) /* some thousand members; of a larger group nothing is told */
#define ANSWER_NODES_MAX 100000u
#define NO_CONNECTION    (UINT64_C(1) << 63) /* a member's handle.id is this plus its replica */
/* By then a replica that has started knows all consumers: they get routes, and send heartbeats, every 30 s. */
#define UNKNOWN_TO_CLIENTS_MS 65000u

/* ---- the replica that is asked ---- */

static void write_group(const struct front *f, const struct client_group *g, struct jw *w)
{
    jw_put_i64(w, "replica", f->self);
    jw_put_bool(w, "broadcasting", g->model.broadcasting);
    jw_put_cstr(w, "consumeType", g->model.consume_type);
    jw_put_cstr(w, "consumeFromWhere", g->model.from_where);
    jw_put_object(w, "members");
    struct walk walk;
    clients_walk_members(f->clients, g, &walk);
    for (const struct client *c; !w->out->full && (c = walk_next(&walk));) {
        jw_key_str(w, c->full_id);
        jw_i64(w, c->language);
    }
    walk_end(&walk);
    jw_end_object(w);
    jw_put_array(w, "subscriptions");
    clients_walk_subscriptions(f->clients, g, &walk);
    for (const struct subscription *s; !w->out->full && (s = walk_next(&walk));)
        if (!g->model.broadcasting || s->filter_count == 1) /* No member may get the filter of another. */
            front_subscription_json(w, s);
    walk_end(&walk);
    jw_end_array(w);
}

void remote_members_answer(struct request *req)
{
    const struct front *f = req->context;
    const struct client_group *g =
        clients_group(f->clients, CLIENT_CONSUMER, remoting_str(req->cmd, "consumerGroup"));
    struct bld body = bld_of(ANSWER_MAX_BYTES);
    struct jw w = jw_of(&body);
    jw_object(&w);
    if (g)
        write_group(f, g, &w);
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}

/* ---- the leader ---- */

struct finding {
    const struct front *f;
    const struct remote_members *remote_members;
    char group[GROUP_NAME_MAX + 1];
    struct clients *remote;
    remote_members_fn fn;
    void *ctx;
};

/* NULL: all of them are connected here as well. */
static struct client_group *take_members(struct finding *n, const struct json *told)
{
    const struct client_group *here = clients_group(n->f->clients, CLIENT_CONSUMER, str_of(n->group));
    const struct json *members = json_get(told, "members");
    struct client_group *g = NULL;
    for (const struct json *m = members ? members->first : NULL; m; m = m->next) {
        struct client c = {.full_id = m->key,
                           .handle.id = NO_CONNECTION + (dl_peer_t)json_get_i64(told, "replica", 0),
                           .language = (int32_t)json_i64(m, 0)};
        if (client_id_shorten(m->key, c.id) && !(here && clients_member(here, m->key)))
            g = clients_join(n->remote, CLIENT_CONSUMER, str_of(n->group), &c);
    }
    return g;
}

static void take_group(struct finding *n, const struct json *told)
{
    struct client_group *g = take_members(n, told);
    if (!g)
        return;
    struct client_model model = {.broadcasting = json_get_bool(told, "broadcasting", false)};
    (void)str_copy(json_get_str(told, "consumeType"), model.consume_type, sizeof model.consume_type);
    (void)str_copy(json_get_str(told, "consumeFromWhere"), model.from_where, sizeof model.from_where);
    clients_set_model(g, &model);
    const struct json *list = json_get(told, "subscriptions");
    for (const struct json *s = list ? list->first : NULL; s; s = s->next)
        clients_subscribe(n->remote, g, json_get_str(s, "topic"), json_get_str(s, "expressionType"),
                          json_get_str(s, "subString"), json_get_i64(s, "subVersion", 0));
}

static bool on_answer(void *ctx, const struct remoting_cmd *answer)
{
    struct finding *n = ctx;
    if (!answer) {
        member_copies_add_to(n->remote_members->member_copies, str_of(n->group), n->remote,
                             NO_CONNECTION + n->f->self);
        clients_settle(n->remote);
        n->fn(n->ctx, n->remote);
        free(n);
        return false;
    }
    struct json_doc *doc;
    struct err err;
    if (json_parse(answer->body, ANSWER_NODES_MAX, &doc, &err) == 0)
        take_group(n, json_root(doc));
    json_free(doc);
    return true;
}

bool remote_members_are_likely(const struct remote_members *remote_members, struct str group)
{
    if (member_copies_have_more(remote_members->member_copies, group))
        return true;
    const struct client_group *here = clients_group(remote_members->f->clients, CLIENT_CONSUMER, group);
    return remote_members->f->settings->group_address &&
           (!here || clock_wall_ms() - remote_members->f->started_ms < UNKNOWN_TO_CLIENTS_MS);
}

void remote_members_find(const struct remote_members *remote_members, struct str group, remote_members_fn fn,
                         void *ctx)
{
    const struct front *f = remote_members->f;
    struct finding *n = mem_new(1, sizeof *n);
    *n = (struct finding){.f = f,
                          .remote_members = remote_members,
                          .remote = clients_new(f->loop, f->settings, f->state, remote_members->pushes),
                          .fn = fn,
                          .ctx = ctx};
    (void)str_copy(group, n->group, sizeof n->group); /* too long: nobody has this name */
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, CONSUMERS_THERE, 0, false);
    remoting_put_str(&out, "consumerGroup", str_of(n->group));
    around_ask(f, &out, STR(""), ASK_REPLICA_MS, on_answer, n);
}

void remote_members_ask(const struct front *f, struct str group, const struct client *member,
                        struct remoting_out *out, struct str body, uint32_t timeout_ms, around_fn fn,
                        void *ctx)
{
    remoting_put_str(out, "consumerGroup", group);
    remoting_put_str(out, "clientId", str_of(member->id));
    around_ask_one(f, (dl_peer_t)(member->handle.id - NO_CONNECTION), out, body, timeout_ms, fn, ctx);
}

static bool on_told(void *ctx, const struct remoting_cmd *answer)
{
    (void)ctx, (void)answer;
    return false;
}

void remote_members_tell(const struct front *f, struct str group, const struct client *member,
                         struct remoting_out *out, struct str body)
{
    remote_members_ask(f, group, member, out, body, ASK_REPLICA_MS, on_told, NULL);
}
