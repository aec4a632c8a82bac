/* handle_skip.c - decodes SKIP_MESSAGE (docs/internals/formats/remoting.md); skip.c does the rest. */
#include <sys/param.h>

#include "broker/messaging/skip/skip.h"
#include "common/protocol/codes.h"

/* Returns false if the field is there, and is no number from 0 on. A missing one is -1. */
static bool read_optional(const struct remoting_cmd *cmd, const char *key, int64_t *number)
{
    *number = -1;
    return remoting_str(cmd, key).len == 0 || (remoting_i64(cmd, key, number) == 0 && *number >= 0);
}

static int read_args(const struct remoting_cmd *cmd, struct skip_args *args, struct err *err)
{
    struct str group = remoting_str(cmd, "group"), topic = remoting_str(cmd, "topic");
    if (!group_name_ok(group) || !str_copy(group, args->group, sizeof args->group) || !topic_name_ok(topic) ||
        !str_copy(topic, args->topic, sizeof args->topic) ||
        !str_copy(remoting_str(cmd, "clientId"), args->client, sizeof args->client))
        return err_set(err, ERR_INVALID, "group or topic is missing, or a name is not allowed");
    int64_t queue_id, finished_end;
    if (!read_optional(cmd, "queueId", &queue_id) || !read_optional(cmd, "offset", &args->offset) ||
        !read_optional(cmd, "position", &args->position) || !read_optional(cmd, "finishedEnd", &finished_end))
        return err_set(err, ERR_INVALID,
                       "queueId, offset, position and finishedEnd must be numbers from 0 on");
    if (args->position < 0 && (queue_id < 0 || queue_id >= QUEUES_MAX))
        return err_set(err, ERR_INVALID, "queueId is missing, or not below %u", QUEUES_MAX);
    bool is_own_retry_topic =
        str_starts(topic, RETRY_PREFIX) && strcmp(args->topic + strlen(RETRY_PREFIX), args->group) == 0;
    if (str_is(topic, TOPIC_DELAYED) || (args->position >= 0 && !is_own_retry_topic))
        return err_set(err, ERR_INVALID, "of the delayed messages, a group can skip only its own retries");
    if (str_starts(topic, DLQ_PREFIX) && strcmp(args->topic + strlen(DLQ_PREFIX), args->group) == 0)
        return err_set(err, ERR_INVALID, "the message is a dead letter of group %s already", args->group);
    args->queue_id = args->position < 0 ? (uint32_t)queue_id : 0;
    args->finished_end = (uint64_t)MAX(finished_end, 0);
    args->rewinds = remoting_i64_or(cmd, "rewinds", -1);
    args->client_drops = remoting_bool_or(cmd, "clientDrops", false);
    args->dry_run = remoting_bool_or(cmd, "dryRun", false);
    return 0;
}

void handle_skip(struct request *req)
{
    const struct front *f = req->context;
    struct skip_args args = {0};
    struct err err;
    if (read_args(req->cmd, &args, &err) != 0)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "%s", err.text);
    else if (state_level(f->state) < LEVEL_OWED)
        reply_code(&req->reply, RC_ILLEGAL_OPERATION,
                   "a skip needs feature level %u, and this broker group is at %u: finish its upgrade",
                   LEVEL_OWED, state_level(f->state));
    else if (!state_topic(f->state, str_of(args.topic)))
        reply_code(&req->reply, RC_TOPIC_NOT_EXIST, "topic %s does not exist", args.topic);
    else
        skip_start(req->user, req, &args);
}
