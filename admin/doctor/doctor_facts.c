/* doctor_facts.c - asks the servers of a cluster about themselves; see doctor_facts.h. */
#include "admin/doctor/doctor_facts.h"

#include <stdio.h>

#include "admin/catalogue_status.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/vitals.h"

#define ANSWER_MS      3000u /* servers are asked one after the other */
#define REGISTERING_MS 1500u /* A new leader has so long to register its topics. */
#define CLOCK_ATTEMPTS 2u    /* One slow answer does not yet leave a clock unchecked. */
#define GROUPS_KEY     "brokerAddrTable"
#define PAUSE_MS       100u
#define REFRESHING_MS  3000u /* After this time, no further group is asked to try its members again. */

/* A follower is registered under its number plus one. The leader has 0, so only it can tell its name. */
struct doctor_place doctor_replica_place(const struct group_facts *g, uint32_t i)
{
    char id[24] = "";
    if (g->route.replicas[i].id > 0)
        snprintf(id, sizeof id, "n%lld", (long long)g->route.replicas[i].id - 1);
    struct str name = str_of(id[0] != '\0' ? id : g->replicas[i].status.self);
    return doctor_place_of(str_of(g->route.name), name, g->replicas[i].address);
}

const struct replica_status *doctor_leader_of(const struct group_facts *g)
{
    const struct replica_status *leader = NULL;
    for (const struct server_facts *s = g->replicas; s < g->replicas + g->route.replica_count; s++)
        if (s->status.serving && (!leader || s->status.term >= leader->term))
            leader = &s->status;
    return leader;
}

/* Every request that fails ends here or in its server's `contact`. `subject` says what was asked for. */
static struct failed_request *record_failure(struct doctor_facts *facts, const char *group,
                                             const char *address, const char *subject, const struct err *err)
{
    facts->failures = mem_resize(facts->failures, facts->failure_count + 1, sizeof *facts->failures);
    struct failed_request *failure = &facts->failures[facts->failure_count++];
    failure->place = doctor_place_of(str_of(group), STR(""), address);
    err_set(&failure->cause, err->code, "cannot read %s: %s", subject, err->text);
    failure->severity = DOCTOR_CRITICAL;
    return failure;
}

/* An answer without its main member would pass every check. It is freed, and becomes an error. */
static int require_member(struct json_doc **doc, const char *key, struct err *err)
{
    if (json_get(json_root(*doc), key))
        return 0;
    json_free(*doc);
    *doc = NULL;
    return err_set(err, ERR_MALFORMED, "the answer lacks \"%s\"", key);
}

/* Returns true with an answer to release. A server that does not know the request has answered all the same. */
static bool ask_server(struct site site, struct server_facts *s, int32_t code, struct answer *answer)
{
    struct remoting_out q = request_of(code);
    remoting_put_bool(&q, VITALS_FIELD, true);
    int rc = site_ask_address(site, s->address, &q, STR(""), answer, &s->cause);
    if (rc == ERR_CLOSED || rc == ERR_TIMEOUT)
        s->contact = asker_was_denied(site.asker) ? CONTACT_DENIED : CONTACT_UNREACHABLE;
    else if (rc != 0 && rc != ERR_UNSUPPORTED)
        s->contact = CONTACT_DENIED;
    return rc == 0;
}

/* RocketMQ's nameservers, and ours of early releases, ignore VITALS_FIELD and send their settings. */
static bool is_properties(struct str body)
{
    return body.len > 0 && body.p[0] != '{' && memchr(body.p, '=', body.len);
}

static struct json_doc *ask_json(struct site site, struct server_facts *s, int32_t code, const char *key)
{
    struct answer answer;
    if (s->contact != CONTACT_ANSWERED || !ask_server(site, s, code, &answer))
        return NULL;
    if (code == GET_NAMESRV_CONFIG && is_properties(answer_body(&answer))) {
        answer_release(&answer);
        return NULL;
    }
    struct json_doc *doc;
    struct err err;
    if (site_parse(&answer, &doc, &err) == 0 && require_member(&doc, key, &err) == 0)
        return doc;
    s->contact = CONTACT_MALFORMED;
    err_set(&s->cause, ERR_MALFORMED, "cannot read the answer to request %d: %s", code, err.text);
    return NULL;
}

/* The connection is open by now, so the round trip bounds the error of the server's clock. */
static void ask_info(struct site site, struct server_facts *s, int32_t code)
{
    for (uint32_t attempt = 0; attempt < CLOCK_ATTEMPTS; attempt++) {
        uint64_t begun_ms = clock_mono_ms();
        s->asked_ms = (int64_t)clock_wall_ms();
        json_free(s->info.doc);
        runtime_info_read(ask_json(site, s, code, "table"), &s->info);
        s->round_trip_ms = (int64_t)(clock_mono_ms() - begun_ms);
        if (!s->info.doc || s->round_trip_ms <= DOCTOR_SKEW_MS)
            return;
    }
}

static void ask_nameserver(struct site site, struct server_facts *s)
{
    struct answer answer;
    if (!ask_server(site, s, GET_BROKER_CLUSTER_INFO, &answer)) {
        if (s->contact == CONTACT_ANSWERED) /* It does not know the request, so it is no nameserver. */
            s->contact = CONTACT_UNREACHABLE;
        return;
    }
    struct str body = answer_body(&answer);
    int rc = memmem(body.p, body.len, GROUPS_KEY, strlen(GROUPS_KEY))
                 ? route_parse(body, &s->known, &s->cause)
                 : err_set(&s->cause, ERR_MALFORMED, "the answer lacks \"" GROUPS_KEY "\"");
    if (rc != 0) {
        s->known = NULL;
        s->contact = CONTACT_UNREACHABLE;
    }
    answer_release(&answer);
    ask_info(site, s, GET_NAMESRV_CONFIG);
    /* It answered the first request, so it runs. Its silence means that no broker has confirmed the user's rights. */
    if (s->known && s->contact == CONTACT_UNREACHABLE)
        s->contact = CONTACT_DENIED;
}

static void ask_group(struct site site, struct group_facts *g)
{
    for (uint32_t i = 0; i < g->route.replica_count; i++) {
        struct server_facts *s = &g->replicas[i];
        (void)str_copy(str_of(g->route.replicas[i].address), s->address, sizeof s->address);
        replica_status_read(ask_json(site, s, RAFT_STATUS, "self"), &s->status);
        ask_info(site, s, GET_BROKER_RUNTIME_INFO);
        asker_close(site.asker, s->address);
    }
    struct server_facts *s = &g->group_address;
    snprintf(s->address, sizeof s->address, "%s", g->route.group_address);
    if (s->address[0] != '\0') {
        replica_status_read(ask_json(site, s, RAFT_STATUS, "self"), &s->status);
        asker_close(site.asker, s->address);
    }
}

static void ask_groups(struct site site, const struct route *all, const char *cluster,
                       struct doctor_facts *facts)
{
    facts->groups = mem_new(all->broker_count, sizeof *facts->groups);
    for (const struct route_broker *b = all->brokers; b < all->brokers + all->broker_count; b++) {
        if (cluster && strcmp(b->cluster, cluster) != 0)
            continue;
        struct group_facts *g = &facts->groups[facts->group_count++];
        g->route = *b;
        ask_group(site, g);
    }
}

static bool names_absent_topics(const struct doctor_facts *facts)
{
    for (const struct group_facts *g = facts->groups; g < facts->groups + facts->group_count; g++)
        for (const struct server_facts *s = g->replicas; s < g->replicas + g->route.replica_count; s++)
            if (s->info.absent_topics.len > 0)
                return true;
    return false;
}

static void ask_topics(struct site site, struct doctor_facts *facts)
{
    struct err err;
    struct remoting_out q = request_of(GET_ALL_TOPIC_LIST_FROM_NAMESERVER);
    if (site_namesrv_json(site, &q, &facts->topics, &err) != 0 ||
        require_member(&facts->topics, "topicList", &err) != 0)
        record_failure(facts, "", "", "the list of topics", &err)->severity = DOCTOR_WARNING;
}

static void add_absent(struct doctor_facts *facts, const struct route *registered, struct str name)
{
    struct doctor_place place = doctor_place_of(name, STR(""), "");
    for (uint32_t i = 0; i < facts->absent_count; i++)
        if (strcmp(facts->absent[i].broker, place.broker) == 0)
            return;
    if (route_find(registered, place.broker))
        return;
    facts->absent = mem_resize(facts->absent, facts->absent_count + 1, sizeof place);
    facts->absent[facts->absent_count++] = place;
}

/* Each nameserver is asked, because one that has just started may not know what another misses. */
static void ask_absent(struct site site, const struct server_facts *s, const struct route *registered,
                       const char *cluster, struct doctor_facts *facts)
{
    struct json_doc *list;
    struct err err;
    struct remoting_out q = request_with(ABSENT_BROKERS, "cluster", str_of(cluster ? cluster : ""));
    int rc = site_address_json(site, s->address, &q, &list, &err);
    if (rc == 0 && json_root(list)->type != JSON_ARRAY)
        rc = err_set(&err, ERR_MALFORMED, "the answer is no list");
    for (const struct json *g = rc == 0 ? json_root(list)->first : NULL; g; g = g->next)
        add_absent(facts, registered, json_get_str(g, "brokerName"));
    json_free(list);
    /* RocketMQ 4 does not answer a request that it does not know. */
    bool is_unknown = rc == ERR_UNSUPPORTED || (rc == ERR_TIMEOUT && !s->info.doc);
    if (rc != 0 && !is_unknown && s->contact == CONTACT_ANSWERED)
        record_failure(facts, "", s->address, "the groups that are down", &err);
}

static bool has_leader(const struct group_facts *g)
{
    for (const struct server_facts *s = g->replicas; s < g->replicas + g->route.replica_count; s++)
        if (strcmp(s->status.role, "leader") == 0)
            return true;
    return false;
}

static int ask_layout(struct site site, const struct route *groups, struct str topic,
                      struct doctor_facts *facts, struct err *err)
{
    char name[SITE_TOPIC_MAX];
    struct static_layout layout;
    for (uint32_t i = 0; i < facts->layout_count; i++)
        if (str_is(topic, facts->layouts[i].mapping.topic))
            return 0;
    str_copy(topic, name, sizeof name);
    int rc = static_layout_load(site, groups, name, &layout, err);
    if (rc != 0) {
        static_layout_release(&layout);
        return err_set(err, rc, "%s: %s", name, err->text);
    }
    facts->layouts = mem_resize(facts->layouts, facts->layout_count + 1, sizeof layout);
    facts->layouts[facts->layout_count++] = layout;
    return 0;
}

static bool ask_inventory(struct site site, struct group_facts *g, struct doctor_facts *facts)
{
    struct err err;
    if (inventory_load(site, &g->route, INVENTORY_STATIC, &g->inventory, &err) == 0)
        return true;
    record_failure(facts, g->route.name, "", "the static topics and the retirement", &err);
    return false;
}

/* Groups without a leader would let each question wait, so they are taken out of `all`. */
static void ask_static_topics(struct site site, struct route *all, struct doctor_facts *facts)
{
    for (struct group_facts *g = facts->groups; g < facts->groups + facts->group_count; g++) {
        if (has_leader(g) && ask_inventory(site, g, facts))
            continue;
        size_t place = (size_t)(route_find(all, g->route.name) - all->brokers);
        memmove(&all->brokers[place], &all->brokers[place + 1],
                (--all->broker_count - place) * sizeof all->brokers[0]);
    }
    struct err err;
    bool has_failed = false;
    for (const struct group_facts *g = facts->groups; g < facts->groups + facts->group_count; g++)
        for (const struct json *t = json_first(g->inventory.status, "topics"); t; t = t->next)
            if (json_get_bool(t, "static", false))
                has_failed |= ask_layout(site, all, t->key, facts, &err) != 0;
    if (has_failed) /* One cause may concern thousands of topics, so only the last is named. */
        record_failure(facts, "", "", "a static topic", &err);
}

bool doctor_facts_lack_routes(const struct server_facts *nameserver, const struct group_facts *g)
{
    bool is_led = false;
    for (const struct server_facts *s = g->replicas; s < g->replicas + g->route.replica_count; s++)
        is_led |= s->status.leader[0] != '\0';
    if (!is_led || !nameserver->routed || !route_find(nameserver->known, g->route.name) ||
        g->inventory.phase == RETIREMENT_RETIRED)
        return false;
    const struct route_broker *b = route_find(nameserver->routed, g->route.name);
    return !b || route_leader(b) < 0;
}

/* Returns true if the nameserver lacks the routes of some group. */
static bool ask_routed(struct site site, struct server_facts *s, struct doctor_facts *facts)
{
    struct addresses only = {.count = 1};
    struct err err;
    memcpy(only.at[0], s->address, sizeof s->address);
    free(s->routed);
    int rc = site_route((struct site){site.asker, &only}, WITNESS_TOPIC, &s->routed, &err);
    /* A nameserver without any topic answers that it is not ready. */
    bool has_none = rc == ERR_NO_ROUTE || (rc == ERR_IO && strstr(err.text, "not ready"));
    if (rc != 0)
        s->routed = has_none ? mem_new(1, sizeof *s->routed) : NULL;
    if (!s->routed && s->contact == CONTACT_ANSWERED)
        record_failure(facts, "", s->address, "the routes", &err);
    for (uint32_t i = 0; i < facts->group_count; i++)
        if (doctor_facts_lack_routes(s, &facts->groups[i]))
            return true;
    return false;
}

static void ask_routes(struct site site, struct doctor_facts *facts)
{
    uint64_t end_ms = clock_mono_ms() + REGISTERING_MS;
    for (struct server_facts *s = facts->nameservers; s < facts->nameservers + facts->nameserver_count; s++)
        while (s->known && ask_routed(site, s, facts) && clock_mono_ms() < end_ms)
            asker_pause(site.asker, PAUSE_MS);
}

static bool are_all_current(const struct json_doc *status)
{
    for (const struct json *m = site_first(status, "groups"); m; m = m->next)
        if (!str_is(json_get_str(m, "state"), MEMBER_STATE_CURRENT))
            return false;
    return true;
}

static bool is_compared(const struct doctor_facts *facts, const char *name)
{
    for (const struct group_facts *g = facts->groups; g < facts->groups + facts->group_count; g++)
        if ((g->differences || g->comparison_error.code != 0) &&
            catalogue_status_has_member(g->catalogue, name))
            return true;
    return false;
}

static int load_catalogue(struct site site, struct group_facts *g, bool refreshes, struct err *err)
{
    struct json_doc *status;
    int rc = catalogue_status_load(site, &g->route, refreshes, &status, err);
    rc = rc != 0 ? rc : require_member(&status, "groups", err);
    if (rc == 0) {
        json_free(g->catalogue);
        g->catalogue = status;
    }
    return rc;
}

/* A change or a start may be a moment old, so a group fetches from the others before its bad news is believed. */
static void ask_catalogue(struct site site, struct doctor_facts *facts, struct group_facts *g, bool has_time)
{
    struct err err;
    asker_wait_for(site.asker, ANSWER_MS);
    int rc = load_catalogue(site, g, false, &err);
    g->lacks_catalogue = rc == ERR_UNSUPPORTED;
    bool is_member = catalogue_status_has_member(g->catalogue, g->route.name);
    bool compares = is_member && !is_compared(facts, g->route.name);
    bool may_meet_others = g->catalogue && !is_member && facts->group_count > 1;
    if (compares || (has_time && (may_meet_others || !are_all_current(g->catalogue))))
        rc = load_catalogue(site, g, true, &err);
    if (rc != 0 && !g->lacks_catalogue)
        record_failure(facts, g->route.name, "", "the members of the cluster", &err);
    if (compares && catalogue_differences_load(site, &g->route, g->catalogue, &g->differences, &err) != 0)
        g->comparison_error = err;
}

static void ask_catalogues(struct site site, struct doctor_facts *facts)
{
    uint64_t end_ms = clock_mono_ms() + REFRESHING_MS;
    for (uint32_t i = 0; i < facts->group_count; i++) {
        struct group_facts *g = &facts->groups[i];
        g->lacks_catalogue = g->replicas[0].info.doc && !g->replicas[0].status.doc; /* It is RocketMQ's. */
        if (has_leader(g))
            ask_catalogue(site, facts, g, clock_mono_ms() < end_ms);
    }
}

int doctor_facts_collect(struct site site, const char *cluster, struct doctor_facts *facts, struct err *err)
{
    if (site.namesrv->count == 0)
        return err_set(err, ERR_INVALID, NO_NAMESRV);
    *facts = (struct doctor_facts){.nameserver_count = site.namesrv->count,
                                   .nameservers = mem_new(site.namesrv->count, sizeof *facts->nameservers)};
    struct addresses *answering = mem_new(1, sizeof *answering);
    struct route *all = NULL;
    asker_wait_for(site.asker, ANSWER_MS);
    for (uint32_t i = 0; i < site.namesrv->count; i++) {
        struct server_facts *s = &facts->nameservers[i];
        memcpy(s->address, site.namesrv->at[i], sizeof s->address);
        ask_nameserver(site, s);
        if (!s->known)
            continue;
        all = route_join(all, route_copy(s->known));
        memcpy(answering->at[answering->count++], s->address, sizeof s->address);
    }
    for (uint32_t i = 0; i < facts->nameserver_count; i++)
        if (facts->nameservers[i].known)
            ask_absent(site, &facts->nameservers[i], all, cluster, facts);
    if (all) {
        ask_groups(site, all, cluster, facts);
        ask_static_topics(site, all, facts);
    }
    if (names_absent_topics(facts))
        ask_topics((struct site){site.asker, answering}, facts);
    ask_routes(site, facts);
    ask_catalogues(site, facts);
    asker_wait_for(site.asker, ASK_TIMEOUT_MS);
    facts->cluster = cluster;
    facts->now_ms = (int64_t)clock_wall_ms();
    free(all);
    free(answering);
    return 0;
}

static void release_server(struct server_facts *s)
{
    json_free(s->status.doc);
    json_free(s->info.doc);
    free(s->known);
    free(s->routed);
}

void doctor_facts_release(struct doctor_facts *facts)
{
    for (uint32_t i = 0; i < facts->nameserver_count; i++)
        release_server(&facts->nameservers[i]);
    for (uint32_t i = 0; i < facts->group_count; i++) {
        for (uint32_t j = 0; j < ROUTE_REPLICAS_MAX; j++)
            release_server(&facts->groups[i].replicas[j]);
        release_server(&facts->groups[i].group_address);
        inventory_release(&facts->groups[i].inventory);
        json_free(facts->groups[i].catalogue);
        json_free(facts->groups[i].differences);
    }
    for (uint32_t i = 0; i < facts->layout_count; i++)
        static_layout_release(&facts->layouts[i]);
    free(facts->layouts);
    free(facts->absent);
    free(facts->failures);
    json_free(facts->topics);
    free(facts->nameservers);
    free(facts->groups);
    *facts = (struct doctor_facts){0};
}
