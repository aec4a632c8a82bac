/* prune.c - removes tombstones that all members have. The version vectors still keep out what those had deleted. */
#include "broker/state/catalogue/catalogue.h"

/* A backup from before its group joined has no version vectors. Only a tombstone can revoke a user in it. */
#define ACCOUNT_TOMBSTONE_MS (UINT64_C(90) * 24 * 3600 * 1000)

static bool is_set_for(struct record_span field, const char *member)
{
    struct object_view view = view_resolve(field, member);
    const struct view_field *value = view_find(&view, field.at[0]->field);
    bool is_set = value && (value->is_set || value->is_contested);
    view_clear(&view);
    return is_set;
}

static bool is_set_anywhere(struct record_span field)
{
    bool has_tombstone = false;
    for (uint32_t i = 0; i < field.count; i++)
        has_tombstone |= !field.at[i]->is_set;
    for (uint32_t i = 0; i < field.count; i++)
        if (field.at[i]->is_set && (!has_tombstone || is_set_for(field, field.at[i]->member.p)))
            return true;
    return false;
}

static bool is_too_young(struct record_span records, uint64_t now_ms)
{
    for (uint32_t i = 0; i < records.count; i++)
        if (object_is_account(records.at[i]->object) &&
            records.at[i]->time_ms + ACCOUNT_TOMBSTONE_MS > now_ms)
            return true;
    return false;
}

/* Returns the first records that may go: those of an object or a field that holds nowhere. */
static struct record_span find_garbage(const struct catalogue *c, const struct shard *shard,
                                       struct record_span rest, uint64_t now_ms)
{
    while (rest.count > 0) {
        struct record_span records = span_take_object(&rest);
        struct str object = records.at[0]->object;
        if (c->marks_removals && object_kind_of(object) == KIND_MEMBER &&
            is_set_anywhere(shard_field(shard, object, STR(FIELD_REMOVED))))
            continue;
        if (object_kind_of(object) != KIND_ROLE &&
            !is_set_anywhere(shard_field(shard, object, STR(FIELD_DEFINITION)))) {
            if (!is_too_young(records, now_ms))
                return records;
            continue;
        }
        while (records.count > 0) {
            struct record_span field = span_take_field(&records);
            if (!is_set_anywhere(field) && !is_too_young(field, now_ms))
                return field;
        }
    }
    return (struct record_span){0};
}

static bool is_static_anywhere(const struct shard *shard, struct str topic)
{
    struct record_span records = shard_field(shard, topic, STR(FIELD_DEFINITION));
    for (uint32_t i = 0; i < records.count; i++)
        if (str_is(records.at[i]->value, TOPIC_IS_STATIC))
            return true;
    return false;
}

/* Returns the definition of a topic whose member has left, or NULL. That of a static topic stays, because it tells a
 * restored group not to wait for that member. */
static const struct catalogue_record *find_forgotten(const struct catalogue *c, const struct shard *shard)
{
    for (uint32_t i = 0; i < shard->count; i++) {
        const struct catalogue_record *r = shard->records[i];
        if (str_is(r->value, TOPIC_IS_FORGOTTEN) && str_is(r->field, FIELD_DEFINITION) &&
            object_kind_of(r->object) == KIND_TOPIC && !catalogue_member(c, r->member) &&
            !is_static_anywhere(shard, r->object))
            return r;
    }
    return NULL;
}

void catalogue_prune(struct catalogue *c, uint32_t shard_count)
{
    for (struct shard *shard = c->shards; shard < c->shards + shard_count; shard++) {
        for (const struct catalogue_record *r; (r = find_forgotten(c, shard)); c->writes++) {
            char member[STATIC_NAME_MAX + 1];
            ENSURE(str_copy(r->member, member, sizeof member));
            shard_remove(shard, shard_object(shard, r->object), member);
        }
        struct record_span rest = shard_records(shard), garbage;
        while ((garbage = find_garbage(c, shard, rest, c->now_ms)).count > 0) {
            uint32_t index = (uint32_t)(garbage.at - shard->records);
            shard_remove(shard, garbage, NULL);
            rest = (struct record_span){shard->records + index, shard->count - index};
            c->writes++;
        }
    }
}

bool catalogue_can_prune(const struct catalogue *c, uint32_t shard_count, uint64_t now_ms)
{
    for (const struct shard *shard = c->shards; shard < c->shards + shard_count; shard++)
        if (find_forgotten(c, shard) || find_garbage(c, shard, shard_records(shard), now_ms).count > 0)
            return true;
    return false;
}
