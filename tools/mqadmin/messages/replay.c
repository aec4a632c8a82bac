/* replay.c - group replay: delivers chosen messages of a topic to one consumer group again. */
#include "common/json/json_put.h"
#include "tools/mqadmin/messages/conditions.h"
#include "tools/mqadmin/messages/redelivery.h"

/* A replay is known by its times as they are typed, so that one with --since 1h can go on a minute later. */
static void put_period(const struct admin *a, struct jw *w, const struct scan_filter *filter)
{
    jw_put_i64(w, "from", filter->begin_ms);
    jw_put_i64(w, "to", filter->end_ms);
    jw_put_array(w, "period");
    jw_str(w, str_of(admin_has(a, 's') ? admin_value(a, 's') : ""));
    jw_str(w, str_of(admin_has(a, 'e') ? admin_value(a, 'e') : ""));
    jw_end_array(w);
}

static int put_conditions(const struct admin *a, struct admin_out *args, struct err *err)
{
    static const struct {
        const char *key;
        char letter;
    } texts[] = {{"group", 'g'}, {"topic", 't'}, {"text", 'x'}, {"field", 'f'},  {"sql", 'q'},
                 {"key", 'k'},   {"id", 'I'},    {"tag", 'T'},  {"broker", 'b'}, {"charset", 'E'}};
    if (admin_has(a, 'A') == admin_has_any(a, "xfqkITse"))
        return err_set(
            err, ERR_INVALID,
            "choose the messages either with a condition, such as --key or --since, or with --all");
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        /* An unset variable in a script must not choose every message. */
        if (admin_has(a, texts[i].letter) && admin_value(a, texts[i].letter)[0] == '\0')
            return err_set(err, ERR_INVALID, "--%s is empty", texts[i].key);
        planning_put(a, args, texts[i].key, texts[i].letter);
    }
    struct scan_filter filter = scan_everything(NULL);
    int rc = conditions_read(a, admin_value(a, 'x'), &filter, err);
    content_free(filter.content); /* The plan compiles its own. */
    if (filter.queue_id >= 0)
        jw_put_i64(&args->w, "queueId", filter.queue_id);
    jw_put_bool(&args->w, "again", admin_has(a, 'R'));
    put_period(a, &args->w, &filter);
    return rc;
}

static int replay_messages(struct admin *a, struct err *err)
{
    struct redelivering r = {.hooks = {.tell = redelivering_tell, .skips_count = !a->dry_run},
                             .planning.runner.preview = preview_replay};
    planning_begin(&r.planning.args);
    int rc = put_conditions(a, &r.planning.args, err);
    rc = rc != 0 ? rc : redelivering_plan(a, &r, err);
    rc = rc != 0 ? rc : redelivering_apply(&r, err);
    if (rc == 0) {
        redelivering_report(&r, "message", "replayed", "replayable");
        report_field(a, NULL, "replayedBefore");
        report_bool(a, runner_warns(&r.planning.runner, "replayedBefore"));
        if (runner_warns(&r.planning.runner, "messagesPassedOver"))
            rc = err_set(err, ERR_INVALID, "some messages were passed over, or have expired meanwhile");
    }
    planning_release(&r.planning);
    return rc;
}

static const struct admin_verb replay_verb = {
    "groupReplay",
    "Deliver chosen messages to one consumer group again, with their ids and in their order",
    replay_messages,
    PLANNING_FLAGS,
    {{'g', "group", OPT_NAME, "consumer group"},
     {'t', "topic", OPT_REQUIRED, "topic name"},
     MESSAGE_CONDITION_OPTIONS(OPT_VALUE),
     {'b', "broker", OPT_VALUE, "of this broker group only"},
     {'A', "all", OPT_FLAG, "every message, instead of a condition"},
     {'R', "again", OPT_FLAG, "also those that the same command has delivered before"}}};

const struct admin_subject replay_verbs = {"Delivering again", {&replay_verb}};
