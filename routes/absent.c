/* absent.c - see absent.h. */
#include "routes/absent.h"

#include "common/base/mem.h"
#include "common/json/json_put.h"

struct absentee {
    char *broker, *cluster, *leader;
    bool was_writable;
    uint64_t since_ms, cluster_id;
    struct bld topics;      /* each ends with a NUL */
    uint32_t *write_queues; /* for each of these topics */
    uint32_t topic_count, topic_cap;
};

struct absent {
    struct absentee groups[ABSENT_GROUPS_MAX]; /* the oldest first */
    uint32_t count;
    uint64_t now_ms;
};

static void drop(struct absent *a, uint32_t at)
{
    struct absentee *g = &a->groups[at];
    free(g->broker);
    free(g->cluster);
    free(g->leader);
    bld_drop(&g->topics);
    free(g->write_queues);
    a->count--;
    memmove(g, g + 1, (a->count - at) * sizeof *g);
}

struct absent *absent_new(void)
{
    return mem_new(1, sizeof(struct absent));
}

void absent_free(struct absent *a)
{
    while (a->count > 0)
        drop(a, 0);
    free(a);
}

void absent_add(struct absent *a, const char *broker, const char *cluster, const char *leader)
{
    if (a->count == ABSENT_GROUPS_MAX)
        drop(a, 0);
    a->groups[a->count++] = (struct absentee){.broker = mem_copy(broker, strlen(broker)),
                                              .cluster = mem_copy(cluster, strlen(cluster)),
                                              .leader = mem_copy(leader, strlen(leader)),
                                              .since_ms = a->now_ms,
                                              .topics = bld_of(ABSENT_TOPICS_BYTES)};
}

void absent_add_topic(struct absent *a, const char *topic, uint32_t write_queues)
{
    struct absentee *g = &a->groups[a->count - 1];
    bld_bytes(&g->topics, topic, strlen(topic) + 1);
    if (g->topics.full)
        return;
    g->write_queues = mem_grow(g->write_queues, g->topic_count, &g->topic_cap, sizeof *g->write_queues);
    g->write_queues[g->topic_count++] = write_queues;
}

void absent_set_writable(struct absent *a, bool was_writable)
{
    a->groups[a->count - 1].was_writable = was_writable;
}

bool absent_took_sends(const struct absent *a, const char *broker)
{
    for (const struct absentee *g = a->groups; g < a->groups + a->count; g++)
        if (strcmp(g->broker, broker) == 0)
            return g->was_writable;
    return true;
}

void absent_set_cluster_id(struct absent *a, uint64_t cluster_id)
{
    a->groups[a->count - 1].cluster_id = cluster_id;
}

uint64_t absent_cluster_id(const struct absent *a, struct str cluster, uint64_t preferred)
{
    uint64_t id = 0;
    for (const struct absentee *g = a->groups; g < a->groups + a->count && id != preferred; g++)
        if (g->cluster_id != 0 && str_is(cluster, g->cluster))
            id = g->cluster_id;
    return id;
}

bool absent_has(const struct absent *a, struct str broker)
{
    for (uint32_t i = 0; i < a->count; i++)
        if (str_is(broker, a->groups[i].broker))
            return true;
    return false;
}

bool absent_forget(struct absent *a, struct str broker)
{
    for (uint32_t i = 0; i < a->count; i++) {
        if (str_is(broker, a->groups[i].broker)) {
            drop(a, i);
            return true;
        }
    }
    return false;
}

void absent_expire(struct absent *a, uint64_t now_ms)
{
    if (now_ms > a->now_ms)
        a->now_ms = now_ms;
    while (a->count > 0 && now_ms >= a->groups[0].since_ms + ABSENT_KEEP_MS)
        drop(a, 0);
}

/* Returns the topic's number of write queues, or NULL if the topic is not noted. */
static uint32_t *find_topic(const struct absentee *g, struct str topic)
{
    const struct buf *names = g->topics.b;
    for (size_t at = 0, i = 0; names && i < g->topic_count; i++) {
        struct str name = str_of((const char *)names->data + at);
        if (str_eq(name, topic))
            return &g->write_queues[i];
        at += name.len + 1;
    }
    return NULL;
}

static bool may_have(const struct absentee *g, struct str topic)
{
    return topic.len == 0 || g->topics.full || find_topic(g, topic);
}

uint32_t absent_write_queues(const struct absent *a, const char *broker, struct str topic)
{
    for (const struct absentee *g = a->groups; g < a->groups + a->count; g++) {
        const uint32_t *count = strcmp(g->broker, broker) == 0 ? find_topic(g, topic) : NULL;
        if (count)
            return *count;
    }
    return 0;
}

void absent_forget_queues(struct absent *a, struct str topic, struct str cluster)
{
    for (const struct absentee *g = a->groups; g < a->groups + a->count; g++) {
        uint32_t *count = cluster.len == 0 || str_is(cluster, g->cluster) ? find_topic(g, topic) : NULL;
        if (count)
            *count = 0;
    }
}

static bool has_member(const struct absent_members *list, const char *broker)
{
    for (uint32_t i = 0; list && i < list->count; i++)
        if (strcmp(list->at[i].broker, broker) == 0)
            return true;
    return false;
}

void absent_members_add(struct absent_members *list, const struct absent_member *member)
{
    if (has_member(list, member->broker))
        return;
    list->at = mem_grow(list->at, list->count, &list->cap, sizeof *member);
    list->at[list->count++] = *member;
}

void absent_member_json(struct jw *w, const struct absent_member *member, const char *leader)
{
    jw_object(w);
    jw_put_cstr(w, "brokerName", member->broker);
    jw_put_cstr(w, "cluster", member->cluster);
    jw_put_cstr(w, "lastLeader", leader);
    jw_put_u64(w, "absentMillis", member->absent_ms);
    jw_end_object(w);
}

void absent_json(const struct absent *a, const struct absent_members *members, struct str topic,
                 struct str cluster, struct bld *out)
{
    struct jw w = jw_of(out);
    jw_array(&w);
    for (const struct absentee *g = a->groups; g < a->groups + a->count; g++) {
        struct absent_member m = {
            .broker = g->broker, .cluster = g->cluster, .absent_ms = a->now_ms - g->since_ms};
        if ((cluster.len == 0 || str_is(cluster, g->cluster)) &&
            (has_member(members, g->broker) || may_have(g, topic)))
            absent_member_json(&w, &m, g->leader);
    }
    for (uint32_t i = 0; members && i < members->count; i++) {
        const struct absent_member *m = &members->at[i];
        if ((cluster.len == 0 || str_is(cluster, m->cluster)) && !absent_has(a, str_of(m->broker)))
            absent_member_json(&w, m, "");
    }
    jw_end_array(&w);
}
