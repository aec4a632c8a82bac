/* catalogue_status.c - sends CATALOGUE_STATUS, and reads the pages of CATALOGUE_DIFFERENCES. */
#include "admin/catalogue_status.h"

#include "admin/retention.h"
#include "common/json/json_put.h"

#define DIFFERENCES_BYTES_MAX (64u << 20)
#define PAGES_MAX             100000u

int catalogue_status_load(struct site site, const struct route_broker *b, bool refreshes,
                          struct json_doc **out, struct err *err)
{
    struct remoting_out q = request_of(CATALOGUE_STATUS);
    remoting_put_bool(&q, "refresh", refreshes);
    if (refreshes)
        asker_wait_for(site.asker, CATALOGUE_WAIT_MS);
    int rc = site_group_json(site, b, &q, out, err);
    if (refreshes)
        asker_wait_for(site.asker, ASK_TIMEOUT_MS);
    return rc;
}

bool catalogue_status_has_member(const struct json_doc *status, const char *name)
{
    for (const struct json *g = site_first(status, "groups"); g; g = g->next)
        if (str_is(json_get_str(g, "name"), name))
            return json_get_bool(g, "member", false);
    return false;
}

/* Goes on with an open list of differences, and ends it and its object. */
static int copy_pages(struct site site, const struct route_broker *b, struct jw *w, struct err *err)
{
    uint64_t hidden = 0;
    int64_t cursor = 0;
    for (uint32_t pages = 0; cursor >= 0 && pages < PAGES_MAX && !w->out->full; pages++) {
        struct json_doc *page;
        struct remoting_out q = request_of(CATALOGUE_DIFFERENCES);
        remoting_put_i64(&q, "cursor", cursor);
        int rc = site_group_json(site, b, &q, &page, err);
        if (rc != 0)
            return rc;
        if (!json_get(json_root(page), "differences")) {
            json_free(page);
            return err_set(err, ERR_MALFORMED, "the answer of broker group %s lacks \"differences\"",
                           b->name);
        }
        for (const struct json *row = site_first(page, "differences"); row; row = row->next)
            jw_node(w, row);
        hidden += (uint32_t)json_get_i64(json_root(page), "hidden", 0);
        cursor = json_get_i64(json_root(page), "next", -1);
        json_free(page);
    }
    jw_end_array(w);
    jw_put_u64(w, "hidden", hidden);
    jw_end_object(w);
    if (cursor >= 0 || w->out->full)
        return err_set(err, ERR_TOO_LARGE, "the differences take more than %u MiB or %u pages",
                       DIFFERENCES_BYTES_MAX >> 20, PAGES_MAX);
    return 0;
}

int catalogue_differences_load(struct site site, const struct route_broker *b, const struct json_doc *status,
                               struct json_doc **out, struct err *err)
{
    struct bld text = bld_of(DIFFERENCES_BYTES_MAX);
    struct jw w = jw_of(&text);
    *out = NULL;
    jw_object(&w);
    jw_put_array(&w, "differences");
    int rc = retention_write_differences(site, status, &w, err);
    rc = rc != 0 ? rc : copy_pages(site, b, &w, err);
    rc = rc != 0 ? rc : json_parse(buf_str(text.b), SITE_NODES_MAX, out, err);
    bld_drop(&text);
    return rc;
}
