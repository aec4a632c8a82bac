/* members.c - asks running broker groups for the members of their catalogues. */
#include "admin/members.h"

#include "admin/absent.h"
#include "admin/status.h"
#include "common/base/mem.h"

int members_describe(struct site site, const struct route_broker *group, struct json_doc **out,
                     struct err *err)
{
    struct remoting_out q = request_of(CATALOGUE_SHARE);
    remoting_put_bool(&q, "dryRun", true);
    int rc = site_group_json(site, group, &q, out, err);
    /* A broker with access control may deny a request because it does not know it. */
    return rc == ERR_UNSUPPORTED || asker_was_denied(site.asker) ? 0 : rc;
}

struct cluster_member *members_find(const struct cluster_members *members, struct str name)
{
    for (uint32_t i = 0; members && i < members->count; i++)
        if (str_is(name, members->at[i].group.name))
            return &members->at[i];
    return NULL;
}

const struct cluster_member *members_first_absent(const struct cluster_members *members)
{
    for (uint32_t i = 0; members && i < members->count; i++)
        if (members->at[i].is_absent)
            return &members->at[i];
    return NULL;
}

/* A group that has just joined knows the others before they know it. */
static uint32_t number_catalogue(struct cluster_members *members, const struct json *first)
{
    for (const struct json *row = first; row; row = row->next) {
        const struct cluster_member *known = members_find(members, row->key);
        if (known)
            return known->catalogue;
    }
    return members->catalogue_count++;
}

static void add_members(struct cluster_members *members, const struct route *running,
                        const struct route_broker *asked, const struct json *first)
{
    uint32_t catalogue = number_catalogue(members, first);
    for (const struct json *row = first; row && members->count < ROUTE_BROKERS_MAX; row = row->next) {
        struct cluster_member m = {.catalogue = catalogue,
                                   .is_retiring = json_get_bool(row, "retiring", false)};
        if (members_find(members, row->key) || !str_copy(row->key, m.group.name, sizeof m.group.name))
            continue;
        const struct route_broker *listed = route_find(running, m.group.name);
        if (listed && strcmp(listed->cluster, asked->cluster) != 0)
            continue;
        memcpy(m.group.cluster, asked->cluster, sizeof m.group.cluster);
        if (listed)
            m.group = *listed;
        m.is_absent = !listed;
        members->at = mem_grow(members->at, members->count, &members->cap, sizeof m);
        members->at[members->count++] = m;
    }
}

static bool is_in_scope(const struct json *answer, enum members_scope scope)
{
    return (scope == MEMBERS_ALL || json_get_bool(answer, "mayShare", false)) &&
           (scope != MEMBERS_FOR_ACCOUNTS || json_get_bool(answer, "hasAccounts", false));
}

struct cluster_members members_load(struct site site, const struct route *running, struct str cluster,
                                    enum members_scope scope)
{
    struct cluster_members members = {0};
    for (uint32_t i = 0; i < running->broker_count; i++) {
        const struct route_broker *b = &running->brokers[i];
        if (!b->name[0] || (cluster.len > 0 && !str_is(cluster, b->cluster)) ||
            members_find(&members, str_of(b->name)))
            continue;
        struct json_doc *doc;
        struct err ignored; /* The change itself will meet the same fault. */
        if (members_describe(site, b, &doc, &ignored) == 0 && doc && is_in_scope(json_root(doc), scope))
            add_members(&members, running, b, site_first(doc, "members"));
        if (doc && json_get_bool(json_root(doc), "unconfirmed", false))
            memcpy(members.unconfirmed, b->name, sizeof members.unconfirmed);
        json_free(doc);
    }
    return members;
}

static bool answers_as_rocketmq(struct site site, const struct route_broker *group)
{
    struct runtime_info info;
    struct err ignored;
    bool is_rocketmq = runtime_info_ask_group(site, group, &info, &ignored) == 0 && info.version[0] == '\0';
    json_free(info.doc);
    return is_rocketmq;
}

int members_ask_retiring(struct site site, const struct route_broker *group, bool *is_retiring,
                         struct err *err)
{
    struct json_doc *doc;
    int rc = members_describe(site, group, &doc, err);
    const struct json *row = doc ? json_get(json_get(json_root(doc), "members"), group->name) : NULL;
    *is_retiring = json_get_bool(row, "retiring", false);
    json_free(doc);
    /* Older versions of RocketMQ never answer a request that they do not know. */
    return rc != 0 && answers_as_rocketmq(site, group) ? 0 : rc;
}

void members_release(struct cluster_members *members)
{
    free(members->at);
    *members = (struct cluster_members){0};
}

const struct route_broker *members_running_for(const struct cluster_members *members,
                                               const struct cluster_member *member)
{
    ENSURE(member >= members->at && member < members->at + members->count);
    if (!member->is_absent)
        return &member->group;
    for (uint32_t i = 0; i < members->count; i++)
        if (!members->at[i].is_absent && members->at[i].catalogue == member->catalogue)
            return &members->at[i].group;
    return NULL;
}

bool members_note_silence(struct cluster_members *members, struct site site, const char *name, int rc)
{
    struct cluster_member *member = members_find(members, str_of(name));
    if (!member || asker_was_denied(site.asker) ||
        (rc != ERR_TIMEOUT && rc != ERR_CLOSED && rc != ERR_NOT_LEADER))
        return false;
    member->is_absent = true;
    return true;
}

bool members_include_absent(const struct cluster_members *members, struct site site, const char *cluster,
                            const char *topic)
{
    struct json_doc *doc;
    struct err ignored;
    bool includes = absent_list(site, cluster, topic, &doc, &ignored) == 0;
    for (const struct json *g = doc ? json_root(doc)->first : NULL; g; g = g->next)
        includes &= members_find(members, json_get_str(g, "brokerName")) != NULL;
    json_free(doc);
    return includes;
}
