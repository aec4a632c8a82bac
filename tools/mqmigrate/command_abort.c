/* command_abort.c - `mqmigrate abort` asks `follow` to end the migration, and does whatever that leaves undone. */
#include <unistd.h>

#include "common/base/escape.h"
#include "tools/mqmigrate/commands.h"
#include "tools/mqmigrate/cutover/cutover.h"
#include "tools/mqmigrate/cutover/rocketmq.h"

#define POLL_US 50000u

static int check_phase(const struct cutover *c, struct err *err)
{
    if (c->status.phase == MIGRATION_NONE)
        return err_set(err, ERR_NOT_FOUND, "the group has no migration");
    if (c->status.phase == MIGRATION_COMMITTED)
        return err_set(err, ERR_INVALID,
                       "the migration is committed, and LedgerMQ serves %s; the way back is export",
                       c->status.broker_name);
    return 0;
}

static bool is_undone(const struct cutover *c)
{
    return c->status.phase == MIGRATION_ABORTED && !c->note.is_rerouted && !note_fenced_replica(&c->note);
}

/* Only `follow` can serve the clients that still call its proxy. */
static int await_follower(struct cutover *c, struct err *err)
{
    int rc = check_phase(c, err);
    while (rc == 0 && !is_undone(c) && cutover_has_follower(c)) {
        if (c->status.phase != MIGRATION_ABORTED && strcmp(c->status.wanted, "abort") != 0)
            rc = target_want(c->target, "abort", err);
        usleep(POLL_US);
        rc = rc != 0 ? rc : cutover_load(c, err);
        rc = rc != 0 ? rc : check_phase(c, err);
        cutover_print_step(c);
    }
    rc = rc != 0 ? rc : cutover_load(c, err);
    return rc != 0 ? rc : check_phase(c, err);
}

/* A nameserver still lists the proxy if its machine has vanished without closing the connection. */
static int unregister_proxy(struct cutover *c, const char *nameserver, struct err *err)
{
    struct route_broker route;
    int rc = rocketmq_read_route(c->rocketmq.site, nameserver, c->status.broker_name, &route, err);
    int leader = rc == 0 ? route_leader(&route) : -1;
    if (leader < 0 || strcmp(route.replicas[leader].address, c->note.proxy) != 0)
        return rc;
    return rocketmq_unregister(c->rocketmq.site, nameserver, &route, &route.replicas[leader], err);
}

/* A failure is only a delay: nameservers forget the proxy, and brokers register every 30 s. */
static void restore_route(struct cutover *c)
{
    struct addresses nameservers;
    struct err err;
    if (addresses_parse(c->note.nameservers, &nameservers, &err) != 0)
        nameservers.count = 0;
    for (uint32_t i = 0; i < nameservers.count; i++)
        if (unregister_proxy(c, nameservers.at[i], &err) != 0)
            escape_fprintf(stderr, "mqmigrate: a nameserver may name the proxy for two more minutes: %s\n",
                           err.text);
    for (uint32_t i = 0; i < c->note.replica_count; i++)
        if (rocketmq_register_now(c->rocketmq.site, c->note.replicas[i].address, &err) != 0)
            escape_fprintf(stderr, "mqmigrate: a replica has not registered again yet: %s\n", err.text);
    c->note.is_rerouted = false;
}

static int undo(struct cutover *c, struct err *err)
{
    int rc = cutover_claim(c, err);
    rc = rc != 0 ? rc : check_phase(c, err);
    if (rc == 0 && c->status.phase != MIGRATION_ABORTED) {
        rc = cutover_set_phase(c, MIGRATION_COPYING, err);
        rc = rc != 0 ? rc : target_abort(c->target, err);
    }
    if (rc != 0)
        return rc;
    struct err unlifted;
    bool is_lifted = cutover_lift_fences(c, &unlifted) == 0;
    if (c->note.is_rerouted)
        restore_route(c);
    cutover_report(c, "The migration is aborted.");
    rc = cutover_save(c, err);
    return is_lifted ? rc : err_set(err, unlifted.code, "run abort again, because %s", unlifted.text);
}

int command_abort(const struct options *o, struct err *err)
{
    struct cutover c;
    int rc = cutover_open(&c, o, err);
    rc = rc != 0 ? rc : await_follower(&c, err);
    if (rc == 0 && !is_undone(&c))
        rc = undo(&c, err);
    if (rc == 0)
        escape_printf("RocketMQ keeps %s. Another migration needs a group with empty stores.\n",
                      c.status.broker_name);
    cutover_close(&c);
    return rc;
}
