/*
 * tally_reporter.c - the thread that sends a client's counts. See tally.h.
 *
 * A busy client reports every reconciliationReportMillis, and each report announces the next. When nothing has happened
 * for so long, an empty report says that all has been told, and the client is silent until it counts something; that is
 * reported at once. So an idle client costs nothing, and one that dies at work leaves a report whose successor is
 * missing.
 */
#include "client/telemetry/tally.h"
#include "client/telemetry/tally_table.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/base/thread.h"
#include "common/protocol/codes.h"

#define LOG_EVERY_MS 60000u
#define REPORTS_MAX  (TALLY_ROWS_MAX / TALLY_REPORT_ROWS) /* at a time: enough for a full table */

struct tally_reporter {
    struct tally_table *table;
    lmq_producer *producer; /* of the carrier */
    pthread_t thread;
    uint32_t interval_ms;
    struct tally_head head;
    bool busy; /* the last report has announced another, or was not stored */
};

static bool send_report(struct tally_reporter *r, const struct buf *body)
{
    lmq_message *m = lmq_message_new(TOPIC_TALLIES, body->data, body->len);
    lmq_error error;
    bool stored = lmq_producer_send(r->producer, m, NULL, &error) == LMQ_OK;
    if (stored) {
        r->head.previous = r->head.sequence;
        r->head.previous_ms = (int64_t)clock_wall_ms();
    } else {
        LOG_WARN_EVERY(LOG_EVERY_MS, "counts for reconciliation are not reported yet", "why=\"%s\"",
                       error.text);
    }
    lmq_message_free(m);
    return stored;
}

/* True: it was stored, and was so full that more rows may wait. */
static bool report_once(struct tally_reporter *r, bool last)
{
    struct bld body = bld_of(BODY_MAX); /* the rows fit, also if each byte of each name is escaped */
    struct jw w = jw_of(&body);
    r->head.sequence++;
    r->head.next_ms = r->interval_ms;
    uint32_t rows = tally_table_take(r->table, &r->head, last, &w);
    ENSURE(!body.full);
    bool stored = (rows == 0 && !r->busy) || send_report(r, body.b);
    bld_drop(&body);
    tally_table_done(r->table, stored, (int64_t)(clock_wall_ms() / TALLY_MINUTE_MS));
    r->busy = !stored || r->head.next_ms > 0;
    return stored && rows == TALLY_REPORT_ROWS;
}

static void report(struct tally_reporter *r, bool last)
{
    for (uint32_t n = 0; n < REPORTS_MAX && report_once(r, last); n++)
        continue;
}

static void *thread_main(void *arg)
{
    struct tally_reporter *r = arg;
    while (tally_table_wait(r->table, r->busy ? clock_mono_ms() + r->interval_ms : TALLY_IDLE))
        report(r, false);
    report(r, true);
    return NULL;
}

static void reporter_free(struct tally_reporter *r)
{
    lmq_producer_free(r->producer);
    tally_table_free(r->table);
    free(r);
}

lmq_status tally_reporter_start(struct lmq_client *c, lmq_error *error)
{
    struct tally_reporter *r = mem_new(1, sizeof *r);
    r->table = tally_table_new();
    r->interval_ms = c->options.report_ms;
    r->head.client = str_of(c->id);
    r->head.life = (int64_t)(rng_entropy() % TALLY_NUMBER_MAX);
    lmq_status s = lmq_producer_new(c->carrier, TALLY_PRODUCERS, &r->producer, error);
    if (s == LMQ_OK && thread_start(&r->thread, thread_main, r) != 0)
        s = client_fail(error, LMQ_IO, "cannot start a thread");
    if (s != LMQ_OK) {
        reporter_free(r);
        return s;
    }
    c->tallies = r->table;
    c->reporter = r;
    return LMQ_OK;
}

void tally_reporter_stop(struct lmq_client *c)
{
    struct tally_reporter *r = c->reporter;
    if (!r)
        return;
    tally_table_close(r->table);
    pthread_join(r->thread, NULL);
    reporter_free(r);
}
