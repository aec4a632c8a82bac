/*
 * stream.h - what the two ends of the stream to standbys share.
 *
 * DL_FETCH_LOG opens a stream behind an entry. Each DL_FETCH_LOG_NEXT continues it, and is sent without waiting for
 * earlier answers. It says how many bytes of records the stream may have carried since it was opened, which is the edge
 * of a sliding window. Only the first record of a batch may cross that edge.
 *
 * The answer to both is a batch: a struct dl_offer, as three little-endian numbers of 8 bytes, and an LZ4 frame of
 * whole records. Those beyond the offer's commit index are to be ignored. ERR_AGAIN says that there is nothing new or
 * that the window is full, and the stream goes on. After any other error the standby opens a new one.
 *
 * An answer to DL_FETCH_LOG_NEXT has a fourth number before the frame: the milliseconds that the source took for it.
 */
#ifndef BROKER_SITES_STREAM_H
#define BROKER_SITES_STREAM_H

#include "broker/pipeline/context/context.h"
#include "common/runtime/worker.h"
#include "dledger/node.h"

#define STREAM_HEAD_BYTES      24u
#define STREAM_NEXT_HEAD_BYTES 32u
#define STREAM_BATCH_MAX_BYTES (8u << 20) /* of records, unless a single one is larger */
#define STREAM_REQUESTS_MAX    32u        /* under way from one standby */

struct stream {
    const struct front *f;
    struct worker *worker; /* It is made for the first job, so a group without standbys has no such thread. */
    bool stopped;
};

static inline void stream_submit(struct stream *s, struct job *job)
{
    if (!s->worker)
        s->worker = worker_new(s->f->loop, "sites", 1);
    int rc = worker_submit(s->worker, job);
    ENSURE(rc == 0);
}

#endif
