/* drain.c - verbs that relay a backlog into a wider topic, and show how far that is (docs/operate/consumer-lag.md). */
#include "admin/drain.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/absent.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/cli/unknown_names.h"

#define QUEUES_DEFAULT 64

/* ---- tables ---- */

static void report_drains(struct admin *a, const struct drain_views *views)
{
    static const struct column columns[] = {{"#Broker Name", "brokerName", -16},
                                            {"#Source", "source", -16},
                                            {"#Target", "target", -16},
                                            {"#Group", "group", -16},
                                            {NULL, "readers", 0},
                                            {"#Phase", "phase", -10},
                                            {NULL, "trouble", 0},
                                            {"#Copied", "copied", 10},
                                            {"#Left", "left", 10},
                                            {"#Unread", "unread", 10},
                                            {"#Rate", "rate", 8},
                                            {NULL, "keyless", 0},
                                            {NULL, "expired", 0},
                                            {0}};
    report_table(a, "relays", columns);
    for (uint32_t i = 0; i < views->count; i++) {
        const struct drain_view *v = &views->at[i];
        const char *texts[] = {v->broker, v->source, v->target, v->group, v->readers, v->phase, v->trouble};
        const int64_t numbers[] = {v->copied, v->left, v->unread, v->rate, v->keyless, v->expired};
        for (size_t n = 0; n < sizeof texts / sizeof texts[0]; n++)
            report_text(a, texts[n]);
        for (size_t n = 0; n < sizeof numbers / sizeof numbers[0]; n++)
            report_i64(a, numbers[n]);
    }
}

static void report_queues(struct admin *a, const struct drain_views *views)
{
    static const struct column columns[] = {{"#Broker Name", "brokerName", -16},
                                            {"#Target", "target", -16},
                                            {"#QID", "queueId", -5},
                                            {"#Switched At", "switched", 12},
                                            {"#Next", "next", 12},
                                            {"#End", "end", 12},
                                            {0}};
    report_note(a, "\n");
    report_table(a, "queues", columns);
    for (uint32_t i = 0; i < views->count; i++) {
        const struct drain_view *v = &views->at[i];
        for (uint32_t id = 0; id < v->queue_count; id++) {
            report_text(a, v->broker);
            report_text(a, v->target);
            report_i64(a, id);
            report_i64(a, v->queues[id].switched);
            report_i64(a, v->queues[id].next);
            report_i64(a, v->queues[id].end);
        }
    }
}

static void warn(struct admin *a, const struct drain_view *v)
{
    if (v->trouble[0])
        report_note(a, "%s on %s stands still: %s\n", v->target, v->broker, v->trouble);
    if (v->keyless > 0)
        report_note(a, "%s on %s: %" PRId64 " messages had no key and were not spread, see --key\n",
                    v->target, v->broker, v->keyless);
    if (v->expired > 0)
        report_note(a, "%s on %s: %" PRId64 " messages had expired before they were copied\n", v->target,
                    v->broker, v->expired);
    if (strcmp(v->phase, "folding") == 0 && v->unread > 0)
        report_note(a, "%s on %s waits until group %s has consumed it\n", v->target, v->broker, v->readers);
}

static void report_views(struct admin *a, const struct drain_views *views, bool with_queues)
{
    report_drains(a, views);
    if (with_queues)
        report_queues(a, views);
    for (uint32_t i = 0; i < views->count; i++)
        warn(a, &views->at[i]);
}

/* ---- relayTopic ---- */

static int read_order(const struct admin *a, struct drain_order *o, struct err *err)
{
    *o = (struct drain_order){.target = admin_value(a, 't'),
                              .dry_run = a->dry_run,
                              .source = admin_value(a, 's'),
                              .group = admin_value(a, 'g'),
                              .readers = admin_value(a, 'e'),
                              .key = admin_value(a, 'k'),
                              .paused = admin_has(a, 'P')};
    if ((o->source || o->paused) + admin_has(a, 'R') + admin_has(a, 'F') + admin_has(a, 'C') != 1)
        return err_set(err, ERR_INVALID,
                       "give -s to start, or one of --pause, --resume, --fold and --cancel");
    if (!o->source && (o->group || o->readers || o->key || admin_has(a, 'q')))
        return err_set(err, ERR_INVALID, "-q, -g, -e and -k belong to -s, and cannot be changed later");
    o->action = o->source           ? "start"
                : o->paused         ? "pause"
                : admin_has(a, 'R') ? "resume"
                : admin_has(a, 'F') ? "fold"
                                    : "cancel";
    int rc = admin_number(a, 'q', QUEUES_DEFAULT, 1, ROUTE_QUEUES_MAX, &o->queues, err);
    return rc != 0 ? rc : admin_number(a, 'r', -1, 0, UINT32_MAX, &o->rate, err);
}

static void report_change(struct admin *a, const struct drain_order *o, const struct drain_views *views)
{
    report_views(a, views, true);
    if (o->source && !o->paused && views->count > 0 && views->at[0].clients > 0)
        report_note(
            a,
            "Group %s is online: what it has pulled and not committed is consumed twice. A start with "
            "--pause avoids that.\n",
            views->at[0].group);
    if (o->dry_run)
        report_note(a, "Dry run: nothing was changed.\n");
}

static int relay_topic(struct admin *a, struct err *err)
{
    struct drain_order o;
    struct route *brokers = NULL;
    struct drain_views views = {0};
    int rc = read_order(a, &o, err);
    const char *topic = o.source ? o.source : o.target;
    rc = rc != 0 ? rc : site_route(a->site, topic, &brokers, err);
    rc = rc != 0 ? rc : drain_change(a->site, brokers, &o, &views, err);
    if (rc == 0)
        report_change(a, &o, &views);
    if (rc == 0 && absent_check(a->site, NULL, topic, err) != 0)
        rc = err_set(err, ERR_IO, "incomplete, %s; repeat the command when it is back", err->text);
    drain_views_release(&views);
    free(brokers);
    return rc;
}

/* clang-format off */
#define RELAY_OPTIONS \
    {'s', "source", OPT_VALUE, "start: the topic with the backlog"}, \
    {'t', "target", OPT_REQUIRED, "the wider topic, which the start makes"}, \
    {'q', "queues", OPT_VALUE, "of the target, on each broker (64)"}, \
    {'g', "group", OPT_VALUE, "from this group's offsets on; it gets no more of the source (from the beginning)"}, \
    {'e', "readers", OPT_VALUE, "the group that consumes the target (that of -g)"}, \
    {'k', "key", OPT_VALUE, "the property that keeps messages together, or none (sharding key, else KEYS)"}, \
    {'r', "rate", OPT_VALUE, "with -s or --resume: messages a second on each broker (0: no limit)"}, \
    {'P', "pause", OPT_FLAG, "stop copying; with -s: do not begin yet"}, \
    {'R', "resume", OPT_FLAG, "go on"}, \
    {'F', "fold", OPT_FLAG, "stop; once the target is consumed, the group resumes after the copied messages"}, \
    {'C', "cancel", OPT_FLAG, "stop; the group resumes at the point of switch at once"}
/* clang-format on */

static const struct admin_verb relay_topic_verb = {
    "relayTopic",
    "Copy a backlog into a wider topic, with keys in order; pause that, or fold it back",
    relay_topic,
    VERB_CHANGES | VERB_PLANS | VERB_NAMESRV,
    {RELAY_OPTIONS}};

static const struct admin_verb drain_verb = {"drain",
                                             "The same as relayTopic",
                                             relay_topic,
                                             VERB_CHANGES | VERB_PLANS | VERB_NAMESRV,
                                             {RELAY_OPTIONS}};

/* ---- relayStatus ---- */

static int relay_status(struct admin *a, struct err *err)
{
    struct route *brokers;
    int rc = admin_cluster_named(a, NULL, &brokers, err);
    if (rc != 0)
        return rc;
    struct drain_views views = {0};
    rc = drain_list(a->site, brokers, admin_value(a, 't'), &views, err);
    if (rc == 0 && views.count == 0)
        unknown_names_note(a);
    if (rc == 0 || views.count > 0)
        report_views(a, &views, admin_has(a, 't'));
    drain_views_release(&views);
    free(brokers);
    return rc;
}

static const struct admin_verb relay_status_verb = {
    "relayStatus",
    "Show the progress of relays into wider topics",
    relay_status,
    VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
    {{'t', "topic", OPT_VALUE, "only from or into this topic, with each queue's point of switch"}}};

const struct admin_subject drain_verbs = {"Relaying a backlog",
                                          {&relay_topic_verb, &drain_verb, &relay_status_verb}};
