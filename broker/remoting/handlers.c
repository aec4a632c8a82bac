/*
 * handlers.c - THE table: one row per request code that mqbroker answers. A code without a row is answered with 3
 * (not supported), and with its reason from common/protocol/unsupported.c. What is usually asked of a nameserver has
 * a table of its own, in broker/routing/routing.c.
 *
 * A new code needs rows in other tables too: see "A new request code" in docs/internals/architecture.md.
 *
 * The flags say who answers, see gate.h: with ROW_LEADER the leader, otherwise the replica that was asked.
 */
#include "broker/remoting/handlers.h"

#include "broker/request/gate.h"
#include "common/protocol/codes.h"

#define READ  ROW_LEADER
#define WRITE (ROW_LEADER | ROW_WRITE)

const struct dispatch_row handler_rows[] = {
    /* messages in */
    ROW(SEND_MESSAGE, handle_send, WRITE | ROW_SEND),
    ROW(SEND_MESSAGE_V2, handle_send, WRITE | ROW_SEND),
    ROW(SEND_BATCH_MESSAGE, handle_send, WRITE | ROW_SEND),
    ROW(SEND_REPLY_MESSAGE, handle_send_reply, WRITE | ROW_SEND),
    ROW(SEND_REPLY_MESSAGE_V2, handle_send_reply, WRITE | ROW_SEND),
    ROW(RECALL_MESSAGE, handle_recall, WRITE | ROW_ASKS),
    ROW(CONSUMER_SEND_MSG_BACK, handle_send_back, WRITE | ROW_ASKS),
    ROW(END_TRANSACTION, handle_end_transaction, WRITE | ROW_ASKS),
    ROW(RESUME_CHECK_HALF_MESSAGE, handle_resume_check, WRITE | ROW_ASKS),
    /* messages out */
    ROW(PULL_MESSAGE, handle_pull, READ | ROW_LONG | ROW_FOLLOWER),
    ROW(LITE_PULL_MESSAGE, handle_pull, READ | ROW_LONG | ROW_FOLLOWER),
    ROW(VIEW_MESSAGE_BY_ID, handle_view_message, READ),
    ROW(QUERY_MESSAGE, handle_query_message, READ),
    /* offsets */
    ROW(QUERY_CONSUMER_OFFSET, handle_offset_query, READ),
    ROW(UPDATE_CONSUMER_OFFSET, handle_offset_update, READ),
    ROW(SEARCH_OFFSET_BY_TIMESTAMP, handle_offset_by_time, READ),
    ROW(GET_MAX_OFFSET, handle_offset_max, READ),
    ROW(GET_MIN_OFFSET, handle_offset_min, READ),
    ROW(GET_EARLIEST_MSG_STORETIME, handle_earliest_time, READ),
    ROW(GET_ALL_CONSUMER_OFFSET, handle_offsets_all, READ),
    ROW(GET_ALL_DELAY_OFFSET, handle_delay_offsets, READ),
    ROW(INVOKE_BROKER_TO_RESET_OFFSET, handle_reset, WRITE | ROW_ASKS),
    ROW(CLONE_GROUP_OFFSET, handle_clone, WRITE | ROW_ASKS),
    ROW(MOVE_OFFSETS, handle_move_offsets, WRITE | ROW_ASKS),
    ROW(INVOKE_BROKER_TO_GET_CONSUMER_STATUS, handle_consumer_status, READ),
    /* clients: each replica knows who is connected to it, and consumers heartbeat to all; the leader is asked,
     * because a replica that has just started knows only some yet */
    ROW(HEART_BEAT, handle_heartbeat, ROW_LOCAL),
    ROW(UNREGISTER_CLIENT, handle_unregister, ROW_LOCAL),
    ROW(GET_CONSUMER_LIST_BY_GROUP, handle_consumer_list, READ),
    ROW(QUERY_ASSIGNMENT, handle_assignment, READ),
    ROW(CHECK_CLIENT_CONFIG, handle_check_client_config, ROW_LOCAL),
    ROW(WATCH_LEADER, handle_watch_leader, ROW_LOCAL),
    /* queue locks of orderly consumers: replicated state */
    ROW(LOCK_BATCH_MQ, handle_lock, WRITE),
    ROW(UNLOCK_BATCH_MQ, handle_unlock, WRITE),
    /* topics */
    ROW(UPDATE_AND_CREATE_TOPIC, handle_topic_put, WRITE),
    ROW(UPDATE_AND_CREATE_TOPIC_LIST, handle_topic_put_list, WRITE),
    ROW(DELETE_TOPIC_IN_BROKER, handle_topic_delete, WRITE),
    ROW(DELETE_TOPIC_IN_BROKER_LIST, handle_topic_delete_list, WRITE),
    ROW(GET_ALL_TOPIC_CONFIG, handle_topics_all, READ),
    ROW(GET_TOPIC_CONFIG, handle_topic_get, READ),
    ROW(GET_SYSTEM_TOPIC_LIST_FROM_BROKER, handle_system_topics, READ),
    /* groups */
    ROW(UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, handle_group_put, WRITE),
    ROW(UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, handle_group_put_list, WRITE),
    ROW(DELETE_SUBSCRIPTIONGROUP, handle_group_delete, WRITE),
    ROW(DELETE_SUBSCRIPTION_GROUP_LIST, handle_group_delete_list, WRITE),
    ROW(GET_ALL_SUBSCRIPTIONGROUP_CONFIG, handle_groups_all, READ),
    ROW(GET_SUBSCRIPTIONGROUP_CONFIG, handle_group_get, READ),
    ROW(UPDATE_AND_GET_GROUP_FORBIDDEN, handle_group_forbidden, WRITE | ROW_ASKS),
    ROW(SET_MESSAGE_REQUEST_MODE, handle_consume_mode, ROW_LOCAL),
    /* what operators ask */
    ROW(GET_BROKER_RUNTIME_INFO, handle_runtime_info, ROW_LOCAL),
    ROW(GET_BROKER_CONFIG, handle_get_config, ROW_LOCAL),
    ROW(UPDATE_BROKER_CONFIG, handle_update_config, WRITE),
    ROW(GET_BROKER_HA_STATUS, handle_ha_status, ROW_LOCAL),
    ROW(QUERY_CONSUME_QUEUE, handle_queue_rows, READ),
    ROW(QUERY_CONSUME_TIME_SPAN, handle_time_spans, READ),
    ROW(CLEAN_EXPIRED_CONSUMEQUEUE, handle_clean, ROW_LOCAL),
    ROW(CLEAN_UNUSED_TOPIC, handle_clean, ROW_LOCAL),
    ROW(DELETE_EXPIRED_COMMITLOG, handle_delete_expired, READ),
    ROW(GET_TOPIC_STATS_INFO, handle_topic_stats, READ),
    ROW(GET_CONSUMER_CONNECTION_LIST, handle_consumer_connections, READ),
    ROW(GET_PRODUCER_CONNECTION_LIST, handle_producer_connections, READ),
    ROW(GET_ALL_PRODUCER_INFO, handle_all_producers, READ),
    ROW(GET_CONSUME_STATS, handle_consume_stats, READ),
    ROW(GET_BROKER_CONSUME_STATS, handle_broker_consume_stats, READ),
    ROW(VIEW_BROKER_STATS_DATA, handle_stats_data, READ),
    ROW(STATS_CHANGES, handle_stats_changes, READ),
    ROW(QUERY_TOPIC_CONSUME_BY_WHO, handle_topic_groups, READ),
    ROW(QUERY_TOPICS_BY_CONSUMER, handle_topics_of_group, READ),
    ROW(QUERY_SUBSCRIPTION_BY_CONSUMER, handle_subscription, READ),
    ROW(GET_CONSUMER_RUNNING_INFO, handle_running_info, READ),
    ROW(CONSUME_MESSAGE_DIRECTLY, handle_consume_directly, READ),
    ROW(MESSAGE_FACTS, handle_message_facts, READ),
    ROW(MESSAGE_RECENT, handle_message_recent, ROW_LOCAL),
    ROW(TRANSACTION_LIST, handle_transaction_list, READ),
    ROW(TRANSACTION_STATUS, handle_transaction_status, READ),
    /* cures for a backlog */
    ROW(DRAIN_CHANGE, handle_drain_change, WRITE | ROW_ASKS),
    ROW(DRAIN_LIST, handle_drain_list, READ),
    ROW(RESIZE_PLAN, handle_resize_plan, READ),
    /* users, roles and their rules */
    ROW(AUTH_CREATE_USER, handle_user_put, WRITE),
    ROW(AUTH_UPDATE_USER, handle_user_put, WRITE),
    ROW(AUTH_DELETE_USER, handle_user_delete, WRITE),
    ROW(AUTH_GET_USER, handle_user_get, READ),
    ROW(AUTH_LIST_USER, handle_user_list, READ),
    ROW(AUTH_CREATE_ACL, handle_rules_put, WRITE),
    ROW(AUTH_UPDATE_ACL, handle_rules_put, WRITE),
    ROW(AUTH_DELETE_ACL, handle_rules_delete, WRITE),
    ROW(AUTH_GET_ACL, handle_rules_get, READ),
    ROW(AUTH_LIST_ACL, handle_rules_list, READ),
    /* the log itself */
    ROW(RAFT_STATUS, handle_raft_status, ROW_LOCAL),
    ROW(RAFT_TRANSFER, handle_raft_transfer, READ),
    ROW(RAFT_MEMBERS, handle_raft_members, READ),
    ROW(CONTROLLER_GET_METADATA_INFO, handle_controller_metadata, READ),
    ROW(CONTROLLER_GET_SYNC_STATE_DATA, handle_sync_state, READ),
    ROW(CONTROLLER_ELECT_MASTER, handle_elect_master, WRITE | ROW_ASKS),
    ROW(BACKUP, handle_backup, ROW_LOCAL),
    ROW(BACKUP_EXPORT, handle_backup, ROW_LOCAL),
};
const uint32_t handler_row_count = sizeof handler_rows / sizeof handler_rows[0];
