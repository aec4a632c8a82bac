/* handle_pull.c - the remoting form of the pull operation (broker/messaging/pull/pull.h): codes 11 and 361. */
#include "broker/cluster/static/static.h"
#include "broker/messaging/pull/pull.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/subscription_query.h"
#include "broker/pipeline/config/settings.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/protocols/remoting/pull_response.h"
#include "broker/protocols/remoting/queue_ops.h"
#include "common/protocol/browse.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"

#define PULL_BODY_MAX           4096u  /* no client sends any; it is held with the pull */
#define SUBSCRIPTIONS_NODES_MAX 10000u /* This limits the JSON of one consumer's topics. */

static void answer_adapted(struct pending *p, const struct pull_result *r)
{
    const struct consume_handlers *handlers = p->user;
    pull_response_adapt(handlers->pull_responses, p, r, NULL);
}

/* Returns the subscriptions of the consumer whose group's retries these are, or NULL if they are not known. */
static struct json_doc *find_subscriptions(const struct pending *p, const struct buf *retries)
{
    const struct front *f = p->context;
    struct message m;
    if (!retries || message_decode(retries->data, retries->len, false, &m) != 0 ||
        !str_starts(m.topic, RETRY_PREFIX))
        return NULL;
    struct str group = {m.topic.p + strlen(RETRY_PREFIX), m.topic.len - strlen(RETRY_PREFIX)};
    const struct client_group *g = clients_group(f->clients, CLIENT_CONSUMER, group);
    char sender[CLIENT_ID_MAX + 1];
    clients_name(f->clients, p, sender);
    const struct client *member = g ? clients_member(g, str_of(sender)) : NULL;
    struct json_doc *doc;
    return member && member->wishes &&
                   json_parse(str_of(member->wishes), SUBSCRIPTIONS_NODES_MAX, &doc, NULL) == 0
               ? doc
               : NULL;
}

static void answer_own_retries(struct pending *p, const struct pull_result *r)
{
    const struct consume_handlers *handlers = p->user;
    pull_response_adapt(handlers->pull_responses, p, r, find_subscriptions(p, r->messages));
}

static bool reads_own_retries(const struct pull_order *o)
{
    size_t len = strlen(RETRY_PREFIX);
    return str_starts(o->topic, RETRY_PREFIX) &&
           str_eq((struct str){o->topic.p + len, o->topic.len - len}, o->group);
}

void handle_pull(struct request *req)
{
    const struct remoting_cmd *cmd = req->cmd;
    int32_t sys_flag, count;
    struct pull_order o = {.group = remoting_str(cmd, "consumerGroup"),
                           .topic = remoting_str(cmd, "topic"),
                           .zone = ((const struct front *)req->context)->settings->follower_reads
                                       ? remoting_str(cmd, FIELD_ZONE)
                                       : STR(""),
                           .expression_type = remoting_str(cmd, "expressionType"),
                           .expression = remoting_str(cmd, "subscription"),
                           .subscription_version = remoting_i64_or(cmd, "subVersion", 0),
                           .commit_offset = remoting_i64_or(cmd, "commitOffset", -1),
                           .done = pull_response_send};
    if (remoting_i32(cmd, "queueId", &o.queue_id) != 0 || remoting_i64(cmd, "queueOffset", &o.offset) != 0 ||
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
    o.is_browsing = browse_is_requested(cmd);
    /* Push consumers send the offset that they have in memory with each pull, and -1 while they have none. */
    int64_t own_offset = client_guesses_offset(req->reply.library) && !o.is_browsing
                             ? remoting_i64_or(cmd, "commitOffset", 0)
                             : 1;
    o.lacks_offset = own_offset < 0;
    o.may_lack_offset = own_offset <= 0;
    if (pull_response_may_need_adapting(req->reply.library))
        o.done = client_is_ali_ons(req->reply.library) && reads_own_retries(&o) ? answer_own_retries
                                                                                : answer_adapted;
    o.count_max = count < 1 ? 1 : (uint32_t)count;
    o.hold_ms = sys_flag & PULL_SUSPEND ? remoting_i64_or(cmd, "suspendTimeoutMillis", 0) : 0;
    o.has_expression = sys_flag & PULL_SUBSCRIPTION;
    o.commits = sys_flag & PULL_COMMIT_OFFSET;
    o.rebalances = sys_flag & PULL_LITE;
    /* Of the other clients, Go's up to 2.1.1 do not compare tags, and all say TAG also when they mean SQL92. */
    o.compares_tags = cmd->language == LANG_JAVA && !(sys_flag & PULL_CLASS_FILTER);
    o.may_grow = cmd->language == LANG_JAVA && o.count_max == JAVA_DEFAULT_PULL_COUNT &&
                 (sys_flag & ~PULL_COMMIT_OFFSET) == PULL_SUSPEND;
    if (o.may_grow && o.commit_offset < 0 && remoting_has(cmd, "commitOffset")) {
        const struct consume_handlers *handlers = req->user;
        subscription_query_on_missing_offset(handlers->pulling->subscription_queries, req->kept, o.group);
    }
    queue_ops_of(req, o.topic, remoting_str(cmd, FIELD_LITE_TOPIC))->pull(req, &o);
}
