/* node.c - see node.h. */
#include "console/cache/node.h"

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define ANSWER_MAX_BYTES (64u * 1024)
#define NODES_MAX        4096u
#define FADING           0.9   /* of a histogram, at each answer */
#define FIRST_BUCKET_MS  0.016 /* see struct metric_hist */
#define RATE_SPAN_MS     3000.0
#define GROWTH_MIN_MS    10000.0
#define GROWTH_MAX_MS    (6 * 3600e3)
#define REFUSED_PAUSE_MS 60000u

const struct node *node_unknown(void)
{
    static struct node unknown;
    if (!isnan(unknown.growth)) {
        unknown.entries_rate = unknown.growth = UNKNOWN;
        replica_status_read(NULL, &unknown.log);
        runtime_info_read(NULL, &unknown.info);
    }
    return &unknown;
}

/* ---- from one answer to the next ---- */

static void hear_buckets(struct latency *l, const struct json *buckets, bool first)
{
    const struct json *bucket = buckets ? buckets->first : NULL;
    for (uint32_t i = 0; i < METRIC_BUCKETS && bucket; i++, bucket = bucket->next) {
        double total = (double)json_i64(bucket, 0);
        l->lately[i] = l->lately[i] * FADING + (first ? 0 : figure_max(total - l->totals[i], 0));
        l->totals[i] = total;
    }
}

double latency_p99_ms(const struct latency *l)
{
    double all = 0, seen = 0;
    for (uint32_t i = 0; i < METRIC_BUCKETS; i++)
        all += l->lately[i];
    for (uint32_t i = 0; i < METRIC_BUCKETS && all >= 1 - FADING; i++)
        if ((seen += l->lately[i]) >= 0.99 * all)
            return FIRST_BUCKET_MS * (1u << i);
    return UNKNOWN;
}

/* A mean over `span_ms`, after `value` has held for `ms` more. */
static double mean_with(double mean, double span_ms, double value, double ms)
{
    return is_known(mean) ? (mean * span_ms + value * ms) / (span_ms + ms) : value;
}

/* Sums up refusals until they pause. `more` may be UNKNOWN. */
static void count_refusals(double *lately, uint64_t *last_ms, double more, uint64_t now_ms)
{
    if (more > 0) {
        *lately += more;
        *last_ms = now_ms;
    } else if (now_ms - *last_ms > REFUSED_PAUSE_MS) {
        *lately = 0;
    }
}

static void compare_logs(struct node *n, const struct replica_status *was)
{
    uint64_t now_ms = clock_mono_ms();
    double ms = figure_max((double)(now_ms - n->heard_ms), 1);
    n->entries_rate = mean_with(
        n->entries_rate, RATE_SPAN_MS,
        1000 * figure_max(figure_count(n->log.persisted) - figure_count(was->persisted), 0) / ms, ms);
    n->growth = mean_with(n->growth, n->growth_span_ms,
                          (figure_count(n->log.log_bytes) - figure_count(was->log_bytes)) / ms, ms);
    n->growth_span_ms = figure_min(n->growth_span_ms + ms, GROWTH_MAX_MS);
    count_refusals(&n->refused_lately, &n->refused_ms,
                   figure_count(n->log.sends_refused) - figure_count(was->sends_refused), now_ms);
    count_refusals(&n->over_quota_lately, &n->over_quota_ms,
                   figure_count(n->log.quota_refusals) - figure_count(was->quota_refusals), now_ms);
}

double node_full_in_ms(const struct node *n)
{
    return n->growth > 0 && n->growth_span_ms >= GROWTH_MIN_MS ? figure_count(n->log.disk_free) / n->growth
                                                               : UNKNOWN;
}

/* ---- answers ---- */

static void hear_status(struct node *n, struct json_doc *answer)
{
    struct replica_status was = n->log;
    bool first = n->heard_ms == 0;
    replica_status_read(answer, &n->log);
    (void)str_copy(str_of(n->log.self), n->id, sizeof n->id);
    hear_buckets(&n->sends, n->log.send_buckets, first);
    hear_buckets(&n->fsyncs, n->log.fsync_buckets, first);
    terms_hear(n->terms, n->log.history, n->id, n->witness);
    if (!first)
        compare_logs(n, &was);
    n->heard_ms = clock_mono_ms();
    json_free(was.doc);
}

static void hear_runtime(struct node *n, struct json_doc *answer)
{
    json_free(n->info.doc);
    runtime_info_read(answer, &n->info);
}

static const char *parse_for(void (*hear)(struct node *, struct json_doc *), struct node *n,
                             const struct remoting_cmd *answer)
{
    struct json_doc *doc;
    struct err err;
    if (answer->code != RC_SUCCESS || json_parse(answer->body, NODES_MAX, &doc, &err) != 0)
        return "malformed";
    hear(n, doc);
    return NULL;
}

/* ---- questions ---- */

static const char *on_runtime(void *node, const struct remoting_cmd *answer)
{
    return parse_for(hear_runtime, node, answer);
}

static void ask_runtime(struct node *n)
{
    struct remoting_out q = request_of(GET_BROKER_RUNTIME_INFO);
    remoting_put_bool(&q, "otherServers", true);
    poll_ask(&n->poll, &q, NODE_TIMEOUT_MS, on_runtime, n);
}

static const char *on_status(void *node, const struct remoting_cmd *answer)
{
    struct node *n = node;
    n->lacks_raft = answer->code == RC_NOT_SUPPORTED;
    const char *why = n->lacks_raft ? NULL : parse_for(hear_status, n, answer);
    if (!why)
        ask_runtime(n);
    return why;
}

void node_tick(struct node *n)
{
    if (!poll_is_due(&n->poll, NODE_EVERY_MS))
        return;
    if (n->lacks_raft && poll_is_up(&n->poll)) { /* after a failure another program may be there */
        ask_runtime(n);
        return;
    }
    struct remoting_out q = request_of(RAFT_STATUS);
    remoting_put_bool(&q, "history", true);
    remoting_put_bool(&q, "load", true);
    poll_ask(&n->poll, &q, NODE_TIMEOUT_MS, on_status, n);
}

struct node *node_new(struct loop *loop, const char *address, struct terms *terms, uint32_t witness)
{
    struct node *n = mem_new(1, sizeof *n);
    *n = *node_unknown();
    n->terms = terms;
    n->witness = witness;
    poll_aim(&n->poll, loop, address, ANSWER_MAX_BYTES);
    return n;
}

void node_free(struct node *n)
{
    if (!n)
        return;
    poll_release(&n->poll);
    json_free(n->log.doc);
    json_free(n->info.doc);
    free(n);
}
