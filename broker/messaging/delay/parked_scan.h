/*
 * parked_scan.h - reads the messages of timers and transactions, whose tables know only where they lie.
 *
 * There may be millions, so a scan works in pieces (common/runtime/pieces.h), and entries are applied between them.
 * What waits from its beginning to its end is visited once. Loop thread.
 */
#ifndef BROKER_DELAY_PARKED_SCAN_H
#define BROKER_DELAY_PARKED_SCAN_H

#include "broker/pipeline/context/context.h"
#include "broker/state/state.h"
#include "common/runtime/pieces.h"
#include "dledger/node.h"

#define PARKED_SCAN_BATCH 128u /* It limits the messages that one piece reads. */

enum parked_kind {
    PARKED_AGENDA,    /* Timers and undecided transactions, by their due times. */
    PARKED_TIMERS,    /* The same without transactions. */
    PARKED_UNDECIDED, /* Transactions, by their positions. */
    PARKED_GIVEN_UP,  /* Copies that wait for an operator. A row's `position` is the offset of its copy. */
    PARKED_RESUMABLE, /* The same with those that were released. */
};

/* The caller sets the first part and zeroes the rest. It must stay where it is until `done`. */
struct parked_scan {
    const struct front *f;
    enum parked_kind kind;
    struct due next; /* The scan begins at this time and position, and keeps here where to go on. */
    /* These spare the reading of other messages, unless they are 0. They do not apply to copies. */
    uint16_t topic_hint;
    uint64_t only_position; /* It is a table position. */
    uint64_t until_ms;      /* The scan ends behind this due time. */
    uint64_t deadline_ms;   /* The scan stops at this time of the loop, unless it is 0. */
    /* `stored` is lent, and has the parked form. Only a copy has its position and offset. False stops the scan. */
    bool (*visit)(struct parked_scan *s, const struct due *row, const struct message *stored);
    /* It is called once, perhaps from within parked_scan_start, and may free the scan. */
    void (*done)(struct parked_scan *s, int err);

    bool is_at_end; /* A result: nothing follows. */

    struct piecework work;
    bool is_over, is_reading, is_in_piece;
    int err;
    uint32_t count;
    struct due rows[PARKED_SCAN_BATCH];
    struct dl_range ranges[PARKED_SCAN_BATCH];
    struct buf *bytes;
};

/* `client` is as in struct piecework. */
void parked_scan_start(struct parked_scan *s, uint64_t client);

#endif
