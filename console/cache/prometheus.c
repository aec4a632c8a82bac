/* prometheus.c - see prometheus.h. */
#include "console/cache/prometheus.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <unistd.h>

#include "admin/lags.h"
#include "common/base/clock.h"
#include "common/net/addr.h"
#include "console/cache/history.h"
#include "console/cache/put.h"

#define REQUEST_MAX_BYTES 16384u
#define ANSWER_MAX_BYTES  (256u * 1024)
#define NODES_MAX         10000u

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

/* ---- HTTP/1.0: the answer ends with its connection ---- */

/* False: the time is over. */
static bool limit_time(int fd, uint64_t deadline_ms)
{
    int64_t left_ms = (int64_t)(deadline_ms - clock_mono_ms());
    struct timeval left = {left_ms / 1000, left_ms % 1000 * 1000};
    errno = ETIMEDOUT;
    return left_ms > 0 && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &left, sizeof left) == 0 &&
           setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &left, sizeof left) == 0;
}

/* False: errno says why. */
static bool exchange(int fd, const struct addrinfo *to, const struct buf *request, struct buf *answer,
                     uint64_t deadline_ms)
{
    if (!limit_time(fd, deadline_ms) || connect(fd, to->ai_addr, to->ai_addrlen) != 0 ||
        send(fd, request->data, request->len, MSG_NOSIGNAL) != (ssize_t)request->len)
        return false;
    for (answer->len = 0; limit_time(fd, deadline_ms);) {
        ssize_t got = read(fd, answer->data + answer->len, answer->cap - answer->len);
        if (got <= 0)
            return got == 0;
        answer->len += (uint32_t)got;
    }
    return false;
}

static int fetch(struct str server, const struct buf *request, struct buf *answer, uint64_t deadline_ms,
                 struct err *err)
{
    char host[256], service[8];
    uint16_t port;
    if (addr_split(server, host, sizeof host, &port) != 0)
        return err_set(err, ERR_IO, "prometheusUrl has no host:port");
    snprintf(service, sizeof service, "%u", port);
    struct addrinfo *found;
    int unknown = getaddrinfo(host, service, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (unknown)
        return err_set(err, ERR_IO, "cannot find Prometheus at %s: %s", host, gai_strerror(unknown));
    int rc = ERR_IO;
    for (const struct addrinfo *to = found; to && rc != 0; to = to->ai_next) {
        int fd = socket(to->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        rc =
            exchange(fd, to, request, answer, deadline_ms)
                ? 0
                : err_set(err, ERR_IO, "no answer from Prometheus at %s:%u: %s", host, port, strerror(errno));
        if (fd >= 0)
            close(fd);
    }
    freeaddrinfo(found);
    return rc;
}

/* ---- answers ---- */

static int read_values(const struct buf *answer, struct time_axis axis, double *values, struct err *err)
{
    const char *end = (const char *)answer->data + answer->len,
               *body = memmem(answer->data, answer->len, "\r\n\r\n", 4);
    struct json_doc *doc;
    if (!body || json_parse((struct str){body, (size_t)(end - body)}, NODES_MAX, &doc, err) != 0)
        return err_set(err, ERR_IO, "what answers at prometheusUrl is not Prometheus");
    const struct json *result = json_get(json_get(json_root(doc), "data"), "result");
    const struct json *pairs = result ? json_get(result->first, "values") : NULL;
    for (const struct json *p = pairs ? pairs->first : NULL; p && p->first; p = p->next) {
        double at = (1000 * lags_fraction(p->first) - (double)axis.first_ms) / (double)axis.step_ms + 0.5;
        if (at >= 0 && at < axis.points && !is_known(values[(size_t)at]))
            values[(size_t)at] = lags_fraction(p->first->next);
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
    bld_fmt(&request, "GET %s%sapi/v1/query_range?start=%.3f&end=%.3f&step=%.3f&query=", url + server.len,
            strchr(url, '\0')[-1] == '/' ? "" : "/", first_s, first_s + (axis.points - 1) * step_s, step_s);
    bool has_query = write_query(&request, series);
    bld_fmt(&request, " HTTP/1.0\r\nHost: %.*s\r\n\r\n", (int)server.len, server.p);
    struct buf *answer = buf_new(ANSWER_MAX_BYTES);
    int rc = 0;
    if (has_query && !request.full && (rc = fetch(server, request.b, answer, deadline_ms, err)) == 0)
        rc = read_values(answer, axis, values, err);
    buf_unref(answer);
    bld_drop(&request);
    return rc;
}
