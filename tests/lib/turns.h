/*
 * turns.h - runs long work one piece at a time, so that a test can count what each piece does.
 *
 * A turn of the loop ends after the piece that uses up its time (tests/unit/common/runtime/test_pieces.c). So turns are
 * short, and a leader's heartbeats punctual, if every piece is small.
 */
#ifndef TESTS_LIB_TURNS_H
#define TESTS_LIB_TURNS_H

#include <stdbool.h>

#include "common/runtime/pieces.h"

/* While it is set, work that is started only waits. The loop must not run meanwhile. */
static inline void turns_set_manual(struct pieces *pieces, bool is_manual)
{
    pieces->running = is_manual;
}

/* Does the next piece, of which there must be one. */
static inline void turns_run_piece(struct pieces *pieces)
{
    struct piecework *work = TAILQ_FIRST(&pieces->waiting);
    pieces_stop(pieces, work);
    if (work->next(work->arg))
        pieces_start(pieces, work);
}

#endif
