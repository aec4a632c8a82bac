/*
 * clients.c - see clients.h.
 *
 *   group -> members, by client id -> links, one for each connection -> subscriptions (subscriptions.h)
 *
 * A link is also in the list of its connection, and in the list of all links, the longest silent first.
 */
#include "broker/pipeline/clients/clients.h"

#include <string.h>

#include "broker/pipeline/clients/claims.h"
#include "broker/pipeline/clients/links.h"
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/clients/subscriptions.h"
#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/pending.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/table_sparse.h"
#include "common/protocol/codes.h"

#define EXPIRED_AT_ONCE 1000u               /* members; more go in the next turns */
#define MEMBERS_MAX     200000u             /* of all groups; more are not registered */
#define OWN_WISHES_MAX  (16u * 1024 * 1024) /* bytes of all client.wishes */
#define LONG_IDS_MAX    (64u * 1024 * 1024) /* This limits the bytes of all client ids that were shortened. */

struct session;
struct online_group;

/* A member's presence on one connection. */
struct link {
    struct member *member;
    struct session *session;
    union addr addr;
    uint64_t seen_ms;
    struct subscriber subscriber;
    LIST_ENTRY(link) of_session, of_member;
    TAILQ_ENTRY(link) by_silence;
};

struct member {
    struct client c; /* first: what others see. So in the structs below */
    struct online_group *group;
    LIST_HEAD(, link) links; /* There is at least one. That of the last heartbeat comes first. */
    struct claims claims;
    UT_hash_handle hh, by_id; /* by_id links producers only. */
    char long_id[];           /* It holds c.full_id if that is not c.id. */
};

/* What joined over one connection, so that its end looks at nothing else. */
struct session {
    struct client_handle handle;
    LIST_HEAD(, link) links;
    UT_hash_handle hh;
};

struct online_group {
    struct client_group g;
    struct member *members;
    struct link *speaker; /* of the heartbeat under way */
    struct group_topics topics;
    uint64_t offset_removals; /* of the state, when has_offsets was noted */
    bool has_offsets;
    bool changed; /* its members are told by clients_settle */
    struct online_group *next_changed;
    UT_hash_handle hh;
};

struct clients {
    struct loop *loop;
    const struct settings *settings;
    const struct state *state;
    struct pushes *pushes;
    struct online_group *groups[2]; /* by enum client_kind */
    struct online_group *changed;
    struct member
        *producers; /* They are found by client id, which the members of several groups can share. */
    struct session *sessions; /* by connection; none without members */
    TAILQ_HEAD(, link) by_silence;
    struct walks walks;
    struct subscriptions subscriptions;
    uint64_t member_count;
    uint64_t own_wishes_bytes, claims_bytes, long_id_bytes;
    void (*on_leave)(void *arg, struct str group, struct str id);
    void *on_leave_arg;
    struct timer expiry;
};

static struct online_group *group_of(const struct client_group *g)
{
    return (struct online_group *)(uintptr_t)g;
}

static struct online_group *group_find(const struct clients *c, enum client_kind kind, struct str name)
{
    struct online_group *g = NULL;
    if (name.len > 0)
        HASH_FIND(hh, c->groups[kind], name.p, name.len, g);
    return g;
}

static struct member *member_find(const struct online_group *g, struct str client_id)
{
    struct member *m = NULL;
    char id[CLIENT_ID_MAX + 1];
    if (client_id_shorten(client_id, id))
        HASH_FIND(hh, g->members, id, strlen(id), m);
    return m;
}

/* ---- connections ---- */

static struct session *session_find(const struct clients *c, uint64_t handle_id)
{
    struct session *s;
    HASH_FIND(hh, c->sessions, &handle_id, sizeof handle_id, s);
    return s;
}

static void session_leave(struct clients *c, struct link *k)
{
    struct session *s = k->session;
    if (!s)
        return;
    LIST_REMOVE(k, of_session);
    k->session = NULL;
    if (!LIST_EMPTY(&s->links))
        return;
    HASH_DEL(c->sessions, s);
    free(s);
}

/* NULL: the member has sent no heartbeat over this connection, or a newer one has replaced it. */
static struct link *link_find(const struct member *m, uint64_t handle_id)
{
    struct link *k = LIST_FIRST(&m->links);
    while (k && k->session->handle.id != handle_id)
        k = LIST_NEXT(k, of_member);
    return k;
}

static void session_join(struct clients *c, struct link *k, const struct client *who)
{
    session_leave(c, k);
    struct session *s = session_find(c, who->handle.id);
    if (!s) {
        s = mem_new(1, sizeof *s);
        s->handle = who->handle;
        HASH_ADD(hh, c->sessions, handle.id, sizeof s->handle.id, s);
    }
    k->session = s;
    k->addr = who->addr;
    LIST_INSERT_HEAD(&s->links, k, of_session);
}

/* ---- telling members ---- */

void clients_tell_one(struct clients *c, const struct client_group *g, const struct client_handle *to)
{
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, NOTIFY_CONSUMER_IDS_CHANGED, 0, true);
    remoting_put_str(&out, "consumerGroup", str_of(g->name));
    push_oneway(c->pushes, to, &out, (struct str){NULL, 0});
}

static void tell(struct clients *c, const struct online_group *g)
{
    const struct group *config = state_group(c->state, str_of(g->g.name));
    if (g->g.kind != CLIENT_CONSUMER || g->g.model.broadcasting || !c->settings->notify_ids_changed ||
        (config && !config->notify_ids_changed))
        return;
    for (const struct member *m = g->members; m; m = m->hh.next)
        for (const struct link *k = LIST_FIRST(&m->links); k; k = LIST_NEXT(k, of_member))
            clients_tell_one(c, &g->g, &k->session->handle);
}

void clients_tell_consumers(struct clients *c)
{
    for (const struct session *s = c->sessions; s; s = s->hh.next) {
        const struct link *k = LIST_FIRST(&s->links);
        while (k && k->member->group->g.kind != CLIENT_CONSUMER)
            k = LIST_NEXT(k, of_session);
        if (k)
            clients_tell_one(c, &k->member->group->g, &s->handle);
    }
}

void clients_request_rebalance(struct clients *c, const struct client_group *g)
{
    tell(c, group_of(g));
}

static void mark_changed(struct clients *c, struct online_group *g)
{
    if (g->changed)
        return;
    g->changed = true;
    g->next_changed = c->changed;
    c->changed = g;
}

static void note_topics(struct clients *c, struct online_group *g)
{
    if (!g->topics.has_changed)
        return;
    g->topics.has_changed = g->has_offsets = false;
    mark_changed(c, g);
}

static void group_free(struct clients *c, struct online_group *g)
{
    walks_leave(&c->walks, g);
    HASH_DEL(c->groups[g->g.kind], g);
    free(g);
}

void clients_settle(struct clients *c)
{
    struct online_group *g;
    while ((g = c->changed)) {
        c->changed = g->next_changed;
        g->changed = false;
        if (g->members)
            tell(c, g);
        else
            group_free(c, g);
    }
}

/* ---- joining ---- */

/* Be back when the first member will have been silent for too long. */
static void watch_silence(struct clients *c)
{
    const struct link *k = TAILQ_FIRST(&c->by_silence);
    uint64_t now_ms = loop_now_ms(c->loop);
    if (!k)
        return;
    uint64_t due_ms = k->seen_ms + (uint64_t)c->settings->channel_expired_ms + 1;
    timer_start(&c->expiry, due_ms > now_ms ? (uint32_t)(due_ms - now_ms) : 0);
}

/* Limits are for new members: known ones are always renewed. */
static bool has_room(const struct clients *c)
{
    if (c->member_count < MEMBERS_MAX && subscriptions_have_room(&c->subscriptions) &&
        c->long_id_bytes < LONG_IDS_MAX)
        return true;
    LOG_WARN_EVERY(10000, "too many clients, heartbeat ignored", "members=%llu subscriptions=%llu",
                   (unsigned long long)c->member_count, (unsigned long long)c->subscriptions.filter_count);
    return false;
}

static struct online_group *group_new(struct clients *c, enum client_kind kind, struct str name)
{
    struct online_group *g = mem_new(1, sizeof *g);
    ENSURE(str_copy(name, g->g.name, sizeof g->g.name));
    g->g.kind = kind;
    HASH_ADD_KEYPTR(hh, c->groups[kind], g->g.name, name.len, g);
    return g;
}

static struct member *member_new(struct clients *c, struct online_group *g, const struct client *who)
{
    struct str id = str_of(who->id);
    size_t long_len = who->full_id.len > CLIENT_ID_MAX ? who->full_id.len : 0;
    struct member *m = mem_new(1, sizeof *m + long_len);
    ENSURE(str_copy(id, m->c.id, sizeof m->c.id));
    m->c.full_id =
        long_len > 0 ? (struct str){memcpy(m->long_id, who->full_id.p, long_len), long_len} : str_of(m->c.id);
    c->long_id_bytes += long_len;
    if (g->g.kind == CLIENT_PRODUCER)
        HASH_ADD_KEYPTR(by_id, c->producers, m->c.id, id.len, m);
    m->group = g;
    m->claims.all_bytes = &c->claims_bytes;
    HASH_ADD_KEYPTR(hh, g->members, m->c.id, id.len, m);
    c->member_count++;
    return m;
}

/* A gRPC client has a unique id, and may name its subscriptions in only one of its sessions. So its link moves, as does
 * one that stands for a connection to another replica. */
static struct link *link_for_new_connection(struct clients *c, struct member *m, const struct client *who)
{
    struct link *k = LIST_FIRST(&m->links);
    if (k && (who->grpc || !k->session->handle.ops))
        return k;
    for (uint32_t count = 1; k && count < LINKS_MAX; count++)
        k = LIST_NEXT(k, of_member);
    if (k) {
        subscriptions_prune(&c->subscriptions, &k->subscriber, true);
        return k;
    }
    k = mem_new(1, sizeof *k);
    k->member = m;
    k->subscriber.group = &m->group->topics;
    LIST_INSERT_HEAD(&m->links, k, of_member);
    TAILQ_INSERT_TAIL(&c->by_silence, k, by_silence);
    return k;
}

bool clients_group_name_ok(enum client_kind kind, struct str name)
{
    return kind == CLIENT_PRODUCER ? name_ok(name, PRODUCER_GROUP_MAX) : group_name_ok(name);
}

struct client_group *clients_join(struct clients *c, enum client_kind kind, struct str group,
                                  const struct client *who)
{
    struct online_group *g = group_find(c, kind, group);
    struct member *m = g ? member_find(g, str_of(who->id)) : NULL;
    if (!m) {
        if (!clients_group_name_ok(kind, group) || !has_room(c))
            return NULL;
        g = g ? g : group_new(c, kind, group);
        m = member_new(c, g, who);
    }
    /* A follower's copy of a gRPC heartbeat has no handle, and must not replace the member's connection here. */
    if (!who->handle.ops && m->c.handle.ops) {
        g->speaker = LIST_FIRST(&m->links);
        return &g->g;
    }
    struct link *k = link_find(m, who->handle.id);
    if (!k) {
        k = link_for_new_connection(c, m, who);
        session_join(c, k, who);
        mark_changed(c, g);
    }
    g->speaker = k;
    m->c.handle = who->handle;
    m->c.language = who->language;
    m->c.version = who->version;
    m->c.grpc = who->grpc;
    m->c.addr = who->addr;
    memcpy(m->c.user, who->user, sizeof m->c.user);
    m->c.seen_ms = k->seen_ms = loop_now_ms(c->loop);
    LIST_REMOVE(k, of_member);
    LIST_INSERT_HEAD(&m->links, k, of_member);
    TAILQ_REMOVE(&c->by_silence, k, by_silence);
    TAILQ_INSERT_TAIL(&c->by_silence, k, by_silence);
    if (c->member_count == 1)
        watch_silence(c);
    return &g->g;
}

struct client_group *clients_resume_heartbeat(struct clients *c, struct str group, struct str client_id,
                                              uint64_t handle_id)
{
    struct online_group *g = group_find(c, CLIENT_CONSUMER, group);
    const struct member *m = g ? member_find(g, client_id) : NULL;
    struct link *k = m ? link_find(m, handle_id) : NULL;
    if (!k)
        return NULL;
    g->speaker = k;
    return &g->g;
}

struct client_settings *clients_settings(struct clients *c, struct str group, struct str client_id)
{
    struct online_group *g = group_find(c, CLIENT_CONSUMER, group);
    struct member *m = g ? member_find(g, client_id) : NULL;
    return m ? &m->c.settings : NULL;
}

void clients_set_model(struct client_group *g, const struct client_model *model)
{
    g->model = *model;
}

bool clients_subscribe(struct clients *c, struct client_group *group, struct str topic, struct str type,
                       struct str expression, int64_t version)
{
    struct online_group *g = group_of(group);
    bool pulls = clients_model_pulls(group->model.broadcasting, str_of(group->model.consume_type));
    bool is_kept = subscriptions_put(&c->subscriptions, &g->speaker->subscriber,
                                     (struct subscription_request){topic, type, expression, version, pulls},
                                     loop_now_ms(c->loop));
    note_topics(c, g);
    return is_kept;
}

void clients_subscribed(struct clients *c, struct client_group *group)
{
    struct online_group *g = group_of(group);
    subscriptions_prune(&c->subscriptions, &g->speaker->subscriber, false);
    note_topics(c, g);
}

static void keep_wishes(struct clients *c, struct member *m, struct str json)
{
    c->own_wishes_bytes -= str_of(m->c.wishes).len;
    free(m->c.wishes);
    bool fits = json.len > 0 && c->own_wishes_bytes + json.len <= OWN_WISHES_MAX;
    m->c.wishes = fits ? mem_copy(json.p, json.len) : NULL;
    c->own_wishes_bytes += str_of(m->c.wishes).len;
}

void clients_set_wishes(struct clients *c, struct client_group *g, struct str client_id, struct str json,
                        uint32_t digest)
{
    struct member *m = member_find(group_of(g), client_id);
    m->c.wishes_digest = digest;
    keep_wishes(c, m, json);
}

void clients_set_sticky(struct clients *c, struct client_group *g, struct str client_id,
                        const struct json *topics)
{
    if (claims_renew(&member_find(group_of(g), client_id)->claims, topics))
        mark_changed(c, group_of(g));
}

/* ---- leaving ---- */

static void report_leave(const struct clients *c, const struct member *m)
{
    if (c->on_leave && m->group->g.kind == CLIENT_CONSUMER)
        c->on_leave(c->on_leave_arg, str_of(m->group->g.name), str_of(m->c.id));
}

static void member_leave(struct clients *c, struct member *m)
{
    walks_leave(&c->walks, m);
    HASH_DEL(m->group->members, m);
    if (m->group->g.kind == CLIENT_PRODUCER)
        HASH_DELETE(by_id, c->producers, m);
    if (m->c.full_id.len > CLIENT_ID_MAX)
        c->long_id_bytes -= m->c.full_id.len;
    c->member_count--;
    keep_wishes(c, m, STR(""));
    claims_clear(&m->claims);
    report_leave(c, m);
    free(m);
}

/* The group is told even if the member stays: it may be another process, which has to take the queues over. */
static void link_close(struct clients *c, struct link *k)
{
    struct member *m = k->member;
    subscriptions_prune(&c->subscriptions, &k->subscriber, true);
    note_topics(c, m->group);
    mark_changed(c, m->group);
    session_leave(c, k);
    LIST_REMOVE(k, of_member);
    TAILQ_REMOVE(&c->by_silence, k, by_silence);
    const struct link *other = LIST_FIRST(&m->links);
    if (m->group->speaker == k)
        m->group->speaker = NULL;
    free(k);
    if (!other) {
        member_leave(c, m);
        return;
    }
    m->c.handle = other->session->handle;
    m->c.addr = other->addr;
    m->c.seen_ms = other->seen_ms;
    report_leave(c, m);
}

void clients_leave(struct clients *c, enum client_kind kind, struct str group, struct str client_id,
                   uint64_t handle_id)
{
    struct online_group *g = group_find(c, kind, group);
    struct member *m = g ? member_find(g, client_id) : NULL;
    struct link *k = !m                            ? NULL
                     : m->c.grpc || handle_id == 0 ? LIST_FIRST(&m->links)
                                                   : link_find(m, handle_id);
    if (k)
        link_close(c, k);
    clients_settle(c);
}

void clients_on_close(struct clients *c, uint64_t handle_id)
{
    struct session *s;
    while ((s = session_find(c, handle_id))) /* it goes with its last member */
        link_close(c, LIST_FIRST(&s->links));
    clients_settle(c);
}

static void on_expiry(void *arg)
{
    struct clients *c = arg;
    uint64_t now_ms = loop_now_ms(c->loop), silence_ms = (uint64_t)c->settings->channel_expired_ms;
    uint32_t gone = 0;
    struct link *k;
    while (gone < EXPIRED_AT_ONCE && (k = TAILQ_FIRST(&c->by_silence)) && now_ms > k->seen_ms + silence_ms) {
        link_close(c, k);
        gone++;
    }
    clients_settle(c);
    watch_silence(c);
}

/* ---- questions ---- */

const struct client_group *clients_group(const struct clients *c, enum client_kind kind, struct str name)
{
    const struct online_group *g = group_find(c, kind, name);
    return g ? &g->g : NULL;
}

bool clients_broadcast(const struct clients *c, struct str group)
{
    const struct client_group *g = clients_group(c, CLIENT_CONSUMER, group);
    return g && g->model.broadcasting;
}

const struct client *clients_member(const struct client_group *g, struct str client_id)
{
    const struct member *m = member_find(group_of(g), client_id);
    return m ? &m->c : NULL;
}

bool clients_has_link(const struct clients *c, struct str group, struct str client_id, uint64_t handle_id)
{
    const struct online_group *g = group_find(c, CLIENT_CONSUMER, group);
    const struct member *m = g ? member_find(g, client_id) : NULL;
    return m && link_find(m, handle_id);
}

const struct client *clients_producer(const struct clients *c, struct str client_id)
{
    struct member *m = NULL;
    char id[CLIENT_ID_MAX + 1];
    if (client_id_shorten(client_id, id))
        HASH_FIND(by_id, c->producers, id, strlen(id), m);
    return m ? &m->c : NULL;
}

struct claims *clients_claims(const struct client *member)
{
    return &((struct member *)(uintptr_t)member)->claims;
}

void clients_each_link(const struct client_group *g, clients_link_fn fn, void *arg)
{
    for (const struct member *m = group_of(g)->members; m; m = m->hh.next)
        for (const struct link *k = LIST_FIRST(&m->links); k; k = LIST_NEXT(k, of_member))
            fn(arg, &m->c, &k->session->handle, &k->addr);
}

bool clients_subscribes(const struct client_group *g)
{
    return group_of(g)->topics.topics != NULL;
}

bool clients_differ(const struct client_group *g)
{
    uint32_t first = 0;
    for (const struct member *m = group_of(g)->members; m; m = m->hh.next) {
        first = first ? first : m->c.wishes_digest;
        if (m->c.wishes_digest && m->c.wishes_digest != first)
            return true;
    }
    return false;
}

void clients_note_has_offsets(struct clients *c, const struct client_group *g)
{
    group_of(g)->has_offsets = true;
    group_of(g)->offset_removals = state_offset_removals(c->state);
}

bool clients_has_offsets(const struct clients *c, const struct client_group *g)
{
    return group_of(g)->has_offsets && group_of(g)->offset_removals == state_offset_removals(c->state);
}

const struct subscription *clients_subscription(const struct client_group *g, struct str topic)
{
    return subscriptions_of_group(&group_of(g)->topics, topic);
}

const struct subscription *clients_next_filter(const struct subscription *of_group,
                                               const struct subscription *previous)
{
    return subscriptions_next_filter(of_group, previous);
}

/* Returns the subscription of a pull's sender and sets *version to its version, or returns NULL if that is not certain.
 * A pull that another replica has forwarded names only the member, and not the connection. */
static const struct subscription *subscription_of_sender(const struct clients *c,
                                                         const struct online_group *g,
                                                         const struct subscription *of_group,
                                                         const struct pending *pull, int64_t *version)
{
    bool is_direct = !pull->relayed_here && !pull->client_id;
    const struct member *m =
        member_find(g, str_of(is_direct ? clients_id_of(c, pull->handle.id) : pull->client_id));
    const struct subscription *found = NULL;
    for (const struct link *k = m ? LIST_FIRST(&m->links) : NULL; k; k = LIST_NEXT(k, of_member)) {
        int64_t its_version;
        const struct subscription *s =
            subscriptions_own(&c->subscriptions, &k->subscriber, of_group, &its_version);
        if (!s || (is_direct && k->session->handle.id != pull->handle.id))
            continue;
        if (found && found != s)
            return NULL;
        if (!found || its_version > *version)
            *version = its_version;
        found = s;
    }
    return found;
}

const struct subscription *clients_subscription_for(const struct clients *c, const struct client_group *g,
                                                    struct str topic, const struct pending *pull,
                                                    int64_t version)
{
    const struct subscription *newest = clients_subscription(g, topic);
    if (!newest || version > newest->version)
        return NULL;
    if (!g->model.broadcasting && newest->filter_count == 1)
        return newest;
    int64_t own_version = 0;
    const struct subscription *own = subscription_of_sender(c, group_of(g), newest, pull, &own_version);
    if (own && version > own_version)
        return NULL;
    own = own ? own : subscriptions_by_version(newest, version);
    return !own && version == 0 && newest->filter_count == 1 ? newest
                                                             : own; /* Some clients name no version. */
}

const struct subscription *clients_own_subscription(const struct clients *c, const struct client_group *g,
                                                    struct str topic, const struct pending *request)
{
    const struct subscription *of_group = clients_subscription(g, topic);
    int64_t version = 0;
    return of_group ? subscription_of_sender(c, group_of(g), of_group, request, &version) : NULL;
}

const char *clients_id_of(const struct clients *c, uint64_t handle_id)
{
    const struct session *s = session_find(c, handle_id);
    return s ? LIST_FIRST(&s->links)->member->c.id : NULL;
}

void clients_name(const struct clients *c, const struct pending *pull, char name[CLIENT_ID_MAX + 1])
{
    const char *id =
        pull->relayed_here || pull->client_id ? pull->client_id : clients_id_of(c, pull->handle.id);
    if (!id || !str_copy(str_of(id), name, CLIENT_ID_MAX + 1))
        addr_text(&pull->client, name);
}

uint64_t clients_filters_edition(const struct clients *c)
{
    return c->subscriptions.sql_edition;
}

uint64_t clients_edition(const struct clients *c)
{
    return c->subscriptions.editions;
}

uint64_t clients_count(const struct clients *c)
{
    return c->member_count;
}

void clients_walk_groups(struct clients *c, enum client_kind kind, struct walk *w)
{
    walk_begin(&c->walks, w, c->groups[kind], offsetof(struct online_group, hh.next));
}

void clients_walk_members(struct clients *c, const struct client_group *g, struct walk *w)
{
    walk_begin(&c->walks, w, group_of(g)->members, offsetof(struct member, hh.next));
}

void clients_walk_subscriptions(struct clients *c, const struct client_group *g, struct walk *w)
{
    subscriptions_walk(&c->subscriptions, &group_of(g)->topics, w);
}

/* ---- life ---- */

struct clients *clients_new(struct loop *loop, const struct settings *settings, const struct state *state,
                            struct pushes *pushes)
{
    struct clients *c = mem_new(1, sizeof *c);
    c->loop = loop;
    c->settings = settings;
    c->state = state;
    c->pushes = pushes;
    TAILQ_INIT(&c->by_silence);
    timer_init(&c->expiry, loop, on_expiry, c);
    return c;
}

void clients_on_topic(struct clients *c, void (*fn)(void *arg, struct str topic), void *arg)
{
    c->subscriptions.on_topic = fn;
    c->subscriptions.on_topic_arg = arg;
}

void clients_on_leave(struct clients *c, void (*fn)(void *arg, struct str group, struct str id), void *arg)
{
    c->on_leave = fn;
    c->on_leave_arg = arg;
}

void clients_free(struct clients *c)
{
    c->subscriptions.on_topic = NULL;
    struct link *k;
    while ((k = TAILQ_FIRST(&c->by_silence)))
        link_close(c, k);
    clients_settle(c);
    timer_release(&c->expiry);
    free(c);
}

static void on_closed(void *self, const struct front_event *e)
{
    clients_on_close(self, e->conn_id);
}

static void on_free(void *self, const struct front_event *)
{
    clients_free(self);
}

const struct module clients_module = {{
    [EVENT_CLOSED] = on_closed,
    [EVENT_FREE] = on_free,
}};
