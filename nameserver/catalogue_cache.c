/* catalogue_cache.c - checks a batch of the catalogue, and then stores its members and topics. */
#include "nameserver/catalogue_cache.h"

#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/json/json.h"

struct cached_topic {
    UT_hash_handle hh;
    struct cached_topic *next; /* in its shard */
    char *name;
    uint32_t count;
    struct holder {
        uint32_t member, ordered_queues;
    } holders[];
};

struct cached_member *catalogue_cache_member(const struct catalogue_cache *cache, struct str name)
{
    for (uint32_t i = 0; i < cache->member_count; i++)
        if (str_is(name, cache->members[i].name))
            return &cache->members[i];
    return NULL;
}

bool catalogue_cache_holds(const struct catalogue_cache *cache, const struct cached_member *member,
                           struct str topic, uint32_t *ordered_queues)
{
    struct cached_topic *t;
    HASH_FIND(hh, cache->topics, topic.p, topic.len, t);
    for (uint32_t i = 0; t && i < t->count; i++)
        if (&cache->members[t->holders[i].member] == member) {
            *ordered_queues = t->holders[i].ordered_queues;
            return true;
        }
    return false;
}

bool catalogue_cache_may_hold(const struct catalogue_cache *cache, const struct cached_member *member,
                              struct str topic)
{
    struct cached_topic *t = NULL;
    uint32_t ordered_queues;
    if (topic.len > 0)
        HASH_FIND(hh, cache->topics, topic.p, topic.len, t);
    return !t || t->count == 0 || catalogue_cache_holds(cache, member, topic, &ordered_queues);
}

/* ---- checking ---- */

static bool is_object(const struct json *node)
{
    return node && node->type == JSON_OBJECT;
}

static int check_members(const struct catalogue_cache *cache, const struct json *members, struct err *err)
{
    uint32_t count = cache->member_count;
    for (const struct json *m = members->first; m; m = m->next) {
        if (!routes_name_ok(m->key))
            return err_set(err, ERR_MALFORMED, "a member's name cannot stand in a route");
        count += !catalogue_cache_member(cache, m->key);
    }
    if (count > ROUTES_BROKERS_MAX || json_count(members) > ROUTES_BROKERS_MAX)
        return err_set(err, ERR_TOO_LARGE, "more than %u members", ROUTES_BROKERS_MAX);
    return 0;
}

static int check_shard(const struct json *shard, struct err *err)
{
    int64_t id;
    if (!is_object(shard) || !str_to_i64(shard->key, &id) || id < 0 || id >= CATALOGUE_FEED_SHARDS)
        return err_set(err, ERR_MALFORMED, "a shard must be an object, with an id below %u",
                       CATALOGUE_FEED_SHARDS);
    for (const struct json *t = shard->first; t; t = t->next) {
        if (!is_object(t) || t->key.len == 0 || t->key.len > ROUTES_TOPIC_MAX)
            return err_set(err, ERR_MALFORMED, "a topic must be an object, with a name of 1 to %u bytes",
                           ROUTES_TOPIC_MAX);
        for (const struct json *h = t->first; h; h = h->next)
            if (json_i64(h, -1) < 0 || json_i64(h, -1) > INT32_MAX)
                return err_set(err, ERR_MALFORMED, "a number of queues is out of range");
    }
    return 0;
}

static int check_batch(const struct catalogue_cache *cache, const struct json *batch, struct err *err)
{
    if (!is_object(json_get(batch, "members")) || !is_object(json_get(batch, "shards")))
        return err_set(err, ERR_MALFORMED, "members and shards must be objects");
    int rc = check_members(cache, json_get(batch, "members"), err);
    uint64_t topics = HASH_COUNT(cache->topics);
    for (const struct json *shard = json_first(batch, "shards"); shard && rc == 0; shard = shard->next) {
        rc = check_shard(shard, err);
        topics += json_count(shard);
    }
    if (rc == 0 && topics > ROUTES_TOPICS_MAX)
        return err_set(err, ERR_TOO_LARGE, "more than %u topics", ROUTES_TOPICS_MAX);
    return rc;
}

/* ---- storing ---- */

static void put_members(struct catalogue_cache *cache, const struct json *batch, struct absent *absent,
                        uint64_t now_ms)
{
    const struct json *members = json_get(batch, "members"), *zones = json_get(batch, "zones");
    for (const struct json *m = members->first; m; m = m->next) {
        if (catalogue_cache_member(cache, m->key))
            continue;
        struct cached_member member = {.seen_ms = now_ms};
        ENSURE(str_copy(m->key, member.name, sizeof member.name));
        cache->members = mem_grow(cache->members, cache->member_count, &cache->member_cap, sizeof member);
        cache->members[cache->member_count++] = member;
    }
    for (uint32_t i = 0; i < cache->member_count; i++) {
        struct cached_member *member = &cache->members[i];
        const struct json *phase = json_get(members, member->name);
        /* NOLINTNEXTLINE(clang-analyzer-core.uninitialized.Branch): realloc keeps the earlier members. */
        if (member->is_listed && !phase)
            (void)absent_forget(absent, str_of(member->name));
        member->is_listed = phase != NULL;
        member->phase = retirement_phase_named(json_str(phase));
        (void)str_copy(json_get_str(zones, member->name), member->zone, sizeof member->zone);
    }
}

static void clear_shard(struct catalogue_cache *cache, uint32_t id)
{
    for (struct cached_topic *t; (t = cache->shards[id]);) {
        cache->shards[id] = t->next;
        ENSURE(cache->topics);
        HASH_DEL(cache->topics, t);
        free(t->name);
        free(t);
    }
}

static void add_topic(struct catalogue_cache *cache, uint32_t shard, const struct json *topic)
{
    struct cached_topic *t = mem_new(1, sizeof *t + json_count(topic) * sizeof t->holders[0]);
    for (const struct json *h = topic->first; h; h = h->next) {
        const struct cached_member *member = catalogue_cache_member(cache, h->key);
        if (member)
            t->holders[t->count++] =
                (struct holder){(uint32_t)(member - cache->members), (uint32_t)json_i64(h, 0)};
    }
    t->name = mem_copy(topic->key.p, topic->key.len);
    t->next = cache->shards[shard];
    cache->shards[shard] = t;
    HASH_ADD_KEYPTR(hh, cache->topics, t->name, topic->key.len, t);
}

int catalogue_cache_update(struct catalogue_cache *cache, const struct json *batch, struct absent *absent,
                           uint64_t now_ms, struct err *err)
{
    int rc = check_batch(cache, batch, err);
    if (rc != 0)
        return rc;
    put_members(cache, batch, absent, now_ms);
    for (const struct json *shard = json_first(batch, "shards"); shard; shard = shard->next) {
        int64_t id;
        ENSURE(str_to_i64(shard->key, &id));
        clear_shard(cache, (uint32_t)id);
        for (const struct json *topic = shard->first; topic; topic = topic->next)
            add_topic(cache, (uint32_t)id, topic);
    }
    return 0;
}

void catalogue_cache_release(struct catalogue_cache *cache)
{
    for (uint32_t id = 0; id < CATALOGUE_FEED_SHARDS; id++)
        clear_shard(cache, id);
    free(cache->members);
}
