/* topic_walker.c - finds one topic's messages in the archive's objects and log, by the index of a replayed state. */
#include "tools/mqrecover/topic_walker.h"

#include <inttypes.h>
#include <sys/param.h>

#include "broker/messaging/transaction/transactions.h"
#include "broker/pipeline/message/parking.h"
#include "broker/state/archive/archive.h"
#include "broker/state/archive/source.h"
#include "broker/state/base/compact.h"
#include "broker/state/migration/migration.h"
#include "broker/state/static/static.h"
#include "common/base/mem.h"
#include "dledger/store/store.h"

const struct topic *walker_topic(const struct walker *w)
{
    return state_topic_by_uid(w->state, w->uid);
}

/* The state keeps queues that were removed. No reader got their messages at the moment. */
static bool is_wanted(const struct walker *w, uint32_t queue_id)
{
    const struct topic *t = walker_topic(w);
    if (queue_id >= topic_queues(t))
        return false;
    return w->is_outbox || !w->source->is_wanted ||
           (queue_id < w->source->wanted_count && w->source->is_wanted[queue_id]);
}

int walker_pass_damage(struct walker *w, int rc, struct err *err)
{
    if (rc != ERR_DAMAGED || w->is_stopped)
        return rc;
    rc = w->source->on_damage(w->source->arg, err);
    w->is_stopped = rc != 0;
    return rc;
}

/* Gives a message the form that it would have had in its queue. Returns false if it was not meant for the topic. */
static bool readdress(const struct walker *w, struct stored *m, uint8_t *properties)
{
    static const char *const added[] = {PROP_REAL_TOPIC, PROP_REAL_QUEUE,      PROPERTY_HALF_OFFSET,
                                        PROPERTY_REASON, PROPERTY_LAST_ANSWER, NULL};
    struct message real = {.properties = m->properties};
    if (!unpark_message(&real) || !str_is(real.topic, w->source->topic))
        return false;
    m->queue_id = real.queue_id;
    if ((m->sys_flag & SYS_TRANSACTION) != 0)
        m->properties = properties_with(m->properties, added, STR(""), properties);
    return true;
}

int walker_visit(struct walker *w, const uint8_t *bytes, struct located at, struct err *err)
{
    uint8_t expanded[COMPACT_MAX_BYTES + COMPACT_GROWTH_MAX], properties[MESSAGE_PROPERTIES_MAX];
    struct message decoded;
    struct source_message m = {0};
    struct rd in = rd_of(bytes, at.size);
    if (at.size >= COMPACT_FIXED_BYTES && at.size <= COMPACT_MAX_BYTES && compact_is(bytes) &&
        compact_expand(bytes, at.size, expanded, &decoded) == 0)
        in = rd_of(expanded, decoded.total_size);
    const uint8_t *record = in.p;
    if (stored_next(&in, &m.stored, err) != 0 || m.stored.damaged)
        return walker_pass_damage(
            w, err_set(err, ERR_DAMAGED, "the message at position %" PRIu64 " is damaged", at.position), err);
    if (w->is_outbox || (at.queue_id == NO_QUEUE && str_is(m.stored.topic, TOPIC_GIVEN_UP))) {
        if (!readdress(w, &m.stored, properties))
            return 0;
        at = (struct located){at.position, at.size, NO_QUEUE, at.position};
    }
    const struct static_topic *st = at.queue_id != NO_QUEUE ? walker_topic(w)->static_topic : NULL;
    bool has_piece = st && at.queue_id < walker_topic(w)->queue_count && st->slots[at.queue_id].piece;
    if (st && !has_piece && at.offset != NO_OFFSET)
        return err_set(err, ERR_INVALID,
                       "queue %" PRIu64
                       " had left the static topic by that moment: name an earlier one with --since",
                       at.queue_id);
    m.queue_id = at.queue_id == NO_QUEUE ? (uint32_t)m.stored.queue_id
                 : has_piece             ? st->slots[at.queue_id].logical_id
                                         : (uint32_t)at.queue_id;
    m.stored.queue_id = at.queue_id == NO_QUEUE ? -1 : (int32_t)at.queue_id;
    m.stored.queue_offset = (int64_t)at.offset;
    m.stored.physical_offset = (int64_t)state_client_position_of(w->state, record, at.position);
    int rc = w->source->visit(w->source->arg, &m, err);
    w->is_stopped = rc != 0;
    return rc;
}

/* ---- messages without an index ---- */

struct rd walker_split_entry(const struct chunk_entry *entry, struct str *command)
{
    struct rd body = rd_of(entry->record + DL_RECORD_HEAD, entry->head.len - DL_RECORD_HEAD);
    *command = STR("");
    if (command_has_only_messages(entry->head.kind))
        return body;
    if (!state_command_carries(entry->head.kind))
        return rd_of(body.p, 0);
    *command = rd_str(&body, rd_le32(&body));
    return body;
}

dl_pos_t walker_position_in(const struct chunk_entry *entry, const uint8_t *bytes)
{
    return entry->head.pos + (uint64_t)(bytes - entry->record);
}

int walker_visit_if_own(struct walker *w, const uint8_t *bytes, struct located at, struct err *err)
{
    struct message m;
    if (compact_decode_either(bytes, at.size, &m) != 0 ||
        !str_is(m.topic, w->is_outbox ? TOPIC_OUTBOX : w->source->topic))
        return 0;
    if (at.queue_id != NO_QUEUE)
        at.queue_id = (uint32_t)m.queue_id;
    if (w->source->is_wanted && at.queue_id != NO_QUEUE && !is_wanted(w, (uint32_t)at.queue_id))
        return 0;
    return walker_visit(w, bytes, at, err);
}

int walker_scan_entry(struct walker *w, const struct chunk_entry *entry, bool is_deleted, struct err *err)
{
    struct rd left = walker_split_entry(entry, &(struct str){0});
    struct message m;
    int rc = 0;
    while (rc == 0 && rd_left(&left) > 0 && compact_decode_either(left.p, rd_left(&left), &m) == 0) {
        struct located at = {walker_position_in(entry, left.p), m.total_size, is_deleted ? NO_QUEUE : 0,
                             NO_OFFSET};
        rc = walker_visit_if_own(w, rd_take(&left, m.total_size), at, err);
    }
    return rc;
}

static int on_salvaged_entry(void *arg, const struct chunk_entry *entry, struct err *err)
{
    return walker_scan_entry(arg, entry, false, err);
}

static int on_salvaged_message(void *arg, const uint8_t *bytes, const struct message_row *row,
                               struct err *err)
{
    return walker_visit_if_own(arg, bytes, (struct located){row->position, row->size, 0, NO_OFFSET}, err);
}

/* If `rc` is damage that may be passed, this visits what the archive still has between the two positions. */
static int salvage_after(struct walker *w, int rc, dl_pos_t from, dl_pos_t to, struct err *err)
{
    if (rc == 0)
        return 0;
    const struct archived_topic *archived = state_archived_topic(walker_topic(w));
    w->salvage.arg = w;
    rc = walker_pass_damage(w, rc, err);
    return rc != 0 ? rc : salvage_read(&w->salvage, MAX(from, archived ? archived->begin : 0), to, err);
}

/* ---- objects ---- */

static bool is_ahead(const struct walker *w, uint64_t queue, uint64_t offset)
{
    return archive_topic_uid(queue) == w->uid && is_wanted(w, archive_queue_id(queue)) &&
           offset >= w->next[archive_queue_id(queue)];
}

static int visit_messages(struct walker *w, const uint8_t *base, const struct rows *messages, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < messages->count; i++) {
        const struct message_row *m = rows_at(messages, i);
        if (is_ahead(w, m->queue, m->offset))
            rc = walker_visit(w, base + m->at,
                              (struct located){m->position, m->size, archive_queue_id(m->queue), m->offset},
                              err);
    }
    return rc;
}

static int read_block(struct walker *w, const char *name, struct extent block, struct err *err)
{
    struct buf *bytes;
    struct str contents;
    struct page page = {0};
    int rc = vault_read_block(w->source->log->vault, name, block, &bytes, &contents, err);
    rc = rc != 0 ? rc : page_decode(PAGE_MESSAGES, contents, name, &page, err);
    rc = rc != 0 ? rc : visit_messages(w, page.messages, &page.rows, err);
    rows_release(&page.rows);
    buf_unref(bytes);
    return rc;
}

struct carried_copy {
    const struct archive_object *object;
    struct buf *bytes;
};

static int copy_carried(void *arg, const struct chunk_entry *entry, struct err *err)
{
    struct carried_copy *copy = arg;
    const struct archive_object *o = copy->object;
    (void)err;
    if (o->serial >= entry->head.pos && o->serial + o->size == entry->head.pos + entry->head.len)
        copy->bytes = buf_copy(entry->record + (o->serial - entry->head.pos), o->size);
    return 0;
}

/* The log has carried this object since before the archive began, so it is in a chunk. */
static int read_carried(struct walker *w, const struct archive_object *o, struct err *err)
{
    const struct rows *chunks = &w->source->log->chunks;
    struct carried_copy copy = {o, NULL};
    struct rows runs = ROWS_OF(struct run_row), messages = ROWS_OF(struct message_row);
    uint32_t index = 0;
    while (index < chunks->count && ((const struct chunk_name *)rows_at(chunks, index))->end <= o->serial)
        index++;
    const struct chunk_name *chunk = index < chunks->count ? rows_at(chunks, index) : NULL;
    int rc =
        chunk ? shipped_log_read(w->source->log, chunk->first, chunk->last, copy_carried, &copy, err) : 0;
    if (rc == 0 && !copy.bytes)
        rc = err_set(err, ERR_DAMAGED, "the archive's log lacks the messages carried at position %" PRIu64,
                     o->serial);
    else if (rc == 0 &&
             (rc = object_decode_carried(o, copy.bytes->data, copy.bytes->data, &runs, &messages, err)) == 0)
        rc = visit_messages(w, copy.bytes->data, &messages, err);
    for (uint32_t i = 0; rc == 0 && i < runs.count; i++) {
        const struct run_row *run = rows_at(&runs, i);
        if (is_ahead(w, run->queue, run->end))
            w->next[archive_queue_id(run->queue)] = run->end;
    }
    rows_release(&runs);
    rows_release(&messages);
    buf_unref(copy.bytes);
    w->lost_to = rc != 0 ? o->to : w->lost_to;
    return walker_pass_damage(w, rc, err);
}

static int read_object(struct walker *w, const struct archive_object *o, struct err *err)
{
    struct vault *vault = w->source->log->vault;
    struct object_name name = layout_data_name(vault_layout(vault), o);
    struct rows runs;
    uint64_t read_to = 0; /* Small runs share a block. */
    bool is_in_log = o->from >= state_local_begin(w->state, walker_topic(w));
    int rc = object_fetch_runs(vault, o, &runs, err);
    for (uint32_t i = 0; rc == 0 && i < runs.count; i++) {
        const struct run_row *run = rows_at(&runs, i);
        if (run->end == 0 || !is_ahead(w, run->queue, run->end - 1))
            continue;
        if (run->block.len > 0 && run->block.at >= read_to) {
            rc = read_block(w, name.text, run->block, err);
            read_to = run->block.at + run->block.len;
        }
        if (rc == 0)
            w->next[archive_queue_id(run->queue)] = run->end;
    }
    rows_release(&runs);
    if (rc == ERR_DAMAGED && is_in_log && !w->is_stopped) {
        w->log_from = o->from;
        return 0;
    }
    w->lost_to = rc != 0 ? o->to : w->lost_to;
    return salvage_after(w, rc, o->from, o->to, err);
}

static int read_objects(struct walker *w, struct err *err)
{
    struct archive_view view = {0};
    if (state_archived_topic(walker_topic(w)))
        state_archive_view(w->state, walker_topic(w), &view);
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < view.count && archive_view_at(&view, i)->from < w->log_from; i++) {
        const struct archive_object *o = archive_view_at(&view, i);
        rc = object_is_carried(o) ? read_carried(w, o, err) : read_object(w, o, err);
    }
    for (uint32_t id = 0; w->lost_to > 0 && id < walker_topic(w)->queue_count; id++) {
        dl_pos_t from = MAX(w->lost_to, state_log_begin(w->state));
        w->next[id] = MAX(w->next[id], state_offset_at(w->state, walker_topic(w), id, from).low);
    }
    return rc;
}

/* ---- the log up to the moment ---- */

static void on_loaded(void *arg, int rc)
{
    *(int *)arg = rc;
}

static int find_row(const struct walker *w, uint32_t queue_id, struct index_row *row)
{
    struct str topic = str_of(walker_topic(w)->name);
    uint32_t count;
    int rc = state_rows(w->state, topic, queue_id, w->next[queue_id], 1, row, &count), loaded = 0;
    if (rc != ERR_AGAIN)
        return rc;
    rc = state_load_rows(w->state, topic, queue_id, w->next[queue_id], on_loaded, &loaded);
    while (worker_run_one(w->source->replay->worker))
        continue;
    rc = rc != 0 ? rc : loaded;
    return rc != 0 ? rc : state_rows(w->state, topic, queue_id, w->next[queue_id], 1, row, &count);
}

/* Notes where the queue's next messages lie, as far as they begin before the position `end`. */
static int locate(struct walker *w, uint32_t queue_id, dl_pos_t end, struct err *err)
{
    uint64_t min, max, *next = &w->next[queue_id];
    if (!is_wanted(w, queue_id))
        return 0;
    ENSURE(state_queue_bounds(w->state, str_of(walker_topic(w)->name), queue_id, &min, &max) == 0);
    for (*next = MAX(*next, min); *next < max; ++*next) {
        struct index_row row;
        int rc = find_row(w, queue_id, &row);
        if (rc != 0)
            return err_set(err, ERR_DAMAGED,
                           "offset %" PRIu64 " of queue %u is not in the snapshot's index: %s", *next,
                           queue_id, err_text(rc));
        if (row.position >= end)
            break;
        if (row.size > 0 && row.position >= MAX(w->lost_to, state_log_begin(w->state)))
            rows_add(&w->located, &(struct located){row.position, row.size, queue_id, *next});
    }
    return 0;
}

static int visit_located(void *arg, const struct chunk_entry *entry, struct err *err)
{
    struct walker *w = arg;
    dl_pos_t begin = entry->head.pos, end = begin + entry->head.len;
    int rc = 0;
    for (; rc == 0 && w->visited < w->located.count; w->visited++) {
        const struct located *at = rows_at(&w->located, w->visited);
        if (at->position >= end)
            return 0;
        if (at->position < begin || at->size > end - at->position)
            return err_set(err, ERR_DAMAGED, "the archive's log lacks offset %" PRIu64 " of queue %" PRIu64,
                           at->offset, at->queue_id);
        rc = walker_visit(w, entry->record + (at->position - begin), *at, err);
    }
    w->located.count = w->visited = 0;
    return rc;
}

/* Only chunks with a message of the topic are fetched. */
static int read_chunk(struct walker *w, const struct chunk_name *chunk, struct err *err)
{
    int rc = 0;
    for (uint32_t id = 0; rc == 0 && id < walker_topic(w)->queue_count; id++)
        rc = locate(w, id, chunk->end, err);
    if (rc != 0 || w->located.count == 0)
        return rc;
    rows_sort(&w->located);
    rc = shipped_log_read(w->source->log, chunk->first, chunk->last, visit_located, w, err);
    ENSURE(rc != 0 || w->located.count == 0);
    return rc;
}

/* Moves all queues to their ends. Returns true if that has skipped a message. */
static bool skip_rest(struct walker *w)
{
    bool has_skipped = false;
    for (uint32_t id = 0; id < walker_topic(w)->queue_count; id++) {
        uint64_t min, max;
        ENSURE(state_queue_bounds(w->state, str_of(walker_topic(w)->name), id, &min, &max) == 0);
        has_skipped |= w->next[id] < max;
        w->next[id] = max;
    }
    w->located.count = w->visited = 0;
    return has_skipped;
}

static int read_earlier_log(struct walker *w, struct err *err)
{
    const struct rows *chunks = &w->source->log->chunks;
    dl_pos_t done_to = w->log_from, end = state_place(w->state).end;
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < chunks->count; i++) {
        const struct chunk_name *chunk = rows_at(chunks, i);
        if (chunk->end <= done_to || chunk->first > state_applied(w->state))
            continue;
        rc = read_chunk(w, chunk, err);
        done_to = rc == 0 ? chunk->end : done_to;
    }
    if (skip_rest(w) && rc == 0 && done_to < end)
        rc = err_set(err, ERR_DAMAGED, "the archive's log lacks the positions %" PRIu64 " to %" PRIu64,
                     done_to, end);
    return salvage_after(w, rc, done_to, end, err);
}

int walker_read_present(struct walker *w, const struct topic *t, struct err *err)
{
    ENSURE(t);
    bool has_messages = false;
    w->uid = t->uid;
    w->log_from = state_archive(w->state)->head.end;
    for (uint32_t id = 0; id < t->queue_count; id++) {
        uint64_t min, max, forwarded;
        ENSURE(state_queue_bounds(w->state, str_of(t->name), id, &min, &max) == 0);
        if (w->is_outbox && state_offset(w->state, STR(OUTBOX_GROUP), STR(TOPIC_OUTBOX), id, &forwarded) == 0)
            min = MAX(min, forwarded);
        w->next[id] = is_wanted(w, id) ? min : max;
        has_messages |= w->next[id] < max;
    }
    int rc = has_messages ? read_objects(w, err) : 0;
    return rc != 0 ? rc : read_earlier_log(w, err);
}

int walker_visit_arrivals(struct walker *w, const struct chunk_entry *entry, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < w->arrivals.count; i++)
        rc = locate(w, (uint32_t)w->arrivals.values[i], UINT64_MAX, err);
    w->arrivals.count = 0;
    if (w->located.count > 1)
        rows_sort(&w->located);
    return rc != 0 ? rc : visit_located(w, entry, err);
}

struct walker walker_of(const struct topic_source *source, bool is_outbox)
{
    return (struct walker){
        .source = source,
        .state = source->replay->state,
        .next = mem_new(QUEUES_MAX, sizeof(uint64_t)),
        .arrivals = {.columns = 1},
        .located = ROWS_OF(struct located),
        .salvage = {.log = source->log, .on_entry = on_salvaged_entry, .on_message = on_salvaged_message},
        .is_outbox = is_outbox};
}

void walker_release(struct walker *w)
{
    rows_release(&w->located);
    rows_release(&w->arrivals);
    salvage_release(&w->salvage);
    free(w->next);
}
