/* resend.h - messages that are to be consumed once more: as a copy that a tool sends, or by one client. */
#ifndef CLIENT_ADMIN_RESEND_H
#define CLIENT_ADMIN_RESEND_H

#include "admin/messages/letters.h"
#include "client/ledgermq.h"
#include "common/protocol/send_header.h"

/* `m` as its sender made it, for `topic`; with `body` in place of its own unless that is empty. For a retry topic it
 * keeps its ids and stays at `broker`. ERR_INVALID, ERR_DAMAGED: it can never be sent so. lmq_message_free(*out). */
int resend_copy(const struct stored *m, const char *broker, const char *topic, struct str body,
                lmq_message **out, struct err *err) MUSTCHECK;
/* Returns the queue of the same name if there is one. Messages from one queue always go to one queue. `broker` is
 * empty for a logical queue. The route must have a write queue. */
lmq_queue resend_choose_queue(const struct route *route, const struct static_mapping *mapping,
                              struct str broker, uint32_t id);
/* Begins a send that keeps its messages' ids, and that the broker stores once however often it arrives. */
void resend_once(struct remoting_out *q, struct send_header header);
/* The request that has one client consume a message now. Send it once: after a lost answer it may be consumed. */
void resend_directly(struct remoting_out *q, struct str offset_id, struct str topic, struct str group,
                     struct str client);
/* "CR_SUCCESS" or another of RocketMQ's words, from the answer to that. */
struct str resend_outcome(const struct json *answer);

#endif
