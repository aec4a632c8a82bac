/* raft.c - raftStatus, transferLeader, electMaster: who leads a group, and how far its replicas are. */
#include "tools/mqadmin/cluster/raft.h"

#include <stdlib.h>
#include <sys/param.h>

#include "admin/plans/brokers.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/planning.h"

static const char *entry(const struct json *table, const char *key, char text[64])
{
    if (!str_copy(json_get_str(table, key), text, 64))
        text[0] = '\0';
    return text;
}

/* ---- raftStatus ---- */

int admin_raft_status(struct admin *a, const char *address, struct json_doc **out, struct err *err)
{
    struct remoting_out q;
    remoting_request(&q, REMOTING_JSON, RAFT_STATUS, 0, false);
    remoting_put_bool(&q, "history", admin_has(a, 'H'));
    return admin_address_json(a, address, &q, out, err);
}

bool admin_is_replica(struct admin *a, const char *address, const char *id)
{
    struct json_doc *doc;
    struct err err;
    char self[64];
    if (admin_raft_status(a, address, &doc, &err) != 0)
        return false;
    bool is = strcmp(entry(json_root(doc), "self", self), id) == 0;
    json_free(doc);
    return is;
}

bool admin_find_waiting(struct admin *a, char *text, size_t size)
{
    bool found = false;
    struct route *c;
    struct err err;
    if (admin_cluster_load(a, &c, &err) != 0)
        return false;
    for (uint32_t i = 0; i < c->broker_count && !found; i++) {
        const struct route_broker *b = &c->brokers[i];
        struct json_doc *doc;
        if (b->replica_count == 0 || admin_raft_status(a, b->replicas[0].address, &doc, &err) != 0)
            continue;
        struct str missing = json_get_str(json_root(doc), "waitsFor");
        found = missing.len > 0;
        if (found)
            snprintf(text, size, "group %s has no leader and waits for %.*s", b->name, (int)missing.len,
                     missing.p);
        json_free(doc);
    }
    free(c);
    return found;
}

/* By the leader's list, because a learner may be in no route yet, or not even run. */
static void print_changes(const struct json *s)
{
    const struct json *members = json_get_bool(s, "serving", false) ? json_get(s, "members") : NULL;
    for (const struct json *m = members ? members->first : NULL; m; m = m->next) {
        char group[64], id[64], address[64], state[64];
        if (strcmp(entry(m, "state", state), "voter") != 0 && strcmp(state, "standby") != 0)
            escape_printf("%-22s  %-5s  %-22s %s\n", entry(s, "group", group), entry(m, "id", id),
                          entry(m, "address", address), state);
    }
}

/* A dead replica is in no route, so it has no row of its own. Nor has one that was told to join, until it has. */
static void print_away(const struct json *s)
{
    const struct json *peers = json_get_bool(s, "serving", false) ? json_get(s, "peers") : NULL;
    char id[64];
    for (const struct json *p = peers ? peers->first : NULL; p; p = p->next) {
        if (!json_get_bool(p, "connected", true)) {
            escape_printf("    cannot reach: %s\n", entry(p, "id", id));
            /* A standby's lag matters most while it is away. */
            if (!json_get(p, "lagMs") || !json_get_bool(p, "joined", true))
                continue;
        }
        if (json_get_bool(p, "foreign", false))
            escape_printf("    left out: %s has entries of another history\n", entry(p, "id", id));
        else if (json_get(p, "lagMs") && !json_get_bool(p, "joined", true))
            escape_printf("    standby: %s is new or fenced\n", entry(p, "id", id));
        else if (json_get(p, "lagMs"))
            escape_printf("    standby: %s lacks %lld ms, %lld bytes\n", entry(p, "id", id),
                          (long long)json_get_i64(p, "lagMs", 0), (long long)json_get_i64(p, "lagBytes", 0));
        else if (!json_get_bool(p, "joined", true))
            escape_printf("    being refilled: %s has entry %lld of %lld, and no vote yet\n",
                          entry(p, "id", id), (long long)json_get_i64(p, "match", 0),
                          (long long)json_get_i64(s, "ledgerEndIndex", 0));
    }
}

static void print_remark(const struct json *s, const char *key)
{
    struct str text = json_get_str(s, key);
    if (text.len > 0)
        escape_printf("    %s: %.*s\n", key, (int)text.len, text.p);
}

static void print_disk(const struct json *disk)
{
    escape_printf("    disk: log %lld MiB, %lld MiB used, %lld MiB free\n",
                  (long long)json_get_i64(disk, "logBytes", 0) >> 20,
                  (long long)json_get_i64(disk, "usedBytes", 0) >> 20,
                  (long long)json_get_i64(disk, "freeBytes", 0) >> 20);
}

static void print_history(const struct json *history)
{
    for (const struct json *o = history ? history->first : NULL; o; o = o->next) {
        char text[64], time[32];
        int64_t ended_ms = json_get_i64(o, "endedAt", 0);
        escape_printf("    term %lld: %s from %s", (long long)json_get_i64(o, "term", 0),
                      entry(o, "id", text), admin_time(json_get_i64(o, "electedAt", 0), time));
        if (ended_ms > 0)
            escape_printf(" to %s, %s", admin_time(ended_ms, time), entry(o, "why", text));
        if (o->next)
            escape_printf("; %lld ms without a leader",
                          (long long)(json_get_i64(o->next, "electedAt", 0) - ended_ms));
        escape_printf("\n");
    }
}

static bool is_standby(const struct json *s)
{
    for (const struct json *m = json_first(s, "members"); m; m = m->next)
        if (str_eq(json_get_str(m, "id"), json_get_str(s, "self")))
            return str_is(json_get_str(m, "state"), "standby");
    return false;
}

static void print_status(const struct admin *a, const char *address, const struct json *s)
{
    char group[64], self[64], role[64], leader[64];
    escape_printf("%-22s  %-5s  %-22s %-13s %8lld  %-7s %12lld %12lld %12lld %12lld %10lld\n",
                  entry(s, "group", group), entry(s, "self", self), address,
                  is_standby(s) ? "standby" : entry(s, "role", role), (long long)json_get_i64(s, "term", 0),
                  entry(s, "leader", leader), (long long)json_get_i64(s, "ledgerBeginIndex", 0),
                  (long long)json_get_i64(s, "ledgerEndIndex", 0),
                  (long long)json_get_i64(s, "committedIndex", 0),
                  (long long)json_get_i64(s, "appliedIndex", 0), (long long)json_get_i64(s, "elections", 0));
    if (json_get_bool(s, "superseded", false))
        escape_printf("    fenced: another site was promoted\n");
    print_remark(s, "stalled");
    print_remark(s, "damaged");
    print_remark(s, "repaired");
    if (admin_has(a, 'D') && json_get(s, "disk"))
        print_disk(json_get(s, "disk"));
    print_history(json_get(s, "history"));
    print_away(s);
    print_changes(s);
}

static void show_status(struct admin *a, const char *name, const char *address, struct admin_out *json)
{
    struct json_doc *doc;
    struct err err;
    int rc = admin_raft_status(a, address, &doc, &err);
    if (!a->json) {
        if (rc == 0)
            print_status(a, address, json_root(doc));
        else
            escape_printf("%-22s  %-5s  %-22s %s\n", name, "", address, err.text);
    } else {
        jw_object(&json->w);
        jw_put_cstr(&json->w, "brokerName", name);
        jw_put_cstr(&json->w, "address", address);
        if (rc == 0) {
            jw_key(&json->w, "status");
            jw_node(&json->w, json_root(doc));
        } else {
            jw_put_cstr(&json->w, "error", err.text);
        }
        jw_end_object(&json->w);
    }
    if (rc == 0)
        json_free(doc);
}

static void show_all(struct admin *a, const struct route *c, struct admin_out *json)
{
    for (uint32_t i = 0; i < c->broker_count; i++) {
        const struct route_broker *b = &c->brokers[i];
        if (!admin_allows(a, 'c', b->cluster) || !admin_allows(a, 'g', b->name))
            continue;
        for (uint32_t j = 0; j < b->replica_count; j++)
            show_status(a, b->name, b->replicas[j].address, json);
    }
}

static int raft_status(struct admin *a, struct err *err)
{
    struct route *c = NULL;
    struct addresses one;
    int rc = admin_has(a, 'b') ? addresses_parse(admin_value(a, 'b'), &one, err)
                               : admin_cluster_named(a, admin_value(a, 'c'), &c, err);
    if (rc != 0)
        return rc;
    if (c && admin_has(a, 'g') && !route_find(c, admin_value(a, 'g'))) {
        free(c);
        return err_set(err, ERR_NOT_FOUND, "no nameserver knows a broker named %s", admin_value(a, 'g'));
    }
    struct admin_out json;
    admin_out_begin(&json);
    if (a->json)
        jw_array(&json.w);
    else
        escape_printf("%-22s  %-5s  %-22s %-13s %8s  %-7s %12s %12s %12s %12s %10s\n", "#Broker Name",
                      "#Self", "#Addr", "#Role", "#Term", "#Leader", "#Begin", "#End", "#Committed",
                      "#Applied", "#Elections");
    for (uint32_t i = 0; admin_has(a, 'b') && i < one.count; i++)
        show_status(a, "", one.at[i], &json);
    if (c)
        show_all(a, c, &json);
    char waiting[512];
    if (a->json) {
        jw_end_array(&json.w);
        admin_out_print(&json);
    } else if (c && admin_find_waiting(a, waiting, sizeof waiting)) {
        escape_printf("%s\n", waiting);
    }
    free(c);
    return 0;
}

static const struct admin_verb raft_status_verb = {
    "raftStatus",
    "Show every replica's role, term and indexes",
    raft_status,
    VERB_READS,
    {{'b', "brokerAddr", OPT_VALUE, "this replica only"},
     {'c', "clusterName", OPT_VALUE, "this cluster only"},
     {'g', "brokerName", OPT_VALUE, "this group only"},
     {'D', "disk", OPT_FLAG, "with the size of each log, and the room on its disk"},
     {'H', "history", OPT_FLAG, "with the leaders that each replica has seen"}}};

/* ---- transferLeader ---- */

/* The addresses of the group -g. */
static int find_named(struct admin *a, struct addresses *out, struct err *err)
{
    struct route *c;
    int rc = admin_cluster_named(a, admin_value(a, 'c'), &c, err);
    if (rc != 0)
        return rc;
    const struct route_broker *b = route_find(c, admin_value(a, 'g'));
    for (out->count = 0; b && out->count < b->replica_count; out->count++)
        strcpy(out->at[out->count], b->replicas[out->count].address);
    if (!b)
        rc = err_set(err, ERR_NOT_FOUND, "no nameserver knows a broker named %s", admin_value(a, 'g'));
    free(c);
    return rc;
}

int admin_find_replicas(struct admin *a, struct addresses *out, struct err *err)
{
    if (admin_has(a, 'b'))
        return addresses_parse(admin_value(a, 'b'), out, err);
    if (admin_has(a, 'g'))
        return find_named(a, out, err);
    return err_set(err, ERR_INVALID, "which group? Give -b with an address or -g with a broker name");
}

static void report_leader(struct admin *a, const struct plan *p, const char *address)
{
    (void)address;
    if (a->dry_run)
        return;
    struct json_doc *before = value_parse(p->steps->before), *now = value_parse(p->steps->now);
    struct str was = p->steps->before ? json_root(before)->text : STR(""), is = json_str(json_root(now));
    report_note(a, "leader was %.*s, is %.*s\n", (int)was.len, was.p, (int)is.len, is.p);
    report_field(a, NULL, "before");
    report_str(a, was);
    report_field(a, NULL, "leader");
    report_str(a, is);
    json_free(before);
    json_free(now);
}

/* `to` is the number in a replica's id; -1: whoever is furthest. */
static int hand_over(struct admin *a, const struct addresses *replicas, int64_t to, struct err *err)
{
    struct planning c = {.runner.preview = preview_hand_over, .report = report_leader};
    c.targets = mem_new(1, sizeof *c.targets + sizeof c.targets->brokers[0]);
    struct route_broker *group = &c.targets->brokers[c.targets->broker_count++];
    for (; group->replica_count < MIN(replicas->count, ROUTE_REPLICAS_MAX); group->replica_count++)
        strcpy(group->replicas[group->replica_count].address, replicas->at[group->replica_count]);
    char id[I64_TEXT_MAX + 2];
    snprintf(id, sizeof id, "n%lld", (long long)to);
    planning_begin(&c.args);
    if (to >= 0)
        jw_put_cstr(&c.args.w, "to", id);
    jw_put_bool(&c.args.w, "waits", !a->dry_run);
    int rc = planning_run_direct(a, &c, err);
    planning_release(&c);
    return rc;
}

static int transfer_leader(struct admin *a, struct err *err)
{
    const char *to = admin_value(a, 't');
    int64_t number = -1;
    if (to && !str_to_i64(str_of(to[0] == 'n' ? to + 1 : to), &number))
        return err_set(err, ERR_INVALID, "-t %s: n0, n1, ... is wanted", to);
    struct addresses replicas;
    int rc = admin_find_replicas(a, &replicas, err);
    return rc != 0 ? rc : hand_over(a, &replicas, number, err);
}

static const struct admin_verb transfer_leader_verb = {
    "transferLeader",
    "Transfer leadership to another replica",
    transfer_leader,
    VERB_CHANGES,
    {{'b', "brokerAddr", OPT_VALUE, "address of any replica of the group"},
     {'g', "brokerName", OPT_VALUE, "name of the group, with -n"},
     {'t', "to", OPT_VALUE, "n0, n1, ...: the new leader (whoever is furthest)"}}};

static int elect_master(struct admin *a, struct err *err)
{
    int64_t id;
    struct addresses replicas;
    int rc = admin_number(a, 'b', 0, 1, INT32_MAX, &id, err);
    rc = rc != 0 ? rc : find_named(a, &replicas, err);
    return rc != 0 ? rc : hand_over(a, &replicas, id - 1, err);
}

static const struct admin_verb elect_master_verb = {
    "electMaster",
    "The same as transferLeader, with RocketMQ's options",
    elect_master,
    VERB_CHANGES | VERB_NAMESRV,
    {{'b', "brokerId", OPT_REQUIRED, "the new leader as in clusterList: 1 for n0, 2 for n1, ..."},
     {'g', "brokerName", OPT_REQUIRED, "name of the group; also -bn"},
     {'c', "clusterName", OPT_VALUE, "its cluster"},
     CONTROLLER_OPTION}};

const struct admin_subject raft_verbs = {"Raft groups",
                                         {&raft_status_verb, &transfer_leader_verb, &elect_master_verb}};
