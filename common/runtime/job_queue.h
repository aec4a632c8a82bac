/*
 * job_queue.h - long jobs on a loop's thread, of which only one is under way at a time.
 *
 * A job is prepared in pieces (pieces.h), and then finished from a timer, where it may call anything. The jobs of one
 * key keep their order, and keys take turns. So only one job has the memory of unfinished work, and the next one finds
 * what it has put into a cache. Loop thread.
 */
#ifndef COMMON_JOB_QUEUE_H
#define COMMON_JOB_QUEUE_H

#include "common/base/bytes.h"
#include "common/runtime/pieces.h"

#define JOB_STEP_BYTES (128u << 10) /* A step handles about so many bytes. */
/* Jobs are finished at about so many bytes for each turn of the loop. After a larger job, the next one waits. */
#define JOB_TURN_BYTES (512u << 10)
#define JOB_MIN_BYTES  (2u << 10) /* This is the fixed cost of a job, which is added to its bytes. */

struct long_job;
struct long_job_ops {
    /* Does one step, perhaps inside a handler. Returns true if the job is ready, and is then not called again. */
    bool (*advance)(struct long_job *job);
    /* If it returns true, a ready job is asked again after a millisecond. It may be NULL. */
    bool (*must_wait)(struct long_job *job);
    /* Ends the job and may free it. Returns the bytes that it has handled. */
    size_t (*finish)(struct long_job *job);
};

/* It is the first member of its owner's record. */
struct long_job {
    const struct long_job_ops *ops;
    STAILQ_ENTRY(long_job) link;
};

struct job_queue *job_queue_new(struct loop *loop, struct pieces *pieces);
/* No job may be left. */
void job_queue_free(struct job_queue *queue);

/* The job begins in a later turn. The key is copied. */
void job_queue_add(struct job_queue *queue, struct str key, struct long_job *job);
/* Returns true if a job of this key has not been finished. */
bool job_queue_has(const struct job_queue *queue, struct str key);
/* Prepares and finishes all jobs now. It must not be called from one of them. */
void job_queue_flush(struct job_queue *queue);

#endif
