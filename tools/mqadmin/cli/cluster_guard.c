/* cluster_guard.c - asks the brokers that a command names, or else the cluster's groups, for their id. */
#include "tools/mqadmin/cli/cluster_guard.h"

#include <stdlib.h>

#include "admin/status.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/connection.h"

struct guard {
    struct admin *a;
    bool is_confirmed;
    struct err doubt; /* why the last broker did not confirm the id */
};

static int check_group(struct guard *g, const struct route_broker *group, const char *name, struct err *err)
{
    uint64_t id;
    if (cluster_id_ask(g->a->site, group, &id, &g->doubt) != 0)
        return 0;
    if (id == 0)
        err_set(&g->doubt, ERR_UNSUPPORTED, "%s has no id", name);
    else if (id != g->a->cluster_id)
        return err_set(err, ERR_FOREIGN,
                       "nothing was changed: the profile is for cluster %s, and %s belongs to %s",
                       cluster_id_text(g->a->cluster_id).text, name, cluster_id_text(id).text);
    g->is_confirmed |= id != 0;
    return 0;
}

static int check_address(struct guard *g, const char *address, struct err *err)
{
    struct route_broker group = site_group_at(address);
    return check_group(g, &group, address, err);
}

/* The profile's own nameservers can be repaired while no broker runs. */
static int check_listed(struct guard *g, struct err *err)
{
    struct route *groups = NULL;
    int rc = site_brokers(g->a->site, &groups, err);
    bool is_empty = rc == 0 && groups->broker_count == 0;
    free(groups);
    g->is_confirmed = is_empty && g->a->has_profile_nameservers;
    if (rc != 0 || is_empty)
        return rc;
    rc = admin_cluster_named(g->a, admin_value_named(g->a, 'c', "cluster"), &groups, err);
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; rc == 0 && i < groups->broker_count; i++)
        rc = check_group(g, &groups->brokers[i], groups->brokers[i].name, err);
    free(groups);
    return rc;
}

int cluster_guard_check(struct admin *a, struct err *err)
{
    if (a->cluster_id == 0 || !(a->verb->flags & VERB_CHANGES) || a->verb->flags & VERB_JOINS)
        return 0;
    struct guard g = {a, .doubt = {.text = "no group is in the routes"}};
    uint32_t at = 0;
    const char *address = connection_next_broker(a, &at);
    int rc = address ? 0 : check_listed(&g, err);
    for (; address && rc == 0; address = connection_next_broker(a, &at))
        rc = check_address(&g, address, err);
    if (rc == 0 && !g.is_confirmed)
        return err_set(err, ERR_IO,
                       "nothing was changed: no broker confirms the profile's cluster %s: %s; "
                       "to go on without this check, remove clusterId from the profile",
                       cluster_id_text(a->cluster_id).text, g.doubt.text);
    return rc;
}
