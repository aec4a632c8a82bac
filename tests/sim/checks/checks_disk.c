/* checks_disk.c - the part of checks.h about what a disk holds and a start finds there: R8, R12, D2, D3, A1, A2. */
#include <sys/param.h>

#include "common/base/crc.h"
#include "dledger/store/meta.h"
#include "tests/sim/checks/checks_private.h"
#include "tests/sim/faults/rot.h"

/* What a power cut now would leave of the file with term and vote. */
static struct meta_slot durable_slot(struct replica *r)
{
    struct meta_slot best = {0}, slot;
    uint8_t block[META_BLOCK_BYTES];
    for (int i = 0; i < 2; i++) {
        if (fakedisk_durable_read(replica_disk(r), META_PATH, (uint64_t)i * META_BLOCK_BYTES, block,
                                  sizeof block) == sizeof block &&
            meta_slot_decode(block, &slot) == 0 && slot.sequence >= best.sequence)
            best = slot;
    }
    return best;
}

/* The commit index beside term and vote, which recovery takes at its word, must be of an entry that is durable too. */
struct dl_hard checks_durable_hard(struct checks *c, struct replica *r)
{
    struct meta_slot best = durable_slot(r);
    if (best.commit > row_of(c, r)->synced)
        world_fail(c->w, "R8: n%u's medium says that %llu is committed; it has reported %llu durable",
                   replica_id(r) - 1, (unsigned long long)best.commit,
                   (unsigned long long)row_of(c, r)->synced);
    return best.hard;
}

set_t checks_who_is_blank(struct checks *c)
{
    set_t blank = 0;
    for (dl_peer_t id = 1; id <= c->w->replicas; id++) {
        struct replica_row *row = &c->replicas[id - 1];
        struct dl_hard hard = durable_slot(c->w->replica[id - 1]).hard;
        if (hard.doubt.term == 0)
            row->cut_off.term = 0;
        if (!hard.joined || row->fence_due || row->last_batch_damaged || row->cut_off.term != 0)
            blank |= set_of(id);
    }
    return blank;
}

/* What is not synced is in memory. */
static void check_lazy(struct checks *c, struct replica *r, dl_index_t index)
{
    struct dl_entry e;
    int rc = dl_store_entry(replica_store(r), index, &e);
    ENSURE(rc == 0);
    c->w->count.lazy_reports++;
    if (!c->w->tune.async_flush ||
        (e.kind != CMD_MESSAGES_LAZY && e.kind != CMD_SHARED_LAZY && e.kind != CMD_OFFSETS_COMMIT))
        world_fail(c->w, "A1: n%u reports index %llu of kind %u before it is synced", replica_id(r) - 1,
                   (unsigned long long)index, e.kind);
    buf_unref(e.buf);
}

/* The store is taken at its word about what is synced: the next power cut shows whether that was true. */
void checks_on_persisted(struct checks *c, struct replica *r, dl_index_t index, dl_term_t term)
{
    struct replica_row *row = row_of(c, r);
    struct dl_store_view log;
    dl_store_view(replica_store(r), &log);
    for (dl_index_t i = index; i > log.persisted && i > row->persisted; i--)
        check_lazy(c, r, i);
    row->persisted = index;
    row->persisted_term = term;
    if (log.persisted >= index)
        note_all_synced(row);
}

void checks_on_crash(struct checks *c, struct replica *r)
{
    struct dl_node_status s;
    dl_node_status(replica_node(r), &s);
    (void)roster_look(c->w->roster, r, &s.core);
    row_of(c, r)->joined = s.core.joined;
    row_of(c, r)->hard = checks_durable_hard(c, r);
}

/* What it had, and had said to have, is not there any more, save in what others know of it. */
void checks_on_disk_lost(struct checks *c, struct replica *r)
{
    struct replica_row *row = row_of(c, r);
    *row = (struct replica_row){.turns = row->turns,
                                .had = row->persisted > row->had ? row->persisted : row->had};
}

void checks_on_set_aside(struct checks *c, struct replica *r)
{
    if (durable_slot(r).hard.joined)
        world_fail(c->w, "D2: n%u has given up its log and keeps its vote", replica_id(r) - 1);
    checks_on_disk_lost(c, r);
}

/* Of what it has reported durable. It may have been on a dead branch; then what it knew to be committed is where that
 * began, or before. */
static dl_index_t surely_committed(const struct checks *c, const struct replica_row *row)
{
    dl_index_t last = row->persisted;
    if (last > c->applied || (last > 0 && entry_at(c, last)->term != row->persisted_term))
        return row->commit < last ? row->commit : last;
    return last;
}

void checks_on_fence_due(struct checks *c, struct replica *r, bool loses)
{
    struct replica_row *row = row_of(c, r);
    row->fence_due = true;
    if (!loses || row->synced == row->persisted)
        return;
    row->owed = surely_committed(c, row);
    row->had = row->persisted > row->had ? row->persisted : row->had;
    row->persisted = row->synced;
    row->persisted_term = row->synced_term;
}

static void check_fenced(struct checks *c, struct replica *r, dl_index_t last)
{
    struct replica_row *row = row_of(c, r);
    c->w->count.tails_lost += last < row->owed;
    if (last < row->owed && durable_slot(r).hard.joined)
        world_fail(c->w, "A2: n%u had committed entries up to %llu, is left with %llu and keeps its vote",
                   replica_id(r) - 1, (unsigned long long)row->owed, (unsigned long long)last);
    row->owed = 0;
    row->fence_due = false;
}

void checks_on_last_batch_damaged(struct checks *c, struct replica *r)
{
    row_of(c, r)->last_batch_damaged = true;
}

static void check_doubt(struct checks *c, struct replica *r, dl_index_t last)
{
    struct replica_row *row = row_of(c, r);
    bool is_cut = row->last_batch_damaged && last < row->persisted;
    row->last_batch_damaged = false;
    if (!is_cut)
        return;
    c->w->count.damaged_batches_cut++;
    struct dl_hard hard = durable_slot(r).hard;
    /* Entries of a term that was not on disk yet were reported to the core, but acknowledged to nobody. */
    row->cut_off = (struct dl_log_end){MIN(row->persisted_term, hard.term), row->persisted};
    if (hard.joined && dl_log_is_ahead(row->cut_off, hard.doubt))
        world_fail(c->w, "D3: n%u had reported entries up to %llu, is left with %llu and votes by that",
                   replica_id(r) - 1, (unsigned long long)row->persisted, (unsigned long long)last);
    row->had = MAX(row->had, row->persisted);
    row->persisted = last;
    row->persisted_term = 0;
}

/* The committed entries among those it had reported durable are there after the crash, each of them. Those
 * that an earlier recovery found are not read again. */
static void check_recovered(struct checks *c, struct replica *r, dl_index_t begin)
{
    struct replica_row *row = row_of(c, r);
    dl_index_t last = surely_committed(c, row);
    struct dl_entry e;
    struct err err;
    if (row->recovered + 1 < begin)
        row->recovered = begin - 1;
    for (dl_index_t i = row->recovered + 1; i <= last && i <= c->applied; i++) {
        const struct entry_row *canonical = entry_at(c, i);
        if (dl_store_entry_blocking(replica_store(r), i, &e, &err) != 0) {
            if (!rot_may_have(c->w->rot, r))
                world_fail(c->w, "R8: n%u has lost index %llu: %s", replica_id(r) - 1, (unsigned long long)i,
                           err.text);
            return;
        }
        if (e.term != canonical->term || e.pos != canonical->pos || e.len != canonical->len ||
            crc32c(0, dl_entry_body(&e), dl_entry_body_len(&e)) != canonical->crc)
            world_fail(c->w, "R8: n%u has term %llu at index %llu after the crash, committed is term %llu",
                       replica_id(r) - 1, (unsigned long long)e.term, (unsigned long long)i,
                       (unsigned long long)canonical->term);
        buf_unref(e.buf);
        row->recovered = i;
    }
}

void checks_on_installed(struct checks *c, struct replica *r, const struct dl_store_view *log)
{
    struct replica_row *row = row_of(c, r);
    struct dl_hard hard = durable_slot(r).hard;
    if (log->last > c->applied || log->last != state_applied(replica_state(r))) {
        world_fail(c->w, "R12: n%u has a snapshot with a log up to %llu and a state up to %llu",
                   replica_id(r) - 1, (unsigned long long)log->last,
                   (unsigned long long)state_applied(replica_state(r)));
        return;
    }
    if (log->last < surely_committed(c, row))
        world_fail(c->w, "R12: n%u had committed entries up to %llu, and takes a snapshot that ends at %llu",
                   replica_id(r) - 1, (unsigned long long)surely_committed(c, row),
                   (unsigned long long)log->last);
    if (hard.term < row->hard.term ||
        (hard.term == row->hard.term && row->hard.vote != DL_NOBODY && hard.vote != row->hard.vote))
        world_fail(c->w, "R12: n%u has lost its vote of term %llu to a snapshot", replica_id(r) - 1,
                   (unsigned long long)row->hard.term);
    if (hard.joined && !row->joined)
        world_fail(c->w, "R12: n%u counts in majorities because it has a snapshot", replica_id(r) - 1);
    row->persisted = log->last;
    row->persisted_term = entry_at(c, log->last)->term;
    row->recovered = 0; /* all of it is compared with what was committed */
}

void checks_on_recovered(struct checks *c, struct replica *r, const struct dl_store_view *log)
{
    struct replica_row *row = row_of(c, r);
    struct dl_entry e;
    struct err err;
    check_doubt(c, r, log->last);
    if (log->last < row->persisted)
        world_fail(c->w, "R8: n%u reported index %llu durable; after the crash its log ends at %llu",
                   replica_id(r) - 1, (unsigned long long)row->persisted, (unsigned long long)log->last);
    else if (row->persisted > 0 && dl_store_entry_blocking(replica_store(r), row->persisted, &e, &err) == 0) {
        if (row->persisted_term != 0 && e.term != row->persisted_term)
            world_fail(
                c->w,
                "R8: n%u reported index %llu of term %llu durable; after the crash it has term %llu there",
                replica_id(r) - 1, (unsigned long long)row->persisted,
                (unsigned long long)row->persisted_term, (unsigned long long)e.term);
        buf_unref(e.buf);
    }
    check_recovered(c, r, log->begin);
    check_fenced(c, r, log->last);
    /* What recovery takes over counts as durable from now on, so it must be. */
    row->persisted = log->last;
    row->persisted_term = 0;
    if (log->last > 0 && dl_store_entry_blocking(replica_store(r), log->last, &e, &err) == 0) {
        row->persisted_term = e.term;
        buf_unref(e.buf);
    }
    note_all_synced(row);
    row->durable_term = 0;
    row->alone_us = 0;
    row->commit = 0; /* a process starts with what its checkpoint knows */
    row->leads = 0;
    row->last = log->last;
}
