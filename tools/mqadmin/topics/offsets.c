/* offsets.c - verbs that move the offsets of a consumer group, and getConsumerStatus. */
#include "tools/mqadmin/topics/offsets.h"

#include "admin/plans/offsets.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/queue_key.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/hint.h"
#include "tools/mqadmin/cli/planning.h"

#define GROUP_OPTION   {'g', "group", OPT_REQUIRED, "the consumer group"}
#define TOPIC_OPTION   {'t', "topic", OPT_REQUIRED, "the topic"}
#define CLUSTER_OPTION {'c', "cluster", OPT_VALUE, "brokers of this cluster only"}
#define MOVES          (PLANNING_FLAGS | VERB_OF_TOPIC)

/* ---- reporting ---- */

static void report_queues(struct admin *a, const struct plan *p, bool names_topics)
{
    static const struct column columns[] = {
        {"#topic", "topic", -24},       {"#brokerName", "brokerName", -32}, {"#queueId", "queueId", -8},
        {"#offset", "offset", -12},     {"#before", "before", -12},         {"#skipped", "skipped", -12},
        {"#repeated", "repeated", -12}, {"#result", "result", 0},           {0}};
    report_table(a, "queues", names_topics ? columns : columns + 1);
    for (uint32_t at = 0; at < p->count; at++) {
        const struct step *s = &p->steps[at];
        const int64_t numbers[] = {s->queue_id, value_number(s->after), value_number(s->before), s->skipped,
                                   s->repeated};
        if (names_topics)
            report_text(a, s->topic);
        report_text(a, s->broker);
        for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
            report_known(a, numbers[i] >= 0, numbers[i]);
        report_text(a, planning_result(s));
    }
    struct plan_sums sums = plan_sums(p);
    report_counted(a, "\nMessages skipped: ", "skipped", sums.skipped);
    report_counted(a, "Messages repeated: ", "repeated", sums.repeated);
    report_field(a, sums.uncounted > 0 ? "Queues without a committed offset, not counted: " : NULL,
                 "uncounted");
    report_i64(a, sums.uncounted);
    report_field(a, "Consumers online: ", "online");
    report_bool(a, plan_warns(p, "clientsOnline"));
}

/* Writes the old offsets of the topic of `first` as --offsets takes them. Returns the next topic's first step. */
static const struct step *list_old_offsets(struct bld *list, const struct plan *p, const struct step *first)
{
    const char *broker = "";
    const struct step *s = first;
    for (; s < p->steps + p->count && strcmp(s->topic, first->topic) == 0; s++) {
        if (s->result != STEP_DONE && s->result != STEP_UNCHANGED && s->result != STEP_UNKNOWN)
            continue;
        if (strcmp(s->broker, broker) == 0)
            bld_str(list, STR(","));
        else
            bld_fmt(list, "%s%s:", list->b ? ";" : "", s->broker);
        bld_fmt(list, "%lld=%lld", (long long)s->queue_id, (long long)value_number(s->before));
        broker = s->broker;
    }
    return s;
}

/* An undo needs --discard if it moves an offset forward again, or removes one. */
static void note_undo(struct admin *a, const struct step *first, const struct step *end, struct str list)
{
    bool skips = false;
    for (const struct step *s = first; s < end; s++)
        skips |= s->repeated > 0 || (value_number(s->before) < 0 && value_number(s->after) >= 0);
    struct bld connection = bld_of(SIZE_MAX);
    hint_put_connection(&connection, a);
    struct str options = value_text(&connection);
    report_note(a, "To undo: mqadmin group reset %s'%s' --topic '%s' --offsets '%.*s'%.*s%s\n",
                first->group[0] == '-' ? "--group " : "", first->group, first->topic, (int)list.len, list.p,
                (int)options.len, options.p, skips ? " --discard" : "");
    bld_drop(&connection);
}

static void report_move(struct admin *a, const struct plan *p)
{
    report_queues(a, p, false);
    struct bld undo = bld_of(ADMIN_BODY_MAX);
    const struct step *end = list_old_offsets(&undo, p, p->steps);
    struct str list = value_text(&undo);
    if (list.len > 0) {
        report_field(a, NULL, "undo");
        report_str(a, list);
        note_undo(a, p->steps, end, list);
    }
    bld_drop(&undo);
}

static void report_moved_topics(struct admin *a, const struct plan *p)
{
    static const struct column columns[] = {{NULL, "topic", 0}, {NULL, "offsets", 0}, {0}};
    report_queues(a, p, true);
    report_table(a, "undo", columns);
    for (const struct step *s = p->steps, *next; s < p->steps + p->count; s = next) {
        struct bld undo = bld_of(ADMIN_BODY_MAX);
        next = list_old_offsets(&undo, p, s);
        struct str list = value_text(&undo);
        if (list.len > 0) {
            report_text(a, s->topic);
            report_str(a, list);
            note_undo(a, s, next, list);
        }
        bld_drop(&undo);
    }
}

/* ---- verbs that move ---- */

static void begin_move(const struct admin *a, struct admin_out *args, char group_letter)
{
    planning_begin(args);
    planning_put(a, args, "group", group_letter);
    planning_put(a, args, "topic", 't');
}

/* Without -s and -o: to the end. */
static int move_and_report(struct admin *a, void (*report)(struct admin *a, const struct plan *p),
                           struct err *err)
{
    int64_t time_ms;
    bool force;
    int rc = admin_reset_moment(a, 's', &time_ms, err);
    rc = rc != 0 ? rc : admin_bool(a, 'f', true, &force, err);
    if (rc != 0)
        return rc;
    struct admin_out args;
    begin_move(a, &args, 'g');
    planning_put(a, &args, "cluster", 'c');
    planning_put(a, &args, "broker", 'b');
    planning_put(a, &args, "queueId", 'q');
    planning_put(a, &args, "offset", 'o');
    jw_put_i64(&args.w, "time", time_ms);
    jw_put_bool(&args.w, "onlyBack", !force);
    return planning_run(a, admin_has(a, 'o') ? preview_set_offset : preview_reset_offset, &args, report, err);
}

static int move(struct admin *a, struct err *err)
{
    return move_and_report(a, report_move, err);
}

int offsets_reset_topics(struct admin *a, struct err *err)
{
    return move_and_report(a, report_moved_topics, err);
}

static int reset(struct admin *a, struct err *err)
{
    if (!admin_has(a, 's') && !admin_has(a, 'o'))
        return err_set(err, ERR_INVALID, "-s or -o is wanted");
    if ((admin_has(a, 'o') && !admin_has(a, 'q')) || (admin_has(a, 'q') && !admin_has(a, 'b')))
        return err_set(err, ERR_INVALID, "-o needs -q, and -q needs -b");
    return move(a, err);
}

#define SKIP_OPTIONS {GROUP_OPTION, TOPIC_OPTION, FORCE_OPTION, CLUSTER_OPTION}
#define RESET_OPTIONS                                                      \
    {GROUP_OPTION,                                                         \
     TOPIC_OPTION,                                                         \
     {'s', "timestamp", OPT_VALUE, "a time; now is the end"},              \
     FORCE_OPTION,                                                         \
     CLUSTER_OPTION,                                                       \
     {'b', "broker", OPT_VALUE, "this broker only, by name or address"},   \
     {'q', "queue", OPT_VALUE, "with -b: this queue only"},                \
     {'o', "offset", OPT_VALUE, "with -q: this offset instead of a time"}, \
     {'C', "cplus", OPT_UNUSED_FLAG, NO_EFFECT "brokers know each consumer's language; 4.9 spells it -c"}}

static const struct admin_verb reset_by_time_verb = {
    "resetOffsetByTime", "Reset a group's offsets to a time, or one queue to an offset", reset,
    MOVES | VERB_GIVES_UP, RESET_OPTIONS};
static const struct admin_verb reset_verb = {"resetOffset", "The console's name for resetOffsetByTime", reset,
                                             MOVES | VERB_GIVES_UP, RESET_OPTIONS};
static const struct admin_verb skip_verb = {"skipAccumulatedMessage", "Skip a group's backlog", move,
                                            MOVES | VERB_GIVES_UP, SKIP_OPTIONS};
static const struct admin_verb skip_backlog_verb = {"skipBacklog",
                                                    "The console's name for skipAccumulatedMessage", move,
                                                    MOVES | VERB_GIVES_UP, SKIP_OPTIONS};

static int clone_offsets(struct admin *a, struct err *err)
{
    struct admin_out args;
    begin_move(a, &args, 'd');
    planning_put(a, &args, "from", 's');
    return planning_run(a, preview_copy_offsets, &args, report_move, err);
}

static const struct admin_verb clone_verb = {
    "cloneGroupOffset",
    "Give a group the offsets of another one",
    clone_offsets,
    MOVES,
    {{'s', "srcGroup", OPT_REQUIRED, "the group that has them"},
     {'d', "destGroup", OPT_REQUIRED, "the group that gets them"},
     TOPIC_OPTION,
     {'o', "offline", OPT_UNUSED, NO_EFFECT "both groups may be online or not"},
     SKIP_DISCARD_OPTION}};

static int set_and_report(struct admin *a, char list_letter,
                          void (*report)(struct admin *a, const struct plan *p), struct err *err)
{
    struct admin_out args;
    begin_move(a, &args, 'g');
    planning_put(a, &args, "offsets", list_letter);
    return planning_run(a, preview_set_offsets, &args, report, err);
}

int offsets_set_listed(struct admin *a, char list_letter, struct err *err)
{
    return set_and_report(a, list_letter, report_moved_topics, err);
}

static int set_offsets(struct admin *a, struct err *err)
{
    return set_and_report(a, 'o', report_move, err);
}

static const struct admin_verb set_offsets_verb = {
    "setOffsets",
    "Set offsets of a group from a list; undoes a reset, skip or clone",
    set_offsets,
    MOVES,
    {GROUP_OPTION,
     TOPIC_OPTION,
     {'o', "offsets", OPT_REQUIRED | LIST_SEMICOLONS, OFFSETS_MEANING},
     SKIP_DISCARD_OPTION}};

/* ---- getConsumerStatus ---- */

static void report_client(struct admin *a, const struct json *client)
{
    for (const struct json *row = client->first; row; row = row->next) {
        struct queue_key q;
        if (!queue_key_read(row, &q))
            continue;
        report_str(a, client->key);
        report_text(a, q.broker);
        report_i64(a, q.id);
        report_known(a, json_i64(row, -1) >= 0, json_i64(row, -1));
    }
    if (!client->first) { /* it has no queue, or has not answered */
        report_str(a, client->key);
        for (int column = 0; column < 3; column++)
            report_none(a, "-");
    }
}

static int consumer_status(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#clientId", "clientId", -50},
                                            {"#brokerName", "brokerName", -15},
                                            {"#queueId", "queueId", -15},
                                            {"#offset", "offset", 0},
                                            {0}};
    struct route *r;
    int rc = site_route(a->site, admin_value(a, 't'), &r, err);
    if (rc != 0)
        return rc;
    struct remoting_out q = request_of(INVOKE_BROKER_TO_GET_CONSUMER_STATUS);
    remoting_put_str(&q, "group", str_of(admin_value(a, 'g')));
    remoting_put_str(&q, "topic", str_of(admin_value(a, 't')));
    admin_put_option(a, &q, "clientAddr", 'i');
    struct json_doc *doc = NULL;
    for (uint32_t i = 0; i < r->broker_count && !doc; i++) /* clients tell any broker of all their queues */
        rc = site_group_json(a->site, &r->brokers[i], &q, &doc, err);
    if (rc == 0)
        report_table(a, NULL, columns);
    for (const struct json *client = site_first(doc, "consumerTable"); client; client = client->next)
        report_client(a, client);
    json_free(doc);
    free(r);
    return rc;
}

static const struct admin_verb consumer_status_verb = {
    "getConsumerStatus",
    "Show the offsets that a group's members report",
    consumer_status,
    VERB_READS | VERB_NAMESRV,
    {GROUP_OPTION, TOPIC_OPTION, {'i', "originClientId", OPT_VALUE, "this member only"}}};

const struct admin_subject offset_verbs = {"Offsets of consumers",
                                           {&reset_by_time_verb, &reset_verb, &skip_verb, &skip_backlog_verb,
                                            &clone_verb, &set_offsets_verb, &consumer_status_verb}};
