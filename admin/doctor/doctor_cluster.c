/* doctor_cluster.c - finds useless nameservers, strangers, members that miss changes, and differing settings. */
#include "admin/doctor/doctor_checks.h"

#include <sys/param.h>

#include "admin/catalogue_status.h"
#include "common/base/cut.h"
#include "common/protocol/cluster_id.h"

#define MEMBERS_NAMED 3u /* Limits the members that are named for one value. */

static struct doctor_place place_of(struct str broker, struct str address)
{
    struct doctor_place place = {0};
    (void)str_copy(broker, place.broker, sizeof place.broker);
    (void)str_copy(address, place.address, sizeof place.address);
    return place;
}

/* Many servers may see the same fault. Returns NULL if it is reported already. */
static struct doctor_finding *add_once(struct doctor_report *report, enum doctor_check check,
                                       enum doctor_severity severity, struct doctor_place at)
{
    for (uint32_t i = 0; i < report->count; i++) {
        const struct doctor_finding *f = &report->findings[i];
        if (f->check == check && strcmp(f->place.broker, at.broker) == 0 &&
            strcmp(f->place.address, at.address) == 0)
            return NULL;
    }
    return doctor_report_add(report, check, severity, &at);
}

static struct doctor_finding *warn_once(struct doctor_report *report, enum doctor_check check,
                                        struct doctor_place at)
{
    return add_once(report, check, DOCTOR_WARNING, at);
}

/* ---- nameservers ---- */

static bool was_asked(const struct doctor_facts *facts, struct str address)
{
    for (uint32_t i = 0; i < facts->nameserver_count; i++)
        if (str_is(address, facts->nameservers[i].address))
            return true;
    return false;
}

static void check_nameservers(const struct doctor_facts *facts, const struct group_facts *g,
                              struct doctor_report *report)
{
    for (uint32_t i = 0; i < facts->nameserver_count; i++) {
        const struct server_facts *s = &facts->nameservers[i];
        if (doctor_facts_lack_routes(s, g))
            warn_once(report, CHECK_ROUTES_MISSING, place_of(str_of(g->route.name), str_of(s->address)));
    }
    for (const struct server_facts *s = g->replicas; s < g->replicas + g->route.replica_count; s++) {
        for (struct str list = s->info.silent_nameservers; list.len > 0;) {
            struct str address = str_cut(&list, ';');
            if (was_asked(facts, address))
                continue;
            struct doctor_finding *f = warn_once(report, CHECK_NAMESERVER_SILENT, place_of(STR(""), address));
            if (f)
                doctor_set_text(f, "group", str_of(g->route.name));
        }
    }
}

/* ---- members ---- */

static struct str obstacle_of(const struct group_facts *g)
{
    return json_get_str(json_root(g->catalogue), "obstacle");
}

/* With access control, a broker that has no catalogue refuses the exchange like one that has another key. */
static bool could_join(const struct doctor_facts *facts, struct str name)
{
    for (uint32_t i = 0; i < facts->group_count; i++)
        if (str_is(name, facts->groups[i].route.name))
            return !facts->groups[i].lacks_catalogue && obstacle_of(&facts->groups[i]).len == 0;
    return true;
}

static void check_members(const struct doctor_facts *facts, const struct group_facts *g,
                          struct doctor_report *report)
{
    for (const struct json *m = site_first(g->catalogue, "groups"); m; m = m->next) {
        struct str name = json_get_str(m, "name"), state = json_get_str(m, "state");
        enum doctor_check check = str_is(state, MEMBER_STATE_ABSENT)     ? CHECK_MEMBER_ABSENT
                                  : str_is(state, MEMBER_STATE_BEHIND)   ? CHECK_MEMBER_BEHIND
                                  : str_is(state, MEMBER_STATE_REFUSING) ? CHECK_MEMBER_REFUSES
                                                                         : DOCTOR_CHECKS;
        if (check == DOCTOR_CHECKS || (!json_get_bool(m, "member", false) && !could_join(facts, name)))
            continue;
        struct doctor_finding *f = warn_once(report, check, place_of(name, STR("")));
        if (!f)
            continue;
        doctor_set_text(f, "group", str_of(g->route.name));
        doctor_set_number(f, "seconds", json_get_i64(m, "lagMs", 0) / 1000);
        doctor_set_text(f, "cause", json_get_str(m, "cause"));
    }
}

static void check_obstacle(const struct doctor_facts *facts, const struct group_facts *g,
                           struct doctor_report *report)
{
    struct doctor_place at = place_of(str_of(g->route.name), STR(""));
    struct str cause = g->lacks_catalogue ? STR("its release has no catalogue") : obstacle_of(g);
    bool has_others = false;
    for (const struct group_facts *other = facts->groups; other < facts->groups + facts->group_count; other++)
        has_others |= other != g && strcmp(other->route.cluster, g->route.cluster) == 0 &&
                      (g->catalogue || other->catalogue);
    if (has_others && cause.len > 0)
        doctor_set_text(doctor_report_add(report, CHECK_NO_CATALOGUE, DOCTOR_NOTE, &at), "cause", cause);
}

/* ---- strangers ---- */

static void check_refused(const struct doctor_facts *facts, const struct server_facts *nameserver,
                          struct doctor_report *report)
{
    for (const struct json *s = site_first(nameserver->info.doc, KEY_STRANGERS); s; s = s->next) {
        bool is_copy = str_is(json_get_str(s, "kind"), STRANGER_SAME_NAME);
        if (facts->cluster && !str_is(json_get_str(s, "cluster"), facts->cluster))
            continue;
        struct doctor_finding *f = warn_once(report, is_copy ? CHECK_SECOND_COPY : CHECK_STRANGER_REFUSED,
                                             place_of(json_get_str(s, "name"), json_get_str(s, "address")));
        if (f && !is_copy) {
            doctor_set_text(f, "id", json_get_str(s, FIELD_CLUSTER_ID));
            doctor_set_text(f, "address", json_get_str(s, "address"));
        }
    }
}

static struct str id_of(const struct group_facts *g)
{
    return json_get_str(json_root(g->catalogue), FIELD_CLUSTER_ID);
}

static int64_t count_groups(const struct doctor_facts *facts, struct str id)
{
    int64_t count = 0;
    for (uint32_t i = 0; i < facts->group_count; i++)
        count += id.len > 0 && str_eq(id_of(&facts->groups[i]), id);
    return count;
}

/* Each of two strangers names the other. This is positive if `other` is the one that does not belong here, negative if
 * `g` is, and 0 if nothing tells. */
static int64_t weigh(const struct doctor_facts *facts, const struct group_facts *g, const struct json *other)
{
    if (json_get_bool(other, "excluded", false) || json_get_bool(other, "excludesUs", false))
        return json_get_bool(other, "excluded", false) ? 1 : -1;
    return count_groups(facts, id_of(g)) - count_groups(facts, json_get_str(other, FIELD_CLUSTER_ID));
}

/* Clients send to a stranger that is in the routes, so this is critical. */
static void report_stranger(const struct doctor_facts *facts, const struct group_facts *g,
                            const struct json *other, struct doctor_report *report)
{
    int64_t weight = weigh(facts, g, other);
    int leader = route_leader(&g->route);
    struct doctor_place own =
        place_of(str_of(g->route.name), str_of(g->route.replicas[MAX(leader, 0)].address));
    struct doctor_place its = place_of(json_get_str(other, "name"), json_get_str(other, "address"));
    bool blames_other = weight != 0 ? weight > 0 : strcmp(its.broker, own.broker) > 0;
    const struct doctor_place *at = blames_other ? &its : &own, *witness = blames_other ? &own : &its;
    enum doctor_check check = weight != 0 ? CHECK_STRANGER : CHECK_TWO_CLUSTERS;
    for (uint32_t i = 0; i < report->count; i++)
        if (report->findings[i].check == check && strcmp(report->findings[i].place.broker, at->broker) == 0)
            return;
    struct doctor_finding *f = doctor_report_add(report, check, DOCTOR_CRITICAL, at);
    doctor_set_text(f, "group", str_of(witness->broker));
    doctor_set_text(f, "address", str_of(weight != 0 ? at->address : witness->address));
    if (weight != 0)
        doctor_set_text(f, "cause",
                        blames_other ? json_get_str(other, "cause")
                                     : STR("it is of another cluster or a drill, or was removed"));
}

static void check_strangers(const struct doctor_facts *facts, const struct group_facts *g,
                            struct doctor_report *report)
{
    for (const struct json *m = site_first(g->catalogue, "groups"); m; m = m->next)
        if (str_is(json_get_str(m, "state"), MEMBER_STATE_STRANGER))
            report_stranger(facts, g, m, report);
}

static void check_id_settings(const struct group_facts *g, struct doctor_report *report)
{
    for (uint32_t i = 0; i < g->route.replica_count; i++) {
        struct str id = str_of(g->replicas[i].info.cluster_id),
                   setting = str_of(g->replicas[i].info.cluster_id_setting);
        struct doctor_finding *f =
            setting.len > 0 && !str_eq(id, setting)
                ? warn_once(report, CHECK_CLUSTER_ID_DIFFERS, doctor_replica_place(g, i))
                : NULL;
        if (f) {
            doctor_set_text(f, "setting", setting);
            doctor_set_text(f, "id", id);
        }
    }
}

/* ---- differences ---- */

/* Writes "a, b: 16; c: 3", which needs no translation. */
static void write_values(const struct json *row, struct bld *text)
{
    for (const struct json *value = json_first(row, "values"); value; value = value->next) {
        uint32_t count = 0;
        for (const struct json *m = json_first(value, "members"); m; m = m->next)
            if (count++ < MEMBERS_NAMED) {
                bld_str(text, count > 1 ? STR(", ") : STR(""));
                bld_str(text, json_str(m));
            }
        if (count > MEMBERS_NAMED)
            bld_fmt(text, " +%u", count - MEMBERS_NAMED);
        bld_str(text, STR(": "));
        bld_str(text, json_get_str(value, "value"));
        bld_str(text, value->next ? STR("; ") : STR(""));
    }
}

static void add_difference(const struct json *row, enum doctor_check check, struct doctor_report *report)
{
    struct doctor_finding *f = doctor_report_add(report, check, DOCTOR_WARNING, &(struct doctor_place){0});
    struct bld values = bld_of(DOCTOR_TEXT_MAX);
    write_values(row, &values);
    doctor_set_text(f, "object", json_get_str(row, "object"));
    if (check == CHECK_GROUPS_DIFFER)
        doctor_set_text(f, "setting", json_get_str(row, "setting"));
    doctor_set_text(f, "which", buf_str(values.b));
    bld_drop(&values);
}

static void check_differences(const struct group_facts *g, struct doctor_report *report)
{
    struct doctor_place at = place_of(str_of(g->route.name), STR(""));
    if (g->comparison_error.code != 0)
        doctor_set_text(doctor_report_add(report, CHECK_NOT_COMPARED, DOCTOR_WARNING, &at), "cause",
                        str_of(g->comparison_error.text));
    if (!g->differences)
        return;
    uint32_t users = 0, settings = 0;
    int64_t unnamed = json_get_i64(json_root(g->differences), "hidden", 0);
    for (const struct json *row = site_first(g->differences, "differences"); row; row = row->next) {
        bool is_user = str_is(json_get_str(row, "setting"), SETTING_DISABLED);
        if ((is_user ? users++ : settings++) < DOCTOR_DIFFERENCES_MAX)
            add_difference(row, is_user ? CHECK_USER_DISABLED : CHECK_GROUPS_DIFFER, report);
        else
            unnamed++;
    }
    if (unnamed > 0)
        doctor_set_number(
            doctor_report_add(report, CHECK_MORE_DIFFERENCES, DOCTOR_WARNING, &(struct doctor_place){0}), "n",
            unnamed);
}

void doctor_cluster_check(const struct doctor_facts *facts, struct doctor_report *report)
{
    for (uint32_t i = 0; i < facts->group_count; i++) {
        check_nameservers(facts, &facts->groups[i], report);
        check_members(facts, &facts->groups[i], report);
        check_obstacle(facts, &facts->groups[i], report);
        check_strangers(facts, &facts->groups[i], report);
        check_id_settings(&facts->groups[i], report);
    }
    for (uint32_t i = 0; i < facts->nameserver_count; i++)
        check_refused(facts, &facts->nameservers[i], report);
    for (uint32_t i = 0; i < facts->group_count; i++)
        check_differences(&facts->groups[i], report);
}
