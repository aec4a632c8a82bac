/* checks.h - deciding transactions, and answering the brokers that ask about them. */
#ifndef CLIENT_INBOUND_CHECKS_H
#define CLIENT_INBOUND_CHECKS_H

#include "client/state/group.h"
#include "client/state/producer.h"

/* Begin the request that decides (37). Texts are lent until it is encoded. */
void decision_write(struct remoting_out *out, const struct lmq_producer *p, const struct half *h,
                    lmq_decision decision, bool was_asked);
/* A broker of this group asks (39). [loop] */
void checks_take(struct group *g, const struct remoting_cmd *cmd);
/* This thread runs the producer's check callback. */
bool checks_run_here(const struct lmq_producer *p);
/* Waits for that callback. The producer has left the client's list. */
void checks_stop(struct lmq_producer *p);

#endif
