/*
 * lease_set.c - see lease_set.h. The readers of leases.h that need only one queue are here as well.
 */
#include "broker/state/leases/lease_set.h"

#include <sys/param.h>
#include <utlist.h>

#include "broker/state/base/attempt_id.h"

#define SPARE_SLOTS 64u /* A set tolerates this many unused slots, or as many as it has leases. */
#define PREFETCH_DISTANCE \
    8u /* Leases are taken and acknowledged in runs, so records are fetched this far ahead. */

/* GCC would drop the calls of a function that only prefetches. */
static inline __attribute__((always_inline)) void prefetch(const struct lease_rec *rec)
{
    __builtin_prefetch(rec);
    __builtin_prefetch(&rec->next);
    __builtin_prefetch(&rec->saved);
}

/* ---- by due time ---- */

static void heap_put(struct lease_set *set, uint32_t at, struct lease_due item)
{
    set->heap[at] = item;
    item.rec->heap_place = at + 1;
}

/* Puts the item into the hole at `at`, and moves it up or down to where it belongs. */
static void heap_settle(struct lease_set *set, uint32_t at, struct lease_due item)
{
    for (; at > 0 && set->heap[(at - 1) / 2].due_ms > item.due_ms; at = (at - 1) / 2)
        heap_put(set, at, set->heap[(at - 1) / 2]);
    for (uint32_t child = 2 * at + 1; child < set->heap_count; at = child, child = 2 * at + 1) {
        child += child + 1 < set->heap_count && set->heap[child + 1].due_ms < set->heap[child].due_ms;
        if (set->heap[child].due_ms >= item.due_ms)
            break;
        heap_put(set, at, set->heap[child]);
    }
    heap_put(set, at, item);
}

static void heap_remove(struct lease_set *set, const struct lease_rec *rec)
{
    struct lease_due last = set->heap[--set->heap_count];
    if (last.rec != rec)
        heap_settle(set, rec->heap_place - 1, last);
}

static void sorted_remove(struct lease_set *set, struct lease_rec *rec)
{
    if (!rec->sorted_prev)
        return;
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a head that is not alone has a successor. */
    DL_DELETE2(set->sorted, rec, sorted_prev, sorted_next);
    rec->sorted_prev = NULL;
}

uint64_t lease_due_ms(const struct lease_rec *rec)
{
    uint64_t due_ms = 0;
    for (; rec && rec->lease.visible_ms; rec = rec->next)
        due_ms = MAX(due_ms, rec->lease.visible_ms);
    return due_ms;
}

void lease_set_reschedule(struct lease_set *set, struct lease_rec *rec)
{
    struct lease_rec *first = rec->chain ? rec->chain->first : rec;
    sorted_remove(set, first);
    if (!first->heap_place) {
        set->heap = mem_grow(set->heap, set->heap_count, &set->heap_cap, sizeof *set->heap);
        first->heap_place = ++set->heap_count;
    }
    heap_settle(set, first->heap_place - 1, (struct lease_due){lease_due_ms(first), first});
}

/* ---- by offset ---- */

/* Returns the first slot whose offset is not below this one. */
static uint32_t slot_from(const struct lease_set *set, uint64_t offset)
{
    uint32_t low = set->first, high = set->end;
    if (low == high || offset <= set->slots[low].offset)
        return low;
    uint64_t distance = offset - set->slots[low].offset;
    if (distance < high - low && set->slots[low + distance].offset == offset) /* There are no gaps. */
        return low + (uint32_t)distance;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (set->slots[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct lease_rec *lease_set_from(const struct lease_set *set, uint64_t offset)
{
    for (uint32_t at = slot_from(set, offset); at < set->end; at++)
        if (set->slots[at].rec)
            return set->slots[at].rec;
    return NULL;
}

struct lease_rec *lease_set_find(const struct lease_set *set, uint64_t offset)
{
    uint32_t at = slot_from(set, offset);
    if (at + PREFETCH_DISTANCE < set->end && set->slots[at + PREFETCH_DISTANCE].rec)
        prefetch(set->slots[at + PREFETCH_DISTANCE].rec);
    return at < set->end && set->slots[at].offset == offset ? set->slots[at].rec : NULL;
}

/* Drops the slots of ended leases, and returns the memory that a burst has left behind. */
static void compact(struct lease_set *set)
{
    uint32_t count = 0;
    for (uint32_t at = set->first; at < set->end; at++)
        if (set->slots[at].rec)
            set->slots[count++] = set->slots[at];
    set->first = 0;
    set->end = count;
    uint32_t enough = 2 * (count + SPARE_SLOTS);
    if (set->slot_cap > 2 * enough) {
        set->slots = mem_resize(set->slots, enough, sizeof *set->slots);
        set->heap = mem_resize(set->heap, enough, sizeof *set->heap);
        set->slot_cap = set->heap_cap = enough;
    }
}

/* ---- by attempt id ---- */

static struct lease_attempt *find_attempt(const struct lease_set *set, uint64_t base)
{
    struct lease_attempt *attempt;
    HASH_FIND(hh, set->attempts, &base, sizeof base, attempt);
    return attempt;
}

static void attempt_append(struct lease_set *set, struct lease_rec *rec)
{
    uint64_t base = attempt_id_base(rec->lease.attempt_id);
    if (base == 0)
        return;
    struct lease_attempt *attempt = find_attempt(set, base);
    if (!attempt) {
        attempt = mem_new(1, sizeof *attempt);
        attempt->base = base;
        HASH_ADD(hh, set->attempts, base, sizeof base, attempt);
    }
    DL_APPEND2(attempt->first, rec, attempt_prev, attempt_next);
}

static void attempt_remove(struct lease_set *set, struct lease_rec *rec)
{
    uint64_t base = attempt_id_base(rec->lease.attempt_id);
    if (base == 0)
        return;
    struct lease_attempt *attempt = find_attempt(set, base);
    ENSURE(attempt);
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a head that is not alone has a successor. */
    DL_DELETE2(attempt->first, rec, attempt_prev, attempt_next);
    if (attempt->first)
        return;
    HASH_DELETE(hh, set->attempts, attempt);
    free(attempt);
}

void lease_set_change_attempt(struct lease_set *set, struct lease_rec *rec, uint64_t attempt_id)
{
    attempt_remove(set, rec);
    rec->lease.attempt_id = attempt_id;
    attempt_append(set, rec);
}

/* ---- adding and removing ---- */

struct lease_chain *lease_set_chain(const struct lease_set *set, uint64_t key)
{
    struct lease_chain *chain;
    HASH_FIND(hh, set->chains, &key, sizeof key, chain);
    return chain;
}

static void chain_append(struct lease_set *set, struct lease_rec *rec)
{
    rec->chain = lease_set_chain(set, rec->lease.key);
    if (!rec->chain) {
        rec->chain = mem_new(1, sizeof *rec->chain);
        rec->chain->key = rec->lease.key;
        HASH_ADD(hh, set->chains, key, sizeof rec->chain->key, rec->chain);
    }
    DL_APPEND(rec->chain->first, rec);
}

static void chain_remove(struct lease_set *set, struct lease_rec *rec)
{
    struct lease_chain *chain = rec->chain;
    DL_DELETE(chain->first, rec);
    if (chain->first) {
        lease_set_reschedule(set, chain->first);
        return;
    }
    HASH_DELETE(hh, set->chains, chain);
    free(chain);
}

static struct lease_rec *new_record(struct lease_set *set)
{
    if (set->unused_count == 0)
        return mem_new(1, sizeof(struct lease_rec));
    if (set->unused_count >= PREFETCH_DISTANCE)
        prefetch(set->unused[set->unused_count - PREFETCH_DISTANCE]);
    return memset(set->unused[--set->unused_count], 0, sizeof(struct lease_rec));
}

struct lease_rec *lease_set_add(struct lease_set *set, const struct lease *lease)
{
    ENSURE(set->end == 0 || set->slots[set->end - 1].offset < lease->offset);
    struct lease_rec *rec = new_record(set);
    rec->lease = *lease;
    set->slots = mem_grow(set->slots, set->end, &set->slot_cap, sizeof *set->slots);
    set->slots[set->end++] = (struct lease_slot){lease->offset, rec};
    set->view.count++;
    attempt_append(set, rec);
    if (lease->key)
        chain_append(set, rec);
    if (lease->key || (set->sorted && set->sorted->sorted_prev->lease.visible_ms > lease->visible_ms))
        lease_set_reschedule(set, rec);
    else
        DL_APPEND2(set->sorted, rec, sorted_prev, sorted_next);
    return rec;
}

void lease_set_remove(struct lease_set *set, struct lease_rec *rec)
{
    sorted_remove(set, rec);
    attempt_remove(set, rec);
    if (rec->heap_place)
        heap_remove(set, rec);
    if (rec->chain)
        chain_remove(set, rec);
    set->slots[slot_from(set, rec->lease.offset)].rec = NULL;
    set->unused = (struct lease_rec **)mem_grow((void *)set->unused, set->unused_count, &set->unused_cap,
                                                sizeof(struct lease_rec *));
    set->unused[set->unused_count++] = rec;
    uint32_t count = --set->view.count;
    while (set->first < set->end && !set->slots[set->first].rec)
        set->first++;
    if (count == 0 || set->end - count > MAX(count, SPARE_SLOTS))
        compact(set);
}

void lease_set_trim(struct lease_set *set)
{
    while (set->unused_count > 0)
        free(set->unused[--set->unused_count]);
    free((void *)set->unused);
    set->unused = NULL;
    set->unused_cap = 0;
}

void lease_set_clear(struct lease_set *set)
{
    lease_set_trim(set);
    for (uint32_t at = set->first; at < set->end; at++)
        free(set->slots[at].rec);
    HASH_FREE_ALL(set->chains);
    HASH_FREE_ALL(set->attempts);
    free(set->slots);
    free(set->heap);
    *set = (struct lease_set){0};
}

/* ---- reading ---- */

static const struct lease_set *set_of(const struct lease_queue *q)
{
    static const struct lease_set empty;
    return q ? (const struct lease_set *)q : &empty;
}

const struct lease *state_lease(const struct lease_queue *q, uint64_t offset)
{
    return (const struct lease *)lease_set_find(set_of(q), offset);
}

const struct lease *state_lease_from(const struct lease_queue *q, uint64_t offset)
{
    return (const struct lease *)lease_set_from(set_of(q), offset);
}

static int compare_offsets(const void *a, const void *b)
{
    uint64_t left = (*(const struct lease *const *)a)->offset,
             right = (*(const struct lease *const *)b)->offset;
    return (left > right) - (left < right);
}

static uint64_t heap_due_ms(const struct lease_set *set)
{
    return set->heap_count > 0 ? set->heap[0].due_ms : UINT64_MAX;
}

static uint32_t heap_list_due(const struct lease_set *set, uint64_t time_ms, const struct lease **due,
                              uint32_t max)
{
    if (max == 0 || set->heap_count == 0 || set->heap[0].due_ms > time_ms)
        return 0;
    /* The due leases form the top of the heap. `due` is the work list of a breadth-first walk through it. */
    uint32_t count = 0;
    due[count++] = &set->heap[0].rec->lease;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t left = 2 * ((const struct lease_rec *)due[i])->heap_place - 1;
        for (uint32_t child = left; child <= left + 1 && child < set->heap_count && count < max; child++)
            if (set->heap[child].due_ms <= time_ms)
                due[count++] = &set->heap[child].rec->lease;
    }
    return count;
}

uint32_t state_leases_due(const struct lease_queue *q, uint64_t time_ms, const struct lease **due,
                          uint32_t max)
{
    const struct lease_set *set = set_of(q);
    const struct lease_rec *rec = set->sorted;
    uint32_t count = 0;
    /* The lease that has been due longest is always listed, so neither the list nor the heap starves the other. */
    for (; rec && count < max && rec->lease.visible_ms <= MIN(time_ms, heap_due_ms(set));
         rec = rec->sorted_next)
        due[count++] = &rec->lease;
    count += heap_list_due(set, time_ms, due + count, max - count);
    for (; rec && count < max && rec->lease.visible_ms <= time_ms; rec = rec->sorted_next)
        due[count++] = &rec->lease;
    qsort((void *)due, count, sizeof(const struct lease *), compare_offsets);
    return count;
}

bool state_lease_is_due(const struct lease *lease, uint64_t time_ms)
{
    return !state_lease_previous_of_key(lease) && lease_due_ms((const struct lease_rec *)lease) <= time_ms;
}

uint64_t state_lease_next_due_ms(const struct lease_queue *q)
{
    const struct lease_set *set = set_of(q);
    return MIN(heap_due_ms(set), set->sorted ? set->sorted->lease.visible_ms : UINT64_MAX);
}

uint32_t state_leases_of_attempt(const struct lease_queue *q, uint64_t base, const struct lease **found,
                                 uint32_t max)
{
    const struct lease_attempt *attempt = find_attempt(set_of(q), base);
    uint32_t count = 0;
    for (const struct lease_rec *rec = attempt ? attempt->first : NULL; rec && count < max;
         rec = rec->attempt_next)
        found[count++] = &rec->lease;
    qsort((void *)found, count, sizeof(const struct lease *), compare_offsets);
    return count;
}

const struct lease *state_lease_previous_of_key(const struct lease *lease)
{
    const struct lease_rec *rec = (const struct lease_rec *)lease;
    return rec->chain && rec != rec->chain->first ? &rec->prev->lease : NULL;
}

const struct lease *state_lease_next_of_key(const struct lease *lease)
{
    return (const struct lease *)((const struct lease_rec *)lease)->next;
}

const struct lease *state_lease_last_of_key(const struct lease_queue *q, uint64_t key)
{
    const struct lease_chain *chain = lease_set_chain(set_of(q), key);
    return chain ? &chain->first->prev->lease : NULL;
}

uint64_t state_lease_settled(const struct lease_queue *q, uint64_t from)
{
    const struct lease_set *set = set_of(q);
    if (from >= set->view.cursor)
        return 0;
    uint32_t open = set->view.count;
    for (uint32_t at = set->first; at < set->end && set->slots[at].offset < from; at++)
        open -= set->slots[at].rec != NULL;
    return set->view.cursor - from - open;
}

static void count_unfinished(const struct lease_set *set, const struct lease *lease, uint64_t time_ms,
                             struct lease_counts *counts)
{
    if (state_lease_previous_of_key(lease) || (lease->attempt == 0 && lease->visible_ms <= time_ms))
        return;
    uint64_t since_ms = lease->attempt > 1 ? lease->first_ms : MAX(lease->first_ms, set->view.lowest_ms);
    if (!counts->unfinished || since_ms < counts->unfinished_ms) {
        counts->unfinished = lease;
        counts->unfinished_ms = since_ms;
    }
}

struct lease_counts state_lease_counts(const struct lease_queue *q, uint64_t time_ms)
{
    const struct lease_set *set = set_of(q);
    struct lease_counts counts = {0};
    for (uint32_t at = set->first; at < set->end; at++) {
        const struct lease_rec *rec = set->slots[at].rec;
        if (!rec)
            continue;
        counts.in_flight += rec->lease.visible_ms > time_ms;
        counts.retried += rec->lease.attempt > 1;
        counts.max_attempt = MAX(counts.max_attempt, rec->lease.attempt);
        count_unfinished(set, &rec->lease, time_ms, &counts);
    }
    return counts;
}

void state_lease_note_holder(const struct lease_queue *q, uint64_t offset, uint32_t holder)
{
    struct lease_rec *rec = lease_set_find(set_of(q), offset);
    if (rec && rec->lease.holder == 0)
        rec->lease.holder = holder;
}

uint32_t state_leases_deferred(const struct lease_queue *q, uint64_t *first)
{
    uint32_t count = 0;
    bool is_found = false;
    for (const struct lease *l = state_lease_from(q, 0); l; l = state_lease_from(q, l->offset + 1)) {
        count += l->pop_ms == 0;
        if (!is_found && l->pop_ms == 0 && !state_lease_previous_of_key(l)) {
            is_found = true;
            *first = l->offset;
        }
    }
    return is_found ? count : 0;
}
