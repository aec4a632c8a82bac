/* retention.c - see retention.h. */
#include "broker/front/retention.h"

#include <stdlib.h>
#include <string.h>

#include "broker/front/forget.h"
#include "broker/front/front.h"
#include "broker/front/move.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/mem.h"
#include "proto/command.pb-c.h"

#define LOOK_MS      1000u
#define HOUR_MS      3600000u
#define NEAR_PERCENT 2u /* of the disk */

struct retention {
    struct front *f;
    struct timer timer;
    struct piecework tidy;
    uint64_t decided_ms; /* loop time: when the leader thought about it last */
    dl_pos_t end_pos;    /* of the log, then; 0: this replica did not lead */
    bool proposing;
};

int retention_hours_read(struct str when, uint32_t *hours)
{
    *hours = 0;
    while (when.len > 0) {
        const char *end = memchr(when.p, ';', when.len);
        size_t len = end ? (size_t)(end - when.p) : when.len;
        int64_t hour;
        if (!str_to_i64((struct str){when.p, len}, &hour) || hour < 0 || hour > 23)
            return ERR_INVALID;
        *hours |= 1u << hour;
        len += end ? 1 : 0;
        when = (struct str){when.p + len, when.len - len};
    }
    return *hours ? 0 : ERR_INVALID;
}

/* ---- the leader: how much? ---- */

static uint64_t used_percent(const struct front *f)
{
    struct dl_space space;
    dl_store_space(f->store, &space);
    uint64_t all = space.used + space.available;
    return all > 0 ? space.used * 100 / all : 0;
}

static dl_pos_t later(dl_pos_t a, dl_pos_t b)
{
    return a > b ? a : b;
}

/* By the settings alone. Notes where the log ends, for the next time. */
static dl_pos_t find_wanted(struct retention *r, uint32_t hours, uint64_t now_ms)
{
    const struct front *f = r->f;
    const struct settings *s = f->settings;
    struct dl_store_view log;
    uint64_t used = used_percent(f), reserved_ms = (uint64_t)s->reserved_hours * HOUR_MS;
    dl_pos_t begin = state_log_begin(f->state), wanted = begin;
    dl_store_view(f->store, &log);
    uint64_t written = r->end_pos > 0 && log.end_pos > r->end_pos ? log.end_pos - r->end_pos : 0;
    if ((hours >> clock_hour() & 1 || used >= (uint64_t)s->disk_clean_percent) && now_ms > reserved_ms)
        wanted = later(begin, state_older_than(f->state, now_ms - reserved_ms, now_ms));
    if (s->log_max_bytes > 0 && log.end_pos > (uint64_t)s->log_max_bytes)
        wanted = later(wanted, log.end_pos - (uint64_t)s->log_max_bytes);
    if (s->clean_forcibly && used >= (uint64_t)s->disk_force_percent) {
        /* The file that is being written stays, so to forget what is in it would make no room. */
        dl_pos_t next = later(begin, log.begin_pos) + (uint64_t)s->segment_bytes + written;
        dl_pos_t newest = dl_store_segment_of(f->store, log.last);
        wanted = later(wanted, next < newest ? next : newest);
    }
    r->end_pos = log.end_pos;
    return wanted;
}

/* This replica, and those that are connected. */
static struct dl_members members_here(const struct front *f)
{
    struct dl_members here = {0};
    for (uint32_t i = 0; i < f->members->count; i++) {
        dl_peer_t id = f->members->id[i];
        if (id == f->self || f->transport->is_up(f->transport->impl, id))
            here.id[here.count++] = id;
    }
    return here;
}

static void on_proposed(void *ctx, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct retention *t = ctx;
    (void)e;
    t->proposing = false;
    if (err == 0 && r->code != 0)
        LOG_ERROR("the log cannot forget its oldest part", "code=%d remark=\"%s\"", r->code, r->remark);
}

static void decide(struct retention *r, uint32_t hours)
{
    const struct front *f = r->f;
    dl_peer_t who = DL_NOBODY;
    if (!gate_can_write(f->gate)) {
        r->end_pos = 0; /* others lead */
        return;
    }
    if (r->proposing || state_level(f->state) < LEVEL_REPEATS)
        return;
    struct dl_members here = members_here(f);
    dl_pos_t before = find_wanted(r, hours, clock_wall_ms()),
             others = forget_limit(f->node, f->store, &here, f->self, &who);
    if (before > others) {
        LOG_WARN_EVERY(60000, "a replica needs what the log is to forget", "replica=n%u from=%llu", who - 1,
                       (unsigned long long)others);
        before = others;
    }
    if (before <= state_log_begin(f->state))
        return;
    mover_start(f->mover, before);
    dl_pos_t waits = state_needed_from(f->state);
    Ledgermq__Command__LogForget forget = LEDGERMQ__COMMAND__LOG_FORGET__INIT;
    forget.before = before < waits ? before : waits;
    if (forget.before <= state_log_begin(f->state))
        return; /* when it has been moved */
    r->proposing = true;
    propose_command(f->proposals, CMD_LOG_FORGET, &forget.base, on_proposed, r);
}

/* ---- every replica ---- */

static bool tidy_piece(void *arg)
{
    const struct retention *r = arg;
    return state_tidy(r->f->state);
}

static void on_time(void *arg)
{
    struct retention *r = arg;
    uint64_t now_ms = loop_now_ms(r->f->loop);
    if (now_ms >= r->decided_ms + (uint64_t)r->f->settings->clean_interval_ms) {
        r->decided_ms = now_ms;
        uint32_t hours; /* deleteWhen was checked when it was set */
        ENSURE(retention_hours_read(str_of(r->f->settings->delete_when), &hours) == 0);
        decide(r, hours);
    }
    forget_segments(r->f->node, r->f->store, r->f->state);
    if (!r->tidy.waits)
        pieces_start(r->f->pieces, &r->tidy);
    timer_start(&r->timer, LOOK_MS);
}

void retention_now(struct retention *r)
{
    decide(r, UINT32_MAX);
}

bool retention_is_near_force(const struct retention *r)
{
    const struct settings *s = r->f->settings;
    return s->clean_forcibly && used_percent(r->f) + NEAR_PERCENT >= (uint64_t)s->disk_force_percent;
}

/* ---- life ---- */

struct retention *retention_new(struct front *f)
{
    struct retention *r = mem_new(1, sizeof *r);
    r->f = f;
    r->tidy = (struct piecework){.next = tidy_piece, .arg = r};
    timer_init(&r->timer, f->loop, on_time, r);
    timer_start(&r->timer, LOOK_MS);
    return r;
}

void retention_stop(struct retention *r)
{
    timer_stop(&r->timer);
}

void retention_free(struct retention *r)
{
    timer_release(&r->timer);
    free(r);
}
