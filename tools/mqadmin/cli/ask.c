/* ask.c - see ask.h. */
#include "tools/mqadmin/cli/ask.h"

#include "common/base/mem.h"

struct site admin_site(const struct admin *a)
{
    return (struct site){a->asker, &a->namesrv};
}

int admin_ask_group(struct admin *a, const struct route_broker *b, struct remoting_out *q,
                    struct answer *answer, struct err *err)
{
    return site_ask_group(admin_site(a), b, q, STR(""), answer, err);
}

int admin_ask_namesrv(struct admin *a, struct remoting_out *q, struct answer *answer, struct err *err)
{
    return site_ask_namesrv(admin_site(a), q, answer, err);
}

/* ---- answers that are JSON ---- */

int admin_group_json(struct admin *a, const struct route_broker *b, struct remoting_out *q,
                     struct json_doc **out, struct err *err)
{
    return site_group_json(admin_site(a), b, q, out, err);
}

int admin_address_json(struct admin *a, const char *address, struct remoting_out *q, struct json_doc **out,
                       struct err *err)
{
    return site_address_json(admin_site(a), address, q, out, err);
}

/* ---- answers that are yes or no ---- */

int admin_tell(struct admin *a, const char *address, struct remoting_out *q, struct str body, struct err *err)
{
    struct answer r;
    int rc = site_ask_address(admin_site(a), address, q, body, &r, err);
    if (rc == 0)
        answer_release(&r);
    return rc;
}

int admin_tell_group(struct admin *a, const struct route_broker *b, struct remoting_out *q, struct str body,
                     struct err *err)
{
    struct answer r;
    int rc = site_ask_group(admin_site(a), b, q, body, &r, err);
    if (rc == 0)
        answer_release(&r);
    return rc;
}

int admin_tell_namesrvs(struct admin *a, struct remoting_out *q, struct str body, struct err *err)
{
    int rc = a->namesrv.count > 0 ? 0 : err_set(err, ERR_INVALID, NO_NAMESRV);
    for (uint32_t i = 0; i < a->namesrv.count; i++) {
        int failed = admin_tell(a, a->namesrv.at[i], q, body, err);
        rc = failed != 0 ? failed : rc;
    }
    return rc;
}

/* ---- brokers ---- */

int admin_cluster_load(struct admin *a, struct route **out, struct err *err)
{
    return site_brokers(admin_site(a), out, err);
}

int admin_cluster_named(struct admin *a, const char *cluster, struct route **out, struct err *err)
{
    int rc = admin_cluster_load(a, out, err);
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
    struct route_replica *replica = one->brokers[0].replicas;
    one->broker_count = one->brokers[0].replica_count = 1;
    snprintf(replica->address, sizeof replica->address, "%s", admin_value(a, 'b'));
    return 0;
}
