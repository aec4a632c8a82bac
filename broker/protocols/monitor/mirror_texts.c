/* mirror_texts.c - see mirror_texts.h. */
#include "broker/protocols/monitor/mirror_texts.h"

#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/forms.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/json/json_put.h"

/* {"name":{ */
static void begin_table(struct jw *w, const char *name)
{
    jw_object(w);
    jw_put_object(w, name);
}

static void end_table(struct jw *w)
{
    jw_end_object(w);
    jw_end_object(w);
}

/* ---- topics.json ---- */

static uint64_t topics_edition(const struct front *f)
{
    return state_topics_version(f->state).counter;
}

static void topics_begin(struct mirror_text *t)
{
    front_topic_table_begin(&t->w, state_topics_version(t->f->state));
}

static bool topics_next(struct mirror_text *t)
{
    const struct topic *topic = state_topic_after(t->f->state, str_of(t->last));
    if (!topic) {
        front_topic_table_end(&t->w);
        return false;
    }
    strcpy(t->last, topic->name);
    front_topic_table_row(&t->w, topic, OWN_PERMISSION);
    return true;
}

/* ---- subscriptionGroup.json ---- */

static uint64_t groups_edition(const struct front *f)
{
    return state_groups_version(f->state).counter;
}

static void groups_begin(struct mirror_text *t)
{
    jw_object(&t->w);
    jw_key(&t->w, "dataVersion");
    front_data_version_json(&t->w, state_groups_version(t->f->state));
    jw_key(&t->w, "forbiddenTable");
    front_bans_json(&t->w, t->f->state);
    jw_put_object(&t->w, "subscriptionGroupTable");
}

static bool groups_next(struct mirror_text *t)
{
    const struct group *g = state_group_after(t->f->state, str_of(t->last));
    if (!g) {
        end_table(&t->w);
        return false;
    }
    strcpy(t->last, g->name);
    jw_key(&t->w, g->name);
    jw_raw(&t->w, str_of(g->config_json));
    return true;
}

/* ---- consumerOffset.json ---- */

static uint64_t offsets_edition(const struct front *f)
{
    return state_offsets_edition(f->state);
}

static void offsets_begin(struct mirror_text *t)
{
    t->offsets = (struct offset_table){.w = &t->w, .walk = &t->walk, .quoted = true};
    offset_table_begin(&t->offsets, t->f->state);
}

static bool offsets_next(struct mirror_text *t)
{
    return offset_table_next(&t->offsets);
}

/* ---- delayOffset.json ---- */

static uint64_t delays_edition(const struct front *f)
{
    uint64_t sum = 0;
    for (uint32_t level = 1; level <= PARKING_LEVELS_MAX; level++)
        sum += front_delay_offset(f, level);
    return sum;
}

static void delays_begin(struct mirror_text *t)
{
    begin_table(&t->w, "offsetTable");
}

static bool delays_next(struct mirror_text *t)
{
    front_delay_offset_members(&t->w, t->f);
    end_table(&t->w);
    return false;
}

/* ---- consumerFilter.json ---- */

/* The file goes by topic and clients.c by group. So the names are collected first. */
struct filtered_topic {
    char name[TOPIC_NAME_MAX + 1];
    char (*groups)[GROUP_NAME_MAX + 1];
    uint32_t count, cap, written;
    UT_hash_handle hh;
};

static uint64_t filters_edition(const struct front *f)
{
    return clients_filters_edition(f->clients);
}

static void filters_begin(struct mirror_text *t)
{
    clients_walk_groups(t->f->clients, CLIENT_CONSUMER, &t->walk);
    begin_table(&t->w, "filterDataByTopic");
}

static void collect_filters(struct mirror_text *t, const struct client_group *g)
{
    struct walk walk;
    clients_walk_subscriptions(t->f->clients, g, &walk);
    for (const struct subscription *s; (s = walk_next(&walk));) {
        if (strcmp(s->type, "SQL92") != 0)
            continue;
        struct filtered_topic *topic;
        HASH_FIND_STR(t->filtered, s->topic, topic);
        if (!topic) {
            topic = mem_new(1, sizeof *topic);
            strcpy(topic->name, s->topic);
            HASH_ADD_STR(t->filtered, name, topic);
        }
        topic->groups = mem_grow(topic->groups, topic->count, &topic->cap, sizeof *topic->groups);
        strcpy(topic->groups[topic->count++], g->name);
    }
    walk_end(&walk);
}

static void write_filter(struct mirror_text *t, const char *topic, const char *group)
{
    const struct client_group *g = clients_group(t->f->clients, CLIENT_CONSUMER, str_of(group));
    const struct subscription *s = g ? clients_subscription(g, str_of(topic)) : NULL;
    if (!s)
        return;
    jw_put_object(&t->w, group);
    jw_put_cstr(&t->w, "consumerGroup", group);
    jw_put_cstr(&t->w, "expression", s->expression);
    jw_put_cstr(&t->w, "expressionType", s->type);
    jw_put_cstr(&t->w, "topic", topic);
    jw_end_object(&t->w);
}

static void drop_first_topic(struct mirror_text *t)
{
    struct filtered_topic *topic = t->filtered;
    HASH_DEL(t->filtered, topic);
    free(topic->groups);
    free(topic);
}

static bool filters_next(struct mirror_text *t)
{
    const struct client_group *g = walk_next(&t->walk);
    if (g) {
        collect_filters(t, g);
        return true;
    }
    struct filtered_topic *topic = t->filtered;
    if (!topic) {
        end_table(&t->w);
        return false;
    }
    if (topic->written == 0) {
        jw_key(&t->w, topic->name);
        begin_table(&t->w, "groupFilterData");
    }
    write_filter(t, topic->name, topic->groups[topic->written++]);
    if (topic->written == topic->count) {
        jw_end_object(&t->w);
        jw_put_cstr(&t->w, "topic", topic->name);
        jw_end_object(&t->w);
        drop_first_topic(t);
    }
    return true;
}

/* ---- all ---- */

const struct mirror_file mirror_files[MIRROR_FILES] = {
    {"topics.json", topics_edition, topics_begin, topics_next},
    {"subscriptionGroup.json", groups_edition, groups_begin, groups_next},
    {"consumerOffset.json", offsets_edition, offsets_begin, offsets_next},
    {"delayOffset.json", delays_edition, delays_begin, delays_next},
    {"consumerFilter.json", filters_edition, filters_begin, filters_next},
};

void mirror_text_release(struct mirror_text *t)
{
    if (t->walk.behind)
        walk_end(&t->walk);
    while (t->filtered)
        drop_first_topic(t);
    *t = (struct mirror_text){0};
}
