/* stretch.c - see stretch.h. */
#include "broker/storage/archive/stretch.h"

#include <sys/param.h>

#include "broker/state/archive/source.h"
#include "broker/storage/archive/series.h"
#include "common/base/mem.h"
#include "common/runtime/pieces.h"

#define STEPS_PER_PIECE 64u
#define BLOCK_ROWS      170u /* of the index */
#define LOADS_AHEAD     32u

struct collection {
    const struct archive_context *a;
    struct stretch *stretch;
    const struct archive_object *again; /* NULL for a new stretch */
    struct piecework work;
    uint32_t topic_uid, queue_id;
    bool is_in_queue; /* The last range of the topic's part is that of this queue, and is still growing. */
    uint32_t loads;
    int rc;
    stretch_fn done;
    void *arg;
};

void stretch_free(struct stretch *stretch)
{
    for (uint32_t i = 0; i < stretch->part_count; i++)
        object_draft_release(&stretch->parts[i].draft);
    change_contents_release(&stretch->contents);
    free(stretch->parts);
    free(stretch);
}

static void finish(struct collection *c, int rc)
{
    struct err err = {0};
    if (rc != 0) {
        err_set(&err, rc == ERR_CLOSED ? rc : ERR_IO, "the queue index cannot be read: %s", err_text(rc));
        stretch_free(c->stretch);
    }
    c->done(c->arg, rc == 0 ? c->stretch : NULL, &err);
    free(c);
}

dl_pos_t stretch_topic_begin(const struct topic *t, const struct archive_object *o)
{
    const struct archived_topic *archived = state_archived_topic(t);
    for (uint32_t i = 0; archived && i < archived->span_count; i++) {
        dl_pos_t from = MAX(MAX(archived->spans[i].from, archived->begin), o->from);
        dl_pos_t to = i + 1 < archived->span_count ? MIN(archived->spans[i + 1].from, o->to) : o->to;
        if (archived->spans[i].series == o->series && from < to)
            return from;
    }
    return o->to;
}

static dl_pos_t begin_of(const struct collection *c, const struct topic *t)
{
    return c->again ? stretch_topic_begin(t, c->again) : c->stretch->contents.from;
}

/* ---- one queue ---- */

static struct object_draft *draft_of(struct stretch *stretch, uint64_t series)
{
    for (uint32_t i = 0; i < stretch->part_count; i++)
        if (stretch->parts[i].series == series)
            return &stretch->parts[i].draft;
    stretch->parts =
        mem_grow(stretch->parts, stretch->part_count, &stretch->part_cap, sizeof *stretch->parts);
    stretch->parts[stretch->part_count] = (struct stretch_part){series, object_draft_new()};
    return &stretch->parts[stretch->part_count++].draft;
}

/* A topic's series is chosen when its first queue is listed. */
static struct topic_change *list_topic(const struct collection *c, const struct topic *t)
{
    struct stretch *stretch = c->stretch;
    struct topic_change *last = rows_last(&stretch->contents.topics);
    return last && last->uid == t->uid
               ? last
               : rows_add(&stretch->contents.topics,
                          &(struct topic_change){t->uid, 0, c->again ? c->again->series : series_of(t)});
}

static void on_loaded(void *arg, int rc)
{
    struct collection *c = arg;
    c->rc = c->rc != 0 ? c->rc : rc;
    if (--c->loads > 0)
        return;
    if (archive_is_stopped(c->a))
        finish(c, ERR_CLOSED);
    else
        pieces_start(c->a->f->pieces, &c->work);
}

/* Loads the rows from `offset` on, as far as they may lie in the stretch. If the state is busy, none is loading. */
static void load_rows(struct collection *c, const struct topic *t, uint64_t offset)
{
    struct state *state = c->a->f->state;
    uint64_t last = MAX(offset, state_offset_at(state, t, c->queue_id, c->stretch->contents.to).high);
    for (; offset <= last && c->loads < LOADS_AHEAD; offset += BLOCK_ROWS, c->loads++) {
        int rc = state_load_rows(state, str_of(t->name), c->queue_id, offset, on_loaded, c);
        if (rc != 0) {
            c->rc = c->loads == 0 && rc != ERR_BUSY ? rc : 0;
            return;
        }
    }
}

/* Lists the queue, unless it had no message before the end of the stretch. */
static void begin_queue(struct collection *c, const struct topic *t)
{
    const struct state *state = c->a->f->state;
    struct change_contents *contents = &c->stretch->contents;
    struct offset_range first = state_offset_at(state, t, c->queue_id, begin_of(c, t));
    uint64_t queue = archive_queue(t->uid, c->queue_id);
    if (first.low < first.high) {
        load_rows(c, t, first.low);
    } else if (state_offset_at(state, t, c->queue_id, contents->to).high == 0) {
        c->queue_id++;
    } else {
        rows_add(&draft_of(c->stretch, list_topic(c, t)->series)->queues,
                 &(struct queue_range){queue, first.low, first.low});
        if (!state_archived_topic(t) && first.low > 0)
            rows_add(&contents->mins, &(struct queue_min){queue, first.low});
        c->is_in_queue = true;
    }
}

static void continue_queue(struct collection *c, const struct topic *t)
{
    struct stretch *stretch = c->stretch;
    struct topic_change *topic = list_topic(c, t);
    struct object_draft *draft = draft_of(stretch, topic->series);
    struct queue_range *range = rows_last(&draft->queues);
    struct index_row rows[BLOCK_ROWS], *row = rows;
    uint32_t count;
    if (state_rows(c->a->f->state, str_of(t->name), c->queue_id, range->end, BLOCK_ROWS, rows, &count) ==
        ERR_AGAIN) {
        load_rows(c, t, range->end);
        return;
    }
    for (; row < rows + count && row->position < stretch->contents.to; row++) {
        ENSURE(row->size > 0 && row->position >= stretch->contents.from);
        uint64_t at = row->position - stretch->contents.from;
        rows_add(&draft->messages,
                 &(struct message_row){range->queue, range->end++, row->position, row->store_ms,
                                       (uint32_t)row->tag_hash, at, row->size});
        topic->bytes += row->size;
        stretch->bytes = MAX(stretch->bytes, (uint32_t)at + row->size);
    }
    c->is_in_queue = count > 0 && row == rows + count;
    c->queue_id += !c->is_in_queue;
}

/* ---- all queues ---- */

static bool next_piece(void *arg)
{
    struct collection *c = arg;
    const struct state *state = c->a->f->state;
    for (uint32_t i = 0; i < STEPS_PER_PIECE && c->loads == 0; i++) {
        const struct topic *t = state_topic_by_uid(state, c->topic_uid);
        bool is_wanted = t && archive_takes_topic(t) && begin_of(c, t) < c->stretch->contents.to;
        bool is_obsolete = archive_is_stopped(c->a) ||
                           (c->again ? is_wanted && state_local_begin(state, t) > begin_of(c, t)
                                     : state_archive(state)->head.end > c->stretch->contents.from);
        if (is_obsolete || c->rc != 0 || c->topic_uid > state_last_topic_uid(state)) {
            finish(c, is_obsolete ? ERR_CLOSED : c->rc);
            return false;
        }
        if (!is_wanted || c->queue_id >= t->queue_count) {
            c->topic_uid++;
            c->queue_id = 0;
            c->is_in_queue = false;
        } else if (c->is_in_queue) {
            continue_queue(c, t);
        } else {
            begin_queue(c, t);
        }
    }
    return c->loads == 0;
}

static void drop(void *arg)
{
    finish(arg, ERR_CLOSED);
}

static struct collection *collection_new(const struct archive_context *a, dl_pos_t from, dl_pos_t to,
                                         stretch_fn done, void *arg)
{
    struct collection *c = mem_new(1, sizeof *c);
    *c = (struct collection){.a = a,
                             .stretch = mem_new(1, sizeof *c->stretch),
                             .work = {.next = next_piece, .drop = drop, .arg = c},
                             .topic_uid = 1,
                             .done = done,
                             .arg = arg};
    c->stretch->contents = change_contents_new(from, to);
    return c;
}

void stretch_collect(const struct archive_context *a, dl_pos_t from, dl_pos_t to, stretch_fn done, void *arg)
{
    pieces_start(a->f->pieces, &collection_new(a, from, to, done, arg)->work);
}

void stretch_collect_again(const struct archive_context *a, const struct archive_object *o, stretch_fn done,
                           void *arg)
{
    struct collection *c = collection_new(a, o->from, o->to, done, arg);
    c->again = o;
    (void)draft_of(c->stretch, o->series);
    pieces_start(a->f->pieces, &c->work);
}
