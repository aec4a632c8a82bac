/* handover.h - work for the client's thread, and other threads that wait until it is done. */
#ifndef CLIENT_BASE_HANDOVER_H
#define CLIENT_BASE_HANDOVER_H

#include "client/base/context.h"

bool client_on_loop(const struct lmq_client *c);
void client_post(struct lmq_client *c, void (*fn)(void *arg), void *arg);
/* Run fn(arg) on the client's thread and wait until it has returned. Called from that thread, it runs at once. */
void client_run(struct lmq_client *c, void (*fn)(void *arg), void *arg);

/* An application's thread waits until the client's thread is done. */
struct waiter {
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    bool done;
};
void waiter_init(struct waiter *w);
void waiter_done(struct waiter *w); /* `w` may be gone after this */
void waiter_wait(struct waiter *w); /* releases it as well */

#endif
