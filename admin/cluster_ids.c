/* cluster_ids.c - reads the cluster's id from RAFT_STATUS. */
#include "admin/cluster_ids.h"

int cluster_id_ask(struct site site, const struct route_broker *group, uint64_t *id, struct err *err)
{
    struct remoting_out q;
    struct json_doc *doc;
    remoting_request(&q, REMOTING_JSON, RAFT_STATUS, 0, false);
    int rc = site_group_json(site, group, &q, &doc, err);
    *id = doc ? cluster_id_parse(json_get_str(json_root(doc), FIELD_CLUSTER_ID)) : 0;
    json_free(doc);
    return rc == ERR_UNSUPPORTED ? 0 : rc;
}
