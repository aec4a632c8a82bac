/* reconcile.c - reconcile: the periodic audit. Is all that was sent stored, and all that is stored consumed? */
#include "admin/stats/reconcile.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/stats/verdict.h"
#include "common/base/clock.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/cli/unknown_names.h"

#define DEFAULT_MINUTES 60
/* By default the audit ends with the minute that was under way so long ago: its reports and offsets have arrived. */
#define SETTLED_MS     (2 * TALLY_MINUTE_MS)
#define MINUTE_CHARS   16 /* of admin_time: "2026-01-31 12:00" */
#define TOTAL          -1 /* in place of a minute */
#define EXIT_DIFFERENT 3
#define EXIT_LOST      4

/* ---- values ---- */

static void report_name(struct admin *a, const char *name)
{
    if (name)
        report_text(a, name);
    else
        report_none(a, "-");
}

static void report_minute(struct admin *a, int64_t minute)
{
    char text[32];
    if (minute == TOTAL)
        report_none(a, "total");
    else if (a->json)
        report_i64(a, minute * TALLY_MINUTE_MS);
    else
        report_fmt(a, "%.*s", MINUTE_CHARS, admin_time(minute * TALLY_MINUTE_MS, text));
}

/* ---- tables ---- */

static void report_sends(struct admin *a, const struct books_topic *t, int64_t minute, const struct sends *s)
{
    report_text(a, t->name);
    report_minute(a, minute);
    report_known(a, s->reported, s->sent);
    report_known(a, s->reported, s->acknowledged);
    report_known(a, s->reported, s->failed);
    report_known(a, s->reported, s->spooled);
    report_known(a, s->reported, s->replayed);
    report_i64(a, s->stored);
    report_i64(a, s->waiting);
}

static void report_producers(struct admin *a, const struct books *b)
{
    static const struct column columns[] = {
        {"#Topic", "topic", -16},     {"#Minute", "minute", -16},
        {"#Sent", "sent", 9},         {"#Acknowledged", "acknowledged", 13},
        {"#Failed", "failed", 7},     {"#Spooled", "spooled", 9},
        {"#Replayed", "replayed", 9}, {"#Stored", "stored", 9},
        {"#Waiting", "waiting", 9},   {0}};
    report_table(a, "sends", columns);
    for (const struct books_topic *t = b->topics; t; t = t->hh.next) {
        struct sends total = {0};
        for (uint32_t i = 0; i < b->minutes; i++) {
            struct sends one = {0};
            verdict_add_sends(&one, t->minutes[i]);
            verdict_add_sends(&total, t->minutes[i]);
            if (t->minutes[i])
                report_sends(a, t, b->first_minute + i, &one);
        }
        report_sends(a, t, TOTAL, &total);
    }
}

static void report_deliveries(struct admin *a, const struct books_topic *t, const struct books_group *g,
                              int64_t minute, const struct deliveries *d)
{
    report_text(a, t->name);
    report_minute(a, minute);
    report_text(a, g->name);
    report_i64(a, d->wanted);
    report_known(a, d->reported, d->delivered);
    report_known(a, d->reported, d->finished);
    report_i64(a, d->passed);
    report_i64(a, d->retrying);
    report_i64(a, d->dead);
}

static void report_group(struct admin *a, const struct books *b, const struct books_topic *t,
                         const struct books_group *g)
{
    struct deliveries total = {0};
    for (uint32_t i = 0; i < b->minutes; i++) {
        struct deliveries one = {0};
        verdict_add_deliveries(&one, g->minutes[i]);
        verdict_add_deliveries(&total, g->minutes[i]);
        if (g->minutes[i])
            report_deliveries(a, t, g, b->first_minute + i, &one);
    }
    report_deliveries(a, t, g, TOTAL, &total);
}

static void report_consumers(struct admin *a, const struct books *b)
{
    static const struct column columns[] = {{"#Topic", "topic", -16},
                                            {"#Minute", "minute", -16},
                                            {"#Group", "group", -16},
                                            {"#Queued", "queued", 9},
                                            {"#Delivered", "delivered", 10},
                                            {"#Finished", "finished", 9},
                                            {"#Passed", "passed", 9},
                                            {"#Retrying", "retrying", 9},
                                            {"#Dead", "dead", 6},
                                            {0}};
    report_table(a, "deliveries", columns);
    for (const struct books_topic *t = b->topics; t; t = t->hh.next)
        for (const struct books_group *g = t->groups; g; g = g->hh.next)
            if (verdict_covers(b, g))
                report_group(a, b, t, g);
}

static void report_findings(struct admin *a, const struct verdict *v)
{
    static const struct column columns[] = {{"#Topic", "topic", -16},   {"#From", "firstMinute", -16},
                                            {"#To", "lastMinute", -16}, {"#Group", "group", -16},
                                            {"#Count", "count", 7},     {"#Finding", "kind", -14},
                                            {"#Client", "client", -16}, {NULL, "isDifference", 0},
                                            {"#Meaning", "text", 0},    {0}};
    if (v->count > 0 || a->json)
        report_table(a, "findings", columns);
    for (const struct finding *f = v->findings; f < v->findings + v->count; f++) {
        report_text(a, f->topic->name);
        report_minute(a, f->first_minute);
        report_minute(a, f->last_minute);
        report_name(a, f->group ? f->group->name : NULL);
        report_known(a, f->count > 0, f->count);
        report_text(a, f->kind->name);
        report_name(a, f->client ? f->client->id : NULL);
        report_bool(a, f->kind->weight > WEIGHT_NOTE);
        report_text(a, f->kind->text);
    }
}

/* Returns true if a producer's report or a consumer group gave something to compare the log with. */
static bool has_compared(const struct books *b)
{
    struct sends sends = {0};
    for (const struct books_topic *t = b->topics; t; t = t->hh.next)
        for (uint32_t i = 0; i < b->minutes; i++) {
            verdict_add_sends(&sends, t->minutes[i]);
            for (const struct books_group *g = t->groups; g; g = g->hh.next)
                if (g->minutes[i] && verdict_covers(b, g))
                    return true;
        }
    return sends.reported;
}

static void report_verdict(struct admin *a, const struct books *b)
{
    static const struct {
        const char *word;
        int exit_status;
    } outcomes[] = {[WEIGHT_NOTE] = {"equal", EXIT_SUCCESS},
                    [WEIGHT_DIFFERENCE] = {"different", EXIT_DIFFERENT},
                    [WEIGHT_LOSS] = {"LOST", EXIT_LOST}};
    struct verdict v = {0};
    verdict_find(&v, b);
    report_findings(a, &v);
    if (v.count > 0)
        report_note(a, "\n");
    if (v.unlisted > 0)
        report_notice("%" PRId64 " more findings are not listed", v.unlisted);
    report_field(a, "First minute: ", "firstMinute");
    report_minute(a, b->first_minute);
    report_field(a, "Last minute:  ", "lastMinute");
    report_minute(a, b->first_minute + b->minutes - 1);
    report_field(a, "Verdict:      ", "verdict");
    bool compared = v.weight > WEIGHT_NOTE || has_compared(b);
    /* A quiet hour is no fault, so scripts get "equal" and status 0 for it. */
    report_text(a, compared || a->json ? outcomes[v.weight].word : "nothing was compared");
    if (a->json) {
        report_field(a, "", "compared");
        report_bool(a, compared);
    }
    a->exit_status = outcomes[v.weight].exit_status;
    free(v.findings);
}

/* ---- the verb ---- */

static int read_minutes(const struct admin *a, struct books *b, struct err *err)
{
    int64_t begin_ms, end_ms;
    if (admin_moment(a, 'e', b->now_ms - SETTLED_MS, &end_ms, err))
        return ERR_INVALID;
    if (end_ms == INT64_MAX)
        end_ms = b->now_ms;
    if (admin_moment(a, 'b', end_ms - (DEFAULT_MINUTES - 1) * TALLY_MINUTE_MS, &begin_ms, err))
        return ERR_INVALID;
    b->first_minute = begin_ms / TALLY_MINUTE_MS;
    int64_t minutes = end_ms / TALLY_MINUTE_MS - b->first_minute + 1;
    if (begin_ms < 0 || end_ms >= TALLY_NUMBER_MAX || minutes < 1 || minutes > BOOKS_MINUTES_MAX)
        return err_set(err, ERR_INVALID,
                       "-b to -e are %" PRId64
                       " minutes: 1 to %d are wanted. Without -e, the end is two minutes ago",
                       minutes, BOOKS_MINUTES_MAX);
    b->minutes = (uint32_t)minutes;
    return 0;
}

static int reconcile(struct admin *a, struct err *err)
{
    struct books b = {.only_topic = admin_value(a, 't'),
                      .only_group = admin_value(a, 'g'),
                      .now_ms = (int64_t)clock_wall_ms()};
    int rc = read_minutes(a, &b, err);
    rc = rc != 0 ? rc : reconcile_read(a->site, &b, err);
    if (rc == 0 && !b.topics)
        rc = err_set(err, ERR_NOT_FOUND,
                     "no client has reported since then: name a topic with -t, or set enableReconciliation");
    if (rc == 0 && !has_compared(&b))
        unknown_names_note(a);
    if (rc == 0) {
        report_producers(a, &b);
        report_note(a, "\n");
        report_consumers(a, &b);
        report_note(a, "\n");
        report_verdict(a, &b);
    }
    books_release(&b);
    return rc;
}

static const struct admin_verb reconcile_verb = {
    "reconcile",
    "Compare what was sent, stored and consumed, minute by minute. Status 0: equal; 3: different; 4: lost",
    reconcile,
    VERB_READS | VERB_NAMESRV,
    {{'t', "topic", OPT_VALUE, "this topic (all that clients report about)"},
     {'g', "consumerGroup", OPT_VALUE, "this consumer group (all that read the topic)"},
     {'b', "beginTimestamp", OPT_VALUE, "first minute to check, by born time (an hour before the end)"},
     {'e', "endTimestamp", OPT_VALUE, "last minute to check (two minutes ago)"}}};

const struct admin_subject reconcile_verbs = {"Reconciliation", {&reconcile_verb}};
