/*
 * gate.h - where and when a request is handled that only the leader may answer (flag ROW_LEADER).
 *
 *   this replica leads and may answer it ........... here, at once
 *   another replica leads and is in reach .......... its frame goes there, and what comes back goes to the client
 *   neither (election, hand-over, lease lost) ...... it waits here, until its client has given up
 *
 * The writes of one client connection keep their order on every way (turns.h).
 *
 * For handlers: answer by req->reply and return, and there is nothing else to do. To answer later, take the record
 * with gate_keep, or have an entry proposed with gate_propose. Loop thread.
 */
#ifndef BROKER_FRONT_GATE_H
#define BROKER_FRONT_GATE_H

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/context/events.h"
#include "broker/pipeline/request/pending.h"
#include "common/runtime/metrics.h"
#include "dledger/node.h"

/* Routing flags of requests.def. */
enum {
    ROW_LOCAL = 0,        /* any replica answers from what it has (heartbeats, statistics) */
    ROW_LEADER = 1u << 0, /* the leader answers: others send it there, or let it wait while there is none */
    ROW_WRITE = 1u << 1,  /* ends in a log entry: never sent a second time once it may have been stored */
    ROW_SEND = 1u << 2,   /* waits for a leader for parkSendMs instead of parkReadMs */
    ROW_LONG = 1u << 3,   /* the leader may hold it for long (pulls) */
    /* A write that may be answered without an entry, from what is applied here. Who was the leader until just now must
     * not say "there is no such transaction": its successor may have it. So it waits for the lease, as reads do. */
    ROW_ASKS = 1u << 4,
    /* With slaveReadEnable a follower tries it first (pending.on_follower), and calls gate_again if it cannot
     * answer. */
    ROW_FOLLOWER = 1u << 5,
    /* It is routed as a read, but like a write it is never sent a second time once it may have been stored. */
    ROW_ONCE = 1u << 6,
    /* It comes from another group, and is handled while this one catches up with the catalogue. */
    ROW_CLUSTER = 1u << 7,
};

struct gate_counters {
    metric_t waited;            /* requests that found no leader at once */
    metric_t sends_refused;     /* of our own clients: no leader, or no room */
    metric_t relayed;           /* sent to the leader */
    metric_t relayed_here;      /* sent to us by other replicas */
    metric_t early_unconfirmed; /* answered early, and then not seen committed */
};

struct gate_opts {
    struct loop *loop;
    const struct settings *settings;
    struct dl_node *node;
    struct dl_store *store;
    const struct state *state;
    struct dl_transport *transport;
    struct dispatch *dispatch; /* its `run` hook calls gate_run */
    struct proposals *proposals;
    const struct clients *clients;
    const char *(*client_id)(const struct clients *c, uint64_t handle_id); /* clients_id_of */
    /* The leader has answered a pull that we relayed. False: the client was answered otherwise. */
    bool (*may_pass_on)(struct pending *p);
    /* That answer, which is lent, does not reach its client. */
    void (*on_response_dropped)(struct pending *p, struct str frame);
    dl_peer_t self;
};

struct gate *gate_new(const struct gate_opts *opts);
/* After gate_stop. Requests of other replicas that still wait end without an answer. Kept ones must have ended. */
void gate_free(struct gate *g);

/* ---- for handlers ---- */

/* The record of a request whose handler goes on with it later. Ends with gate_end or gate_again. */
struct pending *gate_keep(const struct request *req);
/* A kept request has been answered (through p->reply), or nobody waits for it any more. */
void gate_end(struct pending *p);
/* A kept request starts over, here or at another leader: what it waited for is there, or we lead no longer. */
void gate_again(struct pending *p);
/* A kept write is on its way to another group, on a path that keeps order. The next of its connection may follow. */
void gate_let_next_pass(struct pending *p);
/* As many requests wait or are kept as parkMaxBytes allows, or would be with `more_bytes`: refuse instead of keeping.
 * Pulls do not count. Sends cannot take all of that room; the answer is for the request whose handler runs. */
bool gate_is_full(const struct gate *g, uint64_t more_bytes);
void gate_refuse_full(struct pending *p);
/* A request was answered with "busy" (2) or "not available" (14), and its client may ask again. If it is a send that
 * belongs to a chain, all that follow in this chain are refused as well. */
void gate_refused(struct pending *p);
/* The same for a request that was answered before it came to gate_run. */
void gate_refused_before(struct gate *g, const struct request *req, const struct dispatch_row *row);
/* These two do the same after a refusal by a quota, which does not count as a fault of the broker. */
void gate_throttled(struct pending *p);
void gate_throttled_before(struct gate *g, const struct request *req, const struct dispatch_row *row);
/* Returns the way to refuse a send over a rate quota (pacer.h). */
struct reply_to gate_paced_reply(const struct pending *p);
/* Propose the entry a request asks for; `buf` as in propose.h. While the log has no room the request waits, and what is
 * surely not stored because the leader has changed starts over, as long as the client waits; everything else comes to
 * `done`, which answers. */
void gate_propose(const struct request *req, uint32_t kind, struct buf *buf, pending_fn done);
/* The same for a send. While it is under way its frame is not kept, if `remake` can make one from the entry. */
void gate_propose_remakable(const struct request *req, uint32_t kind, struct buf *buf, pending_fn done,
                            pending_remake_fn remake);
/* The same for one message that is answered after its commit. It may share an entry: see propose_message. */
void gate_propose_message(const struct request *req, uint32_t kind, const struct new_message *message,
                          pending_fn done, pending_remake_fn remake);
/* The same for a kept request. From now on the next write of its connection need not wait for it: the clients of
 * RocketMQ send everything of a process over one connection, and one after another would take a disk's time each. */
void gate_propose_kept(struct pending *p, uint32_t kind, struct buf *buf, pending_fn done);
/* The same for a message of proto/command.proto, answered by gate_reply_result. */
void gate_propose_command(const struct request *req, uint32_t kind, ProtobufCMessage *m);
/* A pending_fn: answers with "ok" or with apply's refusal. */
void gate_reply_result(struct pending *p, int err, const struct dl_entry *e, const struct state_result *r);
/* Answer for an entry that came to nothing: ERR_* as a code of RocketMQ with a remark that says what is known. */
void gate_reply_failed(const struct reply_to *to, int err);
/* Returns true, and answers with the cause, if an entry came to nothing or apply has refused it. `r` may be NULL. */
bool gate_reply_if_failed(const struct reply_to *to, int err, const struct state_result *r);

const struct gate_role *gate_role(const struct gate *g);
/* We lead and no other replica can have been elected: what is applied here is the truth. */
bool gate_can_read(const struct gate *g);
/* We lead and are not handing over. The log decides whether it is still true. */
bool gate_can_write(const struct gate *g);
/* While the gate is paused, this replica handles no request as the leader. They wait in their order. Pauses
 * nest. */
void gate_pause(struct gate *g, bool paused);
bool gate_is_paused(const struct gate *g);
/* Like propose_command, but the gate is paused until just before `done`, which is not NULL, is called. */
void gate_propose_paused(struct gate *g, uint32_t kind, ProtobufCMessage *m, proposed_fn done, void *ctx);
/* Until this time of the loop, the group has missed no change of the cluster's catalogue. With 0 it is catching up, and
 * requests wait as if the gate were paused. */
void gate_set_current_until(struct gate *g, uint64_t until_ms);
bool gate_is_current(const struct gate *g);
/* Requests somebody waits for. Long polls do not count, until gate_end_pulls says that they are to be answered. */
uint64_t gate_unanswered(const struct gate *g);
/* This process ends: answer the clients whose pulls the leader holds, or would be given to hold. RocketMQ's would ask
 * anew only after 30 s. Pulls that are held here: hold_end_all. */
void gate_end_pulls(struct gate *g);
struct gate_counters *gate_counters(struct gate *g);

/* ---- for modules.def ---- */

/* The dispatch hook: every request comes through here. */
void gate_run(struct gate *g, struct request *req, const struct dispatch_row *row);
/* Another replica has sent a client's frame, because it takes us for the leader. */
void gate_on_relay(struct gate *g, dl_peer_t from, uint64_t ticket, const struct dl_relay *relay);
void gate_on_changed(struct gate *g, const struct gate_role *role);
/* This broker is about to end, and has no leader any more: who waits, or comes back from now on, is told so. */
void gate_stop(struct gate *g);
/* Returns true if a request was given up for lack of a leader since the last call. */
bool gate_take_outage(struct gate *g);
/* For whom the group waits before it can have a leader (forming.h), to be told to clients; "" when for nobody. */
void gate_set_missing(struct gate *g, const char *text);
/* The log has moved on, so it may have room again. */
void gate_on_applied(struct gate *g);
/* After dl_node_turn_end: what was proposed in this turn is in the log. */
void gate_on_turn_end(struct gate *g);
/* A client's connection has closed. */
void gate_on_close(struct gate *g, uint64_t handle_id);

extern const struct module gate_module;

#endif
