/*
 * handle_preview.c - tells tools what a deletion would take away (PREVIEW_DELETION), and changes nothing. The format is
 * in docs/internals/formats/remoting.md.
 *
 *   make a cut for each topic --> survey their readers --> write the rows
 */
#include <sys/param.h>

#include "broker/pipeline/responses/answer.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/storage/retention/retention.h"
#include "broker/storage/retention/unread.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define TOPICS_MAX 1000u
#define NODES_MAX  (8 * TOPICS_MAX)
#define QUEUE_LOADS_MAX \
    8u /* After so many loads of index rows, the count of a queue errs on the high side. */

struct preview {
    struct answer answer;
    struct buf *body; /* The names of the rows point into it. */
    struct json_doc *doc;
    struct row {
        struct str topic;
        struct cut *cut; /* NULL: there is no such topic. */
        int64_t from_queue;
        int64_t reserve_minutes; /* RESERVE_INVALID: whole queues go. */
    } rows[TOPICS_MAX];
    uint32_t row_count;
    struct cut *cuts;
    struct unread_survey *survey;
    uint32_t row, item, loads; /* The item is a queue of the row at first, and later one of its readers. */
    dl_pos_t expired;          /* of that row */
};

static bool next_row(struct preview *p)
{
    p->row++;
    p->item = p->loads = 0;
    return true;
}

static bool write_row(struct answer *a)
{
    static const struct cut nothing;
    struct preview *p = (struct preview *)a;
    if (p->row == p->row_count) {
        jw_end_array(&a->w);
        jw_end_object(&a->w);
        return false;
    }
    const struct cut *cut = p->rows[p->row].cut ? p->rows[p->row].cut : &nothing;
    if (p->item == 0) {
        jw_object(&a->w);
        jw_put_str(&a->w, "topic", p->rows[p->row].topic);
        jw_put_u64(&a->w, "messages", cut->messages);
        jw_put_u64(&a->w, "kept", cut->kept);
        jw_put_u64(&a->w, "unread", cut->unread);
        jw_put_array(&a->w, "readers");
    }
    if (p->item == cut->reader_count) {
        jw_end_array(&a->w);
        jw_end_object(&a->w);
        return next_row(p);
    }
    const struct cut_reader *reader = &cut->readers[p->item++];
    jw_object(&a->w);
    jw_put_cstr(&a->w, "group", reader->group);
    jw_put_u64(&a->w, "unread", reader->unread);
    jw_end_object(&a->w);
    return true;
}

static bool survey_readers(struct answer *a)
{
    if (!unread_step(((struct preview *)a)->survey))
        a->next = write_row;
    return true;
}

static bool cut_expired_queue(struct preview *p, const struct row *row, const struct topic *t)
{
    const struct admin_handlers *handlers = p->answer.user;
    const struct front *f = p->answer.f;
    if (p->item == row->cut->queue_count)
        return next_row(p);
    if (p->item == 0 && p->loads == 0) {
        struct expiry x = retention_expiry(handlers->retention);
        p->expired =
            expiry_topic_position(&x, t, expiry_retention_ms(&x, row->reserve_minutes, t->is_compacted));
    }
    struct offset_range end = state_offset_at(f->state, t, p->item, p->expired);
    if (end.low < end.high && p->loads++ < QUEUE_LOADS_MAX) {
        answer_load_row(&p->answer, row->topic, p->item,
                        state_offset_to_load(f->state, t, p->item, p->expired));
        return true;
    }
    cut_take(row->cut, f->state, p->item++, end.high);
    p->loads = 0;
    return true;
}

static bool cut_topic(struct answer *a)
{
    struct preview *p = (struct preview *)a;
    if (p->row == p->row_count) {
        p->row = 0;
        a->next = p->cuts ? survey_readers : write_row;
        if (p->cuts)
            unread_begin(p->survey, &(struct unread_query){.cuts = p->cuts});
        return true;
    }
    const struct row *row = &p->rows[p->row];
    const struct topic *t = row->cut ? state_topic_by_uid(a->f->state, row->cut->topic_uid) : NULL;
    if (t && row->reserve_minutes != RESERVE_INVALID)
        return cut_expired_queue(p, row, t);
    if (t) /* Fewer queues take nothing from those that are hidden already. */
        cut_take_queues(row->cut, a->f->state, (uint32_t)row->from_queue,
                        MIN(row->from_queue > 0 ? topic_queues(t) : QUEUES_MAX, row->cut->queue_count));
    return next_row(p);
}

/* Returns what is wrong with the node, or NULL. */
static const char *read_row(struct preview *p, const struct json *node)
{
    const struct json *queue = json_get(node, "fromQueue"), *time = json_get(node, "reserveTime");
    struct row row = {.topic = json_get_str(node, "topic"),
                      .from_queue = queue ? json_i64(queue, -1) : 0,
                      .reserve_minutes = time ? topic_reserve_minutes(json_str(time)) : RESERVE_INVALID};
    if (row.topic.len == 0 || (queue && time))
        return "each row needs a topic, and may have either fromQueue or reserveTime";
    if (row.from_queue < 0 || row.from_queue > QUEUES_MAX)
        return "fromQueue must be 0..65536";
    if (time && row.reserve_minutes == RESERVE_INVALID)
        return "reserve.time must be a number of hours, a number with m, h or d, forever, or -1";
    const struct topic *t = state_topic(p->answer.f->state, row.topic);
    if (t && cuts_find(p->cuts, t->uid))
        return "a topic is named twice";
    row.cut = t ? cuts_add(&p->cuts, t) : NULL;
    p->rows[p->row_count++] = row;
    return NULL;
}

static void release(struct answer *a)
{
    struct preview *p = (struct preview *)a;
    unread_free(p->survey);
    cuts_free(&p->cuts);
    json_free(p->doc);
    buf_unref(p->body);
}

void handle_deletion_preview(struct request *req)
{
    struct preview *p = answer_new(req, sizeof *p, cut_topic);
    p->answer.release = release;
    p->survey = unread_new(req->context, NULL, NULL);
    p->body = buf_copy(req->cmd->body.p, req->cmd->body.len);
    bool is_json = json_parse(buf_str(p->body), NODES_MAX, &p->doc, NULL) == 0;
    const struct json *list = is_json ? json_get(json_root(p->doc), "topics") : NULL;
    const char *fault = NULL;
    if (!list || list->type != JSON_ARRAY || json_count(list) > TOPICS_MAX)
        fault = "the body must be a JSON object whose member topics is an array of at most 1000 rows";
    for (const struct json *node = fault ? NULL : list->first; node && !fault; node = node->next)
        fault = read_row(p, node);
    if (fault) {
        answer_refuse(&p->answer, RC_INVALID_PARAMETER, fault);
        return;
    }
    jw_object(&p->answer.w);
    jw_put_array(&p->answer.w, "topics");
    answer_start(&p->answer);
}
