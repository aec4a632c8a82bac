/*
 * supersession.h - remembers on disk that a promotion has superseded this replica (dledger/core/promotion.c), so that
 * it stays fenced after a restart. `mqrecover rejoin` removes the note. Loop thread.
 */
#ifndef BROKER_SUPERSESSION_H
#define BROKER_SUPERSESSION_H

#include "dledger/node.h"

struct supersession {
    const char *store_dir;
    struct dl_promotion by; /* Its term is 0 until the note is there or being written. */
};

/* Reads the note into *by, which stays zero if there is none. Blocks. */
int supersession_open(struct supersession *s, const char *store_dir, struct dl_promotion *by,
                      struct err *err) MUSTCHECK;
/* The node is superseded. Writes the note, unless it names the same promotion.
 * `worker` is NULL while the broker ends. */
void supersession_store(struct supersession *s, const struct dl_node *node, struct worker *worker);

#endif
