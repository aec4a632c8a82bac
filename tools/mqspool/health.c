/* health.c - see health.h. */
#include "tools/mqspool/health.h"

#include "common/http/http.h"
#include "common/runtime/descriptors.h"
#include "common/runtime/metrics.h"
#include "tools/mqspool/doors.h"

#define PREFIX "ledgermq_spool_"

static void answer_alive(void *user, const struct http_query *query, struct http_answer *answer)
{
    (void)user, (void)query;
    bld_str(&answer->body, STR("ok\n"));
}

/* Whether the cluster is there does not count: mqspool is needed most when it is not. */
static void answer_ready(void *user, const struct http_query *query, struct http_answer *answer)
{
    const struct mqspool *m = user;
    lmq_spool_counters spool;
    lmq_client_count_spool(m->client, &spool);
    if (spool.broken)
        http_refuse(answer, 503, "the spool is broken: a write to its disk has failed");
    else
        answer_alive(user, query, answer);
}

static void answer_metrics(void *user, const struct http_query *query, struct http_answer *answer)
{
    (void)query;
    struct mqspool *m = user;
    const struct counters *c = &m->counters;
    lmq_spool_counters spool;
    lmq_client_count_spool(m->client, &spool);
    const struct {
        const char *name, *help;
        enum metric_kind kind;
        uint64_t value;
    } rows[] = {
        {PREFIX "waiting_messages", "Messages in the spool", METRIC_GAUGE, spool.waiting},
        {PREFIX "waiting_bytes", "Their bytes", METRIC_GAUGE, spool.waiting_bytes},
        {PREFIX "max_bytes", "localSpoolMaxMegabytes", METRIC_GAUGE, (uint64_t)m->settings->spool_mib << 20},
        {PREFIX "oldest_age_seconds", "How long the first of them has waited", METRIC_GAUGE,
         spool.oldest_age_ms / 1000},
        {PREFIX "spooled_total", "Messages taken into the spool", METRIC_COUNTER, spool.spooled},
        {PREFIX "replayed_total", "Messages of the spool that a broker has stored", METRIC_COUNTER,
         spool.replayed},
        {PREFIX "set_aside_total", "Messages of the spool that were refused for good, or given up",
         METRIC_COUNTER, spool.set_aside},
        {PREFIX "damages_total", "Places in the spool's files that were no records", METRIC_COUNTER,
         spool.damages},
        {PREFIX "kept_bytes", "Files with what is set aside or damaged", METRIC_GAUGE, spool.kept_bytes},
        {PREFIX "broken", "1: a write has failed, and nothing is spooled any more", METRIC_GAUGE,
         spool.broken},
        {PREFIX "sends_forwarded_total", "Sends that got a broker's answer", METRIC_COUNTER, c->forwarded},
        {PREFIX "sends_refused_total", "Sends that got an error", METRIC_COUNTER, c->refused},
        {PREFIX "sends_repeated_total", "Sends of a message that was taken before", METRIC_COUNTER,
         c->repeated},
        {PREFIX "passed_total", "Other requests that were passed on", METRIC_COUNTER, c->passed},
        {PREFIX "unanswered_total", "Those of them that nobody answered", METRIC_COUNTER, c->unanswered},
        {PREFIX "stand_in_routes_total", "Routes made up for unknown topics", METRIC_COUNTER,
         c->stand_in_routes},
        {PREFIX "connections", "Open connections of applications", METRIC_GAUGE, doors_connections(m->doors)},
        {PREFIX "malformed_total", "Frames refused", METRIC_COUNTER, m->dispatch.malformed},
    };
    answer->type = "text/plain; version=0.0.4; charset=utf-8";
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        metrics_family(&answer->body, rows[i].name, rows[i].help, rows[i].kind);
        metrics_value(&answer->body, rows[i].name, "", "", rows[i].value);
    }
    descriptors_metrics(&answer->body, "ledgermq_spool", "");
    tls_metrics(&answer->body, "");
}

int health_open(struct mqspool *m, struct err *err)
{
    static const struct http_route routes[] = {
        {"/livez", answer_alive}, {"/readyz", answer_ready}, {"/metrics", answer_metrics}};
    const struct tls_settings tls = settings_https(m->settings);
    const struct http_limits limits = HTTP_LIMITS_DEFAULT(&tls);
    if (m->settings->http_port == 0)
        return 0;
    return http_open(m->client->loop, m->settings->http_host, (uint16_t)m->settings->http_port, routes,
                     sizeof routes / sizeof routes[0], m, &limits, &m->http, err);
}
