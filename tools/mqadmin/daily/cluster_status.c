/*
 * cluster_status.c - `cluster status`: the replicas, the consumer groups that are furthest behind, and doctor's worst
 * findings, on one screen. It judges nothing itself, and a fault of the cluster is its result and no error.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "admin/doctor/doctor.h"
#include "admin/plans/definitions.h"
#include "admin/stats/summary.h"
#include "common/base/mem.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/topics/survey.h"

#define ROWS_MAX 5u /* People see so many consumer groups, and so many findings. JSON has all. */

/* ---- replicas ---- */

struct replica_row {
    const char *broker, *id, *address, *role;
    double behind;                     /* entries of the leader's log that it lacks; a figure */
    const struct server_facts *server; /* NULL unless it has answered */
};

static void report_replica(struct admin *a, struct replica_row row)
{
    double used = row.server ? row.server->info.disk_ratio : UNKNOWN;
    report_text(a, row.broker);
    report_text(a, row.id[0] ? row.id : "-");
    report_text(a, row.address[0] ? row.address : "-");
    report_text(a, row.role);
    report_known(a, is_known(row.behind), is_known(row.behind) ? (int64_t)row.behind : 0);
    report_known(a, used >= 0, used >= 0 ? (int64_t)(used * 100 + 1e-6) : 0);
    if (row.server && row.server->info.version[0])
        report_text(a, row.server->info.version);
    else
        report_none(a, "-");
}

/* A leader knows nothing of the log of a replica that it cannot reach. */
static double entries_behind(const struct replica_status *leader, const char *id)
{
    if (!leader)
        return UNKNOWN;
    if (strcmp(id, leader->self) == 0)
        return 0;
    const struct status_member *m = replica_status_member(leader, id);
    return m->health == REPLICA_UNREACHABLE || m->match < 0 ? UNKNOWN
                                                            : (double)MAX(leader->end - m->match, 0);
}

static const char *role_of(const struct server_facts *s)
{
    if (!s->status.doc)
        return s->contact == CONTACT_UNREACHABLE ? "down" : "unknown";
    return replica_status_member(&s->status, s->status.self)->is_standby ? "standby" : s->status.role;
}

static bool is_routed(const struct group_facts *g, const char *id)
{
    for (uint32_t i = 0; i < g->route.replica_count; i++)
        if (strcmp(doctor_replica_place(g, i).replica, id) == 0)
            return true;
    return false;
}

static void report_broker_group(struct admin *a, const struct group_facts *g)
{
    const struct replica_status *leader = doctor_leader_of(g), *witness = leader;
    for (uint32_t i = 0; i < g->route.replica_count; i++) {
        const struct server_facts *s = &g->replicas[i];
        struct doctor_place at = doctor_replica_place(g, i);
        report_replica(a, (struct replica_row){g->route.name, at.replica, s->address, role_of(s),
                                               entries_behind(leader, at.replica), s->info.doc ? s : NULL});
        if (!witness && s->status.doc)
            witness = &s->status;
    }
    /* A dead replica has left the routes, so only its peers can name it. */
    for (uint32_t i = 0; witness && i < witness->member_count; i++) {
        const struct status_member *m = &witness->members[i];
        if (!is_routed(g, m->id))
            report_replica(a, (struct replica_row){g->route.name, m->id, "",
                                                   m->connected ? "unregistered" : "down",
                                                   entries_behind(leader, m->id), NULL});
    }
}

static void report_replicas(struct admin *a, const struct doctor_facts *facts)
{
    static const struct column columns[] = {
        {"#Broker Name", "brokerName", -16}, {"#Replica", "replica", -8},
        {"#Address", "address", -21},        {"#Role", "role", -9},
        {"#Behind", "entriesBehind", -7},    {"#Disk %", "diskPercent", -7},
        {"#Version", "version", 0},          {0}};
    report_table(a, "replicas", columns);
    for (uint32_t i = 0; i < facts->group_count; i++)
        report_broker_group(a, &facts->groups[i]);
    for (uint32_t i = 0; i < facts->absent_count; i++)
        report_replica(a, (struct replica_row){facts->absent[i].broker, "", "", "down", UNKNOWN, NULL});
}

/* ---- consumer groups ---- */

struct lagging {
    const struct census_group *group;
    struct summary summary;
};

static int worst_first(const void *left, const void *right)
{
    const struct lagging *l = left, *r = right;
    double x = summary_rank(&l->summary), y = summary_rank(&r->summary);
    return x != y ? (x < y) - (x > y) : strcmp(l->group->name, r->group->name);
}

static void report_lagging(struct admin *a, const struct census *census)
{
    static const struct column columns[] = {{"#Group", "group", -24},
                                            {"#State", "state", -14},
                                            {"#Members", "members", -8},
                                            {"#Lag", "lag", 0},
                                            {0}};
    struct lagging *rows = NULL;
    uint32_t count = 0, cap = 0;
    for (const struct census_group *g = census->groups; g; g = g->hh.next) {
        struct summary s = summary_of_group(g);
        s.dead_letters = summary_dead_letters(census, g);
        if (!definitions_is_users_group(str_of(g->name)) || !s.known ||
            !(s.lag > 0 || s.dead_letters > 0 || lag_is_fault(s.verdict.state)))
            continue;
        rows = mem_grow(rows, count, &cap, sizeof *rows);
        rows[count++] = (struct lagging){g, s};
    }
    if (count > 0)
        qsort(rows, count, sizeof *rows, worst_first);
    if (count > 0 || a->json)
        report_table(a, "lagging", columns);
    for (uint32_t i = 0; i < count && (i < ROWS_MAX || a->json); i++) {
        const struct summary *s = &rows[i].summary;
        report_text(a, rows[i].group->name);
        report_text(a, summary_state(s));
        report_i64(a, rows[i].group->members);
        report_known(a, is_known(s->lag), is_known(s->lag) ? (int64_t)s->lag : 0);
    }
    report_note(a, "Consumer groups behind: %u.%s\n", count,
                count > 0 ? " For causes and remedies, run mqadmin group lag." : "");
    free(rows);
}

/* Only groups with a leader are asked, because a request to another would wait for an election. */
static void report_lag(struct admin *a, const struct doctor_facts *facts)
{
    struct route *led = mem_new(1, sizeof *led + facts->group_count * sizeof led->brokers[0]);
    for (uint32_t i = 0; i < facts->group_count; i++)
        if (doctor_leader_of(&facts->groups[i]))
            led->brokers[led->broker_count++] = facts->groups[i].route;
    struct survey survey;
    struct err why = {.text = "the numbers lack the broker groups without a known leader"};
    bool is_complete = survey_census(a, led, &survey, &why) == 0 &&
                       led->broker_count == facts->group_count + facts->absent_count;
    report_lagging(a, &survey.census);
    if (!is_complete)
        report_note(a, "That is incomplete: %s.\n", why.text);
    report_field(a, NULL, "lagIsComplete");
    report_bool(a, is_complete);
    survey_release(&survey);
    free(led);
}

/* ---- findings ---- */

static void report_findings(struct admin *a, const struct doctor_facts *facts)
{
    static const struct column columns[] = {
        {"#Severity", "severity", -9}, {"#Check", "check", -20}, {"#Broker Name", "brokerName", -16},
        {"#Replica", "replica", -8},   {"#Seen", "seen", 0},     {0}};
    struct doctor_report r = doctor_examine(facts, DOCTOR_BACKUP_HOURS);
    uint32_t critical = doctor_report_count(&r, DOCTOR_CRITICAL),
             count = critical + doctor_report_count(&r, DOCTOR_WARNING);
    if (count > 0 || a->json)
        report_table(a, "findings", columns);
    for (uint32_t i = 0; i < count && (i < ROWS_MAX || a->json); i++) {
        const struct doctor_finding *f = &r.findings[i];
        char text[DOCTOR_TEXT_MAX];
        report_text(a, doctor_severity_name(f->severity));
        report_text(a, doctor_check_name(f->check));
        report_text(a, f->place.broker);
        report_text(a, f->place.replica);
        report_text(a, doctor_seen(f, text));
    }
    report_note(a, "Critical: %u, warnings: %u.%s\n", critical, count - critical,
                count > 0 ? " For all of them with their fixes, run mqadmin doctor." : "");
    free(r.findings);
}

static int show_status(struct admin *a, struct err *err)
{
    struct doctor_facts facts;
    int rc = doctor_facts_collect(a->site, admin_value(a, 'c'), &facts, err);
    if (rc != 0)
        return rc;
    if (facts.group_count + facts.absent_count == 0 && admin_has(a, 'c')) {
        doctor_facts_release(&facts);
        return err_set(err, ERR_NOT_FOUND, "no nameserver knows a cluster \"%s\"", admin_value(a, 'c'));
    }
    report_replicas(a, &facts);
    report_note(a, "\n");
    report_lag(a, &facts);
    report_note(a, "\n");
    report_findings(a, &facts);
    doctor_facts_release(&facts);
    return 0;
}

/* It has no VERB_ONE_CLUSTER, which fails while all brokers are down. */
static const struct admin_verb status_verb = {
    "clusterStatus",
    "Show the replicas with their roles and disks, the groups that lag, and what is wrong",
    show_status,
    VERB_READS | VERB_NAMESRV,
    {{'c', "cluster", OPT_VALUE, "brokers of this cluster only"}}};

const struct admin_subject daily_cluster_verbs = {"The cluster at a glance", {&status_verb}};
