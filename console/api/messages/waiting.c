/* waiting.c - joins the first timers or open transactions of each broker group; see waiting.h. */
#include "console/api/messages/waiting.h"

#include "admin/messages/waiting.h"
#include "console/api/fanout.h"

#define ROWS_DEFAULT 200 /* It limits the rows of each kind from one broker group, unless the request does. */

struct waiting_rows {
    struct api_request *rq;
    struct jw *w;
    uint32_t limit;
    bool is_cut; /* A broker group has more rows than the limit. */
};

static void write_row(struct jw *w, const char *broker, const struct json *row)
{
    static const char *const texts[] = {"topic", "msgId",         "offsetMsgId", "keys",      "tags",
                                        "state", "producerGroup", "reason",      "lastAnswer"};
    static const char *const numbers[][2] = {
        {"queueId", "queueId"}, {"bornMs", "bornAt"}, {"dueMs", "dueAt"}, {"checks", "checks"}};
    jw_object(w);
    jw_put_cstr(w, "broker", broker);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (json_get(row, texts[i]))
            jw_put_str(w, texts[i], json_get_str(row, texts[i]));
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (json_get(row, numbers[i][0]))
            jw_put_i64(w, numbers[i][1], json_get_i64(row, numbers[i][0], 0));
    jw_end_object(w);
}

/* It asks for one row beyond the limit, to learn whether there are more. */
static void write_matches(struct waiting_rows *rows, struct target *t, const struct waiting_query *query)
{
    uint32_t count = 0;
    for (struct waiting_cursor cursor = {0}; !t->why && !cursor.is_at_end && count <= rows->limit;) {
        struct json_doc *page;
        struct err err;
        int rc = waiting_page(request_site(rows->rq), &t->broker, query, &cursor, rows->limit + 1 - count,
                              &page, &err);
        t->why = rc == 0 ? NULL : fanout_why(rows->rq, rc);
        for (const struct json *row = site_first(page, "messages"); row; row = row->next)
            if (count++ < rows->limit)
                write_row(rows->w, t->broker.name, row);
        json_free(page);
    }
    rows->is_cut |= count > rows->limit;
}

/* `kinds` has `count` items. */
static void reply_waiting(struct api_request *rq, const enum waiting_kind *kinds, size_t count)
{
    struct waiting_query query = {.topic = request_text(rq, "topic", NULL),
                                  .id = request_text(rq, "id", NULL),
                                  .key = request_text(rq, "key", NULL)};
    int64_t limit = ROWS_DEFAULT;
    if (!request_number(rq, "limit", 1, WAITING_PAGE_MAX - 1, &limit))
        return;
    if (query.key && !query.topic) {
        reply_problem(rq, 400, "invalid", "key: it is looked for in one topic, so give that too");
        return;
    }
    struct fanout *fanout = rq->carried;
    struct waiting_rows rows = {rq, reply_rows(rq), (uint32_t)limit, false};
    for (size_t i = 0; i < count; i++) {
        query.kind = kinds[i];
        for (struct target *t = fanout->targets; t < fanout->targets + fanout->count; t++)
            write_matches(&rows, t, &query);
    }
    jw_end_array(rows.w);
    jw_put_bool(rows.w, "more", rows.is_cut);
    fanout_end(rows.w, fanout);
}

void waiting_reply_timers(struct api_request *rq)
{
    reply_waiting(rq, (enum waiting_kind[]){WAITING_TIMERS}, 1);
}

void waiting_reply_transactions(struct api_request *rq)
{
    reply_waiting(rq, (enum waiting_kind[]){WAITING_GIVEN_UP, WAITING_UNDECIDED}, 2);
}
