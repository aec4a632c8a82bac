/* differences.c - compares each object between the members that have joined. Settings count only where it exists. */
#include "broker/cluster/catalogue/differences.h"

#include "common/base/mem.h"
#include "common/json/json_put.h"

/* The unit of work is a look at one record, or at one byte of a value. */
#define SLICE_WORK   100000u
#define SETTING_WORK 100u

struct comparison {
    const struct difference_scan *scan;
    struct difference difference;
    struct comparable *members;
    uint32_t count;
    uint64_t work, found;
};

static const struct view_field *value_at(const struct difference *d, uint32_t member)
{
    return d->values[member].field.is_set ? &d->values[member].field : NULL;
}

static struct member_value value_of(bool is_compared, const char *text)
{
    return (struct member_value){is_compared, {.value = str_of(text), .is_set = true}};
}

static void report(struct comparison *c, struct str setting)
{
    c->difference.setting = setting;
    c->found++;
    c->work += (uint64_t)SETTING_WORK * c->count;
    c->scan->visit(c->scan->arg, &c->difference);
}

static void compare_existence(struct comparison *c)
{
    bool needs_any = c->scan->needs_groups && object_kind_of(c->difference.object) == KIND_GROUP;
    bool is_wanted = false, is_missing = false;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct comparable *m = &c->members[i];
        c->difference.values[i] = value_of(!m->may_be_missing, m->exists ? "true" : "false");
        is_wanted |= m->is_wanted_everywhere || (m->exists && needs_any);
        is_missing |= !m->exists && !m->may_be_missing;
    }
    if (is_wanted && is_missing)
        report(c, STR(SETTING_EXISTS));
}

static void compare_setting(struct comparison *c, struct str name)
{
    const struct member_value *first = NULL;
    bool differs = false;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct view_field *field = view_find(&c->members[i].settings, name);
        struct member_value *value = &c->difference.values[i];
        value->is_compared = c->members[i].exists;
        value->field = field ? *field : (struct view_field){.name = name};
        if (!value->is_compared)
            continue;
        /* A retirement closes topics on purpose, and nothing else may open them. */
        if (str_is(name, FIELD_PERM) && c->difference.catalogue->members[i].phase != RETIREMENT_ACTIVE)
            return;
        first = first ? first : value;
        differs |= !view_fields_equal(&first->field, &value->field);
    }
    if (differs)
        report(c, name);
}

static void find_disabled(struct comparison *c)
{
    bool is_disabled = false;
    for (uint32_t i = 0; i < c->count; i++) {
        c->difference.values[i] = value_of(c->members[i].disabled_by[0] != '\0', c->members[i].disabled_by);
        is_disabled |= c->difference.values[i].is_compared;
    }
    if (is_disabled)
        report(c, STR(SETTING_DISABLED));
}

static void compare_object(struct comparison *c, struct record_span records)
{
    const struct catalogue *catalogue = c->difference.catalogue;
    struct object_view names = {0};
    c->difference.object = records.at[0]->object;
    for (uint32_t i = 0; i < records.count; i++)
        c->work += c->count + records.at[i]->value.len * (records.at[i]->member.len > 0 ? 1 : c->count);
    for (uint32_t i = 0; i < c->count; i++) {
        const struct catalogue_member *m = &catalogue->members[i];
        c->members[i] = m->is_joining ? (struct comparable){.may_be_missing = true}
                                      : comparable_of(catalogue, c->difference.object, m->name);
        const struct object_view *settings = &c->members[i].settings;
        for (uint32_t j = 0; j < settings->count; j++)
            if (!view_find(&names, settings->fields[j].name))
                view_put(&names, &(struct view_field){.name = settings->fields[j].name});
        c->work += (uint64_t)SETTING_WORK * (1 + settings->count);
    }
    compare_existence(c);
    for (uint32_t i = 0; i < names.count; i++)
        compare_setting(c, names.fields[i].name);
    find_disabled(c);
    for (uint32_t i = 0; i < c->count; i++)
        view_clear(&c->members[i].settings);
    view_clear(&names);
}

/* Returns false if the slice ends here. Only a shard that is larger than a slice is divided. */
static bool compare_shard(struct comparison *c, struct difference_scan *scan)
{
    const struct shard *shards = c->difference.catalogue->shards;
    uint32_t id = scan->shard, position = 0;
    uint64_t digest = shards[id].digest + shards[MEMBER_SHARD].digest + scan->needs_groups, found = c->found;
    bool may_remember = scan->clean_digests && scan->position == 0;
    if (id == MEMBER_SHARD || (may_remember && scan->clean_digests[id] == digest))
        return true;
    for (struct record_span rest = shard_records(&shards[id]); rest.count > 0;) {
        struct record_span records = span_take_object(&rest);
        struct str object = records.at[0]->object;
        if (position++ < scan->position)
            continue;
        if (c->work >= (scan->position == 0 ? SLICE_WORK : 2 * SLICE_WORK))
            return false;
        compare_object(c, records);
        scan->position = position;
        /* These depend on roles and topics in other shards. */
        may_remember &= object_kind_of(object) != KIND_USER && object_kind_of(object) != KIND_QUOTA;
    }
    if (may_remember && c->found == found)
        scan->clean_digests[id] = digest;
    return true;
}

bool differences_scan(const struct catalogue *c, struct difference_scan *scan)
{
    ENSURE(scan->shard_count <= CATALOGUE_SHARDS);
    struct comparison comparison = {
        .scan = scan,
        .difference = {.catalogue = c, .values = mem_new(c->member_count, sizeof(struct member_value))},
        .members = mem_new(c->member_count, sizeof(struct comparable)),
        .count = c->member_count};
    for (; scan->shard < scan->shard_count && compare_shard(&comparison, scan); scan->shard++)
        scan->position = 0;
    free(comparison.difference.values);
    free(comparison.members);
    return scan->shard >= scan->shard_count;
}

/* ---- JSON ---- */

static bool have_same_value(const struct difference *d, uint32_t a, uint32_t b)
{
    return d->values[a].is_compared && d->values[b].is_compared &&
           view_fields_equal(value_at(d, a), value_at(d, b));
}

/* Returns true if the member might allow more with the value of the catalogue's own group. */
static bool would_widen(const struct difference *d, uint32_t member)
{
    const struct catalogue_member *self = catalogue_member(d->catalogue, str_of(d->catalogue->self));
    if (!self)
        return false;
    uint32_t own = (uint32_t)(self - d->catalogue->members);
    if (!d->values[own].is_compared || have_same_value(d, own, member))
        return false;
    if (str_is(d->setting, SETTING_EXISTS))
        return object_is_account(d->object) && str_is(d->values[own].field.value, "true");
    return comparable_widens(d->setting, value_at(d, member), value_at(d, own));
}

static void write_value(const struct difference *d, uint32_t first, struct jw *w)
{
    struct bld text = bld_of(SHARD_BYTES_MAX);
    comparable_describe(d->setting, value_at(d, first), &text);
    jw_object(w);
    jw_put_str(w, "value", buf_str(text.b));
    jw_put_array(w, "members");
    for (uint32_t i = first; i < d->catalogue->member_count; i++)
        if (have_same_value(d, first, i))
            jw_cstr(w, d->catalogue->members[i].name);
    jw_end_array(w);
    jw_put_bool(w, "widens", would_widen(d, first));
    jw_end_object(w);
    bld_drop(&text);
}

void difference_write(const struct difference *d, struct jw *w)
{
    jw_object(w);
    jw_put_str(w, "object", d->object);
    jw_put_str(w, "setting", d->setting);
    jw_put_array(w, "values");
    for (uint32_t i = 0; i < d->catalogue->member_count; i++) {
        bool is_first = d->values[i].is_compared;
        for (uint32_t earlier = 0; earlier < i && is_first; earlier++)
            is_first = !have_same_value(d, earlier, i);
        if (is_first)
            write_value(d, i, w);
    }
    jw_end_array(w);
    jw_end_object(w);
}
