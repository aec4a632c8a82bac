/*
 * queue_finished.c - messages that are finished above one that is not, when a queue changes its owner.
 *
 * The offset stays before the first unfinished message. With several threads, or in order by key, many later ones may
 * be finished, and the next owner would give them to its program again. So the last commit has a note for it, which a
 * LedgerMQ broker hands on with the offset: how many messages are unfinished and finished, in turns, from the offset
 * on.
 *
 *   offset 100, note "77,9000,1,4,2,1,"     100 is unfinished, 101-104 are finished, 105-106 are not, 107 is
 *
 * The first two numbers keep the next owner from passing over messages that the note does not mean:
 *
 *   77     a checksum of the subscription. What it has filtered out counts as finished; another one may want that.
 *   9000   the highest place in the broker's log of any message pulled. When the topic is deleted and made anew, its
 *          messages have the same offsets, but later places. The old owner may not have noticed that.
 *
 * A note that is cut short, or lost, only makes messages come again. [loop]
 */
#include <stdlib.h>

#include "client/consumer/consuming.h"
#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define PAIR_MAX_BYTES (2 * (I64_TEXT_MAX + 1))

static uint32_t checksum_of(const struct subscription *s)
{
    return crc32c(s->sql, s->expression, strlen(s->expression));
}

/* ---- the owner that goes ---- */

struct note {
    const struct process_queue *pq;
    struct bld text;
    int64_t end; /* of what it has so far */
};

static void add_run(struct note *n, int64_t from, int64_t to)
{
    if (from >= to || (n->text.b && n->text.b->len + PAIR_MAX_BYTES > FINISHED_MAX_BYTES))
        return;
    if (!n->text.b)
        bld_fmt(&n->text, "%u,%lld,", checksum_of(n->pq->subscription), (long long)n->pq->last_position);
    bld_fmt(&n->text, "%lld,%lld,", (long long)(from - n->end), (long long)(to - from));
    n->end = to;
}

struct buf *pq_write_finished(const struct process_queue *pq, int64_t offset)
{
    if (pq->anew && pq->start >= 0) /* the program has gone to another place, and wants all from there */
        return NULL;
    struct note n = {pq, bld_of(FINISHED_MAX_BYTES), offset};
    int64_t from = offset;
    const struct item *i;
    TAILQ_FOREACH(i, &pq->pending, link) {
        if (i->offset >= pq->next) /* the topic was made anew: these offsets mean other messages now */
            break;
        add_run(&n, from, i->offset);
        from = i->offset + 1;
    }
    add_run(&n, from, pq->next);
    /* Pass on what the previous owner has finished and we have not pulled yet. */
    for (const struct run *r = pq->finished; r && r < pq->finished + pq->finished_count; r++)
        add_run(&n, r->from > pq->next ? r->from : pq->next, r->to);
    return n.text.b ? bld_take(&n.text) : NULL;
}

/* ---- the owner that comes ---- */

void pq_forget_finished(struct process_queue *pq)
{
    free(pq->finished);
    pq->finished = NULL;
    pq->finished_count = 0;
}

/* Adds the next number of the note to *offset. False: there is none. */
static bool read_length(struct str *note, int64_t *offset)
{
    const char *comma = note->len > 0 ? memchr(note->p, ',', note->len) : NULL;
    size_t len = comma ? (size_t)(comma - note->p) : 0;
    int64_t length;
    if (!comma || !str_to_i64((struct str){note->p, len}, &length) || length < 0 ||
        length > INT64_MAX - *offset)
        return false;
    *note = (struct str){comma + 1, note->len - len - 1};
    *offset += length;
    return true;
}

void pq_read_finished(struct process_queue *pq, int64_t offset, struct str note)
{
    uint32_t cap = 0;
    int64_t checksum = 0, position = 0;
    pq_forget_finished(pq);
    if (note.len > FINISHED_MAX_BYTES || !read_length(&note, &checksum) || !read_length(&note, &position) ||
        checksum != checksum_of(pq->subscription))
        return;
    pq->last_position = position;
    while (read_length(&note, &offset)) {
        int64_t from = offset;
        if (!read_length(&note, &offset))
            return;
        pq->finished = mem_grow(pq->finished, pq->finished_count, &cap, sizeof *pq->finished);
        pq->finished[pq->finished_count++] = (struct run){from, offset};
    }
}

static int compare_with_run(const void *offset, const void *run)
{
    const struct run *r = run;
    return *(const int64_t *)offset < r->from ? -1 : *(const int64_t *)offset >= r->to;
}

bool pq_passes_over(struct process_queue *pq, int64_t offset, int64_t position)
{
    if (position > pq->last_position) { /* the owner before us has not seen this message, nor any later one */
        pq->last_position = position;
        if (pq->finished)
            pq_forget_finished(pq);
    }
    return pq->finished &&
           bsearch(&offset, pq->finished, pq->finished_count, sizeof *pq->finished, compare_with_run);
}
