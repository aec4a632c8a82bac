/* skip.c - group skip, which makes one message a dead letter of a consumer group (admin/plans/skip.h). */
#include "admin/plans/skip.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cli/planning.h"

static void report_step(struct admin *a, const struct step *s)
{
    struct json_doc *doc = value_parse(s->before);
    const struct json *before = json_root(doc);
    int64_t offset = json_get_i64(before, "offset", -1);
    report_text(a, s->topic);
    report_text(a, s->broker);
    report_known(a, s->queue_id >= 0, s->queue_id);
    report_known(a, offset >= 0, offset);
    report_str(a, json_get_str(before, "msgId"));
    report_str(a, json_get_str(before, "state"));
    report_text(a, planning_result(s));
    report_str(a, json_get_str(before, "keys"));
    report_str(a, json_get_str(before, "client"));
    report_i64(a, s->repeated);
    json_free(doc);
}

static void report_skip(struct admin *a, const struct plan *p)
{
    static const struct column columns[] = {{"#Topic", "topic", -24},
                                            {"#Broker Name", "brokerName", -16},
                                            {"#QID", "queueId", -4},
                                            {"#Offset", "offset", -8},
                                            {"#Message", "msgId", -32},
                                            {"#State", "state", -9},
                                            {"#Result", "result", -9},
                                            {"#Keys", "keys", 0},
                                            {NULL, "client", 0},
                                            {NULL, "repeated", 0},
                                            {0}};
    if (plan_warns(p, "stillRunning"))
        report_notice(
            "A consumer has the message. Its listener is not interrupted, and may still finish it.");
    if (plan_warns(p, "batchWaits"))
        report_notice(
            "Other messages were delivered with it, and stay with that consumer. Restart it if they remain "
            "stuck.");
    report_table(a, "messages", columns);
    for (uint32_t i = 0; i < p->count; i++)
        report_step(a, &p->steps[i]);
    report_counted(a, "\nOther messages repeated, at most: ", "repeated", (uint64_t)plan_sums(p).repeated);
}

static int skip_message(struct admin *a, struct err *err)
{
    bool names_place = admin_has(a, 'b') || admin_has(a, 'q') || admin_has(a, 'o');
    bool has_place = admin_has(a, 't') && admin_has(a, 'b') && admin_has(a, 'q') && admin_has(a, 'o');
    if (admin_has(a, 'i') ? names_place : !has_place)
        return err_set(err, ERR_INVALID, "give either --id, or --topic, --broker, --queue and --offset");
    struct admin_out args;
    planning_begin(&args);
    planning_put(a, &args, "group", 'g');
    planning_put(a, &args, "id", 'i');
    planning_put(a, &args, "topic", 't');
    planning_put(a, &args, "broker", 'b');
    planning_put(a, &args, "queueId", 'q');
    planning_put(a, &args, "offset", 'o');
    jw_put_bool(&args.w, "needsLetter", true);
    return planning_run(a, preview_skip_message, &args, report_skip, err);
}

static const struct admin_verb skip_verb = {
    "groupSkip",
    "Make one message a dead letter of a consumer group, so that the group goes on",
    skip_message,
    PLANNING_FLAGS | VERB_OF_TOPIC,
    {{'g', "group", OPT_NAME, "consumer group"},
     {'i', "id", OPT_VALUE, "the message's id, or its offset id"},
     {'t', "topic", OPT_VALUE, "its topic (all that the group reads)"},
     {'b', "broker", OPT_VALUE, "instead of --id: its broker group"},
     {'q', "queue", OPT_VALUE, "with --broker: its queue"},
     {'o', "offset", OPT_VALUE, "with --queue: its offset"}}};

const struct admin_subject skip_verbs = {"Skipping one message", {&skip_verb}};
