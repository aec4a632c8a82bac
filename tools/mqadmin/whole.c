/* whole.c - see whole.h. */
#include "tools/mqadmin/whole.h"

#include <stdlib.h>

#include "admin/absent.h"
#include "tools/mqadmin/cli/dry_run.h"
#include "tools/mqadmin/cli/following.h"
#include "tools/mqadmin/cli/report.h"

/* `unconfirmed` gets the name of a running group that shares no changes because it may be a drill. */
static bool reaches_absent(struct admin *a, const char *cluster, const char *topic, char *unconfirmed)
{
    struct route *running;
    struct err ignored;
    if (!(a->verb->flags & (VERB_SHARES | VERB_SHARES_ACCOUNTS)) ||
        site_brokers(a->site, &running, &ignored) != 0)
        return false;
    struct cluster_members members =
        members_load(a->site, running, str_of(cluster),
                     a->verb->flags & VERB_SHARES ? MEMBERS_FOR_SETTINGS : MEMBERS_FOR_ACCOUNTS);
    bool reaches = members_include_absent(&members, a->site, cluster, topic);
    memcpy(unconfirmed, members.unconfirmed, sizeof members.unconfirmed);
    members_release(&members);
    free(running);
    return reaches;
}

static bool lacks_group(struct admin *a, struct err *which, char *unconfirmed)
{
    if (!(a->verb->flags & (VERB_OF_CLUSTER | VERB_OF_TOPIC)) || admin_value_named(a, 'b', "broker"))
        return false;
    const char *topic = a->verb->flags & VERB_OF_TOPIC ? admin_value(a, 't') : NULL;
    const char *cluster = admin_value_named(a, 'c', "cluster");
    return absent_check(a->site, cluster, topic, which) != 0 &&
           !reaches_absent(a, cluster, topic, unconfirmed);
}

int whole_run(struct admin *a, struct err *err)
{
    struct err which;
    char unconfirmed[ROUTE_NAME_MAX] = "";
    if (!lacks_group(a, &which, unconfirmed))
        return dry_run_or_run(a, err);
    if (a->verb->flags & VERB_PLANS && !unconfirmed[0])
        return err_set(err, ERR_IO, "nothing was changed, %s; " GROUP_DOWN_CURE, which.text);
    int rc = dry_run_or_run(a, err);
    if (rc == ERR_INVALID)
        return rc;
    fflush(stdout);
    if (rc != 0)
        report_error(a, "%s", err->text);
    if (unconfirmed[0])
        report_notice("%s may be part of a drill, so its changes stay its own. When the "
                      "other groups are back, equalizeGroups --from %s spreads them.",
                      unconfirmed, unconfirmed);
    return err_set(err, ERR_IO, "incomplete, %s; " GROUP_DOWN_CURE, which.text);
}
