/* absent.c - see admin/absent.h. */
#include "admin/absent.h"

#include <stdio.h>

#include "common/protocol/codes.h"

#define NODES_MAX 10000u

static int name_groups(const struct json *list, struct err *err)
{
    char names[120];
    size_t len = 0;
    for (const struct json *g = list->first; g && len < sizeof names; g = g->next) {
        struct str name = json_get_str(g, "brokerName");
        len += (size_t)snprintf(names + len, sizeof names - len, "%s%.*s", len > 0 ? ", " : "", (int)name.len,
                                name.p);
    }
    return len == 0 ? 0 : err_set(err, ERR_IO, "a whole broker group is down: %s", names);
}

int absent_list(struct site site, const char *cluster, const char *topic, struct json_doc **out,
                struct err *err)
{
    *out = NULL;
    struct remoting_out q = request_with(ABSENT_BROKERS, "cluster", str_of(cluster ? cluster : ""));
    remoting_put_str(&q, "topic", str_of(topic ? topic : ""));
    for (uint32_t i = 0; i < site.namesrv->count; i++) {
        struct answer r;
        struct err why;
        if (ask(site.asker, site.namesrv->at[i], &q, NULL, 0, &r, &why) != 0)
            continue;
        int rc = r.code == RC_SUCCESS ? json_parse(answer_body(&r), NODES_MAX, out, err) : 0;
        answer_release(&r);
        return rc;
    }
    return 0;
}

int absent_check(struct site site, const char *cluster, const char *topic, struct err *err)
{
    struct json_doc *doc;
    int rc = absent_list(site, cluster, topic, &doc, err);
    if (doc)
        rc = name_groups(json_root(doc), err);
    json_free(doc);
    return rc;
}
