/*
 * handle_pull.c - a consumer asks for messages (11, 361): may it, and what exactly does it want? pull.c does the rest.
 * Follows RocketMQ's PullMessageProcessor.
 */
#include "broker/clients/clients.h"
#include "broker/clients/remote_subscriptions.h"
#include "broker/consume/gather.h"
#include "broker/consume/guard.h"
#include "broker/consume/hold.h"
#include "broker/consume/pull.h"
#include "broker/filter/filters.h"
#include "broker/remoting/handlers.h"
#include "broker/request/gate.h"
#include "broker/service/create.h"
#include "common/protocol/codes.h"

/* Bits of sysFlag. */
#define PULL_COMMIT_OFFSET 1  /* commitOffset is to be committed */
#define PULL_SUSPEND       2  /* wait for messages when there are none */
#define PULL_SUBSCRIPTION  4  /* the request has its own subscription */
#define PULL_CLASS_FILTER  8  /* of RocketMQ 4: not supported */
#define PULL_LITE          16 /* DefaultLitePullConsumer */

#define PULL_BODY_MAX 4096u /* no client sends any; it is held with the pull */

/* The members share the queues of a topic among them, and hand them over. Old pull consumers (DefaultMQPullConsumer) do
 * not: they read what they like and keep their own account. */
static bool shares_queues(const struct client_group *members, int32_t sys_flag)
{
    return members && !members->model.broadcasting &&
           (sys_flag & PULL_LITE || strcmp(members->model.consume_type, "CONSUME_PASSIVELY") == 0);
}

/* ---- which messages ---- */

static bool find_filter(const struct request *req, struct str type, struct str expression,
                        struct pull_order *o)
{
    const struct front *f = req->user;
    struct err err;
    int32_t code = filters_get(f->filters, type, expression, &o->filter, &err);
    if (code != 0)
        reply_code(&req->reply, code, "%s", err.text);
    return code == 0;
}

/* Nothing need be filtered if the client compares the tags again: Java clients do. Of the others Go's up to 2.1.1 do
 * not, and all of them say TAG also when they mean SQL92. No client judges an SQL condition again. */
static bool filters_again(const struct remoting_cmd *cmd, int32_t sys_flag)
{
    return !(sys_flag & PULL_CLASS_FILTER) && cmd->language == LANG_JAVA &&
           filters_is_by_tags(remoting_str(cmd, "expressionType"));
}

/* No heartbeat has told this replica of the subscription yet: it has just started, or lost the connection, and
 * heartbeats are 30 s apart. With errors until then the consumer would stand still, so the leader asks the others. */
static bool unknown_subscription(const struct request *req, const struct group *group, int32_t sys_flag,
                                 struct pull_order *o)
{
    if (group->consume_broadcast_enable && filters_again(req->cmd, sys_flag))
        return true;
    const struct front *f = req->user;
    const struct pending *p = req->kept;
    const struct client_group *remote = NULL;
    if (!p->on_follower &&
        remote_subscriptions_find(f->remote_subscriptions, req, group, &remote) == ERR_AGAIN)
        return false;
    const struct subscription *s = remote ? clients_subscription(remote, o->topic) : NULL;
    if (s && s->version >= remoting_i64_or(req->cmd, "subVersion", 0) &&
        (group->consume_broadcast_enable || !remote->model.broadcasting)) {
        o->edition = REMOTE_EDITION;
        o->shared = shares_queues(remote, sys_flag);
        return find_filter(req, str_of(s->type), str_of(s->expression), o);
    }
    reply_code(&req->reply, RC_SUBSCRIPTION_NOT_EXIST, "the subscription of group %s is not known here yet",
               group->name);
    return false;
}

/* What the group's heartbeats say that it wants. */
static bool registered_subscription(const struct request *req, const struct group *group,
                                    const struct client_group *members, int32_t sys_flag,
                                    struct pull_order *o)
{
    if (!members || !clients_subscribes(members))
        return unknown_subscription(req, group, sys_flag, o);
    const struct subscription *s = clients_subscription(members, o->topic);
    if (!s) {
        reply_code(&req->reply, RC_SUBSCRIPTION_NOT_EXIST, "group %s has no subscription to %.*s here",
                   group->name, (int)o->topic.len, o->topic.p);
        return false;
    }
    if (members->model.broadcasting && !group->consume_broadcast_enable) {
        reply_code(&req->reply, RC_NO_PERMISSION, "group %s may not consume broadcasts", group->name);
        return false;
    }
    if (remoting_i64_or(req->cmd, "subVersion", 0) >
        s->version) /* of another member; this one's is on its way */
        return unknown_subscription(req, group, sys_flag, o);
    o->edition = s->edition;
    return find_filter(req, str_of(s->type), str_of(s->expression), o);
}

static bool own_subscription(const struct request *req, struct pull_order *o)
{
    return find_filter(req, remoting_str(req->cmd, "expressionType"), remoting_str(req->cmd, "subscription"),
                       o);
}

/* ---- whether ---- */

/* The topic, or NULL: the request was answered. */
static const struct topic *readable_topic(const struct request *req, struct str group, int32_t queue_id)
{
    const struct front *f = req->user;
    struct str name = remoting_str(req->cmd, "topic");
    const struct topic *t = state_topic(f->state, name);
    if (!t)
        reply_code(&req->reply, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)name.len, name.p);
    else if (!((uint32_t)f->settings->broker_permission & t->perm & 4u))
        reply_code(&req->reply, RC_NO_PERMISSION, "topic %s is not readable", t->name);
    else if (state_banned(f->state, group, t))
        reply_code(&req->reply, RC_NO_PERMISSION, "group %.*s is forbidden to read topic %s", (int)group.len,
                   group.p, t->name);
    else if (queue_id < 0 || (uint32_t)queue_id >= t->read_queues)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "queue %d of topic %s does not exist (%u queues)",
                   queue_id, t->name, t->read_queues);
    else
        return t;
    return NULL;
}

static bool may_consume(const struct request *req, const struct group *group,
                        const struct client_group *members)
{
    const struct front *f = req->user;
    if (!group->consume_enable)
        reply_code(&req->reply, RC_NO_PERMISSION, "group %s may not consume (consumeEnable)", group->name);
    else if (f->settings->reject_pull_consumer && members &&
             strcmp(members->model.consume_type, "CONSUME_ACTIVELY") == 0)
        reply_code(&req->reply, RC_SUBSCRIPTION_NOT_EXIST,
                   "group %s pulls actively (rejectPullConsumerEnable)", group->name);
    else
        return true;
    return false;
}

/* ---- the request ---- */

/* The consumer's offset that rides on a pull. Only news goes into the log. */
static void commit_offset(const struct front *f, const struct request *req, const struct pull_order *o)
{
    int64_t offset = remoting_i64_or(req->cmd, "commitOffset", -1);
    uint64_t known;
    if (offset < 0 ||
        (gather_offset(f->gather, o->group, o->topic, o->queue_id, &known) == 0 && known == (uint64_t)offset))
        return;
    if (!guard_admits_commit(f->guard, &(struct offset_name){o->group, o->topic, o->queue_id},
                             (uint64_t)offset))
        return;
    /* When too many wait, the consumer's next commit has to do. */
    (void)gather_commit(f->gather, o->group, o->topic, o->queue_id, (uint64_t)offset, NULL, NULL);
}

static uint32_t hold_ms(const struct front *f, const struct remoting_cmd *cmd, int32_t sys_flag)
{
    int64_t ms = remoting_i64_or(cmd, "suspendTimeoutMillis", 0);
    if (!(sys_flag & PULL_SUSPEND) || ms <= 0)
        return 0;
    if (!f->settings->long_polling && ms > f->settings->short_polling_ms)
        ms = f->settings->short_polling_ms;
    return ms < HOLD_LONGEST_MS ? (uint32_t)ms : HOLD_LONGEST_MS;
}

/* Fill in `o`. False: the request was refused, or starts over later. */
static bool read_order(const struct request *req, const struct group *group, int32_t sys_flag,
                       struct pull_order *o)
{
    const struct front *f = req->user;
    const struct client_group *members = clients_group(f->clients, CLIENT_CONSUMER, o->group);
    const struct topic *t =
        may_consume(req, group, members) ? readable_topic(req, o->group, (int32_t)o->queue_id) : NULL;
    if (!t)
        return false;
    o->topic = (struct str){t->name, t->name_len};
    o->hold_ms = hold_ms(f, req->cmd, sys_flag);
    o->shared = shares_queues(members, sys_flag);
    return sys_flag & PULL_SUBSCRIPTION ? own_subscription(req, o)
                                        : registered_subscription(req, group, members, sys_flag, o);
}

static void pull_as_leader(struct request *req, int32_t sys_flag, struct pull_order *o)
{
    const struct group *group = front_find_group(req->user, req, o->group);
    if (!group || !read_order(req, group, sys_flag, o))
        return;
    if (sys_flag & PULL_COMMIT_OFFSET && !req->repeated)
        commit_offset(req->user, req, o);
    pull_start(req, o);
}

/* A follower refuses nothing, since it may be behind: the leader is asked instead. So it is for a consumer whose
 * heartbeat has not come here yet, and for an offset that rides on the pull (clients send none to a broker that they
 * know for a follower). */
static void pull_as_follower(const struct request *req, int32_t sys_flag, struct pull_order *o)
{
    const struct front *f = req->user;
    const struct group *group = state_group(f->state, o->group);
    bool known = sys_flag & PULL_SUBSCRIPTION || clients_group(f->clients, CLIENT_CONSUMER, o->group);
    struct request silent = *req;
    silent.reply.oneway = true;
    if (group && known && !(sys_flag & PULL_COMMIT_OFFSET) && !o->lacks_offset &&
        read_order(&silent, group, sys_flag, o))
        pull_start(req, o);
    else
        gate_again(gate_keep(req));
}

void handle_pull(struct request *req)
{
    const struct pending *p = req->kept;
    const struct remoting_cmd *cmd = req->cmd;
    int32_t queue_id, sys_flag, count;
    struct pull_order o = {.group = remoting_str(cmd, "consumerGroup")};
    if (remoting_i32(cmd, "queueId", &queue_id) != 0 || remoting_i64(cmd, "queueOffset", &o.offset) != 0 ||
        remoting_i32(cmd, "maxMsgNums", &count) != 0 || remoting_i32(cmd, "sysFlag", &sys_flag) != 0) {
        reply_code(&req->reply, RC_INVALID_PARAMETER,
                   "queueId, queueOffset, maxMsgNums or sysFlag is missing or no number");
        return;
    }
    if (cmd->body.len > PULL_BODY_MAX) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "a pull has no body, this one has %zu bytes",
                   cmd->body.len);
        return;
    }
    o.queue_id = (uint32_t)queue_id;
    /* Push consumers send the offset that they have in memory with each pull, and -1 while they have none. */
    int64_t own_offset =
        client_guesses_offset(req->reply.library) ? remoting_i64_or(cmd, "commitOffset", 0) : 1;
    o.lacks_offset = own_offset < 0;
    o.may_lack_offset = own_offset <= 0;
    o.count_max = count < 1 ? 1 : (uint32_t)count;
    if (p->on_follower)
        pull_as_follower(req, sys_flag, &o);
    else
        pull_as_leader(req, sys_flag, &o);
}
