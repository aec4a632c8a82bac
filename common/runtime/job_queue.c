/* job_queue.c - the jobs of each key, and the rotation of keys; see job_queue.h. */
#include "common/runtime/job_queue.h"

#include <sys/param.h>

#include "common/base/mem.h"
#include "common/base/table.h"

/* The jobs of one key, of which there is at least one. */
struct lane {
    STAILQ_HEAD(, long_job) jobs;
    STAILQ_ENTRY(lane) link;
    UT_hash_handle hh;
    char key[];
};

struct job_queue {
    struct pieces *pieces;
    struct lane *lanes;
    STAILQ_HEAD(, lane) rotation; /* The first job of the first lane is the current one. */
    bool is_ready;                /* That job needs no more steps. */
    /* A finished job adds its bytes, and each turn takes JOB_TURN_BYTES off. No job runs while that much is left. */
    size_t debt_bytes;
    struct piecework work;
    struct timer resume; /* While there is a job, either this or `work` is pending. */
};

static struct long_job *current(const struct job_queue *queue)
{
    return STAILQ_FIRST(&STAILQ_FIRST(&queue->rotation)->jobs);
}

static bool advance_current(void *arg)
{
    struct job_queue *queue = arg;
    struct long_job *job = current(queue);
    queue->is_ready = job->ops->advance(job);
    if (queue->is_ready)
        timer_start(&queue->resume, 0);
    return !queue->is_ready;
}

static size_t finish_current(struct job_queue *queue)
{
    struct lane *lane = STAILQ_FIRST(&queue->rotation);
    struct long_job *job = STAILQ_FIRST(&lane->jobs);
    STAILQ_REMOVE_HEAD(&queue->rotation, link);
    STAILQ_REMOVE_HEAD(&lane->jobs, link);
    if (STAILQ_EMPTY(&lane->jobs)) {
        ENSURE(queue->lanes);
        HASH_DEL(queue->lanes, lane);
        free(lane);
    } else {
        STAILQ_INSERT_TAIL(&queue->rotation, lane, link);
    }
    queue->is_ready = false;
    return job->ops->finish(job);
}

static void on_resume(void *arg)
{
    struct job_queue *queue = arg;
    queue->debt_bytes -= MIN(queue->debt_bytes, JOB_TURN_BYTES);
    while (queue->lanes && !queue->work.waits) {
        if (queue->debt_bytes >= JOB_TURN_BYTES) {
            timer_start(&queue->resume, 0);
            return;
        }
        if (!queue->is_ready)
            pieces_start(queue->pieces, &queue->work);
        if (!queue->is_ready)
            return;
        struct long_job *job = current(queue);
        if (job->ops->must_wait && job->ops->must_wait(job)) {
            timer_start(&queue->resume, 1);
            return;
        }
        queue->debt_bytes += JOB_MIN_BYTES + finish_current(queue);
    }
}

static struct lane *find_lane(const struct job_queue *queue, struct str key)
{
    struct lane *lane;
    HASH_FIND(hh, queue->lanes, key.p, key.len, lane);
    return lane;
}

void job_queue_add(struct job_queue *queue, struct str key, struct long_job *job)
{
    if (!queue->lanes)
        timer_start(&queue->resume, 0);
    struct lane *lane = find_lane(queue, key);
    if (!lane) {
        lane = mem_new(1, sizeof *lane + key.len);
        copy_to((uint8_t *)lane->key, key);
        STAILQ_INIT(&lane->jobs);
        STAILQ_INSERT_TAIL(&queue->rotation, lane, link);
        HASH_ADD_KEYPTR(hh, queue->lanes, lane->key, key.len, lane);
    }
    STAILQ_INSERT_TAIL(&lane->jobs, job, link);
}

bool job_queue_has(const struct job_queue *queue, struct str key)
{
    return queue->lanes && find_lane(queue, key);
}

void job_queue_flush(struct job_queue *queue)
{
    pieces_stop(queue->pieces, &queue->work);
    while (queue->lanes) {
        if (queue->is_ready || !advance_current(queue))
            (void)finish_current(queue);
    }
    timer_stop(&queue->resume);
}

struct job_queue *job_queue_new(struct loop *loop, struct pieces *pieces)
{
    struct job_queue *queue = mem_new(1, sizeof *queue);
    queue->pieces = pieces;
    queue->work = (struct piecework){.next = advance_current, .arg = queue};
    STAILQ_INIT(&queue->rotation);
    timer_init(&queue->resume, loop, on_resume, queue);
    return queue;
}

void job_queue_free(struct job_queue *queue)
{
    ENSURE(!queue->lanes);
    timer_release(&queue->resume);
    free(queue);
}
