/*
 * codes.h - the one place for numbers and names of RocketMQ's protocol: request and response codes (RequestCode.java,
 * ResponseCode.java), properties, topics and flags that mean something to its clients and brokers, and our own
 * additions to them.
 */
#ifndef COMMON_CODES_H
#define COMMON_CODES_H

enum request_code {
    SEND_MESSAGE = 10,
    PULL_MESSAGE = 11,
    QUERY_MESSAGE = 12,
    QUERY_CONSUMER_OFFSET = 14,
    UPDATE_CONSUMER_OFFSET = 15,
    UPDATE_AND_CREATE_TOPIC = 17,
    UPDATE_AND_CREATE_TOPIC_LIST = 18,
    GET_ALL_TOPIC_CONFIG = 21,
    UPDATE_BROKER_CONFIG = 25,
    GET_BROKER_CONFIG = 26,
    GET_BROKER_RUNTIME_INFO = 28,
    SEARCH_OFFSET_BY_TIMESTAMP = 29,
    GET_MAX_OFFSET = 30,
    GET_MIN_OFFSET = 31,
    GET_EARLIEST_MSG_STORETIME = 32,
    VIEW_MESSAGE_BY_ID = 33,
    HEART_BEAT = 34,
    UNREGISTER_CLIENT = 35,
    CONSUMER_SEND_MSG_BACK = 36,
    END_TRANSACTION = 37,
    GET_CONSUMER_LIST_BY_GROUP = 38,
    CHECK_TRANSACTION_STATE = 39,
    NOTIFY_CONSUMER_IDS_CHANGED = 40,
    LOCK_BATCH_MQ = 41,
    UNLOCK_BATCH_MQ = 42,
    GET_ALL_CONSUMER_OFFSET = 43,
    GET_ALL_DELAY_OFFSET = 45,
    CHECK_CLIENT_CONFIG = 46,
    PUT_KV_CONFIG = 100,
    GET_KV_CONFIG = 101,
    DELETE_KV_CONFIG = 102,
    REGISTER_BROKER = 103,
    UNREGISTER_BROKER = 104,
    GET_ROUTEINFO_BY_TOPIC = 105,
    GET_BROKER_CLUSTER_INFO = 106,
    UPDATE_AND_CREATE_SUBSCRIPTIONGROUP = 200,
    GET_ALL_SUBSCRIPTIONGROUP_CONFIG = 201,
    GET_TOPIC_STATS_INFO = 202,
    GET_CONSUMER_CONNECTION_LIST = 203,
    GET_PRODUCER_CONNECTION_LIST = 204,
    WIPE_WRITE_PERM_OF_BROKER = 205,
    GET_ALL_TOPIC_LIST_FROM_NAMESERVER = 206,
    DELETE_SUBSCRIPTIONGROUP = 207,
    GET_CONSUME_STATS = 208,
    DELETE_TOPIC_IN_BROKER = 215,
    DELETE_TOPIC_IN_NAMESRV = 216,
    REGISTER_TOPIC_IN_NAMESRV = 217,
    GET_KVLIST_BY_NAMESPACE = 219,
    RESET_CONSUMER_CLIENT_OFFSET = 220,
    GET_CONSUMER_STATUS_FROM_CLIENT = 221,
    INVOKE_BROKER_TO_RESET_OFFSET = 222,
    INVOKE_BROKER_TO_GET_CONSUMER_STATUS = 223,
    GET_TOPICS_BY_CLUSTER = 224,
    UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST = 225,
    QUERY_TOPIC_CONSUME_BY_WHO = 300,
    QUERY_CONSUME_TIME_SPAN = 303,
    GET_SYSTEM_TOPIC_LIST_FROM_NS = 304,
    GET_SYSTEM_TOPIC_LIST_FROM_BROKER = 305,
    CLEAN_EXPIRED_CONSUMEQUEUE = 306,
    GET_CONSUMER_RUNNING_INFO = 307,
    CONSUME_MESSAGE_DIRECTLY = 309,
    SEND_MESSAGE_V2 = 310,
    GET_UNIT_TOPIC_LIST = 311,
    GET_HAS_UNIT_SUB_TOPIC_LIST = 312,
    GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST = 313,
    CLONE_GROUP_OFFSET = 314,
    VIEW_BROKER_STATS_DATA = 315,
    CLEAN_UNUSED_TOPIC = 316,
    GET_BROKER_CONSUME_STATS = 317,
    UPDATE_NAMESRV_CONFIG = 318,
    GET_NAMESRV_CONFIG = 319,
    SEND_BATCH_MESSAGE = 320,
    QUERY_CONSUME_QUEUE = 321,
    RESUME_CHECK_HALF_MESSAGE = 323,
    QUERY_DATA_VERSION = 322,
    SEND_REPLY_MESSAGE = 324,
    SEND_REPLY_MESSAGE_V2 = 325,
    PUSH_REPLY_MESSAGE_TO_CLIENT = 326,
    ADD_WRITE_PERM_OF_BROKER = 327,
    GET_ALL_PRODUCER_INFO = 328,
    DELETE_EXPIRED_COMMITLOG = 329,
    QUERY_TOPICS_BY_CONSUMER = 343,
    QUERY_SUBSCRIPTION_BY_CONSUMER = 345,
    GET_TOPIC_CONFIG = 351,
    GET_SUBSCRIPTIONGROUP_CONFIG = 352,
    UPDATE_AND_GET_GROUP_FORBIDDEN = 353,
    LITE_PULL_MESSAGE = 361,
    RECALL_MESSAGE = 370,
    QUERY_ASSIGNMENT = 400,
    SET_MESSAGE_REQUEST_MODE = 401,
    GET_BROKER_MEMBER_GROUP = 901,
    BROKER_HEARTBEAT = 904,
    GET_BROKER_HA_STATUS = 907,
    CONTROLLER_ELECT_MASTER = 1002,
    CONTROLLER_GET_METADATA_INFO = 1005,
    CONTROLLER_GET_SYNC_STATE_DATA = 1006,
    AUTH_CREATE_USER = 3001,
    AUTH_UPDATE_USER = 3002,
    AUTH_DELETE_USER = 3003,
    AUTH_GET_USER = 3004,
    AUTH_LIST_USER = 3005,
    AUTH_CREATE_ACL = 3006,
    AUTH_UPDATE_ACL = 3007,
    AUTH_DELETE_ACL = 3008,
    AUTH_GET_ACL = 3009,
    AUTH_LIST_ACL = 3010,
    DELETE_TOPIC_IN_BROKER_LIST = 5002,
    DELETE_SUBSCRIPTION_GROUP_LIST = 5003,
    /* Ours, outside RocketMQ's ranges and below 32768 so that both header forms carry them. */
    RAFT_STATUS = 30001,
    RAFT_TRANSFER = 30002,
    TRANSACTION_LIST = 30003,
    TRANSACTION_STATUS = 30004,
    BACKUP = 30005,
    PRODUCERS_HERE = 30006, /* between replicas only: broker/transaction/elsewhere.h */
    RAFT_MEMBERS = 30010,
    MESSAGE_FACTS = 30013,
    MESSAGE_RECENT = 30014,
    STATS_CHANGES = 30011,
    PRODUCER_MEMBERS = 30012, /* between replicas only: broker/remoting/admin/handle_consumer.c */
    MOVE_OFFSETS = 30015,
    ABSENT_BROKERS = 30016, /* to a nameserver, as the next */
    FORGET_BROKER = 30017,
    CONSUMERS_THERE = 30018, /* between replicas only: broker/clients/remote_members.h */
    DRAIN_CHANGE = 30020,
    DRAIN_LIST = 30021,
    RESIZE_PLAN = 30022,
    REPLICA_REPORT = 30023, /* between brokers only: broker/routing/report.h */
    WATCH_LEADER = 30026,
    LEADER_CHANGED = 30027,      /* from a broker to its clients: broker/service/watchers.h */
    ACCOUNTS_CHANGED_AT = 30036, /* between replicas only: broker/service/freshness.h */
    BACKUP_EXPORT = 30037,
    ADDRESS_CLIENTS = 30050, /* between replicas only: broker/clients/address_clients.h */
    JUDGE_REQUEST = 30031,   /* from a nameserver to a broker: nameserver/guard.h */
    /* RocketMQ's POP codes do not fit 16 bits. */
    POP_MESSAGE = 200050,
};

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
    RC_FLOW_CONTROL = 215,
    RC_ILLEGAL_OPERATION = 604,
};
/* "TOPIC_NOT_EXIST"; NULL: none of these. Each has a page in docs/reference/errors. */
const char *response_code_name(int code);

/* Versions of clients, as their requests carry them (MQVersion.java). */
#define VERSION_3_4_9 121
#define VERSION_5_0_0 413

/* Properties of messages (MessageConst.java). Those that only one file knows are named there. */
#define PROP_UNIQ_KEY       "UNIQ_KEY"          /* the message id that its sender gave it */
#define PROP_SHARDING_KEY   "__SHARDINGKEY"     /* by which its sender chose the queue */
#define PROP_DELAY          "DELAY"             /* a delay level */
#define PROP_TIMER_OUT      "TIMER_OUT_MS"      /* of a timer: when it was due, in ms */
#define PROP_RETRY_TOPIC    "RETRY_TOPIC"       /* of a retry or dead letter: its first topic */
#define PROP_ORIGIN_ID      "ORIGIN_MESSAGE_ID" /* and its first offset id */
#define PROP_HALF           "TRAN_MSG"          /* "true": of a transaction */
#define PROP_PRODUCER_GROUP "PGROUP"            /* of a transaction: who is asked about it */
#define PROP_REAL_TOPIC     "REAL_TOPIC" /* of a message that waits for its time or a decision: its own topic */
#define PROP_REAL_QUEUE     "REAL_QID"   /* and its own queue */

/* Topics in which messages wait, and where transactions go that nobody has decided (TopicValidator.java). */
#define TOPIC_DELAYED  "SCHEDULE_TOPIC_XXXX" /* a queue for each delay level */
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

/* Fields of QUERY_MESSAGE. The second is ours: where in the log a page begins (broker/remoting/handle_query.c). */
#define FIELD_UNIQUE_KEY "_UNIQUE_KEY_QUERY"
#define FIELD_BEFORE     "lmqBefore"

/* Our cursor in the lists of topics and groups, in requests and answers (broker/remoting/admin/paging.h). */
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
#define FIELD_DURABILITY "lmqDurability"  /* send answers: the class that was reached (durability.h) */
#define FIELD_REPEATED   "lmqRepeated"    /* send answers: the message was there already */
#define PROP_DURABILITY  "LMQ_DURABILITY" /* property of a message: the class that its sender asks for */
/* Of a commit (15) and the answer to 14: finished messages above the offset (client/consumer/queue_finished.c). */
#define FIELD_FINISHED     "lmqFinished"
#define FINISHED_MAX_BYTES 16384u
/* "true" on a broker's answer to what is usually asked of a nameserver: routes, a registration. */
#define FIELD_FROM_BROKER "lmqBroker"
/* "true" on such an answer, also on RC_TOPIC_NOT_EXIST, when it covers the whole cluster as a nameserver's does. */
#define FIELD_WHOLE "lmqWhole"
/* On a request for a route: the address that the client has called. */
#define FIELD_CALLED "lmqCalled"
/* In the remark of NO_PERMISSION to a send: the broker takes no message of any topic. */
#define REMARK_READ_ONLY ": it is read-only (brokerPermission)"

#endif
