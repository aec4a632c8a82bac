/* audit_codes.c - see audit_codes.h. */
#include "common/audit/audit_codes.h"

#include "common/protocol/codes.h"

enum audit_kind audit_kind_of(const struct remoting_cmd *cmd)
{
    switch (cmd->code) {
    case SEND_MESSAGE:
    case SEND_MESSAGE_V2:
    case SEND_BATCH_MESSAGE:
    case SEND_REPLY_MESSAGE:
    case SEND_REPLY_MESSAGE_V2:
    case END_TRANSACTION:
    case RECALL_MESSAGE:
        return AUDIT_SEND;

    case PULL_MESSAGE:
    case LITE_PULL_MESSAGE:
    case VIEW_MESSAGE_BY_ID:
    case QUERY_MESSAGE:
    case UPDATE_CONSUMER_OFFSET: /* every consumer commits every few seconds */
    case CONSUMER_SEND_MSG_BACK:
    case LOCK_BATCH_MQ:
    case UNLOCK_BATCH_MQ:
        return AUDIT_PULL;

    /* topics, groups, offsets, messages */
    case UPDATE_AND_CREATE_TOPIC:
    case UPDATE_AND_CREATE_TOPIC_LIST:
    case DELETE_TOPIC_IN_BROKER:
    case DELETE_TOPIC_IN_BROKER_LIST:
    case UPDATE_AND_CREATE_SUBSCRIPTIONGROUP:
    case UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST:
    case DELETE_SUBSCRIPTIONGROUP:
    case DELETE_SUBSCRIPTION_GROUP_LIST:
    case UPDATE_AND_GET_GROUP_FORBIDDEN:
    case INVOKE_BROKER_TO_RESET_OFFSET:
    case CLONE_GROUP_OFFSET:
    case MOVE_OFFSETS:
    case DRAIN_CHANGE:
    case RESUME_CHECK_HALF_MESSAGE:
    case CONSUME_MESSAGE_DIRECTLY:
    case DELETE_EXPIRED_COMMITLOG:
    /* users, roles and rules */
    case AUTH_CREATE_USER:
    case AUTH_UPDATE_USER:
    case AUTH_DELETE_USER:
    case AUTH_GET_USER: /* changes nothing, but its answer has the secret */
    case AUTH_CREATE_ACL:
    case AUTH_UPDATE_ACL:
    case AUTH_DELETE_ACL:
    /* the group of replicas */
    case UPDATE_BROKER_CONFIG:
    case RAFT_MEMBERS:
    case RAFT_TRANSFER:
    case CONTROLLER_ELECT_MASTER:
    /* nameservers */
    case FORGET_BROKER:
    case WIPE_WRITE_PERM_OF_BROKER:
    case ADD_WRITE_PERM_OF_BROKER:
    case DELETE_TOPIC_IN_NAMESRV:
    case REGISTER_TOPIC_IN_NAMESRV:
    case PUT_KV_CONFIG:
    case DELETE_KV_CONFIG:
    case UPDATE_NAMESRV_CONFIG:
        return AUDIT_CHANGE;

    case BACKUP: /* without `begin` it asks whether the backup is ready */
        return remoting_bool_or(cmd, "begin", false) ? AUDIT_CHANGE : AUDIT_NOTHING;
    case BACKUP_EXPORT: /* changes nothing, but gives away all messages and secrets */
        return str_is(remoting_str(cmd, "step"), "begin") ? AUDIT_CHANGE : AUDIT_NOTHING;
    default:
        return AUDIT_NOTHING;
    }
}
