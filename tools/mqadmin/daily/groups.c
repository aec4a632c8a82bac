/* groups.c - the actions for consumer groups. A group may have settings, offsets, or both. */
#include "admin/plans/groups.h"

#include <stdlib.h>

#include "admin/plans/definitions.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cli/connection.h"
#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/daily/names.h"
#include "tools/mqadmin/daily/objects.h"
#include "tools/mqadmin/topics/backlog.h"
#include "tools/mqadmin/topics/offsets.h"
#include "tools/mqadmin/topics/survey.h"

#define GROUP_OPTIONS {'g', "group", OPT_NAME, "consumer group"}, ONE_CLUSTER_OPTION
#define SETTING_OPTIONS                                                                        \
    {'r', "retries", OPT_VALUE, "retries before a message is dead, unless the consumer says"}, \
        {'d', "retryDelays", OPT_VALUE,                                                        \
         "for gRPC push and shared consumers: 5s, 1s..10m (doubling) or default"},             \
        {'e', "enabled", OPT_BOOLEAN, "false: it gets no messages"},                           \
        {'o', "orderly", OPT_BOOLEAN, "true: it consumes in order"},                           \
        {'B', "broadcast", OPT_BOOLEAN, "false: it may not consume by broadcast"}

/* ---- list ---- */

static void report_group(struct admin *a, const char *name, const struct totals_row *row)
{
    if (!definitions_is_users_group(str_of(name)))
        return;
    report_text(a, name);
    report_i64(a, row ? (int64_t)row->members : 0);
    /* A lag of 0 would say that a group without offsets has caught up. */
    report_known(a, row && !row->broadcasting && (row->lag > 0 || row->never_committed == 0),
                 row ? (int64_t)row->lag : 0);
}

/* Both lists are sorted. */
static void report_groups(struct admin *a, const struct share_names *defined, const struct totals *active)
{
    static const struct column columns[] = {
        {"#Group", "group", -40}, {"#Members", "members", -8}, {"#Lag", "lag", 0}, {0}};
    report_table(a, NULL, columns);
    for (uint32_t i = 0, k = 0; i < defined->count || k < active->count;) {
        int order = i >= defined->count  ? 1
                    : k >= active->count ? -1
                                         : strcmp(defined->at[i], active->rows[k].group);
        if (order < 0)
            report_group(a, defined->at[i], NULL);
        else
            report_group(a, active->rows[k].group, &active->rows[k]);
        i += order <= 0;
        k += order >= 0;
    }
}

static int list_groups(struct admin *a, struct err *err)
{
    struct share_names defined = {0};
    struct totals active = {0};
    int rc = names_of_groups(a, admin_value(a, 'c'), &defined, err);
    rc = rc != 0 ? rc : survey_cluster(a, admin_value(a, 'c'), &active, err);
    totals_by_group(&active);
    if (rc == 0)
        report_groups(a, &defined, &active);
    totals_release(&active);
    share_names_clear(&defined);
    return rc;
}

static const struct admin_verb list_verb = {"groupList",
                                            "List consumer groups with their members and lag",
                                            list_groups,
                                            OBJECT_READS | VERB_OF_CLUSTER,
                                            {ONE_CLUSTER_OPTION}};

/* ---- describe ---- */

static void report_settings(struct admin *a, const struct plan *p)
{
    static const struct column columns[] = {{"#Broker Name", "brokerName", -16},
                                            {"#Retries", "retries", -8},
                                            {"#Enabled", "enabled", -8},
                                            {"#Orderly", "orderly", -8},
                                            {"#Broadcast", "broadcast", -10},
                                            {"#Retry Policy", NULL, 0},
                                            {NULL, "settings", 0},
                                            {0}};
    report_table(a, "brokers", columns);
    for (uint32_t i = 0; p && i < p->count; i++) {
        struct json_doc *doc = value_parse(p->steps[i].before);
        report_text(a, p->steps[i].broker);
        report_i64(a, model_get_i64(json_root(doc), ROW_RETRIES));
        report_bool(a, model_get_bool(json_root(doc), ROW_CONSUME));
        report_bool(a, model_get_bool(json_root(doc), ROW_ORDERLY));
        report_bool(a, model_get_bool(json_root(doc), ROW_BROADCAST));
        const struct json *policy = json_get(json_root(doc), model_name(ROW_RETRY_POLICY));
        if (json_count(policy) > 1) /* Its type alone changes no delay. */
            report_node(a, policy);
        else
            report_text(a, "default");
        report_node(a, json_root(doc));
        json_free(doc);
    }
}

static void report_queues(struct admin *a, const struct lags *lags)
{
    static const struct column columns[] = {{"#Topic", "topic", -24},
                                            {"#Broker Name", "brokerName", -16},
                                            {"#QID", "queueId", -4},
                                            {"#End", "brokerOffset", -12},
                                            {"#Offset", "consumerOffset", -12},
                                            {"#Lag", "lag", -8},
                                            {"#Member", "clientId", 0},
                                            {0}};
    report_note(a, "\n");
    report_table(a, "queues", columns);
    for (uint32_t i = 0; i < lags->count; i++) {
        const struct lag_row *row = &lags->rows[i];
        report_text(a, row->queue.topic);
        report_text(a, row->queue.broker);
        report_i64(a, row->queue.id);
        report_i64(a, row->end);
        report_known(a, row->offset >= 0, row->offset);
        report_known(a, row->offset >= 0, row->lag);
        report_text(a, row->client);
    }
}

static int add_lags(struct admin *a, const struct route_broker *b, void *lags, struct err *err)
{
    return consumers_lags(a->site, b, admin_value(a, 'g'), NULL, lags, err);
}

static int describe_group(struct admin *a, struct err *err)
{
    struct lags lags = {0};
    struct plan *p = NULL;
    int rc = each_target(a, add_lags, &lags, err);
    rc = rc != 0 ? rc : objects_read(a, &p, err);
    if (rc == ERR_NOT_FOUND && lags.count > 0)
        rc = 0;
    if (rc == 0) {
        lags_sort(&lags, false);
        report_settings(a, p);
        report_queues(a, &lags);
    }
    plan_free(p);
    free(lags.rows);
    return rc;
}

static const struct admin_verb describe_verb = {"groupDescribe",
                                                "Show a consumer group's settings, and its lag on each queue",
                                                describe_group,
                                                OBJECT_READS | VERB_OF_CLUSTER,
                                                {GROUP_OPTIONS}};

/* ---- lag and reset ---- */

static const struct admin_verb lag_verb = {
    "groupLag",
    "Show how far groups are behind, with causes and remedies",
    backlog_report,
    OBJECT_READS | VERB_OF_TOPIC,
    {{'g', "group", OPT_VALUE | STANDS_ALONE, "this consumer group only"},
     {'t', "topic", OPT_VALUE, "this topic only"},
     ONE_CLUSTER_OPTION}};

#define SMALL_NUMBER_MAX 9999999 /* Eight digits may be a date. */

/* The list names its broker groups, which may belong to several clusters. */
static int reset_to_list(struct admin *a, struct err *err)
{
    if (!admin_has(a, 't') || admin_has_any(a, "csbqof"))
        return err_set(
            err, ERR_INVALID,
            "--offsets needs --topic, and excludes --to, --offset, --cluster, --broker, --queue and --force");
    return offsets_set_listed(a, 'O', err);
}

static int reset_group(struct admin *a, struct err *err)
{
    if (admin_has(a, 'O'))
        return reset_to_list(a, err);
    if (admin_has(a, 's') == admin_has(a, 'o'))
        return err_set(err, ERR_INVALID,
                       "give either --to, with beginning, end or a time, or --offset, or --offsets");
    if (admin_has(a, 'o') && !admin_has(a, 'q'))
        return err_set(err, ERR_INVALID, "--offset needs --topic, --broker and --queue");
    if (admin_has(a, 'q') && !(admin_has(a, 'b') && admin_has(a, 't')))
        return err_set(err, ERR_INVALID, "--queue needs --topic and --broker");
    int64_t number; /* As a time, a small number would silently mean the beginning. */
    if (admin_has(a, 's') && str_to_i64(str_of(admin_value(a, 's')), &number) && number > 0 &&
        number <= SMALL_NUMBER_MAX)
        return err_set(err, ERR_INVALID, "--to takes a time, such as -2h; give an offset with --offset");
    if (admin_has(a, 's') && admin_names_end(a, 's'))
        admin_set(a, 'D', ""); /* The end gives the backlog up by name. */
    int rc = admin_has(a, 'b') ? 0 : connection_choose_cluster(a, err);
    if (rc != 0)
        return rc;
    rc = offsets_reset_topics(a, err);
    if (rc == ERR_NOT_FOUND && !admin_has(a, 't'))
        return err_set(err, rc, "%s; check its name, or give --topic", err->text);
    return rc;
}

static const struct admin_verb reset_verb = {
    "groupReset",
    "Move a consumer group's offsets to a time, or to given numbers",
    reset_group,
    PLANNING_FLAGS | VERB_OF_TOPIC,
    {GROUP_OPTIONS,
     {'s', "to", OPT_VALUE, "go on at this time; end or now skips the backlog"},
     {'t', "topic", OPT_VALUE, "this topic only (all that the group reads)"},
     {'b', "broker", OPT_VALUE, "this broker group only"},
     {'q', "queue", OPT_VALUE, "with --topic and --broker: this queue only"},
     {'o', "offset", OPT_VALUE, "with --queue: this offset instead of a time"},
     {'O', "offsets", OPT_VALUE | LIST_SEMICOLONS, "with --topic: " OFFSETS_MEANING},
     FORCE_OPTION,
     SKIP_DISCARD_OPTION}};

/* ---- create, alter and delete ---- */

static int put_settings(const struct admin *a, struct jw *w, struct err *err)
{
    char *settings = NULL;
    int rc = objects_add_settings(a, MODEL_GROUP, &settings, err);
    if (admin_has(a, 'd'))
        jw_put_cstr(w, "retryDelays", admin_value(a, 'd'));
    value_put(w, "settings", settings ? settings : "{}");
    free(settings);
    return rc;
}

static int create_group(struct admin *a, struct err *err)
{
    return objects_change(a, preview_create_group, put_settings, err);
}

static const struct admin_verb create_verb = {"groupCreate",
                                              "Create a consumer group on all broker groups",
                                              create_group,
                                              OBJECT_CHANGES | VERB_OF_CLUSTER,
                                              {GROUP_OPTIONS, SETTING_OPTIONS, IF_NOT_EXISTS_OPTION}};

static int alter_group(struct admin *a, struct err *err)
{
    int rc = objects_require_change(a, "rdeoB", err);
    return rc != 0 ? rc : objects_change(a, preview_alter_group, put_settings, err);
}

static const struct admin_verb alter_verb = {"groupAlter",
                                             "Change only the named settings of a consumer group",
                                             alter_group,
                                             OBJECT_CHANGES | VERB_OF_CLUSTER,
                                             {GROUP_OPTIONS, SETTING_OPTIONS}};

static int delete_group(struct admin *a, struct err *err)
{
    return objects_change(a, preview_delete_groups, NULL, err);
}

static const struct admin_verb delete_verb = {
    "groupDelete",
    "Delete a consumer group with its offsets, retries and dead letters",
    delete_group,
    OBJECT_CHANGES | VERB_OF_CLUSTER,
    {GROUP_OPTIONS, DISCARD_OPTION}};

const struct admin_subject daily_group_verbs = {
    "Consumer groups by name",
    {&list_verb, &describe_verb, &lag_verb, &reset_verb, &create_verb, &alter_verb, &delete_verb}};
