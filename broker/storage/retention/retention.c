/* retention.c - see retention.h. */
#include "broker/storage/retention/retention.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/replica/damage.h"
#include "broker/pipeline/request/gate.h"
#include "broker/pipeline/request/standby.h"
#include "broker/state/archive/archive.h"
#include "broker/storage/retention/age_clock.h"
#include "broker/storage/retention/agreement.h"
#include "broker/storage/retention/deleter.h"
#include "broker/storage/retention/disk_space.h"
#include "broker/storage/retention/forget.h"
#include "broker/storage/retention/index/min_offsets.h"
#include "broker/storage/retention/laggards.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "proto/command.pb-c.h"

#define LOOK_MS             1000u
#define HOUR_MS             3600000u
#define ARCHIVE_PATIENCE_MS 10000u
#define NEAR_PERCENT        2u /* of the disk */

struct retention {
    struct front *f;
    struct disk_space_watch *disk_space;
    struct damage *damage;
    struct deleter *deleter;
    struct timer timer;
    struct piecework tidy;
    uint64_t decided_ms;   /* loop time: when the leader thought about it last */
    dl_pos_t end_pos;      /* of the log, then; 0: this replica did not lead */
    uint32_t hours;        /* in which that plan deleted by age */
    dl_pos_t restored_end; /* See retention_protect_restored. */
    uint64_t restored_ms;
    dl_pos_t wanted;           /* See retention_wanted. */
    uint64_t archive_waits_ms; /* since when deletion waits for the archive, by the loop's clock; or 0 */
    bool awaits_archive;       /* See retention_hold_log. */
    dl_term_t archive_term;    /* See retention_release_log; 0: there is no archive. */
    bool is_asked;             /* retention_now waits for the agreement. */
    struct age_clock clock;
    struct agreement agreement;
    struct laggards laggards;
    struct min_offsets min_offsets;
    struct retention_report report;
};

/* ---- the leader: how much? ---- */

static uint64_t agreed(const struct retention *r, enum keep_setting setting)
{
    return agreement_value(&r->agreement, setting);
}

static bool retains_unread(const struct retention *r)
{
    return agreed(r, KEEP_UNREAD) != 0;
}

bool retention_keeps_owed(const struct retention *r)
{
    return state_level(r->f->state) >= LEVEL_OWED && retains_unread(r);
}

struct expiry retention_expiry(struct retention *r)
{
    const struct state *state = r->f->state;
    uint64_t clock_ms = age_clock_read(&r->clock), wall_ms = clock_wall_ms();
    return (struct expiry){.state = state,
                           .clock_ms = clock_ms,
                           .wall_ms = MIN(wall_ms, clock_ms),
                           .archive_ms = agreed(r, KEEP_ARCHIVE_HOURS) * HOUR_MS,
                           .backup_ms = agreed(r, KEEP_BACKUP_MS),
                           .reader_ms = agreed(r, KEEP_READER_MS),
                           .is_in_grace = state_is_in_grace(state, clock_ms),
                           .is_agreed = agreement_is_reached(&r->agreement)};
}

struct age_clock *retention_clock(struct retention *r)
{
    return &r->clock;
}

const struct agreement *retention_agreement(const struct retention *r)
{
    return &r->agreement;
}

static dl_pos_t segment_start(const struct front *f, dl_pos_t position)
{
    return dl_store_segment_of(f->store, dl_store_first_at(f->store, position));
}

/* Returns the first boundary between segments at or behind a position of the log. */
static dl_pos_t round_up_to_segment(const struct front *f, dl_pos_t position)
{
    dl_pos_t boundary = segment_start(f, position);
    for (dl_pos_t probe = boundary; boundary < position;) {
        probe += (uint64_t)f->settings->segment_bytes;
        boundary = segment_start(f, probe);
    }
    return boundary;
}

/* Returns the position before which the log has to go for room on the disk, or 0. It is counted from the oldest file,
 * so segments that are deleted and still wait for a checkpoint do not cause more deletions. */
static dl_pos_t find_forced(const struct retention *r, const struct dl_store_view *log, uint64_t written,
                            enum retention_block *block)
{
    const struct front *f = r->f;
    struct dl_space space;
    dl_store_space(f->store, &space);
    /* Links and disk use must come from the same measurement: a backup both makes links and fills the disk. */
    uint64_t used = MIN(space.used, space.look.used);
    uint64_t limit = (space.used + space.available) * agreed(r, KEEP_DISK_PERCENT) / 100;
    /* On a small disk, the room for carrying would stop sends before that ratio is reached. */
    uint64_t carrying = disk_space_for_copies(r->disk_space), all = space.used + space.available;
    if (carrying > 0 && agreed(r, KEEP_DISK_PERCENT) < (uint64_t)f->settings->disk_warning_percent)
        limit =
            MIN(limit, all - MIN(all, space.needed + carrying + (uint64_t)f->settings->segment_bytes / 2));
    if (agreed(r, KEEP_ON_FULL_DISK) || used == 0 || used < limit)
        return 0;
    if (space.look.oldest_is_linked) {
        *block = BLOCK_LINKED;
        return 0;
    }
    dl_pos_t newest = dl_store_segment_of(f->store, log->last); /* The file that is being written stays. */
    uint64_t deletable = newest - MIN(space.look.begin_pos, newest);
    uint64_t excess = used - limit + 1;
    if (excess > deletable) /* The ratio is out of reach. Deleting still helps if it lets sends go on. */
        excess = disk_space_shortfall(r->disk_space, &space);
    if (excess == 0 || excess > deletable) {
        *block = BLOCK_OTHER_FILES;
        return 0;
    }
    dl_pos_t goal = space.look.begin_pos + excess;
    /* Unread messages go step by step, because whatever has filled the disk may go away again. */
    if ((!retains_unread(r) || retention_keeps_owed(r)) && !settings_archives(f->settings))
        goal = MIN(goal, MAX(state_log_begin(f->state), log->begin_pos) + written + 1);
    return MIN(round_up_to_segment(f, goal), newest);
}

/* The disk is probably full because the store from before the restore is still on it. */
static bool old_store_may_remain(const struct retention *r, const struct dl_store_view *log)
{
    struct dl_space space;
    dl_store_space(r->f->store, &space);
    uint64_t other_bytes = space.used - MIN(log->disk_bytes, space.used);
    return other_bytes > (r->restored_end - state_log_begin(r->f->state)) / 2;
}

/* By the settings alone. Notes where the log ends, for the next time. */
static struct deletion_plan make_plan(struct retention *r, uint32_t hours, uint64_t now_ms)
{
    const struct front *f = r->f;
    const struct settings *s = f->settings;
    struct dl_store_view log;
    dl_store_view(f->store, &log);
    uint64_t reserved_ms = agreed(r, KEEP_LOG_HOURS) * HOUR_MS, max_bytes = agreed(r, KEEP_LOG_BYTES);
    uint64_t written = r->end_pos > 0 && log.end_pos > r->end_pos ? log.end_pos - r->end_pos : 0;
    r->end_pos = log.end_pos;
    struct deletion_plan plan = {.begin = state_log_begin(f->state), .expiry = retention_expiry(r)};
    bool has_restored = plan.begin < r->restored_end && now_ms < r->restored_ms + reserved_ms;
    dl_pos_t expired = has_restored ? 0 : expiry_position(&plan.expiry, reserved_ms);
    plan.expired = MIN(expired, state_last_messages(f->state)); /* An idle group keeps those. */
    plan.by_age = plan.begin;
    if (hours >> clock_hour() & 1 || disk_space_used_percent(f->store) >= (uint64_t)s->disk_clean_percent)
        plan.by_age = MAX(plan.begin, plan.expired);
    plan.unforced = plan.by_age;
    max_bytes += state_archive(f->state)->carried_bytes;
    if (log.end_pos > max_bytes)
        plan.unforced = MAX(plan.by_age, log.end_pos - max_bytes);
    dl_pos_t forced = find_forced(r, &log, written, &plan.block);
    if (forced > plan.unforced && has_restored && old_store_may_remain(r, &log)) {
        LOG_WARN_EVERY(
            60000,
            "restored messages are kept although the disk is full: remove other files, such as the old store",
            "dir=%s", s->store_dir);
        plan.block = BLOCK_OTHER_FILES;
        forced = 0;
    }
    plan.before = MAX(plan.unforced, forced);
    return plan;
}

/* Sends are refused, or will be soon, unless the log shrinks. */
static bool disk_is_tight(const struct front *f, struct disk_space_watch *disk_space)
{
    const struct settings *s = f->settings;
    const char *why;
    return disk_space_used_percent(f->store) + NEAR_PERCENT >=
               (uint64_t)MIN(s->disk_force_percent, s->disk_warning_percent) ||
           disk_space_is_short_here(disk_space, &why);
}

/* ---- the leader: deleting ---- */

void retention_hold_log(struct retention *r)
{
    r->awaits_archive = true;
}

void retention_release_log(struct retention *r, dl_term_t term)
{
    ENSURE(term != 0);
    r->awaits_archive = false;
    r->archive_term = term;
}

/* It is usual to wait a little for the archive, so that is reported only when it lasts. */
static void wait_for_archive(struct retention *r, struct deletion_plan *plan)
{
    const struct front *f = r->f;
    bool is_yet_to_begin = settings_archives(f->settings) && state_archive(f->state)->head.origin == 0;
    bool is_held = r->awaits_archive || (r->archive_term != 0 && r->archive_term != gate_role(f->gate)->term);
    r->wanted = plan->before;
    plan->before = MIN(plan->before, is_yet_to_begin || is_held ? 0 : state_archive_limit(f->state));
    if (plan->before > plan->begin || r->wanted <= plan->begin)
        r->archive_waits_ms = 0;
    else if (r->archive_waits_ms == 0)
        r->archive_waits_ms = r->decided_ms;
    else if (r->decided_ms >= r->archive_waits_ms + ARCHIVE_PATIENCE_MS)
        plan->block = BLOCK_ARCHIVE;
}

/* No deletion runs beside that entry. It could measure a topic that the entry forgets, and record it as carried. */
static bool must_abandon_archive(const struct retention *r)
{
    return agreement_abandons_archive(&r->agreement) && state_archive(r->f->state)->head.origin != 0;
}

static void decide(struct retention *r, uint32_t hours)
{
    const struct front *f = r->f;
    if (!gate_can_write(f->gate) || !deleter_is_ready(r->deleter) || standby_is_on(f->settings, f->state) ||
        !agreement_is_reached(&r->agreement) || must_abandon_archive(r))
        return;
    r->hours = r->is_asked ? UINT32_MAX : hours;
    r->decided_ms = loop_now_ms(f->loop);
    struct deletion_plan made = make_plan(r, r->hours, clock_wall_ms()), *plan = &made;
    plan->is_asked = r->is_asked;
    r->is_asked = false;
    wait_for_archive(r, plan);
    dl_pos_t limit = plan->before > plan->begin
                         ? laggards_limit(&r->laggards, f, plan->before, disk_is_tight(f, r->disk_space),
                                          r->decided_ms, &plan->laggard)
                         : plan->before;
    /* An entry that is on its way to a healthy replica holds only a part of a segment, which frees no file. */
    if (limit < plan->before && limit < segment_start(f, plan->before) && plan->block == BLOCK_NONE)
        plan->block = BLOCK_REPLICA;
    plan->before = limit;
    deleter_start(r->deleter, plan);
}

/* A deletion that an operator has asked for goes on to its end. */
static void plan_again(void *arg)
{
    struct retention *r = arg;
    decide(r, r->hours);
}

static void on_abandoned(void *ctx, int err, const struct dl_entry *e, const struct state_result *result)
{
    (void)ctx, (void)e, (void)result;
    if (err == 0)
        LOG_WARN("the archive is given up, and its objects can be deleted", "setting=archiveAbandon");
}

static void lead(struct retention *r)
{
    const struct front *f = r->f;
    Ledgermq__Command__ArchiveBegin no_origin = LEDGERMQ__COMMAND__ARCHIVE_BEGIN__INIT;
    agreement_refresh(&r->agreement);
    if (must_abandon_archive(r) && deleter_is_ready(r->deleter))
        propose_command(f->proposals, CMD_ARCHIVE_BEGIN, &no_origin.base, on_abandoned, NULL);
    uint64_t now_ms = loop_now_ms(f->loop);
    laggards_watch(&r->laggards, f, now_ms);
    /* Sends must be refused before the disk is full, and resume soon after the consumers have read on. */
    bool is_urgent =
        r->is_asked || r->report.block == BLOCK_UNREAD || r->archive_waits_ms > 0 ||
        ((retains_unread(r) || settings_archives(f->settings)) && disk_is_tight(f, r->disk_space));
    if (!is_urgent && r->end_pos > 0 && now_ms < r->decided_ms + (uint64_t)f->settings->clean_interval_ms)
        return;
    uint32_t hours; /* deleteWhen was checked when it was set */
    ENSURE(settings_parse_hours(str_of(f->settings->delete_when), &hours) == 0);
    decide(r, hours);
}

static void follow(struct retention *r)
{
    r->end_pos = r->wanted = r->archive_waits_ms = 0;
    r->is_asked = false;
    r->laggards = (struct laggards){0};
    r->report.block = BLOCK_NONE;
    r->report.blocked_by[0] = '\0';
    deleter_follow(r->deleter);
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
    if (gate_role(r->f->gate)->serving)
        lead(r);
    else
        follow(r);
    min_offsets_refresh(&r->min_offsets);
    forget_segments(r->f->node, r->f->store, r->f->state, r->damage->log_is_in_the_way);
    if (!r->tidy.waits)
        pieces_start(r->f->pieces, &r->tidy);
    timer_start(&r->timer, LOOK_MS);
}

void retention_now(struct retention *r)
{
    agreement_refresh(&r->agreement);
    r->is_asked = gate_role(r->f->gate)->serving;
    decide(r, UINT32_MAX);
}

static void retention_on_applied(void *self, const struct front_event *)
{
    struct retention *r = self;
    age_clock_on_applied(&r->clock);
    deleter_on_applied(r->deleter);
}

dl_pos_t retention_wanted(const struct retention *r)
{
    return r->wanted;
}

void retention_note_expired(struct retention *r, const struct unread_result *lost)
{
    report_log_losses(lost, "archive");
    report_count_losses(&r->report, lost, clock_wall_ms());
}

void retention_protect_restored(struct retention *r, dl_pos_t end, uint64_t restored_ms)
{
    r->restored_end = end;
    r->restored_ms = restored_ms;
}

bool retention_is_near_force(const struct retention *r)
{
    const struct settings *s = r->f->settings;
    return s->clean_forcibly && !settings_archives(s) &&
           disk_space_used_percent(r->f->store) + NEAR_PERCENT >= (uint64_t)s->disk_force_percent;
}

const char *retention_holders(struct retention *r, struct str topic, const union addr *sender, size_t bytes)
{
    return r->report.block == BLOCK_UNREAD ? deleter_refusal(r->deleter, topic, sender, bytes) : NULL;
}

void retention_note_consumer(struct retention *r, struct str group, const union addr *address)
{
    deleter_note_consumer(r->deleter, group, address);
}

void retention_print_metrics(const struct retention *r, const char *labels, struct bld *out)
{
    static const char no_room[] = "ledgermq_catch_up_blocked";
    report_print_metrics(&r->report, labels, out);
    report_print_owed(deleter_owed(r->deleter), labels, out);
    metrics_family(out, no_room, "1 when this replica needs a snapshot and has no room for it", METRIC_GAUGE);
    metrics_value(out, no_room, labels, "", r->damage->no_room[0] != '\0');
}

void retention_put_info(const struct retention *r, struct jw *w)
{
    jw_put_cstr(w, "retainUnreadMessages", agreement_own_value(r->f, KEEP_UNREAD) ? "true" : "false");
    jw_put_cstr(w, "catchUpBlocked", r->damage->no_room);
    jw_put_u64_text(w, "retentionClockMs", state_retention(r->f->state)->clock_ms);
    jw_put_cstr(w, "keepsOwed", retention_keeps_owed(r) ? "true" : "false");
    report_put_info(&r->report, w);
    report_put_owed(deleter_owed(r->deleter), w);
}

/* ---- life ---- */

struct retention *retention_new(struct front *f, struct disk_space_watch *disk_space, struct mover *mover,
                                struct damage *damage)
{
    struct retention *r = mem_new(1, sizeof *r);
    r->f = f;
    r->disk_space = disk_space;
    r->damage = damage;
    r->deleter =
        deleter_new(&(struct deleter_parts){f, disk_space, mover, &r->agreement, &r->report, plan_again, r});
    r->min_offsets.f = r->agreement.f = f;
    age_clock_init(&r->clock, f);
    r->tidy = (struct piecework){.next = tidy_piece, .arg = r};
    timer_init(&r->timer, f->loop, on_time, r);
    timer_start(&r->timer, LOOK_MS);
    return r;
}

/* Node and store are about to go. */
static void retention_stop(void *self, const struct front_event *)
{
    struct retention *r = self;
    timer_stop(&r->timer);
    deleter_stop(r->deleter);
}

static void retention_free(void *self, const struct front_event *)
{
    struct retention *r = self;
    timer_release(&r->timer);
    age_clock_release(&r->clock);
    deleter_free(r->deleter);
    free(r);
}

const struct module retention_module = {{
    [EVENT_APPLIED] = retention_on_applied,
    [EVENT_STOP] = retention_stop,
    [EVENT_FREE] = retention_free,
}};
