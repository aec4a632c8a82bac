/*
 * handle_broker.c - figures (28) and settings (26) of this broker, and an operator's wish to forget old messages now
 * (306, 316, 329). Follows RocketMQ's AdminBrokerProcessor.
 */
#include <arpa/inet.h>
#include <unistd.h>

#include "broker/cluster/catalogue/cluster.h"
#include "broker/cluster/catalogue/difference_counter.h"
#include "broker/cluster/catalogue/member_status.h"
#include "broker/messaging/stats/rate.h"
#include "broker/pipeline/clients/address_clients.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/config/exposed.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/replica/nameservers.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/catalogue/names.h"
#include "broker/state/tables/given_up.h"
#include "broker/storage/retention/disk_space.h"
#include "broker/storage/retention/retention.h"
#include "common/base/clock.h"
#include "common/diagnostics.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"
#include "common/vitals.h"
#include "dledger/core/epoch.h"

#define ABSENT_TOPICS_BYTES (256u << 10) /* The list of kv_absent_topics ends at this size. */

/* ---- 28: a table of texts ---- */

/* Means over 10 s, 1 min and 10 min. */
static void kv_rates(struct jw *w, const char *key, const struct front_rate *rate)
{
    char text[96];
    snprintf(text, sizeof text, "%.2f %.2f %.2f", front_rate_of(rate, 10), front_rate_of(rate, 60),
             front_rate_of(rate, 600));
    jw_put_cstr(w, key, text);
}

static void kv_runtime(struct jw *w, uint64_t ms)
{
    char text[128];
    uint64_t s = ms / 1000;
    snprintf(text, sizeof text, "[ %llu days, %llu hours, %llu minutes, %llu seconds ]",
             (unsigned long long)(s / 86400), (unsigned long long)(s / 3600 % 24),
             (unsigned long long)(s / 60 % 60), (unsigned long long)(s % 60));
    jw_put_cstr(w, "runtime", text);
}

/* "1.5 GiB", as RocketMQ writes sizes. */
static const char *size_text(uint64_t bytes, char text[32])
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    size_t unit = 0;
    double value = (double)bytes / 1024;
    for (; value >= 1024; unit++)
        value /= 1024;
    if (bytes < 1024)
        snprintf(text, 32, "%u B", (unsigned)bytes);
    else
        snprintf(text, 32, "%.1f %s", value, units[unit]);
    return text;
}

static void kv_disk(const struct front *f, struct jw *w)
{
    struct dl_space space;
    char text[32];
    dl_store_space(f->store, &space);
    uint64_t all = space.used + space.available;
    snprintf(text, sizeof text, "%.4f", all ? (double)space.used / (double)all : 0.0);
    jw_put_cstr(w, "commitLogDiskRatio", text);
    jw_put_cstr(w, "consumeQueueDiskRatio", text);
    char capacity[96], available[32];
    snprintf(capacity, sizeof capacity, "Total : %s, Free : %s.", size_text(all, text),
             size_text(space.available, available));
    jw_put_cstr(w, "commitLogDirCapacity", capacity);
}

static void kv_fraction(struct jw *w, const char *key, double value)
{
    char text[32];
    snprintf(text, sizeof text, "%.2f", value);
    jw_put_cstr(w, key, text);
}

/* Since the start. The times are in ms, and are upper bounds of the histogram's buckets. */
static void kv_sends(const struct front *f, struct jw *w)
{
    uint64_t sends = metric_get(&f->counters->sends), bytes = metric_get(&f->counters->send_bytes);
    struct metric_hist *latency = &f->counters->send_latency;
    jw_put_u64_text(w, "msgPutTotalTodayNow", sends);
    jw_put_u64_text(w, "putMessageTimesTotal", sends);
    jw_put_u64_text(w, "putMessageSizeTotal", bytes);
    kv_fraction(w, "putMessageAverageSize", sends ? (double)bytes / (double)sends : 0.0);
    kv_fraction(w, "putLatency99", (double)metric_hist_quantile(latency, 0.99) / 1000);
    kv_fraction(w, "putLatency999", (double)metric_hist_quantile(latency, 0.999) / 1000);
    jw_put_u64_text(w, "putMessageEntireTimeMax", metric_hist_quantile(latency, 1.0) / 1000);
    jw_put_cstr(w, "putMessageDistributeTime", "null"); /* RocketMQ's word for "not measured" */
}

/* For each delay level that has been used: how many of its messages were delivered, and how many it has had. */
static void kv_delay_levels(const struct front *f, struct jw *w)
{
    for (uint32_t level = 1; level <= PARKING_LEVELS_MAX; level++) {
        uint64_t delivered = front_delay_offset(f, level), all = delivered + state_waiting(f->state, level);
        char key[48], text[48];
        snprintf(key, sizeof key, "scheduleMessageOffset_%u", level);
        snprintf(text, sizeof text, "%llu,%llu", (unsigned long long)delivered, (unsigned long long)all);
        if (all > 0)
            jw_put_cstr(w, key, text);
    }
}

static void kv_security(struct jw *w, const struct report_handlers *handlers)
{
    vitals_put_tls(w);
    jw_put_cstr(w, "auditFailing", audit_is_failing(handlers->audit) ? "true" : "false");
}

/* Writes "group,topic;" for each subscription to a topic that this broker group lacks, as far as they fit. */
static void kv_absent_topics(struct jw *w, const struct front *f)
{
    struct bld text = bld_of(FRONT_BODY_MAX);
    struct walk groups, subscriptions;
    clients_walk_groups(f->clients, CLIENT_CONSUMER, &groups);
    for (const struct client_group *g;
         buf_str(text.b).len < ABSENT_TOPICS_BYTES && (g = walk_next(&groups));) {
        clients_walk_subscriptions(f->clients, g, &subscriptions);
        for (const struct subscription *s;
             buf_str(text.b).len < ABSENT_TOPICS_BYTES && (s = walk_next(&subscriptions));) {
            struct str topic = str_of(s->topic);
            if (!str_starts(topic, RETRY_PREFIX) && !str_starts(topic, DLQ_PREFIX) &&
                !str_starts(topic, LIGHT_PREFIX) && !state_topic(f->state, topic))
                bld_fmt(&text, "%s,%s;", g->name, s->topic);
        }
        walk_end(&subscriptions);
    }
    walk_end(&groups);
    jw_put_str(w, VITALS_ABSENT_TOPICS, text.b ? buf_str(text.b) : STR(""));
    bld_drop(&text);
}

static void add_address(void *text, const char *address)
{
    bld_fmt(text, "%s;", address);
}

static void kv_silent_nameservers(struct jw *w, const struct front *f)
{
    struct bld text = bld_of(FRONT_BODY_MAX);
    nameservers_visit_silent(f->nameservers, add_address, &text);
    jw_put_str(w, VITALS_SILENT_NAMESERVERS, text.b ? buf_str(text.b) : STR(""));
    bld_drop(&text);
}

static void add_if_not_current(void *text, const struct member_status *s)
{
    struct str state = str_of(s->state);
    if (member_name_ok(str_of(s->name)) &&
        (str_is(state, MEMBER_STATE_ABSENT) || str_is(state, MEMBER_STATE_BEHIND) ||
         str_is(state, MEMBER_STATE_REFUSING)))
        bld_fmt(text, "%s;", s->name);
}

static void add_if_stranger(void *text, const struct member_status *s)
{
    if (member_name_ok(str_of(s->name)) && strcmp(s->state, MEMBER_STATE_STRANGER) == 0)
        bld_fmt(text, "%s;", s->name);
}

static void kv_members(struct jw *w, const struct report_handlers *handlers, const char *key,
                       void (*add)(void *text, const struct member_status *s))
{
    struct bld text = bld_of(FRONT_BODY_MAX);
    member_status_visit(handlers->f, handlers->cluster, add, &text);
    jw_put_str(w, key, text.b ? buf_str(text.b) : STR(""));
    bld_drop(&text);
}

static void kv_catalogue(struct jw *w, const struct report_handlers *handlers)
{
    kv_members(w, handlers, "membersNotCurrent", add_if_not_current);
    kv_members(w, handlers, KEY_STRANGERS, add_if_stranger);
    const struct difference_counts *counts =
        difference_counter_read(cluster_difference_counter(handlers->cluster));
    jw_put_u64_text(w, "catalogueDifferences", counts->named_count + counts->accounts + counts->others);
}

static void kv_vitals(struct jw *w, const struct report_handlers *handlers)
{
    const struct front *f = handlers->f;
    const char *why = "";
    vitals_put_process(w, (uint64_t)f->settings->conns_max);
    jw_put_u64_text(w, "diskSpaceCleanForciblyRatio", (uint64_t)f->settings->disk_force_percent);
    jw_put_cstr(w, "diskFull", disk_space_is_short(handlers->disk_space, &why) ? why : "");
    kv_silent_nameservers(w, f);
    if (gate_role(f->gate)->serving)
        kv_absent_topics(w, f);
}

/* RocketMQ's tools fail without these keys. What they count does not exist here, or is not measured. */
static const char *const zero_keys[] = {
    "sendThreadPoolQueueSize",
    "pullThreadPoolQueueSize",
    "sendThreadPoolQueueHeadWaitTimeMills",
    "pullThreadPoolQueueHeadWaitTimeMills",
    "pageCacheLockTimeMills",
    "timerReadBehind",
    "timerOffsetBehind",
    "timerCongestNum",
    "dispatchBehindBytes",
    "remainTransientStoreBufferNumbs",
    "sendThreadPoolQueueCapacity",
    "pullThreadPoolQueueCapacity",
    "queryThreadPoolQueueCapacity",
    "queryThreadPoolQueueSize",
    "queryThreadPoolQueueHeadWaitTimeMills",
    "dispatchMaxBuffer",
    "getMessageEntireTimeMax",
    "startAcceptSendRequestTimeStamp",
};
static const char *const zero_rate_keys[] = {"timerEnqueueTps", "timerDequeueTps"};

static void write_rates(const struct report_handlers *handlers, struct jw *w)
{
    kv_rates(w, "putTps", &handlers->rates->put);
    kv_rates(w, "getTransferedTps", &handlers->rates->get); /* 4.9 spells it so */
    kv_rates(w, "getTransferredTps", &handlers->rates->get);
    kv_rates(w, "getTotalTps", &handlers->rates->pulls);
    kv_rates(w, "getFoundTps", &handlers->rates->pulls);
    jw_put_u64_text(w, "msgPutTotalYesterdayMorning", handlers->rates->put.yesterday);
    jw_put_u64_text(w, "msgPutTotalTodayMorning", handlers->rates->put.today);
    jw_put_u64_text(w, "msgGetTotalYesterdayMorning", handlers->rates->get.yesterday);
    jw_put_u64_text(w, "msgGetTotalTodayMorning", handlers->rates->get.today);
    jw_put_cstr(w, "remainHowManyDataToFlush", "0 B");
    jw_put_cstr(w, "getMissTps", "0.0 0.0 0.0");
    for (size_t i = 0; i < sizeof zero_keys / sizeof zero_keys[0]; i++)
        jw_put_cstr(w, zero_keys[i], "0");
    for (size_t i = 0; i < sizeof zero_rate_keys / sizeof zero_rate_keys[0]; i++)
        jw_put_cstr(w, zero_rate_keys[i], "0.0");
}

void handle_runtime_info(struct request *req)
{
    const struct report_handlers *handlers = req->user;
    const struct front *f = handlers->f;
    struct dl_store_view log;
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    dl_store_view(f->store, &log);
    jw_object(&w);
    jw_put_object(&w, "table");
    jw_put_cstr(&w, "brokerVersionDesc", "V5_3_3");
    jw_put_u64_text(&w, "groupAddressConnections", address_clients_known(handlers->address_clients));
    jw_put_cstr(&w, "ledgermqVersion", LEDGERMQ_VERSION);
    if (f->settings->dev)
        jw_put_cstr(&w, "development", "true");
    jw_put_cstr(&w, FIELD_CLUSTER_ID, cluster_id_text(identity_id(f)).text);
    jw_put_cstr(&w, "clusterIdSetting",
                cluster_id_text(cluster_id_parse(str_of(f->settings->cluster_id))).text);
    jw_put_u64_text(&w, "brokerVersion", REMOTING_VERSION);
    jw_put_cstr(&w, "brokerActive", gate_role(f->gate)->serving ? "true" : "false");
    for (enum exposure how = 0; how < EXPOSURES; how++)
        jw_put_cstr(&w, exposure_words[how].figure,
                    is_exposed(f->settings, exposed_facts(f), how) ? "true" : "false");
    write_rates(handlers, &w);
    kv_disk(f, &w);
    retention_put_info(handlers->retention, &w);
    f->raise(f, &(struct front_event){EVENT_RUNTIME_INFO, .table = &w});
    jw_put_u64_text(&w, "historyChangedTime", dl_epoch_of(state_place(f->state).term) * 1000);
    jw_put_u64_text(&w, "pullsSentBack", metric_get(&f->counters->readers_sent_back));
    kv_security(&w, handlers);
    bool wants_others = remoting_bool_or(req->cmd, "otherServers", false);
    bool wants_vitals = remoting_bool_or(req->cmd, VITALS_FIELD, false);
    if (wants_vitals)
        kv_vitals(&w, handlers);
    else if (wants_others)
        kv_silent_nameservers(&w, f);
    if (wants_others && gate_role(f->gate)->serving)
        kv_catalogue(&w, handlers);
    if ((wants_vitals || wants_others) && gate_role(f->gate)->serving)
        jw_put_u64_text(&w, "givenUpTransactions", given_up_count(f->state));
    uint64_t earliest_ms = state_earliest_ms(f->state), now_ms = clock_wall_ms();
    jw_put_u64_text(&w, "earliestMessageTimeStamp",
                    earliest_ms > 0 && earliest_ms < now_ms ? earliest_ms : now_ms);
    jw_put_u64_text(&w, "bootTimestamp", f->started_ms);
    kv_runtime(&w, clock_wall_ms() - f->started_ms);
    kv_sends(f, &w);
    kv_delay_levels(f, &w);
    jw_put_u64_text(&w, "msgGetTotalTodayNow", metric_get(&f->counters->pull_messages));
    jw_put_u64_text(&w, "commitLogMinOffset", log.begin_pos);
    jw_put_u64_text(&w, "commitLogMaxOffset", log.end_pos);
    jw_end_object(&w);
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}

/* ---- 26 ---- */

/* Settings that we do not have, with the values that describe this broker. RocketMQ's `mqadmin exportConfigs` ends with
 * a NullPointerException without the first two, and scripts check the others before they use a feature. */
static const char settings_of_rocketmq[] =
    "filterServerNums=0\nuseTLS=false\ntimerWheelEnable=true\nenableLmq=true\n"
    "enableMultiDispatch=true\nmessageIndexEnable=true\nenableControllerMode=false\n";

/* Adds brokerIP2, this machine's own IPv4 address towards the client. In a container, brokerIP1 is often the host's
 * address, where the gRPC port is not published, so mqproxy needs this one. */
static void put_local_address(const union addr *client, struct bld *text)
{
    int fd = client->any.sa_family == AF_INET ? socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    if (fd < 0)
        return;
    union addr local;
    socklen_t len = sizeof local;
    char host[INET_ADDRSTRLEN];
    /* Connecting a UDP socket sends nothing. It only chooses the route. */
    if (connect(fd, &client->any, addr_len(client)) == 0 && getsockname(fd, &local.any, &len) == 0 &&
        inet_ntop(AF_INET, &local.v4.sin_addr, host, sizeof host))
        bld_fmt(text, "brokerIP2=%s\n", host);
    close(fd);
}

static void print_metrics(void *arg, struct bld *out)
{
    const struct front *f = arg;
    f->raise(f, &(struct front_event){EVENT_METRICS, .metrics = out});
}

void handle_get_config(struct request *req)
{
    const struct report_handlers *handlers = req->user;
    const struct front *f = handlers->f;
    if (diagnostics_are_asked(req->cmd)) {
        struct bld body = diagnostics_make(print_metrics, req->context);
        reply_body(&req->reply, &body);
        return;
    }
    bool serving = gate_role(f->gate)->serving;
    struct bld text = bld_of(FRONT_BODY_MAX), version = bld_of(256);
    struct buf *properties = conf_properties(handlers->conf);
    bld_bytes(&text, properties->data, properties->len);
    bld_fmt(&text, "brokerId=%lld\nbrokerRole=%s\n", serving ? 0ll : (long long)f->self,
            serving ? "SYNC_MASTER" : "SLAVE");
    if (f->settings->broker_ip1 && f->settings->grpc_port != 0)
        put_local_address(&req->client, &text);
    bld_bytes(&text, settings_of_rocketmq, sizeof settings_of_rocketmq - 1);
    buf_unref(properties);
    struct jw w = jw_of(&version);
    front_data_version_json(&w, state_topics_version(f->state));
    struct buf *version_text = bld_take(&version);
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_str(&out, "version", (struct str){(const char *)version_text->data, version_text->len});
    reply_out(&req->reply, &out, bld_take(&text));
    buf_unref(version_text);
}

/* ---- 306, 316, 329 ---- */

void handle_clean(struct request *req)
{
    reply_code(&req->reply, RC_SUCCESS,
               "every replica removes the indexes of forgotten messages and deleted topics by itself");
}

void handle_delete_expired(struct request *req)
{
    const struct report_handlers *handlers = req->user;
    retention_now(handlers->retention);
    reply_ok(&req->reply);
}
