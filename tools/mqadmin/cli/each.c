/* each.c - see each.h. */
#include "tools/mqadmin/cli/each.h"

#include <stdlib.h>

#include "tools/mqadmin/cli/report.h"

/* `why` takes the place of an earlier failure, which is printed so as not to be lost. */
static int add_failure(const struct admin *a, int earlier, const struct err *why, struct err *err)
{
    if (earlier != 0)
        report_error(a, "%s", err->text);
    *err = *why;
    return why->code;
}

int each_group(struct admin *a, const struct route *groups, each_group_fn *fn, void *arg, struct err *err)
{
    struct err why = {ERR_NOT_FOUND, "no nameserver knows such a broker"};
    bool any = false;
    int rc = 0;
    for (uint32_t i = 0; i < groups->broker_count; i++) {
        why.code = fn(a, &groups->brokers[i], arg, &why);
        if (why.code == 0)
            any = true;
        else if (why.code != ERR_NO_ROUTE && why.code != ERR_NOT_FOUND)
            rc = add_failure(a, rc, &why, err);
    }
    return any || rc != 0 ? rc : add_failure(a, 0, &why, err);
}

int each_target(struct admin *a, each_group_fn *fn, void *arg, struct err *err)
{
    struct route *groups = NULL;
    int rc = admin_targets(a, &groups, err);
    rc = rc != 0 ? rc : each_group(a, groups, fn, arg, err);
    free(groups);
    return rc;
}

int each_chosen(struct admin *a, each_group_fn *fn, void *arg, struct err *err)
{
    struct route *groups = NULL;
    int rc = admin_chosen(a, &groups, err);
    rc = rc != 0 ? rc : each_group(a, groups, fn, arg, err);
    free(groups);
    return rc;
}

static int visit_replicas(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    each_replica_fn **fn = arg;
    struct err why;
    int rc = 0;
    for (uint32_t i = 0; i < b->replica_count; i++)
        if ((*fn)(a, b, &b->replicas[i], &why) != 0)
            rc = add_failure(a, rc, &why, err);
    return rc;
}

int each_replica(struct admin *a, each_replica_fn *fn, struct err *err)
{
    return each_target(a, visit_replicas, &fn, err);
}

int each_tell(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    const struct errand *e = arg;
    const char *address = b->replicas[0].address;
    if (site_ask_group(a->site, b, e->q, e->body, NULL, err) != 0)
        return err->code = ERR_IO; /* a change that was not made is never passed over */
    if (e->before)
        report_done(a, address, "%s%s%s", e->before, address, e->after);
    return 0;
}
