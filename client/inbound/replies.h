/*
 * replies.h - the requests of a client that wait for their replies, by correlation id.
 *
 * A request ends once, with the first of these: its reply (326), the failure of its send, its deadline, or
 * lmq_producer_free. The reply may arrive before the broker has acknowledged the send, so the record lives until both
 * the request and its send have ended. It belongs to no connection, and so outlasts a change of leader.
 *
 * requester.c makes the records. Everything but replies_reserve and replies_release runs on the client's thread.
 */
#ifndef CLIENT_REPLIES_H
#define CLIENT_REPLIES_H

#include "client/state/group.h"
#include "client/state/producer.h"
#include "common/base/table.h"

#define CORRELATION_ID_CHARS 32u

struct pending_request {
    char id[CORRELATION_ID_CHARS + 1];
    struct lmq_producer *producer;
    uint32_t timeout_ms;
    uint64_t deadline_ms;
    lmq_reply_callback callback;
    void *arg;
    /* private */
    bool ended, stored;
    struct timer timer;
    UT_hash_handle hh;
};

/* Count one more request of this producer. LMQ_BUSY: maxInFlightMessages wait already. LMQ_CLOSED:
 * it is being freed. */
lmq_status replies_reserve(struct lmq_producer *p, lmq_error *error);
/* Undo replies_reserve for a request that never reaches replies_await. */
void replies_release(struct lmq_producer *p);
/* Takes over `r`, which came from mem_new. Its send must end with replies_on_sent(r, ...). */
void replies_await(struct pending_request *r);
void replies_on_sent(void *request, const lmq_send_result *result, const lmq_error *error);
/* A broker of this group pushes a reply (326). Called inside the line's on_request. */
void replies_take(struct group *g, const struct remoting_cmd *cmd);
/* End all requests of a struct lmq_producer with LMQ_CLOSED, and refuse new ones. */
void replies_close(void *producer);

#endif
