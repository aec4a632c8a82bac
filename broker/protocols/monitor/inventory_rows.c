/*
 * inventory_rows.c - see inventory_rows.h. Names, units and labels of `rocketmq_` are those of RocketMQ 5's
 * BrokerMetricsManager. Names of topics and groups have no character that a label would have to escape (names.h).
 *
 * The rank of a row is the number of messages that it is about: those of the last hour, and those that wait.
 */
#include "broker/protocols/monitor/inventory_rows.h"

#include <ctype.h>
#include <stdio.h>

#include "broker/messaging/stats/flows.h"
#include "broker/pipeline/creation/create.h"
#include "broker/state/archive/archive.h"
#include "common/protocol/codes.h"
#include "common/protocol/release.h"

#define URGENT             (UINT64_C(1) << 62) /* above any number of messages: an alert depends on the row */
#define DEAD_LETTER_NEW_MS 3600000u
#define CLIENT_LABELS_MAX  128u

#define GAUGE(n, h)   {.name = (n), .help = (h), .kind = METRIC_GAUGE}
#define COUNTER(n, h) {.name = (n), .help = (h), .kind = METRIC_COUNTER}
#define TOPIC_LABELS  "topic=\"%s\",message_type=\"%s\",is_system=\"%s\""
#define READER_LABELS "topic=\"%s\",consumer_group=\"%s\""

static const char *word(bool fact)
{
    return fact ? "true" : "false";
}

static uint64_t age_ms(const struct sheet *s, uint64_t since_ms)
{
    return since_ms > 0 && since_ms < s->now_ms ? s->now_ms - since_ms : 0;
}

static uint64_t last_hour(const struct sheet *s, const struct topic *t, struct str group)
{
    return flows_read(s->flows, t->uid, group, METER_HOUR).sum.messages;
}

static bool is_system_group(const char *group)
{
    return str_starts(str_of(group), "CID_RMQ_SYS_");
}

/* ---- topics ---- */

/* As the topic was declared. RocketMQ looks at each message. */
static const char *message_type(const struct topic *t)
{
    static const char *const labels[TOPIC_TYPES] = {
        [TYPE_FIFO] = "fifo", [TYPE_DELAY] = "delay", [TYPE_TRANSACTION] = "transaction"};
    const char *label = labels[topic_type_of(str_of(t->name), false, t->order, str_of(t->attributes))];
    return label ? label : "normal";
}

static void offer_topic(const struct sheet *s, const struct family *families, const struct topic *t,
                        uint64_t rank, const uint64_t *values)
{
    if (series_turns_down(s->series, families, rank))
        return;
    series_offer(s->series, families, rank, values, TOPIC_LABELS, t->name, message_type(t),
                 word(front_is_system_topic(s->f, str_of(t->name))));
}

static void offer_intake(const struct sheet *s, const struct topic *t, const struct flow_total *in)
{
    static const struct family families[] = {
        COUNTER("rocketmq_messages_in_total", "messages that have come into the topic"),
        COUNTER("rocketmq_throughput_in_total", "bytes that have come into the topic"),
        {0},
    };
    offer_topic(s, families, t, last_hour(s, t, FLOWS_IN), (uint64_t[]){in->messages, in->bytes});
}

static void offer_sizes(const struct sheet *s, const struct topic *t, const struct flow_total *in)
{
    static const struct family families[] = {
        {"rocketmq_message_size", "bytes of a message, as stored", METRIC_HIST, traffic_sizes, TRAFFIC_SIZES},
        {0},
    };
    uint64_t values[] = {[TRAFFIC_SIZES] = in->messages, in->bytes};
    for (uint32_t i = 0; i < TRAFFIC_SIZES; i++)
        values[i] = in->messages - in->larger[i];
    offer_topic(s, families, t, last_hour(s, t, FLOWS_IN), values);
}

static void offer_content(const struct sheet *s, const struct topic *t, const struct topic_sums *sums)
{
    static const struct family families[] = {
        GAUGE("ledgermq_topic_messages", "messages that are kept"),
        GAUGE("ledgermq_topic_end_offset", "sum of the queues' end offsets: messages ever stored"),
        {0},
    };
    offer_topic(s, families, t, last_hour(s, t, FLOWS_IN) + (sums->kept > 0),
                (uint64_t[]){sums->kept, sums->end});
}

static void offer_archived(const struct sheet *s, const struct topic *t)
{
    static const struct family families[] = {
        GAUGE("ledgermq_topic_archived_bytes", "bytes of the topic's messages in the archive"),
        {0},
    };
    const struct archived_topic *archived = state_archived_topic(t);
    if (archived)
        offer_topic(s, families, t, last_hour(s, t, FLOWS_IN) + 1, &archived->bytes);
}

/* A counter that begins at 1 shows no increase, so the alert for a group's first dead letter needs its age. */
static void offer_dead_letters(const struct sheet *s, const char *group, const struct topic_sums *sums)
{
    static const struct family count[] = {
        COUNTER("rocketmq_send_to_dlq_messages_total", "messages ever put among the group's dead letters"),
        {0},
    };
    static const struct family age[] = {
        GAUGE("ledgermq_dead_letter_age_seconds", "age of the group's newest dead letter"),
        {0},
    };
    static const struct family waiting[] = {
        GAUGE("ledgermq_dead_letters_waiting", "dead letters that are neither resent nor discarded"),
        {0},
    };
    series_offer(s->series, waiting, sums->waiting, &sums->waiting, "consumer_group=\"%s\"", group);
    uint64_t ms = age_ms(s, sums->newest_ms), rank = sums->kept > 0 && ms < DEAD_LETTER_NEW_MS ? URGENT : 0;
    series_offer(s->series, count, rank, &sums->end, "consumer_group=\"%s\",is_system=\"%s\"", group,
                 word(is_system_group(group)));
    if (sums->kept > 0)
        series_offer(s->series, age, rank, (uint64_t[]){ms / 1000}, "consumer_group=\"%s\"", group);
}

bool inventory_needs_sums(const struct sheet *s, const struct topic *t)
{
    return s->page != INVENTORY_MAIN || str_starts(str_of(t->name), DLQ_PREFIX);
}

void inventory_rows_of_topic(const struct sheet *s, const struct topic *t, const struct topic_sums *sums)
{
    /* Delayed and half messages wait in such topics. They count once, when they reach their own. */
    if (front_is_unsendable_topic(s->f, str_of(t->name)))
        return;
    const struct flow_total *in = flows_total(s->flows, t->uid, FLOWS_IN);
    if (s->page == INVENTORY_MAIN) {
        if (in)
            offer_intake(s, t, in);
        if (str_starts(str_of(t->name), DLQ_PREFIX))
            offer_dead_letters(s, t->name + strlen(DLQ_PREFIX), sums);
    } else if (s->page == INVENTORY_TOPICS) {
        if (in)
            offer_sizes(s, t, in);
        offer_content(s, t, sums);
        offer_archived(s, t);
    }
}

/* ---- readers ---- */

struct reader {
    const struct sheet *sheet;
    const struct topic *topic;
    const char *group;
    bool is_retry;
    uint64_t rank;
};

static void offer_reader(const struct reader *r, const struct family *families, const uint64_t *values)
{
    if (series_turns_down(r->sheet->series, families, r->rank))
        return;
    bool is_system = front_is_system_topic(r->sheet->f, str_of(r->topic->name)) || is_system_group(r->group);
    series_offer(r->sheet->series, families, r->rank, values,
                 READER_LABELS ",is_retry=\"%s\",is_system=\"%s\"", r->topic->name, r->group,
                 word(r->is_retry), word(is_system));
}

static void offer_output(const struct reader *r)
{
    static const struct family families[] = {
        COUNTER("rocketmq_messages_out_total", "messages given to the group"),
        COUNTER("rocketmq_throughput_out_total", "bytes given to the group"),
        {0},
    };
    const struct flow_total *out = flows_total(r->sheet->flows, r->topic->uid, str_of(r->group));
    if (out)
        offer_reader(r, families, (uint64_t[]){out->messages, out->bytes});
}

/* RocketMQ's sources and manual name the times without their unit, and its exporter appends it. Boards use both. */
static void offer_lag(const struct reader *r, const struct reader_sums *sums)
{
    static const struct family families[] = {
        GAUGE("rocketmq_consumer_lag_messages", "messages behind the committed offsets"),
        GAUGE("rocketmq_consumer_inflight_messages", "the part of the lag that clients have been given"),
        GAUGE("rocketmq_consumer_ready_messages", "the part of the lag that no client has been given"),
        GAUGE("rocketmq_consumer_lag_latency", "age of the oldest unconsumed message, ms"),
        GAUGE("rocketmq_consumer_lag_latency_milliseconds", "age of the oldest unconsumed message"),
        GAUGE("rocketmq_consumer_queueing_latency", "age of the oldest ready message, ms"),
        GAUGE("rocketmq_consumer_queueing_latency_milliseconds", "age of the oldest ready message"),
        {0},
    };
    const struct diagnosis *d = &sums->diagnosis;
    uint64_t lag_ms = age_ms(r->sheet, d->oldest_ms), ready_ms = age_ms(r->sheet, sums->ready_ms);
    offer_reader(
        r, families,
        (uint64_t[]){d->lag, d->in_flight, d->lag - d->in_flight, lag_ms, lag_ms, ready_ms, ready_ms});
}

static void offer_attempts(const struct reader *r, const struct diagnosis *d)
{
    static const struct family families[] = {
        GAUGE("ledgermq_group_retried_messages",
              "open messages of a POP group that were delivered more than once"),
        GAUGE("ledgermq_group_max_attempt", "the most deliveries of an open message of a POP group"),
        {0},
    };
    offer_reader(r, families, (uint64_t[]){d->retried, d->max_attempt});
}

static void offer_state(const struct reader *r, enum lag_state state)
{
    static const struct family families[] = {
        GAUGE("ledgermq_group_state",
              "1 for the state that the group is in on the topic, as the console has it"),
        {0},
    };
    series_offer(r->sheet->series, families, state >= LAG_TOO_SLOW ? URGENT + state : r->rank,
                 (uint64_t[]){1}, READER_LABELS ",state=\"%s\"", r->topic->name, r->group,
                 lag_state_name(state));
}

void inventory_rows_of_reader(const struct sheet *s, const struct topic *t, const char *group,
                              const struct reader_sums *sums)
{
    static const struct family offset[] = {
        GAUGE("ledgermq_group_offset", "the committed offsets of all queues together"),
        {0},
    };
    const struct diagnosis *d = &sums->diagnosis;
    const struct client_group *online = clients_group(s->f->clients, CLIENT_CONSUMER, str_of(group));
    struct reader r = {s, t, group, str_starts(str_of(t->name), RETRY_PREFIX),
                       d->lag + last_hour(s, t, str_of(group))};
    enum lag_state state = diagnosis_verdict(d, online && !r.is_retry && clients_differ(online)).state;
    bool in_use = d->lag > 0 || state != LAG_FINE || (online && !r.is_retry);
    if (s->page == INVENTORY_MAIN)
        offer_output(&r);
    if (s->page == INVENTORY_TOPICS)
        offer_reader(&r, offset, &sums->offset);
    /* Members that broadcast keep their offsets to themselves. */
    if (s->page != (in_use ? INVENTORY_MAIN : INVENTORY_TOPICS) || (online && online->model.broadcasting))
        return;
    if (d->committed > 0) /* else the lag is unknown, and that is not 0 */
        offer_lag(&r, sums);
    if (d->pop)
        offer_attempts(&r, d);
    offer_state(&r, state);
}

/* ---- clients ---- */

static const char *client_labels(const struct client_sum *sum, char labels[CLIENT_LABELS_MAX])
{
    char version[RELEASE_NAME_SIZE];
    snprintf(labels, CLIENT_LABELS_MAX, "language=\"%s\",version=\"%s\",protocol_type=\"%s\"", sum->language,
             sum->grpc ? "unknown" : release_name(sum->version, version), sum->grpc ? "grpc" : "remoting");
    for (char *at = labels; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    return labels;
}

void inventory_rows_of_consumers(const struct sheet *s, const struct client_group *g,
                                 const struct client_sums *sums)
{
    static const struct family families[] = {
        GAUGE("rocketmq_consumer_connections", "members of the consumer group"),
        {0},
    };
    const char *mode = strcmp(g->model.consume_type, "CONSUME_ACTIVELY") == 0 ? "pull" : "push";
    if (strcmp(g->model.consume_type, "CONSUME_POP") == 0)
        mode = "pop";
    char labels[CLIENT_LABELS_MAX];
    for (const struct client_sum *sum = sums->kinds; sum < sums->kinds + sums->count; sum++)
        series_offer(s->series, families, sum->members, &sum->members,
                     "consumer_group=\"%s\",consume_mode=\"%s\",is_system=\"%s\",%s", g->name, mode,
                     word(is_system_group(g->name)), client_labels(sum, labels));
}

void inventory_rows_of_producers(const struct sheet *s, const struct client_sums *sums)
{
    static const struct family families[] = {
        GAUGE("rocketmq_producer_connections", "members of producer groups that are connected to the leader"),
        {0},
    };
    char labels[CLIENT_LABELS_MAX];
    for (const struct client_sum *sum = sums->kinds; sum < sums->kinds + sums->count; sum++)
        series_offer(s->series, families, URGENT - 1, &sum->members, "%s", client_labels(sum, labels));
}

/* ---- queues ---- */

void inventory_row_of_queue(const struct sheet *s, const struct topic *t, uint32_t queue_id, uint64_t min,
                            uint64_t max)
{
    static const struct family families[] = {
        GAUGE("ledgermq_queue_begin_offset", "offset of the oldest retained message"),
        GAUGE("ledgermq_queue_end_offset", "offset of the next message"),
        {0},
    };
    if (s->page == INVENTORY_QUEUES)
        series_offer(s->series, families, max > min, (uint64_t[]){min, max}, "topic=\"%s\",queue=\"%u\"",
                     t->name, queue_id);
}

void inventory_row_of_place(const struct sheet *s, const struct topic *t, const char *group,
                            const struct place *p)
{
    static const struct family families[] = {
        GAUGE("ledgermq_queue_group_offset", "the committed offset"),
        GAUGE("ledgermq_queue_lag_messages", "messages behind the committed offset"),
        GAUGE("ledgermq_queue_inflight_messages", "the part of the lag that a client has been given"),
        GAUGE("ledgermq_queue_lag_seconds", "age of the oldest unconsumed message"),
        {0},
    };
    uint64_t values[] = {p->offset, place_lag(p), p->in_flight, age_ms(s, p->oldest_ms) / 1000};
    if (s->page == INVENTORY_QUEUES)
        series_offer(s->series, families, place_lag(p) + 1, values, READER_LABELS ",queue=\"%u\"", t->name,
                     group, (uint32_t)p->queue_id);
}
