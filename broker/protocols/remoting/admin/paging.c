/* paging.c - answers one page of the list of topics or groups; see paging.h. */
#include "broker/protocols/remoting/admin/paging.h"

#include "broker/pipeline/clients/forms.h"
#include "common/protocol/codes.h"

#define PAGE_ROWS         2000       /* RocketMQ's splitMetadataSize */
#define PAGE_BYTES        (1u << 20) /* a page ends with the row that passes this */
#define VERSION_NODES_MAX 100u

static bool is_current(struct str text, struct data_version now)
{
    struct json_doc *doc;
    if (json_parse(text, VERSION_NODES_MAX, &doc, NULL) != 0)
        return false;
    const struct json *asked = json_root(doc);
    bool same = json_get_i64(asked, "counter", -1) == (int64_t)now.counter &&
                json_get_i64(asked, "stateVersion", 0) == (int64_t)now.state_version &&
                json_get_i64(asked, "timestamp", -1) == (int64_t)now.timestamp_ms;
    json_free(doc);
    return same;
}

/* The place of the page's first row; -1: the request's numbers are wrong. */
static int64_t first_place(const struct remoting_cmd *cmd, const struct state *s,
                           const struct paged_list *list)
{
    if (remoting_has(cmd, FIELD_AFTER))
        return list->place_after(s, remoting_str(cmd, FIELD_AFTER));
    int32_t seq = 0;
    if (remoting_i32(cmd, list->seq_field, &seq) == ERR_INVALID || seq < 0)
        return -1;
    return is_current(remoting_str(cmd, "dataVersion"), list->version(s)) ? seq : 0;
}

static void reply_page(const struct request *req, const struct paged_list *list, uint32_t first,
                       uint32_t rows)
{
    const struct front *f = req->context;
    uint32_t count = list->count(f->state), at = first;
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    list->write_begin(&w, f->state, first == 0);
    size_t end_bytes = body.b->len + PAGE_BYTES;
    /* Java's client stops when at most one row is missing, so the last row never gets a page of its own. */
    while (at < count && (at + 1 == count || (at - first < rows && body.b->len < end_bytes)))
        list->write_row(&w, f->state, list->name_at(f->state, at++));
    list->write_end(&w);
    ENSURE(!body.full);
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_i64(&out, list->total_field, count);
    if (at < count && remoting_has(req->cmd, FIELD_AFTER))
        remoting_put_str(&out, FIELD_AFTER, str_of(list->name_at(f->state, at - 1)));
    reply_out(&req->reply, &out, bld_take(&body));
}

bool paging_answer(const struct request *req, const struct paged_list *list)
{
    const struct front *f = req->context;
    const struct remoting_cmd *cmd = req->cmd;
    if (!remoting_has(cmd, FIELD_AFTER) && !remoting_has(cmd, list->seq_field) &&
        !remoting_has(cmd, list->max_field))
        return false;
    int64_t first = first_place(cmd, f->state, list);
    int32_t rows = PAGE_ROWS;
    if (first < 0 || remoting_i32(cmd, list->max_field, &rows) == ERR_INVALID || rows < 1)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "%s must be a number from 0 on, and %s one from 1 on",
                   list->seq_field, list->max_field);
    else
        reply_page(req, list, (uint32_t)first, rows < PAGE_ROWS ? (uint32_t)rows : PAGE_ROWS);
    return true;
}
