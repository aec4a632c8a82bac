/* doctor_coverage.c - finds the servers that gave no facts, and the requests that failed; see doctor_checks.h. */
#include "admin/doctor/doctor_checks.h"

#include "admin/catalogue_status.h"

static bool explains_missing_facts(enum doctor_check check)
{
    switch (check) {
    case CHECK_NAMESERVER_DOWN:
    case CHECK_DENIED:
    case CHECK_CERTIFICATE_REJECTED:
    case CHECK_ADDRESS_UNREACHABLE:
    case CHECK_GROUP_ADDRESS_UNREACHABLE:
    case CHECK_WRONG_REPLICA:
    case CHECK_REPLICA_DOWN:
    case CHECK_REPLICA_DRAINED:
    case CHECK_STANDBY_DOWN:
    case CHECK_STANDBY_FOREIGN:
    case CHECK_SUPERSEDED:
    case CHECK_NO_LEADER:
    case CHECK_ONLY_STANDBYS:
    case CHECK_GROUP_DOWN:
        return true;
    default:
        return false;
    }
}

/* A replica is known by its name, its address or both. A place with neither is a whole group. */
static bool is_same_source(const struct doctor_place *a, const struct doctor_place *b)
{
    if (strcmp(a->broker, b->broker) != 0)
        return false;
    if (a->replica[0] != '\0' && b->replica[0] != '\0')
        return strcmp(a->replica, b->replica) == 0;
    return strcmp(a->replica, b->replica) == 0 && strcmp(a->address, b->address) == 0;
}

static void report_missing(struct doctor_report *report, struct doctor_place at, const char *cause)
{
    for (uint32_t i = 0; i < report->count; i++) {
        const struct doctor_finding *f = &report->findings[i];
        if (explains_missing_facts(f->check) && is_same_source(&f->place, &at)) {
            doctor_report_make_critical(report, i);
            return;
        }
    }
    doctor_set_text(doctor_report_add(report, CHECK_NOT_CHECKED, DOCTOR_CRITICAL, &at), "cause",
                    str_of(cause));
}

static bool was_replica_asked(const struct group_facts *g, struct str id)
{
    for (uint32_t i = 0; i < g->route.replica_count; i++)
        if (str_is(id, doctor_replica_place(g, i).replica))
            return true;
    return false;
}

static void check_replicas(const struct group_facts *g, struct doctor_report *report)
{
    struct str name = str_of(g->route.name);
    bool all_answer = true, any_has_status = false;
    for (uint32_t i = 0; i < g->route.replica_count; i++) {
        const struct server_facts *s = &g->replicas[i];
        all_answer &= s->contact == CONTACT_ANSWERED;
        any_has_status |= s->status.doc != NULL;
        if (s->contact != CONTACT_ANSWERED)
            report_missing(report, doctor_replica_place(g, i), s->cause.text);
    }
    if (g->group_address.contact != CONTACT_ANSWERED)
        report_missing(report, doctor_place_of(name, STR(""), g->group_address.address),
                       g->group_address.cause.text);
    const struct replica_status *leader = doctor_leader_of(g);
    if (!leader && all_answer && any_has_status)
        report_missing(report, doctor_place_of(name, STR(""), ""), "no registered replica serves as leader");
    for (uint32_t i = 0; leader && i < leader->member_count; i++)
        if (!was_replica_asked(g, str_of(leader->members[i].id)))
            report_missing(report, doctor_place_of(name, str_of(leader->members[i].id), ""),
                           "the replica is not registered with these nameservers");
}

static bool was_group_asked(const struct doctor_facts *facts, struct str name)
{
    for (uint32_t i = 0; i < facts->group_count; i++)
        if (str_is(name, facts->groups[i].route.name))
            return true;
    return false;
}

static bool is_named_earlier(const struct doctor_facts *facts, const struct group_facts *g, const char *name)
{
    for (const struct group_facts *earlier = facts->groups; earlier < g; earlier++)
        if (catalogue_status_has_member(earlier->catalogue, name))
            return true;
    return false;
}

static void check_members(const struct doctor_facts *facts, const struct group_facts *g,
                          struct doctor_report *report)
{
    for (const struct json *m = site_first(g->catalogue, "groups"); m; m = m->next) {
        struct doctor_place at = doctor_place_of(json_get_str(m, "name"), STR(""), "");
        if (json_get_bool(m, "member", false) && !str_is(json_get_str(m, "state"), MEMBER_STATE_RETIRED) &&
            !was_group_asked(facts, str_of(at.broker)) && !is_named_earlier(facts, g, at.broker))
            report_missing(report, at, "the group is not registered with these nameservers");
    }
}

void doctor_coverage_check(const struct doctor_facts *facts, struct doctor_report *report)
{
    for (uint32_t i = 0; i < facts->nameserver_count; i++) {
        const struct server_facts *s = &facts->nameservers[i];
        if (s->contact != CONTACT_ANSWERED)
            report_missing(report, doctor_place_of(STR(""), STR(""), s->address), s->cause.text);
    }
    for (uint32_t i = 0; i < facts->group_count; i++) {
        check_replicas(&facts->groups[i], report);
        check_members(facts, &facts->groups[i], report);
    }
    for (uint32_t i = 0; i < facts->failure_count; i++) {
        const struct failed_request *failure = &facts->failures[i];
        doctor_set_text(doctor_report_add(report, CHECK_NOT_CHECKED, failure->severity, &failure->place),
                        "cause", str_of(failure->cause.text));
    }
}
