/*
 * answer.h - a JSON answer that may be too long for one turn of the loop: it is written in pieces
 * (common/runtime/pieces.h).
 *
 * A handler gives its own struct, with a struct answer first, and a function that writes the next piece:
 *
 *     struct topic_stats *s = answer_new(req, sizeof *s, write_queue);
 *     s->count = t->read_queues;
 *     jw_object(&s->answer.w);
 *     answer_start(&s->answer);
 *
 * Entries are applied between two pieces. What is there from beginning to end is in the answer once; what comes or goes
 * meanwhile may be. Loop thread.
 */
#ifndef BROKER_FRONT_ANSWER_H
#define BROKER_FRONT_ANSWER_H

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/pending.h"
#include "common/json/json.h"
#include "common/runtime/pieces.h"

/* Of all unfinished answers together. They grow side by side, so a client that asks a thousand times for a long one
 * would have a thousand in memory. An answer that grows beyond this is refused as busy. */
#define ANSWERS_BYTES_MAX (128u << 20)

struct answer {
    struct jw w; /* into the body */
    const struct front *f;
    const void *user; /* that of the request */
    /* Where the answer is in the table it is about: a walk, or the name of the last topic or group that it has.
     * Zero when the handler keeps its place otherwise. */
    struct walk walk;
    char last[TOPIC_NAME_MAX + 1];
    /* Write the next piece, of some tenths of a millisecond at most. False: that was all, and all brackets are
     * closed. */
    bool (*next)(struct answer *a);
    void (*release)(struct answer *a); /* frees what the handler has added; may be NULL */
    /* private */
    struct bld body;
    size_t counted_bytes; /* its part of ANSWERS_BYTES_MAX */
    struct pending *request;
    struct piecework work;
    bool loading;
    bool needs_rows; /* answer_row was used: a failed load fails the request */
    int load_err;
};

/* `size` zeroed bytes for the handler's struct. The request is answered by what answer_start sets going. */
void *answer_new(const struct request *req, size_t size, bool (*next)(struct answer *a));
/* Write, and send it when all is written: short answers before this returns. */
void answer_start(struct answer *a);
/* Instead of answer_start: answer with an error. */
void answer_refuse(struct answer *a, int32_t code, const char *remark);

/* ---- for `next` ---- */

/* a->walk, ended if it was in use. */
struct walk *answer_new_walk(struct answer *a);
/* Have this index row read from disk; the next piece is written after that, whether it worked or not. */
void answer_load_row(struct answer *a, struct str topic, uint32_t queue_id, uint64_t offset);
/* An index row that the answer cannot do without. ERR_NOT_FOUND: the queue has no such offset. ERR_AGAIN: it is being
 * loaded; return true at once and ask again in the next piece. If the load fails, the request gets an error. */
int answer_row(struct answer *a, struct str topic, uint32_t queue_id, uint64_t offset,
               struct index_row *row) MUSTCHECK;

#endif
