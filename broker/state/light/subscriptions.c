/*
 * subscriptions.c - the replicated table of which client subscribes to which lite topics (LITE_SUBSCRIBE).
 *
 * RocketMQ keeps this in a broker's memory. SDKs repeat their subscriptions only every 30 s, so they would get nothing
 * for that long after a failover.
 */
#include "broker/state/light/private.h"

typedef Ledgermq__Command__LiteSubscribe subscribe_command;

/* The subscriptions to one lite topic. */
struct lite_audience {
    LIST_HEAD(, lite_subscription) subscriptions;
    UT_hash_handle hh;
    char key[]; /* the parent's uid, the name and a NUL */
};

static struct lite_audience *find_audience(const struct state *s, struct light_name name)
{
    if (name.name.len == 0 || name.name.len > LITE_TOPIC_MAX)
        return NULL;
    uint8_t key[4 + LITE_TOPIC_MAX];
    put_le32(key, name.topic_uid);
    memcpy(key + 4, name.name.p, name.name.len);
    struct lite_audience *a;
    HASH_FIND(hh, s->light.audiences, key, 4 + name.name.len, a);
    return a;
}

struct lite_subscription *lite_subscribers(const struct state *s, struct light_name name)
{
    struct lite_audience *a = find_audience(s, name);
    return a ? LIST_FIRST(&a->subscriptions) : NULL;
}

struct lite_client *lite_client_find(const struct light_group *g, struct str client)
{
    struct lite_client *c = NULL;
    if (g && client.len > 0)
        HASH_FIND(hh, g->clients, client.p, client.len, c);
    return c;
}

struct lite_subscription *lite_subscription_find(const struct state *s, const struct lite_client *c,
                                                 struct str name)
{
    struct lite_subscription *sub =
        c ? lite_subscribers(s, (struct light_name){c->group->topic_uid, name}) : NULL;
    while (sub && sub->client != c)
        sub = LIST_NEXT(sub, of_topic);
    return sub;
}

/* ---- in memory ---- */

static struct lite_client *add_client(struct light_group *g, uint64_t id, struct str name)
{
    struct lite_client *c = mem_new(1, sizeof *c + name.len + 1);
    c->id = id;
    c->group = g;
    memcpy(c->name, name.p, name.len);
    HASH_ADD_KEYPTR(hh, g->clients, c->name, name.len, c);
    return c;
}

static void add_subscription(struct state *s, struct lite_client *c, struct str name)
{
    struct lite_audience *a = find_audience(s, (struct light_name){c->group->topic_uid, name});
    if (!a) {
        a = mem_new(1, sizeof *a + 4 + name.len + 1);
        put_le32(a->key, c->group->topic_uid);
        memcpy(a->key + 4, name.p, name.len);
        HASH_ADD_KEYPTR(hh, s->light.audiences, a->key, 4 + name.len, a);
    }
    struct lite_subscription *sub = mem_new(1, sizeof *sub);
    *sub = (struct lite_subscription){.client = c, .audience = a, .name = a->key + 4};
    LIST_INSERT_HEAD(&a->subscriptions, sub, of_topic);
    LIST_INSERT_HEAD(&c->subscriptions, sub, of_client);
    c->count++;
    s->light.counts.subscriptions++;
}

/* With an empty name it is the key of the client itself. */
static struct key subscription_key(const struct lite_client *c, struct str name)
{
    struct key key = key_of_due(SUBSCRIPTION_LETTER, c->group->id, c->id);
    if (name.len > 0)
        memcpy(key.bytes + key.len, name.p, name.len);
    key.len += (uint32_t)name.len;
    return key;
}

/* In these three functions `delta` is NULL if the checkpoint is to keep the records. */
static void remove_subscription(struct state *s, struct lite_subscription *sub, struct delta *delta)
{
    struct key key = subscription_key(sub->client, str_of(sub->name));
    if (delta)
        delta_delete(delta, &key);
    LIST_REMOVE(sub, of_topic);
    LIST_REMOVE(sub, of_client);
    if (LIST_EMPTY(&sub->audience->subscriptions)) {
        ENSURE(s->light.audiences);
        HASH_DEL(s->light.audiences, sub->audience);
        free(sub->audience);
    }
    sub->client->count--;
    s->light.counts.subscriptions--;
    free(sub);
}

static void remove_client(struct state *s, struct lite_client *c, struct delta *delta)
{
    for (struct lite_subscription *sub = LIST_FIRST(&c->subscriptions), *next; sub; sub = next) {
        next = LIST_NEXT(sub, of_client);
        remove_subscription(s, sub, delta);
    }
    struct key key = subscription_key(c, STR(""));
    if (delta)
        delta_delete(delta, &key);
    HASH_DEL(c->group->clients, c);
    free(c);
}

static void remove_clients(struct state *s, struct light_group *g, struct delta *delta)
{
    struct lite_client *c, *next;
    HASH_ITER(hh, g->clients, c, next)
        remove_client(s, c, delta);
}

/* ---- LITE_SUBSCRIBE ---- */

static void notify_displaced(const struct state *s, const struct lite_client *c, struct str name)
{
    const struct light_watcher *w = &s->light.watcher;
    if (w->on_displaced)
        w->on_displaced(w->arg, c, name);
}

static void rewind_to_start(struct state *s, const struct entry *e, const struct light_group *g,
                            struct str name)
{
    Ledgermq__Command__LightSeek start = LEDGERMQ__COMMAND__LIGHT_SEEK__INIT;
    start.origin = LIGHT_AT_OFFSET;
    cursor_seek(s, e, light_find(s, (struct light_name){g->topic_uid, name}), g, &start);
}

/* Makes `c` the only client of its group that may have the lite topic. Returns false if another one keeps it. */
static bool claim(struct state *s, const struct entry *e, const subscribe_command *cmd, struct lite_client *c,
                  struct str name)
{
    struct light_name topic = {c->group->topic_uid, name};
    for (struct lite_subscription *sub = lite_subscribers(s, topic), *next; sub; sub = next) {
        next = LIST_NEXT(sub, of_topic);
        struct lite_client *holder = sub->client;
        if (holder == c || holder->group != c->group)
            continue;
        notify_displaced(s, cmd->takes_over ? holder : c, name);
        if (!cmd->takes_over)
            return false;
        remove_subscription(s, sub, &s->delta);
        if (holder->count == 0)
            remove_client(s, holder, &s->delta);
        if (cmd->rewinds_taken)
            rewind_to_start(s, e, c->group, name);
    }
    return true;
}

static void subscribe(struct state *s, const struct entry *e, const subscribe_command *cmd,
                      struct lite_client *c, struct str name)
{
    if (cmd->exclusive && !claim(s, e, cmd, c, name))
        return;
    if (!lite_subscription_find(s, c, name)) {
        add_subscription(s, c, name);
        struct key key = subscription_key(c, name);
        delta_put(&s->delta, &key, "", 0);
    }
    struct light_name topic = {c->group->topic_uid, name};
    cursor_seek(s, e, light_find(s, topic), c->group, cmd->seek);
    light_notify(s, topic, str_of(c->group->name));
}

/* Returns false if the entry was refused. `c` may be NULL. */
static bool is_within_quotas(struct state *s, const subscribe_command *cmd, const struct lite_client *c)
{
    int64_t growth = 0;
    for (size_t i = 0; i < cmd->n_add; i++) {
        if (!lite_topic_name_ok(str_of(cmd->add[i]))) {
            refuse(s, RC_INVALID_PARAMETER, LITE_TOPIC_RULE);
            return false;
        }
        growth += lite_subscription_find(s, c, str_of(cmd->add[i])) ? 0 : 1;
    }
    for (size_t i = 0; i < cmd->n_remove; i++)
        growth -= lite_subscription_find(s, c, str_of(cmd->remove[i])) ? 1 : 0;
    if (growth > 0 && growth + (c ? c->count : 0) > cmd->quota)
        refuse(s, RC_LITE_SUBSCRIPTION_QUOTA_EXCEEDED,
               "a client of group %s may subscribe to %u lite topics (" ATTR_LITE_QUOTA ")", cmd->group,
               cmd->quota);
    else if (growth + s->light.counts.subscriptions > LITE_SUBSCRIPTIONS_MAX)
        refuse(s, RC_LITE_SUBSCRIPTION_QUOTA_EXCEEDED, "a broker group takes %u lite subscriptions",
               LITE_SUBSCRIPTIONS_MAX);
    return s->result.code == 0;
}

static void apply_subscribe(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const subscribe_command *cmd = (const subscribe_command *)msg;
    struct str client = str_of(cmd->client);
    if (cmd->topic_uid == 0 || client.len == 0 || client.len > CLIENT_ID_MAX) {
        refuse(s, RC_INVALID_PARAMETER, "a lite subscription needs a parent topic and a client id");
        return;
    }
    struct light_group *g = light_group_get(s, e, cmd->topic_uid, str_of(cmd->group));
    struct lite_client *c = lite_client_find(g, client);
    if (!g || !is_within_quotas(s, cmd, c))
        return;
    if (!c) {
        c = add_client(g, e->index, client);
        struct key key = subscription_key(c, STR(""));
        delta_put(&s->delta, &key, client.p, client.len);
    }
    for (size_t i = 0; i < cmd->n_remove; i++) {
        struct lite_subscription *sub = lite_subscription_find(s, c, str_of(cmd->remove[i]));
        if (!sub)
            continue;
        remove_subscription(s, sub, &s->delta);
        if (cmd->rewinds_removed)
            rewind_to_start(s, e, g, str_of(cmd->remove[i]));
    }
    for (size_t i = 0; i < cmd->n_add; i++)
        subscribe(s, e, cmd, c, str_of(cmd->add[i]));
    if (cmd->removes_all || c->count == 0)
        remove_client(s, c, &s->delta);
}

/* ---- the table ---- */

static void delete_group(struct state *s, struct light_group *g)
{
    remove_clients(s, g, &s->delta);
    struct key key = key_of_position(SUBSCRIPTION_LETTER, g->id);
    delta_delete(&s->delta, &key);
    light_group_free(s, g);
}

static void drop_topic(struct state *s, struct topic_rec *t)
{
    struct light_group *g, *next;
    HASH_ITER(hh, s->light.groups, g, next) {
        if (g->topic_uid == t->t.uid)
            delete_group(s, g);
    }
}

static void drop_group(struct state *s, struct str group, bool clean_offsets)
{
    struct light_group *g, *next;
    HASH_ITER(hh, s->light.groups, g, next) {
        if (!str_is(group, g->name))
            continue;
        struct light_name all = {g->topic_uid, STR("")};
        if (clean_offsets)
            delete_group(s, g);
        else
            remove_clients(s, g, &s->delta);
        light_notify(s, all, group);
    }
}

static int load_group(struct state *s, uint64_t id, struct rd *value)
{
    uint32_t topic_uid = rd_le32(value);
    uint64_t reset_index = rd_le64(value), reset_ms = rd_le64(value), reset_position = rd_le64(value);
    struct str name = rd_str(value, rd_left(value));
    if (!(group_name_ok(name) || light_group_is_known(s, topic_uid, name)) ||
        (topic_uid != 0 && !topics_find_uid(s, topic_uid)))
        return ERR_DAMAGED;
    struct light_group *g = light_group_add(s, id, topic_uid, name);
    g->reset_index = reset_index;
    g->reset_ms = reset_ms;
    g->reset_position = reset_position;
    return 0;
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    uint64_t group_id = rd_be64(key);
    if (rd_left(key) == 0)
        return key->bad ? ERR_DAMAGED : load_group(s, group_id, value);
    struct light_group *g = light_group_by_id(s, group_id);
    uint64_t client_id = rd_be64(key);
    struct str name = rd_str(key, rd_left(key)), client = rd_str(value, rd_left(value));
    struct lite_client *c = s->light.loading.client;
    if (!g || key->bad)
        return ERR_DAMAGED;
    if (name.len == 0 && client.len > 0 && client.len <= CLIENT_ID_MAX)
        s->light.loading.client = add_client(g, client_id, client);
    else if (c && c->id == client_id && lite_topic_name_ok(name))
        add_subscription(s, c, name);
    else
        return ERR_DAMAGED;
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    for (const struct light_group *g = s->light.groups; g; g = g->hh.next) {
        const uint64_t fields[] = {g->id, g->topic_uid, g->reset_index, g->reset_ms, g->reset_position};
        uint64_t of_group =
            digest_bytes(digest_bytes(DIGEST_SEED, fields, sizeof fields), g->name, strlen(g->name));
        sum += of_group;
        for (const struct lite_client *c = g->clients; c; c = c->hh.next) {
            uint64_t of_client = digest_bytes(digest_u64(of_group, c->id), c->name, strlen(c->name));
            const struct lite_subscription *sub;
            LIST_FOREACH(sub, &c->subscriptions, of_client)
                sum += digest_bytes(of_client, sub->name, strlen(sub->name));
        }
    }
    return sum;
}

static void release(struct state *s)
{
    struct light_group *g, *next;
    HASH_ITER(hh, s->light.groups, g, next) {
        remove_clients(s, g, NULL);
        light_group_free(s, g);
    }
}

const struct table lite_subscriptions_table = {
    .letter = SUBSCRIPTION_LETTER,
    .name = "lite subscriptions",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_LITE_SUBSCRIBE, LEVEL_POP, COMMAND(lite_subscribe), false, apply_subscribe}},
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
    .drop_group = drop_group,
};
