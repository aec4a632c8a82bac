/*
 * renewal.h - extends the leases of messages that clients have received with auto_renew, while those clients are there.
 *
 * The replica that delivered a message renews it. The handle stays the same, so any replica can take the ack. A renewal
 * is an ordinary request with the client's credential, and ends when the leader refuses the handle, or with the
 * session.
 *
 * A response that a proxy has lost looks like one whose listener is slow, and not every SDK repeats its attempt id. So
 * each lease has a timeout, renewMaxTimeMillis. That starts again when the client finishes an earlier message, behind
 * which this one may have waited. Loop thread.
 */
#ifndef BROKER_GRPC_CONSUME_RENEWAL_H
#define BROKER_GRPC_CONSUME_RENEWAL_H

#include "broker/protocols/grpc/consume/receipt.h"

/* This is the length of a lease, and of each extension. The odd number marks the handles of such leases (ack.c). */
#define RENEWAL_LEASE_MS  29999
#define RENEWAL_PERIOD_MS 10000 /* A lease is extended so often. */
/* Responses sent this long before a connection broke may be lost. Pings detect a dead connection within 60 s. */
#define RENEWAL_IN_TRANSIT_MS 90000
/* The leases of those responses are renewed only this much longer, unless the client shows that it has them. */
#define RENEWAL_RECONNECTED_MS 60000
/* The leases of a client that has gone last this much longer, for acks that are still under way. */
#define RENEWAL_RELEASE_MS 1000
#define RENEWAL_CLIENT_MAX \
    32768u                      /* A client with so many renewed leases must wait before it receives more. */
#define RENEWAL_ALL_MAX 262144u /* The same limit holds for all clients of a replica together. */

struct renewals;
struct holder; /* The renewed leases of one client. */

/* Returns an empty table. */
struct renewals *renewal_new(struct front *front);
/* Frees the table. Every holder must have left. */
void renewal_free(struct renewals *renewals);

/* Returns a holder for an open session. */
struct holder *renewal_join(struct renewals *renewals, struct session *session);
/* Gives up a holder, whose session ends. Its leases are shortened, unless the broker is what stops. */
void renewal_leave(struct holder *holder);
/* Returns true if one of the two limits is reached. Polls that already wait may still add their messages. */
bool renewal_is_full(const struct holder *holder);

/* Begins to renew a lease that was just granted. The receipt is copied. Add the messages of a response in order, and
 * set `begins_response` for the first. */
void renewal_add(struct holder *holder, const struct receipt *receipt, bool begins_response);
/* Stops renewing a lease that was acknowledged or changed, if this replica renews it. */
void renewal_forget(struct renewals *renewals, const struct receipt *receipt);
/* Sends the renewals that are due at this loop time. The table's own timer calls it. */
void renewal_sweep(struct renewals *renewals, uint64_t now_ms);

#endif
