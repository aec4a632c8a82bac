/* deleter.c - takes a plan of retention through its steps, and knows whose sends are refused; see deleter.h. */
#include "broker/storage/retention/deleter.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "broker/pipeline/clients/clients.h"
#include "broker/storage/retention/agreement.h"
#include "broker/storage/retention/carry.h"
#include "broker/storage/retention/disk_space.h"
#include "broker/storage/retention/move.h"
#include "broker/storage/retention/reserve.h"
#include "broker/storage/retention/trim.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/attribute_names.h"
#include "common/protocol/codes.h"

/* Limits write amplification: each byte of the log that nobody is owed earns the credit to carry this many
 * bytes. Without credit, the log is deleted only up to the next owed message. */
#define CREDIT_FACTOR 32u
#define SURVEY_SHARE  10u /* Surveys without a deletion take at most one part in so many of the time. */

struct deleter {
    struct job sort; /* first */
    struct deleter_parts parts;
    const struct front *f;
    struct unread_survey *survey;
    struct trimmer *trimmer;
    struct carrier *carrier;
    struct timer step_timer, plan_timer;
    void (*next)(struct deleter *d); /* The step that the survey or step_timer leads to. */

    bool is_busy;
    struct deletion_plan plan;
    struct deletion_order order;
    bool keeps_unread;           /* retainUnreadMessages when the plan was made */
    enum claim least_claim;      /* A group with a weaker claim loses its messages. */
    struct owed found, measured; /* what the survey is finding, and its last whole result */
    struct cut *cuts;
    struct unread_result unread; /* of the last survey of losses */
    bool is_recounted;           /* Below LEVEL_OWED, a second survey counts the released messages that go. */
    uint64_t begun_ms, written_before;

    struct leadership {
        dl_term_t term;
        dl_index_t undecided; /* An entry of the last deletion may be at this index, or before it. */
        dl_pos_t reported_to; /* The losses before this position have been reported. */
        uint64_t rests_until_ms;
        struct pressure pressure;
        int64_t credit;       /* Bytes that may still be carried. The last object may overdraw it. */
        dl_pos_t credited_to; /* The log's end at the last credit, less all carried bytes; 0 at first. */
        bool has_had_lap;
    } led;
    struct reserve reserve;
    char refusal[REPORT_TEXT_MAX];
};

static bool can_carry(const struct deleter *d)
{
    return state_level(d->f->state) >= LEVEL_OWED;
}

static bool keeps_unread(const struct deleter *d)
{
    return agreement_value(d->parts.agreement, KEEP_UNREAD) != 0;
}

static bool order_holds(const struct deleter *d)
{
    return deletion_order_holds(&d->order) && d->keeps_unread == keeps_unread(d);
}

static void end(struct deleter *d, int rc)
{
    struct dl_store_view log;
    dl_store_view(d->f->store, &log);
    d->led.undecided = rc == ERR_TIMEOUT ? log.last : 0;
    d->is_busy = false;
    cuts_free(&d->cuts);
    rows_release(&d->measured.positions);
}

static void on_step_time(void *arg)
{
    struct deleter *d = arg;
    if (order_holds(d))
        d->next(d);
    else
        end(d, ERR_CLOSED);
}

/* A survey cannot be started from within its own end, so the next step begins in the next turn. */
static void on_surveyed(void *arg, const struct unread_result *found)
{
    struct deleter *d = arg;
    d->unread = *found;
    timer_start(&d->step_timer, 0);
}

static void survey(struct deleter *d, const struct unread_query *query, void (*next)(struct deleter *d))
{
    d->next = next;
    unread_start(d->survey, query);
}

static void note_block(struct deleter *d)
{
    char replica[16] = "";
    if (d->plan.block == BLOCK_REPLICA)
        snprintf(replica, sizeof replica, "n%u", d->plan.laggard - 1);
    report_block(d->parts.report, d->plan.block, replica);
    reserve_close(&d->reserve);
}

/* ---- deleting ---- */

/* With an archive, making room is the ordinary way and loses no topic's messages. */
static bool is_forced(const struct deleter *d, dl_pos_t before)
{
    return before > d->plan.unforced && state_archive(d->f->state)->head.origin == 0;
}

static void note_forced(struct deleter *d, dl_pos_t before)
{
    struct retention_report *report = d->parts.report;
    uint64_t bytes = before - d->plan.unforced;
    LOG_WARN("deleting the oldest messages for room on the disk, whatever their age",
             "used_percent=%" PRIu64 " bytes=%" PRIu64 " before=%" PRIu64,
             disk_space_used_percent(d->f->store), bytes, before);
    report->forced_count++;
    report->forced_bytes += bytes;
    report->forced_ms = clock_wall_ms();
}

static void on_carried(void *arg, int rc)
{
    struct deleter *d = arg;
    uint64_t written = carrier_written(d->carrier) - d->written_before;
    d->led.credit -= (int64_t)written;
    /* After a timeout the entry may still commit under the next leader, which would not count it. */
    dl_pos_t reached = rc == ERR_TIMEOUT ? d->order.before : state_log_begin(d->f->state);
    if (rc == 0 || reached > d->order.begin) {
        report_count_losses(d->parts.report, &d->unread, clock_wall_ms());
        d->led.reported_to = MAX(d->led.reported_to, d->order.before);
    }
    if (is_forced(d, reached) && !d->led.pressure.is_full) /* A full disk has an alert of its own. */
        note_forced(d, reached);
    if (rc == 0 && written > 0)
        timer_start(&d->plan_timer, 0);
    end(d, rc);
}

static const char *cause_of(const struct deleter *d)
{
    if (d->order.before == d->order.begin)
        return ATTR_RESERVE_TIME;
    if (d->keeps_unread && !can_carry(d) && !d->is_recounted)
        return "fileReservedTime";
    if (is_forced(d, d->order.before))
        return "diskSpaceCleanForciblyRatio";
    return d->order.before > d->plan.by_age ? "logMaxBytes" : "fileReservedTime";
}

static void delete_log(struct deleter *d)
{
    report_log_losses(&d->unread, cause_of(d));
    d->written_before = carrier_written(d->carrier);
    carrier_start(d->carrier, &d->order, d->led.pressure.rests ? 0 : (uint64_t)MAX(d->led.credit, 0));
}

/* ---- below LEVEL_OWED ---- */

static void on_recounted(struct deleter *d)
{
    if (d->unread.holder_count == 0)
        delete_log(d);
    else /* A reader has come meanwhile. */
        end(d, 0);
}

static void on_holders_found(struct deleter *d)
{
    const struct unread_result *found = &d->unread;
    struct deletion_order *order = &d->order;
    dl_pos_t before = d->plan.before;
    if (found->holder_count > 0) {
        char holders[REPORT_TEXT_MAX];
        report_name_holders(found, holders);
        report_block(d->parts.report, BLOCK_UNREAD, holders);
        reserve_open(&d->reserve, d->f, d->parts.disk_space, found->holders[0].reader.group,
                     found->holders[0].position);
        /* To delete the read part of the holder's segment would free nothing. */
        dl_pos_t hold =
            dl_store_segment_of(d->f->store, dl_store_first_at(d->f->store, found->holders[0].position));
        before = MIN(before, MAX(hold, d->plan.expired));
    } else {
        note_block(d);
    }
    if (before > order->begin)
        mover_start(d->parts.mover, before);
    order->before = MIN(order->before, before);
    d->is_recounted = d->keeps_unread && found->has_releases && order->before > d->plan.expired;
    if (order->before <= order->begin)
        end(d, 0);
    else if (d->is_recounted) /* How many released messages go is known only now. */
        survey(d,
               &(struct unread_query){
                   .expired = d->plan.expired, .lost_before = order->before, .hold_before = order->before},
               on_recounted);
    else
        delete_log(d);
}

static void find_holders(struct deleter *d)
{
    struct unread_query query = {.expired = d->plan.expired, .lost_before = d->order.before};
    if (d->keeps_unread) {
        query.lost_before = MIN(query.lost_before, d->plan.expired);
        query.hold_before = d->plan.before;
    }
    survey(d, &query, on_holders_found);
}

/* ---- what is owed ---- */

static struct unread_query query_of_losses(const struct deleter *d)
{
    return (struct unread_query){.expired = d->plan.expired,
                                 .least_claim = d->keeps_unread ? CLAIM_TRIAL : CLAIM_NONE,
                                 .spared_claim = d->keeps_unread ? d->least_claim : CLAIM_NONE};
}

static void on_trimmed(void *arg, int rc)
{
    struct deleter *d = arg;
    bool deletes_log = d->order.before > d->order.begin;
    if (rc != 0 && rc != ERR_CLOSED)
        LOG_WARN_EVERY(10000, "the log is kept, because its owed messages cannot be recorded", "cause=\"%s\"",
                       err_text(rc));
    if (rc != 0 || (!deletes_log && !d->cuts)) {
        end(d, rc);
        return;
    }
    struct unread_query query = query_of_losses(d);
    query.lost_from = d->led.reported_to;
    query.lost_before = deletes_log ? d->order.before : 0;
    query.cuts = d->cuts;
    query.covers_log = deletes_log;
    survey(d, &query, delete_log);
}

static void on_held_rows_counted(struct deleter *d)
{
    report_log_losses(&d->unread, cause_of(d));
    report_count_losses(d->parts.report, &d->unread, clock_wall_ms());
    trimmer_start(d->trimmer, &d->order, &d->cuts);
}

/* Rows of light queues that have outlived the log go with the trim, so those that are given up are counted first. */
static void trim(struct deleter *d)
{
    struct unread_query query = query_of_losses(d);
    query.lost_before = d->order.begin;
    query.is_light_only = true;
    if (d->measured.hold_count > 0 && query.spared_claim != CLAIM_TRIAL)
        survey(d, &query, on_held_rows_counted);
    else
        trimmer_start(d->trimmer, &d->order, &d->cuts);
}

/* On the carrier's thread. */
static void sort_positions(struct job *job)
{
    rows_sort(&((struct deleter *)job)->measured.positions);
}

static void on_sorted(struct job *job)
{
    struct deleter *d = (struct deleter *)job;
    d->next = trim;
    if (!d->f->stopped)
        on_step_time(d);
}

/* Owed bytes are an estimate. So a disk that refuses all sends gets one lap of the log, whatever that says. */
static void earn_credit(struct deleter *d, uint64_t owed_before)
{
    struct leadership *led = &d->led;
    dl_pos_t end = state_place(d->f->state).end, others_end = end - MIN(end, carrier_written(d->carrier));
    uint64_t log_bytes = end - d->order.begin;
    uint64_t gained =
        led->credited_to == 0 ? log_bytes : others_end - MIN(others_end, led->credited_to) + owed_before;
    uint64_t earned = gained - MIN(gained, led->pressure.owed_bytes);
    if (!led->has_had_lap && disk_space_headroom(d->parts.disk_space) == 0) {
        led->has_had_lap = true;
        earned = log_bytes;
    }
    led->credit = MIN(led->credit + (int64_t)(CREDIT_FACTOR * earned), (int64_t)log_bytes);
    led->credited_to = MAX(others_end, 1);
}

/* The reserve goes to the largest holder with running consumers, because a stopped one sends nothing. */
static void note_full(struct deleter *d)
{
    const struct owed *owed = &d->measured;
    const struct holder *running = owed->holders;
    for (uint32_t i = MIN(owed->holder_count, OWED_HOLDERS_MAX); i-- > 0;)
        if (clients_group(d->f->clients, CLIENT_CONSUMER, str_of(owed->holders[i].reader.group)))
            running = &owed->holders[i];
    char holders[REPORT_TEXT_MAX];
    report_name_largest(d->f->settings->broker_name, &owed->holders[0], owed->holder_count - 1, holders);
    report_block(d->parts.report, BLOCK_UNREAD, holders);
    reserve_open(&d->reserve, d->f, d->parts.disk_space, running->reader.group, running->sum.progress);
}

static void find_owed(struct deleter *d);

static void on_owed_found(struct deleter *d)
{
    if (d->found.has_trials &&
        pressure_would_be_full(&d->led.pressure, d->f, d->parts.disk_space, &d->found)) {
        LOG_WARN_EVERY(10000, "the disk is full of unread messages, so those of trial groups are given up",
                       "bytes=%" PRIu64, d->found.bytes);
        d->least_claim = CLAIM_OWED;
        find_owed(d);
        return;
    }
    uint64_t now_ms = loop_now_ms(d->f->loop), owed_before = d->led.pressure.owed_bytes;
    d->led.rests_until_ms = now_ms + (SURVEY_SHARE - 1) * (now_ms - d->begun_ms);
    owed_release(&d->measured);
    d->measured = d->found;
    memset(&d->found, 0, sizeof d->found);
    pressure_measure(&d->led.pressure, d->f, d->parts.disk_space, &d->measured);
    earn_credit(d, owed_before);
    if (d->led.pressure.is_full && d->measured.holder_count > 0)
        note_full(d);
    else
        note_block(d);
    d->sort = (struct job){.run = sort_positions, .done = on_sorted};
    if (d->measured.positions.count > 1)
        carrier_submit(d->carrier, &d->sort);
    else
        trim(d);
}

static void find_owed(struct deleter *d)
{
    owed_begin(&d->found, d->plan.expiry, d->keeps_unread,
               d->order.before > d->order.begin ? d->order.before : 0);
    survey(d, &(struct unread_query){.owed = &d->found, .least_claim = d->least_claim}, on_owed_found);
}

/* ---- plans ---- */

bool deleter_is_ready(const struct deleter *d)
{
    return !d->is_busy &&
           (gate_role(d->f->gate)->term != d->led.term || state_applied(d->f->state) >= d->led.undecided);
}

void deleter_start(struct deleter *d, const struct deletion_plan *plan)
{
    const struct front *f = d->f;
    ENSURE(deleter_is_ready(d));
    if (gate_role(f->gate)->term != d->led.term)
        d->led = (struct leadership){.term = gate_role(f->gate)->term};
    d->plan = *plan;
    d->begun_ms = loop_now_ms(f->loop);
    bool deletes_log = plan->before > plan->begin;
    if (!deletes_log && !can_carry(d)) {
        note_block(d);
        return;
    }
    if (!deletes_log && !plan->is_asked && d->begun_ms < d->led.rests_until_ms)
        return;
    d->order =
        (struct deletion_order){.f = f,
                                .begin = plan->begin,
                                .before = MAX(plan->begin, MIN(plan->before, state_needed_from(f->state))),
                                .owed = &d->measured,
                                .term = d->led.term,
                                .rewinds = state_rewinds(f->state)};
    d->keeps_unread = keeps_unread(d);
    d->least_claim = CLAIM_TRIAL;
    d->is_busy = true;
    if (!can_carry(d)) {
        find_holders(d);
        return;
    }
    if (deletes_log)
        mover_start(d->parts.mover, plan->before);
    find_owed(d);
}

void deleter_on_applied(struct deleter *d)
{
    struct pressure *p = &d->led.pressure;
    if (p->measure_at == 0 || state_place(d->f->state).end < p->measure_at || d->is_busy || d->f->stopped)
        return;
    p->measure_at = d->led.rests_until_ms = 0;
    timer_start(&d->plan_timer, 0);
}

void deleter_follow(struct deleter *d)
{
    d->led.pressure = (struct pressure){0};
    reserve_close(&d->reserve);
    if (!d->is_busy)
        owed_release(&d->measured);
}

/* ---- refusing sends ---- */

const char *deleter_refusal(struct deleter *d, struct str topic, const union addr *sender, size_t bytes)
{
    if (str_starts(topic, RETRY_PREFIX) || str_starts(topic, DLQ_PREFIX))
        return NULL;
    const struct pressure *p = &d->led.pressure;
    const struct topic *t = state_topic(d->f->state, topic);
    struct holder largest;
    /* The disk may have got room since the last survey. */
    bool is_held = p->is_full ? t && pressure_refuses(p, &d->measured, t, &largest) &&
                                    pressure_would_be_full(p, d->f, d->parts.disk_space, &d->measured)
                              : !can_carry(d) && keeps_unread(d);
    if (!is_held || reserve_admits(&d->reserve, d->f, sender, bytes))
        return NULL;
    if (p->is_full)
        report_name_largest(d->f->settings->broker_name, &largest, 0, d->refusal);
    return p->is_full ? d->refusal : d->parts.report->blocked_by;
}

void deleter_note_consumer(struct deleter *d, struct str group, const union addr *address)
{
    reserve_note_consumer(&d->reserve, group, address);
}

struct owed_report deleter_owed(const struct deleter *d)
{
    return (struct owed_report){&d->measured, &d->led.pressure, state_archive(d->f->state)->carried_bytes,
                                carrier_written(d->carrier)};
}

/* ---- life ---- */

struct deleter *deleter_new(const struct deleter_parts *parts)
{
    struct deleter *d = mem_new(1, sizeof *d);
    d->parts = *parts;
    d->f = parts->f;
    d->survey = unread_new(d->f, on_surveyed, d);
    d->trimmer = trimmer_new(d->f, on_trimmed, d);
    d->carrier = carrier_new(d->f, parts->disk_space, on_carried, d);
    timer_init(&d->step_timer, d->f->loop, on_step_time, d);
    timer_init(&d->plan_timer, d->f->loop, parts->plan_again, parts->arg);
    return d;
}

void deleter_stop(struct deleter *d)
{
    timer_stop(&d->step_timer);
    timer_stop(&d->plan_timer);
    carrier_stop(d->carrier);
}

void deleter_free(struct deleter *d)
{
    timer_release(&d->step_timer);
    timer_release(&d->plan_timer);
    unread_free(d->survey);
    trimmer_free(d->trimmer);
    carrier_free(d->carrier);
    cuts_free(&d->cuts);
    owed_release(&d->found);
    owed_release(&d->measured);
    free(d);
}
