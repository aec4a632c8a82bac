/* nameserver.c - lists the groups of a cluster; see nameserver.h. A replica's address is "GROUP:ID". */
#include "tests/sim/world/nameserver.h"

#include <stdio.h>

#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/remoting.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/roster.h"
#include "tests/sim/replica/replica.h"

#define LOOK_US        (300 * MS) /* mean */
#define BODY_BYTES_MAX 4096u
#define CLUSTER_NAME   "DefaultCluster"

struct nameserver {
    struct sim_cluster *cluster;
    struct listing {
        set_t replicas;
        dl_peer_t leader;
        bool was_listed;
    } groups[SIM_GROUPS_MAX];
};

static void look(void *arg, uint64_t group, uint64_t unused)
{
    struct nameserver *ns = arg;
    struct world *w = &ns->cluster->groups[group];
    struct listing *listing = &ns->groups[group];
    (void)unused;
    *listing = (struct listing){.was_listed = listing->was_listed || listing->replicas};
    for (dl_peer_t id = 1; id <= w->replicas && !ns->cluster->is_cut[group][NAMESERVER_PLACE]; id++) {
        if (!replica_alive(w->replica[id - 1]) || !roster_has(w->roster, id))
            continue;
        listing->replicas |= set_of(id);
        if (replica_leads(w->replica[id - 1]))
            listing->leader = id;
    }
    world_after(w, rng_below(&w->rng, 2 * LOOK_US), look, ns, group, 0);
}

static void put_addresses(struct jw *out, const char *broker, const struct listing *listing)
{
    jw_put_object(out, "brokerAddrs");
    for (dl_peer_t id = 1; id <= SIM_REPLICAS_MAX; id++) {
        char broker_id[12], address[32];
        if (!(listing->replicas & set_of(id)))
            continue;
        snprintf(broker_id, sizeof broker_id, "%u", id == listing->leader ? 0 : id);
        snprintf(address, sizeof address, "%s:%u", broker, id);
        jw_put_cstr(out, broker_id, address);
    }
    jw_end_object(out);
}

static void write_running(const struct nameserver *ns, struct jw *out)
{
    jw_object(out);
    jw_put_object(out, "brokerAddrTable");
    for (uint32_t i = 0; i < ns->cluster->count; i++) {
        const char *broker = ns->cluster->groups[i].broker;
        if (!ns->groups[i].replicas)
            continue;
        jw_put_object(out, broker);
        jw_put_cstr(out, "cluster", CLUSTER_NAME);
        put_addresses(out, broker, &ns->groups[i]);
        jw_end_object(out);
    }
    jw_end_object(out);
    jw_end_object(out);
}

static void write_absent(const struct nameserver *ns, struct jw *out)
{
    jw_array(out);
    for (uint32_t i = 0; i < ns->cluster->count; i++) {
        if (ns->groups[i].replicas || !ns->groups[i].was_listed)
            continue;
        jw_object(out);
        jw_put_cstr(out, "brokerName", ns->cluster->groups[i].broker);
        jw_end_object(out);
    }
    jw_end_array(out);
}

struct buf *nameserver_answer(struct nameserver *ns, const struct buf *request)
{
    struct remoting_cmd cmd = {0};
    int rc = remoting_decode(request->data, request->len, &cmd, NULL);
    ENSURE(rc == 0);
    struct bld body = bld_of(BODY_BYTES_MAX);
    struct jw json = jw_of(&body);
    if (cmd.code == ABSENT_BROKERS)
        write_absent(ns, &json);
    else
        write_running(ns, &json);
    if (cmd.code != ABSENT_BROKERS && cmd.code != GET_BROKER_CLUSTER_INFO)
        world_fail(ns->cluster->groups, "the model of the nameserver does not know request %d", cmd.code);
    struct remoting_out out;
    struct buf *frame;
    remoting_response(&out, &cmd, RC_SUCCESS, (struct str){0});
    rc = remoting_encode(&out, body.b->data, body.b->len, &frame);
    ENSURE(rc == 0);
    bld_drop(&body);
    remoting_release(&cmd);
    return frame;
}

struct replica *nameserver_resolve(const struct nameserver *ns, const char *host, uint16_t port)
{
    const struct world *w = cluster_group(ns->cluster, host);
    ENSURE(port >= 1 && port <= w->replicas);
    return w->replica[port - 1];
}

void nameserver_start(struct sim_cluster *c)
{
    c->nameserver = world_alloc(c->groups, sizeof *c->nameserver);
    c->nameserver->cluster = c;
    for (uint32_t i = 0; i < c->count; i++)
        world_after(&c->groups[i], 0, look, c->nameserver, i, 0);
}
