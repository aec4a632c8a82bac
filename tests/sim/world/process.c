/* process.c - see process.h. Events carry the number of the life, or of the timer's event, that they are meant for. */
#include "tests/sim/world/process.h"

#include "broker/storage/retention/elapsed.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "tests/lib/chance.h"
#include "tests/sim/world/stand_in.h"

#define WORKERS_MAX 12u
#define HOUR_MS     3600000u
#define TIMERS_MAX  256u

struct worker_slot {
    struct loop *p;
    const char *name;
    uint32_t overlap; /* So many jobs can take their time at once. They still run and end in their order. */
    struct worker *worker;
    struct job *ran, **ran_end; /* of which the loop has not heard, in order */
    uint64_t busy_until_us;
    uint64_t heard_us; /* when the loop hears of the newest job */
    uint64_t hangs_until_us;
};

/* Most timers are put off again and again. They have one event, which looks whether they are due by then. */
struct timer_slot {
    struct timer *timer;      /* NULL: free */
    uint64_t due_us;          /* NEVER: stopped */
    uint64_t event, event_us; /* The one that counts, and its time or NEVER. */
};

struct loop {
    struct world *w;
    struct process_hooks hooks;
    uint64_t life;
    uint64_t clock_offset_ms, ahead_ms, paused_until_us;
    struct worker_slot workers[WORKERS_MAX];
    uint32_t worker_count;
    struct timer_slot timers[TIMERS_MAX];
};

static const struct loop *running;

/* ---- time ---- */

void process_enter(struct loop *p)
{
    running = p;
}

const struct loop *process_running(void)
{
    return running;
}

void process_set_clock(struct loop *p, uint64_t ahead_ms)
{
    p->ahead_ms = ahead_ms;
}

STAND_IN(loop_now_ms);
uint64_t __wrap_loop_now_ms(const struct loop *p)
{
    return p->clock_offset_ms + p->w->now_us / MS;
}

STAND_IN(clock_mono_us);
uint64_t __wrap_clock_mono_us(void)
{
    return running ? running->clock_offset_ms * MS + running->w->now_us : 0;
}

STAND_IN(clock_mono_ms);
uint64_t __wrap_clock_mono_ms(void)
{
    return __wrap_clock_mono_us() / MS;
}

STAND_IN(clock_wall_ms);
uint64_t __wrap_clock_wall_ms(void)
{
    return running ? running->ahead_ms + world_wall_ms(running->w) : 0;
}

STAND_IN(elapsed_now_ms);
uint64_t __wrap_elapsed_now_ms(void)
{
    return running->clock_offset_ms + world_wall_ms(running->w);
}

STAND_IN(clock_hour);
uint32_t __wrap_clock_hour(void)
{
    return (uint32_t)(__wrap_clock_wall_ms() / HOUR_MS % 24);
}

static void on_timer(void *arg, uint64_t event, uint64_t unused);

static void schedule(struct timer_slot *s, uint64_t at_us)
{
    struct world *w = s->timer->loop->w;
    s->event_us = at_us;
    world_after(w, at_us - w->now_us, on_timer, s, ++s->event, 0);
}

static void on_timer(void *arg, uint64_t event, uint64_t unused)
{
    struct timer_slot *s = arg;
    (void)unused;
    if (!s->timer || s->event != event)
        return;
    struct loop *p = s->timer->loop;
    s->event_us = NEVER;
    if (s->due_us == NEVER)
        return;
    if (s->due_us > p->w->now_us || process_paused_us(p) > 0) {
        /* After a pause, what has come over the network may be served before the timers. */
        schedule(s, s->due_us > p->w->now_us ? s->due_us : p->paused_until_us + rng_below(&p->w->rng, 2));
        return;
    }
    s->due_us = NEVER;
    running = p;
    s->timer->fn(s->timer->arg);
    p->hooks.turn_end(p->hooks.arg);
}

STAND_IN(timer_init);
void __wrap_timer_init(struct timer *t, struct loop *p, void (*fn)(void *arg), void *arg)
{
    struct timer_slot *s = p->timers;
    for (; s->timer; s++)
        ENSURE(s + 1 < p->timers + TIMERS_MAX);
    *s = (struct timer_slot){t, NEVER, s->event + 1, NEVER};
    *t = (struct timer){s, p, fn, arg};
}

STAND_IN(timer_start);
void __wrap_timer_start(struct timer *t, uint32_t after_ms)
{
    struct timer_slot *s = t->ev;
    s->due_us = t->loop->w->now_us + after_ms * MS;
    if (s->timer && s->due_us < s->event_us)
        schedule(s, s->due_us);
}

STAND_IN(timer_stop);
void __wrap_timer_stop(struct timer *t)
{
    ((struct timer_slot *)t->ev)->due_us = NEVER;
}

STAND_IN(timer_release);
void __wrap_timer_release(struct timer *t)
{
    ((struct timer_slot *)t->ev)->timer = NULL;
}

/* ---- jobs ---- */

/* Things of this worker wait for the end of a pause, or of the disk's. */
static bool must_wait(struct worker_slot *s, event_fn fn)
{
    struct loop *p = s->p;
    uint64_t until_us = process_paused_us(p) > 0 ? p->paused_until_us : s->hangs_until_us;
    if (p->w->now_us >= until_us)
        return false;
    world_after(p->w, until_us - p->w->now_us, fn, s, p->life, 0);
    return true;
}

static bool run_job(struct worker_slot *s)
{
    running = s->p;
    struct job *job = worker_run_next(s->worker);
    if (!job)
        return false;
    job->next = NULL;
    *s->ran_end = job;
    s->ran_end = &job->next;
    return true;
}

static void finish_job(struct worker_slot *s)
{
    struct job *job = s->ran;
    s->ran = job->next;
    if (!s->ran)
        s->ran_end = &s->ran;
    job->next = NULL;
    running = s->p;
    job->done(job);
}

static void on_job_run(void *arg, uint64_t life, uint64_t unused)
{
    struct worker_slot *s = arg;
    (void)unused;
    if (s->p->life == life && !must_wait(s, on_job_run) && run_job(s))
        s->p->hooks.job_ran(s->p->hooks.arg);
}

static void on_job_done(void *arg, uint64_t life, uint64_t unused)
{
    struct worker_slot *s = arg;
    (void)unused;
    if (s->p->life != life || must_wait(s, on_job_done))
        return;
    if (!s->ran) /* it was to run within a pause that ended early */
        run_job(s);
    finish_job(s);
    s->p->hooks.turn_end(s->p->hooks.arg);
}

static void on_submit(void *arg)
{
    struct worker_slot *s = arg;
    struct world *w = s->p->w;
    uint64_t took = rng_between(&w->rng, w->tune.disk_min_us, w->tune.disk_max_us);
    if (!w->healing && rng_chance(&w->rng, w->tune.disk_slow)) {
        took += w->tune.disk_slow_us;
        w->count.disk_slow++;
    }
    if (s->busy_until_us < w->now_us)
        s->busy_until_us = w->now_us;
    uint64_t share = (took + s->overlap - 1) / s->overlap;
    s->busy_until_us += share;
    if (s->heard_us < s->busy_until_us + took - share)
        s->heard_us = s->busy_until_us + took - share;
    s->heard_us += rng_below(&w->rng, share);
    world_after(w, s->busy_until_us - w->now_us, on_job_run, s, s->p->life, 0);
    world_after(w, s->heard_us - w->now_us, on_job_done, s, s->p->life, 0);
}

STAND_IN(worker_new);
struct worker *__wrap_worker_new(struct loop *p, const char *name, uint32_t threads)
{
    ENSURE(p->worker_count < WORKERS_MAX);
    struct worker_slot *s = &p->workers[p->worker_count++];
    /* One thread would never keep up with the prefetching of the archive. */
    *s = (struct worker_slot){.p = p,
                              .name = name,
                              .overlap = strcmp(name, "fetch") == 0 ? threads : 1,
                              .worker = worker_new_manual(on_submit, s),
                              .ran_end = &s->ran};
    return s->worker;
}

/* Workers last as long as their process: process_end frees them. */
STAND_IN(worker_free);
void __wrap_worker_free(struct worker *w)
{
    (void)w;
}

/* ---- life ---- */

struct loop *process_new(struct world *w, const struct process_hooks *hooks)
{
    struct loop *p = mem_new(1, sizeof *p);
    *p = (struct loop){.w = w, .hooks = *hooks, .clock_offset_ms = rng_below(&w->rng, 100000)};
    return p;
}

void *process_owner(const struct loop *p)
{
    return p->hooks.arg;
}

void process_drain(struct loop *p, const char *worker)
{
    for (bool again = true; again;) { /* A job that is done may submit one to another worker. */
        again = false;
        for (struct worker_slot *s = p->workers; s < p->workers + p->worker_count; s++)
            for (; (!worker || strcmp(s->name, worker) == 0) && (s->ran || run_job(s)); again = true)
                finish_job(s);
    }
}

void process_end(struct loop *p)
{
    process_drain(p, NULL);
    while (p->worker_count > 0)
        __real_worker_free(p->workers[--p->worker_count].worker);
    for (uint32_t i = 0; i < TIMERS_MAX; i++)
        p->timers[i].timer = NULL;
    p->paused_until_us = 0;
    p->life++;
    running = NULL;
}

void process_pause(struct loop *p, uint64_t us)
{
    p->paused_until_us = p->w->now_us + us;
    /* If this ends a pause early, the timers that waited for its end are due earlier too. */
    for (struct timer_slot *s = p->timers; s < p->timers + TIMERS_MAX; s++)
        if (s->timer && s->due_us <= p->w->now_us && s->event_us > p->paused_until_us + 1)
            schedule(s, p->paused_until_us);
}

uint64_t process_paused_us(const struct loop *p)
{
    return p->paused_until_us > p->w->now_us ? p->paused_until_us - p->w->now_us : 0;
}

void process_hang(struct loop *p, const char *worker, uint64_t us)
{
    for (struct worker_slot *s = p->workers; s < p->workers + p->worker_count; s++)
        if ((!worker || strcmp(s->name, worker) == 0) && s->hangs_until_us < p->w->now_us + us)
            s->hangs_until_us = p->w->now_us + us;
}
