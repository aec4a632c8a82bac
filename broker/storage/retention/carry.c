/* carry.c - the steps that carry kept messages past a deletion of the log; see carry.h. */
#include "broker/storage/retention/carry.h"

#include <inttypes.h>
#include <sys/param.h>

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/request/propose.h"
#include "broker/storage/retention/carried_draft.h"
#include "broker/storage/retention/disk_space.h"
#include "broker/storage/retention/index/object_index.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "proto/command.pb-c.h"

#define OBJECT_BYTES_MAX    (4u << 20) /* Limits an object's messages, unless it has only one. */
#define OBJECTS_PER_SEGMENT 8u         /* Objects are smaller in a log of small segments. */
#define INPUTS_MAX          256u       /* Limits the objects that are merged into one. */
#define STEPS_PER_PIECE     64u
#define ROUND_MS            2000u /* After this time the survey is repeated. */

struct carrier {
    struct job job; /* first */
    const struct front *f;
    const struct disk_space_watch *disk_space;
    deletion_step_fn done;
    void *arg;
    struct worker *worker; /* It is started when it is first needed. */
    struct piecework work;
    struct offset_loader loader;

    const struct deletion_order *order;
    uint64_t allowed_until, until_ms; /* The first is a value of `written`. */
    uint64_t written, written_at_cut, written_at_start;
    uint64_t span; /* A stretch of the log of this length is likely to fill an object. */
    struct {       /* what was written since the store has had no room, while its oldest file was this one */
        dl_pos_t begin_pos;
        uint64_t bytes;
        uint64_t owed_bytes; /* when half a segment was reached */
    } without_room;

    /* One step. The worker owns these while it runs. */
    struct carried_draft draft;
    struct rows inputs;         /* of struct archive_object, which the step replaces */
    struct rows runs, messages; /* of the inputs */
    struct buf *bytes;          /* The draft's messages lie here. */
    struct buf *entry;
    uint64_t object_bytes;
    dl_pos_t damaged;
    int rc;
    struct err err;
};

static void next_step(struct carrier *c);

static uint64_t object_limit(const struct carrier *c)
{
    return MIN(OBJECT_BYTES_MAX, (uint64_t)c->f->settings->segment_bytes / OBJECTS_PER_SEGMENT);
}

static void clear_step(struct carrier *c)
{
    carried_draft_release(&c->draft);
    rows_release(&c->inputs);
    rows_release(&c->runs);
    rows_release(&c->messages);
    buf_unref(c->bytes);
    buf_unref(c->entry);
    c->bytes = c->entry = NULL;
    c->object_bytes = 0;
}

static void finish(struct carrier *c, int rc)
{
    clear_step(c);
    if (!c->f->stopped)
        c->done(c->arg, rc);
}

/* Ends the deletion after an error, or if its order no longer holds. Returns true then. */
static bool ends(struct carrier *c, int rc)
{
    rc = rc != 0 || deletion_order_holds(c->order) ? rc : ERR_CLOSED;
    if (rc != 0)
        finish(c, rc);
    return rc != 0;
}

/* The same after a job. A damaged record is repaired from the other replicas, and a later deletion finds it whole. */
static bool ends_after_job(struct carrier *c)
{
    if (c->rc != 0 && !c->f->stopped) {
        LOG_WARN_EVERY(10000, "the log is kept, because messages in it cannot be carried", "cause=\"%s\"",
                       c->err.text);
        if (c->rc != ERR_TOO_LARGE)
            dl_store_suspect(c->f->store, c->damaged);
    }
    return ends(c, c->rc);
}

static void start_job(struct carrier *c, void (*run)(struct job *job), void (*done)(struct job *job))
{
    c->job = (struct job){.run = run, .done = done};
    carrier_submit(c, &c->job);
}

/* ---- proposing ---- */

static void on_proposed(void *arg, int err, const struct dl_entry *e, const struct state_result *result)
{
    struct carrier *c = arg;
    (void)e;
    if (err == 0 && result->code != 0) {
        LOG_ERROR("the log cannot forget its oldest part", "code=%d remark=\"%s\"", result->code,
                  result->remark);
        err = ERR_INVALID;
    }
    if (c->inputs.count == 0)
        c->written_at_cut = c->written;
    if (err != 0 || c->f->stopped)
        finish(c, err == ERR_CLOSED ? ERR_TIMEOUT : err); /* After either, the entry is undecided. */
    else
        next_step(c);
}

static void propose_forgetting(struct carrier *c, dl_pos_t before)
{
    Ledgermq__Command__LogForget forget = LEDGERMQ__COMMAND__LOG_FORGET__INIT;
    forget.before = before;
    propose_command(c->f->proposals, CMD_LOG_FORGET, &forget.base, on_proposed, c);
}

static void pack_entry(struct carrier *c, struct archive_object *o, const struct buf *object)
{
    const struct rows *changes = &c->draft.changes;
    Ledgermq__Command__LogCarry m = LEDGERMQ__COMMAND__LOG_CARRY__INIT;
    m.from = c->draft.from;
    m.to = c->draft.to;
    m.replaces = c->inputs.count > 0;
    m.n_topics = m.n_bytes = m.n_counts = changes->count;
    m.topics = mem_new(changes->count, sizeof *m.topics);
    m.bytes = mem_new(2 * (size_t)changes->count, sizeof *m.bytes);
    m.counts = m.bytes + changes->count;
    for (uint32_t i = 0; i < changes->count; i++) {
        const struct carried_change *change = rows_at(changes, i);
        m.topics[i] = (uint32_t)change->uid;
        m.bytes[i] = change->bytes;
        m.counts[i] = change->count;
    }
    if (object) {
        m.descriptor_bytes = (ProtobufCBinaryData){sizeof *o, (uint8_t *)o};
        m.object = (ProtobufCBinaryData){object->len, (uint8_t *)object->data};
        c->object_bytes = object->len;
    }
    c->entry = command_pack(&m.base, DL_RECORD_HEAD);
    free(m.topics);
    free(m.bytes);
}

/* On the worker. The object keeps the times of those that it replaces, even if it has none of their messages. */
static void build_object(struct job *job)
{
    struct carrier *c = (struct carrier *)job;
    struct archive_object o = {.from = c->draft.from, .to = c->draft.to};
    c->draft.object.bytes = c->bytes->data;
    c->rc = object_index(&c->draft.object, &o, &c->damaged, &c->err);
    if (c->rc != 0)
        return;
    struct buf *object = c->draft.has_offsets
                             ? object_write(&c->draft.object, &(struct block_key){0}, OBJECT_CARRIED_NAME, &o)
                             : NULL;
    for (uint32_t i = 0; i < c->inputs.count; i++) {
        const struct archive_object *input = rows_at(&c->inputs, i);
        o.oldest_ms = MIN(o.oldest_ms, input->oldest_ms);
        o.newest_ms = MAX(o.newest_ms, input->newest_ms);
    }
    pack_entry(c, &o, object);
    buf_unref(object);
    if (c->entry->len > DL_RECORD_MAX)
        c->rc =
            err_set(&c->err, ERR_TOO_LARGE, "an object with %u queues and %" PRIu64 " bytes fits no entry",
                    c->draft.object.queues.count, c->draft.bytes);
}

/* Returns how large the next object may be. A store without room has one more segment, which offsets and elections
 * need too. Half of it may be spent on getting rid of the oldest file. More is kept for small objects until much of
 * what was owed is read, because then the file can go with little copying. */
static uint64_t room_for_object(struct carrier *c)
{
    uint64_t segment_bytes = (uint64_t)c->f->settings->segment_bytes;
    struct dl_space space;
    dl_store_space(c->f->store, &space);
    if (space.room || space.look.begin_pos != c->without_room.begin_pos) {
        c->without_room.begin_pos = space.look.begin_pos;
        c->without_room.bytes = 0;
    }
    uint64_t owed_bytes = c->order->owed->bytes;
    if (c->without_room.bytes < segment_bytes / 2) {
        c->without_room.owed_bytes = owed_bytes;
        return UINT64_MAX;
    }
    uint64_t eighths = owed_bytes <= c->without_room.owed_bytes / 8   ? 7
                       : owed_bytes <= c->without_room.owed_bytes / 2 ? 6
                                                                      : 0;
    return c->without_room.bytes < segment_bytes / 8 * eighths ? segment_bytes / 16 : 0;
}

static void on_built(struct job *job)
{
    struct carrier *c = (struct carrier *)job;
    if (ends_after_job(c))
        return;
    if (c->object_bytes > room_for_object(c)) {
        finish(c, 0);
        return;
    }
    c->written += c->object_bytes;
    c->without_room.bytes += c->object_bytes;
    propose_buf(c->f->proposals, CMD_LOG_CARRY, c->entry, on_proposed, c);
    c->entry = NULL;
}

static bool may_write(const struct carrier *c)
{
    return c->written < c->allowed_until && disk_space_allows_carrying(c->disk_space, object_limit(c));
}

/* Reads the ranges, and frees them. */
static void read_ranges(struct carrier *c, struct dl_range *ranges, uint32_t count, void (*done)(void *, int))
{
    int rc = count > 0 ? dl_store_read_async(c->f->store, ranges, count, done, c) : 0;
    free(ranges);
    if (count == 0 || rc != 0)
        done(c, rc);
}

/* ---- objects that lie in the way ---- */

/* Returns false if it is certain, without a load, that all offsets in the object lie below their queues' minimums. */
static bool may_be_needed(const struct state *s, const struct archive_object *o)
{
    for (uint32_t uid = 1; uid <= state_last_topic_uid(s); uid++) {
        const struct topic *t = state_topic_by_uid(s, uid);
        for (uint32_t id = 0; t && state_is_carried(t) && id < t->queue_count; id++)
            if (state_offset_at(s, t, id, 0).low < state_offset_at(s, t, id, o->to).high)
                return true;
    }
    return false;
}

/* An input that no replica can repair would hold the log for ever, even after its messages were given up. Returns true
 * if it has proposed to remove the one at this place. */
static bool drops_unreadable(struct carrier *c, dl_pos_t serial)
{
    const struct archive_object *o = rows_at(&c->inputs, 0);
    while (o->serial != serial)
        o++;
    if (!deletion_order_holds(c->order) || may_be_needed(c->f->state, o))
        return false;
    carried_draft_begin(&c->draft, c->order, o->from, o->to);
    pack_entry(c, NULL, NULL);
    propose_buf(c->f->proposals, CMD_LOG_CARRY, c->entry, on_proposed, c);
    c->entry = NULL;
    return true;
}

/* On the worker. */
static void decode_inputs(struct job *job)
{
    struct carrier *c = (struct carrier *)job;
    uint8_t *data = c->bytes->data;
    c->runs = ROWS_OF(struct run_row);
    c->messages = ROWS_OF(struct message_row);
    c->rc = 0;
    for (uint32_t i = 0; c->rc == 0 && i < c->inputs.count; i++) {
        const struct archive_object *o = rows_at(&c->inputs, i);
        c->damaged = o->serial;
        c->rc = object_decode_carried(o, data, c->bytes->data, &c->runs, &c->messages, &c->err);
        data += o->size;
    }
    rows_sort(&c->runs);
    rows_sort(&c->messages);
}

static void on_decoded(struct job *job)
{
    struct carrier *c = (struct carrier *)job;
    if ((c->rc != 0 && drops_unreadable(c, c->damaged)) || ends_after_job(c))
        return;
    carried_draft_select(&c->draft, &c->runs, &c->messages);
    start_job(c, build_object, on_built);
}

static void on_inputs_read(void *arg, int err)
{
    struct carrier *c = arg;
    const struct archive_object *first = rows_at(&c->inputs, 0);
    if ((err == 0 || !drops_unreadable(c, first->serial)) && !ends(c, err))
        start_job(c, decode_inputs, on_decoded);
}

/* Merging the successors keeps a trickle of dead letters in a few objects. */
static void replace_object(struct carrier *c, const struct archive_object *first)
{
    const struct archive_series *series = state_archive_series(c->f->state, SERIES_CARRIED);
    uint64_t size = 0;
    c->inputs = ROWS_OF(struct archive_object);
    for (uint32_t i = archive_series_find(series, first->from); i < series->count; i++) {
        if (size > 0 && (size + series->objects[i]->size > object_limit(c) || c->inputs.count == INPUTS_MAX))
            break;
        rows_add(&c->inputs, series->objects[i]);
        size += series->objects[i]->size;
    }
    const struct archive_object *last = rows_last(&c->inputs);
    carried_draft_begin(&c->draft, c->order, first->from, last->to);
    c->bytes = buf_new(size);
    struct dl_range *ranges = mem_new(c->inputs.count, sizeof *ranges);
    for (uint32_t i = 0, at = 0; i < c->inputs.count; at += ranges[i++].len) {
        const struct archive_object *o = rows_at(&c->inputs, i);
        ranges[i] = (struct dl_range){o->serial, o->size, c->bytes->data + at};
    }
    read_ranges(c, ranges, c->inputs.count, on_inputs_read);
}

/* ---- the next stretch ---- */

static void on_messages_read(void *arg, int err)
{
    if (!ends(arg, err))
        start_job(arg, build_object, on_built);
}

/* In the order of the log, so that neighbours share a read. */
static void read_messages(struct carrier *c)
{
    struct rows *messages = &c->draft.object.messages, order = {.columns = 2};
    for (uint32_t i = 0; i < messages->count; i++)
        rows_add(&order, (uint64_t[]){((const struct message_row *)rows_at(messages, i))->position, i});
    rows_sort(&order);
    c->bytes = buf_new(c->draft.bytes);
    struct dl_range *ranges = mem_new(order.count, sizeof *ranges);
    for (uint32_t i = 0, at = 0; i < order.count; at += ranges[i++].len) {
        struct message_row *m = rows_at(messages, (uint32_t)((const uint64_t *)rows_at(&order, i))[1]);
        m->at = at;
        ranges[i] = (struct dl_range){m->position, (uint32_t)m->size, c->bytes->data + at};
    }
    rows_release(&order);
    read_ranges(c, ranges, messages->count, on_messages_read);
}

static void on_collected(struct carrier *c)
{
    const struct carried_draft *d = &c->draft;
    if (d->bytes < object_limit(c) / 2 && d->to - d->from == c->span)
        c->span *= 2;
    if (d->has_offsets)
        read_messages(c);
    else
        propose_forgetting(c, d->to);
}

/* Begins the draft again for a shorter stretch if it has too much. Returns false if no stretch is left. */
static bool keep_within_limits(struct carrier *c)
{
    struct carried_draft *d = &c->draft;
    dl_pos_t to = d->to;
    uint64_t room = room_for_object(c) / 2; /* The rest is for the object's index. */
    if (d->bytes > 0 && (!may_write(c) || (d->bytes > room && d->lowest == d->highest))) {
        to = d->lowest;
    } else if (d->bytes > MIN(object_limit(c), room) && d->lowest < d->highest) {
        to = MAX(d->lowest + 1, d->from + (d->highest + 1 - d->from) / 2);
        c->span = to - d->from;
    }
    if (to > d->from && to < d->to)
        carried_draft_begin(d, c->order, d->from, to);
    return to > d->from;
}

static bool collect_piece(void *arg)
{
    struct carrier *c = arg;
    int rc = deletion_order_holds(c->order) ? 0 : ERR_CLOSED;
    for (uint32_t i = 0; rc == 0 && i < STEPS_PER_PIECE; i++) {
        uint64_t bytes = c->draft.bytes;
        rc = carried_draft_collect(&c->draft, &c->loader);
        if (c->draft.bytes > bytes && !keep_within_limits(c)) {
            finish(c, 0);
            return false;
        }
    }
    if (rc == 0 || rc == ERR_AGAIN)
        return !c->loader.is_loading;
    if (rc == ERR_NOT_FOUND && c->draft.topic_uid > state_last_topic_uid(c->f->state))
        on_collected(c);
    else
        finish(c, rc);
    return false;
}

/* ---- choosing the step ---- */

static void next_step(struct carrier *c)
{
    const struct state *s = c->f->state;
    dl_pos_t from = state_log_begin(s), to = c->order->before;
    clear_step(c);
    if (from >= to || loop_now_ms(c->f->loop) >= c->until_ms) {
        finish(c, 0);
        return;
    }
    if (ends(c, 0))
        return;
    to = MIN(to, from + c->span);
    const struct archive_object *first = state_first_carried(s);
    if (first && first->serial < to) {
        /* Copies free nothing until the log before them goes. */
        bool cut_is_due = c->written - c->written_at_cut >= (uint64_t)c->f->settings->segment_bytes / 4 ||
                          room_for_object(c) < UINT64_MAX;
        if (may_write(c) && (first->serial == from || !cut_is_due)) {
            replace_object(c, first);
            return;
        }
        to = first->serial;
    }
    if (to == from) {
        finish(c, 0);
    } else if (state_archive(s)->head.origin != 0) {
        propose_forgetting(c, first ? MIN(first->serial, c->order->before) : c->order->before);
    } else {
        carried_draft_begin(&c->draft, c->order, from, to);
        pieces_start(c->f->pieces, &c->work);
    }
}

void carrier_start(struct carrier *c, const struct deletion_order *order, uint64_t allowance)
{
    c->order = order;
    c->allowed_until = c->written + allowance;
    c->until_ms = loop_now_ms(c->f->loop) + ROUND_MS;
    if (c->written == c->written_at_start) /* The last deletion has met nothing to carry. */
        c->span = UINT64_C(1) << 56;
    c->written_at_start = c->written;
    next_step(c);
}

uint64_t carrier_written(const struct carrier *c)
{
    return c->written;
}

/* ---- life ---- */

void carrier_submit(struct carrier *c, struct job *job)
{
    ENSURE(!c->f->stopped);
    if (!c->worker)
        c->worker = worker_new(c->f->loop, "carry", 1);
    ENSURE(worker_submit(c->worker, job) == 0);
}

struct carrier *carrier_new(const struct front *f, const struct disk_space_watch *disk_space,
                            deletion_step_fn done, void *arg)
{
    struct carrier *c = mem_new(1, sizeof *c);
    c->f = f;
    c->disk_space = disk_space;
    c->done = done;
    c->arg = arg;
    c->work = (struct piecework){.next = collect_piece, .arg = c};
    c->loader = (struct offset_loader){.f = f, .work = &c->work};
    return c;
}

void carrier_stop(struct carrier *c)
{
    worker_free(c->worker);
    c->worker = NULL;
}

void carrier_free(struct carrier *c)
{
    ENSURE(!c->worker);
    clear_step(c);
    free(c);
}
