/*
 * scaling.c - updateStaticTopic, remappingStaticTopic, rebalance and retireGroup. Each shows a plan (admin/scaling) and
 * applies it. After a failure, and while a retirement waits, it makes the next plan from what the cluster says then.
 */
#include <inttypes.h>
#include <sys/param.h>

#include "admin/scaling/inventory.h"
#include "admin/scaling/retire.h"
#include "admin/scaling/static_topics.h"
#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cli/effects.h"
#include "tools/mqadmin/cli/planning.h"

#define ELECTION_MS  5000u  /* A group without a leader has this long before the first plan is made. */
#define NO_ANSWER_MS 30000u /* We give up when plans have failed for so long. */
#define PAUSE_MS     250u
#define TELL_MS      5000u
#define WAIT_S       3600
#define WAIT_MAX_S   (366 * 86400)
#define EXIT_WAITS   3

#define WAIT_OPTION {'w', "wait", OPT_VALUE, "seconds to go on for; the same command continues later (3600)"}
#define GROUP_OPTIONS                                                                               \
    {'b', "brokers", OPT_VALUE | LIST_COMMAS, "on these broker groups: names with commas between"}, \
        {'c', "clusters", OPT_VALUE | LIST_COMMAS, "on the groups of these clusters, with commas between"}
#define MAP_FILE_OPTIONS                                                                     \
    {'m', "mapFile", OPT_REFUSED,                                                            \
     "refused: the brokers keep the mapping; name the groups with -b or -c instead of -mf"}, \
        {'f', "forceReplace", OPT_UNUSED, NO_EFFECT "RocketMQ reads -fr only with a mapping file"}

/* ---- showing ---- */

/* In a sentence $N stands for the note's count, and $B, $T and $G for its broker group, topic and consumer group. */
static const struct {
    const char *code, *sentence;
} sentences[] = {
    {"backlog", "$N messages of $T on $B that group $G has not consumed"},
    {"reader", "$N messages of $T on $B that a reader of group $G has not read (see listReaders)"},
    {"timers", "$N timers and retries on $B"},
    {"transactions", "$N open transactions on $B (see tx list)"},
    {"lightQueues", "$N light queues or lite topics on $B that are not consumed"},
    {"outbox", "$N messages that $B has yet to forward to the new owners of their queues"},
    {"topicTimers", "$N timers of $T on $B"},
    {"topicTransactions", "$N open transactions of $T on $B"},
    {"routePoll", "$N s, until all clients know the new routes"},
    {"arrivals", "$N messages that have just been stored on $B"},
    {"unread", "$N messages of $T on $B that no group reads, and that vanish with --discard"},
    {"unreadLight",
     "$N light queues or lite topics on $B that no group reads, and that vanish with --discard"},
    {"deadLetters",
     "$N dead letters in $T on $B, which vanish with --discard (see dlq resend and dlq export)"},
    {"kept", "$N messages of $T on $B that its policy keeps, and that vanish with --discard (mqrecover "
             "restore-topic --carry copies them)"},
    {"lostQueues", "$N queues of $T go on at another group, without the messages that $B had"},
    {"lostPieces", "up to $N messages of $T are given up with $B"},
    {"removal", "you to run cleanBrokerMetadata -g $B, and then this command again"},
    {"staysInOrder", "the orderTopicConf of $T still lists $B; add --pauseSends to move its keys in order"},
    {"history", "$N stored messages vanish with $B, so no reset or search will find them"},
    {"paused", "sends to $T pause until its backlog is consumed and the new route is known"},
    {"lastTimer", "the last timer of $T on $B is due in $N s, and the pause lasts at least until then"},
    {"staysClosed", "the ordered topic $T stays read-only on $B, because its keys would move again"},
};

static void write_sentence(const struct json *note, struct bld *out)
{
    const char *rest = "";
    for (size_t i = 0; i < sizeof sentences / sizeof sentences[0]; i++)
        if (str_is(json_get_str(note, "code"), sentences[i].code))
            rest = sentences[i].sentence;
    bld_fmt(out, "%s", json_get_bool(note, "waits", false) ? "waits for " : "note: ");
    for (const char *mark; (mark = strchr(rest, '$')); rest = mark + 2) {
        bld_bytes(out, rest, (size_t)(mark - rest));
        bld_str(out, json_get_str(note, mark[1] == 'N'   ? "count"
                                        : mark[1] == 'B' ? "broker"
                                        : mark[1] == 'T' ? "topic"
                                                         : "group"));
    }
    bld_fmt(out, "%s", rest);
}

static void show_outlook(const struct plan *p, FILE *to, bool only_waits)
{
    struct json_doc *outlook;
    if (!p->outlook || json_parse(str_of(p->outlook), SITE_NODES_MAX, &outlook, NULL) != 0)
        return;
    for (const struct json *note = site_first(outlook, "notes"); note; note = note->next) {
        struct bld line = bld_of(VALUE_MAX_BYTES);
        write_sentence(note, &line);
        if (!only_waits || json_get_bool(note, "waits", false))
            escape_fprintf(to, "%.*s\n", (int)value_text(&line).len, value_text(&line).p);
        bld_drop(&line);
    }
    if (json_get_i64(json_root(outlook), "omitted", 0) > 0)
        escape_fprintf(to, "and %" PRId64 " more\n", json_get_i64(json_root(outlook), "omitted", 0));
    json_free(outlook);
}

static void report_value(struct admin *a, const char *value)
{
    struct json_doc *doc = value_parse(value);
    const struct json *node = json_root(doc);
    report_node(a, node->type == JSON_NULL || (node->type == JSON_OBJECT && !a->json) ? NULL : node);
    json_free(doc);
}

static void show_steps(struct admin *a, const struct plan *p)
{
    for (uint32_t i = 0; i < p->count; i++) {
        const struct step *s = &p->steps[i];
        report_text(a, s->kind->name);
        report_text(a, s->broker);
        report_text(a, s->topic);
        report_text(a, s->group[0] ? s->group : s->subject);
        if (s->queue_id >= 0)
            report_i64(a, s->queue_id);
        else
            report_node(a, NULL);
        report_value(a, s->before);
        report_value(a, s->after);
    }
    fflush(stdout);
}

static void show_first_plan(struct admin *a, const struct plan *p)
{
    static const struct column columns[] = {{"#Step", "kind", -13},    {"#Broker Name", "brokerName", -18},
                                            {"#Topic", "topic", -20},  {"#Name", "name", -16},
                                            {"#Queue", "queueId", -7}, {"#Before", "before", -12},
                                            {"#After", "after", 0},    {0}};
    planning_warn(p);
    if (!a->json)
        show_outlook(p, stdout, false);
    report_table(a, "steps", columns);
}

/* ---- running ---- */

struct run {
    plan_preview *preview;
    const char *last_phase; /* of a retirement; NULL for a change that one plan makes */
    struct admin_out args;
    struct plan *plan; /* the newest */
    bool is_done, has_replanned;
    bool was_applied, is_idle; /* An idle plan has no steps, or only those that were just applied in vain. */
    bool shows_last_notes;     /* They say what is left undone, which the first plan may not know. */
    uint64_t told_ms;
};

static bool has_reached(const struct plan *p, const char *phase)
{
    struct json_doc *outlook;
    bool is_there = json_parse(str_of(p->outlook), SITE_NODES_MAX, &outlook, NULL) == 0 &&
                    str_is(json_get_str(json_root(outlook), "phase"), phase);
    json_free(outlook);
    return is_there && p->count == 0;
}

static bool needs_operator(struct str code)
{
    return str_is(code, "kept") || str_is(code, "removal");
}

/* Such a wait may last for ever, so the command ends. */
static bool waits_only_for_operator(const struct plan *p)
{
    struct json_doc *outlook = value_parse(p->outlook);
    bool has_task = false, has_other = json_get_i64(json_root(outlook), "omitted", 0) > 0;
    for (const struct json *note = site_first(outlook, "notes"); note; note = note->next)
        if (json_get_bool(note, "waits", false))
            *(needs_operator(json_get_str(note, "code")) ? &has_task : &has_other) = true;
    json_free(outlook);
    return has_task && !has_other;
}

static bool is_unanswered(const struct admin *a, int rc)
{
    return (rc == ERR_IO || rc == ERR_TIMEOUT || rc == ERR_CLOSED || rc == ERR_NOT_LEADER) &&
           !asker_was_denied(a->site.asker);
}

static bool has_same_steps(const struct plan *a, const struct plan *b)
{
    for (uint32_t i = 0; i < a->count && a->count == b->count; i++) {
        const struct step *x = &a->steps[i], *y = &b->steps[i];
        if (x->kind != y->kind || x->queue_id != y->queue_id || strcmp(x->broker, y->broker) != 0 ||
            strcmp(x->topic, y->topic) != 0 || !value_equal(x->after, y->after))
            return false;
    }
    return a->count == b->count;
}

/* Makes one plan and applies it. Sets *may_pass if a failure may be one of an election. */
static int run_round(struct admin *a, struct run *r, bool *may_pass, struct err *err)
{
    struct runner runner = {.context = {.site = a->site, .steps_max = PLANNING_STEPS_MAX},
                            .preview = r->preview,
                            .args = admin_out_text(&r->args)};
    int rc = runner_plan(&runner, err);
    struct plan *p = runner.plan;
    *may_pass = is_unanswered(a, rc);
    if (rc != 0)
        return rc;
    if (!r->plan)
        show_first_plan(a, p);
    r->has_replanned = r->plan != NULL;
    r->is_idle = p->count == 0 || (r->plan && r->was_applied && has_same_steps(r->plan, p));
    plan_free(r->plan);
    r->plan = p;
    show_steps(a, p);
    effects_print_deletions(a, p);
    if (p->count == 0 && clock_mono_ms() >= r->told_ms + TELL_MS) {
        show_outlook(p, stderr, true);
        r->told_ms = clock_mono_ms();
    }
    rc = a->dry_run ? 0 : runner_apply(&runner, err);
    r->was_applied = rc == 0;
    /* A broker refuses a move while its target has no leader. */
    *may_pass = !asker_was_denied(a->site.asker);
    r->is_done = rc == 0 && (r->last_phase ? has_reached(p, r->last_phase) : true);
    return rc;
}

static int run_rounds(struct admin *a, struct run *r, uint64_t wait_ms, struct err *err)
{
    uint64_t begun_ms = r->told_ms = clock_mono_ms(), good_ms = begun_ms;
    for (;;) {
        bool may_pass;
        uint64_t round_ms = clock_mono_ms();
        int rc = run_round(a, r, &may_pass, err);
        uint64_t now_ms = clock_mono_ms();
        bool is_late = now_ms >= begun_ms + wait_ms;
        if (rc != 0 && (!may_pass || is_late || round_ms >= good_ms + (r->plan ? NO_ANSWER_MS : ELECTION_MS)))
            return err_set(err, rc,
                           r->plan ? "%s; run the command again to continue" : "nothing was changed: %s",
                           err->text);
        if (rc == 0 &&
            (r->is_done || a->dry_run || (r->is_idle && (is_late || waits_only_for_operator(r->plan)))))
            return 0;
        good_ms = rc == 0 ? now_ms : good_ms;
        if (rc != 0 || r->is_idle) /* A large cluster is asked less often. */
            asker_pause(a->site.asker, rc != 0 ? PAUSE_MS : MAX(PAUSE_MS, 2 * (uint32_t)(now_ms - round_ms)));
    }
}

static int run_plans(struct admin *a, struct run *r, struct err *err)
{
    int64_t wait_s;
    jw_end_object(&r->args.w);
    int rc = admin_quantity(a, 'w', "seconds", WAIT_S, 0, WAIT_MAX_S, &wait_s, err);
    rc = rc != 0 ? rc : run_rounds(a, r, (uint64_t)wait_s * 1000, err);
    if (rc == 0 && r->plan->outlook) {
        report_field(a, NULL, "outlook");
        report_json(a, str_of(r->plan->outlook));
    }
    if (rc == 0 && a->dry_run) {
        report_note(a, "dry run: nothing was changed\n");
    } else if (rc == 0 && !r->is_done) {
        report_note(a, "Not done yet; the same command goes on.\n");
        fflush(stdout);
        show_outlook(r->plan, stderr, false);
        a->exit_status = EXIT_WAITS;
    } else if (rc == 0 && !r->last_phase) {
        report_note(a, "%s\n", r->plan->count > 0 ? "Done." : "Nothing to do.");
    } else if (rc == 0 && r->shows_last_notes && r->has_replanned && !a->json) {
        show_outlook(r->plan, stdout, false);
    }
    plan_free(r->plan);
    bld_drop(&r->args.text);
    return rc;
}

/* ---- the verbs ---- */

static int place_topic(struct admin *a, plan_preview *preview, struct err *err)
{
    struct run r = {.preview = preview};
    planning_begin(&r.args);
    planning_put(a, &r.args, "topic", 't');
    planning_put(a, &r.args, "queues", 'q');
    planning_put(a, &r.args, "brokers", 'b');
    planning_put(a, &r.args, "clusters", 'c');
    jw_put_bool(&r.args.w, "convert", admin_has(a, 'C'));
    return run_plans(a, &r, err);
}

static int update_static_topic(struct admin *a, struct err *err)
{
    return place_topic(a, preview_update_static_topic, err);
}

static const struct admin_verb update_static_topic_verb = {
    "updateStaticTopic",
    "Create a static topic, or the queues that it lacks",
    update_static_topic,
    PLANNING_FLAGS,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     {'q', "totalQueueNum", OPT_REQUIRED, "queues of the whole topic; also -qn"},
     GROUP_OPTIONS,
     {'C', "convert", OPT_FLAG, "make an ordinary topic that lies on one group static, in place"},
     WAIT_OPTION,
     MAP_FILE_OPTIONS}};

static int remap_static_topic(struct admin *a, struct err *err)
{
    return place_topic(a, preview_remap_static_topic, err);
}

static const struct admin_verb remap_static_topic_verb = {
    "remappingStaticTopic",
    "Spread the queues of a static topic evenly over the given groups",
    remap_static_topic,
    PLANNING_FLAGS,
    {{'t', "topic", OPT_REQUIRED, "topic name"}, GROUP_OPTIONS, WAIT_OPTION, MAP_FILE_OPTIONS}};

static int rebalance(struct admin *a, struct err *err)
{
    struct run r = {.preview = preview_rebalance};
    planning_begin(&r.args);
    planning_put(a, &r.args, "topic", 't');
    planning_put(a, &r.args, "cluster", 'c');
    return run_plans(a, &r, err);
}

static const struct admin_verb rebalance_verb = {"rebalance",
                                                 "Spread static queues over the broker groups by load",
                                                 rebalance,
                                                 PLANNING_FLAGS,
                                                 {{'t', "topic", OPT_VALUE, "this topic only"},
                                                  {'c', "clusterName", OPT_VALUE, "in this cluster only"},
                                                  WAIT_OPTION}};

static int check_retired(struct admin *a, struct err *err)
{
    const char *name = admin_value(a, 'g');
    struct route *groups;
    int rc = site_brokers(a->site, &groups, err);
    if (rc != 0)
        return rc;
    struct inventory inventory = {0};
    const struct route_broker *b = route_find(groups, name);
    rc = b ? inventory_load(a->site, b, INVENTORY_STATIC, &inventory, err)
           : err_set(err, ERR_NOT_FOUND, "no nameserver knows a broker group named %s", name);
    if (rc == 0) {
        report_labelled(a, "Phase: ", "phase", retirement_phase_name(inventory.phase));
        report_note(a, "%s %s be stopped.\n", name,
                    inventory.phase == RETIREMENT_RETIRED ? "may" : "is not retired, and must not");
        a->exit_status = inventory.phase == RETIREMENT_RETIRED ? 0 : EXIT_WAITS;
    }
    inventory_release(&inventory);
    free(groups);
    return rc;
}

static int drop_lost_group(struct admin *a, struct err *err)
{
    if (admin_has(a, 'C') || admin_has(a, 'k') || admin_has(a, 'o'))
        return err_set(err, ERR_INVALID, "--lost goes with none of --cancel, --check and --ordered");
    int64_t poll_s;
    if (admin_quantity(a, 'r', "seconds", RETIRE_ROUTE_POLL_S, 0, RETIRE_ROUTE_POLL_MAX_S, &poll_s, err) != 0)
        return ERR_INVALID;
    struct run r = {.preview = preview_drop_lost_group, .last_phase = "retired", .shows_last_notes = true};
    planning_begin(&r.args);
    planning_put(a, &r.args, "broker", 'g');
    jw_put_i64(&r.args.w, "routePoll", poll_s);
    jw_put_bool(&r.args.w, "pauseSends", admin_has(a, 'P'));
    int rc = run_plans(a, &r, err);
    if (rc == 0 && r.is_done)
        report_note(a, "No %stopic depends on a broker group named %s.\n", admin_has(a, 'P') ? "" : "static ",
                    admin_value(a, 'g'));
    return rc;
}

static int retire_group(struct admin *a, struct err *err)
{
    if (admin_has(a, 'K') && (admin_has(a, 'D') || admin_has(a, 'C') || admin_has(a, 'L')))
        return err_set(err, ERR_INVALID, "--keep goes with none of --discard, --cancel and --lost");
    if (admin_has(a, 'L'))
        return drop_lost_group(a, err);
    bool cancels = admin_has(a, 'C');
    if (cancels && (admin_has(a, 'P') || admin_has(a, 'D')))
        return err_set(err, ERR_INVALID, "--cancel goes with neither --pauseSends nor --discard");
    if (admin_has(a, 'k'))
        return cancels ? err_set(err, ERR_INVALID, "--check does not go with --cancel")
                       : check_retired(a, err);
    int64_t poll_s;
    if (admin_quantity(a, 'r', "seconds", 0, 0, RETIRE_ROUTE_POLL_MAX_S, &poll_s, err) != 0)
        return ERR_INVALID;
    struct run r = {.preview = cancels ? preview_cancel_retirement : preview_retire_group,
                    .last_phase = cancels ? "active" : "retired"};
    planning_begin(&r.args);
    planning_put(a, &r.args, "broker", 'g');
    if (admin_has(a, 'r'))
        jw_put_i64(&r.args.w, "routePoll", poll_s);
    planning_put(a, &r.args, "ordered", 'o');
    jw_put_bool(&r.args.w, "pauseSends", admin_has(a, 'P'));
    jw_put_bool(&r.args.w, "keep", admin_has(a, 'K'));
    jw_put_bool(&r.args.w, "discard", admin_has(a, 'D'));
    int rc = run_plans(a, &r, err);
    if (rc == 0 && r.is_done)
        report_note(a,
                    cancels ? "%s is in use; rebalance gives it static queues.\n"
                            : "%s is retired and may be stopped. Then run cleanBrokerMetadata for it.\n",
                    admin_value(a, 'g'));
    return rc;
}

static const struct admin_verb retire_group_verb = {
    "retireGroup",
    "Empty a broker group, so that it may be stopped; the exit status is 3 while it still waits",
    retire_group,
    PLANNING_FLAGS,
    {{'g', "brokerName", OPT_REQUIRED, "name of the group; also -bn"},
     {'P', "pauseSends", OPT_FLAG, "allow a pause of the ordinary topics that are consumed in order"},
     {'o', "ordered", OPT_VALUE | LIST_COMMAS,
      "topics whose orderly consumers have not run yet, with commas between"},
     {'D', "discard", OPT_FLAG,
      "give up dead letters, and messages that no group reads or that a policy keeps"},
     {'K', "keep", OPT_FLAG, "begin although a policy keeps messages there, and stop before the last step"},
     {'r', "routePoll", OPT_VALUE, "seconds within which all clients learn a new route (30)"},
     {'k', "check", OPT_FLAG, "only say whether it is retired"},
     {'C', "cancel", OPT_FLAG, "use the group again"},
     {'L', "lost", OPT_FLAG, "it will never run again: give up its messages of static topics"},
     WAIT_OPTION}};

const struct admin_subject scaling_verbs = {
    "Static topics and scaling",
    {&update_static_topic_verb, &remap_static_topic_verb, &rebalance_verb, &retire_group_verb}};
