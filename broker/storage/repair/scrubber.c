/* scrubber.c - see scrubber.h. */
#include "broker/storage/repair/scrubber.h"

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/replica/damage.h"
#include "broker/state/scrub.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "dledger/store/scrub.h"

#define FIRST_PAUSE_MS 60000 /* at most: a process that is restarted every day is scrubbed as well */
#define MENDER_FULL_MS 100u
#define STEP_BYTES_MIN (32u * 1024) /* a small read costs a disk as much as this */

enum phase { HARD_STATE, LMDB, LOG, BLOCKS };

struct scrubber {
    struct job job; /* checks LMDB, with the next three fields; must be the first member */
    struct checkpoint_scrub lmdb;
    int rc;
    struct err err;
    const struct front *f;
    struct damage *damage;
    struct checkpoint *checkpoint;
    struct worker *worker;
    struct mender *mender;
    struct timer next;
    bool stopped;
    enum phase phase;
    uint64_t owed_us; /* pause that the rate limit still asks for, below a timer's 1 ms */
    struct dl_scrub log;
    dl_pos_t log_from;  /* of this step */
    dl_pos_t log_until; /* of this pass: the log may grow faster than we read */
    struct block_walk blocks;
    struct block_name block;
};

/* A step has read so much: the next one comes when the rate allows it. */
static void go_on(struct scrubber *s, enum phase phase, uint64_t bytes)
{
    if (s->stopped)
        return;
    s->phase = phase;
    s->damage->scrubbed_bytes += bytes;
    s->owed_us += (bytes > STEP_BYTES_MIN ? bytes : STEP_BYTES_MIN) * 1000000 /
                  (uint64_t)s->f->settings->scrub_bytes_per_s;
    timer_start(&s->next, (uint32_t)(s->owed_us / 1000));
    s->owed_us %= 1000;
}

static void on_hard(void *arg, int err)
{
    (void)err; /* the store mends it, or ends the process */
    go_on(arg, LMDB, 0);
}

static void begin_pass(struct scrubber *s)
{
    struct dl_store_view log;
    dl_store_view(s->f->store, &log);
    s->log_until = log.end_pos;
    s->log = (struct dl_scrub){0};
    s->blocks = (struct block_walk){0};
    int rc = dl_scrub_hard(s->f->store, on_hard, s);
    if (rc != 0)
        on_hard(s, rc);
}

/* The whole file at full speed; the rate limit is made up for by a pause afterwards. A slow reader would keep LMDB from
 * reusing pages, and the file would grow. */
static void lmdb_run(struct job *job)
{
    struct scrubber *s = (struct scrubber *)job;
    s->lmdb.bytes = 0;
    s->rc = s->checkpoint->scrub(s->checkpoint->impl, &s->lmdb, &s->err);
}

static void lmdb_done(struct job *job)
{
    struct scrubber *s = (struct scrubber *)job;
    if (s->rc == ERR_DAMAGED)
        damage_found(s->damage, DAMAGE_LMDB, s->err.text);
    go_on(s, LOG, s->lmdb.bytes);
}

static void step_lmdb(struct scrubber *s)
{
    s->job = (struct job){.run = lmdb_run, .done = lmdb_done};
    int rc = worker_submit(s->worker, &s->job);
    ENSURE(rc == 0); /* its queue cannot be full: snapshots put only a few jobs there */
}

static void on_log(void *arg, int err)
{
    struct scrubber *s = arg;
    go_on(s, LOG, s->log.pos - s->log_from);
    if (err == ERR_DAMAGED)
        mender_suspect_log(s->mender, s->log.pos); /* which checks the rest of the segment */
    if (err == ERR_IO)
        LOG_WARN_EVERY(10000, "a segment cannot be scrubbed", "why=\"%s\"", s->log.err.text);
    if (err != 0)
        s->log.pos = s->log.end;
}

/* The newest segment may have grown meanwhile; it is not begun a second time. */
static bool next_segment(struct scrubber *s)
{
    dl_pos_t end = s->log.end;
    return end < s->log_until && dl_scrub_begin(s->f->store, end, &s->log) && s->log.begin >= end;
}

static void step_log(struct scrubber *s)
{
    if (s->log.pos == s->log.end && !next_segment(s)) {
        go_on(s, BLOCKS, 0);
        return;
    }
    s->log_from = s->log.pos;
    int rc = dl_scrub_check(s->f->store, &s->log, on_log, s);
    if (rc != 0)
        on_log(s, rc);
}

static void on_block(void *arg, int err, struct buf *block)
{
    struct scrubber *s = arg;
    if (err == ERR_DAMAGED)
        mender_suspect_block(s->mender, s->block);
    go_on(s, BLOCKS, block ? block->len : 0);
}

static void step_blocks(struct scrubber *s)
{
    int rc = state_next_block(s->f->state, &s->blocks, &s->block);
    if (rc == ERR_NOT_FOUND) {
        s->damage->scrub_passes++;
        s->phase = HARD_STATE;
        timer_start(&s->next, (uint32_t)s->f->settings->scrub_pause_ms);
    } else if (rc != 0 || state_scrub_block(s->f->state, s->block, (struct str){0}, on_block, s) != 0) {
        go_on(s, BLOCKS, 0);
    }
}

static void on_time(void *arg)
{
    static void (*const steps[])(struct scrubber *s) = {
        [HARD_STATE] = begin_pass, [LMDB] = step_lmdb, [LOG] = step_log, [BLOCKS] = step_blocks};
    struct scrubber *s = arg;
    if (mender_has_room(s->mender))
        steps[s->phase](s);
    else
        timer_start(&s->next, MENDER_FULL_MS);
}

struct scrubber *scrubber_new(const struct front *front, struct damage *damage, struct checkpoint *checkpoint,
                              struct worker *worker, struct mender *mender)
{
    struct scrubber *s = mem_new(1, sizeof *s);
    s->f = front;
    s->damage = damage;
    s->checkpoint = checkpoint;
    s->worker = worker;
    s->mender = mender;
    timer_init(&s->next, front->loop, on_time, s);
    int64_t pause_ms = front->settings->scrub_pause_ms;
    if (front->settings->scrub_bytes_per_s > 0)
        timer_start(&s->next, (uint32_t)(pause_ms < FIRST_PAUSE_MS ? pause_ms : FIRST_PAUSE_MS));
    return s;
}

void scrubber_stop(struct scrubber *s)
{
    s->stopped = true;
    atomic_store(&s->lmdb.stop, true);
    timer_release(&s->next);
}

void scrubber_free(struct scrubber *s)
{
    free(s);
}
