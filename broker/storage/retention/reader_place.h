/* reader_place.h - infers from a broadcasting consumer's pulls how far it has handled a queue. */
#ifndef BROKER_RETENTION_READER_PLACE_H
#define BROKER_RETENTION_READER_PLACE_H

#include <stdint.h>

/* Where a consumer pulls in one queue. The three offsets are marks, as in struct known_reader. */
struct reader_place {
    uint64_t confirmed, candidate, latest;
    uint64_t candidate_ms, latest_ms; /* The loop times at which the consumer was first seen there. */
    uint32_t redirects;
};

/* The consumer pulls at `mark`; `stored` is the mark in its row, or 0. A mark is confirmed when the consumer pulls at
 * or beyond it confirm_ms later. Its first mark, and a lower one, are confirmed at once. */
void reader_place_move(struct reader_place *p, uint64_t mark, uint64_t stored, uint64_t now_ms,
                       uint64_t confirm_ms);

#endif
