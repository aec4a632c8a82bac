/*
 * handout.h - messages between the client's thread, which pulls them, and the program, which consumes them.
 *
 *   client's thread                    the program: listener threads, or whoever polls
 *
 *   tray_put ----> READY --handout_take--> OUT --handout_finish--> FINISHED ----> handout_collect
 *                    |                      |                                      |
 *   tray_take_back <-+                      +--- unfinished for too long ----------+
 *
 * Every queue has a tray. Of a concurrent tray any number of messages may be out at a time. Of an orderly one a single
 * taker gets some, and the next are given when all of those are finished; so two threads never have messages of one
 * orderly queue at the same time. Of a tray by key the same holds for each sharding key: one message of a key is out,
 * and the next ones are BEHIND it, where nobody takes them, until it is finished (keys.h).
 *
 * A message that is out has a token, which names this one delivery. Whoever finishes a message by a token that is
 * over - finished already, timed out, or its queue was given up - is told so, and nothing happens.
 *
 * An item belongs to the client's thread while it is IDLE. All else here is guarded by the handout's own mutex.
 */
#ifndef CLIENT_HANDOUT_H
#define CLIENT_HANDOUT_H

#include <stdbool.h>
#include <stdint.h>

#include "client/message/item.h"

#define HANDOUT_FOREVER UINT32_MAX /* wait_ms */

struct handout;

enum tray_order {
    TRAY_CONCURRENT,
    TRAY_BY_QUEUE, /* one after the other */
    TRAY_BY_KEY    /* one after the other of each sharding key */
};

struct tray {
    struct handout *handout;
    struct process_queue *queue; /* of the client's thread; NULL: see direct.c, or `source` */
    struct pop_source *source;   /* of a shared consumer, or NULL */
    enum tray_order order;
    /* of the mutex */
    bool paused;
    bool awaited;           /* the client's thread waits until nothing is unsettled */
    bool listed;            /* in handout->trays: something may be taken here */
    uint32_t out;           /* messages */
    uint32_t finished;      /* messages that nobody has collected */
    uint32_t again;         /* messages that come again and are not READY yet */
    uint64_t until_ms;      /* gives nothing from then on, because the queue's lock may be over */
    struct item_list ready; /* by offset; by key: in the order in which they became ready */
    struct key *keys;       /* by key: those with unfinished messages */
    TAILQ_ENTRY(tray) link;
};

/* What a consumer has seen so far. */
struct handout_counts {
    uint64_t given, consumed, retried, expired, failed_late;
    uint32_t out;
    uint64_t oldest_ms; /* for how long the oldest of them is out */
};

/* timeout_ms: for how long a message may be out. `on_finished` is called on any thread when it is time for
 * handout_collect; not again before that has been called. It must not call the handout. */
struct handout *handout_new(uint32_t timeout_ms, void (*on_finished)(void *arg), void *arg);
void handout_free(struct handout *h); /* all trays are empty; nobody waits in handout_take */
/* Called when an item has become OUT, and when it has become FINISHED after out_ms; on any thread, with the `arg` of
 * handout_new. It must not wait, nor call the handout. To be set before the first item comes. */
typedef void (*handout_observer)(void *arg, const struct item *i, uint64_t out_ms);
void handout_observe(struct handout *h, handout_observer observer);
/* Call `on_finished` for the first finished message, also while the program has more to do. Before the first item. */
void handout_hurry(struct handout *h);

/* ---- client's thread ---- */

void tray_init(struct tray *l, struct handout *h, struct process_queue *queue, enum tray_order order);
/* Idle items, each at its place by offset. Call handout_look soon. */
void tray_put(struct tray *l, struct item_list *items);
/* This item is about to be freed, and does not come again after all: an orderly tray, or its key, goes on behind it.
 * Whatever its state was, it is idle afterwards, and its token is over. */
void tray_pass_over(struct item *i);
/* Returns the item with this message's sharding key that is out, or NULL. */
struct item *tray_out_of_key(struct tray *l, const struct lmq_message *m);
/* Makes idle, and appends to `to`, the item if it waits to be taken, and all items that wait behind the first one of
 * its key. An item that has failed no longer holds back its key. One that is out, or not collected, stays so. */
void tray_withdraw(struct item *i, struct item_list *to);
/* Give out messages until then on the monotonic clock; UINT64_MAX: for ever. A new tray gives nothing. */
void tray_open(struct tray *l, uint64_t until_ms);
void tray_pause(struct tray *l, bool paused);
/* Make items idle again. `all`: those that are out as well, and those that were finished but not collected; their
 * tokens are over, and what was to come again must be freed. */
void tray_take_back(struct tray *l, bool all);
/* How many messages are out, or finished and not collected: until then nobody knows how far the queue has come. */
uint32_t tray_unsettled(struct tray *l);
/* What was finished since the last time. The items are idle, and in `to` by `place`. */
void handout_collect(struct handout *h, struct item_list *to);
/* Finish what was out for too long with LMQ_RETRY_LATER. Not a message of an orderly tray whose listener still runs. */
void handout_expire(struct handout *h, uint64_t now_ms);
/* True while messages wait to be taken: look again soon. A thread that was quick until now, and then is not, has woken
 * nobody for them; this does. */
bool handout_look(struct handout *h);

/* ---- any thread ---- */

/* A listener's thread between two calls of handout_take. */
struct listener_turn {
    struct lmq_message *const *messages; /* what it took last ... */
    uint32_t count;                      /* 0: it begins */
    lmq_consume outcome;                 /* ... and what the program said to it */
    uint64_t began_us;                   /* the handout's */
};
/* Take up to `max` messages of one queue; they are the taker's (lmq_message_free). 0: none within wait_ms, or the
 * handout has stopped. turn NULL: the program polls. */
uint32_t handout_take(struct handout *h, struct listener_turn *turn, uint32_t wait_ms,
                      struct lmq_message **out, uint32_t max);
/* ERR_NOT_FOUND: that delivery is over. */
int handout_finish(struct handout *h, lmq_token token, lmq_consume outcome, uint32_t delay_ms);
void handout_stop(struct handout *h); /* nothing is given out any more; who waits comes back */
/* Stop, and wait until nothing is out. Returns how many messages are out all the same. */
uint32_t handout_drain(struct handout *h, uint32_t wait_ms);
/* Readable while something can be taken; -1 with errno. The handout closes it. */
int handout_fd(struct handout *h);
void handout_count(struct handout *h, struct handout_counts *out);
/* Call `visit` for the `max` messages that are out for longest. It must not call the handout. */
void handout_visit_out(struct handout *h, uint32_t max,
                       void (*visit)(void *arg, const struct item *i, uint64_t out_ms), void *arg);

#endif
