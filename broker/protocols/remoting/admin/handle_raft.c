/*
 * handle_raft.c - how the log looks from this replica (RAFT_STATUS), handing the lead over (RAFT_TRANSFER), and
 * draining it (DRAIN_REPLICA). These are not RocketMQ's requests: our mqadmin sends them.
 */
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/replica/replica_drain.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/admin/can_stop.h"
#include "broker/protocols/remoting/admin/raft_status.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/protocols/remoting/sites/newest_time.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/broker_ids.h"
#include "common/protocol/codes.h"

struct status_answer {
    struct reply_to reply;
    struct bld body;
    struct jw w;
};

static void finish(struct status_answer *a)
{
    jw_end_object(&a->w);
    reply_body(&a->reply, &a->body);
    free(a);
}

static void on_can_stop(void *arg, const char *why_not)
{
    struct status_answer *a = arg;
    jw_put_bool(&a->w, "canStop", !why_not);
    if (why_not)
        jw_put_cstr(&a->w, "cannotStop", why_not);
    finish(a);
}

static void on_newest_time(void *arg, uint64_t wall_ms)
{
    struct status_answer *a = arg;
    jw_put_u64(&a->w, "newestTime", wall_ms);
    finish(a);
}

static void put_drain(const struct report_handlers *handlers, struct jw *w)
{
    char why[REPLICA_DRAIN_TEXT_MAX];
    bool is_complete = replica_drain_is_complete(handlers->replica_drain, why);
    jw_put_bool(w, "drained", is_complete);
    if (!is_complete)
        jw_put_cstr(w, "notDrained", why);
    jw_put_bool(w, "drainEnded", !replica_drain_is_on(handlers->replica_drain, handlers->f->self));
    jw_put_u64(w, "drainClients", replica_drain_count_clients(handlers->replica_drain));
}

void handle_raft_status(struct request *req)
{
    const struct report_handlers *handlers = req->user;
    struct status_answer *a = mem_new(1, sizeof *a);
    *a = (struct status_answer){.reply = req->reply, .body = bld_of(FRONT_BODY_MAX)};
    a->w = jw_of(&a->body);
    jw_object(&a->w);
    raft_status_put(handlers->raft_status, &a->w,
                    (remoting_bool_or(req->cmd, "history", false) ? RAFT_STATUS_HISTORY : 0u) |
                        (remoting_bool_or(req->cmd, "load", false) ? RAFT_STATUS_LOAD : 0u));
    if (remoting_bool_or(req->cmd, "drained", false))
        put_drain(handlers, &a->w);
    /* A forwarded request has to be answered before its handler returns. */
    if (!req->origin && remoting_bool_or(req->cmd, "canStop", false))
        can_stop_ask(handlers->raft_status, on_can_stop, a);
    else if (!req->origin && remoting_bool_or(req->cmd, "newestTime", false))
        newest_time_find(handlers->f, on_newest_time, a);
    else
        finish(a);
}

/* `to` is the number in dLegerSelfId; -1 or nothing: whoever has the most of the log. */
void handle_raft_transfer(struct request *req)
{
    const struct report_handlers *handlers = req->user;
    const struct front *f = handlers->f;
    int64_t to = remoting_i64_or(req->cmd, "to", -1);
    int rc = to < -1 || to > 1000000 ? ERR_INVALID
                                     : dl_node_transfer(f->node, to < 0 ? DL_NOBODY : (dl_peer_t)to + 1);
    struct dl_peer_view peer;
    if (rc == ERR_AGAIN && to >= 0 && dl_node_peer_view(f->node, (dl_peer_t)to + 1, &peer) && peer.is_barred)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "n%lld is %s", (long long)to,
                   replica_drain_is_on(handlers->replica_drain, (dl_peer_t)to + 1)
                       ? "drained"
                       : "in one of barredLeaderZones");
    else if (rc == ERR_INVALID || (to >= 0 && members_is_standby(f->members, (dl_peer_t)to + 1)))
        reply_code(&req->reply, RC_INVALID_PARAMETER, "n%lld is not another voter of this group",
                   (long long)to);
    else if (rc)
        gate_reply_failed(&req->reply, rc);
    else
        reply_ok(&req->reply);
}

struct drain_request {
    const struct front *f;
    const struct report_handlers *handlers;
    struct reply_to reply;
};

static void begin_drain(void *arg, const char *why_not)
{
    struct drain_request *r = arg;
    if (why_not || r->f->stopped) {
        reply_code(&r->reply, RC_SYSTEM_ERROR, "%s", why_not ? why_not : "this broker ends");
    } else {
        replica_drain_set(r->handlers->replica_drain, true);
        reply_ok(&r->reply);
    }
    free(r);
}

static bool is_at_group_port(const struct front *f, const struct request *req)
{
    const struct settings *s = f->settings;
    return s->group_address && req->conn && conn_listener_port(req->conn) != s->listen_port &&
           conn_listener_port(req->conn) != s->listen_port - VIP_PORT_DISTANCE;
}

void handle_drain_replica(struct request *req)
{
    const struct report_handlers *handlers = req->user;
    if (req->origin || is_at_group_port(handlers->f, req)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER,
                   "a drain needs the replica's own address, not the group address");
    } else if (remoting_bool_or(req->cmd, "cancel", false)) {
        replica_drain_set(handlers->replica_drain, false);
        reply_ok(&req->reply);
    } else {
        can_stop_ask(
            handlers->raft_status, begin_drain,
            mem_copy(&(struct drain_request){.f = handlers->f, .handlers = handlers, .reply = req->reply},
                     sizeof(struct drain_request)));
    }
}
