/*
 * handlers.c - the table: one row for each request that mqnamesrv answers. A request that is not here is answered
 * with "not supported". The file of each handler says what its requests and answers hold.
 */
#include "nameserver/handlers.h"

#include "common/codes.h"

const struct dispatch_row handler_rows[] = {
    /* asked by clients */
    ROW(GET_ROUTEINFO_BY_TOPIC, handle_route, 0),
    /* brokers */
    ROW(REGISTER_BROKER, handle_register, 0),
    ROW(UNREGISTER_BROKER, handle_unregister, 0),
    ROW(QUERY_DATA_VERSION, handle_query_version, 0),
    ROW(BROKER_HEARTBEAT, handle_heartbeat, 0),
    ROW(GET_BROKER_MEMBER_GROUP, handle_members, 0),
    /* asked by operators */
    ROW(GET_BROKER_CLUSTER_INFO, handle_cluster, 0),
    ROW(GET_ALL_TOPIC_LIST_FROM_NAMESERVER, handle_all_topics, 0),
    ROW(GET_TOPICS_BY_CLUSTER, handle_cluster_topics, 0),
    ROW(GET_SYSTEM_TOPIC_LIST_FROM_NS, handle_system_topics, 0),
    ROW(GET_UNIT_TOPIC_LIST, handle_unit_topics, 0),
    ROW(GET_HAS_UNIT_SUB_TOPIC_LIST, handle_unit_topics, 0),
    ROW(GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST, handle_unit_topics, 0),
    ROW(ABSENT_BROKERS, handle_absent, 0),
    /* changed by operators */
    ROW(FORGET_BROKER, handle_forget, 0),
    ROW(WIPE_WRITE_PERM_OF_BROKER, handle_wipe_write, 0),
    ROW(ADD_WRITE_PERM_OF_BROKER, handle_add_write, 0),
    ROW(DELETE_TOPIC_IN_NAMESRV, handle_topic_delete, 0),
    ROW(REGISTER_TOPIC_IN_NAMESRV, handle_topic_register, 0),
    ROW(PUT_KV_CONFIG, handle_kv_put, 0),
    ROW(GET_KV_CONFIG, handle_kv_get, 0),
    ROW(DELETE_KV_CONFIG, handle_kv_delete, 0),
    ROW(GET_KVLIST_BY_NAMESPACE, handle_kv_namespace, 0),
    ROW(UPDATE_NAMESRV_CONFIG, handle_config_update, 0),
    ROW(GET_NAMESRV_CONFIG, handle_config_get, 0),
};
const uint32_t handler_row_count = sizeof handler_rows / sizeof handler_rows[0];
