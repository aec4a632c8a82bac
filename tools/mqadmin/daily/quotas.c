/* quotas.c - quota list, set and delete, and the same under their long names. */
#include "admin/plans/quotas.h"

#include <stdlib.h>

#include "common/json/json_put.h"
#include "common/model/model.h"
#include "common/protocol/quota.h"
#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/daily/objects.h"

#define SUBJECT_OPTION {'s', "subject", OPT_REQUIRED, "Topic:NAME or User:NAME"}
#define SUBJECT_NAME   {'s', "subject", OPT_NAME, "Topic:NAME or User:NAME"}
#define LIMIT_OPTIONS                                                                   \
    {'m', "messagesPerSecond", OPT_VALUE, "sent to each broker group"},                 \
        {'y', "bytesPerSecond", OPT_VALUE, "sent to each broker group; 10m is 10 MiB"}, \
        {'o', "connections", OPT_VALUE, "of a user to each replica"}
#define QUOTA_COLUMNS                                                                                   \
    {"#Subject", "subject", -32}, {"#Broker", "broker", -20}, {"#Messages/s", "messagesPerSecond", 11}, \
        {"#Bytes/s", "bytesPerSecond", 13}, {"#Connections", "connections", 12}

static void report_steps(struct admin *a, const struct plan *p)
{
    static const struct column columns[] = {QUOTA_COLUMNS, {"#Result", "result", 0}, {0}};
    report_table(a, "steps", columns);
    for (const struct step *s = p->steps; s < p->steps + p->count; s++) {
        struct json_doc *after = value_parse(s->after);
        report_text(a, s->subject);
        report_text(a, s->broker);
        for (enum quota_limit i = 0; i < QUOTA_LIMITS; i++)
            report_i64(a, json_get_i64(json_root(after), model_quota_name(i), 0));
        report_text(a, planning_result(s));
        json_free(after);
    }
}

static void begin_arguments(const struct admin *a, struct admin_out *args)
{
    planning_begin(args);
    planning_put(a, args, "subject", 's');
    planning_put(a, args, "broker", 'b');
    planning_put(a, args, "cluster", 'c');
}

static int update_quota(struct admin *a, struct err *err)
{
    struct admin_out args;
    begin_arguments(a, &args);
    jw_put_object(&args.w, "settings");
    planning_put(a, &args, model_quota_name(QUOTA_MESSAGES), 'm');
    planning_put(a, &args, model_quota_name(QUOTA_BYTES), 'y');
    planning_put(a, &args, model_quota_name(QUOTA_CONNECTIONS), 'o');
    jw_end_object(&args.w);
    return planning_run(a, preview_set_quota, &args, report_steps, err);
}

static const struct admin_verb update_quota_verb = {"updateQuota",
                                                    "Set limits of a topic or user; 0 removes a limit",
                                                    update_quota,
                                                    PLANNING_FLAGS | VERB_OF_CLUSTER | VERB_SHARES,
                                                    {SUBJECT_OPTION, LIMIT_OPTIONS, BROKER_OPTIONS}};

static int delete_quota(struct admin *a, struct err *err)
{
    struct admin_out args;
    begin_arguments(a, &args);
    return planning_run(a, preview_delete_quota, &args, report_steps, err);
}

static const struct admin_verb delete_quota_verb = {"deleteQuota",
                                                    "Remove all limits of a topic or user",
                                                    delete_quota,
                                                    PLANNING_FLAGS | VERB_OF_CLUSTER | VERB_SHARES,
                                                    {SUBJECT_OPTION, BROKER_OPTIONS}};

static int list_group(struct admin *a, const struct route_broker *broker, void *arg, struct err *err)
{
    (void)arg;
    struct remoting_out request = request_of(GET_QUOTAS);
    admin_put_option(a, &request, "subject", 's');
    struct json_doc *doc;
    int rc = site_group_json(a->site, broker, &request, &doc, err);
    for (const struct json *row = site_first(doc, "quotas"); row; row = row->next)
        report_row(a, row);
    json_free(doc);
    return rc;
}

static int list_quotas(struct admin *a, struct err *err)
{
    static const struct column columns[] = {QUOTA_COLUMNS,
                                            {"#Connected", "connected", 10},
                                            {"#Refused", "refusedSends", 10},
                                            {"#Exists", "exists", 0},
                                            {0}};
    struct route *groups;
    int rc = admin_chosen(a, &groups, err);
    if (rc != 0)
        return rc;
    report_table(a, "quotas", columns);
    rc = each_group(a, groups, list_group, NULL, err);
    free(groups);
    return rc;
}

static const struct admin_verb list_quota_verb = {
    "listQuota",
    "List quotas, with each leader's connections and refused sends",
    list_quotas,
    VERB_READS | VERB_OF_CLUSTER,
    {{'s', "subject", OPT_VALUE, "this one only"}, BROKER_OPTIONS}};

const struct admin_subject quota_verbs = {"Quotas",
                                          {&update_quota_verb, &delete_quota_verb, &list_quota_verb}};

/* ---- the short commands ---- */

static const struct admin_verb list_verb = {
    "quotaList",
    "List quotas, with each leader's connections and refused sends",
    list_quotas,
    OBJECT_READS | VERB_OF_CLUSTER,
    {{'s', "subject", OPT_VALUE | STANDS_ALONE, "this one only"}, ONE_CLUSTER_OPTION}};

static const struct admin_verb set_verb = {"quotaSet",
                                           "Set the named limits of a topic or user; 0 removes a limit",
                                           update_quota,
                                           OBJECT_CHANGES | VERB_OF_CLUSTER,
                                           {SUBJECT_NAME, LIMIT_OPTIONS, ONE_CLUSTER_OPTION}};

static const struct admin_verb delete_verb = {"quotaDelete",
                                              "Remove all limits of a topic or user",
                                              delete_quota,
                                              OBJECT_CHANGES | VERB_OF_CLUSTER,
                                              {SUBJECT_NAME, ONE_CLUSTER_OPTION}};

const struct admin_subject daily_quota_verbs = {"Quotas by name", {&list_verb, &set_verb, &delete_verb}};
