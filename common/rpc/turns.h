/*
 * turns.h - whose turn it is: requests of one sender leave in the order in which they came, whatever becomes of them.
 *
 *     answered  |  flying  flying  flying  |  waiting  waiting
 *                                             ^ next
 *
 * A request flies while somebody else has it and has not answered. Many fly at a time, as long as all take the same
 * way: to the same leader in the same term, or over the same connection. On one way they cannot overtake each other,
 * because each of its stages is a queue, and because whoever gives one back undone gives back all behind it as well.
 *
 * When the way changes, or one has come back, nothing more leaves until all that fly have landed. Then it goes on with
 * the oldest. Example: messages 1 2 3 are with the old leader, 1 is stored, 2 and 3 are not. If 4 left for the new
 * leader at once, it would be stored before 2.
 *
 * Used on both sides: by a broker for the writes of each client connection (broker/pipeline/request/connections.c), and
 * by the client for its messages to each broker group (client/rpc/line.c). A pure data structure: no clock, no socket.
 * One thread.
 */
#ifndef COMMON_TURNS_H
#define COMMON_TURNS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

struct turns;

/* A request's place; part of its record. All private to turns.c. */
struct turn {
    TAILQ_ENTRY(turn) link;
    struct turns *of; /* NULL: in none */
    bool flies;
};

struct turns {
    TAILQ_HEAD(turn_list, turn) all; /* oldest first */
    struct turn *next;               /* oldest that does not fly; NULL: all do, or there is none */
    uint32_t flying;
    uint64_t way; /* of those that fly */
    bool halted;  /* one has come back while others fly */
};

void turns_init(struct turns *t);
bool turns_is_empty(const struct turns *t);
/* A request has come: it stands at the end until it is answered (turns_quit). */
void turns_join(struct turns *t, struct turn *p);
/* The one that may leave now by this way, or NULL. Ways are numbers; a new leader or connection is a new number. */
struct turn *turns_next(const struct turns *t, uint64_t way);
/* `p`, which turns_next has just named, flies from now on. */
void turns_leave(struct turn *p, uint64_t way);
/* It has come back and was not carried out, as far as anybody knows: it waits again, in its old place. */
void turns_return(struct turn *p);
/* It was answered, or given up. */
void turns_quit(struct turn *p);

#endif
