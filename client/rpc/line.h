/*
 * line.h - requests to one broker group (brokerName): all its replicas seen as one party that answers.
 *
 * A group has one leader, but any replica may be asked: one of ours relays to the leader or keeps the
 * request until there is one. So a line sends to the current replica, and when that fails - refused, reset,
 * silent beyond the request's answer budget, or answering "not available" (14) - it goes to the next one at
 * once, with everything that was in flight, in order, until the answer comes or the deadline passes. A
 * request may thus be carried out twice; who cannot bear that sets CALL_ONCE. A replica that is too busy (2), or leads
 * and is not available, is not asked again at once: the next one is, after a pause that grows, or a new leader.
 *
 *   new --line_send--> in flight on a link --answer--> done
 *                          |     ^
 *        lost, 14, 2, silent     | next link, or the same after LINE_PAUSE_MS
 *                          v     |
 *                        waiting-+--deadline--> done (ERR_TIMEOUT)
 *
 * A message gives each attempt half of the time that it has left, for connecting and for a first sign of life, so that
 * the next replica has time too. In the middle of that half the silent replica is asked a question that needs no disk.
 * If it answers, it is only slow, and the message stays there for its whole answer budget.
 *
 * Messages keep their order (CALL_IN_ORDER) whatever replicas do: after a refusal or a change of replica none leaves
 * before all that are in flight have come back (common/rpc/turns.h, docs/internals/design/producing.md).
 *
 * TLS and signatures are those of the loop's credentials (common/auth/credentials.h); each attempt is signed anew. A
 * replica at which TLS fails is left alone for a second. When it has failed at all of them, calls end with ERR_TLS.
 *
 * Invariant: a call is in exactly one list, a link's `in_flight` or `writing` (one-way) or the line's
 * `waiting` or `queued`, from line_send to its `done`. Frames are encoded once, in the binary form, whose opaque has a
 * fixed place. Loop thread only. Used by the rest of client/ and, as the cheap way in, by tools/mqperf/mqperf.
 */
#ifndef CLIENT_LINE_H
#define CLIENT_LINE_H

#include "client/message/limits.h"
#include "client/rpc/call.h"
#include "common/rpc/dispatch.h"

#define LINE_REPLICAS_MAX 16u
#define LINE_CALLS_MAX    65536u /* in flight and waiting together */
#define LINE_PAUSE_MS     20u    /* between rounds when every replica has just failed */

struct line_ops {
    /* A replica failed, so our routes may be old. Called often. NULL: not told. */
    void (*on_trouble)(void *user);
    /* Requests from the broker (notifications). NULL: ignored. */
    void (*on_request)(void *user, const struct remoting_cmd *cmd);
    /* A new connection to `address` stands; the broker does not know us there yet. NULL: not told. */
    void (*on_up)(void *user, const char *address);
    /* This replica says that it leads, and none knows a later leader. May be repeated. NULL: replicas are not asked. */
    void (*on_leader)(void *user, const char *address);
};

struct line;
/* connect_ms bounds one attempt to connect. ops and user are lent for the line's life. */
struct line *line_new(struct loop *loop, uint32_t connect_ms, const struct line_ops *ops, void *user);
/* All calls end with ERR_CLOSED inside. Not from a call's `done`. NULL is allowed. */
void line_free(struct line *line);
/* A replica that names another group as its own is taken off the line. The name is lent as long as the line lives. */
void line_expect_group(struct line *line, const char *broker_name);
/* The replicas now, and which of them leads (index, or -1: unknown, stay where we are). Calls in flight at one
 * that is gone move on. Texts are copied; addresses that are none are left out. */
void line_set_replicas(struct line *line, const char *const *addresses, uint32_t count, int leader);
/* This replica leads: new calls go there from now on. Unknown addresses are ignored. */
void line_prefer(struct line *line, const char *address);
/* A replica that is connected says that it leads, and none knows a later leader. */
bool line_knows_leader(const struct line *line);
/* on_leader can be relied on. False: some replica does not know the request, being RocketMQ's or an older one. */
bool line_is_told(const struct line *line);
void line_send(struct line *line, struct call *call);
/* The same, but the first attempt goes to this replica, unless that is unknown, NULL, or has failed lately. Not
 * CALL_IN_ORDER. */
void line_send_to(struct line *line, struct call *call, const char *address);
/* Forget this call: `done` is not called. The request may be carried out all the same. */
void line_cancel(struct line *line, struct call *call);
/* The same, but no call that has waited behind it leaves now: so several can be taken back without one overtaking the
 * others. For the `done` of another call of this line, after which the line goes on by itself. */
void line_withdraw(struct line *line, struct call *call);
/* Inside on_request: how to answer the replica that has asked, now or later. */
struct reply_to line_reply_to(const struct line *line);
/* Send a frame that nobody answers, and never learn whether it arrived. Takes over the frame. */
void line_oneway(struct line *line, struct buf *frame);
/* The same to every replica (heartbeats). Takes over the frame, which must have no
 * other owner. Answers are dropped. */
void line_broadcast(struct line *line, struct buf *frame);
/* The same to one replica; to none if the address is unknown. */
void line_tell(struct line *line, const char *address, struct buf *frame);
bool line_is_connected(const struct line *line); /* to any replica */
uint32_t line_replica_count(const struct line *line);
const char *line_replica(const struct line *line, uint32_t i);
const char *line_current(const struct line *line); /* address, "" when there is none */

#endif
