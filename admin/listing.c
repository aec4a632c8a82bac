/* listing.c - reads a broker's list of topics or groups page by page; see listing.h. */
#include "admin/listing.h"
#include "common/json/json_put.h"

#define LISTING_MAX_BYTES (1u << 30)
#define LISTING_NODES_MAX 32000000u

/* Appends the rows of one page. `after` is the cursor; it is empty after the last page. */
static int add_page(struct answer *page, const char *table, char after[SITE_TOPIC_MAX], struct jw *w,
                    struct jw *statics, struct err *err)
{
    struct str next = answer_str(page, FIELD_AFTER);
    /* A cursor that stands still would keep us here for ever. */
    bool moves = (next.len == 0 || !str_is(next, after)) && str_copy(next, after, SITE_TOPIC_MAX);
    struct json_doc *doc;
    int rc = site_parse(page, &doc, err);
    for (const struct json *row = site_first(doc, table); row; row = row->next) {
        jw_key_str(w, row->key);
        jw_node(w, row);
    }
    for (const struct json *row = site_first(doc, "topicQueueMappingDetailMap"); row; row = row->next) {
        jw_key_str(statics, row->key);
        jw_i64(statics, json_get_i64(row, "totalQueues", 0));
    }
    json_free(doc);
    if (rc == 0 && w->out->full)
        return err_set(err, ERR_TOO_LARGE, "%s has more than %u MiB", table, LISTING_MAX_BYTES >> 20);
    return rc != 0 || moves ? rc : err_set(err, ERR_MALFORMED, "a page of %s has a wrong cursor", table);
}

int listing_load(listing_ask *ask_page, void *arg, int32_t code, struct json_doc **out, struct err *err)
{
    const char *table = code == GET_ALL_TOPIC_CONFIG ? "topicConfigTable" : "subscriptionGroupTable";
    char after[SITE_TOPIC_MAX] = "";
    struct bld text = bld_of(LISTING_MAX_BYTES);
    struct jw w = jw_of(&text);
    struct bld static_text = bld_of(LISTING_MAX_BYTES);
    struct jw statics = jw_of(&static_text);
    jw_object(&statics);
    jw_object(&w);
    jw_put_object(&w, table);
    int rc;
    do {
        struct answer page;
        struct remoting_out q = request_with(code, FIELD_AFTER, str_of(after));
        rc = ask_page(arg, &q, &page, err);
        rc = rc != 0 ? rc : add_page(&page, table, after, &w, &statics, err);
    } while (rc == 0 && after[0]);
    jw_end_object(&w);
    jw_end_object(&statics);
    if (buf_str(static_text.b).len > strlen("{}")) {
        jw_key(&w, LISTING_STATIC);
        jw_raw(&w, buf_str(static_text.b));
    }
    bld_drop(&static_text);
    jw_end_object(&w);
    *out = NULL;
    if (rc == 0)
        rc = json_parse(buf_str(text.b), LISTING_NODES_MAX, out, err);
    bld_drop(&text);
    return rc;
}

struct group_source {
    struct site site;
    const struct route_broker *broker;
};

static int ask_group(void *arg, struct remoting_out *q, struct answer *answer, struct err *err)
{
    const struct group_source *source = arg;
    return site_ask_group(source->site, source->broker, q, STR(""), answer, err);
}

int listing_of_group(struct site site, const struct route_broker *b, int32_t code, struct json_doc **out,
                     struct err *err)
{
    return listing_load(ask_group, &(struct group_source){site, b}, code, out, err);
}
