/* builder.c - collects the steps and messages of a round, and reads index rows and messages for it; see builder.h. */
#include "broker/messaging/pop/builder.h"

#include <stdio.h>
#include <sys/param.h>

#include "broker/messaging/consume/failures.h"
#include "broker/messaging/pop/retries.h"
#include "broker/pipeline/config/settings.h"
#include "broker/state/archive/source.h"
#include "common/base/mem.h"

#define READ_AHEAD_IN_QUEUE 16u  /* Limits the index blocks that are read ahead in one queue. */
#define READ_AHEAD_BLOCKS   64u  /* Limits those in all queues of a topic. */
#define READ_AHEAD_STRIDE   170u /* An index block has so many rows. Only speed depends on this number. */
#define ARCHIVE_WAIT_MS     250u /* The other queues and pops of a group wait so long for the archive. */
#define NO_ARCHIVE          "the archive cannot be read"

/* ---- steps and messages ---- */

void builder_add_step(struct builder *b, struct lease_step step)
{
    struct round *r = &b->round;
    step.queue_id = b->queue_id;
    r->steps = mem_grow(r->steps, r->step_count, &b->step_cap, sizeof *r->steps);
    r->steps[r->step_count++] = step;
}

void builder_add_run(struct builder *b, uint8_t kind, uint64_t from, uint64_t end, uint64_t key)
{
    struct round *r = &b->round;
    if (end <= from || r->pop->kind == POP_PEEK)
        return;
    struct lease_step *last = r->step_count > b->claimed_steps ? &r->steps[r->step_count - 1] : NULL;
    if (last && last->kind == kind && last->key == key)
        last->count += (uint32_t)(end - from);
    else
        builder_add_step(b, (struct lease_step){
                                .kind = kind, .offset = from, .count = (uint32_t)(end - from), .key = key});
}

void builder_claim_steps(struct builder *b)
{
    b->has_claimed |= b->claimed_steps < b->round.step_count;
    for (; b->claimed_steps < b->round.step_count; b->claimed_steps++)
        claims_add(&b->d->claims, &b->round.steps[b->claimed_steps]);
}

struct round_message builder_message_at(const struct builder *b, const struct buf *body, uint32_t at)
{
    return (struct round_message){.data = body->data + at,
                                  .offset = get_be64(body->data + at + MESSAGE_QUEUE_OFFSET_AT),
                                  .size = get_be32(body->data + at),
                                  .queue_id = b->queue_id};
}

struct message builder_decode(const struct round_message *message)
{
    struct message m;
    ENSURE(message_decode(message->data, message->size, false, &m) == 0); /* The harvest has checked it. */
    return m;
}

bool builder_fits(struct builder *b, const struct round_message *message)
{
    const struct round *r = &b->round;
    b->is_full =
        builder_wanted(b) == 0 || builder_judge(b, message) == NOT_EVALUATED ||
        (r->message_count > 0 && (int64_t)r->message_bytes + message->size > b->f->settings->pull_bytes_max);
    return !b->is_full;
}

void builder_add_message(struct builder *b, struct buf *body, struct round_message message)
{
    struct round *r = &b->round;
    if (r->buffer_count == 0 || r->buffers[r->buffer_count - 1] != body)
        r->buffers[r->buffer_count++] = buf_ref(body);
    message.step = r->step_count - 1;
    r->messages[r->message_count++] = message;
    r->message_bytes += message.size;
}

enum filter_verdict builder_judge(const struct builder *b, const struct round_message *message)
{
    enum filter_verdict verdict =
        b->matching ? matching_verdict(b->matching, message->offset) : WANTED_BY_MEMBER;
    if (!b->round.pop->home || verdict == NOT_EVALUATED)
        return verdict;
    struct message m = builder_decode(message);
    if (!retries_is_for(b->round.pop, &m))
        return WANTED_BY_OTHERS;
    /* The group wanted a retry once. If no filter accepts it now, it goes to any member, as in a pull. */
    return verdict == WANTED_BY_NOBODY ? WANTED_BY_MEMBER : verdict;
}

uint32_t builder_wanted(const struct builder *b)
{
    const struct pop *pop = b->round.pop;
    /* Retries may have keys, so the limit of a FIFO pop holds for them. */
    return (pop->home ? MIN(pop->count_max, POP_MESSAGES_MAX) : pop->count_max) - b->round.message_count;
}

/* ---- reads ---- */

static void resume(struct builder *b)
{
    b->is_waiting = false;
    if (!b->is_running)
        b->run(b);
}

void builder_visit_again(struct builder *b)
{
    b->visits--;
    b->scans++;
    b->finds = 0;
    b->lease_count = 0;
}

/* Leaves the queue, and remembers the error. */
static void leave_queue(struct builder *b, int err, const char *what)
{
    b->finds = 0;
    b->lease_count = 0;
    /* A lower priority would overtake a read that does not fit now, or whose messages have just been carried. */
    if ((err == ERR_BUSY || err == ERR_NOT_FOUND) && b->by_priority)
        b->is_full = true;
    b->round.err = err;
    snprintf(b->round.what, sizeof b->round.what, "%s", what);
}

static void on_rows_loaded(void *arg, int err)
{
    struct builder *b = arg;
    if (b->reads_ahead) /* Those loads were queued before this one. */
        b->reads_ahead = b->d->pops->reads_ahead = false;
    if (err)
        leave_queue(b, err,
                    state_is_archived(b->f->state, b->d->topic, b->queue_id, b->scan_from)
                        ? state_load_failure(b->f->state, err)
                        : "the index cannot be read");
    if (err && err != ERR_BUSY)
        failures_note(b->pops->group_progress,
                      (struct group_queue){b->d->group, b->d->topic_uid, b->queue_id}, b->scan_from,
                      b->round.what);
    resume(b);
}

struct archive_load {
    struct dispatcher *d;
    struct builder *b; /* It is NULL once the round has gone on. */
    struct row_name row;
    struct timer patience;
};

static void on_archive_late(void *arg)
{
    struct archive_load *load = arg;
    struct builder *b = load->b;
    load->b = NULL;
    load->d->late_loads++;
    leave_queue(b, ERR_BUSY, NO_ARCHIVE);
    resume(b);
}

static void on_archive_loaded(void *arg, int err)
{
    struct archive_load *load = arg;
    struct dispatcher *d = load->d;
    struct builder *b = load->b;
    const struct front *f = d->pops->f;
    if (err && err != ERR_BUSY && !f->stopped)
        failures_note(d->pops->group_progress,
                      (struct group_queue){d->group, d->topic_uid, load->row.queue_id}, load->row.offset,
                      state_load_failure(f->state, err));
    timer_release(&load->patience);
    free(load);
    d->users--;
    d->late_loads -= !b;
    if (b && err)
        leave_queue(b, err, NO_ARCHIVE);
    if (b)
        resume(b);
}

/* While the store is slow, a round leaves the queues that need it. A pop that finds nothing else looks again soon. */
static void load_archived(struct builder *b, struct row_name row)
{
    struct archive_load *load = mem_new(1, sizeof *load);
    *load = (struct archive_load){.d = b->d, .b = b, .row = row};
    b->d->users++;
    timer_init(&load->patience, b->f->loop, on_archive_late, load);
    timer_start(&load->patience, ARCHIVE_WAIT_MS);
    int rc = b->d->late_loads > 0 ? ERR_BUSY
                                  : state_load_rows(b->f->state, b->d->topic, row.queue_id, row.offset,
                                                    on_archive_loaded, load);
    if (rc != 0)
        on_archive_loaded(load, rc);
}

void builder_load_rows(struct builder *b, struct row_name row)
{
    b->is_waiting = true;
    b->scan_from = row.offset;
    if (!b->f->stopped && state_is_archived(b->f->state, b->d->topic, row.queue_id, row.offset))
        load_archived(b, row);
    else if (b->f->stopped ||
             state_load_rows(b->f->state, b->d->topic, row.queue_id, row.offset, on_rows_loaded, b) != 0)
        on_rows_loaded(b, ERR_BUSY);
}

static void on_read_ahead(void *arg, int err)
{
    (void)arg, (void)err; /* The round that needs these rows meets the error again. */
}

void builder_read_ahead(struct builder *b, const struct topic *t, uint64_t offset)
{
    if (b->d->pops->reads_ahead || state_is_archived(b->f->state, b->d->topic, b->queue_id, offset))
        return; /* The archive prefetches by itself. */
    b->reads_ahead = b->d->pops->reads_ahead = true;
    /* A slow consumer has no other pop waiting, and would only push the blocks of others out of the cache. */
    uint32_t blocks = TAILQ_EMPTY(&b->d->arrived)
                          ? 0
                          : MIN(READ_AHEAD_BLOCKS / t->queue_count, READ_AHEAD_IN_QUEUE),
             count;
    struct index_row row;
    for (uint32_t i = 0; i < blocks && !b->f->stopped; i++) {
        offset += READ_AHEAD_STRIDE;
        if (state_rows(b->f->state, b->d->topic, b->queue_id, offset, 1, &row, &count) != ERR_AGAIN ||
            state_load_rows(b->f->state, b->d->topic, b->queue_id, offset, on_read_ahead, NULL) != 0)
            return;
    }
}

static void match_read(void *arg, const struct crop *crop)
{
    struct builder *b = arg;
    matching_start(b->matching, crop, b->on_read, b);
}

void builder_start_read(struct builder *b, uint64_t from, uint64_t end, uint32_t count,
                        void (*done)(void *arg, const struct crop *crop))
{
    const struct pop *pop = b->round.pop;
    b->is_waiting = true;
    b->scan_from = from;
    b->on_read = done;
    const struct filter *filter = b->matching || pop->home ? NULL : pop->filter;
    harvest_start(b->f, b->pops->group_progress,
                  &(struct harvest_order){.group = b->d->group,
                                          .topic = b->d->topic,
                                          .filter = filter,
                                          .topic_uid = b->d->topic_uid,
                                          .queue_id = b->queue_id,
                                          .from = from,
                                          .end = end,
                                          .unmatched_to =
                                              filter ? dispatcher_unmatched_to(pop, b->queue_id, from) : from,
                                          .count_max = count,
                                          .client = pending_client(pop->request),
                                          .pull_bytes = pop->held.bytes,
                                          .done = b->matching ? match_read : done,
                                          .arg = b});
}

void builder_end_read(struct builder *b, const struct crop *crop)
{
    builder_claim_steps(b);
    if (crop->err == ERR_AGAIN) {
        builder_load_rows(b, (struct row_name){b->queue_id, crop->next});
        return;
    }
    if (crop->err != 0)
        leave_queue(b, crop->err, crop->what);
    else if (crop->next == b->scan_from) /* The queue has been trimmed since the visit began. */
        builder_visit_again(b);
    resume(b);
}
