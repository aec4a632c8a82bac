/*
 * handlers.c - the table: one row for each request that mqnamesrv answers. A request that is not here is answered
 * with "not supported". The file of each handler says what its requests and answers hold. The last column says who
 * may send it when authenticationEnabled is set (guard.h).
 */
#include "nameserver/handlers.h"

#include "common/protocol/codes.h"
#include "nameserver/guard.h"

const struct dispatch_row handler_rows[] = {
    /* asked by clients */
    ROW(GET_ROUTEINFO_BY_TOPIC, handle_route, BY_ANYBODY),
    /* brokers */
    ROW(REGISTER_BROKER, handle_register, BY_BROKERS),
    ROW(UNREGISTER_BROKER, handle_unregister, BY_BROKERS),
    ROW(QUERY_DATA_VERSION, handle_query_version, BY_BROKERS),
    ROW(BROKER_HEARTBEAT, handle_heartbeat, BY_BROKERS),
    ROW(GET_BROKER_MEMBER_GROUP, handle_members, BY_ANYBODY),
    /* asked by operators */
    ROW(GET_BROKER_CLUSTER_INFO, handle_cluster, BY_ANYBODY),
    ROW(GET_ALL_TOPIC_LIST_FROM_NAMESERVER, handle_all_topics, BY_ANYBODY),
    ROW(GET_TOPICS_BY_CLUSTER, handle_cluster_topics, BY_ANYBODY),
    ROW(GET_SYSTEM_TOPIC_LIST_FROM_NS, handle_system_topics, BY_ANYBODY),
    ROW(GET_UNIT_TOPIC_LIST, handle_unit_topics, BY_ANYBODY),
    ROW(GET_HAS_UNIT_SUB_TOPIC_LIST, handle_unit_topics, BY_ANYBODY),
    ROW(GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST, handle_unit_topics, BY_ANYBODY),
    ROW(ABSENT_BROKERS, handle_absent, BY_ANYBODY),
    /* changed by operators */
    ROW(FORGET_BROKER, handle_forget, BY_OPERATORS),
    ROW(WIPE_WRITE_PERM_OF_BROKER, handle_wipe_write, BY_OPERATORS),
    ROW(ADD_WRITE_PERM_OF_BROKER, handle_add_write, BY_OPERATORS),
    ROW(DELETE_TOPIC_IN_NAMESRV, handle_topic_delete, BY_OPERATORS),
    ROW(REGISTER_TOPIC_IN_NAMESRV, handle_topic_register, BY_OPERATORS | BY_BROKERS), /* Java brokers do */
    ROW(PUT_KV_CONFIG, handle_kv_put, BY_OPERATORS),
    ROW(GET_KV_CONFIG, handle_kv_get, BY_OPERATORS),
    ROW(DELETE_KV_CONFIG, handle_kv_delete, BY_OPERATORS),
    ROW(GET_KVLIST_BY_NAMESPACE, handle_kv_namespace, BY_OPERATORS),
    ROW(UPDATE_NAMESRV_CONFIG, handle_config_update, BY_OPERATORS),
    ROW(GET_NAMESRV_CONFIG, handle_config_get, BY_OPERATORS),
};
const uint32_t handler_row_count = sizeof handler_rows / sizeof handler_rows[0];
