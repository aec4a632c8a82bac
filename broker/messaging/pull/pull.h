/*
 * pull.h - the pull operation, which the handlers of every protocol call. pull_check.c decides whether a pull is
 * allowed and which filter it has; pull_step.c chooses each further step, and pull.c takes it:
 *
 *   index rows --> filter --> bytes --> filter --> answer
 *     ^    |         '--------- nothing -----------'
 *     |    '-- end of the queue ----.  |
 *     |                             v  v
 *     '--- a message comes ------- held (hold.h) --- time is up --> "nothing new"
 *
 * harvest.h implements the upper line.
 *
 * Only applied entries have index rows, and applied is committed: no replica can show what might vanish.
 *
 * A follower only ever answers with messages, or with how far the filter has dropped them. "Nothing new", "no such
 * offset" and errors are for the leader to say: such a pull is handed to it.
 */
#ifndef BROKER_FRONT_PULL_H
#define BROKER_FRONT_PULL_H

#include "broker/pipeline/filter/filter.h"
#include "broker/pipeline/request/pending.h"
#include "common/protocol/browse.h"

/* The module that serves pulls. */
struct pulling {
    const struct front *f;
    struct pulls *pulls;
    struct flows *flows;
    struct gather *gather;
    struct recent *recent;
    struct guard *guard;
    struct rewind *rewind;
    struct hold *hold;
    struct shared_read *shared_read;
    struct filters *filters;
    struct filter_sets *filter_sets;
    struct deferrals *deferrals;
    struct member_copies *member_copies;
    struct subscription_queries *subscription_queries;
    struct remote_subscriptions *remote_subscriptions;
    const struct group_progress *group_progress;
    struct replica_drain *replica_drain;
    struct reader_tracker *reader_tracker;
};

/* Bits of sysFlag in the remoting request. */
#define PULL_COMMIT_OFFSET 1  /* commitOffset is to be committed */
#define PULL_SUSPEND       2  /* wait for messages when there are none */
#define PULL_SUBSCRIPTION  4  /* the request has its own subscription */
#define PULL_CLASS_FILTER  8  /* of RocketMQ 4: not supported */
#define PULL_LITE          16 /* DefaultLitePullConsumer */

enum pull_status { PULL_FOUND, PULL_NOTHING_NEW, PULL_NO_MATCH, PULL_OFFSET_MOVED };

struct pull_result {
    enum pull_status status;
    const char *reason; /* a name for the exact case, such as OFFSET_TOO_SMALL */
    uint64_t next_offset, min_offset, max_offset;
    uint32_t suggested_broker; /* which replica to ask next (suggest.h) */
    /* A reference is handed over, for reading only. It is NULL unless the status is PULL_FOUND. */
    struct buf *messages;
    int64_t history_id; /* see rewind.h; 0: the reader is not checked */
    struct browse_history browsed;
};

/* What a consumer asks for. Its strings are lent for the call. */
struct pull_order {
    struct str group, topic;
    struct str zone; /* of the consumer; it may be empty */
    int32_t queue_id;
    int64_t offset;     /* any: the answer to one outside the queue says where to go on */
    uint32_t count_max; /* messages, 1 or more */
    int64_t hold_ms;    /* 0 or less: answer at once, also when there is nothing */
    /* With has_expression the pull brings its own filter. Otherwise the group's subscription applies, which must have
     * at least this version. */
    struct str expression_type, expression;
    int64_t subscription_version;
    int64_t commit_offset; /* This is committed if `commits` is set and it is not negative. */
    bool has_expression, commits;
    bool is_browsing; /* See common/protocol/browse.h. */
    bool rebalances;  /* The consumer rebalances with its group, although it is no push consumer. */
    /* The group that has forwarded the pull knows that its members share the queues. */
    bool is_shared_elsewhere;
    bool may_grow; /* It asks as Java's push consumer does by default, and may get more than count_max. */
    bool compares_tags; /* The client compares tags again, so it may be given unfiltered messages. */
    /* The consumer has not learned the group's offset, and may have guessed where to start. */
    bool lacks_offset;
    /* lacks_offset is set, or the next pull may set it wrongly: ali-ons turns an offset of 0 into "none". */
    bool may_lack_offset;
    void (*done)(struct pending *p, const struct pull_result *result);
};

/* Serves a pull. Call it from the request's handler. Unless the client goes away, one of three things follows:
 * `done` is called; req->reply gets a refusal (reply_to.refuse); or the request starts over, here or at the leader. */
void pull_start(const struct pulling *pulling, struct request *req, const struct pull_order *order);

/* Finds the pull's filter, for filter_free. Returns false if the request was refused, or starts over. */
bool pull_find_filter(const struct pulling *pulling, const struct request *req,
                      const struct pull_order *order, const struct group *group, struct filter **filter);

struct front;
/* Returns true if the group is paused or may not read the topic, whose uid may be 0. A pull that has waited then starts
 * over, and is refused. */
bool pull_is_forbidden(const struct front *f, struct str group, uint32_t topic_uid);

struct client_group;
/* Returns true if the members, who may be NULL, share the queues of a topic among them and hand them over. Old pull
 * consumers (DefaultMQPullConsumer) do not: they read what they like and keep their own account. */
bool pull_shares_queues(const struct client_group *members, const struct pull_order *order);

/* ---- for pull_check.c ---- */

struct pull_subscription {
    struct filter *filter; /* handed over */
    /* Of the subscription that `filter` comes from (clients.h); 0: no heartbeat is known to stand for it. */
    uint64_t edition;
    /* The group's members share the queues. When one takes a queue over from another, it begins at the offset that the
     * broker knows. */
    bool shared;
    uint64_t alone_at; /* group_filters_edition if `filter` is the only one of its group, or 0. */
    bool is_unknown;   /* `filter` is NULL only because the client compares the tags itself. */
};
/* Serves a pull that has passed the checks. */
void pull_serve(const struct pulling *pulling, const struct request *req, const struct pull_order *order,
                const struct pull_subscription *sub);

#endif
