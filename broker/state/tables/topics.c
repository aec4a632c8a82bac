/*
 * topics.c - the topic table: validation, create, change, delete.
 *
 * Everything that belongs to a topic (queues, offsets, locks) is stored under its uid, a number that is never used
 * twice. So nothing of a deleted topic can turn up in one that is created later under the same name.
 */
#include "broker/state/tables/topics.h"

#include <sys/param.h>

#include "broker/state/base/orderly.h"
#include "broker/state/internal.h"
#include "common/json/json.h"
#include "common/model/model.h"
#include "common/protocol/attribute_names.h"
#include "common/protocol/catalogue.h"
#include "common/protocol/retirement.h"
#include "common/protocol/topic_config.h"

#define ATTRIBUTE_NODES_MAX 10000u

static void topic_link(struct state *s, struct topic_rec *t)
{
    topic_index_add(&s->topics_by_name, t);
    HASH_ADD(by_uid, s->topics_by_uid, t.uid, sizeof t->t.uid, t);
    sorted_add(&s->topic_names, t->t.name);
    s->topic_count++;
}

static void topic_unlink(struct state *s, struct topic_rec *t)
{
    orderly_untrack(s, t);
    topic_index_remove(&s->topics_by_name, t);
    HASH_DELETE(by_uid, s->topics_by_uid, t);
    sorted_release(&t->bans);
    sorted_release(&t->modes);
    s->topic_count--;
    s->queue_count -= t->t.queue_count;
    sorted_remove(&s->topic_names, t->t.name);
}

/* Queues are only added. When a topic gets fewer read queues, the messages in the others stay, and can be read again
 * after it got more. */
static void topic_widen(struct state *s, struct topic_rec *t, uint32_t count)
{
    if (count <= t->t.queue_count)
        return;
    struct queue *wider = mem_new(count, sizeof *wider);
    if (t->t.queue_count > 0)
        memcpy(wider, t->queues, t->t.queue_count * sizeof *wider);
    free(t->queues);
    t->queues = wider;
    s->queue_count += count - t->t.queue_count;
    t->t.queue_count = count;
}

int32_t topic_trace_percent(struct str value)
{
    int64_t percent;
    if (value.len > 1 && value.p[value.len - 1] == '%' &&
        str_to_i64((struct str){value.p, value.len - 1}, &percent))
        return percent >= 0 && percent <= 100 ? (int32_t)percent : -1;
    return str_is(value, "true") ? 100 : str_is(value, "false") ? 0 : -1;
}

static void attributes_set(struct topic *t, struct str text)
{
    struct json_doc *doc;
    free(t->attributes);
    t->attributes = NULL;
    t->once = t->is_compacted = t->is_paused = false;
    t->reserve_minutes = RESERVE_DEFAULT;
    t->trace_percent = -1;
    t->durability = DURABILITY_UNSET;
    if (text.len == 0)
        return;
    t->attributes = mem_new(text.len + 1, 1);
    memcpy(t->attributes, text.p, text.len);
    if (json_parse(text, ATTRIBUTE_NODES_MAX, &doc, NULL) == 0) {
        t->once = model_get_bool(json_root(doc), ROW_DEDUPLICATE);
        t->durability = durability_named(json_get_str(json_root(doc), model_name(ROW_DURABILITY)));
        t->trace_percent = topic_trace_percent(json_get_str(json_root(doc), model_name(ROW_TRACE)));
        t->is_compacted = str_is(json_get_str(json_root(doc), ATTR_CLEANUP_POLICY), "COMPACTION");
        t->is_paused = json_get_str(json_root(doc), ATTR_PAUSED_FOR).len > 0;
        t->reserve_minutes =
            MAX(topic_reserve_minutes(json_get_str(json_root(doc), ATTR_RESERVE_TIME)), RESERVE_DEFAULT);
    }
    json_free(doc);
}

enum { FLAG_ORDER = 1, FLAG_KEEPS_PLACE = 2 };

static uint8_t flags_of(const struct topic *t)
{
    return (t->order ? FLAG_ORDER : 0) | (t->keeps_place ? FLAG_KEEPS_PLACE : 0);
}

/* Fields little-endian: uid, read, write, perm, sys_flag, queue_count u32; flags u8; filter_type and
 * attributes with u32 lengths. */
static void topic_put(struct state *s, const struct topic *t)
{
    struct str attributes = str_of(t->attributes);
    struct str filter = str_of(t->filter_type);
    size_t size = 6 * 4 + 1 + 4 + filter.len + 4 + attributes.len;
    uint8_t *fields = mem_new(size, 1);
    struct wr w = wr_of(fields, size);
    wr_le32(&w, t->uid);
    wr_le32(&w, t->read_queues);
    wr_le32(&w, t->write_queues);
    wr_le32(&w, t->perm);
    wr_le32(&w, t->sys_flag);
    wr_le32(&w, t->queue_count);
    wr_u8(&w, flags_of(t));
    wr_le32(&w, (uint32_t)filter.len);
    wr_bytes(&w, filter.p, filter.len);
    wr_le32(&w, (uint32_t)attributes.len);
    wr_bytes(&w, attributes.p, attributes.len);
    ENSURE(!w.full);
    struct key key = key_named(topics_table.letter, (struct str){t->name, t->name_len});
    delta_put(&s->delta, &key, fields, size);
    free(fields);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct topic_rec *rec = mem_new(1, sizeof *rec);
    struct topic *t = &rec->t;
    t->uid = rd_le32(value);
    t->read_queues = rd_le32(value);
    t->write_queues = rd_le32(value);
    t->perm = rd_le32(value);
    t->sys_flag = rd_le32(value);
    uint32_t queues = rd_le32(value);
    uint8_t flags = rd_u8(value);
    t->order = flags & FLAG_ORDER;
    t->keeps_place = flags & FLAG_KEEPS_PLACE;
    bool fits = str_copy(rd_str(value, rd_le32(value)), t->filter_type, sizeof t->filter_type);
    struct str attributes = rd_str(value, rd_le32(value));
    struct str name = rd_str(key, rd_left(key));
    if (value->bad || rd_left(value) > 0 || !fits || !topic_name_ok(name) || queues > QUEUES_MAX ||
        t->uid >= s->next_uid || topics_find_uid(s, t->uid)) {
        free(rec);
        return ERR_DAMAGED;
    }
    memcpy(t->name, name.p, name.len);
    t->name_len = (uint32_t)name.len;
    attributes_set(t, attributes);
    topic_widen(s, rec, queues);
    topic_link(s, rec);
    return 0;
}

static bool queue_count_valid(uint32_t count)
{
    return count >= 1 && count <= QUEUES_MAX;
}

static bool filter_type_valid(struct str filter)
{
    return filter.len == 0 || str_is(filter, "SINGLE_TAG") || str_is(filter, "MULTI_TAG");
}

/* A name with a + is new in level 12, and only a migration brings one. */
static bool is_name_allowed(const struct state *s, const char *name)
{
    bool is_imported = s->level >= LEVEL_READERS && migration_is_uncommitted(&s->migration);
    return topic_name_ok(str_of(name)) && (!strchr(name, '+') || is_imported || topics_find(s, str_of(name)));
}

/* Refuse a configuration that RocketMQ would not allow: false. */
static bool config_valid(struct state *s, const Ledgermq__Command__TopicConfig *c)
{
    if (!is_name_allowed(s, c->name))
        refuse(s, RC_INVALID_PARAMETER, "%s", TOPIC_NAME_RULE);
    else if (!queue_count_valid(c->read_queues) || !queue_count_valid(c->write_queues))
        refuse(s, RC_INVALID_PARAMETER, "topic %s: %u read and %u write queues, each must be 1 to %u",
               c->name, c->read_queues, c->write_queues, QUEUES_MAX);
    else if (c->perm > PERM_ALL)
        refuse(s, RC_INVALID_PARAMETER, "topic %s: perm %u is not a sum of 4 (read), 2 (write), 1 (inherit)",
               c->name, c->perm);
    else if (c->sys_flag > INT32_MAX)
        refuse(s, RC_INVALID_PARAMETER, "topic %s: sys flag %u does not fit RocketMQ's int", c->name,
               c->sys_flag);
    else if (!filter_type_valid(str_of(c->filter_type)))
        refuse(s, RC_INVALID_PARAMETER, "topic %s: filter type must be SINGLE_TAG or MULTI_TAG", c->name);
    else if (strlen(c->attributes) > s->limits->topic_attributes_bytes)
        refuse(s, RC_INVALID_PARAMETER, "topic %s: more than %u bytes of attributes", c->name,
               s->limits->topic_attributes_bytes);
    return s->result.code == 0;
}

bool state_has_room_for_topic(const struct state *s, uint32_t queues)
{
    return s->topic_count < s->limits->topics && queues <= s->limits->queues - s->queue_count;
}

/* Refuse what would break a limit of the level: false. `t` is the topic as it is, NULL when it is new. */
static bool room_for(struct state *s, const struct topic_rec *t, const char *name, uint32_t queues)
{
    uint32_t had = t ? t->t.queue_count : 0;
    if (!t && s->topic_count >= s->limits->topics)
        refuse(s, RC_SYSTEM_ERROR, "topic %s: there are %u topics, no more fit", name, s->limits->topics);
    else if (queues > had && queues - had > s->limits->queues - s->queue_count)
        refuse(s, RC_SYSTEM_ERROR, "topic %s: all topics together may have %u queues", name,
               s->limits->queues);
    return s->result.code == 0;
}

void topics_changed(struct state *s, const struct entry *e, struct topic_rec *t)
{
    topic_put(s, &t->t);
    traffic_note(s, t, NULL);
    catalogue_note(s, OBJECT_TOPIC, str_of(t->t.name));
    version_bump(s, &s->topics_version, e);
    s->changes.topics = true;
}

uint64_t state_offset_sum(const struct state *s, const struct topic *t, uint32_t from_queue)
{
    const struct topic_rec *rec = topics_find_uid(s, t->uid);
    uint64_t sum = 0;
    for (uint32_t i = from_queue; i < t->read_queues; i++)
        sum += rec->queues[i].max;
    return sum;
}

struct topic_rec *topics_put_any(struct state *s, const struct entry *e,
                                 const Ledgermq__Command__TopicPut *put)
{
    const Ledgermq__Command__TopicConfig *c = put->topic;
    if (!c) {
        refuse(s, RC_INVALID_PARAMETER, "no topic in the command");
        return NULL;
    }
    if (!config_valid(s, c))
        return NULL;
    struct str name = str_of(c->name);
    struct topic_rec *rec = topics_find(s, name);
    s->result.repeated = rec && put->create_only;
    if (s->result.repeated)
        return rec;
    const char *attributes = rec && rec->t.attributes ? rec->t.attributes : "{}";
    if (*put->attributes_before && strcmp(put->attributes_before, attributes) != 0) {
        refuse(s, RC_SYSTEM_BUSY, "topic %s: its attributes have changed meanwhile", c->name);
        return NULL;
    }
    if (rec && put->empty_from_queue > 0 && s->level >= LEVEL_RETENTION &&
        state_offset_sum(s, &rec->t, put->empty_from_queue) != put->empty_offset_sum) {
        refuse(s, RC_SYSTEM_BUSY, "topic %s: the queues from %u on have got messages meanwhile", c->name,
               put->empty_from_queue);
        return NULL;
    }
    if (rec && rec->t.static_topic &&
        (c->read_queues != rec->t.read_queues || c->write_queues != rec->t.write_queues)) {
        refuse(s, RC_INVALID_PARAMETER,
               "topic %s is static, and has %u physical queues here: only updateStaticTopic adds queues",
               c->name, rec->t.write_queues);
        return NULL;
    }
    uint32_t queues = c->read_queues > c->write_queues ? c->read_queues : c->write_queues;
    if (!room_for(s, rec, c->name, queues))
        return NULL;
    if (!rec) {
        rec = mem_new(1, sizeof *rec);
        memcpy(rec->t.name, name.p, name.len);
        rec->t.name_len = (uint32_t)name.len;
        rec->t.uid = s->next_uid++;
        topic_link(s, rec);
    }
    struct topic *t = &rec->t;
    if (t->read_queues != c->read_queues || t->write_queues != c->write_queues)
        tables_recount_topic(s, rec);
    t->read_queues = c->read_queues;
    t->write_queues = c->write_queues;
    t->perm = c->perm;
    t->keeps_place = !(c->perm & PERM_WRITE) && !put->leaves_place && (t->keeps_place || put->keeps_place);
    t->sys_flag = c->sys_flag;
    t->order = c->order;
    str_copy(*c->filter_type ? str_of(c->filter_type) : STR("SINGLE_TAG"), t->filter_type,
             sizeof t->filter_type);
    int64_t reserve_minutes = t->reserve_minutes;
    attributes_set(t, str_of(c->attributes));
    s->rewinds += t->reserve_minutes != reserve_minutes;
    topic_widen(s, rec, queues);
    topics_changed(s, e, rec);
    return rec;
}

const char *state_static_holder(const struct state *s, struct str topic)
{
    return s->catalogue_hooks ? s->catalogue_hooks->static_holder(s, topic) : NULL;
}

struct topic_rec *topics_put(struct state *s, const struct entry *e, const Ledgermq__Command__TopicPut *put)
{
    const char *name = put->topic ? put->topic->name : "";
    const char *holder = topics_find(s, str_of(name)) ? NULL : state_static_holder(s, str_of(name));
    if (!holder)
        return topics_put_any(s, e, put);
    refuse(s, RC_INVALID_PARAMETER,
           "topic %s is static on broker group %s, so it cannot be an ordinary one here", name, holder);
    return NULL;
}

bool topics_add_queues(struct state *s, struct topic_rec *t, uint32_t count)
{
    ENSURE(t);
    if (!room_for(s, t, t->t.name, count))
        return false;
    topic_widen(s, t, count);
    t->t.read_queues = t->t.write_queues = t->t.queue_count;
    return true;
}

static void apply_put(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    topics_put(s, e, (const Ledgermq__Command__TopicPut *)msg);
}

void topics_delete(struct state *s, const struct entry *e, const Ledgermq__Command__TopicDelete *del)
{
    struct topic_rec *t = topics_find(s, str_of(del->name));
    if (!t)
        return; /* no error: a client whose answer was lost asks again */
    tables_drop_topic(s, t);
    struct key key = key_named(topics_table.letter, str_of(del->name));
    delta_delete(&s->delta, &key);
    topic_unlink(s, t);
    remains_add(s, t);
    traffic_note_deleted(s, str_of(del->name));
    catalogue_note(s, OBJECT_TOPIC, str_of(del->name));
    version_bump(s, &s->topics_version, e);
    s->changes.topics = true;
}

static void apply_delete(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    topics_delete(s, e, (const Ledgermq__Command__TopicDelete *)msg);
}

static uint64_t digest_queues(uint64_t h, const struct topic_rec *t)
{
    for (uint32_t i = 0; i < t->t.queue_count; i++)
        h = digest_u64(h, queue_digest(&t->queues[i]));
    return h;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = s->queue_count;
    for (const struct topic_rec *rec = s->topics_by_uid; rec; rec = rec->by_uid.next) {
        const struct topic *t = &rec->t;
        uint64_t h = digest_bytes(DIGEST_SEED, t->name, t->name_len);
        const uint32_t words[] = {t->uid,      t->read_queues, t->write_queues, t->perm,
                                  t->sys_flag, flags_of(t),    t->queue_count};
        h = digest_bytes(h, words, sizeof words);
        h = digest_bytes(h, t->filter_type, strlen(t->filter_type));
        h = digest_bytes(h, t->attributes, t->attributes ? strlen(t->attributes) : 0);
        sum += digest_queues(h, rec);
    }
    return s->keys ? digest_queues(sum, s->keys) : sum;
}

static void release(struct state *s)
{
    struct topic_rec *t, *next;
    uint32_t all = UINT32_MAX;
    free(s->topics_by_name.slots);
    s->topics_by_name = (struct topic_index){0};
    s->orderly_topics = nullptr;
    HASH_ITER(by_uid, s->topics_by_uid, t, next) {
        HASH_DELETE(by_uid, s->topics_by_uid, t);
        sorted_release(&t->bans);
        sorted_release(&t->modes);
        remains_free(t, &all);
    }
    if (s->keys)
        remains_free(s->keys, &all);
    sorted_release(&s->topic_names);
}

const struct table topics_table = {
    .letter = 't',
    .name = "topics",
    .commands = {{CMD_TOPIC_PUT, 1, COMMAND(topic_put), false, apply_put},
                 {CMD_TOPIC_DELETE, 1, COMMAND(topic_delete), false, apply_delete}},
    .load = load,
    .digest = digest,
    .release = release,
};

/* ---- reading ---- */

const struct topic *state_topic(const struct state *s, struct str name)
{
    const struct topic_rec *t = topics_find(s, name);
    return t ? &t->t : NULL;
}

uint32_t state_topic_count(const struct state *s)
{
    return s->topic_count;
}

_Static_assert(offsetof(struct topic_rec, t.name) == 0,
               "sorted.h: the address of the name is that of the item");

const struct topic *state_topic_after(const struct state *s, struct str name)
{
    uint32_t i = sorted_behind(&s->topic_names, name);
    return i < s->topic_names.count ? (const struct topic *)(void *)s->topic_names.names[i] : NULL;
}

uint32_t state_topics_after(const struct state *s, struct str name, const struct topic **topics, uint32_t max)
{
    uint32_t count = 0;
    for (uint32_t i = sorted_behind(&s->topic_names, name); i < s->topic_names.count && count < max; i++)
        topics[count++] = (const struct topic *)(void *)s->topic_names.names[i];
    return count;
}

const char *state_topic_name_at(const struct state *s, uint32_t place)
{
    ENSURE(place < s->topic_names.count);
    return s->topic_names.names[place];
}

uint32_t state_topic_place_after(const struct state *s, struct str name)
{
    return sorted_behind(&s->topic_names, name);
}
