/* timers.c - timer list and timer cancel, for the timers and delayed messages that wait for their time. */
#include <stdlib.h>

#include "admin/messages/waiting.h"
#include "admin/plans/timers.h"
#include "common/base/mem.h"
#include "tools/mqadmin/cli/planning.h"

#define SHOWN_DEFAULT 100
#define TIMER_OPTIONS                                                      \
    {'t', "topic", OPT_NAME, "the topic to which the messages were sent"}, \
        {'i', "id", OPT_VALUE, "only the message with this id"},           \
        {'k', "key", OPT_VALUE, "only messages with this key"}

static void report_timer(struct admin *a, const char *broker, const struct json *row)
{
    report_time(a, json_get_i64(row, "dueMs", 0));
    report_text(a, broker);
    report_str(a, json_get_str(row, "msgId"));
    report_str(a, json_get_str(row, "offsetMsgId"));
}

/* ---- timer list ---- */

/* One broker group's timers, which come by due time. */
struct source {
    const struct route_broker *group;
    struct waiting_cursor cursor;
    struct json_doc *page;
    const struct json *row; /* It is the next one, or NULL. */
};

/* A group that fails is left out from then on. */
static int fill(struct admin *a, const struct waiting_query *query, struct source *s, int64_t wanted,
                struct err *err)
{
    int rc = 0;
    while (!s->row && !s->cursor.is_at_end && rc == 0) {
        json_free(s->page);
        rc = waiting_page(a->site, s->group, query, &s->cursor,
                          wanted < WAITING_PAGE_MAX ? (uint32_t)wanted : WAITING_PAGE_MAX, &s->page, err);
        s->row = site_first(s->page, "messages");
    }
    s->cursor.is_at_end |= rc != 0;
    return rc;
}

static int64_t due_of(const struct source *s)
{
    return json_get_i64(s->row, "dueMs", 0);
}

/* Merges the groups' timers, and holds one page of each. */
static int list_merged(struct admin *a, const struct waiting_query *query, const struct route *groups,
                       int64_t left, struct err *err)
{
    struct source *sources = mem_new(groups->broker_count + 1, sizeof *sources),
                  *end = sources + groups->broker_count;
    for (uint32_t i = 0; i < groups->broker_count; i++)
        sources[i].group = &groups->brokers[i];
    int rc = 0;
    for (;; left--) {
        struct source *first = NULL;
        for (struct source *s = sources; s < end; s++) {
            int failed = fill(a, query, s, left + 1, err);
            rc = failed != 0 ? failed : rc;
            first = s->row && (!first || due_of(s) < due_of(first)) ? s : first;
        }
        if (first && left == 0)
            report_cut("timers", 'C');
        if (!first || left == 0)
            break;
        report_timer(a, first->group->name, first->row);
        report_i64(a, json_get_i64(first->row, "delayLevel", 0));
        report_str(a, json_get_str(first->row, "tags"));
        report_str(a, json_get_str(first->row, "keys"));
        first->row = first->row->next;
    }
    for (struct source *s = sources; s < end; s++)
        json_free(s->page);
    free(sources);
    return rc;
}

static int list_timers(struct admin *a, struct err *err)
{
    static const struct column columns[] = {
        {"#Due", "dueTimestamp", -23}, {"#Broker Name", "brokerName", -16},
        {"#MsgId", "msgId", -34},      {"#OffsetMsgId", "offsetMsgId", -32},
        {NULL, "delayLevel", 0},       {NULL, "tags", 0},
        {"#Keys", "keys", 0},          {0}};
    struct waiting_query query = {.kind = WAITING_TIMERS,
                                  .topic = admin_value(a, 't'),
                                  .id = admin_value(a, 'i'),
                                  .key = admin_value(a, 'k')};
    int64_t count;
    struct route *groups = NULL;
    int rc = admin_number(a, 'C', SHOWN_DEFAULT, 1, INT32_MAX, &count, err);
    rc = rc != 0 ? rc : admin_period(a, 's', &query.since_ms, &query.until_ms, err);
    rc = rc != 0 ? rc
                 : site_route(a->site, query.topic, &groups, err); /* A misspelt topic must not look empty. */
    free(groups);
    rc = rc != 0 ? rc : site_brokers(a->site, &groups, err);
    if (rc != 0)
        return rc;
    rc = waiting_resolve_id(a->site, groups, &query, err);
    if (rc == 0) {
        report_table(a, NULL, columns);
        rc = list_merged(a, &query, groups, count, err);
    }
    free(groups);
    return rc;
}

static const struct admin_verb list_verb = {
    "timerList",
    "List a topic's waiting timers and delayed messages, the next first",
    list_timers,
    VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
    {TIMER_OPTIONS,
     {'s', "since", OPT_VALUE, "only those due from this time on"},
     {'e', "until", OPT_VALUE, "only those due up to this time"},
     {'C', "count", OPT_VALUE, "maximum number (100)"}}};

/* ---- timer cancel ---- */

static void report_steps(struct admin *a, const struct plan *p)
{
    static const struct column columns[] = {
        {"#Due", "dueTimestamp", -23}, {"#Broker Name", "brokerName", -16},
        {"#MsgId", "msgId", -34},      {"#OffsetMsgId", "offsetMsgId", -32},
        {"#Result", "result", 0},      {0}};
    report_table(a, NULL, columns);
    for (const struct step *s = p->steps; s < p->steps + p->count; s++) {
        struct json_doc *row = value_parse(s->before);
        report_timer(a, s->broker, json_root(row));
        report_text(a, planning_result(s));
        json_free(row);
        if (s->result == STEP_REFUSED && s->remark) {
            report_notice("%s was not cancelled: %s", s->subject, s->remark);
            a->exit_status = EXIT_FAILURE;
        }
    }
}

static int cancel_timers(struct admin *a, struct err *err)
{
    if (admin_has(a, 'i') == admin_has(a, 'k'))
        return err_set(err, ERR_INVALID, "give either --id or --key");
    struct admin_out args;
    planning_begin(&args);
    planning_put(a, &args, "topic", 't');
    planning_put(a, &args, "id", 'i');
    planning_put(a, &args, "key", 'k');
    planning_put(a, &args, "broker", 'b');
    return planning_run(a, preview_cancel_timers, &args, report_steps, err);
}

static const struct admin_verb cancel_verb = {
    "timerCancel",
    "Cancel waiting timers or delayed messages, by id or key",
    cancel_timers,
    PLANNING_FLAGS | VERB_OF_TOPIC,
    {TIMER_OPTIONS, {'b', "broker", OPT_VALUE, "only at this broker group, such as while another is down"}}};

const struct admin_subject timer_verbs = {"Timers", {&list_verb, &cancel_verb}};
