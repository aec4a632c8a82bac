/*
 * codes.h - the one place for numbers and names of RocketMQ's protocol: request and response codes (RequestCode.java,
 * ResponseCode.java), properties, topics and flags that mean something to its clients and brokers, and our own
 * additions to them. The request codes come from requests.def.
 */
#ifndef COMMON_CODES_H
#define COMMON_CODES_H

enum request_code {
#define REQUEST(name, number, ...) name = (number),
#include "common/protocol/requests.def"
};

/* What a request does to the cluster. A send is a change that carries a producer's message. */
enum request_effect { EFFECT_CHANGES, EFFECT_SENDS, EFFECT_READS };
/* Returns the effect in requests.def. An unknown code counts as a change. */
enum request_effect request_code_effect(int code);
/* Returns the name in requests.def, such as "SEND_MESSAGE", or NULL. */
const char *request_code_name(int code);

enum response_code {
    RC_SUCCESS = 0,
    RC_SYSTEM_ERROR = 1,
    RC_SYSTEM_BUSY = 2,
    RC_NOT_SUPPORTED = 3,
    /* 10 to 12: stored, but less safely than the Java broker's settings ask for. */
    RC_FLUSH_DISK_TIMEOUT = 10,
    RC_SLAVE_NOT_AVAILABLE = 11,
    RC_FLUSH_SLAVE_TIMEOUT = 12,
    RC_MESSAGE_ILLEGAL = 13,
    RC_SERVICE_NOT_AVAILABLE = 14,
    RC_NO_PERMISSION = 16,
    RC_TOPIC_NOT_EXIST = 17,
    RC_PULL_NOT_FOUND = 19,
    RC_PULL_RETRY_IMMEDIATELY = 20,
    RC_PULL_OFFSET_MOVED = 21,
    RC_QUERY_NOT_FOUND = 22,
    RC_SUBSCRIPTION_PARSE_FAILED = 23,
    RC_SUBSCRIPTION_NOT_EXIST = 24,
    RC_SUBSCRIPTION_NOT_LATEST = 25,
    RC_SUBSCRIPTION_GROUP_NOT_EXIST = 26,
    RC_INVALID_PARAMETER = 29,
    RC_NO_BUYER_ID = 204,
    RC_NOT_IN_CURRENT_UNIT = 205,
    RC_CONSUMER_NOT_ONLINE = 206,
    RC_CONSUME_MSG_TIMEOUT = 207,
    RC_NO_MESSAGE = 208,
    RC_POLLING_FULL = 209,
    RC_POLLING_TIMEOUT = 210,
    RC_FLOW_CONTROL = 215,
    RC_NOT_LEADER_FOR_QUEUE = 501,
    RC_ILLEGAL_OPERATION = 604,
    RC_LMQ_QUOTA_EXCEEDED = 2017,
    RC_LITE_SUBSCRIPTION_QUOTA_EXCEEDED = 2018,
};
/* "TOPIC_NOT_EXIST"; NULL: none of these. Each has an entry in docs/reference/errors. */
const char *response_code_name(int code);

/* Versions of clients, as their requests carry them (MQVersion.java). */
#define VERSION_3_4_9 121
#define VERSION_5_0_0 413

/* Properties of messages (MessageConst.java). Those that only one file knows are named there. */
#define PROP_UNIQ_KEY       "UNIQ_KEY"           /* the message id that its sender gave it */
#define PROP_SHARDING_KEY   "__SHARDINGKEY"      /* by which its sender chose the queue */
#define PROP_PRIORITY       "_SYS_MSG_PRIORITY_" /* selects the queue; higher ones are popped first */
#define PROP_DELAY          "DELAY"              /* a delay level */
#define PROP_TIMER_OUT      "TIMER_OUT_MS"       /* of a timer: when it was due, in ms */
#define PROP_RETRY_TOPIC    "RETRY_TOPIC"        /* of a retry or dead letter: its first topic */
#define PROP_ORIGIN_ID      "ORIGIN_MESSAGE_ID"  /* and its first offset id */
#define PROP_HALF           "TRAN_MSG"           /* "true": of a transaction */
#define PROP_PRODUCER_GROUP "PGROUP"             /* of a transaction: who is asked about it */
#define PROP_REAL_TOPIC     "REAL_TOPIC" /* of a message that waits for its time or a decision: its own topic */
#define PROP_REAL_QUEUE     "REAL_QID"   /* and its own queue */

/* Topics in which messages wait, and where transactions go that nobody has decided (TopicValidator.java). */
#define TOPIC_DELAYED  "SCHEDULE_TOPIC_XXXX"   /* a queue for each delay level */
#define TOPIC_OUTBOX   "rmq_sys_static_outbox" /* Timers and transactions for queues that have moved. */
#define TOPIC_TIMERS   "rmq_sys_wheel_timer"
#define TOPIC_HALVES   "RMQ_SYS_TRANS_HALF_TOPIC"
#define TOPIC_GIVEN_UP "TRANS_CHECK_MAX_TIME_TOPIC"
#define RETRY_PREFIX   "%RETRY%" /* and a consumer group's name: messages that the group will get again */
#define DLQ_PREFIX     "%DLQ%"   /* and a consumer group's name: its dead letters */

/* Message trace (TraceConstants.java). The two properties are fields of a send's answer as well. */
#define TOPIC_TRACE     "RMQ_SYS_TRACE_TOPIC"
#define TRACE_PRODUCERS "_INNER_TRACE_PRODUCER" /* so begin the producer groups that send trace records */
#define PROP_TRACE_ON   "TRACE_ON"              /* "false": clients write no records about this message */
#define PROP_REGION     "MSG_REGION"
#define PROP_CLUSTER    "CLUSTER" /* added by the broker that stores the message */

/* Request-reply. */
#define REPLY_TOPIC_SUFFIX   "_REPLY_TOPIC"    /* after the name of the cluster */
#define PROP_CORRELATION_ID  "CORRELATION_ID"  /* matches a reply with its request */
#define PROP_REPLY_TO_CLIENT "REPLY_TO_CLIENT" /* the client id of the requester */
#define PROP_REQUEST_TTL     "TTL"             /* how long the requester waits, in ms */
#define PROP_MESSAGE_TYPE    "MSG_TYPE"        /* "reply" in a reply */

/* Reconciliation, which is ours (docs/internals/formats/reconcile.md). */
#define TOPIC_TALLIES   "LEDGERMQ_RECONCILIATION" /* clients report their counts there */
#define TALLY_PRODUCERS "_INNER_TALLY_PRODUCER"
#define SYS_COUNTED     0x40000 /* in a message's sysFlag: its producer has counted it */

/* The part of a message's sysFlag that is about transactions (MessageSysFlag.java). A decision is told in the same
 * numbers; 0 is "unknown" then. */
#define SYS_TRANSACTION 12 /* these bits */
#define SYS_HALF        4
#define SYS_COMMIT      8
#define SYS_ROLLBACK    12

/* Fields of QUERY_MESSAGE. The second is ours: where in the log a page begins
 * (broker/protocols/remoting/handle_query.c). */
#define FIELD_UNIQUE_KEY "_UNIQUE_KEY_QUERY"
#define FIELD_BEFORE     "lmqBefore"
/* A request with the first accepts a page that omits unreadable objects of the archive. The second has the cause. */
#define FIELD_MAY_OMIT "lmqMayOmit"
#define FIELD_OMITTED  "lmqOmitted"

/* Our cursor in the lists of topics and groups, in requests and answers (broker/protocols/remoting/admin/paging.h). */
#define FIELD_AFTER "lmqAfter"

/* Fields of LEADER_CHANGED, and of the answer to WATCH_LEADER. */
#define FIELD_TERM  "term"
#define FIELD_LEADS "leads"
/* In the answer only: the group to which the replica belongs. */
#define FIELD_GROUP_NAME "brokerName"

/* The field of JUDGE_REQUEST, and those of its answer. */
#define FIELD_CLIENT_ADDRESS "clientAddress"
#define FIELD_ALLOWED        "allowed"
#define FIELD_USER           "user"

/* Extension fields of ours on ordinary requests and answers; foreign clients ignore them. */
#define FIELD_DURABILITY "lmqDurability"   /* send answers: the class that was reached (durability.h) */
#define FIELD_REPEATED   "lmqRepeated"     /* send answers: the message was there already */
#define PROP_RESENT      "LMQ_RESENT_FROM" /* of a message: its position in the log of a superseded site */
#define PROP_DURABILITY  "LMQ_DURABILITY"  /* property of a message: the class that its sender asks for */
/* Of a commit (15) and the answer to 14: finished messages above the offset (client/consumer/queue_finished.c). */
#define FIELD_FINISHED     "lmqFinished"
#define FINISHED_MAX_BYTES 16384u
/* Of the answers to pulls and to 14, after a change of history: a number that differs for each history of the queue. */
#define FIELD_ZONE      "__ZONE_NAME"
#define FIELD_ZONE_MODE "__ZONE_MODE"
#define FIELD_HISTORY   "lmqHistory"
/* "true" on a broker's answer to what is usually asked of a nameserver: routes, a registration. */
#define FIELD_FROM_BROKER "lmqBroker"
/* "true" on such an answer, also on RC_TOPIC_NOT_EXIST, when it covers the whole cluster as a nameserver's does. */
#define FIELD_WHOLE "lmqWhole"
/* On a request for a route: the address that the client has called. */
#define FIELD_CALLED "lmqCalled"
/* In the remark of NO_PERMISSION to a send: the broker takes no message of any topic. */
#define REMARK_READ_ONLY ": it is read-only (brokerPermission)"
#define REMARK_LOOKUP_FAILED \
    "look message by offset failed" /* A send-back names a message that cannot be read. */

#endif
