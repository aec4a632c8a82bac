/* standby.c - see standby.h. */
#include "broker/pipeline/request/standby.h"

#include "common/protocol/codes.h"

bool standby_is_on(const struct settings *settings, const struct state *state)
{
    const struct migration_state *m = state_migration(state);
    if (m->phase == MIGRATION_NONE)
        return settings->await_migration && state_is_empty(state);
    return migration_is_uncommitted(m);
}

/* Queue locks are not listed: mqmigrate hands over those of RocketMQ's consumers before it commits. */
static bool changes_messages_or_progress(int32_t code)
{
    switch (code) {
    case SEND_MESSAGE:
    case SEND_MESSAGE_V2:
    case SEND_BATCH_MESSAGE:
    case SEND_REPLY_MESSAGE:
    case SEND_REPLY_MESSAGE_V2:
    case RECALL_MESSAGE:
    case CONSUMER_SEND_MSG_BACK:
    case END_TRANSACTION:
    case RESUME_CHECK_HALF_MESSAGE:
    case TIMER_CANCEL:
    case TRANSACTION_DECIDE:
    case POP_MESSAGE:
    case ACK_MESSAGE:
    case BATCH_ACK_MESSAGE:
    case CHANGE_MESSAGE_INVISIBLETIME:
    case POP_LITE_MESSAGE:
    case LITE_SUBSCRIPTION_CTL:
    case UPDATE_CONSUMER_OFFSET:
    case INVOKE_BROKER_TO_RESET_OFFSET:
    case CLONE_GROUP_OFFSET:
    case MOVE_OFFSETS:
    case SKIP_MESSAGE:
    case DRAIN_CHANGE:
        return true;
    default:
        return false;
    }
}

bool standby_refuses(const struct settings *settings, const struct state *state, const struct request *req)
{
    if (!standby_is_on(settings, state) || !changes_messages_or_progress(req->cmd->code))
        return false;
    enum migration_phase phase = state_migration(state)->phase;
    const char *cause = "its migration from RocketMQ is not committed yet";
    if (phase == MIGRATION_NONE)
        cause = "it awaits a migration from RocketMQ (awaitMigration)";
    else if (phase == MIGRATION_ABORTED)
        cause = "its migration from RocketMQ was aborted";
    reply_code(&req->reply, RC_SERVICE_NOT_AVAILABLE, "this broker group is on standby: %s", cause);
    return true;
}
