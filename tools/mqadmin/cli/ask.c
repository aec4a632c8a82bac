/* ask.c - see ask.h. */
#include "tools/mqadmin/cli/ask.h"

#include "common/base/mem.h"

int admin_tell_namesrvs(struct admin *a, struct remoting_out *q, struct str body, struct err *err)
{
    int rc = a->namesrv.count > 0 ? 0 : err_set(err, ERR_INVALID, NO_NAMESRV);
    for (uint32_t i = 0; i < a->namesrv.count; i++) {
        int failed = site_ask_address(a->site, a->namesrv.at[i], q, body, NULL, err);
        rc = failed != 0 ? failed : rc;
    }
    return rc;
}

int admin_cluster_named(struct admin *a, const char *cluster, struct route **out, struct err *err)
{
    int rc = site_brokers(a->site, out, err);
    if (rc != 0 || !cluster)
        return rc;
    struct route *c = *out;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < c->broker_count; i++)
        if (strcmp(c->brokers[i].cluster, cluster) == 0)
            c->brokers[kept++] = c->brokers[i];
    c->broker_count = kept;
    if (kept > 0)
        return 0;
    free(c);
    *out = NULL;
    return err_set(err, ERR_NOT_FOUND, "no nameserver knows a cluster named %s", cluster);
}

int admin_targets(struct admin *a, struct route **out, struct err *err)
{
    if (admin_has(a, 'b') == admin_has(a, 'c'))
        return err_set(err, ERR_INVALID,
                       "where? Give either -b with a broker's address or -c with a cluster name");
    if (admin_has(a, 'c'))
        return admin_cluster_named(a, admin_value(a, 'c'), out, err);
    struct route *one = *out = mem_new(1, sizeof *one + sizeof one->brokers[0]);
    one->brokers[one->broker_count++] = site_group_at(admin_value(a, 'b'));
    return 0;
}

int admin_chosen(struct admin *a, struct route **out, struct err *err)
{
    return admin_has(a, 'b') ? admin_targets(a, out, err)
                             : admin_cluster_named(a, admin_value(a, 'c'), out, err);
}

void admin_put_option(const struct admin *a, struct remoting_out *q, const char *field, char letter)
{
    if (admin_has(a, letter))
        remoting_put_str(q, field, str_of(admin_value(a, letter)));
}
