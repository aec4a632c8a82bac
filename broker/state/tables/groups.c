/*
 * groups.c - the table of subscription groups.
 *
 * A group's configuration is kept as the JSON text that came, so that fields which this version does not know survive.
 * The few fields that the broker acts on are read out of it.
 */
#include "broker/state/base/orderly.h"
#include "broker/state/internal.h"
#include "common/base/table_sparse.h"
#include "common/json/json.h"
#include "common/model/model.h"
#include "common/protocol/catalogue.h"

#define CONFIG_NODES_MAX 10000u

struct group_rec {
    struct group g; /* first: the public view */
    UT_hash_handle hh;
};

static struct group_rec *groups_find(const struct state *s, struct str name)
{
    struct group_rec *g = NULL;
    if (name.len > 0)
        HASH_FIND(hh, s->groups, name.p, name.len, g);
    return g;
}

/* Keep the text, and read out of it what the broker acts on. Defaults are those of SubscriptionGroupConfig.java, also
 * for a text that cannot be read: apply must not refuse by the taste of a JSON reader, which may differ between
 * versions of this program. The front has looked at the text before. */
static void config_set(struct group *g, struct str text)
{
    struct json_doc *doc = NULL;
    const struct json *root = json_parse(text, CONFIG_NODES_MAX, &doc, NULL) == 0 ? json_root(doc) : NULL;
    g->consume_enable = model_get_bool(root, ROW_CONSUME);
    g->consume_broadcast_enable = model_get_bool(root, ROW_BROADCAST);
    g->notify_ids_changed = model_get_bool(root, ROW_NOTIFY_MEMBERS);
    g->retry_queues = (int32_t)model_get_i64(root, ROW_RETRY_QUEUES);
    g->retry_max_times = (int32_t)model_get_i64(root, ROW_RETRIES);
    g->broker_when_slow = (uint32_t)model_get_i64(root, ROW_BROKER_WHEN_SLOW);
    json_free(doc);
    free(g->config_json);
    g->config_json = mem_new(text.len + 1, 1);
    if (text.len > 0)
        memcpy(g->config_json, text.p, text.len);
}

static struct group_rec *group_add(struct state *s, struct str name)
{
    struct group_rec *g = mem_new(1, sizeof *g);
    memcpy(g->g.name, name.p, name.len);
    HASH_ADD_KEYPTR(hh, s->groups, g->g.name, name.len, g);
    sorted_add(&s->group_names, g->g.name);
    s->group_count++;
    return g;
}

static void group_free(struct state *s, struct group_rec *g)
{
    HASH_DELETE(hh, s->groups, g);
    free(g->g.config_json);
    free(g);
}

/* For the statistics its topics change with it: the queues of a paused group do not count as stuck. */
static void note_in_traffic(struct state *s, struct str group)
{
    traffic_note_group(s, group);
    struct walk walk;
    state_walk_progress_of_group(s, group, &walk);
    for (const struct progress *p; (p = walk_next(&walk));)
        traffic_note(s, topics_find_uid(s, p->topic->uid), NULL);
    walk_end(&walk);
}

static void group_changed(struct state *s, const struct entry *e, struct str name)
{
    note_in_traffic(s, name);
    catalogue_note(s, OBJECT_GROUP, name);
    version_bump(s, &s->groups_version, e);
    s->changes.groups = true;
}

void groups_put(struct state *s, const struct entry *e, const Ledgermq__Command__GroupPut *put)
{
    struct str name = str_of(put->name), text = str_of(put->config_json);
    if (!group_name_ok(name)) {
        refuse(s, RC_INVALID_PARAMETER, "%s", GROUP_NAME_RULE);
        return;
    }
    struct group_rec *g = groups_find(s, name);
    s->result.repeated = g && put->create_only;
    if (s->result.repeated)
        return;
    if (text.len > s->limits->group_config_bytes) {
        refuse(s, RC_INVALID_PARAMETER, "group %s: more than %u bytes of configuration", put->name,
               s->limits->group_config_bytes);
    } else if (!g && s->group_count >= s->limits->groups) {
        refuse(s, RC_SYSTEM_ERROR, "group %s: there are %u groups, no more fit", put->name,
               s->limits->groups);
    } else {
        if (!g)
            g = group_add(s, name);
        config_set(&g->g, text);
        struct key key = key_named(groups_table.letter, name);
        delta_put(&s->delta, &key, text.p, text.len);
        group_changed(s, e, name);
        tables_put_group(s, name, put->create_only && e->kind == CMD_GROUP_PUT);
    }
}

static void apply_put(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    groups_put(s, e, (const Ledgermq__Command__GroupPut *)msg);
}

void groups_delete(struct state *s, const struct entry *e, const Ledgermq__Command__GroupDelete *del)
{
    struct str name = str_of(del->name);
    struct orderly_topics orderly = orderly_list_consumed(s);
    tables_drop_group(s, name, del->clean_offsets);
    orderly_publish(s, orderly, false);
    struct group_rec *g = groups_find(s, name);
    if (!g)
        return; /* no error: a client whose answer was lost asks again */
    struct key key = key_named(groups_table.letter, name);
    delta_delete(&s->delta, &key);
    sorted_remove(&s->group_names, g->g.name);
    s->group_count--;
    group_free(s, g);
    group_changed(s, e, name);
}

static void apply_delete(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    groups_delete(s, e, (const Ledgermq__Command__GroupDelete *)msg);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct str name = rd_str(key, rd_left(key));
    struct str text = rd_str(value, rd_left(value));
    if (!group_name_ok(name))
        return ERR_DAMAGED;
    config_set(&group_add(s, name)->g, text);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = s->group_count;
    for (const struct group_rec *g = s->groups; g; g = g->hh.next) {
        uint64_t h = digest_bytes(DIGEST_SEED, g->g.name, strlen(g->g.name));
        sum += digest_bytes(h, g->g.config_json, strlen(g->g.config_json));
    }
    return sum;
}

static void release(struct state *s)
{
    struct group_rec *g, *next;
    HASH_ITER(hh, s->groups, g, next)
        group_free(s, g);
    sorted_release(&s->group_names);
}

const struct table groups_table = {
    .letter = 'g',
    .name = "groups",
    .commands = {{CMD_GROUP_PUT, 1, COMMAND(group_put), false, apply_put},
                 {CMD_GROUP_DELETE, 1, COMMAND(group_delete), false, apply_delete}},
    .load = load,
    .digest = digest,
    .release = release,
};

/* ---- reading ---- */

const struct group *state_group(const struct state *s, struct str name)
{
    const struct group_rec *g = groups_find(s, name);
    return g ? &g->g : NULL;
}

_Static_assert(offsetof(struct group_rec, g.name) == 0,
               "sorted.h: the address of the name is that of the item");

uint32_t state_group_count(const struct state *s)
{
    return s->group_count;
}

const struct group *state_group_after(const struct state *s, struct str name)
{
    uint32_t i = sorted_behind(&s->group_names, name);
    return i < s->group_names.count ? (const struct group *)(void *)s->group_names.names[i] : NULL;
}

const char *state_group_name_at(const struct state *s, uint32_t place)
{
    ENSURE(place < s->group_names.count);
    return s->group_names.names[place];
}

uint32_t state_group_place_after(const struct state *s, struct str name)
{
    return sorted_behind(&s->group_names, name);
}
