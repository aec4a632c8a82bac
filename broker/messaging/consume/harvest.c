/*
 * harvest.c - see harvest.h.
 *
 * The body begins with the messages that have passed. A round reads its candidates into the room behind them, and
 * moves up those that pass. It leaves a gap in front of the candidates, into which the compact ones can grow.
 */
#include "broker/messaging/consume/harvest.h"

#include <stdio.h>
#include <sys/param.h>

#include "broker/messaging/consume/failures.h"
#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/context/counters.h"
#include "broker/state/archive/source.h"
#include "broker/state/base/compact.h"
#include "broker/state/leases/leases.h"
#include "broker/state/migration/migration.h"
#include "broker/state/tables/dispositions.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/runtime/pieces.h"
#include "dledger/node.h"

#define ROWS_AT_ONCE 64u
#define GAP_ROWS_MAX 65536u /* compacted offsets that one harvest may skip beyond HARVEST_ROWS_MAX */

#define SMALL_READ_BYTES 65536u /* See fits_budget. */

#define SQL_ROUND_MIN    8u    /* candidates of a round, though fewer would fill the answer */
#define SQL_PIECE_BUDGET 32768 /* see sql_judge: some tenths of a millisecond at worst */
#define SQL_PIECES_MAX   256u  /* then the message that is being judged is the last one for this answer */
#define SQL_READ_MAX     (4u << 20) /* bytes, after which no further round begins */

struct candidate {
    uint64_t offset, position;
    uint32_t at, size; /* in the body */
    int32_t tag_hash;
    const uint8_t *archived; /* Its bytes in the archive's cache, for this turn; or NULL. */
};

struct harvest {
    const struct front *f;
    const struct group_progress *group_progress;
    struct harvest_order order;
    struct crop crop;
    uint64_t asked_end, began_ms;
    uint32_t gap_rows;
    bool last_round;
    bool from_file; /* not from memory: check the bytes */

    struct sql_machine *machine; /* NULL: the filter is no SQL */
    struct piecework work;
    uint32_t pieces;
    uint64_t read_bytes;
    bool halfway;           /* the machine has stopped within ... */
    struct message message; /* ... this one, which is candidate number `judged` */

    uint32_t count, judged; /* candidates of this round */
    struct candidate candidates[];
};

/* Two unfiltered reads with equal keys have the same result. `applied` is the index of the last applied entry. */
struct shared_read_key {
    dl_index_t applied;
    uint64_t from, end;
    uint32_t topic_uid, queue_id, count_max;
};

struct shared_read {
    struct shared_read_key key;
    struct crop crop; /* It has one reference on its body. */
};

static void begin_round(struct harvest *h);

/* ---- sharing ---- */

/* Returns the leases of a group that has switched from POP, or NULL. A consumer that seeks back wants every message. */
static const struct lease_queue *leases_to_respect(const struct front *f, const struct harvest_order *o)
{
    const struct topic *t = o->skips_acknowledged ? state_topic_by_uid(f->state, o->topic_uid) : NULL;
    const struct lease_queue *leases = t ? state_lease_queue(f->state, o->group, t, o->queue_id) : NULL;
    uint64_t committed;
    bool continues = leases && state_offset(f->state, o->group, o->topic, o->queue_id, &committed) == 0 &&
                     o->from >= committed;
    return continues ? leases : NULL;
}

/* Returns true if the order drops any of these offsets because an operator has skipped it. */
static bool drops_skipped(const struct front *f, const struct harvest_order *o, uint64_t from, uint64_t end)
{
    const struct topic *t = o->keeps_skipped ? NULL : state_topic_by_uid(f->state, o->topic_uid);
    return t && o->queue_id < t->queue_count &&
           state_disposition_count(f->state, &(struct disposition_queue){o->group, t, o->queue_id},
                                   DISPOSITION_SKIPPED, from, end) > 0;
}

static bool may_share(const struct front *f, const struct harvest_order *o)
{
    return o->shared_read && !o->filter && !leases_to_respect(f, o) && !drops_skipped(f, o, o->from, o->end);
}

static struct shared_read_key key_of(const struct front *f, const struct harvest_order *o, uint64_t end)
{
    return (struct shared_read_key){
        state_place(f->state).index, o->from, end, o->topic_uid, o->queue_id, o->count_max};
}

static bool is_same_key(struct shared_read_key a, struct shared_read_key b)
{
    return a.applied == b.applied && a.from == b.from && a.end == b.end && a.topic_uid == b.topic_uid &&
           a.queue_id == b.queue_id && a.count_max == b.count_max;
}

/* A harvest that has read no file has not waited, so the state is still that of its start. */
static void remember_read(const struct harvest *h)
{
    if (h->from_file || h->crop.count == 0 || h->crop.body->cap > SMALL_READ_BYTES ||
        !may_share(h->f, &h->order))
        return;
    struct shared_read *shared = h->order.shared_read;
    buf_unref(shared->crop.body);
    *shared = (struct shared_read){key_of(h->f, &h->order, h->asked_end), h->crop};
    buf_ref(shared->crop.body);
}

struct shared_read *shared_read_new(void)
{
    return mem_new(1, sizeof(struct shared_read));
}

void shared_read_free(struct shared_read *shared)
{
    buf_unref(shared->crop.body);
    free(shared);
}

/* ---- the end ---- */

/* Move the messages that have passed to a body of `size` bytes. */
static void resize_body(struct harvest *h, size_t size)
{
    struct buf *old = h->crop.body, *body = buf_new(size);
    if (old) {
        memcpy(body->data, old->data, old->len);
        body->len = old->len;
    }
    buf_unref(old);
    h->crop.body = body;
}

/* Returns true for a failed delivery: the error is not temporary, and neither client nor message has gone. */
static bool is_failure(int err)
{
    return err != 0 && err != ERR_AGAIN && err != ERR_BUSY && err != ERR_CLOSED && err != ERR_NOT_FOUND;
}

/* Messages that have passed are given in spite of an error: the next pull will meet it again. */
static void finish(struct harvest *h, int err)
{
    const struct buf *body = h->crop.body;
    if (h->judged < h->count)
        h->crop.next = h->candidates[h->judged].offset;
    if (h->crop.count > 0 && body->len < body->cap / 4) /* a connection's limit counts only what is used */
        resize_body(h, body->len);
    h->crop.err = h->crop.count == 0 || err == ERR_CLOSED ? err : 0;
    if (is_failure(h->crop.err))
        failures_note(h->group_progress,
                      (struct group_queue){h->order.group, h->order.topic_uid, h->order.queue_id},
                      h->crop.next, h->crop.what);
    remember_read(h);
    h->order.done(h->order.arg, &h->crop);
    buf_unref(h->crop.body);
    free(h->machine);
    free(h);
}

static void fail(struct harvest *h, const char *what, int err)
{
    snprintf(h->crop.what, sizeof h->crop.what, "%s", what);
    finish(h, err);
}

/* ---- judging ---- */

/* Decodes it, and checks all that a filter looks at. A message without a seal has a checksum of its body only. With a
 * damaged tag it would look like one that the consumer does not want, and nobody would ever get it: the index knows the
 * tag as well. */
static bool can_be_judged(struct harvest *h, struct candidate *c)
{
    struct message *m = &h->message;
    struct buf *body = h->crop.body;
    const uint8_t *data = body->data + c->at;
    if (compact_is(data)) {
        if (compact_expand(data, c->size, body->data + body->len, m) != 0)
            return false;
        c->at = body->len;
        c->size = m->total_size;
        return true;
    }
    if (message_decode(data, c->size, false, m) != 0 || m->total_size != c->size)
        return false;
    return !h->from_file || (message_seal_holds(data, m) &&
                             message_tag_hash(message_property(m->properties, "TAGS")) == c->tag_hash);
}

/* The answer ends before it. Only when it is the round's first one, that is an error. */
static int report_damage(struct harvest *h, const struct candidate *c)
{
    LOG_ERROR("message in the log is damaged", "topic=%s queue=%u offset=%llu position=%llu",
              h->order.topic.p, h->order.queue_id, (unsigned long long)c->offset,
              (unsigned long long)c->position);
    dl_store_suspect(h->f->store, c->position);
    snprintf(h->crop.what, sizeof h->crop.what, "message at position %llu is damaged on this replica",
             (unsigned long long)c->position);
    h->last_round = true;
    return h->judged > 0 ? 0 : ERR_DAMAGED;
}

static void report_mismatch(const struct harvest *h, const struct candidate *c)
{
    metric_add(&h->f->counters->sql_mismatches, 1);
    LOG_WARN_EVERY(10000, "an SQL filter drops a message whose property is of another type",
                   "group=%s topic=%s queue=%u offset=%llu", h->order.group.p, h->order.topic.p,
                   h->order.queue_id, (unsigned long long)c->offset);
}

static void keep(struct harvest *h, const struct candidate *c)
{
    struct buf *body = h->crop.body;
    message_patch(body->data + c->at, c->offset,
                  state_client_position_of(h->f->state, body->data + c->at, c->position));
    if (c->at != body->len)
        memmove(body->data + body->len, body->data + c->at, c->size);
    body->len += c->size;
    h->crop.count++;
}

static enum sql_verdict verdict_on(struct harvest *h, int64_t *budget)
{
    if (h->machine)
        return sql_judge(h->machine, h->message.properties, budget);
    return filter_message(h->order.filter, &h->message) ? SQL_PASSES : SQL_FAILS;
}

/* 0: the round is over. ERR_AGAIN: this piece is. ERR_DAMAGED. */
static int judge(struct harvest *h)
{
    int64_t budget = SQL_PIECE_BUDGET;
    while (h->judged < h->count) {
        struct candidate *c = &h->candidates[h->judged];
        if (!h->halfway && !can_be_judged(h, c))
            return report_damage(h, c);
        if (h->crop.count > 0 && h->crop.body->len + c->size > h->f->settings->pull_bytes_max) {
            h->last_round = true; /* It was chosen by its compact size. */
            break;
        }
        enum sql_verdict verdict = verdict_on(h, &budget);
        h->halfway = verdict == SQL_UNFINISHED;
        if (h->halfway)
            return ERR_AGAIN;
        if (verdict == SQL_PASSES && h->from_file && !message_body_is_intact(&h->message))
            return report_damage(h, c);
        if (verdict == SQL_PASSES)
            keep(h, c);
        else if (verdict == SQL_MISMATCH)
            report_mismatch(h, c);
        h->judged++;
        if (h->crop.count == h->order.count_max || h->pieces >= SQL_PIECES_MAX) {
            h->last_round = true;
            break;
        }
    }
    return 0;
}

/* Time has passed since the last round: the topic may have been deleted and made again, or the log cut at its front. */
static bool may_go_on(const struct harvest *h)
{
    const struct harvest_order *o = &h->order;
    if (h->last_round || h->read_bytes >= SQL_READ_MAX || h->crop.next == o->end)
        return false;
    const struct topic *t = state_topic(h->f->state, o->topic);
    uint64_t min, max;
    return t && t->uid == o->topic_uid &&
           state_queue_bounds(h->f->state, o->topic, o->queue_id, &min, &max) == 0 && min <= h->crop.next &&
           max >= o->end;
}

/* A long condition takes far more memory than a small message, and each pull may bring another one. */
static size_t waiting_bytes(const struct harvest *h)
{
    return h->crop.body->cap + h->order.count_max * sizeof h->candidates[0] + h->order.pull_bytes;
}

static bool judge_piece(void *arg)
{
    struct harvest *h = arg;
    bool gone = h->f->stopped || (h->order.handle.id != 0 && !client_handle_is_open(&h->order.handle));
    h->pieces++;
    int rc = gone ? ERR_CLOSED : judge(h);
    if (rc == ERR_AGAIN)
        return true;
    h->f->counters->sql_waiting_bytes -= waiting_bytes(h);
    if (rc == 0 && may_go_on(h))
        begin_round(h);
    else
        finish(h, rc);
    return false;
}

static void drop(void *arg)
{
    finish(arg, ERR_CLOSED);
}

static void on_bytes_read(void *arg, int err)
{
    struct harvest *h = arg;
    if (err) {
        fail(h, "the log cannot be read", err);
    } else if (!h->machine) {
        finish(h, judge(h));
    } else if (h->f->counters->sql_waiting_bytes >= HARVEST_SQL_BYTES_MAX) {
        fail(h, "too many messages wait for SQL filters", ERR_BUSY);
    } else {
        h->f->counters->sql_waiting_bytes += waiting_bytes(h);
        pieces_start(h->f->pieces, &h->work);
    }
}

/* ---- bytes ---- */

static void on_cold_read(void *arg, int err)
{
    struct harvest *h = arg;
    h->f->counters->cold_read_bytes -= h->crop.body->cap;
    h->last_round |= loop_now_ms(h->f->loop) >= h->began_ms + HARVEST_DISK_MS;
    on_bytes_read(h, err);
}

/* Copies the first messages if only the archive has them, and returns how many. */
static uint32_t read_archived(struct harvest *h)
{
    uint32_t count = 0;
    for (const struct candidate *c = h->candidates; count < h->count && c->archived; c++, count++)
        memcpy(h->crop.body->data + c->at, c->archived, c->size);
    h->from_file |= count > 0;
    return count;
}

/* Copy all messages. The read worker reads those that would delay the loop, all together. */
static void read_bytes(struct harvest *h)
{
    struct dl_range *ranges = mem_resize(NULL, h->count, sizeof *ranges);
    uint32_t count = 0;
    for (const struct candidate *c = h->candidates + read_archived(h); c < h->candidates + h->count; c++)
        ranges[count++] = (struct dl_range){c->position, c->size, h->crop.body->data + c->at};
    uint32_t cold_count = dl_store_read_ranges(h->f->store, ranges, count, &h->from_file);
    if (cold_count == 0) {
        free(ranges);
        on_bytes_read(h, 0);
        return;
    }
    h->from_file = true;
    h->f->counters->cold_read_bytes += h->crop.body->cap;
    if (dl_store_read_async(h->f->store, ranges, cold_count, on_cold_read, h) != 0)
        on_cold_read(h, ERR_BUSY);
    free(ranges);
}

/* ---- rows ---- */

/* Make candidates of those that may pass, up to `wanted`. *bytes: the body's length with them. False: no more fit. */
static bool take_rows(struct harvest *h, const struct index_row *rows, uint32_t n, uint32_t wanted,
                      uint32_t *bytes)
{
    const struct lease_queue *leases = leases_to_respect(h->f, &h->order);
    const struct topic *t = state_topic(h->f->state, h->order.topic);
    dl_pos_t local_begin = state_local_begin(h->f->state, t);
    bool has_skipped = drops_skipped(h->f, &h->order, h->crop.next, h->crop.next + n);
    for (const struct index_row *r = rows; r < rows + n && h->count < wanted; r++) {
        bool is_acknowledged = leases && h->crop.next < leases->cursor && !state_lease(leases, h->crop.next);
        bool is_skipped = has_skipped && drops_skipped(h->f, &h->order, h->crop.next, h->crop.next + 1);
        /* size 0: the log has forgotten the message, or compaction has removed it */
        if (r->size > 0 && !is_acknowledged && !is_skipped && filter_row(h->order.filter, r)) {
            if (*bytes > 0 && *bytes + r->size > h->f->settings->pull_bytes_max)
                return false;
            const uint8_t *archived =
                r->position < local_begin
                    ? state_archived_bytes(h->f->state, t, h->order.queue_id, h->crop.next)
                    : NULL;
            h->candidates[h->count++] =
                (struct candidate){h->crop.next, r->position, *bytes, r->size, r->tag_hash, archived};
            *bytes += r->size;
        }
        h->crop.position = r->position;
        h->crop.next++;
    }
    return h->count < wanted;
}

/* 0, or ERR_AGAIN: the block at crop.next has to be loaded first. */
static int find_candidates(struct harvest *h, uint32_t *bytes)
{
    const struct harvest_order *o = &h->order;
    uint32_t wanted = o->count_max - h->crop.count;
    if (h->machine && wanted < SQL_ROUND_MIN)
        wanted = SQL_ROUND_MIN;
    for (bool room = true; room && h->crop.next < o->end;) {
        struct index_row rows[ROWS_AT_ONCE];
        uint32_t n = (uint32_t)MIN(o->end - h->crop.next, ROWS_AT_ONCE);
        if ((!o->filter || h->machine) && h->gap_rows == 0) /* each row is a candidate */
            n = MIN(n, wanted - h->count);
        int rc = state_rows(h->f->state, o->topic, o->queue_id, h->crop.next, n, rows, &n);
        if (rc)
            return rc == ERR_AGAIN ? rc : 0;
        if (rows[0].size == 0 && rows[n - 1].size == 0 && h->gap_rows < GAP_ROWS_MAX) {
            h->gap_rows += n;
            h->order.end = MIN(h->asked_end, h->order.end + n);
        }
        room = take_rows(h, rows, n, wanted, bytes);
    }
    return 0;
}

/* The client's unread responses count, so that it is slowed down before its connection is closed. One read always
 * fits, however large it is. A small one, as at a queue's end, may exceed the budget by a quarter: otherwise lagging
 * consumers would delay those that keep up. */
static bool fits_budget(const struct front *f, const struct harvest_order *o, uint32_t bytes)
{
    uint64_t used = f->counters->cold_read_bytes + f->counters->sql_waiting_bytes;
    if (o->handle.id != 0)
        used += client_handle_backlog(&o->handle);
    uint64_t budget = (uint64_t)f->settings->reads_max_bytes;
    return used == 0 || used + bytes <= budget + (bytes <= SMALL_READ_BYTES ? budget / 4 : 0);
}

/* Moves the candidates back by as much as they may grow, and returns that. */
static uint32_t leave_gap(struct harvest *h)
{
    uint32_t gap = 0;
    for (uint32_t i = 0; i < h->count; i++)
        gap += h->candidates[i].size <= COMPACT_MAX_BYTES ? COMPACT_GROWTH_MAX : 0;
    for (uint32_t i = 0; i < h->count; i++)
        h->candidates[i].at += gap;
    return gap;
}

static void begin_round(struct harvest *h)
{
    const struct buf *body = h->crop.body;
    uint32_t kept = body ? body->len : 0, bytes = kept;
    h->count = h->judged = 0;
    int rc = find_candidates(h, &bytes);
    if (h->count == 0) {
        finish(h, h->read_bytes > 0 ? 0 : rc); /* a pull that started over would have its limits anew */
        return;
    }
    bytes += leave_gap(h);
    if (!fits_budget(h->f, &h->order, bytes)) {
        LOG_WARN_EVERY(10000, "readsMaxBytes slows consumers down", "group=%s topic=%s", h->order.group.p,
                       h->order.topic.p);
        fail(h, "too many messages are being read (readsMaxBytes)", ERR_BUSY);
        return;
    }
    if (!body || body->cap < bytes)
        resize_body(h, h->machine ? bytes + bytes / 4 : bytes); /* further rounds should fit, too */
    h->read_bytes += bytes - kept;
    read_bytes(h);
}

/* Returns true if it has answered the order with the result of an earlier, equal one. */
static bool answer_from_shared_read(const struct front *f, const struct harvest_order *o)
{
    if (!may_share(f, o) || !is_same_key(o->shared_read->key, key_of(f, o, o->end)) ||
        !fits_budget(f, o, o->shared_read->crop.body->cap))
        return false;
    struct crop crop = o->shared_read->crop; /* `done` may start another harvest. */
    buf_ref(crop.body);
    o->done(o->arg, &crop);
    buf_unref(crop.body);
    return true;
}

void harvest_start(const struct front *f, const struct group_progress *group_progress,
                   const struct harvest_order *order)
{
    if (answer_from_shared_read(f, order))
        return;
    const struct sql *sql = filter_sql(order->filter);
    struct harvest *h =
        mem_resize(NULL, 1, sizeof *h + MAX(order->count_max, SQL_ROUND_MIN) * sizeof h->candidates[0]);
    *h = (struct harvest){.f = f,
                          .group_progress = group_progress,
                          .order = *order,
                          .crop.next = MAX(order->from, MIN(order->unmatched_to, order->end)),
                          .asked_end = order->end,
                          .began_ms = loop_now_ms(f->loop),
                          .machine = sql ? sql_machine_new(sql) : NULL,
                          .work = {.next = judge_piece, .drop = drop, .arg = h, .client = order->client}};
    h->order.end = MIN(order->end, h->crop.next + HARVEST_ROWS_MAX);
    begin_round(h);
}

static void on_free(void *self, const struct front_event *)
{
    shared_read_free(self);
}

const struct module shared_read_module = {{
    [EVENT_FREE] = on_free,
}};
