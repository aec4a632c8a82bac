/* names.c - asks for lists of names, and merges them.   */
#include "tools/mqadmin/daily/names.h"

#include "admin/listing.h"
#include "admin/plans/definitions.h"
#include "common/base/mem.h"
#include "common/protocol/internal_names.h"
#include "tools/mqadmin/cluster/accounts.h"

static int gather(struct admin *a, const char *cluster, each_group_fn *add, struct share_names *out,
                  struct err *err)
{
    struct route *brokers = NULL;
    int rc = admin_cluster_named(a, cluster, &brokers, err);
    rc = rc != 0 ? rc : each_group(a, brokers, add, out, err);
    free(brokers);
    share_names_sort(out);
    return rc;
}

int names_of_topics(struct admin *a, const char *cluster, struct share_names *out, struct err *err)
{
    struct json_doc *doc;
    struct remoting_out q = request_of(cluster ? GET_TOPICS_BY_CLUSTER : GET_ALL_TOPIC_LIST_FROM_NAMESERVER);
    if (cluster)
        remoting_put_str(&q, "cluster", str_of(cluster));
    int rc = site_namesrv_json(a->site, &q, &doc, err);
    for (const struct json *topic = site_first(doc, "topicList"); topic; topic = topic->next)
        share_names_append(out, json_str(topic));
    json_free(doc);
    share_names_sort(out);
    return rc;
}

static bool is_internal(struct str topic, const struct route *cluster)
{
    for (uint32_t i = 0; i < cluster->broker_count; i++) {
        const struct route_broker *b = &cluster->brokers[i];
        struct own_topics own = {str_of(b->cluster), str_of(b->name), STR(TOPIC_TRACE)};
        if (internal_topic(topic, &own))
            return true;
    }
    return str_starts(topic, RETRY_PREFIX) || str_starts(topic, DLQ_PREFIX);
}

int names_of_own_topics(struct admin *a, const char *cluster, struct share_names *out, struct err *err)
{
    struct route *brokers = NULL;
    struct share_names all = {0};
    int rc = admin_cluster_named(a, cluster, &brokers, err);
    rc = rc != 0 ? rc : names_of_topics(a, cluster, &all, err);
    for (uint32_t i = 0; rc == 0 && i < all.count; i++)
        if (!is_internal(str_of(all.at[i]), brokers))
            share_names_append(out, str_of(all.at[i]));
    share_names_clear(&all);
    free(brokers);
    return rc;
}

static int add_groups(struct admin *a, const struct route_broker *b, void *names, struct err *err)
{
    struct json_doc *doc;
    int rc = listing_of_group(a->site, b, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &doc, err);
    for (const struct json *group = site_first(doc, "subscriptionGroupTable"); group; group = group->next)
        if (definitions_is_users_group(group->key))
            share_names_append(names, group->key);
    json_free(doc);
    return rc;
}

int names_of_groups(struct admin *a, const char *cluster, struct share_names *out, struct err *err)
{
    return gather(a, cluster, add_groups, out, err);
}

static int add_users(struct admin *a, const struct route_broker *b, void *names, struct err *err)
{
    struct json_doc *doc;
    struct remoting_out q = accounts_request(AUTH_LIST_USER, "filter", STR(""));
    int rc = accounts_load(a, b, &q, &doc, err);
    for (const struct json *user = doc ? json_root(doc)->first : NULL; user; user = user->next)
        share_names_append(names, json_get_str(user, "username"));
    json_free(doc);
    return rc;
}

int names_of_users(struct admin *a, const char *cluster, struct share_names *out, struct err *err)
{
    return gather(a, cluster, add_users, out, err);
}
