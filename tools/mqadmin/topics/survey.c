/* survey.c - see survey.h. */
#include "tools/mqadmin/topics/survey.h"

#include <stdlib.h>

#include "admin/stats/row_by_row.h"
#include "tools/mqadmin/cli/ask.h"

static int ask_row_by_row(const struct row_by_row *r, struct err *err)
{
    int rc = row_by_row_begin_anew(r, false, err);
    return rc != 0 ? rc : row_by_row_end(r, err);
}

int survey_broker(struct admin *a, const struct route_broker *b, change_sink *add, void *arg, struct err *err)
{
    struct change_cursor cursor = {0};
    do {
        struct remoting_out q = request_with(STATS_CHANGES, "cursor", str_of(cursor.text));
        struct answer page;
        int rc = site_ask_group(a->site, b, &q, STR(""), &page, err);
        if (rc == ERR_UNSUPPORTED && cursor.pages == 0)
            return ask_row_by_row(&(struct row_by_row){a->site, b, add, arg, false}, err);
        if (rc != 0)
            return rc;
        rc = change_read_page(answer_body(&page), add, arg, &cursor);
        answer_release(&page);
        if (rc != 0)
            return err_set(err, rc, "the statistics of broker %s: %s", b->name, err_text(rc));
    } while (cursor.pages > 0);
    return 0;
}

int survey_cluster(struct admin *a, const char *cluster, struct totals *o, struct err *err)
{
    struct route *r;
    int rc = admin_cluster_named(a, cluster, &r, err);
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; i < r->broker_count; i++) {
        struct err why;
        int failed = survey_broker(a, &r->brokers[i], totals_add, o, &why);
        if (failed)
            rc = err_set(err, failed, "the numbers lack broker %s: %s", r->brokers[i].name, why.text);
    }
    free(r);
    return rc;
}
