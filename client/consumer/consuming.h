/*
 * consuming.h - what the files of a consumer share. Everything here belongs to the client's thread unless it says
 * otherwise.
 *
 *   consumer.c       its life: subscriptions, start, timers, end
 *   consumer_calls.c what a program may ask of it meanwhile: poll, finish, seek, pause, commit
 *   obey.c           what operators tell or ask it through a broker; running.c: its report about itself
 *   rebalance.c      asking which queues are ours; share.c: taking them, and giving up the others
 *   process_queue.c  a queue from the day it is ours to the day it is not: pulling
 *   shared.h         the files of a shared (POP) consumer, which has leases instead of queues
 *   queue_offsets.c  where it begins, and how far it has come
 *   queue_finished.c what is finished beyond that, for its next owner
 *   queue_lock.c     the broker's lock on an orderly queue
 *   retries.c        messages that have to be consumed again
 *   once.c           messages whose key is finished already; once_table.c: those keys on disk
 *   direct.c         a message that an operator has consumed out of turn
 *   queue.c          what these have in common
 *   handout.c        the border to the program's threads; listeners.c: threads of ours that call a listener
 *   keys.c           which messages wait for an earlier one with the same sharding key
 *   local_offsets.c  the file in which a broadcasting consumer keeps its offsets
 *
 * Each file calls only those below it.
 */
#ifndef CLIENT_CONSUMING_H
#define CLIENT_CONSUMING_H

#include "client/consumer/handout.h"
#include "client/consumer/wishes.h"
#include "client/route/route.h"
#include "client/state/consumer.h"
#include "common/json/json.h"
#include "common/protocol/codes.h"
#include "common/runtime/worker.h"

/*
 *   pq_new -> TELLING -> LOCKING -> FINDING -> PULLING
 *                           ^ orderly only       |
 *                           +---- begin anew ----+
 *   pq_drop or pq_hand_over, in any state: LEAVING, until the program has let go of it and the last offset is committed
 */
enum pq_state {
    PQ_TELLING, /* the program's queue callback runs */
    PQ_LOCKING,
    PQ_FINDING, /* the offset to begin at */
    PQ_PULLING,
    PQ_LEAVING
};

enum queue_event {
    QUEUE_LOCKED,    /* in PQ_LOCKING */
    QUEUE_LAPSED,    /* locked again, but there was a time without a lock */
    QUEUE_REFUSED,   /* the lock went to somebody else */
    QUEUE_FOUND,     /* in PQ_FINDING: the offset to begin at */
    QUEUE_COMMITTED, /* or not: pq->stored */
    QUEUE_ANSWERED, /* a message has gone back to the broker, or stays here: pq->backs. Or news from once.c */
};

/* Offsets from .. to - 1. */
struct run {
    int64_t from, to;
};

/* One queue we consume. */
struct process_queue {
    struct call call; /* first: offset query or pull */
    struct call lock_call, commit_call;
    void (*on_event)(struct process_queue *pq, enum queue_event event);
    struct lmq_consumer *consumer;
    struct subscription *subscription;
    struct group *group; /* A logical queue follows its owner. */
    uint32_t id;
    char broker[ROUTE_NAME_MAX];         /* The program knows the queue under this name. */
    char logical_broker[ROUTE_NAME_MAX]; /* The name in the route of a static topic, or "". */
    bool is_ordinary;                    /* A pull or commit has shown that the topic was not static. */
    uint32_t stale_answers;              /* Refusals for an old route, since the last good pull. */
    int64_t piece;                       /* The first offset of the piece that was pulled last, or -1. */
    int64_t pulled_end;                  /* It is the offset after the last message that was pulled. */
    int64_t skipped;                     /* It counts the offsets in the gaps that pulls have passed. */
    struct tray tray;
    enum pq_state state;
    bool calling, locking, committing;
    bool telling;             /* a queue callback of the program runs */
    bool told;                /* the last one said that the queue is ours */
    bool last_commit;         /* LEAVING: it has been sent */
    bool commit_again;        /* as soon as the one under way is answered */
    bool paused;              /* by the program */
    bool full;                /* nothing is pulled until the program has consumed more */
    bool anew;                /* begin anew when no message is out any more */
    bool sent_away;           /* the last pull was answered with a reset of the offset */
    uint32_t turns_back;      /* how often it has gone back: an offset lower than the broker's is right ... */
    uint32_t turns_sent;      /* ... with the commit under way, or the last one ... */
    uint32_t turns_stored;    /* ... and until the broker has confirmed one that says so */
    int64_t start;            /* where the program wants to begin, -1: where the group is */
    int64_t floor;            /* consumed here already, whatever the broker says */
    int64_t next;             /* offset to pull from */
    int64_t stored;           /* what the broker has confirmed, -1: nothing */
    int64_t sent;             /* committing: this offset */
    int64_t end;              /* of the queue, as the broker said last */
    uint64_t rest_until_ms;   /* 0: does not rest */
    int64_t suggested;        /* broker id of the follower that gets the next pull; 0: the leader */
    uint64_t pulled_ms;       /* when the last pull went out */
    uint64_t consumed_ms;     /* when the program last finished a message, or the queue became ours */
    uint64_t asked_ms;        /* when the lock was last asked for */
    uint64_t locked_ms;       /* when the lock that we have was asked for; 0: not held */
    uint64_t hand_over_ms;    /* LEAVING: the program may finish messages until then; 0: nobody waits */
    int64_t last_position;    /* in the broker's log, of all that we or the owner before us have pulled */
    struct run *finished;     /* by the owner before us, in ascending order; or NULL */
    int64_t finished_history; /* FIELD_HISTORY when they were handed over */
    uint32_t finished_count;
    uint32_t backs; /* messages on their way back to the broker */
    uint32_t item_count;
    size_t item_bytes;
    struct item_list pending;   /* messages not consumed yet, by offset */
    struct item_list unchecked; /* those of them that once.c has not let into the tray yet */
    uint32_t unrecorded;        /* those of them that only wait for their key to be on disk */
    TAILQ_ENTRY(process_queue) link;
};

/* The consumer whose callback or listener runs on this thread, or NULL. */
extern _Thread_local const struct lmq_consumer *consumer_inside;

/* ---- obey.c ---- */

/* A request about this consumer's group has come over `line`. */
void consumer_obey(struct lmq_consumer *c, struct line *line, const struct remoting_cmd *cmd);

/* ---- running.c ---- */

void running_write(struct jw *w, const struct lmq_consumer *c, bool threads);

/* ---- direct.c ---- */

/* Give the program the message in the request's body, or refuse. */
void direct_begin(struct lmq_consumer *c, const struct remoting_cmd *cmd, const struct reply_to *reply);
/* Tell the operator, and take the message back if it is unfinished. Does nothing when there is none. */
void direct_end(struct lmq_consumer *c, lmq_consume outcome);

/* ---- rebalance.c ---- */

void consumer_rebalance(struct lmq_consumer *c);
/* Cancel all questions of this subscription. */
void subscription_stop(struct subscription *s);

/* ---- share.c ---- */

/* Each makes a share for share_take. `answer`: the member "share" of the broker's. */
bool *share_by_average(const struct route *r, uint32_t members, uint32_t member);
bool *share_by_hand(const struct subscription *s, const struct route *r);
bool *share_by_broker(const struct route *r, const struct json *answer);
/* Have exactly these queues of the topic, and free `share`. hands_over: the next owners of the others wait for us. */
void share_take(struct subscription *s, const struct route *r, bool *share, bool hands_over);
/* Calls pq_follow_route for the queues that we have. */
void share_follow_route(struct subscription *s, const struct route *r);
/* The body of the question: the topic's queues, and which of them we have. NULL: too long. */
struct buf *share_write_holdings(const struct subscription *s, const struct route *r);

/* ---- process_queue.c ---- */

/* `logical_broker` is "" for an ordinary topic. */
void pq_new(struct lmq_consumer *c, struct subscription *s, struct group *g, uint32_t id,
            const char *logical_broker);
/* If the topic is static, the queue goes on at its owner with all that it has. */
void pq_follow_route(struct process_queue *pq, const struct route *r);
/* Give a queue up. It stays in c->leaving, and must not be taken again, until the program has let go of it and the
 * broker knows how far it came. One that has nothing to wait for is freed before this returns. */
void pq_drop(struct process_queue *pq);
/* The same when its next owner waits for us: the program has handOverTimeoutMillis to finish what it has. */
void pq_hand_over(struct process_queue *pq);
/* Do what the state asks for next. */
void pq_go_on(struct process_queue *pq);
/* Forget what was pulled, and begin at `start`. -1: where the group is, but not before what was consumed here. */
void pq_begin_anew(struct process_queue *pq, int64_t start);
/* The same on purpose, also backwards: the broker is to take a lower offset than it has. */
void pq_seek(struct process_queue *pq, int64_t offset);
/* Gives up the message with this position and store time, if the queue has it, because an operator has skipped it. */
void pq_drop_skipped(struct process_queue *pq, int64_t position, int64_t store_ms);
void pq_tick(struct process_queue *pq, uint64_t now_ms);
/* Take what the program has finished, and let all queues go on that waited for it. Those that leave may be freed. */
void queues_collect(struct lmq_consumer *c);

/* ---- queue.c ---- */

/* Messages are pulled and given out. False as soon as the queue leaves, or is about to begin anew. */
bool pq_is_giving(const struct process_queue *pq);
/* Of the group's retry topic, which the program has not subscribed to: it is not told of this queue. */
bool pq_is_retry(const struct process_queue *pq);
static inline bool pq_is_logical(const struct process_queue *pq)
{
    return pq->logical_broker[0] != '\0';
}
/* Returns the queue's broker name in the route. */
const char *pq_route_name(const struct process_queue *pq);
void pq_name(const struct process_queue *pq, lmq_queue *out);
void pq_write_key(struct jw *w, const struct process_queue *pq); /* as a key in a table of RocketMQ's */
void pq_begin_request(const struct process_queue *pq, int32_t code, bool with_group,
                      struct remoting_out *out);
/* Send a request about this queue in pq->call. */
void pq_send(struct process_queue *pq, struct remoting_out *out, uint32_t timeout_ms, uint32_t answer_ms,
             call_fn done);
uint64_t pq_now_ms(const struct process_queue *pq);
void pq_rest(struct process_queue *pq, uint32_t ms);
/* A call has ended badly: say so and rest. */
void pq_complain(struct process_queue *pq, const struct call *call, const char *what, int err,
                 const struct remoting_cmd *answer);
void item_free(struct item *i); /* IDLE, and forgotten by retries.c */

/* ---- queue_offsets.c ---- */

void pq_find_offset(struct process_queue *pq);          /* QUEUE_FOUND: pq->next is set */
int64_t pq_committable(const struct process_queue *pq); /* -1: nothing known */
/* Returns how many offsets lie from the first unfinished message up to `end`, without the gaps that are known. */
int64_t pq_distance(const struct process_queue *pq, int64_t end);
/* It has gone back, and the broker may not know it yet. */
bool pq_turns_back(const struct process_queue *pq);
/* True when a commit is on its way: QUEUE_COMMITTED. `always`: also what the broker has confirmed before. */
bool pq_commit(struct process_queue *pq, bool always);

/* It is being handed over, and there is still time for its last commit: its next owner must not begin. */
bool pq_is_awaited(const struct process_queue *pq);

/* ---- queue_finished.c ---- */

/* The note for a last commit of `offset`; NULL: there is nothing to say. */
struct buf *pq_write_finished(const struct process_queue *pq, int64_t offset);
/* The broker has given this note, maybe an empty one, with `offset`. */
void pq_read_finished(struct process_queue *pq, int64_t offset, struct str note);
/* For each message that is pulled; `position` is its place in the broker's log. True: it is finished already. */
bool pq_passes_over(struct process_queue *pq, int64_t offset, int64_t position);
void pq_forget_finished(struct process_queue *pq);

/* ---- queue_lock.c ---- */

bool pq_needs_lock(const struct process_queue *pq);
void pq_lock(struct process_queue *pq);
void pq_unlock(struct process_queue *pq);

/* ---- retries.c ---- */

void retry_item(struct item *i, uint32_t delay_ms); /* 0: as is usual */
void retry_forget(struct item *i);                  /* it is about to be freed */
void retries_give(struct lmq_consumer *c, uint64_t now_ms);

/* ---- listeners.c ---- */

struct listener_call {
    lmq_listener one; /* or NULL, and `batch` */
    lmq_batch_listener batch;
    void *arg;
    uint32_t batch_max;
};
/* NULL: no thread could be started. */
struct listeners *listeners_new(struct lmq_consumer *c, const struct listener_call *call, uint32_t threads);
/* Waits for those that run. Stop the handout before. */
void listeners_free(struct listeners *l);

/* ---- local_offsets.c ---- */

struct local_offsets *local_offsets_open(const char *dir, const char *client_id, const char *group,
                                         struct err *err);
/* -1 when none is known. A logical queue also finds its offset from before the topic became static. */
int64_t local_offsets_get(const struct local_offsets *o, const char *topic, const char *broker, uint32_t id);
void local_offsets_put(struct local_offsets *o, const char *topic, const char *broker, uint32_t id,
                       int64_t offset);
void local_offsets_close(struct local_offsets *o);
/* What is to be written, and where: any thread may do it, and waits for the disk. */
struct offsets_file *local_offsets_file(const struct local_offsets *o);
int offsets_file_write(const struct offsets_file *f, struct err *err) MUSTCHECK;
void offsets_file_free(struct offsets_file *f);

#endif
