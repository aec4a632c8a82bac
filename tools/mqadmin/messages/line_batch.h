/*
 * line_batch.h - sends numbered lines in their order, and joins neighbours for one queue into a batch.
 *
 * One request is under way at a time, and a batch is stored whole or not at all. So after a failure all earlier lines
 * are stored, and no later one is. One thread calls these functions.
 */
#ifndef TOOLS_MQADMIN_LINE_BATCH_H
#define TOOLS_MQADMIN_LINE_BATCH_H

#include "tools/mqadmin/cli/library.h"

#define LINE_BATCH_MAX 128U /* It limits the lines whose fate a lost answer leaves open. */

/* The caller sets `a` and `producer`, and zeroes the rest. */
struct line_batch {
    struct admin *a;
    lmq_producer *producer;

    /* The lines of the request that has failed, and its error. They are 0 until then. */
    int64_t first_failed, last_failed;
    lmq_error cause;

    bool has_sent_batch;
    uint32_t count;
    size_t bytes;
    lmq_message *messages[LINE_BATCH_MAX];
    int64_t lines[LINE_BATCH_MAX];
};

/* Takes over a message that names its queue, and may send it and earlier ones. Returns false once a send has failed. */
bool line_batch_add(struct line_batch *b, int64_t line, lmq_message *m) MUSTCHECK;
/* Sends and frees what waits. Returns false if this or an earlier send has failed. */
bool line_batch_flush(struct line_batch *b) MUSTCHECK;

#endif
