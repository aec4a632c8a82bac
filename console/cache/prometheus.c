/* prometheus.c - see prometheus.h. */
#include "console/cache/prometheus.h"

#include "common/base/clock.h"
#include "common/http/http_get.h"
#include "common/net/addr.h"
#include "console/cache/history.h"
#include "console/cache/put.h"

#define REQUEST_MAX_BYTES 16384u
#define ANSWER_MAX_BYTES  (256u * 1024)
#define NODES_MAX         10000u
#define NOT_PROMETHEUS    "what answers at prometheusUrl is not Prometheus"

/* ---- queries ---- */

#define SUM(metric, labels)  "sum(" metric "{" labels "})"
#define RATE(metric, labels) "sum(rate(" metric "{" labels "}[5m]))"
#define P99(metric, labels) \
    "1000*histogram_quantile(0.99,sum by(le)(rate(" metric "_bucket{" labels "}[5m])))"
#define LAG "rocketmq_consumer_lag_messages"

/* In `series` each * stands for a name; each $ of the query takes the next of them. */
static const struct query {
    const char *series, *text;
} queries[] = {
    {"in", RATE("ledgermq_messages_in_total", "")},
    {"out", RATE("ledgermq_messages_out_total", "")},
    {"lag", SUM(LAG, "")},
    {"sendP99", P99("ledgermq_send_seconds", "")},
    {"deadLetters", SUM("ledgermq_topic_messages", "topic=~'%DLQ%.*'")},
    {"broker:*:in", RATE("ledgermq_messages_in_total", "broker='$'")},
    {"broker:*:out", RATE("ledgermq_messages_out_total", "broker='$'")},
    {"broker:*:sendP99", P99("ledgermq_send_seconds", "broker='$'")},
    {"broker:*:fsyncP99", P99("ledgermq_fsync_seconds", "broker='$'")},
    {"topic:*:in", RATE("rocketmq_messages_in_total", "topic='$'")},
    {"topic:*:out", RATE("rocketmq_messages_out_total", "topic='$'")},
    {"topic:*:lag", "max(sum by(consumer_group)(" LAG "{topic='$'}))"},
    {"group:*:in", "sum(rate(rocketmq_messages_in_total[5m]) and on(topic) " LAG "{consumer_group='$'})"},
    {"group:*:out", RATE("rocketmq_messages_out_total", "consumer_group='$'")},
    {"group:*:lag", SUM(LAG, "consumer_group='$'")},
    {"group:*:clients", "max(sum by(instance)(rocketmq_consumer_connections{consumer_group='$'}))"},
    {"group:*:deadLetters", SUM("ledgermq_topic_messages", "topic='%DLQ%$'")},
    {"reading:*@*:lag", SUM(LAG, "topic='$',consumer_group='$'")},
};

/* Names have no quote and no backslash, so no user can change what a query does. */
static bool matches(const char *pattern, const char *series, struct str *names)
{
    for (; *pattern; pattern++) {
        if (*pattern == '*') {
            const char *name = series;
            while (isalnum((unsigned char)*series) || (*series && strchr("%|_-.", *series)))
                series++;
            *names++ = (struct str){name, (size_t)(series - name)};
        } else if (*pattern != *series++) {
            return false;
        }
    }
    return !*series;
}

/* False: there is none for this curve. */
static bool write_query(struct bld *out, struct str series)
{
    char text[SERIES_NAME_MAX];
    struct str names[2] = {{0}}, *name = names;
    for (size_t i = 0; i < sizeof queries / sizeof queries[0]; i++) {
        if (!str_copy(series, text, sizeof text) || !matches(queries[i].series, text, names))
            continue;
        for (const char *c = queries[i].text; *c; c++)
            put_percent_encoded(out, *c == '$' ? *name++ : (struct str){c, 1});
        return true;
    }
    return false;
}

static int fetch(struct str server, struct str target, uint64_t deadline_ms, struct buf **body,
                 struct err *err)
{
    char host[ADDR_HOST_MAX];
    uint64_t now_ms = clock_mono_ms();
    struct http_get get = {.host = host,
                           .authority = server,
                           .target = target,
                           .timeout_ms = deadline_ms > now_ms ? (uint32_t)(deadline_ms - now_ms) : 0,
                           .max_bytes = ANSWER_MAX_BYTES,
                           .any_status = true};
    if (addr_split(server, host, sizeof host, &get.port) != 0)
        return err_set(err, ERR_IO, "prometheusUrl has no host:port");
    int rc = http_get(&get, body, err);
    if (rc == ERR_MALFORMED)
        return err_set(err, ERR_IO, NOT_PROMETHEUS);
    return rc == 0
               ? 0
               : err_set(err, ERR_IO, "no answer from Prometheus at %s:%u: %s", host, get.port, err->text);
}

/* ---- answers ---- */

static int read_values(const struct buf *answer, struct time_axis axis, double *values, struct err *err)
{
    struct json_doc *doc;
    if (json_parse(buf_str(answer), NODES_MAX, &doc, err) != 0)
        return err_set(err, ERR_IO, NOT_PROMETHEUS);
    const struct json *result = json_get(json_get(json_root(doc), "data"), "result");
    const struct json *pairs = result ? json_get(result->first, "values") : NULL;
    for (const struct json *p = pairs ? pairs->first : NULL; p && p->first; p = p->next) {
        double at = (1000 * json_double(p->first, 0) - (double)axis.first_ms) / (double)axis.step_ms + 0.5;
        if (at >= 0 && at < axis.points && !is_known(values[(size_t)at]))
            values[(size_t)at] = json_double(p->first->next, 0);
    }
    struct str why = json_get_str(json_root(doc), "error");
    int rc =
        result ? 0 : err_set(err, ERR_IO, "Prometheus refuses: %.*s", (int)why.len, why.len ? why.p : "");
    json_free(doc);
    return rc;
}

int prometheus_fill(const char *url, struct str series, struct time_axis axis, double *values,
                    uint64_t deadline_ms, struct err *err)
{
    url += strlen("http://"); /* settings_complete has looked */
    struct str server = {url, strcspn(url, "/")};
    double first_s = (double)axis.first_ms / 1000, step_s = (double)axis.step_ms / 1000;
    struct bld request = bld_of(REQUEST_MAX_BYTES);
    bld_fmt(&request, "%s%sapi/v1/query_range?start=%.3f&end=%.3f&step=%.3f&query=", url + server.len,
            strchr(url, '\0')[-1] == '/' ? "" : "/", first_s, first_s + (axis.points - 1) * step_s, step_s);
    bool has_query = write_query(&request, series);
    struct buf *answer = NULL;
    int rc = 0;
    if (has_query && !request.full &&
        (rc = fetch(server, buf_str(request.b), deadline_ms, &answer, err)) == 0)
        rc = read_values(answer, axis, values, err);
    buf_unref(answer);
    bld_drop(&request);
    return rc;
}
