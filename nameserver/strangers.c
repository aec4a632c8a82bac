/* strangers.c - keeps the list of refused brokers, and writes it as JSON and as a metric. */
#include "nameserver/strangers.h"

#include <stdio.h>

#include "common/json/json_put.h"
#include "common/protocol/cluster_id.h"
#include "common/runtime/metrics.h"

#define METRIC "ledgermq_nameserver_strangers"

void strangers_remove(struct strangers *all, uint64_t conn_id)
{
    for (uint32_t i = all->count; i-- > 0;)
        if (all->at[i].conn_id == conn_id)
            all->at[i] = all->at[--all->count];
}

void strangers_add(struct strangers *all, const struct routes_registration *reg, enum routes_refusal refusal)
{
    strangers_remove(all, reg->conn_id);
    for (uint32_t i = 0; i < all->count; i++)
        if (str_is(reg->addr, all->at[i].address) && str_is(reg->broker, all->at[i].broker))
            return;
    if (all->count == STRANGERS_MAX)
        return;
    struct stranger *s = &all->at[all->count++];
    *s = (struct stranger){.conn_id = reg->conn_id, .cluster_id = reg->cluster_id, .refusal = refusal};
    ENSURE(str_copy(reg->cluster, s->cluster, sizeof s->cluster) &&
           str_copy(reg->broker, s->broker, sizeof s->broker) &&
           str_copy(reg->addr, s->address, sizeof s->address));
}

static const char *kind_of(const struct stranger *s)
{
    return s->refusal == ROUTES_OTHER_CLUSTER ? STRANGER_OTHER_CLUSTER : STRANGER_SAME_NAME;
}

void strangers_write(const struct strangers *all, struct jw *w)
{
    jw_array(w);
    for (const struct stranger *s = all->at; s < all->at + all->count; s++) {
        jw_object(w);
        jw_put_cstr(w, "cluster", s->cluster);
        jw_put_cstr(w, "name", s->broker);
        jw_put_cstr(w, "address", s->address);
        jw_put_cstr(w, FIELD_CLUSTER_ID, cluster_id_text(s->cluster_id).text);
        jw_put_cstr(w, "kind", kind_of(s));
        jw_end_object(w);
    }
    jw_end_array(w);
}

/* routes_name_ok allows nothing that a label would have to escape. */
void strangers_print_metrics(const struct strangers *all, struct bld *out)
{
    metrics_family(out, METRIC, "1 for each broker that is kept out of the routes", METRIC_GAUGE);
    for (const struct stranger *s = all->at; s < all->at + all->count; s++) {
        char labels[sizeof *s + 64];
        snprintf(labels, sizeof labels, "cluster=\"%s\",member=\"%s\",address=\"%s\",kind=\"%s\"", s->cluster,
                 s->broker, s->address, kind_of(s));
        metrics_value(out, METRIC, "", labels, 1);
    }
}
