/* rules.c - see rules.h. */
#include "console/cache/rules.h"

#include "admin/owed.h"
#include "admin/stats/summary.h"
#include "common/base/clock.h"
#include "common/base/cut.h"
#include "common/protocol/codes.h"
#include "console/cache/curves.h"

#define MINUTE_MS 60000u
#define HOUR_MS   3600e3

#define BACKLOG_LARGE         1e5
#define BACKLOG_HUGE          1e6
#define BACKLOG_OLD_MS        (5 * MINUTE_MS)
#define INTAKE_LOW_PERCENT    10 /* of yesterday's, if that was above INTAKE_LEAST a second */
#define INTAKE_LEAST          10
#define INTAKE_POINTS         12u /* of its curve are averaged; a history has so many more than a day */
#define DISK_HIGH_PERCENT     75
#define DISK_CRITICAL_PERCENT 85
#define FULL_SOON_MS          (72 * HOUR_MS)
#define CERTIFICATE_SOON_MS   (21 * 24 * HOUR_MS)
#define SEND_SLOW_MS          500
#define FSYNC_SLOW_MS         100
#define FLAPS_MAX             3 /* elections in FLAPS_SPAN_MS */
#define FLAPS_SPAN_MS         (15 * MINUTE_MS)

enum severity { WARNING, CRITICAL };

struct rule {
    const char *kind; /* NULL ends a list */
    bool holds;
    double value;
    enum severity severity;
    uint32_t grace_ms;
};

static void apply(struct problems *all, struct finding where, const struct rule *rules)
{
    for (const struct rule *r = rules; r->kind; r++) {
        where.kind = r->kind;
        where.value = r->value;
        where.critical = r->severity == CRITICAL;
        where.grace_ms = r->grace_ms;
        if (r->holds)
            problems_report(all, &where);
    }
}

/* A disk is not mended because its broker has died: a silent replica keeps the problems that it had. */
static void keep(struct problems *all, struct finding where, const struct rule *rules)
{
    for (const struct rule *r = rules; r->kind; r++) {
        where.kind = r->kind;
        problems_keep(all, &where);
    }
}

/* ---- servers ---- */

static bool lacks_routes(const struct fleet *f, const struct nameserver *ns)
{
    for (uint32_t i = 0; poll_is_up(&ns->poll) && i < f->nameserver_count; i++)
        if (poll_is_up(&f->nameservers[i]->poll) && f->nameservers[i]->led > ns->led)
            return true;
    return false;
}

/* False: none answers. */
static bool check_nameservers(struct problems *all, const struct fleet *f)
{
    uint32_t down = 0;
    for (uint32_t i = 0; i < f->nameserver_count; i++) {
        const struct nameserver *ns = f->nameservers[i];
        const struct rule rules[] = {
            {"refused", poll_is_refused(&ns->poll), UNKNOWN, CRITICAL, 0},
            {"nameserverDown", ns->poll.why && !poll_is_refused(&ns->poll) && f->nameserver_count > 1,
             UNKNOWN, WARNING, 0},
            {"noBrokers", poll_is_up(&ns->poll) && f->broker_count == 0, UNKNOWN, CRITICAL, 0},
            {"routesMissing", lacks_routes(f, ns), UNKNOWN, WARNING, 5 * MINUTE_MS},
            {"strangerRefused", poll_is_up(&ns->poll) && ns->refuses_stranger, UNKNOWN, WARNING, MINUTE_MS},
            {"incomplete", ns->left_out > 0, UNKNOWN, WARNING, 0},
            {0},
        };
        apply(all, (struct finding){.replica = ns->poll.address}, rules);
        down += ns->poll.why != NULL;
    }
    if (f->is_list_stale)
        problems_report(all, &(struct finding){"nameserverListStale", .value = UNKNOWN});
    if (fleet_has_no_nameserver(f))
        problems_report(all, &(struct finding){"noNameserver", .critical = true, .value = UNKNOWN});
    return down < f->nameserver_count;
}

static bool refuses_us(const struct broker *b)
{
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++)
        if (b->nodes[i] && poll_is_refused(&b->nodes[i]->poll))
            return true;
    return poll_is_refused(&b->feed.poll);
}

static double owed_full_in_ms(const struct runtime_info *info)
{
    return info->owed_full_ms > 0 ? figure_max((double)info->owed_full_ms - (double)clock_wall_ms(), 0)
                                  : UNKNOWN;
}

static void check_replica(struct problems *all, const struct broker *b, const struct health *h,
                          const struct replica *r, bool nameservers_answer)
{
    const struct runtime_info *info = &r->says->info;
    bool unread_holds_log = str_is(info->retention_blocked, "unread");
    double disk_percent = 100 * info->disk_ratio, full_in_ms = node_full_in_ms(r->says);
    double fsync_ms = latency_p99_ms(&r->says->fsyncs), yesterday_ms = (double)clock_wall_ms() - 24 * HOUR_MS;
    bool about_to_register = !r->poll && r->in_step, is_down = r->why && !about_to_register;
    bool is_behind = h->leader && !r->why && !r->in_step;
    bool unlisted = about_to_register || (!r->why && clock_mono_ms() - r->says->listed_ms > UNLISTED_MS);
    const struct rule rules[] = {
        {"replicaDown", is_down && h->asked && h->state != HEALTH_DOWN && strcmp(r->why, POLL_REFUSED) != 0,
         UNKNOWN, h->spare > 0 || r->standby ? WARNING : CRITICAL, 0},
        {"replicaBehind", is_behind && !r->standby, r->behind, WARNING, MINUTE_MS / 6},
        {"standbyBehind", is_behind && r->standby, r->lag_ms, WARNING, MINUTE_MS / 6},
        {"notRegistered", unlisted && nameservers_answer, UNKNOWN, CRITICAL, MINUTE_MS},
        {"damaged", r->says->log.damaged.len > 0, UNKNOWN, CRITICAL, 0},
        {"diskHigh", disk_percent > DISK_HIGH_PERCENT, disk_percent,
         disk_percent > DISK_CRITICAL_PERCENT ? CRITICAL : WARNING, 0},
        {"diskFullSoon", full_in_ms < FULL_SOON_MS && r->says->growth_span_ms > HOUR_MS, full_in_ms, WARNING,
         0},
        {"certificateExpires",
         figure_count(info->tls_expires_ms) < (double)clock_wall_ms() + CERTIFICATE_SOON_MS, UNKNOWN, WARNING,
         0},
        {"certificateNotReloaded", info->tls_files_are_refused, UNKNOWN, WARNING, MINUTE_MS},
        {"auditFailing", info->audit_is_failing, UNKNOWN, CRITICAL, MINUTE_MS},
        {"unreadDeleted", figure_count(info->unread_deleted_ms) > yesterday_ms,
         figure_count(info->unread_deleted), CRITICAL, 0},
        {"forcedDeletion", figure_count(info->forced_deletion_ms) > yesterday_ms, UNKNOWN, WARNING, 0},
        {"owedFillsDisk", !unread_holds_log && owed_is_near_limit(info, (int64_t)clock_wall_ms()),
         owed_full_in_ms(info), WARNING, 5 * MINUTE_MS},
        {"unreadHoldsLog", unread_holds_log, UNKNOWN, CRITICAL, 0},
        {"retentionBlocked", info->retention_blocked.len > 0 && !unread_holds_log, UNKNOWN, WARNING,
         5 * MINUTE_MS},
        {"catchUpBlocked", info->catch_up_blocked.len > 0, UNKNOWN, CRITICAL, 0},
        {"archiveBehind", figure_count(info->archive_backup_age_ms) > MINUTE_MS, UNKNOWN, CRITICAL, 0},
        {"archiveFails", figure_count(info->archive_error_ms) > (double)clock_wall_ms() - MINUTE_MS, UNKNOWN,
         WARNING, 5 * MINUTE_MS},
        {"archiveDamaged", info->archive_losses > 0 || figure_count(info->archive_damage_ms) > yesterday_ms,
         UNKNOWN, CRITICAL, 0},
        {"archiveSecondWriter", info->archive_second_writer.len > 0, UNKNOWN, CRITICAL, 0},
        {"diskSlow", fsync_ms > FSYNC_SLOW_MS, fsync_ms, WARNING, 5 * MINUTE_MS},
        {0},
    };
    struct finding where = {.broker = b->name, .replica = r->id};
    apply(all, where, rules);
    if (is_down)
        keep(all, where, rules);
}

/* One open replica opens its group. A replica that is silent counts with what it said last. */
static bool is_exposed(const struct broker *b, enum exposure how)
{
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++)
        if (b->nodes[i] && b->nodes[i]->info.is_exposed[how])
            return true;
    return false;
}

static void check_broker(struct problems *all, const struct broker *b, bool nameservers_answer)
{
    struct health h;
    broker_health(b, &h);
    uint32_t elections = 0;
    for (uint32_t i = 1; i < b->terms.count; i++)
        elections += b->terms.at[i].elected_ms + FLAPS_SPAN_MS > (double)clock_wall_ms();
    double given_up = h.leader ? figure_count(h.leader->says->info.given_up_transactions) : UNKNOWN;
    bool no_statistics = h.leader && b->feed.source.why && b->feed.poll.why;
    const struct rule rules[] = {
        {"refused", refuses_us(b), UNKNOWN, CRITICAL, 0},
        {"brokerDown", h.asked && h.state == HEALTH_DOWN && !refuses_us(b), UNKNOWN, CRITICAL, 0},
        {"noLeader", h.asked && h.state == HEALTH_NO_LEADER && !refuses_us(b), UNKNOWN, CRITICAL, 0},
        {"leaderFlaps", elections > FLAPS_MAX, elections, WARNING, 0},
        {"sendsRefused", h.refused_lately > 0, h.refused_lately, CRITICAL, 0},
        {"quotaRefusals", h.over_quota_lately > 0, h.over_quota_lately, WARNING, 0},
        {"transactionsGivenUp", given_up > 0, given_up, WARNING, 0},
        {"sendSlow", h.send_p99_ms > SEND_SLOW_MS, h.send_p99_ms, WARNING, 5 * MINUTE_MS},
        {"openAccess", is_exposed(b, EXPOSURE_ACCESS), UNKNOWN, CRITICAL, 0},
        {"openReplicaPort", is_exposed(b, EXPOSURE_REPLICA_PORT), UNKNOWN, CRITICAL, 0},
        {"clearText", is_exposed(b, EXPOSURE_CLEAR_TEXT), UNKNOWN, WARNING, 0},
        {"incomplete", b->feed.source.incomplete || no_statistics, UNKNOWN, WARNING, 0},
        {0},
    };
    apply(all, (struct finding){.broker = b->name}, rules);
    if (h.state == HEALTH_DOWN)
        keep(all, (struct finding){.broker = b->name}, rules);
    for (uint32_t i = 0; i < h.count; i++)
        check_replica(all, b, &h, &h.replicas[i], nameservers_answer);
}

/* Such a nameserver is a problem already. */
static bool fails_us_too(const struct fleet *f, const char *address)
{
    for (uint32_t i = 0; i < f->nameserver_count; i++)
        if (f->nameservers[i]->poll.why && strcmp(f->nameservers[i]->poll.address, address) == 0)
            return true;
    return false;
}

/* Reports what a replica says of other servers. Each is one problem, however many replicas name it. */
static void check_others(struct problems *all, const struct fleet *f, const struct node *n)
{
    char name[POLL_ADDRESS_MAX];
    struct finding silent = {"nameserverSilent", .replica = name, .value = UNKNOWN,
                             .grace_ms = 5 * MINUTE_MS};
    struct finding member = {"memberNotCurrent", .broker = name, .value = UNKNOWN, .grace_ms = 5 * MINUTE_MS};
    if (!n || !poll_is_up(&n->poll))
        return;
    for (struct str list = n->info.silent_nameservers; list.len > 0;)
        if (str_copy(str_cut(&list, ';'), name, sizeof name) && !fails_us_too(f, name))
            problems_report(all, &silent);
    for (struct str list = n->info.members_not_current; list.len > 0;)
        if (str_copy(str_cut(&list, ';'), name, sizeof name))
            problems_report(all, &member);
    for (struct str list = n->info.strangers; list.len > 0;)
        if (str_copy(str_cut(&list, ';'), name, sizeof name))
            problems_report(
                all, &(struct finding){"stranger", .broker = name, .value = UNKNOWN, .critical = true});
    if (n->info.catalogue_differences > 0)
        problems_report(all, &(struct finding){"groupsDiffer", .value = UNKNOWN, .grace_ms = 15 * MINUTE_MS});
}

static void check_intake(struct problems *all, const struct history *h)
{
    const struct series *in = history_find(h, STR("in"));
    uint64_t first = h->point + 1 - INTAKE_POINTS, day = (uint64_t)(24 * HOUR_MS) / h->step_ms;
    double yesterday = series_mean(in, first - day, INTAKE_POINTS);
    double percent =
        yesterday > INTAKE_LEAST ? 100 * series_mean(in, first, INTAKE_POINTS) / yesterday : UNKNOWN;
    if (percent < INTAKE_LOW_PERCENT)
        problems_report(all,
                        &(struct finding){"intakeDropped", .value = percent, .grace_ms = 10 * MINUTE_MS});
}

/* ---- consumers ---- */

/* A backlog is not over because its broker has died. */
static void keep_reading(struct problems *all, struct finding where)
{
    for (enum lag_state state = LAG_FINE; state < LAG_STATES; state++) {
        where.kind = state == LAG_FINE ? "backlogLarge" : lag_state_name(state);
        problems_keep(all, &where);
    }
    where.kind = "backlogOld";
    problems_keep(all, &where);
}

static void check_reading(struct problems *all, const struct reading *r)
{
    struct summary s = summary_of_reading(r);
    enum lag_state state = s.verdict.state;
    struct finding where = {.group = r->group->name, .topic = r->topic->name, .since_ms = s.verdict.since_ms};
    bool at_fault = lag_is_fault(state);
    if (!at_fault && (!s.known || str_is(str_of(s.why), "partial")))
        keep_reading(all, where);
    where.client = summary_bookmark(&s).client;
    bool grave = (state >= LAG_LOST && !r->group->paused) || s.lag > BACKLOG_HUGE;
    uint32_t grace_ms = state == LAG_NEVER_COMMITTED ? MINUTE_MS : 0; /* every new group begins so */
    const struct rule rules[] = {
        {lag_state_name(state), at_fault, state == LAG_LOST ? s.lost : s.lag, grave ? CRITICAL : WARNING,
         grace_ms},
        {"backlogOld", !at_fault && s.lag_ms > BACKLOG_OLD_MS, s.lag_ms, WARNING, 10 * MINUTE_MS},
        {"backlogLarge", !at_fault && s.lag > BACKLOG_LARGE, s.lag, grave ? CRITICAL : WARNING, MINUTE_MS},
        {0},
    };
    apply(all, where, rules);
}

static void check_dead_letters(struct problems *all, const struct census *c, const struct census_group *g)
{
    const struct census_topic *t = census_topic_of(c, DLQ_PREFIX, g);
    if (!t)
        return;
    struct summary s = summary_of_topic(t);
    double waiting = curves_letters_waiting(c, g);
    struct finding found = {"deadLetters", .group = g->name,
                            .value = is_known(waiting) ? waiting : s.messages};
    if (is_known(waiting) ? waiting > 0 : s.newest_ms + HOUR_MS > (double)clock_wall_ms())
        problems_report(all, &found);
    else if (!s.known)
        problems_keep(all, &found);
}

void rules_apply(struct problems *all, const struct fleet *f, const struct census *c, const struct history *h)
{
    bool nameservers_answer = check_nameservers(all, f);
    for (uint32_t i = 0; i < f->broker_count; i++) {
        check_broker(all, f->brokers[i], nameservers_answer);
        for (uint32_t k = 0; k < ROUTE_REPLICAS_MAX; k++)
            check_others(all, f, f->brokers[i]->nodes[k]);
    }
    check_intake(all, h);
    for (const struct reading *r = c->readings; r; r = r->hh.next)
        check_reading(all, r);
    for (const struct census_group *g = c->groups; g; g = g->hh.next)
        check_dead_letters(all, c, g);
    problems_end_round(all);
}
