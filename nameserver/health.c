/*
 * health.c - the HTTP port: /livez, /readyz, /metrics (Prometheus text).
 */
#include <stdio.h>
#include <unistd.h>

#include "common/runtime/descriptors.h"
#include "common/runtime/metrics.h"
#include "nameserver/nameserver.h"

static void answer_ok(void *user, const struct http_query *query, struct http_answer *answer)
{
    (void)user;
    (void)query;
    bld_str(&answer->body, STR("ok\n"));
}

static uint64_t connections(void *arg)
{
    const struct nameserver *ns = arg;
    uint64_t sum = 0;
    for (uint32_t i = 0; i < ns->door_count; i++)
        sum += listener_conns(ns->doors[i].listener);
    return sum;
}

static uint64_t broker_names(void *arg)
{
    const struct nameserver *ns = arg;
    return routes_broker_count(ns->routes);
}

static uint64_t replicas(void *arg)
{
    const struct nameserver *ns = arg;
    return routes_member_count(ns->routes);
}

static uint64_t topics(void *arg)
{
    const struct nameserver *ns = arg;
    return routes_topic_count(ns->routes);
}

static uint64_t kv_entries(void *arg)
{
    const struct nameserver *ns = arg;
    return kv_count(kv_store_table(ns->kv));
}

static uint64_t requests(void *arg)
{
    const struct nameserver *ns = arg;
    return ns->dispatch.requests;
}

static uint64_t unknown(void *arg)
{
    const struct nameserver *ns = arg;
    return ns->dispatch.unknown;
}

static uint64_t malformed(void *arg)
{
    const struct nameserver *ns = arg;
    return ns->dispatch.malformed;
}

static uint64_t refused(void *arg)
{
    const struct nameserver *ns = arg;
    return ns->guard.refused;
}

static uint64_t resident_bytes(void *arg)
{
    FILE *f = fopen("/proc/self/statm", "re");
    unsigned long long total, resident = 0;
    (void)arg;
    if (!f)
        return 0;
    if (fscanf(f, "%llu %llu", &total, &resident) != 2)
        resident = 0;
    fclose(f);
    return resident * (uint64_t)sysconf(_SC_PAGESIZE);
}

void health_print_metrics(void *user, struct bld *out)
{
    const struct metric_row rows[] = {
        {"ledgermq_nameserver_connections", "Open connections", METRIC_GAUGE, NULL, connections, user},
        {"ledgermq_nameserver_broker_names", "Broker names with a replica", METRIC_GAUGE, NULL, broker_names,
         user},
        {"ledgermq_nameserver_brokers", "Registered replicas", METRIC_GAUGE, NULL, replicas, user},
        {"ledgermq_nameserver_topics", "Topics with a route", METRIC_GAUGE, NULL, topics, user},
        {"ledgermq_nameserver_kv_entries", "Key-value settings", METRIC_GAUGE, NULL, kv_entries, user},
        {"ledgermq_nameserver_requests_total", "Requests taken", METRIC_COUNTER, NULL, requests, user},
        {"ledgermq_nameserver_unknown_total", "Requests with an unknown code", METRIC_COUNTER, NULL, unknown,
         user},
        {"ledgermq_nameserver_malformed_total", "Frames refused", METRIC_COUNTER, NULL, malformed, user},
        {"ledgermq_nameserver_denied_total",
         "Requests that access control refused, or would but for aclPermissive", METRIC_COUNTER, NULL,
         refused, user},
        {"process_resident_memory_bytes", "Resident memory", METRIC_GAUGE, NULL, resident_bytes, user},
    };

    metrics_print(out, rows, sizeof rows / sizeof rows[0], "");
    strangers_print_metrics(&((struct nameserver *)user)->strangers, out);
    audit_print_metrics(((struct nameserver *)user)->audit, out, "ledgermq_nameserver", "");
    descriptors_metrics(out, "ledgermq_nameserver", "");
    tls_metrics(out, "");
}

static void answer_metrics(void *user, const struct http_query *query, struct http_answer *answer)
{
    (void)query;
    answer->type = "text/plain; version=0.0.4; charset=utf-8";
    health_print_metrics(user, &answer->body);
}

static const struct http_route http_routes[] = {
    {"/livez", answer_ok}, {"/readyz", answer_ok}, {"/metrics", answer_metrics}};

int health_open(struct nameserver *ns, struct err *err)
{
    const struct http_limits limits = HTTP_LIMITS_DEFAULT(&ns->settings->tls);
    if (ns->settings->http_port == 0)
        return 0;
    return http_open(ns->loop, ns->settings->http_host, (uint16_t)ns->settings->http_port, http_routes,
                     sizeof http_routes / sizeof http_routes[0], ns, &limits, &ns->http, err);
}
