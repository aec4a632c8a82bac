/* node.c - see node.h. */
#include "console/cache/node.h"

#include "admin/lags.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/quorum.h"
#include "common/vitals.h"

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
    static const struct node unknown = {.log = {.role = "unknown",
                                                .term = UNKNOWN,
                                                .level = UNKNOWN,
                                                .begin = UNKNOWN,
                                                .end = UNKNOWN,
                                                .persisted = UNKNOWN,
                                                .committed = UNKNOWN,
                                                .applied = UNKNOWN,
                                                .checkpointed = UNKNOWN,
                                                .bytes = UNKNOWN,
                                                .disk_used = UNKNOWN,
                                                .disk_free = UNKNOWN,
                                                .clients = UNKNOWN,
                                                .sends_refused = UNKNOWN,
                                                .quota_refusals = UNKNOWN},
                                        .archive = {UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN,
                                                    UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN, "", false},
                                        .started_ms = UNKNOWN,
                                        .tls_expires_ms = UNKNOWN,
                                        .in_rate = UNKNOWN,
                                        .out_rate = UNKNOWN,
                                        .disk_ratio = UNKNOWN,
                                        .entries_rate = UNKNOWN,
                                        .growth = UNKNOWN};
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

static void compare_logs(struct node *n, const struct node_log *was)
{
    uint64_t now_ms = clock_mono_ms();
    double ms = figure_max((double)(now_ms - n->heard_ms), 1);
    n->entries_rate = mean_with(n->entries_rate, RATE_SPAN_MS,
                                1000 * figure_max(n->log.persisted - was->persisted, 0) / ms, ms);
    n->growth = mean_with(n->growth, n->growth_span_ms, (n->log.bytes - was->bytes) / ms, ms);
    n->growth_span_ms = figure_min(n->growth_span_ms + ms, GROWTH_MAX_MS);
    count_refusals(&n->refused_lately, &n->refused_ms, n->log.sends_refused - was->sends_refused, now_ms);
    count_refusals(&n->over_quota_lately, &n->over_quota_ms, n->log.quota_refusals - was->quota_refusals,
                   now_ms);
}

double node_full_in_ms(const struct node *n)
{
    return n->growth > 0 && n->growth_span_ms >= GROWTH_MIN_MS ? n->log.disk_free / n->growth : UNKNOWN;
}

/* ---- answers ---- */

static const char *role_of(struct str name)
{
    static const char *const roles[] = {"leader", "follower", "candidate", "precandidate"};
    for (size_t i = 0; i < sizeof roles / sizeof roles[0]; i++)
        if (str_is(name, roles[i]))
            return roles[i];
    return "unknown";
}

static struct node_member read_member(const struct json *member, const struct json *peers)
{
    const struct json *peer = peers ? peers->first : NULL;
    while (peer && !str_eq(json_get_str(peer, "id"), json_get_str(member, "id")))
        peer = peer->next;
    struct node_member m = {.learner = str_is(json_get_str(member, "state"), "learner"),
                            .standby = quorum_is_standby(member),
                            .foreign = json_get_bool(peer, "foreign", false),
                            .lag_ms = figure_in(peer, "lagMs"),
                            .lag_bytes = figure_in(peer, "lagBytes"),
                            .connected = json_get_bool(peer, "connected", false),
                            .joined = json_get_bool(peer, "joined", false),
                            .match = figure_in(peer, "match"),
                            .silent_ms = figure_in(peer, "silentMs"),
                            .in_flight = figure_in(peer, "inflightEntries")};
    (void)str_copy(json_get_str(member, "id"), m.id, sizeof m.id);
    (void)str_copy(json_get_str(member, "zone"), m.zone, sizeof m.zone);
    if (m.match == 0 && m.silent_ms == 0) /* this leader has never heard from it */
        m.match = m.silent_ms = UNKNOWN;
    return m;
}

static void read_log(struct node_log *log, const struct json *status)
{
    const struct json *disk = json_get(status, "disk"), *load = json_get(status, "load");
    *log = (struct node_log){.role = role_of(json_get_str(status, "role")),
                             .serving = json_get_bool(status, "serving", false),
                             .joined = json_get_bool(status, "joined", false),
                             .term = figure_in(status, "term"),
                             .level = figure_in(status, "level"),
                             .begin = figure_in(status, "ledgerBeginIndex"),
                             .end = figure_in(status, "ledgerEndIndex"),
                             .persisted = figure_in(status, "persistedIndex"),
                             .committed = figure_in(status, "committedIndex"),
                             .applied = figure_in(status, "appliedIndex"),
                             .checkpointed = figure_in(status, "checkpointedIndex"),
                             .bytes = figure_in(disk, "logBytes"),
                             .disk_used = figure_in(disk, "usedBytes"),
                             .disk_free = figure_in(disk, "freeBytes"),
                             .clients = figure_in(load, "clients"),
                             .sends_refused = figure_in(load, "sendsRefused"),
                             .quota_refusals = figure_in(load, "quotaRefusals")};
    struct str damaged = json_get_str(status, "damaged");
    damaged.len = damaged.len < sizeof log->damaged ? damaged.len : sizeof log->damaged - 1;
    (void)str_copy(damaged, log->damaged, sizeof log->damaged);
    const struct json *members = json_get(status, "members");
    for (const struct json *m = members ? members->first : NULL; m && log->member_count < ROUTE_REPLICAS_MAX;
         m = m->next)
        log->members[log->member_count++] = read_member(m, json_get(status, "peers"));
}

static void hear_status(struct node *n, const struct json *status)
{
    struct node_log was = n->log;
    bool first = n->heard_ms == 0;
    read_log(&n->log, status);
    (void)str_copy(json_get_str(status, "self"), n->id, sizeof n->id);
    hear_buckets(&n->sends, json_get(json_get(status, "load"), "sendBuckets"), first);
    hear_buckets(&n->fsyncs, json_get(json_get(status, "load"), "fsyncBuckets"), first);
    terms_hear(n->terms, json_get(status, "history"), n->id, n->witness);
    if (!first)
        compare_logs(n, &was);
    n->heard_ms = clock_mono_ms();
}

/* The first of the numbers in a text such as "1.5 0.3 0.1". */
static double first_number(const struct json *table, const char *key)
{
    return json_get(table, key) ? lags_fraction(json_get(table, key)) : UNKNOWN;
}

static void copy_list(struct str list, char out[NODE_LIST_SIZE])
{
    while (list.len >= NODE_LIST_SIZE || (list.len > 0 && list.p[list.len - 1] != ';'))
        list.len--;
    (void)str_copy(list, out, NODE_LIST_SIZE);
}

static void hear_runtime(struct node *n, const struct json *answer)
{
    const struct json *table = json_get(answer, "table");
    n->in_rate = first_number(table, "putTps");
    n->out_rate =
        figure_max(first_number(table, "getTransferredTps"), first_number(table, "getTransferedTps"));
    n->disk_ratio = first_number(table, "commitLogDiskRatio");
    n->started_ms = figure_in(table, "bootTimestamp");
    for (enum exposure how = 0; how < EXPOSURES; how++)
        n->is_exposed[how] = json_get_bool(table, exposure_words[how].figure, false);
    n->tls_expires_ms = figure_in(table, "tlsExpiryTimestamp");
    n->tls_files_are_refused = json_get_bool(table, "tlsFilesRefused", false);
    n->audit_is_failing = json_get_bool(table, "auditFailing", false);
    struct str blocked = json_get_str(table, "retentionBlocked");
    n->unread_holds_log = str_is(blocked, "unread");
    n->retention_is_blocked = blocked.len > 0 && !n->unread_holds_log;
    n->catch_up_is_blocked = json_get_str(table, "catchUpBlocked").len > 0;
    n->groups_differ = figure_in(table, "catalogueDifferences") > 0;
    copy_list(json_get_str(table, VITALS_SILENT_NAMESERVERS), n->silent_nameservers);
    copy_list(json_get_str(table, "membersNotCurrent"), n->members_not_current);
    copy_list(json_get_str(table, KEY_STRANGERS), n->strangers);
    n->unread_deleted = figure_in(table, "unreadDeletedMessages");
    n->unread_deleted_ms = figure_in(table, "unreadDeletedTime");
    n->forced_deletion_ms = figure_in(table, "forcedDeletionTime");
    n->archive =
        (struct node_archive){.bytes = figure_in(table, "archiveBytes"),
                              .objects = figure_in(table, "archiveObjects"),
                              .waiting_bytes = figure_in(table, "archiveWaitingBytes"),
                              .backup_age_ms = figure_in(table, "archiveBackupAgeMs"),
                              .requests = figure_in(table, "archiveRequests"),
                              .request_failures = figure_in(table, "archiveRequestFailures"),
                              .cache_hits = figure_in(table, "archiveCacheHits"),
                              .cache_misses = figure_in(table, "archiveCacheMisses"),
                              .has_losses = figure_in(table, "archiveLosses") > 0,
                              .has_second_writer = json_get_str(table, "archiveSecondWriter").len > 0,
                              .failed_ms = figure_in(table, "archiveErrorTime"),
                              .damaged_ms = figure_in(table, "archiveDamageTime")};
    (void)str_copy(json_get_str(table, "archiveLargestTopics"), n->archive.largest_topics,
                   sizeof n->archive.largest_topics);
    (void)str_copy(json_get_str(table, FIELD_CLUSTER_ID), n->cluster_id, sizeof n->cluster_id);
    struct str version = json_get_str(table, "ledgermqVersion");
    (void)str_copy(version.len > 0 ? version : json_get_str(table, "brokerVersionDesc"), n->version,
                   sizeof n->version);
}

static const char *parse_for(void (*hear)(struct node *, const struct json *), struct node *n,
                             const struct remoting_cmd *answer)
{
    struct json_doc *doc;
    struct err err;
    if (answer->code != RC_SUCCESS || json_parse(answer->body, NODES_MAX, &doc, &err) != 0)
        return "malformed";
    hear(n, json_root(doc));
    json_free(doc);
    return NULL;
}

/* ---- questions ---- */

static const char *on_runtime(void *node, const struct remoting_cmd *answer)
{
    return parse_for(hear_runtime, node, answer);
}

static void ask_runtime(struct node *n)
{
    struct remoting_out q;
    remoting_request(&q, REMOTING_JSON, GET_BROKER_RUNTIME_INFO, 0, false);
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
    struct remoting_out q;
    remoting_request(&q, REMOTING_JSON, RAFT_STATUS, 0, false);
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
    if (n)
        poll_release(&n->poll);
    free(n);
}
