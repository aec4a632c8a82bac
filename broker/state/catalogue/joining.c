/*
 * joining.c - decides what a group takes over when it first meets the others.
 *
 * The cluster's record of an account may be outdated, because Java's tools revoke access on each group in turn. So may
 * the records of an earlier group with this one's name. Only what the other members give now is safe.
 */
#include "broker/state/catalogue/private.h"
#include "broker/state/internal.h"
#include "broker/state/tables/accounts.h"

static bool has_joined_peer(const struct catalogue *c)
{
    for (uint32_t i = 0; i < c->member_count; i++)
        if (!c->members[i].is_joining && strcmp(c->members[i].name, c->self) != 0)
            return true;
    return false;
}

static bool has_own_records(const struct catalogue *c, struct str object)
{
    struct record_span records = shard_object(&c->shards[object_shard(object)], object);
    for (uint32_t i = 0; i < records.count; i++)
        if (str_is(records.at[i]->member, c->self))
            return true;
    return false;
}

/* Where the others disagree about a consumer group or a quota, the cluster's own record holds, if there is one. */
static void inherit(struct catalogue *c, struct str object)
{
    bool has_own = has_own_records(c, object);
    if (object_kind_of(object) == KIND_TOPIC || (has_own && !object_is_account(object)))
        return;
    struct object_view agreed = catalogue_agreed(c, object);
    if (has_own) {
        struct object_view earlier = catalogue_view(c, object, c->self);
        view_restrict(&agreed, &earlier);
        view_clear(&earlier);
    }
    if (!view_exists(&agreed, object))
        view_clear(&agreed);
    if (agreed.count > 0 || object_is_account(object))
        catalogue_assign(c, object, c->self, &agreed, ASSIGN_INHERITED);
    view_clear(&agreed);
}

void joining_inherit(struct catalogue *c, const struct object_list *objects)
{
    for (uint32_t i = 0; i < objects->count && has_joined_peer(c); i++)
        inherit(c, str_of(objects->names[i]));
}

/* An account of this group gains no access from a value of the cluster that another member has overridden. */
static void keep_limits(struct state *s, struct str subject)
{
    struct catalogue *c = &s->catalogue->copy;
    struct object_view common = catalogue_view(c, subject, ""), agreed = catalogue_agreed(c, subject);
    struct object_view merged = catalogue_view(c, subject, c->self), own = object_describe(s, subject);
    struct object_view limited = catalogue_view(c, subject, c->self);
    for (uint32_t i = 0; i < common.count; i++) {
        struct str name = common.fields[i].name;
        if (!view_fields_equal(&common.fields[i], view_find(&agreed, name)) && !view_find(&own, name))
            view_put(&limited, &(struct view_field){.name = name});
    }
    view_restrict(&limited, &merged);
    if (!views_equal(&limited, &merged))
        catalogue_assign(c, subject, c->self, &limited, ASSIGN_INHERITED);
    view_clear(&common);
    view_clear(&agreed);
    view_clear(&merged);
    view_clear(&own);
    view_clear(&limited);
}

static bool comes_from_cluster(const struct catalogue *c, struct str subject)
{
    struct object_view view = catalogue_view(c, subject, c->self);
    bool exists = view_exists(&view, subject);
    view_clear(&view);
    return exists && !has_own_records(c, subject);
}

void joining_limit_accounts(struct state *s, const struct object_list *objects)
{
    struct catalogue *c = &s->catalogue->copy;
    ENSURE(!s->catalogue->is_joining);
    catalogue_list_members(c);
    for (uint32_t i = 0; i < objects->count && has_joined_peer(c); i++) {
        struct str subject = str_of(objects->names[i]);
        if (!object_is_account(subject))
            continue;
        if (state_account(s, subject))
            keep_limits(s, subject);
        else if (comes_from_cluster(c, subject))
            inherit(c, subject);
    }
}
