/* route.c - asks broker/cluster/routing for a topic's groups, and chooses the endpoints that a client gets; see
 * route.h. */
#include "broker/protocols/grpc/core/route.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/pipeline/config/settings.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/core/values.h"
#include "common/base/log.h"
#include "common/json/json.h"
#include "common/protocol/attribute_names.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"
#include "common/protocol/queue_places.h"
#include "common/protocol/topic_config.h"

#define ROUTE_NODES_MAX 20000u
#define WARN_EVERY_MS   60000u

struct query {
    struct call *call;
    Mq__Endpoints *access_point; /* It is NULL unless it is valid. */
    route_fn done;
    bool may_use_template, is_template;
    bool is_only_group, has_unknown_replicas; /* These come with the response. */
};

static Mq__AddressScheme scheme_of(const char *host)
{
    union addr addr;
    if (!addr_numeric(host, 0, &addr))
        return MQ__ADDRESS_SCHEME__DOMAIN_NAME;
    return addr.any.sa_family == AF_INET6 ? MQ__ADDRESS_SCHEME__IPv6 : MQ__ADDRESS_SCHEME__IPv4;
}

static bool is_valid(const Mq__Endpoints *endpoints)
{
    if (!endpoints || endpoints->n_addresses == 0 || endpoints->n_addresses > ADDRESSES_MAX)
        return false;
    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        const Mq__Address *address = endpoints->addresses[i];
        char host[ADDR_HOST_MAX];
        if (!addr_host(str_of(address->host), host) || address->port < 1 || address->port > UINT16_MAX)
            return false;
    }
    return true;
}

/* Returns NULL unless `node` is "host:port". */
static Mq__Address *read_address(struct arena *arena, const struct json *node)
{
    char host[ADDR_HOST_MAX];
    uint16_t port;
    if (json_str(node).len == 0 || addr_split(json_str(node), host, sizeof host, &port) != 0)
        return NULL;
    Mq__Address *address = arena_message(arena, &mq__address__descriptor);
    address->host = values_string(arena, str_of(host));
    address->port = port;
    return address;
}

static bool contains(const Mq__Endpoints *endpoints, const Mq__Address *address)
{
    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        const char *host = endpoints->addresses[i]->host;
        bool is_same_host = strcmp(host, address->host) == 0 ||
                            (strcmp(host, "localhost") == 0 && addr_is_loopback(address->host));
        if (is_same_host && endpoints->addresses[i]->port == address->port)
            return true;
    }
    return false;
}

/* Returns the addresses of a group's replicas, or NULL if none serves gRPC. Their order never changes, because SDKs
 * open new connections for a new list. *called is the one that is in the client's access point, or NULL. */
static Mq__Endpoints *read_replicas(const struct query *query, const struct json *group, Mq__Address **called)
{
    struct arena *arena = &query->call->arena;
    const struct json *list = json_get(group, "grpcAddresses");
    Mq__Endpoints *endpoints = arena_message(arena, &mq__endpoints__descriptor);
    endpoints->addresses = (Mq__Address **)arena_new(arena, json_count(list), sizeof(Mq__Address *));
    *called = NULL;
    for (const struct json *node = list ? list->first : NULL; node; node = node->next) {
        Mq__Address *address = read_address(arena, node);
        if (!address)
            continue;
        if (query->access_point && contains(query->access_point, address))
            *called = address;
        if (endpoints->n_addresses == 0)
            endpoints->scheme = scheme_of(address->host);
        if (endpoints->scheme == scheme_of(address->host) && !contains(endpoints, address))
            endpoints->addresses[endpoints->n_addresses++] = address;
    }
    return endpoints->n_addresses > 0 ? endpoints : NULL;
}

/* Node's SDK joins the addresses with commas, and gRPC takes that for one host name unless it begins with "ipv4:". The
 * releases up to 1.0.8 are known not to add this themselves. Others get a single address. */
static bool omits_target_scheme(const char *version)
{
    return strlen(version) == strlen("1.0.8") && strcmp(version, "1.0.0") >= 0 &&
           strcmp(version, "1.0.8") <= 0;
}

/* Returns true if the access point may be a replica that is down and has never told this one its address. SDKs ask
 * only their access point for routes, so then it is up. They ask the endpoints of a route for assignments. */
static bool may_be_unknown_replica(const struct query *query, const Mq__Endpoints *replicas)
{
    const ProtobufCMessage *request = query->call->request;
    return query->has_unknown_replicas && request->descriptor != &mq__query_route_request__descriptor &&
           replicas && query->access_point->n_addresses == 1 &&
           replicas->scheme == scheme_of(query->access_point->addresses[0]->host);
}

/* Puts a copy of `address` first, and returns it. */
static Mq__Address *prepend(struct arena *arena, Mq__Endpoints *endpoints, const Mq__Address *address)
{
    Mq__Address **all = (Mq__Address **)arena_new(arena, endpoints->n_addresses + 1, sizeof(Mq__Address *));
    all[0] = arena_message(arena, &mq__address__descriptor);
    all[0]->host = address->host;
    all[0]->port = address->port;
    for (size_t i = 0; i < endpoints->n_addresses; i++)
        all[i + 1] = endpoints->addresses[i];
    endpoints->addresses = all;
    endpoints->n_addresses++;
    return all[0];
}

static Mq__Endpoints *choose_endpoints(const struct query *query, const struct json *group)
{
    Mq__Address *called;
    Mq__Endpoints *endpoints = read_replicas(query, group, &called);
    if (query->is_only_group && query->access_point && !called &&
        !query->call->gateway->front->settings->grpc_advertised) {
        /* The client came through a port mapping, a load balancer or an alias, and may not reach the replicas. */
        if (!may_be_unknown_replica(query, endpoints))
            return query->access_point;
        called = prepend(&query->call->arena, endpoints, query->access_point->addresses[0]);
    }
    if (!endpoints)
        return NULL;
    const struct session *session = query->call->session;
    bool is_node = session->language == LANG_NODE_JS && endpoints->n_addresses > 1;
    if (is_node && endpoints->scheme == MQ__ADDRESS_SCHEME__IPv4 && omits_target_scheme(session->version)) {
        char host[ADDR_HOST_MAX];
        snprintf(host, sizeof host, "ipv4:%s", endpoints->addresses[0]->host);
        endpoints->addresses[0]->host = arena_copy(&query->call->arena, str_of(host));
    } else if (is_node ||
               endpoints->scheme == MQ__ADDRESS_SCHEME__DOMAIN_NAME) { /* SDKs accept only one name. */
        Mq__Address *live =
            called ? called : read_address(&query->call->arena, json_get(group, "grpcAddress"));
        if (live) {
            endpoints->addresses[0] = live;
            endpoints->scheme = scheme_of(live->host);
        }
        endpoints->n_addresses = 1;
    }
    return endpoints;
}

static struct route_group read_group(struct call *call, const struct json *group, Mq__Endpoints *endpoints)
{
    struct arena *arena = &call->arena;
    const struct json *topic = json_get(group, "topic");
    Mq__Broker *broker = arena_message(arena, &mq__broker__descriptor);
    broker->name = values_string(arena, json_get_str(group, "brokerName"));
    broker->endpoints = endpoints;
    int64_t perm = queue_places_permission(topic, 0);
    return (struct route_group){
        .broker = broker,
        .read_queues = (uint32_t)json_get_i64(topic, FIELD_READ_QUEUES, 0),
        .write_queues = (uint32_t)json_get_i64(topic, FIELD_WRITE_QUEUES, 0),
        .readable = perm & PERM_READ,
        .writable = perm & (PERM_WRITE | PERM_KEEPS_PLACE),
        .is_local = strcmp(broker->name, call->gateway->front->settings->broker_name) == 0,
        .type = values_string(arena, json_get_str(json_get(topic, "attributes"), ATTR_MESSAGE_TYPE)),
        .address = values_string(arena, json_get_str(group, "address"))};
}

/* SDKs see physical queues, which they pop. They should not send to a group that has only sealed ones. */
static void read_mapping(const struct json *mapping, struct route_group *group)
{
    int64_t total = json_get_i64(mapping, "totalQueues", 0), id;
    if (total < 1 || total > STATIC_QUEUES_MAX)
        return;
    group->logical_queues = (uint32_t)total;
    group->writable = group->writable && json_first(mapping, "currIdMap");
    for (const struct json *queue = json_first(mapping, "currIdMap"); queue; queue = queue->next)
        if (str_to_i64(queue->key, &id) && id >= 0 && id < total)
            group->owned[id / 64] |= UINT64_C(1) << id % 64;
}

/* A send names no broker group, so groups that share an address would split a FIFO key or a transaction. */
static void warn_of_shared_address(const struct route *route)
{
    uint32_t own = 0; /* Each group looks for its own address, or for the first if it lacks the topic. */
    for (uint32_t i = 0; i < route->count; i++)
        own = route->groups[i].is_local ? i : own;
    for (uint32_t i = 0; i < route->count; i++) {
        const Mq__Broker *a = route->groups[own].broker, *b = route->groups[i].broker;
        if (i != own && contains(a->endpoints, b->endpoints->addresses[0]))
            LOG_WARN_EVERY(WARN_EVERY_MS, "two broker groups have the same gRPC address",
                           "groups=%s,%s remedy=\"give each its own grpcAdvertisedAddress\"", a->name,
                           b->name);
    }
}

static int compare_groups(const void *a, const void *b)
{
    return strcmp(((const struct route_group *)a)->broker->name,
                  ((const struct route_group *)b)->broker->name);
}

static const struct route *add_absent(const struct query *query, const struct route *route,
                                      const struct json *absent)
{
    if (json_count(absent) == 0 || route->count == 0)
        return NULL;
    struct route *all = arena_new(&query->call->arena, 1, sizeof *all);
    *all = *route;
    all->groups = arena_new(&query->call->arena, route->count + json_count(absent), sizeof *all->groups);
    memcpy(all->groups, route->groups, route->count * sizeof *all->groups);
    for (const struct json *node = absent->first; node; node = node->next) {
        struct route_group *group = &all->groups[all->count++];
        *group = read_group(query->call, node,
                            json_first(node, "grpcAddresses") ? choose_endpoints(query, node) : NULL);
        group->write_queues = (uint32_t)json_get_i64(node, FIELD_WRITE_QUEUES, 0);
        group->writable = group->is_absent = true;
        group->type = route->groups[0].type;
    }
    qsort(all->groups, all->count, sizeof *all->groups, compare_groups);
    return all;
}

static void on_route(void *arg, const struct remoting_cmd *response);

static void ask(struct query *query, struct str topic)
{
    struct remoting_out request;
    bridge_begin(&request, GET_ROUTEINFO_BY_TOPIC);
    remoting_put_str(&request, "topic", topic);
    remoting_put_bool(&request, FIELD_GRPC, true);
    bridge_send(query->call, &request, STR(""), on_route, query);
}

static void on_route(void *arg, const struct remoting_cmd *response)
{
    struct query *query = arg;
    struct call *call = query->call;
    if (response->code == RC_TOPIC_NOT_EXIST && query->may_use_template && !query->is_template) {
        query->is_template = true;
        ask(query, STR(ROUTE_TEMPLATE_TOPIC));
        return;
    }
    if (response->code != RC_SUCCESS) {
        query->done(call, NULL, status_of_response(&call->arena, response));
        return;
    }
    struct json_doc *doc;
    struct err err;
    if (json_parse(response->body, ROUTE_NODES_MAX, &doc, &err) != 0) {
        query->done(call, NULL,
                    status_new(&call->arena, MQ__CODE__INTERNAL_SERVER_ERROR, "route: %s", err.text));
        return;
    }
    const struct json *groups = json_get(json_root(doc), "groups");
    query->is_only_group = !json_get_bool(json_root(doc), "hasOtherGroups", true);
    query->has_unknown_replicas = json_get_bool(json_root(doc), "hasUnknownReplicas", false);
    struct route *route = arena_new(&call->arena, 1, sizeof *route);
    route->is_template = query->is_template;
    route->is_complete = remoting_bool_or(response, FIELD_WHOLE, false);
    route->own_address = read_address(&call->arena, json_get(json_root(doc), "ownGrpcAddress"));
    route->groups = arena_new(&call->arena, json_count(groups), sizeof *route->groups);
    for (const struct json *group = groups ? groups->first : NULL; group; group = group->next) {
        Mq__Endpoints *endpoints = choose_endpoints(query, group);
        if (!endpoints)
            continue;
        route->groups[route->count] = read_group(call, group, endpoints);
        read_mapping(json_get(group, "mapping"), &route->groups[route->count++]);
    }
    route->with_absent = add_absent(query, route, json_get(json_root(doc), "absent"));
    json_free(doc);
    warn_of_shared_address(route);
    if (route->count > 0)
        query->done(call, route, NULL);
    else
        query->done(call, NULL,
                    status_new(&call->arena, MQ__CODE__TOPIC_NOT_FOUND,
                               "the topic exists only on brokers whose grpcServerPort is not set"));
}

bool route_creates_topics(const struct gateway *gateway)
{
    return gateway->front->settings->auto_create_topic && gateway->front->settings->grpc_auto_create_topic;
}

void route_query(struct call *call, struct str topic, Mq__Endpoints *access_point, route_fn done)
{
    struct query *query = arena_new(&call->arena, 1, sizeof *query);
    query->call = call;
    query->access_point = is_valid(access_point) ? access_point : NULL;
    query->done = done;
    query->may_use_template = route_creates_topics(call->gateway) && !str_starts(topic, RETRY_PREFIX) &&
                              !str_starts(topic, DLQ_PREFIX);
    ask(query, topic);
}

void route_send(struct call *call, const struct route_group *group, struct remoting_out *request,
                struct str body, bridge_fn done, void *arg)
{
    if (group->is_local)
        bridge_send(call, request, body, done, arg);
    else
        bridge_send_remote(call, group->address, request, body, done, arg);
}
