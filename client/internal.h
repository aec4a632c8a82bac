/*
 * internal.h - what the files of this library share. Programs include ledgermq.h only.
 *
 * Threads: what is marked [loop] belongs to the client's own thread. An application's thread copies its arguments
 * and posts them there; when it needs an answer, it waits on a condition (client_ask). What both sides touch in a
 * producer or consumer is guarded by a mutex of its own.
 */
#ifndef CLIENT_INTERNAL_H
#define CLIENT_INTERNAL_H

#include <pthread.h>
#include <sys/queue.h>

#include "client/base/login.h"
#include "client/ledgermq.h"
#include "client/message/compress.h"
#include "client/message/wire.h"
#include "client/route/route.h"
#include "client/route/sources.h"
#include "client/rpc/line.h"
#include "client/rpc/scout.h"
#include "common/rpc/caller.h"

#define CLIENT_GROUPS_MAX   256u
#define CLIENT_CONTACTS_MAX 16u

/* ---- settings (options.c) ---- */

struct lmq_options {
    char namesrv[1024], brokers[1024], instance[128], offset_dir[512], from_where[32], compress_type[8],
        order[8], strategy[8];
    uint32_t send_timeout_ms, connect_ms, answer_ms, poll_ms, heartbeat_ms, persist_ms, rebalance_ms,
        relock_ms;
    uint32_t namesrv_check_ms;
    uint32_t compress_over_bytes, max_message_bytes, in_flight_messages, in_flight_bytes;
    uint32_t batch_delay_ms, batch_bytes;
    char spool[8], spool_dir[512], spool_give_up[1024];
    uint32_t spool_mib, spool_age_s, spool_rate, spool_timeout_ms;
    uint32_t pull_batch, suspend_ms, consume_threads, queue_messages_max, queue_bytes_max, retry_ms;
    uint32_t consume_timeout_ms, hand_over_ms, span_max, key_span_max;
    uint32_t reconsume_max;      /* UINT32_MAX: not set */
    lmq_error_callback on_error; /* or NULL */
    void *on_error_arg;
    char trace[8], trace_topic[128];
    uint32_t trace_percent;
    char once_dir[512];
    uint32_t once_expiry_s, once_megabytes;
    char route_cache_dir[512], retry_not_stored[8];
    uint32_t send_retries, async_retries;
    char reconciliation[8];
    uint32_t report_ms;
    struct login login; /* wiped in a client's copy */
};

/* ---- errors and troubles (report.c) ---- */

lmq_status client_fail(lmq_error *error, lmq_status status, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* From an ERR_* code: the public codes have the same numbers. */
lmq_status client_fail_err(lmq_error *error, int err, const char *text);
/* `text` has the answer's remark in it. LMQ_REFUSED, or for a denial (denial.h) LMQ_DENIED or LMQ_TLS. */
lmq_status client_fail_answer(lmq_error *error, int32_t code, const char *text);
/* The status of a trouble with a call that has ended so: those three, or LMQ_IO. */
lmq_status client_status_of(int err, const struct remoting_cmd *answer);
/* For functions that wait, when a callback calls them on the client's thread: LMQ_INVALID. */
lmq_status client_fail_on_loop(lmq_error *error);

#define TROUBLES_MAX 64u
struct trouble {
    uint64_t quiet_until_ms; /* this cause is not told again before */
    uint32_t cause;
    bool untold; /* to the program */
    lmq_error error;
};
/* Something goes wrong that no call of the program can return: a line for the log, and a call of its callback, later:
 * that may change whatever the caller is at work on. The text is "what: why", and the same `what` is told every few
 * seconds at most. [loop] */
void client_trouble(struct lmq_client *c, lmq_status status, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* ---- messages (message.c, received.c, made.c) ---- */

struct lmq_message {
    atomic_uint owners;
    bool received; /* never changes, so any number of threads may read it */
    bool is_reply; /* made by lmq_message_new_reply */
    const char *topic, *broker;
    struct str props;          /* name 1 value 2 name 1 value 2 ... */
    const char *texts;         /* a copy of `props` in which each name and value ends with a NUL */
    struct str stored_body;    /* maybe compressed; others want message_body */
    struct buf *bytes;         /* of which the body, and `props` of a received message, are part */
    struct lmq_message *first; /* NULL, or the earlier delivery whose memory all this is */
    int32_t sys_flag;
    atomic_bool raw;                /* the body cannot be restored */
    _Atomic(struct buf *) inflated; /* the body, once somebody has asked for it */
    uint64_t token;                 /* set by the consumer before the program sees the message */
    char offset_id[OFFSET_ID_MAX + 1];
    lmq_queue_selector selector; /* or NULL */
    void *selector_arg;
    uint32_t timeout_ms; /* of its send; 0: sendMsgTimeout */
    int32_t queue_id;    /* explicit when >= 0 and broker is set, before sending */
    int32_t flag, reconsume_times;
    int64_t queue_offset, physical_offset, born_ms, store_ms;
};
/* A message of an answer, from stored_next on `bytes`, which it keeps alive and leaves as they are. A body that does
 * not fit its CRC is delivered all the same: lmq_message_is_raw. */
struct lmq_message *message_from_stored(struct buf *bytes, const struct stored *s, const char *broker);
/* The same message once more, to be given a token and reconsume_times of its own: the program may still hold the
 * earlier delivery, which must not change. Takes over the caller's share of `m`. */
struct lmq_message *message_again(struct lmq_message *m);
/* What is sent when the program sends this message: itself, or a copy of a received one. lmq_message_free. NULL: none
 * can be made. */
struct lmq_message *message_to_send(const struct lmq_message *m);
/* lmq_message_copy that also keeps the queue, selector and timeout of a message that the program has made. */
struct lmq_message *message_copy_routed(const struct lmq_message *m);
/* It asks to be delivered later. */
bool message_is_delayed(const struct lmq_message *m);
/* What a waiting message counts for limits. */
size_t message_bytes(const struct lmq_message *m);
/* The body as the program sees it. Lives as long as the message. */
struct str message_body(const struct lmq_message *m);
/* Copies the text with a NUL to *at, which moves on. Returns the copy. */
const char *text_put(char **at, struct str s);
/* Writes `texts` (props.len + 1 bytes) for these properties. */
void message_write_texts(struct str props, char *texts);

/* ---- client (client.c) ---- */

struct topic;
TAILQ_HEAD(topic_list, topic);
struct consumer_list;

/* A broker group as this client sees it. [loop] */
struct group {
    struct lmq_client *client;
    char name[ROUTE_NAME_MAX];
    struct line *line;
    struct scout *scout;
    struct route_broker told;      /* by a nameserver, last: for the ids of the followers */
    char told_leader[ADDRESS_MAX]; /* by a nameserver, last */
    uint32_t questions_left;       /* to ask a nameserver about it, because it has failed */
    uint64_t changed_ms;           /* when a connection to one of its replicas was last made or lost */
    uint64_t absent_until_ms;      /* so long replicas are kept that routes do not name; 0: there are none */
    uint64_t stored_ms;            /* when it last stored a message of ours */
    uint32_t ordered_sends;        /* with the local spool: sends in its line that none may overtake */
    uint64_t rests_until_ms;       /* or longer, see group_tried; 0: it is well */
};

/* A connection for lmq_client_request. */
struct contact {
    char address[ADDRESS_MAX];
    struct caller *caller; /* NULL: a free place */
    uint32_t asking;       /* requests without an answer */
    uint64_t used_ms;      /* when the last one ended */
};

struct lmq_client {
    struct lmq_options options;
    char id[128];
    struct credentials *credentials; /* or NULL; a carrier has none of its own */
    struct loop *loop;
    pthread_t thread;
    /* NULL without enableMsgTrace; see trace.h */
    struct trace_queue *traces;
    struct tracer *tracer;
    /* NULL without enableReconciliation; see tally.h */
    struct tally_table *tallies;
    struct tally_reporter *reporter;
    struct lmq_client *carrier; /* sends for both */
    struct spooler *spooler;    /* NULL without enableLocalSpool; see spooler.h */
    /* [loop] from here */
    struct group *groups[CLIENT_GROUPS_MAX];
    uint32_t group_count;
    uint32_t greeted_groups;          /* so many of them got the last heartbeat */
    struct pending_request *requests; /* see replies.h */
    struct route_cache *route_cache;  /* NULL: none is kept */
    struct sources *sources;          /* see sources.h */
    struct contact contacts[CLIENT_CONTACTS_MAX];
    struct topic *topics; /* by name */
    /* NULL, or who has the last word when sources say something about a topic that had the route `known`. It takes
     * over `told`, which is NULL for "no such topic", and returns the same kind of thing. For tools/mqspool. */
    struct route *(*amend_route)(void *arg, const char *topic, const struct route *known, struct route *told);
    void *amend_arg;
    struct topic_list by_asking, by_use; /* the same in other orders, see directory.c */
    struct timer poll, refresh, heartbeat, overdue;
    uint64_t overdue_ms; /* when the next caller gives up waiting for a route */
    bool refresh_set, heartbeat_set, closing;
    struct trouble troubles[TROUBLES_MAX];
    bool telling; /* tell_program has been posted */
    TAILQ_HEAD(, lmq_producer) producers;
    TAILQ_HEAD(, lmq_consumer) consumers;
    struct uniq uniq;
};

/* ---- work for the client's thread (handover.c) ---- */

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

/* ---- questions (request.c) ---- */

/* Ask the group (by broker name) and wait for the answer, of whatever code, from any thread but the loop's.
 * LMQ_NO_ROUTE: no such group is known yet. */
lmq_status client_ask(struct lmq_client *c, const char *broker, struct remoting_out *request, struct str body,
                      uint32_t timeout_ms, uint32_t answer_ms, lmq_answer **out, lmq_error *error);
/* A field of the answer as a number. */
int64_t answer_number(const lmq_answer *a, const char *name, int64_t def);
struct buf *answer_content(const lmq_answer *a); /* its body, lent */

/* ---- connections to single addresses (contacts.c) [loop] ---- */

/* The one to this address, or a new one in the place of that which has been idle for longest. NULL: it is no address,
 * or all places are in use. */
struct contact *contact_for(struct lmq_client *c, const char *address);
void contacts_close(struct lmq_client *c, const char *address); /* if there is one */
void contacts_release(struct lmq_client *c);

/* ---- puller.c ---- */

/* Have a broker of the topic compile an SQL condition (46), and wait. LMQ_REFUSED; LMQ_OK also when none answers. */
lmq_status client_check_sql(struct lmq_client *c, const char *group, const char *topic, const char *condition,
                            lmq_error *error);

/* ---- groups and heartbeats (groups.c) [loop] ---- */

struct group *group_find(struct lmq_client *c, const char *name); /* NULL: unknown */
/* Use what a route says of brokers. A whole one (inquiry.h) replaces the addresses that are known; any other is
 * added to them. */
void groups_take(struct lmq_client *c, const struct route *r, bool whole);
void groups_release(struct lmq_client *c);
/* Round robin passes over a group that rests. */
bool group_rests(const struct group *g);
/* Address of the follower with this broker id (suggestWhichBrokerId); NULL: 0, or not known. */
const char *group_follower(const struct group *g, int64_t id);
/* A message goes there now. If it is the first one after a rest, it tries whether the group is well again, and the
 * group rests on until that is known: the others do not wait for it. */
void group_tried(struct group *g);
void group_stored(struct group *g);
/* A message sent at since_ms was not stored in its time. When nothing else was either, the group rests. */
void group_failed(struct group *g, uint64_t since_ms);
void heartbeat_now(struct lmq_client *c);
/* The same, but only if some broker may not know this client yet. */
void heartbeat_if_due(struct lmq_client *c);
/* Tell all replicas that this client has left a producer group or a consumer group (request 35). */
void unregister(struct lmq_client *c, const char *producer_group, const char *consumer_group);

/* ---- routes (directory.c) [loop] ---- */

/* route lent for the call; NULL with err and words. */
typedef void (*route_fn)(void *arg, int err, const struct route *route, const char *why);
void directory_init(struct lmq_client *c);
void directory_release(struct lmq_client *c);
/* A route from memory or by asking; fn may be called inside. While no source answers they are asked again, until the
 * deadline (ERR_TIMEOUT). Who gives none (UINT64_MAX) is told after the first round, and asks again by himself. */
void directory_want(struct lmq_client *c, const char *topic, uint64_t deadline_ms, route_fn fn, void *arg);
/* Forget all callers that wait with this arg. */
void directory_forget(struct lmq_client *c, const void *arg);
/* The route in memory or NULL. */
const struct route *directory_route(struct lmq_client *c, const char *topic);
/* Ask for the route now. Nobody waits for the answer: until it comes, the route in memory is used. */
void directory_ask(struct lmq_client *c, const char *topic);
/* A broker contradicts this topic's route: the next one who wants it gets what the sources say now. */
void directory_doubt(struct lmq_client *c, const char *topic);

/* ---- asking for something to be done soon (soon.c) [loop] ---- */

/* Greet all brokers: somebody here is new, or a broker is. */
void heartbeat_soon(struct lmq_client *c);
/* This group has failed: ask about it several times, until the news has reached the nameserver. */
void directory_trouble(struct group *g);
/* The directory asks again in `ms`, or sooner when that was arranged already. */
void directory_refresh(struct lmq_client *c, uint32_t ms);
/* Look again which queues are ours: the members, a route or a queue have changed. */
void consumer_rebalance_soon(struct lmq_consumer *c);
/* Something rests for a while, or waits for its retry. */
void consumer_tick_soon(struct lmq_consumer *c);

/* ---- producer (producer.c, sending.c) ---- */

struct checker;

struct lmq_producer {
    struct lmq_client *client;
    char group[256];
    _Atomic(struct checker *) checker; /* NULL until lmq_producer_on_check; then it stays */
    TAILQ_ENTRY(lmq_producer) link;    /* [loop] */
    uint32_t turn, detour;             /* [loop] round robin: over all queues, and past a group that rests */
    TAILQ_HEAD(, open_batch) batches;  /* [loop] oldest first, see batching.h */
    uint32_t batch_count;              /* [loop] */
    uint64_t begun, flushed;           /* [loop] sends so far; and when lmq_producer_flush was called last */
    const struct remoting_cmd *answer; /* [loop] in the callback of a stored send: the broker's; else NULL */
    pthread_mutex_t mutex;             /* guards all below */
    pthread_cond_t room;
    struct uniq uniq;
    lmq_producer_counters counters;
    /* A callback runs: its send is over, but counted until it returns. What it sends takes that room first. */
    bool ending;
    size_t ending_bytes;
    uint32_t requests; /* that wait for replies */
    bool closing;      /* lmq_producer_free has begun; written on the client's thread */
};

/* ---- transactions (transaction.c, checks.c) ---- */

/* A message whose transaction is not decided, as its broker knows it. */
struct half {
    int64_t position, queue_offset;
    const char *topic, *id;
};
/* Begin the request that decides (37). Texts are lent until it is encoded. */
void decision_write(struct remoting_out *out, const struct lmq_producer *p, const struct half *h,
                    lmq_decision decision, bool was_asked);
/* A broker of this group asks (39). [loop] */
void checks_take(struct group *g, const struct remoting_cmd *cmd);
/* This thread runs the producer's check callback. */
bool checks_run_here(const struct lmq_producer *p);
/* Waits for that callback. The producer has left the client's list. */
void checks_stop(struct lmq_producer *p);

/* "a || b" against one tag. */
bool tags_match(const char *expression, struct str tag);

#endif
