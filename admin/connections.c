/* connections.c - asks each replica for a user's connections; see connections.h. */
#include "admin/connections.h"

int connections_of_user(struct site site, const struct route *groups, const char *user,
                        connections_visit *visit, void *arg, struct err *err)
{
    int rc = 0;
    for (const struct route_broker *b = groups->brokers; b < groups->brokers + groups->broker_count; b++) {
        for (const struct route_replica *r = b->replicas; r < b->replicas + b->replica_count; r++) {
            struct remoting_out q = request_with(USER_CONNECTIONS, "username", str_of(user));
            struct json_doc *doc;
            struct err why;
            int failed = site_address_json(site, r->address, &q, &doc, &why);
            if (failed != 0 && rc == 0)
                rc = err_set(err, failed, "the list is incomplete: %s", why.text);
            for (const struct json *c = site_first(doc, "connections"); c; c = c->next)
                visit(arg, b->name, r->address, c);
            json_free(doc);
        }
    }
    return rc;
}
