/* replay.c - group replay: delivers chosen messages of a topic to one consumer group again. */
#include "tools/mqadmin/messages/replay.h"

#include <inttypes.h>

#include "common/json/json_put.h"
#include "tools/mqadmin/messages/transfer.h"

int redelivering_plan(struct admin *a, struct redelivering *r, struct err *err)
{
    static const char *const warnings[][2] = {
        {"replayedBefore",
         "This replay has run before. What it delivered then is left out; --again starts over."},
        {"filterUnknown",
         "No consumer of the group is running, and it has no filter on record, so none is applied."},
        {"orderByBroker",
         "A queue has moved between broker groups, and messages keep their order only within each. "
         "For a strict order, replay one --broker after the other."},
        {"notRemembered",
         "This broker records only an unfiltered --all, so a later one sends these once more."}};
    r->planning.runner.context.arg = &r->hooks;
    planning_open(a, &r->planning);
    int rc = runner_plan(&r->planning.runner, err);
    for (size_t i = 0; rc == 0 && i < sizeof warnings / sizeof warnings[0]; i++)
        if (runner_warns(&r->planning.runner, warnings[i][0]))
            report_notice("%s", warnings[i][1]);
    return rc;
}

int redelivering_apply(struct redelivering *r, struct err *err)
{
    int rc = r->planning.admin->dry_run ? 0 : runner_apply(&r->planning.runner, err);
    r->messages = plan_sums(r->planning.runner.plan).messages;
    return rc;
}

void redelivering_report(const struct redelivering *r, const char *things, const char *done,
                         const char *possible)
{
    struct admin *a = r->planning.admin;
    report_note(a, "%" PRId64 " %s%s %s%s\n", r->messages, things, r->messages == 1 ? "" : "s",
                a->dry_run ? "would be " : "", done);
    report_counted(a, NULL, a->dry_run ? possible : done, (uint64_t)r->messages);
    if (a->dry_run)
        report_note(a, "dry run: nothing was changed\n");
}

void redelivering_tell(void *, enum redelivery_outcome outcome, struct str id, struct str)
{
    if (outcome == REDELIVERY_NO_TOPIC || outcome == REDELIVERY_TOO_LARGE)
        report_notice("passed over: message %.*s %s", (int)id.len, id.p,
                      outcome == REDELIVERY_TOO_LARGE
                          ? "has no room for the properties of a retry"
                          : "does not say from which topic it came: resend it with --topic, or discard it");
}

/* ---- group replay ---- */

/* A replay is known by its times as they are typed, so that one with --since 1h can go on a minute later. */
static int put_period(const struct admin *a, struct jw *w, struct err *err)
{
    int64_t begin_ms, end_ms;
    int rc = admin_period(a, 's', &begin_ms, &end_ms, err);
    if (rc != 0)
        return rc;
    jw_put_i64(w, "from", begin_ms);
    jw_put_i64(w, "to", end_ms);
    jw_put_array(w, "period");
    jw_str(w, str_of(admin_has(a, 's') ? admin_value(a, 's') : ""));
    jw_str(w, str_of(admin_has(a, 'e') ? admin_value(a, 'e') : ""));
    jw_end_array(w);
    return 0;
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
    int64_t queue_id;
    int rc = admin_number(a, 'i', -1, 0, INT32_MAX, &queue_id, err);
    if (rc == 0 && queue_id >= 0)
        jw_put_i64(&args->w, "queueId", queue_id);
    jw_put_bool(&args->w, "again", admin_has(a, 'R'));
    return rc != 0 ? rc : put_period(a, &args->w, err);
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
     {'x', "text", OPT_VALUE, "part of the body or of a property's value; a to z match A to Z"},
     {'f', "field", OPT_VALUE, "PATH=VALUE in a JSON body, such as order.id=7"},
     {'q', "sql", OPT_VALUE, "SQL92 condition on the properties"},
     {'k', "key", OPT_VALUE, "one of its keys"},
     {'I', "id", OPT_VALUE, "the id that its sender or a broker gave it"},
     {'T', "tag", OPT_VALUE | LIST_TAGS, "with these tags only: \"a || b\""},
     {'s', "since", OPT_VALUE, "stored at or after this time (beginning)"},
     {'e', "until", OPT_VALUE, "stored at or before this time (end)"},
     {'A', "all", OPT_FLAG, "every message, instead of a condition"},
     {'b', "broker", OPT_VALUE, "of this broker group only"},
     {'i', "queue", OPT_VALUE, "of this physical queue only"},
     {'R', "again", OPT_FLAG, "also those that the same command has delivered before"},
     CHARSET_OPTION}};

const struct admin_subject replay_verbs = {"Delivering again", {&replay_verb}};
