/* status.c - asks for a broker's Raft status and runtime information; see status.h. */
#include "admin/status.h"

void runtime_info_read(struct json_doc *doc, struct runtime_info *out)
{
    const struct json *table = doc ? json_get(json_root(doc), "table") : NULL;
    *out = (struct runtime_info){.doc = doc, .table = table};
    RUNTIME_FIELDS(JSON_READ)
    for (enum exposure how = 0; how < EXPOSURES; how++)
        out->is_exposed[how] = json_get_bool(table, exposure_words[how].figure, false);
}

/* Asks `group`, or else `address`. */
static int ask_json(struct site site, const struct route_broker *group, const char *address, int32_t code,
                    const char *part, struct json_doc **doc, struct err *err)
{
    struct remoting_out q = request_of(code);
    if (part)
        remoting_put_bool(&q, part, true);
    return group ? site_group_json(site, group, &q, doc, err)
                 : site_address_json(site, address, &q, doc, err);
}

int runtime_info_ask(struct site site, const char *address, struct runtime_info *out, struct err *err)
{
    int rc = ask_json(site, NULL, address, GET_BROKER_RUNTIME_INFO, NULL, &out->doc, err);
    runtime_info_read(out->doc, out);
    return rc;
}

int runtime_info_ask_group(struct site site, const struct route_broker *group, struct runtime_info *out,
                           struct err *err)
{
    int rc = ask_json(site, group, NULL, GET_BROKER_RUNTIME_INFO, NULL, &out->doc, err);
    runtime_info_read(out->doc, out);
    return rc;
}

int status_ask(struct site site, const char *address, const char *part, struct replica_status *out,
               struct err *err)
{
    int rc = ask_json(site, NULL, address, RAFT_STATUS, part, &out->doc, err);
    replica_status_read(out->doc, out);
    return rc;
}

int status_ask_group(struct site site, const struct route_broker *group, struct replica_status *out,
                     struct err *err)
{
    int rc = ask_json(site, group, NULL, RAFT_STATUS, NULL, &out->doc, err);
    replica_status_read(out->doc, out);
    return rc;
}

int cluster_id_ask(struct site site, const struct route_broker *group, uint64_t *id, struct err *err)
{
    struct replica_status status;
    int rc = status_ask_group(site, group, &status, err);
    *id = cluster_id_parse(status.cluster_id);
    json_free(status.doc);
    return rc == ERR_UNSUPPORTED ? 0 : rc;
}
