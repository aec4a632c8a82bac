/*
 * flush.c - writes what apply has changed to the checkpoint, on the state thread.
 *
 *   apply fills state.delta -> state_flush takes it whole -> the state thread writes it -> done on the loop
 *
 * At most one flush is under way. Whoever asks for another one meanwhile waits for the next, which takes all that has
 * changed since. A failed write ends the process: a disk that fails once is not to be trusted. Only a full disk is no
 * failure: the flush keeps what it has, and the next state_flush tries it again. The same goes for a checkpoint
 * that has rotted: the state in memory is right, and serves until the owner makes a new one.
 *
 * An entry can be committed by the other replicas, and so be applied here, before this replica's own disk has it. If
 * the checkpoint were written then, a power cut would leave a state without the entries it was made from. So a flush
 * waits until the own log is durable up to its last entry. It asks the log each time and remembers nothing: what is
 * durable falls when the log is cut, and after a start it is more than anybody has reported.
 */
#include <inttypes.h>
#include <stdatomic.h>

#include "broker/state/internal.h"
#include "common/base/log.h"

struct flush {
    struct job job;      /* first */
    struct state *state; /* loop thread only; gone when abandoned */
    atomic_bool abandoned;
    struct checkpoint *checkpoint;
    struct delta delta;
    struct dl_place place;
    bool nothing; /* the checkpoint is up to date already */
    int rc;
    struct notify_list waiters;
};

static void flush_start(struct state *s);

static void notify_add(struct notify_list *l, void (*fn)(void *arg), void *arg)
{
    if (l->count == l->cap) {
        l->cap = l->cap ? l->cap * 2 : 4;
        l->items = mem_resize(l->items, l->cap, sizeof *l->items);
    }
    l->items[l->count++] = (struct notify){fn, arg};
}

static void flush_run(struct job *job)
{
    struct flush *f = (struct flush *)job;
    if (!f->nothing && !atomic_load(&f->abandoned))
        f->rc = delta_write(&f->delta, f->checkpoint, f->place);
}

/* Last in whatever calls it, since a waiter may close the state. */
static void notify_all(struct notify_list waiters)
{
    for (uint32_t i = 0; i < waiters.count; i++)
        waiters.items[i].fn(waiters.items[i].arg);
    free(waiters.items);
}

/* The disk is full, or the checkpoint damaged. Whoever waits for this flush, or for the next one, is told now: a
 * process that is to end must not wait until somebody makes room. What is not in the checkpoint comes from the log
 * at the next start. */
static void wait_for_room(struct state *s)
{
    if (s->flushing->rc == ERR_NO_SPACE)
        LOG_WARN_EVERY(60000, "disk is full: the state's checkpoint waits", "at=%" PRIu64 " applied=%" PRIu64,
                       s->checkpointed, s->place.index);
    else if (s->on_suspect)
        s->on_suspect(s->on_suspect_arg, NULL);
    struct notify_list mine = s->flushing->waiters, next = s->flush_waiters;
    s->flushing->waiters = s->flush_waiters = (struct notify_list){0};
    s->flush_submitted = false;
    s->flush_needs_room = true;
    notify_all(mine);
    notify_all(next);
}

static void flush_done(struct job *job)
{
    struct flush *f = (struct flush *)job;
    bool waits = f->rc == ERR_NO_SPACE || f->rc == ERR_DAMAGED;
    if (waits && !atomic_load(&f->abandoned)) {
        wait_for_room(f->state);
        return;
    }
    if (f->rc && !waits)
        fatal("checkpoint of the state: %s (%s)", err_text(f->rc), err_name(f->rc));
    if (!atomic_load(&f->abandoned)) {
        struct state *s = f->state;
        s->flushing = NULL;
        s->checkpointed = f->place.index;
        s->checkpointed_end = f->place.end;
        for (uint32_t i = 0; i < f->delta.block_count; i++)
            block_cache_unpin(s->cache, f->delta.blocks[i].slot);
        if (s->flush_again)
            flush_start(s);
        remains_clear(s);
    }
    delta_release(&f->delta);
    struct notify_list waiters = f->waiters;
    free(f);
    notify_all(waiters);
}

/* No worker has the flush: it waits for the log, or for room on the disk. */
static bool flush_waits(const struct state *s)
{
    return s->flushing && !s->flush_submitted;
}

/* Give the flush to the state thread, unless the log's disk does not have its entries yet. */
static void flush_submit(struct state *s)
{
    if (!s->worker || (s->log_durable && s->log_durable(s->log_arg) < s->flushing->place.index))
        return;
    s->flush_submitted = true;
    int rc = worker_submit(s->worker, &s->flushing->job);
    ENSURE(rc == 0);
}

bool state_waits_for_log(const struct state *s)
{
    return flush_waits(s) && !s->flush_needs_room;
}

void state_log_moved(struct state *s)
{
    if (state_waits_for_log(s))
        flush_submit(s);
}

static void flush_start(struct state *s)
{
    struct flush *f = mem_new(1, sizeof *f);
    f->job.run = flush_run;
    f->job.done = flush_done;
    keys_settle(s);
    tables_flush(s);
    f->state = s;
    f->checkpoint = s->checkpoint;
    f->delta = s->delta;
    s->delta = (struct delta){0};
    f->place = s->place;
    /* Tidying (tidy.c) changes records without an entry. */
    f->nothing = s->place.index == s->checkpointed && delta_empty(&f->delta);
    f->waiters = s->flush_waiters;
    s->flush_waiters = (struct notify_list){0};
    s->flushing = f;
    s->flush_again = false;
    s->flush_submitted = false;
    flush_submit(s);
}

void state_flush(struct state *s, void (*done)(void *arg), void *arg)
{
    if (done)
        notify_add(&s->flush_waiters, done, arg);
    if (!s->flushing) {
        flush_start(s);
        return;
    }
    s->flush_again = true;
    if (s->flush_needs_room) {
        s->flush_needs_room = false;
        flush_submit(s);
    }
}

bool state_flushing(const struct state *s)
{
    return s->flushing && !s->flush_needs_room;
}

uint64_t state_dirty_bytes(const struct state *s)
{
    return s->delta.bytes + s->dirty_bytes;
}

void state_stop(struct state *s)
{
    s->worker = NULL;
}

void flush_abandon(struct state *s)
{
    if (s->flushing) {
        free(s->flushing->waiters.items);
        s->flushing->waiters = (struct notify_list){0};
        atomic_store(&s->flushing->abandoned, true);
        if (flush_waits(s)) {
            delta_release(&s->flushing->delta);
            free(s->flushing);
        }
    }
    free(s->flush_waiters.items);
}
