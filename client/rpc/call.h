/*
 * call.h - one request to a broker group, from line_send to its answer; the table in which a line finds it again; and
 * what became of it, in words.
 *
 * Answers name their request by its opaque, which is ours to choose. The table has a place for the low bits of each;
 * an opaque whose place is taken is skipped, so places never collide (as in common/rpc/caller.c). Loop thread only.
 */
#ifndef CLIENT_CALL_H
#define CLIENT_CALL_H

#include <sys/queue.h>

#include "common/protocol/remoting.h"
#include "common/rpc/turns.h"

enum call_flags {
    CALL_ONCE = 1,      /* never sent a second time: the first failure ends it */
    CALL_KEEP_BUSY = 2, /* answer 2 (busy) goes to `done` instead of being tried again */
    CALL_ONEWAY = 4,    /* no answer comes: `done` with err 0 when the frame has been written */
    CALL_IN_ORDER = 8,  /* no other call of this kind overtakes it; not with CALL_ONCE */
};

struct link;
struct call;
/* Exactly once per call. err 0: `answer` (any code) is lent, NULL for a CALL_ONEWAY; else ERR_TIMEOUT,
 * ERR_CLOSED (line freed), ERR_BUSY (too many calls), ERR_TLS, with `answer` NULL; ERR_IO for a CALL_ONCE whose
 * connection was lost. May send again, also the same call.
 */
typedef void (*call_fn)(struct call *call, int err, const struct remoting_cmd *answer);

/* A failed attempt, for words. */
struct failure {
    int32_t code;     /* of the answer, or 0: none came */
    char address[64]; /* "": nothing has failed */
    char remark[160];
};

struct call {
    /* filled in by whoever sends; lent until `done` */
    struct buf *frame; /* from remoting_encode in REMOTING_BINARY; handed over; its opaque is overwritten */
    uint64_t deadline_ms; /* on the loop's clock */
    /* Silence of a replica for so long moves everything to the next; 0: until the deadline. */
    uint32_t answer_ms;
    uint32_t flags;
    call_fn done;
    /* what happened, for words */
    uint32_t attempts;
    struct failure last;
    /* private */
    struct turn turn; /* CALL_IN_ORDER */
    TAILQ_ENTRY(call) link_entry;
    struct link *via; /* NULL: waiting */
    uint64_t sent_ms;
    uint64_t written_at; /* one-way: where its frame ends in all that was queued on the connection */
    uint32_t opaque;
    bool lost; /* CALL_ONCE: with its connection */
};

/* "no answer from 127.0.0.1:10911 within 3000 ms after 2 attempts: ..." into text. */
void call_explain(const struct call *call, int err, const struct remoting_cmd *answer, char *text,
                  size_t size);

/* ---- for line.c ---- */

struct call_table {
    struct call **at;
    uint32_t cap, count, next_opaque; /* cap: a power of two, or 0 */
};
/* Gives the call an opaque and writes it into its frame. */
void call_table_add(struct call_table *t, struct call *c);
void call_table_remove(struct call_table *t, const struct call *c);
struct call *call_table_find(const struct call_table *t, uint32_t opaque); /* NULL: it is over */
/* Write into `frame` a number that no call has, so that answers to it end no call. Returns the number. */
uint32_t call_table_skip(struct call_table *t, struct buf *frame);
void call_table_release(struct call_table *t);

#endif
