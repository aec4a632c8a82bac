/* survey.c - see survey.h. */
#include "tools/mqadmin/topics/survey.h"

#include <stdlib.h>

#include "admin/stats/row_by_row.h"
#include "common/base/mem.h"
#include "tools/mqadmin/cli/ask.h"

#define CENSUS_MAX_BYTES (1u << 30)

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

int survey_census(struct admin *a, const struct route *groups, struct survey *out, struct err *err)
{
    *out = (struct survey){.census.max_bytes = CENSUS_MAX_BYTES,
                           .sources = mem_new(groups->broker_count, sizeof *out->sources)};
    int rc = 0;
    for (uint32_t i = 0; i < groups->broker_count; i++) {
        struct source *source = &out->sources[i];
        source->name = groups->brokers[i].name;
        struct census_page page = {.census = &out->census, .source = source};
        struct err why;
        int failed = survey_broker(a, &groups->brokers[i], census_add, &page, &why);
        if (!failed && source->incomplete)
            failed = err_set(&why, ERR_TOO_LARGE, "too many topics and groups");
        if (failed)
            rc = err_set(err, failed, "the numbers lack broker %s: %s", source->name, why.text);
    }
    return rc;
}

void survey_release(struct survey *s)
{
    census_release(&s->census);
    free(s->sources);
}
