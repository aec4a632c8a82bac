/* handle_pull.c - the remoting form of the pull operation (broker/messaging/consume/pull.h): codes 11 and 361. */
#include "broker/cluster/static/static.h"
#include "broker/messaging/consume/pull.h"
#include "broker/messaging/lite/lite.h"
#include "broker/pipeline/config/settings.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/protocol/browse.h"
#include "common/protocol/codes.h"

#define PULL_BODY_MAX 4096u /* no client sends any; it is held with the pull */

static void answer(struct pending *p, const struct pull_result *r)
{
    static const int32_t codes[] = {[PULL_FOUND] = RC_SUCCESS,
                                    [PULL_NOTHING_NEW] = RC_PULL_NOT_FOUND,
                                    [PULL_NO_MATCH] = RC_PULL_RETRY_IMMEDIATELY,
                                    [PULL_OFFSET_MOVED] = RC_PULL_OFFSET_MOVED};
    struct remoting_out out;
    reply_begin(&p->reply, &out, codes[r->status], str_of(r->reason));
    remoting_put_i64(&out, "suggestWhichBrokerId", r->suggested_broker);
    uint64_t delta = p->logical.is_set ? p->logical.first_offset : 0;
    remoting_put_i64(&out, "nextBeginOffset", (int64_t)(r->next_offset + delta));
    remoting_put_i64(&out, "minOffset", (int64_t)(r->min_offset + delta));
    remoting_put_i64(&out, "maxOffset", (int64_t)(r->max_offset + delta));
    if (p->logical.is_set) {
        const struct front *f = p->context;
        remoting_put_i64(&out, FIELD_OFFSET_DELTA, (int64_t)delta);
        remoting_put_str(&out, FIELD_STORED_BY, str_of(f->settings->broker_name));
    }
    if (r->history_id != 0)
        remoting_put_i64(&out, FIELD_HISTORY, r->history_id);
    if (r->browsed.topic_id != 0) {
        remoting_put_i64(&out, FIELD_TOPIC_ID, r->browsed.topic_id);
        remoting_put_i64(&out, FIELD_EPOCH, r->browsed.epoch);
        remoting_put_i64(&out, FIELD_EPOCH_START, r->browsed.epoch_start + (int64_t)delta);
    }
    reply_out(&p->reply, &out, r->messages);
}

void handle_pull(struct request *req)
{
    const struct consume_handlers *handlers = req->user;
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
                           .done = answer};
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
    o.count_max = count < 1 ? 1 : (uint32_t)count;
    o.hold_ms = sys_flag & PULL_SUSPEND ? remoting_i64_or(cmd, "suspendTimeoutMillis", 0) : 0;
    o.has_expression = sys_flag & PULL_SUBSCRIPTION;
    o.commits = sys_flag & PULL_COMMIT_OFFSET;
    o.rebalances = sys_flag & PULL_LITE;
    /* Of the other clients, Go's up to 2.1.1 do not compare tags, and all say TAG also when they mean SQL92. */
    o.compares_tags = cmd->language == LANG_JAVA && !(sys_flag & PULL_CLASS_FILTER);
    if (!light_serves_pull(handlers->lite, req, &o) && !static_serves_pull(handlers->statics, req, &o))
        pull_start(handlers->pulling, req, &o);
}
