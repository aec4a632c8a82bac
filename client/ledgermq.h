/*
 * ledgermq.h - libledgermq: send messages to, and receive them from, LedgerMQ and RocketMQ brokers.
 *
 *     lmq_options *o = lmq_options_new();
 *     lmq_options_set(o, "namesrvAddr", "127.0.0.1:9876", NULL);
 *     lmq_client *client;
 *     lmq_producer *producer;
 *     lmq_error error;
 *     if (lmq_client_new(o, &client, &error) != LMQ_OK)
 *         die(error.text);
 *     if (lmq_producer_new(client, "my-producers", &producer, &error) != LMQ_OK)
 *         die(error.text);
 *     lmq_message *m = lmq_message_new("Orders", "hello", 5);
 *     lmq_send_result result;
 *     if (lmq_producer_send(producer, m, &result, &error) != LMQ_OK)
 *         fprintf(stderr, "%s\n", error.text);
 *
 * docs/clients/c/README.md in the source tree has a page for each task, with programs to begin from.
 *
 * Conventions. Handles are opaque; what a function is given it copies, unless its comment says otherwise.
 * Functions return LMQ_OK or a negative lmq_status and, when `error` is not NULL, words that name address, attempts
 * and cause, and end with the name of their entry in docs/reference/errors: "[LMQ_TIMEOUT]". All functions may be
 * called from any thread at the same time; a handle must not be used while, or after, it is freed. A client has one
 * thread of its own for all sockets. Callbacks marked [client] run on that thread: they must not wait, and functions
 * that wait refuse to be called there (LMQ_INVALID). Message listeners run on a consumer's own threads and may do
 * anything but free that consumer. The library's threads take no signals, and it changes no handler of the program.
 * When memory runs out the process ends.
 *
 * Delivery is at least once: a consumer may see a message twice. A send whose answer was lost is sent again within
 * its timeout; the LedgerMQ brokers of a group store it once all the same. LMQ_OK from a send to a LedgerMQ broker
 * means that the message is on the disks of a majority, unless less was asked for: lmq_durability.
 */
#ifndef LEDGERMQ_H
#define LEDGERMQ_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef enum lmq_status {
    LMQ_OK = 0,
    LMQ_INVALID = -1,   /* an argument or setting is wrong */
    LMQ_TOO_LARGE = -3, /* body, properties or batch over their limit */
    LMQ_NOT_FOUND = -4, /* no such message, offset or queue */
    LMQ_BUSY = -6,      /* too much in flight already */
    LMQ_TIMEOUT = -8,   /* not done within its time; it may still happen */
    LMQ_CLOSED = -9,    /* the client is being closed */
    LMQ_IO = -10,       /* connection or file error */
    LMQ_DENIED = -17,   /* the key is missing or wrong, or its user may not do this */
    LMQ_NO_ROUTE = -20, /* nobody knows the topic, or no nameserver answers */
    LMQ_TLS = -21,      /* a certificate was not accepted, or the server wants TLS */
    LMQ_REFUSED = -100, /* the broker said no; lmq_error.answer says which code */
    /* With enableLocalSpool: the message could not be sent, and ... */
    LMQ_SPOOL_FULL = -101,     /* the spool is at its limit of size or age */
    LMQ_SPOOL_BROKEN = -102,   /* the spool's disk has failed, or hangs */
    LMQ_INTENT_SPOOLED = -103, /* it belongs to a transaction: lmq_producer_send_in_transaction */
} lmq_status;
const char *lmq_status_text(lmq_status status); /* static; "timeout" */

#define LMQ_ERROR_TEXT_MAX 320
typedef struct lmq_error {
    lmq_status status;
    int answer; /* response code of the broker if it has answered with a refusal, else 0 */
    char text[LMQ_ERROR_TEXT_MAX];
} lmq_error;

const char *lmq_version(void);

/* ---- log: of the whole process ---- */

typedef enum lmq_log_level {
    LMQ_LOG_DEBUG,
    LMQ_LOG_INFO,
    LMQ_LOG_WARN,
    LMQ_LOG_ERROR,
    LMQ_LOG_NOTHING
} lmq_log_level;
/* `line` has no newline and is lent for the call, which may come from any thread. */
typedef void (*lmq_log_callback)(void *arg, lmq_log_level level, const char *line);
/* Lines of this level and above go to `log`, or to stderr when that is NULL. Call it before the first client. Without
 * it, warnings and errors go to stderr. */
void lmq_log_to(lmq_log_callback log, void *arg, lmq_log_level level);

/* ---- options: names and spellings are RocketMQ's where it has them ---- */

typedef struct lmq_options lmq_options;
lmq_options *lmq_options_new(void);
void lmq_options_free(lmq_options *options);
/* LMQ_INVALID names the setting and its range. lmq_options_describe lists all. */
lmq_status lmq_options_set(lmq_options *options, const char *name, const char *value, lmq_error *error);
/* "name default meaning" of setting number i, NULL after the last. Static text. */
const char *lmq_options_describe(unsigned i);
/* What goes wrong where no call of the program could return it: no route to a subscribed topic, a queue that cannot be
 * read, offsets that cannot be kept. Told again at most every few seconds for each cause. The error is lent for the
 * call. [client] */
typedef void (*lmq_error_callback)(void *arg, const lmq_error *error);
void lmq_options_on_error(lmq_options *options, lmq_error_callback callback, void *arg);

/* ---- client ---- */

typedef struct lmq_client lmq_client;
/* Starts the client's thread; connects when there is something to do. Wants namesrvAddr or brokerAddr, else
 * NAMESRV_ADDR in the environment. When that names a file, DNS or HTTP, waits up to 2 s for the first list; a source
 * that fails is no error here, and is read again and again. Keys and TLS come from the options or the environment
 * (docs/clients/c/settings.md); LMQ_INVALID names a file of theirs that cannot be used. */
lmq_status lmq_client_new(const lmq_options *options, lmq_client **out, lmq_error *error);
/* Producers, pullers and consumers must have been freed. In a callback it does nothing but write a line to the log.
 * NULL is allowed. */
void lmq_client_free(lmq_client *client);
const char *lmq_client_id(const lmq_client *client);
/* Copies host:port of nameserver number i, from 0, as the list is now; 280 bytes are enough. LMQ_NOT_FOUND: there are
 * not so many. LMQ_TOO_LARGE: it does not fit. Never waits. */
lmq_status lmq_client_nameserver(const lmq_client *client, unsigned i, char *address, size_t size);
/* The alarm NoNameserver is on: no nameserver answers. It begins within 5 s of their end, also in an idle client, and
 * the error callback is told: LMQ_NO_ROUTE, with a text that begins with "NoNameserver:". The client goes on with the
 * brokers that it knows. Never waits. */
bool lmq_client_has_no_nameserver(const lmq_client *client);

/* With the option enableMsgTrace a client writes a record about each send and delivery to a trace topic, in the
 * background. Records that cannot be sent are dropped; lmq_client_free waits up to sendMsgTimeout for the last ones. */
typedef struct lmq_trace_counters {
    uint64_t sent, dropped; /* records, since the client was made */
    uint64_t waiting;       /* now */
} lmq_trace_counters;
void lmq_client_count_traces(const lmq_client *client, lmq_trace_counters *out);

/* With the option enableLocalSpool a send that fails for a reason that passes is written to localSpoolDir, and ends
 * with LMQ_SEND_SPOOLED. The client sends it when brokers are back, or the next client that opens the directory does:
 * docs/clients/c/. lmq_client_new reads the directory through; lmq_client_free does not wait for the replay. */
typedef struct lmq_spool_counters {
    uint64_t waiting, waiting_bytes; /* messages in the spool now */
    uint64_t oldest_age_ms;          /* how long the first of them has been there; 0: none is */
    /* Messages since the client was made: */
    uint64_t spooled;    /* taken in */
    uint64_t replayed;   /* stored by a broker; also those that an earlier client has left */
    uint64_t refused;    /* not taken, with an error for their sender */
    uint64_t set_aside;  /* refused by a broker for good, or given up */
    uint64_t damages;    /* places in files that were no records, since the client was made */
    uint64_t kept_bytes; /* of files with what is set aside or damaged, which wait for an operator */
    bool broken;         /* a write has failed, and nothing is taken any more; or one hangs just now */
} lmq_spool_counters;
/* All 0 without a spool. */
void lmq_client_count_spool(const lmq_client *client, lmq_spool_counters *out);
/* Wait until the spool is empty: LMQ_OK, or LMQ_TIMEOUT. LMQ_INVALID in a callback. */
lmq_status lmq_client_drain_spool(lmq_client *client, uint32_t timeout_ms);

/* ---- messages ---- */

typedef struct lmq_queue {
    char topic[256];
    char broker[128];
    int32_t id;
} lmq_queue;

typedef struct lmq_message lmq_message;
/* Body and topic are copied; NULL when the topic is empty or body_size over 15 MiB. */
lmq_message *lmq_message_new(const char *topic, const void *body, size_t body_size);
/* A new message with the topic, body, flag and properties of another one, to be changed and sent; what the sending
 * client, the broker or a retry added to a received one (ids, queue, ...) is left out. NULL for a body over 15 MiB. */
lmq_message *lmq_message_copy(const lmq_message *message);
/* One more owner of the same message, which nobody can change any more: lmq_message_free once more. A received message
 * keeps the memory of all that came in the same answer: copy what is needed for long. */
lmq_message *lmq_message_keep(const lmq_message *message);
/* A message may outlive the consumer and the client that it came from. */
void lmq_message_free(lmq_message *message);

/* Received messages cannot be changed: LMQ_INVALID; copy them. */
lmq_status lmq_message_set_topic(lmq_message *message, const char *topic);
lmq_status lmq_message_set_tag(lmq_message *message, const char *tag);
/* By which people and tools find the message; separated by blanks. They do not choose its queue. */
lmq_status lmq_message_set_keys(lmq_message *message, const char *keys);
/* Names and values must not be empty nor hold the bytes 1 and 2. */
lmq_status lmq_message_set_property(lmq_message *message, const char *name, const char *value);
lmq_status lmq_message_set_flag(lmq_message *message, int32_t flag);
/* Messages with one sharding key go to one queue, in order as long as the topic's queues stay the same. It is what
 * Kafka calls the key. */
lmq_status lmq_message_set_sharding_key(lmq_message *message, const char *key);
/* Exactly this queue. */
lmq_status lmq_message_set_queue(lmq_message *message, const char *broker_name, int32_t queue_id);
/* Chooses a queue (RocketMQ's MessageQueueSelector): the place in `queues`, all that can be written of the topic, by
 * broker and id; lent for the call. `arg` is the program's. Called before each attempt to send; a place outside of
 * 0..count-1 fails the send. [client] */
typedef int64_t (*lmq_queue_selector)(void *arg, const lmq_queue *queues, size_t count);
/* `arg` must live until the send has ended. NULL takes it back. */
lmq_status lmq_message_set_selector(lmq_message *message, lmq_queue_selector selector, void *arg);
/* For this message's send, instead of sendMsgTimeout; 0: that one. A batch has the time of its first message. */
lmq_status lmq_message_set_timeout(lmq_message *message, uint32_t timeout_ms);
/* What a send waits for (docs/guarantees.md). */
typedef enum lmq_durability {
    LMQ_DURABILITY_UNSET,  /* of a message: as its topic or broker says. Of a result: a broker of RocketMQ */
    LMQ_DURABILITY_STRICT, /* synced on a majority of the replicas */
    LMQ_DURABILITY_MAJORITY, /* written on a majority: lost if they lose power together */
    LMQ_DURABILITY_ASYNC,    /* taken by the leader: lost if it dies */
} lmq_durability;
/* At least this; the result says what was reached. A batch gets the strongest that one of its messages asks for. */
lmq_status lmq_message_set_durability(lmq_message *message, lmq_durability durability);
/* When consumers get it, instead of at once: never earlier. The last of these three calls counts. A broker refuses what
 * is further away than its timerMaxDelaySec: 40 days, with RocketMQ's 3, and from version 5 on. After so many ms: */
lmq_status lmq_message_set_delay(lmq_message *message, uint64_t delay_ms);
/* At this time of the broker's clock, in ms since 1970, which is not negative. One that is over: at once. */
lmq_status lmq_message_set_deliver_at(lmq_message *message, int64_t time_ms);
/* The way of RocketMQ 4: number 1 to 18 of the brokers' messageDelayLevel, which is 1s 5s 10s 30s 1m ... 10m 20m 30m 1h
 * 2h without settings. 0: at once. */
lmq_status lmq_message_set_delay_level(lmq_message *message, uint32_t level);

/* Texts and body live as long as the message, texts of one that the program makes until its next change; "" when
 * absent. Any number of threads may read a received message. */
const char *lmq_message_topic(const lmq_message *message);
const void *lmq_message_body(const lmq_message *message, size_t *size); /* no NUL behind it */
/* True when the body is not what was sent, but the bytes that the broker has: they are damaged, or compressed in a way
 * that is not known here. Nothing is lost silently: it is delivered, and the program decides. */
bool lmq_message_is_raw(const lmq_message *message);
const char *lmq_message_tag(const lmq_message *message);
const char *lmq_message_keys(const lmq_message *message);
const char *lmq_message_sharding_key(const lmq_message *message);
const char *lmq_message_property(const lmq_message *message, const char *name);
/* Name of property number i, NULL after the last; *value: its value. */
const char *lmq_message_property_at(const lmq_message *message, size_t i, const char **value);
/* The first was given by the sending client, the second by the broker: "" before it was sent. */
const char *lmq_message_id(const lmq_message *message);
const char *lmq_message_offset_id(const lmq_message *message);
/* Of a message that comes again, the next three are about the group's topic for retries, where it lies now. */
const char *lmq_message_broker(const lmq_message *message);
int32_t lmq_message_queue_id(const lmq_message *message);
int64_t lmq_message_queue_offset(const lmq_message *message);
int64_t lmq_message_born_ms(const lmq_message *message);
int64_t lmq_message_store_ms(const lmq_message *message);
int32_t lmq_message_reconsume_times(const lmq_message *message); /* how often it has failed in this group */
int32_t lmq_message_flag(const lmq_message *message);

/* ---- producer ---- */

typedef struct lmq_producer lmq_producer;
/* The message is stored. How safely is for RocketMQ's brokers to say; LedgerMQ's always answer LMQ_SEND_OK. */
typedef enum lmq_send_status {
    LMQ_SEND_OK,
    LMQ_SEND_FLUSH_DISK_TIMEOUT,  /* in memory, not yet on the broker's disk */
    LMQ_SEND_FLUSH_SLAVE_TIMEOUT, /* not yet at the slave */
    LMQ_SEND_SLAVE_NOT_AVAILABLE, /* there is no slave that could have it */
    /* enableLocalSpool: synced to this machine's disk, and not yet known to be at a broker. The result has no offsets
     * and no recall handle, and broker and queue only when they are chosen already (else "" and -1). */
    LMQ_SEND_SPOOLED,
} lmq_send_status;
#define LMQ_RECALL_HANDLE_MAX 544
typedef struct lmq_send_result {
    char message_id[64];
    char offset_id[64];
    char broker[128];
    int32_t queue_id;
    int64_t queue_offset;
    lmq_send_status status;
    /* Of a message that is delivered later, for lmq_producer_recall. "": it cannot be taken back. */
    char recall_handle[LMQ_RECALL_HANDLE_MAX];
    lmq_durability durability; /* that it had reached when the broker answered */
} lmq_send_result;

lmq_status lmq_producer_new(lmq_client *client, const char *group, lmq_producer **out, lmq_error *error);
/* Waits for what is in flight, at most until the timeout of each. Called in a callback, it would wait for itself: it
 * does nothing but write a line to the log. NULL is allowed. */
void lmq_producer_free(lmq_producer *producer);

/* Waits for the broker's answer, at most sendMsgTimeout in all. result may be NULL. A message that is free to go to any
 * queue and gets no answer from one broker in a third of that time goes to another; then both may have stored it.
 * With enableLocalSpool it is spooled instead. */
lmq_status lmq_producer_send(lmq_producer *producer, const lmq_message *message, lmq_send_result *result,
                             lmq_error *error);
/* result and error are lent for the call; error is NULL when all is well, else result is NULL. [client] */
typedef void (*lmq_send_callback)(void *arg, const lmq_send_result *result, const lmq_error *error);
/* The callback runs exactly once if, and only if, this returns LMQ_OK. Waits while maxInFlightMessages or
 * maxInFlightBytes is reached, at most sendMsgTimeout (LMQ_BUSY); on the client's own thread it does not wait, and
 * what a callback sends first takes the room of the send that has ended. */
lmq_status lmq_producer_send_async(lmq_producer *producer, const lmq_message *message,
                                   lmq_send_callback callback, void *arg, lmq_error *error);
/* No answer is asked for: LMQ_OK says that the message was handed to the client's thread. It is in flight,
 * and counts for maxInFlightMessages and maxInFlightBytes, until it has been written to a connection. */
lmq_status lmq_producer_send_oneway(lmq_producer *producer, const lmq_message *message, lmq_error *error);
/* An array of `lmq_message *`. C++ also converts one of `const lmq_message *`. */
#ifdef __cplusplus
typedef const lmq_message *const *lmq_message_array;
#else
typedef lmq_message *const *lmq_message_array;
#endif
/* All to one queue, with consecutive offsets, or none: one topic, no selectors or delays, and a sharding key only
 * in a message that names the first one's queue. result: of the first one. */
lmq_status lmq_producer_send_batch(lmq_producer *producer, lmq_message_array messages, size_t count,
                                   lmq_send_result *result, lmq_error *error);
/* Take back a message that is not delivered yet, by the handle from the result of its send; at any time, and from any
 * process. Waits at most sendMsgTimeout. LMQ_OK: it is not delivered, neither now nor later. LMQ_REFUSED with the
 * answer 604: it is too late. After any other error, ask again: LedgerMQ's brokers say LMQ_OK again for a message that
 * was taken back. RocketMQ's allow it only with recallMessageEnable, and say LMQ_OK until its time has come. */
lmq_status lmq_producer_recall(lmq_producer *producer, const char *recall_handle, lmq_error *error);

/* A message that is delivered if, and only if, a transaction of the program is committed, in its database, say. The
 * broker stores it first and shows it to nobody; then the transaction runs, and what it returns is the decision. When
 * none comes, because the program has died, the broker asks some living member of the producer group. */
typedef enum lmq_decision {
    LMQ_UNDECIDED = 0, /* the broker asks later, and again */
    LMQ_COMMIT = 1,    /* deliver the message */
    LMQ_ROLLBACK = 2,  /* drop it */
} lmq_decision;
/* What became of the transaction of this message: lmq_message_id is the id that the transaction was given. One that
 * left no trace was rolled back. But a broker may ask while it still runs, first after transactionTimeOut (6 s): until
 * that is excluded the answer is LMQ_UNDECIDED. The message is lent for the call. Runs on a thread of the producer's,
 * one call after the other, and may wait. */
typedef lmq_decision (*lmq_check_callback)(void *arg, const lmq_message *message);
/* Once for each producer, and for all of a group: any of them may be asked. LMQ_INVALID: it has one already. `arg` must
 * live as long as the producer. */
lmq_status lmq_producer_on_check(lmq_producer *producer, lmq_check_callback check, void *arg);
/* The program's transaction. It keeps message_id, which is lent for the call, together with what it changes. */
typedef lmq_decision (*lmq_transaction)(void *arg, const char *message_id);
/* Stores the message, calls `transaction` on this thread, and tells the broker the decision; each of the two requests
 * waits at most for the message's timeout. LMQ_OK: the broker has confirmed the decision, or it was LMQ_UNDECIDED.
 * An error, and `transaction` was not called: nothing is delivered, unless it is LMQ_INTENT_SPOOLED: then the message
 * is stored when brokers are back, and the check callback decides about it. An error after the call: the broker may
 * not know the decision, and will ask; with LMQ_REFUSED it may hold to an earlier one, from the check callback. */
lmq_status lmq_producer_send_in_transaction(lmq_producer *producer, const lmq_message *message,
                                            lmq_transaction transaction, void *arg, lmq_error *error);

/* Request-reply (docs/clients/c/producing.md). Sends the message and waits until a consumer of its topic has replied,
 * at most timeout_ms (at least 1) in all. *reply: the first reply, for lmq_message_free; NULL after an error. Later
 * replies are dropped. LMQ_TIMEOUT: the request may still be consumed. LMQ_BUSY: maxInFlightMessages requests of this
 * producer wait already. Other errors are those of lmq_producer_send. A request is neither spooled nor batched. */
lmq_status lmq_producer_request(lmq_producer *producer, const lmq_message *message, uint32_t timeout_ms,
                                lmq_message **reply, lmq_error *error);
/* reply and error are lent for the call, and exactly one of them is NULL; lmq_message_keep keeps the reply. [client] */
typedef void (*lmq_reply_callback)(void *arg, const lmq_message *reply, const lmq_error *error);
/* Sends a request as lmq_producer_request does, but does not wait for the reply; it waits for room as
 * lmq_producer_send_async does. The callback runs exactly once if, and only if, this returns LMQ_OK.
 * lmq_producer_flush does not wait for replies, and lmq_producer_free ends the requests that wait with LMQ_CLOSED. */
lmq_status lmq_producer_request_async(lmq_producer *producer, const lmq_message *message, uint32_t timeout_ms,
                                      lmq_reply_callback callback, void *arg, lmq_error *error);
/* Makes the reply to a request that a consumer has received. The body is copied; *out is for lmq_message_free, and NULL
 * after an error. Tag, keys and properties may be set. Send it with lmq_producer_send, _async or _oneway of any
 * producer: it is never spooled, and is refused in a batch, in a transaction and with a delay. That send ends with
 * LMQ_REFUSED when the requester is no longer connected. lmq_message_copy of a reply is an ordinary message.
 * LMQ_INVALID: `request` is not a request, or the body is empty. LMQ_TOO_LARGE: the body is over 15 MiB. */
lmq_status lmq_message_new_reply(const lmq_message *request, const void *body, size_t body_size,
                                 lmq_message **out, lmq_error *error);

/* Send what waits for batchMaxDelayMs, and wait until nothing is in flight. LMQ_INVALID in a callback. */
lmq_status lmq_producer_flush(lmq_producer *producer, uint32_t timeout_ms);
typedef struct lmq_producer_counters {
    uint64_t sent, failed; /* sends that have ended well, and others; a batch is one */
    uint64_t repeated;     /* second, third, ... attempts */
    uint32_t in_flight;    /* now, with those whose callbacks run */
    uint64_t in_flight_bytes;
} lmq_producer_counters;
void lmq_producer_count(const lmq_producer *producer, lmq_producer_counters *out);

/* ---- consumer: messages come by themselves ---- */

typedef struct lmq_consumer lmq_consumer;
typedef enum lmq_model {
    LMQ_CLUSTERING, /* the group's members share the queues; offsets are kept by the brokers */
    /* Every member gets everything; offsets are kept in offsetStoreDir. Two processes on one machine with the
     * same group need an instanceName each to keep theirs apart. */
    LMQ_BROADCASTING,
    /* POP: all members receive from all queues, so there may be more members than queues. The broker leases each
     * message to one member, and the library renews the lease (popInvisibleTime) until the message is finished.
     * An orderly consumer is ordered by sharding key, and a batch holds messages of one broker group. The consumer
     * owns no queue: lmq_consumer_assign, _on_queue, _set_once and the calls that name a queue fail with LMQ_INVALID.
     * It needs LedgerMQ 0.3 or later; other brokers are reported to lmq_options_on_error as LMQ_REFUSED. All members
     * of a group use this model, or none. */
    LMQ_SHARED
} lmq_model;

lmq_status lmq_consumer_new(lmq_client *client, const char *group, lmq_model model, lmq_consumer **out,
                            lmq_error *error);
/* Subscriptions, lmq_consumer_set_orderly and lmq_consumer_on_queue come before the start. tags: "*" or "a || b". */
lmq_status lmq_consumer_subscribe(lmq_consumer *consumer, const char *topic, const char *tags,
                                  lmq_error *error);
/* The same by a condition on properties, of up to 32,768 bytes: "amount > 100 AND region IN ('eu', 'us')". Waits up to
 * 15 s for a broker of the topic to check it. LMQ_REFUSED: the error says what is wrong, and where. When no broker
 * answers the result is LMQ_OK, and a wrong condition is told later, to lmq_options_on_error. */
lmq_status lmq_consumer_subscribe_sql(lmq_consumer *consumer, const char *topic, const char *condition,
                                      lmq_error *error);
/* The messages of a queue one after the other: the next is given when the one before is finished, and one to be tried
 * again holds its queue back. With the option consumeOrder = KEY the same holds for each sharding key in a queue, and
 * for all messages without one: different keys are consumed at the same time, and a message that fails holds back its
 * own key only. */
lmq_status lmq_consumer_set_orderly(lmq_consumer *consumer);
/* Give the program one message for each key, though several come (docs/clients/c/reliability.md); before the start. The
 * key is the message's topic and the value of this property: LMQ_ONCE_BY_ID, LMQ_ONCE_BY_KEYS, or a name of your own.
 * Keys of consumed messages are kept for idempotenceExpirySeconds in a table below idempotenceDir, on this machine
 * only. A message whose key is there is finished by the library, also after a seek. A crash just after the handler,
 * before its key is on disk, still brings the message again. The start fails with LMQ_IO when the table is damaged or
 * cannot be opened. A broadcasting consumer needs an instanceName (LMQ_INVALID). */
#define LMQ_ONCE_BY_ID   "UNIQ_KEY" /* lmq_message_id, which a retry and a dead letter keep */
#define LMQ_ONCE_BY_KEYS "KEYS"     /* lmq_message_keys, as one text */
lmq_status lmq_consumer_set_once(lmq_consumer *consumer, const char *property, lmq_error *error);
/* Called when a queue becomes ours, before its first message (lmq_consumer_seek may choose where it begins), and when
 * it goes: what is finished until the callback returns counts for the offset that the next owner begins at. Runs on a
 * thread of the consumer's and may wait. */
typedef void (*lmq_queue_callback)(void *arg, const lmq_queue *queue, bool is_ours);
lmq_status lmq_consumer_on_queue(lmq_consumer *consumer, lmq_queue_callback callback, void *arg);
/* Called once for each delivery that a shared consumer has finished as LMQ_CONSUMED. When `error` is NULL, the
 * acknowledgement is committed, and the broker does not deliver the message to the group again. Otherwise the message
 * may come again: LMQ_NOT_FOUND says that its lease was lost. Both arguments are lent for the call. [client] */
typedef void (*lmq_ack_callback)(void *arg, const lmq_message *message, const lmq_error *error);
/* Sets that callback. `arg` must live until lmq_consumer_free has returned. LMQ_INVALID: the consumer has started, or
 * is not LMQ_SHARED. */
lmq_status lmq_consumer_on_ack(lmq_consumer *consumer, lmq_ack_callback callback, void *arg);

/* How it went with a message. */
typedef enum lmq_consume {
    LMQ_CONSUMED = 0,
    LMQ_RETRY_LATER = 1,  /* it comes again, or is a dead letter, see lmq_consumer_retry */
    LMQ_FINISH_LATER = 2, /* returned by a listener: some thread will call lmq_consumer_finish */
} lmq_consume;
/* Messages are lent for the call; lmq_message_keep what is needed longer. */
typedef lmq_consume (*lmq_listener)(void *arg, const lmq_message *message);
/* 1 to `max` messages of one queue, and one outcome for all that the listener does not finish by token. With
 * consumeOrder = KEY, no two have the same sharding key. */
typedef lmq_consume (*lmq_batch_listener)(void *arg, const lmq_message *const *messages, size_t count);

/* One of three ways to start. A client has at most one started consumer of a group (LMQ_INVALID).
 * consumeThreads threads call the listener ... */
lmq_status lmq_consumer_start(lmq_consumer *consumer, lmq_listener listener, void *arg, lmq_error *error);
lmq_status lmq_consumer_start_batch(lmq_consumer *consumer, lmq_batch_listener listener, void *arg,
                                    size_t max, lmq_error *error);
/* lmq_consumer_set_orderly and lmq_consumer_start in one call. After an error the consumer is as it was. */
lmq_status lmq_consumer_start_orderly(lmq_consumer *consumer, lmq_listener listener, void *arg,
                                      lmq_error *error);
/* ... or the program fetches the messages, and finishes each. */
lmq_status lmq_consumer_start_polling(lmq_consumer *consumer, lmq_error *error);
/* Up to `max` messages of one queue into `out`. Each wants two calls, in any order: lmq_consumer_finish with its token,
 * and lmq_message_free. Waits up to wait_ms for the first; none within that time is LMQ_OK with *count 0. The only
 * error is LMQ_INVALID, for a mistake in the program: troubles with brokers are for lmq_options_on_error. */
lmq_status lmq_consumer_poll(lmq_consumer *consumer, uint32_t wait_ms, lmq_message **out, size_t max,
                             size_t *count, lmq_error *error);
/* For poll(2) and its like: readable while lmq_consumer_poll has something. The consumer's; -1: it is not polled. */
int lmq_consumer_fd(lmq_consumer *consumer);

/* Names this delivery of a message; 0: it did not come from a consumer. */
typedef uint64_t lmq_token;
lmq_token lmq_message_token(const lmq_message *message);
/* The program is done with a message: LMQ_CONSUMED or LMQ_RETRY_LATER. From any thread, in any order: the group's
 * offset never passes a message that is not finished. One that is out for longer than consumeTimeoutMillis comes
 * again. LMQ_NOT_FOUND: too late, this delivery is over; a failure reported then is logged and counted. */
lmq_status lmq_consumer_finish(lmq_consumer *consumer, lmq_token token, lmq_consume outcome,
                               lmq_error *error);
/* The same for LMQ_RETRY_LATER, with the time until it comes again; 0: as is usual, which is 10 s after the first try
 * and then ever more. The broker keeps it meanwhile, and gives it to any member of the group, no earlier than that: it
 * knows 18 delays, from 1 s to 2 h. After maxReconsumeTimes more tries it goes to topic %DLQ%GROUP instead. An orderly
 * consumer keeps its messages itself, for 1 s as is usual; a broadcasting one as well, for retryLocallyMillis.
 * For a shared consumer the broker keeps the message for exactly delay_ms, at most 7 days. The group's retry policy
 * gives the usual delay, and its retryMaxTimes applies unless maxReconsumeTimes is set. */
lmq_status lmq_consumer_retry(lmq_consumer *consumer, lmq_token token, uint32_t delay_ms, lmq_error *error);

/* Read exactly these queues of the subscribed topics, instead of a share of them; 0: none. Before the start or at any
 * time; the list is copied. Queues come and go soon after the call (lmq_consumer_on_queue), or when they are
 * made. All members of a group assign, or none. Messages that are tried again still come to any member. */
lmq_status lmq_consumer_assign(lmq_consumer *consumer, const lmq_queue *queues, size_t count,
                               lmq_error *error);
/* The queues that are ours now; free(*out). */
lmq_status lmq_consumer_queues(lmq_consumer *consumer, lmq_queue **out, size_t *count, lmq_error *error);
/* Give nothing more of a queue, or go on. NULL: of all, also those that come later. */
lmq_status lmq_consumer_pause(lmq_consumer *consumer, const lmq_queue *queue, lmq_error *error);
lmq_status lmq_consumer_resume(lmq_consumer *consumer, const lmq_queue *queue, lmq_error *error);
/* Go on at this offset. Messages that are out are forgotten: their tokens are over. */
lmq_status lmq_consumer_seek(lmq_consumer *consumer, const lmq_queue *queue, int64_t offset,
                             lmq_error *error);
/* Offsets are committed every persistConsumerOffsetInterval and at the end. This does it now, and waits until the
 * brokers have confirmed. A shared consumer sends acknowledgements at once, and this waits for those of all messages
 * that are finished; LMQ_IO says that one has failed since the last call, so that its message may come again. A message
 * whose listener still runs is not finished yet. */
lmq_status lmq_consumer_commit(lmq_consumer *consumer, uint32_t timeout_ms, lmq_error *error);

typedef struct lmq_consumer_counters {
    uint64_t given, consumed, retried; /* messages, also repeated ones */
    uint64_t expired;                  /* out for longer than consumeTimeoutMillis */
    uint64_t failed_late;              /* said to have failed when they were over */
    uint32_t unfinished;               /* out now */
    uint64_t oldest_unfinished_ms;
    uint32_t queues;
    uint64_t lag; /* messages of these queues not consumed yet */
} lmq_consumer_counters;
void lmq_consumer_count(lmq_consumer *consumer, lmq_consumer_counters *out);
/* Of lmq_consumer_set_once, since the start. */
typedef struct lmq_once_counters {
    uint64_t duplicates;  /* messages that the library has finished, and the program has not seen */
    uint64_t without_key; /* messages whose property was missing or too long: their id was taken instead */
    uint64_t recorded, writes; /* keys that are on disk, and in how many transactions */
    uint64_t evicted;          /* keys removed before their time, because the table was full */
    uint64_t keys;             /* in the table, when this consumer last wrote or swept it */
} lmq_once_counters;
void lmq_consumer_count_once(lmq_consumer *consumer, lmq_once_counters *out);

/* Gives nothing more to the program, and waits until it has finished all that it has. A consumer whose messages are
 * finished by other threads ends so: drain, stop those threads, free. */
lmq_status lmq_consumer_drain(lmq_consumer *consumer, uint32_t timeout_ms, lmq_error *error);
/* Stops, waits for listeners that run and for the queue callback, commits offsets, leaves the group. Messages that
 * are not finished come again, to some member of the group. A shared consumer spends up to 5 s on sending its last
 * acknowledgements and giving those messages back. Not from the consumer's own callbacks. NULL is allowed. */
void lmq_consumer_free(lmq_consumer *consumer);

/* ---- puller: read queues by hand ---- */

typedef struct lmq_puller lmq_puller;
typedef enum lmq_offset_kind { LMQ_OFFSET_MIN, LMQ_OFFSET_MAX, LMQ_OFFSET_COMMITTED } lmq_offset_kind;
typedef struct lmq_pulled lmq_pulled;

/* The group is not joined: its name says whose committed offsets are read and written. */
lmq_status lmq_puller_new(lmq_client *client, const char *group, lmq_puller **out, lmq_error *error);
void lmq_puller_free(lmq_puller *puller);
/* Readable queues of a topic in order; free(*out). */
lmq_status lmq_puller_queues(lmq_puller *puller, const char *topic, lmq_queue **out, size_t *count,
                             lmq_error *error);
/* LMQ_OFFSET_MIN: of the first message that is there. LMQ_OFFSET_MAX: of the next one that will be stored.
 * LMQ_OFFSET_COMMITTED: where the group goes on; LMQ_NOT_FOUND when it has never been here. */
lmq_status lmq_puller_offset(lmq_puller *puller, const lmq_queue *queue, lmq_offset_kind kind, int64_t *out,
                             lmq_error *error);
/* Of the first message stored at or after store_ms. */
lmq_status lmq_puller_offset_at(lmq_puller *puller, const lmq_queue *queue, int64_t store_ms, int64_t *out,
                                lmq_error *error);
lmq_status lmq_puller_commit(lmq_puller *puller, const lmq_queue *queue, int64_t offset, lmq_error *error);
/* Up to `max` messages from `offset` on that fit `tags` ("*": all; "a || b"); waits up to wait_ms for the first. No
 * message within that time is LMQ_OK with an empty result. */
lmq_status lmq_puller_pull(lmq_puller *puller, const lmq_queue *queue, const char *tags, int64_t offset,
                           uint32_t max, uint32_t wait_ms, lmq_pulled **out, lmq_error *error);
/* The same for those that pass an SQL92 condition; LMQ_REFUSED when it is malformed. The result can be empty before
 * the queue's end: go on at lmq_pulled_next_offset. */
lmq_status lmq_puller_pull_sql(lmq_puller *puller, const lmq_queue *queue, const char *condition,
                               int64_t offset, uint32_t max, uint32_t wait_ms, lmq_pulled **out,
                               lmq_error *error);
/* The newest `max` messages (1 to 100,000) of a topic that have `key` among their keys or as their lmq_message_id, and
 * were stored from begin_ms to end_ms, both included (0 and INT64_MAX: at any time). Oldest first; none is LMQ_OK with
 * an empty result, whose three offsets are -1. Asks every group where the topic can be read; fails if one does. */
lmq_status lmq_puller_search(lmq_puller *puller, const char *topic, const char *key, int64_t begin_ms,
                             int64_t end_ms, uint32_t max, lmq_pulled **out, lmq_error *error);
/* The search stopped at `max`, or at 64 MiB of one group: older messages may match. RocketMQ's brokers do not tell. */
bool lmq_pulled_has_more(const lmq_pulled *pulled);
size_t lmq_pulled_count(const lmq_pulled *pulled);
const lmq_message *lmq_pulled_message(const lmq_pulled *pulled, size_t i); /* lives as long as `pulled` */
int64_t lmq_pulled_next_offset(const lmq_pulled *pulled);                  /* pull from here next */
/* Of the queue, as in lmq_puller_offset, when it was pulled from. */
int64_t lmq_pulled_min_offset(const lmq_pulled *pulled);
int64_t lmq_pulled_max_offset(const lmq_pulled *pulled);
void lmq_pulled_free(lmq_pulled *pulled);

/* ---- any request: what tools and other languages need ---- */

typedef struct lmq_answer lmq_answer;
/* `to`: "host:port"; the name of a broker group, of which the replica answers that can; or "", any nameserver. `code`
 * and `fields` (name, value, name, value, ..., NULL; or NULL) are those of RocketMQ's protocol. Any answer is LMQ_OK,
 * whatever its code. Within a group, and among nameservers, a request without an answer goes to the next one: it may be
 * carried out twice. */
lmq_status lmq_client_request(lmq_client *client, const char *to, int32_t code, const char *const *fields,
                              const void *body, size_t body_size, uint32_t timeout_ms, lmq_answer **out,
                              lmq_error *error);
int32_t lmq_answer_code(const lmq_answer *answer);                        /* 0: done */
const char *lmq_answer_remark(const lmq_answer *answer);                  /* why not; "" when absent */
const char *lmq_answer_field(const lmq_answer *answer, const char *name); /* "" when absent */
const void *lmq_answer_body(const lmq_answer *answer, size_t *size);
void lmq_answer_free(lmq_answer *answer);

/* ---- structs that grow ---- */

/* A later release may append fields to lmq_send_result and to the structs of counters. These functions are therefore
 * told the size of the caller's struct, and write exactly so many bytes; fields that the library does not know become
 * 0. Bindings for other languages call them. A C or C++ program need not: the definitions below pass the size for it.
 * Where they do not apply (a function pointer, dlsym, a compiler without GNU extensions), the function without _sized
 * fills in only the fields of version 0.1.0. lmq_error and lmq_queue never change. */
lmq_status lmq_producer_send_sized(lmq_producer *producer, const lmq_message *message,
                                   lmq_send_result *result, size_t result_size, lmq_error *error);
lmq_status lmq_producer_send_batch_sized(lmq_producer *producer, const lmq_message *const *messages,
                                         size_t count, lmq_send_result *result, size_t result_size,
                                         lmq_error *error);
void lmq_producer_count_sized(const lmq_producer *producer, lmq_producer_counters *out, size_t size);
void lmq_consumer_count_sized(lmq_consumer *consumer, lmq_consumer_counters *out, size_t size);
void lmq_consumer_count_once_sized(lmq_consumer *consumer, lmq_once_counters *out, size_t size);
void lmq_client_count_traces_sized(const lmq_client *client, lmq_trace_counters *out, size_t size);
void lmq_client_count_spool_sized(const lmq_client *client, lmq_spool_counters *out, size_t size);

#if defined __GNUC__ && !defined LEDGERMQ_PLAIN_DECLARATIONS
/* Replaces calls at every optimization level, and defines no symbol. */
#define LMQ_INLINE extern __inline__ __attribute__((__gnu_inline__, __always_inline__))

LMQ_INLINE lmq_status lmq_producer_send(lmq_producer *producer, const lmq_message *message,
                                        lmq_send_result *result, lmq_error *error)
{
    return lmq_producer_send_sized(producer, message, result, sizeof *result, error);
}

LMQ_INLINE lmq_status lmq_producer_send_batch(lmq_producer *producer, lmq_message_array messages,
                                              size_t count, lmq_send_result *result, lmq_error *error)
{
#ifdef __cplusplus
    return lmq_producer_send_batch_sized(producer, messages, count, result, sizeof *result, error);
#else
    return lmq_producer_send_batch_sized(producer, (const lmq_message *const *)messages, count, result,
                                         sizeof *result, error);
#endif
}

LMQ_INLINE void lmq_producer_count(const lmq_producer *producer, lmq_producer_counters *out)
{
    lmq_producer_count_sized(producer, out, sizeof *out);
}

LMQ_INLINE void lmq_consumer_count(lmq_consumer *consumer, lmq_consumer_counters *out)
{
    lmq_consumer_count_sized(consumer, out, sizeof *out);
}

LMQ_INLINE void lmq_consumer_count_once(lmq_consumer *consumer, lmq_once_counters *out)
{
    lmq_consumer_count_once_sized(consumer, out, sizeof *out);
}

LMQ_INLINE void lmq_client_count_traces(const lmq_client *client, lmq_trace_counters *out)
{
    lmq_client_count_traces_sized(client, out, sizeof *out);
}

LMQ_INLINE void lmq_client_count_spool(const lmq_client *client, lmq_spool_counters *out)
{
    lmq_client_count_spool_sized(client, out, sizeof *out);
}

#undef LMQ_INLINE
#endif

#ifdef __cplusplus
}
#endif

#endif
