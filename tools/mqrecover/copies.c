/* copies.c - finds the entry at which two histories part, and looks at what each has done since. */
#include "tools/mqrecover/copies.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "broker/state/base/command.h"
#include "dledger/archive/chunks.h"
#include "dledger/core/epoch.h"

#define FOUND 1 /* It ends a walk over entries. */

struct history {
    const struct origin_row *row;
    struct shipped_log log;
    dl_index_t first, last;
    struct chunk_entry entry; /* the one that was read last, without its record */
};

static int copy_entry(void *arg, const struct chunk_entry *entry, struct err *err)
{
    (void)err;
    struct history *h = arg;
    h->entry = *entry;
    h->entry.record = NULL;
    return 0;
}

static int read_entry(struct history *h, dl_index_t index, struct err *err)
{
    return shipped_log_read(&h->log, index, index, copy_entry, h, err);
}

/* Reads the last entry. ERR_DAMAGED: the log is not whole. Release its chunks in any case. */
static int open_history(struct history *h, struct err *err)
{
    h->log.origin = h->row->origin;
    h->log.branch = h->row->branch;
    int rc = shipped_log_open(&h->log, 0, err);
    if (rc != 0)
        return rc;
    const struct chunk_name *last = rows_last(&h->log.chunks);
    if (!last || h->log.gap.code != 0)
        return ERR_DAMAGED;
    h->first = ((const struct chunk_name *)rows_at(&h->log.chunks, 0))->first;
    h->last = last->last;
    return read_entry(h, h->last, err);
}

static int stop_at_send(void *arg, const struct chunk_entry *entry, struct err *err)
{
    (void)arg, (void)err;
    return command_is_send(entry->head.kind) ? FOUND : 0;
}

/* Returns FOUND if the history has a send in this entry or a later one. */
static int find_send(const struct history *h, dl_index_t from, struct err *err)
{
    return shipped_log_read(&h->log, from, h->last, stop_at_send, NULL, err);
}

/* Sets *index to the first entry that differs, or to the one behind the shorter log. An entry's checksum covers that
 * of the entry before it, so all later ones differ too. */
static int find_parting(struct history *a, struct history *b, dl_index_t *index, struct err *err)
{
    dl_index_t low = MAX(a->first, b->first), high = MIN(a->last, b->last) + 1;
    int rc = low < high ? 0 : ERR_DAMAGED;
    while (rc == 0 && low < high) {
        dl_index_t middle = low + (high - low) / 2;
        rc = read_entry(a, middle, err);
        rc = rc != 0 ? rc : read_entry(b, middle, err);
        if (a->entry.head.crc == b->entry.head.crc)
            low = middle + 1;
        else
            high = middle;
    }
    *index = low;
    return rc;
}

/* A new origin uploads its log again. So that time is when the two parted only if the other one has written nothing
 * into the origin that it has left. Both have read the entry at which they part. */
static bool had_ended_before(const struct history *h, const struct history *other)
{
    return other->row->parent == h->row->origin && h->row->branch == 0 &&
           h->row->newest_ms < other->entry.shipped_ms;
}

/* Sets *reason if `other` makes `h` obsolete. Both have read their last entries. */
static int compare(struct history *h, struct history *other, const char **reason, struct err *err)
{
    if (dl_epoch_of(h->entry.head.term) != dl_epoch_of(other->entry.head.term))
        return 0;
    dl_index_t index;
    int rc = find_parting(h, other, &index, err);
    if (rc == 0 && index > h->last)
        *reason = "another history has all its entries";
    if (rc != 0 || index > MIN(h->last, other->last))
        return rc;
    rc = read_entry(h, index, err);
    rc = rc != 0 ? rc : read_entry(other, index, err);
    if (rc != 0 || h->entry.head.prev_crc != other->entry.head.prev_crc)
        return rc;
    bool has_restarted = h->entry.head.term != h->entry.prev_term;
    bool has_other_restarted = other->entry.head.term != other->entry.prev_term;
    if (has_restarted && !has_other_restarted) {
        rc = find_send(h, index, err);
        *reason = rc == 0 ? "it is a copy of the store that has had no send" : NULL;
    } else if (has_other_restarted && had_ended_before(h, other)) {
        rc = find_send(other, index, err);
        *reason =
            rc == FOUND ? "it had ended when the group went on from an earlier copy of its store" : NULL;
    }
    return rc == FOUND ? 0 : rc;
}

/* Another cluster's log may begin with the same entries, so only the origins can show that two have had one store. */
static bool are_related(const struct origin_row *a, const struct origin_row *b)
{
    return a->origin == b->origin || a->parent == b->origin || b->parent == a->origin ||
           (a->parent != 0 && a->parent == b->parent);
}

static int find_reason(struct shipped_log log, const struct origin_row *row,
                       const struct origin_row *other_row, const char **reason, struct err *err)
{
    if (row->oldest_ms == 0 || other_row->oldest_ms == 0 || !are_related(row, other_row))
        return 0;
    struct history h = {.row = row, .log = log}, other = {.row = other_row, .log = log};
    vault_set_lineage(log.vault, &(struct lineage){{row->origin, other_row->origin}, 2});
    int rc = open_history(&h, err);
    rc = rc != 0 ? rc : open_history(&other, err);
    rc = rc != 0 ? rc : compare(&h, &other, reason, err);
    rows_release(&h.log.chunks);
    rows_release(&other.log.chunks);
    return rc == ERR_DAMAGED || rc == ERR_LOCKED ? 0 : rc; /* What cannot be read decides nothing. */
}

int copies_drop_obsolete(struct vault *v, const char *group, struct rows *histories, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < histories->count;) {
        struct origin_row *row = rows_at(histories, i);
        const char *reason = NULL;
        for (uint32_t j = 0; rc == 0 && !reason && j < histories->count; j++)
            if (j != i)
                rc = find_reason((struct shipped_log){.vault = v, .group = group}, row, rows_at(histories, j),
                                 &reason, err);
        if (!reason) {
            i++;
            continue;
        }
        printf("Origin %016" PRIx64 " is passed over: %s. To restore it instead, name it with --origin.\n",
               origin_row_id(row), reason);
        memmove(row, row + 1, (--histories->count - i) * sizeof *row);
    }
    return rc;
}
