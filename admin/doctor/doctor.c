/* doctor.c - see doctor.h. A key that a server does not send gives no finding; that it is old gives one. */
#include "admin/doctor/doctor.h"

#include <stdio.h>

#include "admin/doctor/doctor_checks.h"
#include "admin/owed.h"
#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/runtime/descriptors.h"
#include "common/status/quorum.h"

#define HOUR_MS                   INT64_C(3600000)
#define DAY_MS                    (24 * HOUR_MS)
#define CERTIFICATE_WARNING_DAYS  21
#define CERTIFICATE_CRITICAL_DAYS 7
#define DISK_LIMIT_PERCENT        85 /* of a broker that does not tell its setting */
#define DISK_MARGIN_PERCENT       10
#define ARCHIVE_BEHIND_MS         60000
#define ARCHIVE_FAILURE_MS        300000
#define DELETIONS_SHOWN           3u

struct exam {
    const struct doctor_facts *facts;
    struct doctor_report *report;
    int64_t backup_hours;
    int64_t median_offset_ms; /* of all clocks from ours */
};

/* ---- reading the facts ---- */

/* Ages are measured by the clock that has noted the time. */
static int64_t now_at(const struct exam *e, const struct runtime_info *info)
{
    return info->now_ms > 0 ? info->now_ms : e->facts->now_ms;
}

static bool is_recent(const struct exam *e, const struct runtime_info *info, int64_t time_ms, int64_t span_ms)
{
    return time_ms > 0 && now_at(e, info) - time_ms < span_ms;
}

static bool is_loopback(const char *address)
{
    char host[ADDR_HOST_MAX];
    uint16_t port;
    return addr_split(str_of(address), host, sizeof host, &port) == 0 && addr_is_loopback(host);
}

static void add_with_text(const struct exam *e, enum doctor_check check, enum doctor_severity severity,
                          const struct doctor_place *at, const char *name, struct str text)
{
    doctor_set_text(doctor_report_add(e->report, check, severity, at), name, text);
}

/* Reports a server that has not answered. An expired certificate, ours or its own, needs a remedy of its own. */
static void add_with_cause(const struct exam *e, enum doctor_check check, enum doctor_severity severity,
                           const struct doctor_place *at, const struct server_facts *s)
{
    if (strstr(s->cause.text,
               "certificate has expired")) /* These are the words of common/tls/tls_stream.c. */
        check = CHECK_CERTIFICATE_REJECTED;
    add_with_text(e, check, severity, at, "cause", str_of(s->cause.text));
}

static void add_if(const struct exam *e, bool holds, enum doctor_check check, enum doctor_severity severity,
                   const struct doctor_place *at)
{
    if (holds)
        doctor_report_add(e->report, check, severity, at);
}

/* ---- clocks ---- */

/* False: the server does not tell its time, or took too long to be compared. */
static bool clock_offset(const struct server_facts *s, int64_t *offset_ms)
{
    int64_t time_ms = s->info.now_ms;
    *offset_ms = time_ms - s->asked_ms - s->round_trip_ms / 2;
    return time_ms > 0 && s->round_trip_ms <= DOCTOR_SKEW_MS;
}

static int by_value(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* Our own clock is one of them. Of two middle ones, that nearer to ours is taken. */
static int64_t median_offset(const struct doctor_facts *facts)
{
    int64_t *offsets = mem_new(1 + facts->nameserver_count + (size_t)facts->group_count * ROUTE_REPLICAS_MAX,
                               sizeof *offsets);
    size_t count = 1;
    for (uint32_t i = 0; i < facts->nameserver_count; i++)
        count += clock_offset(&facts->nameservers[i], &offsets[count]);
    for (uint32_t i = 0; i < facts->group_count; i++)
        for (uint32_t j = 0; j < facts->groups[i].route.replica_count; j++)
            count += clock_offset(&facts->groups[i].replicas[j], &offsets[count]);
    qsort(offsets, count, sizeof *offsets, by_value);
    int64_t low = offsets[(count - 1) / 2], high = offsets[count / 2];
    free(offsets);
    return llabs(low) < llabs(high) ? low : high;
}

static void check_clock(const struct exam *e, int64_t offset_ms, int64_t round_trip_ms,
                        enum doctor_check check, const struct doctor_place *at)
{
    int64_t skew_ms = offset_ms - e->median_offset_ms;
    if (llabs(skew_ms) <= DOCTOR_SKEW_MS + round_trip_ms / 2)
        return;
    char seconds[32];
    snprintf(seconds, sizeof seconds, "%+.1f", (double)skew_ms / 1000);
    add_with_text(e, check, check == CHECK_CLOCK_SKEW ? DOCTOR_WARNING : DOCTOR_NOTE, at, "seconds",
                  str_of(seconds));
}

/* ---- any server ---- */

static void check_descriptors(const struct exam *e, const struct runtime_info *info,
                              const struct doctor_place *at)
{
    int64_t clients = info->client_descriptors, wanted = info->connections_max;
    if (clients < wanted) {
        struct doctor_finding *f = doctor_report_add(e->report, CHECK_FEW_DESCRIPTORS, DOCTOR_WARNING, at);
        doctor_set_number(f, "limit", info->descriptor_limit);
        doctor_set_number(f, "clients", clients);
        doctor_set_number(f, "wanted", wanted + DESCRIPTORS_RESERVE_MAX);
    }
    if (is_recent(e, info, info->connection_refused_ms, HOUR_MS))
        doctor_set_number(doctor_report_add(e->report, CHECK_CONNECTIONS_REFUSED, DOCTOR_WARNING, at), "n",
                          info->connections_refused);
}

static void check_certificates(const struct exam *e, const struct runtime_info *info,
                               const struct doctor_place *at)
{
    add_if(e, info->tls_files_are_refused, CHECK_CERTIFICATE_NOT_RELOADED, DOCTOR_WARNING, at);
    int64_t expires_ms = info->tls_expires_ms, left_ms = expires_ms - now_at(e, info);
    if (expires_ms <= 0 || left_ms >= CERTIFICATE_WARNING_DAYS * DAY_MS)
        return;
    enum doctor_severity severity =
        left_ms < CERTIFICATE_CRITICAL_DAYS * DAY_MS ? DOCTOR_CRITICAL : DOCTOR_WARNING;
    if (left_ms <= 0)
        doctor_report_add(e->report, CHECK_CERTIFICATE_EXPIRED, severity, at);
    else
        doctor_set_number(doctor_report_add(e->report, CHECK_CERTIFICATE_EXPIRES, severity, at), "days",
                          left_ms / DAY_MS + 1);
}

static void check_process(const struct exam *e, const struct server_facts *s, const struct doctor_place *at)
{
    int64_t offset_ms;
    if (s->contact == CONTACT_DENIED)
        add_with_cause(e, CHECK_DENIED, DOCTOR_CRITICAL, at, s);
    if (clock_offset(s, &offset_ms))
        check_clock(e, offset_ms, s->round_trip_ms, CHECK_CLOCK_SKEW, at);
    else if (s->info.doc && s->round_trip_ms > DOCTOR_SKEW_MS) /* A wrong clock would be a warning too. */
        add_with_text(e, CHECK_NOT_CHECKED, DOCTOR_WARNING, at, "cause",
                      STR("the server answers too slowly for its clock to be compared"));
    check_descriptors(e, &s->info, at);
    check_certificates(e, &s->info, at);
}

/* ---- nameservers ---- */

/* Brokers may stand in the list of nameservers. */
static bool is_broker(const struct server_facts *s)
{
    for (uint32_t i = 0; s->known && i < s->known->broker_count; i++)
        if (route_has_address(&s->known->brokers[i], str_of(s->address)))
            return true;
    return false;
}

static void check_nameserver(const struct exam *e, const struct server_facts *s)
{
    struct doctor_place at = doctor_place_of(STR(""), STR(""), s->address);
    if (s->contact == CONTACT_UNREACHABLE)
        add_with_cause(e, CHECK_NAMESERVER_DOWN, DOCTOR_CRITICAL, &at, s);
    add_if(e, s->contact == CONTACT_ANSWERED && !s->info.table && !is_broker(s), CHECK_OTHER_SOFTWARE,
           DOCTOR_NOTE, &at);
    add_if(e, s->info.is_exposed[EXPOSURE_ACCESS], CHECK_OPEN_ACCESS, DOCTOR_CRITICAL, &at);
    check_process(e, s, &at);
    for (uint32_t i = 0; s->known && i < e->facts->group_count; i++) {
        const char *name = e->facts->groups[i].route.name;
        at = doctor_place_of(str_of(name), STR(""), s->address);
        add_if(e, !route_find(s->known, name), CHECK_NOT_REGISTERED, DOCTOR_WARNING, &at);
    }
}

static void check_nameservers(const struct exam *e)
{
    const struct doctor_facts *facts = e->facts;
    bool any_answers = false;
    for (uint32_t i = 0; i < facts->nameserver_count; i++)
        any_answers = any_answers || facts->nameservers[i].known;
    for (uint32_t i = 0; i < facts->nameserver_count; i++)
        check_nameserver(e, &facts->nameservers[i]);
    add_if(e, any_answers && facts->absent_count == 0 && facts->group_count == 0, CHECK_NO_BROKERS,
           DOCTOR_CRITICAL, &(struct doctor_place){0});
    for (uint32_t i = 0; i < facts->absent_count; i++)
        doctor_report_add(e->report, CHECK_GROUP_DOWN, DOCTOR_CRITICAL, &facts->absent[i]);
}

/* ---- one replica ---- */

static void check_disk(const struct exam *e, const struct runtime_info *info, const struct doctor_place *at)
{
    int64_t limit = info->disk_limit_percent > 0 ? info->disk_limit_percent : DISK_LIMIT_PERCENT;
    int64_t percent =
        info->disk_ratio > 0 && info->disk_ratio <= 1 ? (int64_t)(info->disk_ratio * 100 + 1e-6) : 0;
    if (info->disk_full.len > 0) {
        add_with_text(e, CHECK_DISK_FULL, DOCTOR_CRITICAL, at, "cause", info->disk_full);
    } else if (percent >= limit - DISK_MARGIN_PERCENT && !info->is_development) {
        struct doctor_finding *f = doctor_report_add(e->report, CHECK_DISK_HIGH,
                                                     percent >= limit ? DOCTOR_CRITICAL : DOCTOR_WARNING, at);
        doctor_set_number(f, "percent", percent);
        doctor_set_number(f, "limit", limit);
    }
}

/* `list` is "topic,group,count,time;...", the newest first. */
static void add_unread_deleted(const struct exam *e, int64_t total, struct str list,
                               const struct doctor_place *at)
{
    char which[DOCTOR_TEXT_MAX] = "";
    for (uint32_t i = 0; i < DELETIONS_SHOWN && list.len > 0; i++) {
        struct str row = str_cut(&list, ';');
        struct str topic = str_cut(&row, ','), group = str_cut(&row, ','), count = str_cut(&row, ',');
        size_t len = strlen(which);
        snprintf(which + len, sizeof which - len, "%s%.*s%s%.*s %.*s", i > 0 ? ", " : "", (int)topic.len,
                 topic.p, group.len > 0 ? "/" : "", (int)group.len, group.p, (int)count.len, count.p);
    }
    struct doctor_finding *f = doctor_report_add(e->report, CHECK_UNREAD_DELETED, DOCTOR_CRITICAL, at);
    doctor_set_number(f, "n", total);
    doctor_set_text(f, "which", str_of(which));
}

static void check_retention(const struct exam *e, const struct runtime_info *info,
                            const struct doctor_place *at)
{
    if (is_recent(e, info, info->unread_deleted_ms, DAY_MS))
        add_unread_deleted(e, info->unread_deleted, info->unread_deletions, at);
    add_if(e, is_recent(e, info, info->forced_deletion_ms, DAY_MS), CHECK_FORCED_DELETION, DOCTOR_WARNING,
           at);
    struct str blocked = info->retention_blocked, by = info->retention_blocked_by;
    if (str_is(blocked, "unread"))
        add_with_text(e, CHECK_UNREAD_HOLDS_LOG, DOCTOR_CRITICAL, at, "which", by);
    if (str_is(blocked, "replica"))
        add_with_text(e, CHECK_REPLICA_HOLDS_LOG, DOCTOR_WARNING, at, "which", by);
    add_if(e, str_is(blocked, "linked"), CHECK_BACKUP_HOLDS_LOG, DOCTOR_WARNING, at);
    add_if(e, str_is(blocked, "otherFiles"), CHECK_OTHER_FILES_FILL_DISK, DOCTOR_WARNING, at);
    struct str no_room = info->catch_up_blocked;
    if (no_room.len > 0)
        add_with_text(e, CHECK_CATCH_UP_BLOCKED, DOCTOR_CRITICAL, at, "cause", no_room);
}

static void check_archive(const struct exam *e, const struct runtime_info *info,
                          const struct doctor_place *at)
{
    int64_t age_ms = info->archive_backup_age_ms;
    if (age_ms > ARCHIVE_BEHIND_MS)
        doctor_set_number(doctor_report_add(e->report, CHECK_ARCHIVE_BEHIND, DOCTOR_CRITICAL, at), "seconds",
                          age_ms / 1000);
    struct str writer = info->archive_second_writer;
    if (writer.len > 0) {
        struct doctor_finding *found =
            doctor_report_add(e->report, CHECK_ARCHIVE_SECOND_WRITER, DOCTOR_CRITICAL, at);
        doctor_set_text(found, "writer", writer);
        doctor_set_text(found, "origin", info->archive_origin);
    }
    if (info->archive_awaits_adoption)
        add_with_text(e, CHECK_ARCHIVE_NOT_ADOPTED, DOCTOR_NOTE, at, "origin", info->archive_origin);
    if (is_recent(e, info, info->archive_error_ms, ARCHIVE_FAILURE_MS))
        add_with_text(e, CHECK_ARCHIVE_FAILS, DOCTOR_WARNING, at, "cause", info->archive_error);
    const struct str losses[] = {info->archive_lost_messages, info->archive_lost_moments};
    for (size_t i = 0; i < sizeof losses / sizeof losses[0]; i++)
        if (losses[i].len > 0)
            add_with_text(e, CHECK_ARCHIVE_DAMAGED, DOCTOR_CRITICAL, at, "cause", losses[i]);
    if (losses[0].len == 0 && is_recent(e, info, info->archive_damage_ms, DAY_MS))
        add_with_text(e, CHECK_ARCHIVE_DAMAGED, DOCTOR_CRITICAL, at, "cause", info->archive_damage);
}

/* A replica that its leader misses too is down, which check_members reports. */
static void check_unreachable(const struct exam *e, const struct group_facts *g, uint32_t i,
                              const struct doctor_place *at)
{
    const struct replica_status *leader = doctor_leader_of(g);
    if (leader && at->replica[0] != '\0' &&
        replica_status_member(leader, at->replica)->health == REPLICA_UNREACHABLE)
        return;
    add_with_cause(e, CHECK_ADDRESS_UNREACHABLE, DOCTOR_CRITICAL, at, &g->replicas[i]);
}

static void check_replica(const struct exam *e, const struct group_facts *g, uint32_t i)
{
    const struct server_facts *s = &g->replicas[i];
    const struct runtime_info *info = &s->info;
    const struct replica_status *status = &s->status;
    struct doctor_place at = doctor_replica_place(g, i);
    if (s->contact == CONTACT_UNREACHABLE)
        check_unreachable(e, g, i, &at);
    if (status->self[0] != '\0' && strcmp(status->self, at.replica) != 0) {
        add_with_text(e, CHECK_WRONG_REPLICA, DOCTOR_CRITICAL, &at, "other", str_of(status->self));
        return;
    }
    add_if(e, s->contact == CONTACT_ANSWERED && !status->doc, CHECK_OTHER_SOFTWARE, DOCTOR_NOTE, &at);
    if (status->damaged.len > 0)
        add_with_text(e, CHECK_DAMAGED, DOCTOR_CRITICAL, &at, "cause", status->damaged);
    /* With a leader, doctor_sites_check reports it. */
    add_if(e, !doctor_leader_of(g) && status->superseded, CHECK_SUPERSEDED, DOCTOR_CRITICAL, &at);
    add_if(e, info->audit_is_failing, CHECK_AUDIT_FAILING, DOCTOR_CRITICAL, &at);
    if (status == doctor_leader_of(g) && is_recent(e, info, info->history_changed_ms, DAY_MS))
        doctor_set_number(doctor_report_add(e->report, CHECK_HISTORY_CHANGED, DOCTOR_WARNING, &at), "n",
                          info->pulls_sent_back);
    if (info->given_up_transactions > 0)
        doctor_set_number(doctor_report_add(e->report, CHECK_TRANSACTIONS_GIVEN_UP, DOCTOR_WARNING, &at), "n",
                          info->given_up_transactions);
    check_disk(e, info, &at);
    check_retention(e, info, &at);
    doctor_owed_check(info, now_at(e, info), &at, e->report);
    check_archive(e, info, &at);
    check_process(e, s, &at);
}

/* ---- a group ---- */

static int64_t entries_behind(const struct replica_status *leader, const struct status_member *m)
{
    /* Until the logs are found to agree, the leader has no match. It knows only that the follower lacks `next`. */
    int64_t behind = leader->end - (m->match > 0 ? m->match : m->next - 1);
    return behind > 0 ? behind : 1;
}

static void check_members(const struct exam *e, const struct group_facts *g,
                          const struct replica_status *leader)
{
    for (const struct status_member *m = leader->members; m < leader->members + leader->member_count; m++) {
        struct doctor_place at = doctor_place_of(str_of(g->route.name), str_of(m->id), "");
        add_if(e, m->draining, CHECK_REPLICA_DRAINED, DOCTOR_WARNING, &at);
        if (m->is_standby)
            continue;
        add_if(e, m->health == REPLICA_UNREACHABLE, CHECK_REPLICA_DOWN, DOCTOR_WARNING, &at);
        add_if(e, m->health == REPLICA_NOT_JOINED, CHECK_REPLICA_NOT_JOINED, DOCTOR_WARNING, &at);
        if (m->health == REPLICA_BEHIND)
            doctor_set_number(doctor_report_add(e->report, CHECK_REPLICA_BEHIND, DOCTOR_WARNING, &at), "n",
                              entries_behind(leader, m));
    }
}

static void check_quorum(const struct exam *e, const struct replica_status *leader,
                         const struct doctor_place *at)
{
    struct quorum q = quorum_count(leader);
    if (q.voters < 3)
        doctor_set_number(doctor_report_add(e->report, CHECK_FEW_VOTERS, DOCTOR_WARNING, at), "voters",
                          q.voters);
    if (q.healthy < q.voters && q.healthy <= q.needed) {
        struct doctor_finding *f = doctor_report_add(e->report, CHECK_NO_QUORUM_MARGIN, DOCTOR_CRITICAL, at);
        doctor_set_number(f, "healthy", q.healthy);
        doctor_set_number(f, "voters", q.voters);
    }
}

/* A leader that only we cannot reach is a matter of addresses. */
static void check_without_leader(const struct exam *e, const struct group_facts *g,
                                 const struct doctor_place *at)
{
    uint32_t answering = 0, standbys = 0;
    for (uint32_t i = 0; i < g->route.replica_count; i++) {
        const struct replica_status *status = &g->replicas[i].status;
        if (status->leader[0] != '\0')
            return;
        bool is_standby = replica_status_member(status, status->self)->is_standby;
        answering += status->doc && !is_standby;
        standbys += is_standby;
    }
    add_if(e, answering == 0 && standbys > 0, CHECK_ONLY_STANDBYS, DOCTOR_CRITICAL, at);
    if (answering > 0)
        doctor_set_number(doctor_report_add(e->report, CHECK_NO_LEADER, DOCTOR_CRITICAL, at), "n", answering);
}

static void check_loopback(const struct exam *e, const struct group_facts *g)
{
    enum doctor_severity severity = DOCTOR_NOTE;
    for (uint32_t i = 0; i < e->facts->nameserver_count; i++)
        if (!is_loopback(e->facts->nameservers[i].address))
            severity = DOCTOR_WARNING;
    const char *address = g->route.group_address;
    for (uint32_t i = 0; i < g->route.replica_count && !is_loopback(address); i++)
        address = g->replicas[i].address;
    struct doctor_place at = doctor_place_of(str_of(g->route.name), STR(""), address);
    add_if(e, is_loopback(address), CHECK_LOOPBACK_ADDRESS, severity, &at);
}

/* Only a leader registers the group address. */
static void check_group_address(const struct exam *e, const struct group_facts *g,
                                const struct replica_status *leader)
{
    const struct server_facts *s = &g->group_address;
    struct doctor_place at = doctor_place_of(str_of(g->route.name), STR(""), s->address);
    if (s->address[0] == '\0')
        add_if(e, route_leader(&g->route) >= 0 && leader && quorum_count(leader).voters > 1,
               CHECK_NO_GROUP_ADDRESS, DOCTOR_WARNING, &at);
    else if (s->contact == CONTACT_UNREACHABLE || (s->contact == CONTACT_DENIED && leader))
        add_with_cause(e, CHECK_GROUP_ADDRESS_UNREACHABLE, DOCTOR_CRITICAL, &at, s);
}

static void check_backups(const struct exam *e, const struct group_facts *g, const struct doctor_place *at)
{
    bool is_known = false;
    int64_t age_ms = INT64_MAX;
    for (uint32_t i = 0; i < g->route.replica_count; i++) {
        const struct runtime_info *info = &g->replicas[i].info;
        int64_t made_ms = info->last_backup_ms;
        if (info->archive_url.p)
            return;
        is_known = is_known || (info->table && made_ms >= 0);
        if (made_ms > 0 && now_at(e, info) - made_ms < age_ms)
            age_ms = now_at(e, info) - made_ms;
    }
    if (age_ms == INT64_MAX)
        add_if(e, is_known, CHECK_NO_BACKUP, DOCTOR_WARNING, at);
    else if (age_ms > e->backup_hours * HOUR_MS)
        doctor_set_number(doctor_report_add(e->report, CHECK_OLD_BACKUP, DOCTOR_WARNING, at), "hours",
                          age_ms / HOUR_MS);
}

/* One open replica opens its group. */
static bool is_exposed(const struct group_facts *g, enum exposure how)
{
    for (uint32_t i = 0; i < g->route.replica_count; i++)
        if (g->replicas[i].info.is_exposed[how])
            return true;
    return false;
}

static bool archives_differ(const struct group_facts *g)
{
    const struct runtime_info *first = NULL;
    for (uint32_t i = 0; i < g->route.replica_count; i++) {
        const struct runtime_info *info = &g->replicas[i].info;
        if (!info->table)
            continue;
        first = first ? first : info;
        if (!str_eq(info->archive_url, first->archive_url) ||
            !str_eq(info->archive_encrypted, first->archive_encrypted))
            return true;
    }
    return false;
}

/* A --dev broker needs no replicas or backups, so only its health and its exposure to others are checked. */
static void check_development(const struct exam *e, const struct group_facts *g,
                              const struct doctor_place *at)
{
    e->report->is_development = true;
    check_replica(e, g, 0);
    add_if(e, is_exposed(g, EXPOSURE_ACCESS), CHECK_OPEN_ACCESS, DOCTOR_CRITICAL, at);
}

static void check_group(const struct exam *e, const struct group_facts *g)
{
    const struct replica_status *leader = doctor_leader_of(g);
    struct doctor_place at = doctor_place_of(str_of(g->route.name), STR(""), "");
    if (g->route.replica_count == 1 && g->replicas[0].info.is_development) {
        check_development(e, g, &at);
        return;
    }
    if (leader) {
        check_quorum(e, leader, &at);
        check_members(e, g, leader);
        doctor_sites_check(g, leader, e->report);
        if (leader->level > 0 && leader->level < OWED_LEVEL)
            doctor_set_number(doctor_report_add(e->report, CHECK_OLD_RETENTION, DOCTOR_NOTE, &at), "level",
                              leader->level);
    } else {
        check_without_leader(e, g, &at);
    }
    for (uint32_t i = 0; i < g->route.replica_count; i++)
        check_replica(e, g, i);
    check_group_address(e, g, leader);
    check_loopback(e, g);
    check_backups(e, g, &at);
    add_if(e, archives_differ(g), CHECK_ARCHIVE_DIFFERS, DOCTOR_CRITICAL, &at);
    add_if(e, is_exposed(g, EXPOSURE_ACCESS), CHECK_OPEN_ACCESS, DOCTOR_CRITICAL, &at);
    add_if(e, is_exposed(g, EXPOSURE_REPLICA_PORT), CHECK_OPEN_REPLICA_PORT, DOCTOR_CRITICAL, &at);
    add_if(e, is_exposed(g, EXPOSURE_CLEAR_TEXT), CHECK_CLEAR_TEXT, DOCTOR_NOTE, &at);
}

struct doctor_report doctor_examine(const struct doctor_facts *facts, int64_t backup_hours)
{
    struct doctor_report report = {.nameservers = facts->nameserver_count, .groups = facts->group_count};
    const struct exam e = {facts, &report, backup_hours, median_offset(facts)};
    check_nameservers(&e);
    for (uint32_t i = 0; i < facts->group_count; i++) {
        report.replicas += facts->groups[i].route.replica_count;
        check_group(&e, &facts->groups[i]);
    }
    doctor_topics_check(facts, &report);
    doctor_scaling_check(facts, &report);
    doctor_cluster_check(facts, &report);
    check_clock(&e, 0, 0, CHECK_OWN_CLOCK_SKEW, &(struct doctor_place){0});
    doctor_coverage_check(facts, &report);
    return report;
}
