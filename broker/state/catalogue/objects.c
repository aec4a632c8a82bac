/* objects.c - copies objects between the catalogue and the other tables, each by its kind. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/state/catalogue/holders.h"
#include "broker/state/catalogue/private.h"
#include "broker/state/internal.h"
#include "broker/state/quota/quotas.h"
#include "common/base/cut.h"
#include "common/base/log.h"
#include "common/protocol/cluster_id.h"
#include "common/protocol/internal_names.h"

bool object_is_internal(const struct state *s, struct str object)
{
    struct own_topics own = {.cluster = str_of(s->catalogue->cluster),
                             .broker = str_of(s->catalogue->copy.self)};
    if (object_kind_of(object) == KIND_TOPIC)
        return internal_is_closed(internal_topic(object_name(object), &own), INTERNAL_DELETE);
    return object_kind_of(object) == KIND_GROUP &&
           internal_is_closed(internal_group(object_name(object)), INTERNAL_WRITE);
}

/* ---- from the tables ---- */

static void member_describe(const struct state *s, struct str name, struct object_view *view)
{
    if (!str_is(name, s->catalogue->copy.self))
        return;
    view_set(view, FIELD_DEFINITION, str_of(s->catalogue->is_joining ? MEMBER_JOINING : MEMBER_JOINED));
    if (s->level >= LEVEL_IDENTITY)
        view_set(view, FIELD_CLUSTER_ID, str_of(cluster_id_text(s->identity.id).text));
    const struct override *permission = state_override(s, STR("brokerPermission"));
    if (permission ? !holders_allows_writes(str_of(permission->value)) : s->catalogue->is_read_only)
        view_set(view, FIELD_MEMBER_READ_ONLY, STR("true"));
    if (s->catalogue->zone[0] != '\0')
        view_set(view, FIELD_MEMBER_ZONE, str_of(s->catalogue->zone));
    const struct override *retirement = state_override(s, STR(RETIREMENT_SETTING));
    if (retirement) {
        struct str text = str_of(retirement->value);
        view_set(view, FIELD_RETIREMENT, str_cut(&text, ' '));
    }
    settings_describe(s, view);
}

static void group_describe(const struct state *s, struct str name, struct object_view *view)
{
    const struct group *group = state_group(s, name);
    if (group)
        view_set(view, FIELD_DEFINITION, str_of(group->config_json));
}

static void quota_describe(const struct state *s, struct str subject, struct object_view *view)
{
    const struct quota *quota = state_quota(s, subject);
    char text[QUOTA_LIMITS * (I64_TEXT_MAX + 1)];
    if (!quota)
        return;
    snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64 " %" PRIu64, quota->limits[QUOTA_MESSAGES],
             quota->limits[QUOTA_BYTES], quota->limits[QUOTA_CONNECTIONS]);
    view_set(view, FIELD_DEFINITION, str_of(text));
}

struct object_view object_describe(const struct state *s, struct str object)
{
    struct object_view view = {0};
    enum object_kind kind = object_kind_of(object);
    if (kind == KIND_MEMBER)
        member_describe(s, object_name(object), &view);
    else if (kind == KIND_TOPIC)
        topic_describe(s, object_name(object), &view);
    else if (kind == KIND_GROUP)
        group_describe(s, object_name(object), &view);
    else if (kind == KIND_QUOTA)
        quota_describe(s, object_name(object), &view);
    else
        account_describe(s, object, &view);
    return view;
}

void object_publish(struct state *s, struct str object, enum assignment how)
{
    struct catalogue *c = &s->catalogue->copy;
    if (object_is_internal(s, object))
        return;
    if (object_kind_of(object) == KIND_TOPIC && !state_topic(s, object_name(object))) {
        deletion_publish(s, object);
        return;
    }
    struct object_view view = object_describe(s, object);
    /* The default retention gets a record too, so that it can win a conflict with a shorter one. */
    if (how == ASSIGN_AGAIN && object_kind_of(object) == KIND_TOPIC &&
        !view_find(&view, STR(FIELD_RESERVE_TIME)))
        view_put(&view, &(struct view_field){.name = STR(FIELD_RESERVE_TIME)});
    if (how == ASSIGN_CHANGES && s->level >= LEVEL_IDENTITY && !object_is_account(object) &&
        object_kind_of(object) != KIND_MEMBER)
        how = ASSIGN_MINIMAL;
    catalogue_assign(c, object, c->self, &view, how);
    view_clear(&view);
    if (object_kind_of(object) == KIND_MEMBER)
        catalogue_list_members(c);
}

/* ---- into the tables ---- */

/* Only a tombstone deletes a consumer group, and its offsets stay. */
static void group_install(struct state *s, const struct entry *e, char *name,
                          const struct object_view *wanted)
{
    const struct view_field *definition = view_find(wanted, STR(FIELD_DEFINITION));
    Ledgermq__Command__GroupDelete deletion = {.name = name};
    if (definition && definition->is_set)
        groups_put(s, e,
                   &(Ledgermq__Command__GroupPut){.name = name, .config_json = (char *)definition->value.p});
    else if (definition)
        groups_delete(s, e, &deletion);
}

static void quota_install(struct state *s, const char *subject, const struct object_view *wanted)
{
    struct str text = view_get(wanted, FIELD_DEFINITION);
    uint64_t limits[QUOTA_LIMITS];
    for (enum quota_limit i = 0; i < QUOTA_LIMITS; i++) {
        int64_t limit;
        limits[i] = str_to_i64(str_cut(&text, ' '), &limit) ? (uint64_t)limit : 0;
    }
    quotas_put(s, str_of(subject), limits);
}

static void install(struct state *s, const struct entry *e, struct str object)
{
    struct catalogue *c = &s->catalogue->copy;
    enum object_kind kind = object_kind_of(object);
    if (kind == KIND_TOPIC && s->level >= LEVEL_IDENTITY)
        catalogue_drop_outdated(c, object);
    struct object_view wanted = catalogue_view(c, object, c->self), had = object_describe(s, object);
    char name[OBJECT_NAME_SIZE];
    ENSURE(str_copy(object_name(object), name, sizeof name));
    if (!views_equal(&wanted, &had)) {
        if (kind == KIND_TOPIC)
            topic_install(s, e, name, &wanted);
        else if (kind == KIND_GROUP)
            group_install(s, e, name, &wanted);
        else if (kind == KIND_QUOTA)
            quota_install(s, name, &wanted);
    }
    if (s->result.code != 0)
        LOG_WARN_EVERY(1000, "a change for the cluster is refused here", "name=%s cause=\"%s\"", name,
                       s->remark);
    s->result = (struct state_result){.remark = ""};
    view_clear(&wanted);
    view_clear(&had);
    object_publish(s, object, ASSIGN_CHANGES);
}

void objects_install(struct state *s, const struct entry *e, const struct object_list *objects)
{
    bool has_accounts = false;
    for (uint32_t i = 0; i < objects->count; i++) {
        struct str object = str_of(objects->names[i]);
        if (object_is_account(object))
            has_accounts = true;
        else if (!object_is_internal(s, object) && object_kind_of(object) != KIND_GROUP)
            install(s, e, object);
    }
    if (has_accounts)
        accounts_install(s, e);
    object_list_clear(&s->catalogue->changed); /* These changes are not this member's own. */
    /* A consumer group takes its modes and bans along. That changes topics, which are published with the entry. */
    for (uint32_t i = 0; i < objects->count; i++) {
        struct str object = str_of(objects->names[i]);
        if (object_kind_of(object) == KIND_GROUP && !object_is_internal(s, object))
            install(s, e, object);
    }
}
