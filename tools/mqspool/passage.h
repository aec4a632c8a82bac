/*
 * passage.h - all requests of one connection of an application that are not mqspool's business, on their way to the
 * cluster and back.
 *
 * A broker knows a client by its connection: that is where it sends its own requests, and the client has left when it
 * closes. So each connection of an application has a line of its own (client/rpc/line.h) to the replicas of its
 * group, or to the nameservers if it came to listenPort. The line goes on to the next replica when one fails, and
 * follows the leader.
 *
 * Every request is answered before its client gives up. Java's would close the whole connection then, and with it fail
 * the sends that share it.
 */
#ifndef TOOLS_MQSPOOL_PASSAGE_H
#define TOOLS_MQSPOOL_PASSAGE_H

#include "tools/mqspool/mqspool.h"

enum passage_flags {
    PASS_REPEATABLE = 1, /* carried out twice it does no harm, so it may go to a second replica */
    PASS_HURRIED = 2,    /* Java's clients wait only 1 s for it */
    PASS_HELD = 4,       /* The broker may hold it for its suspendTimeoutMillis or pollTime. */
    PASS_TO_ALL = 8,     /* every replica keeps its own list of clients */
};

void passage_take(struct guest *g, const struct request *req, uint32_t flags);
/* The application answers a request of a broker. */
void passage_take_answer(struct passage *p, const struct remoting_cmd *answer);
/* Its guest has closed. The brokers see that in a moment. */
void passage_leave(struct passage *p);
/* At the end: all requests fail. */
void passages_end(struct mqspool *m);

#endif
