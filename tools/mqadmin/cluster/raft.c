/* raft.c - raftStatus, transferLeader, electMaster: who leads a group, and how far its replicas are. */
#include "tools/mqadmin/cluster/raft.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "admin/plans/brokers.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/planning.h"

/* ---- raftStatus ---- */

bool admin_is_replica(struct admin *a, const char *address, const char *id)
{
    struct replica_status status;
    struct err err;
    int rc = status_ask(a->site, address, NULL, &status, &err);
    json_free(status.doc);
    return rc == 0 && strcmp(status.self, id) == 0;
}

bool admin_find_waiting(struct admin *a, char *text, size_t size)
{
    bool found = false;
    struct route *c;
    struct err err;
    if (site_brokers(a->site, &c, &err) != 0)
        return false;
    for (uint32_t i = 0; i < c->broker_count && !found; i++) {
        const struct route_broker *b = &c->brokers[i];
        struct replica_status s;
        if (b->replica_count == 0 || status_ask(a->site, b->replicas[0].address, NULL, &s, &err) != 0)
            continue;
        found = s.waits_for.len > 0;
        if (found)
            snprintf(text, size, "group %s has no leader and waits for %.*s", b->name, (int)s.waits_for.len,
                     s.waits_for.p);
        json_free(s.doc);
    }
    free(c);
    return found;
}

/* By the leader's list, because a learner may be in no route yet, or not even run. */
static void print_change(const struct replica_status *s, const struct status_member *m)
{
    if (strcmp(m->state, "voter") != 0 && !m->is_standby)
        escape_printf("%-22s  %-5s  %-22.*s %s\n", s->group, m->id, (int)m->address.len,
                      m->address.len > 0 ? m->address.p : "", m->state);
}

/* A dead replica is in no route, so it has no row of its own. Nor has one that was told to join, until it has. */
static void print_away(const struct replica_status *s, const struct status_member *m)
{
    bool is_new = m->match >= 0 && !m->joined, has_lag = m->lag_ms >= 0;
    if (!m->connected) {
        escape_printf("    cannot reach: %s\n", m->id);
        if (!has_lag || is_new) /* A standby's lag matters most while it is away. */
            return;
    }
    if (m->foreign)
        escape_printf("    left out: %s has entries of another history\n", m->id);
    else if (has_lag && is_new)
        escape_printf("    standby: %s is new or fenced\n", m->id);
    else if (has_lag)
        escape_printf("    standby: %s lacks %" PRId64 " ms, %" PRId64 " bytes\n", m->id, m->lag_ms,
                      m->lag_bytes);
    else if (is_new)
        escape_printf("    being refilled: %s has entry %" PRId64 " of %" PRId64 ", and no vote yet\n", m->id,
                      m->match, s->end);
}

static void print_remark(const char *name, struct str text)
{
    if (text.len > 0)
        escape_printf("    %s: %.*s\n", name, (int)text.len, text.p);
}

static void print_history(const struct json *at)
{
    struct status_term t, next;
    for (bool has_next = replica_status_next_term(&at, &next); has_next;) {
        char time[32];
        t = next;
        has_next = replica_status_next_term(&at, &next);
        escape_printf("    term %" PRId64 ": %s from %s", t.term, t.leader, admin_time(t.elected_ms, time));
        if (t.ended_ms > 0)
            escape_printf(" to %s, %s", admin_time(t.ended_ms, time), t.why_ended);
        if (has_next)
            escape_printf("; %" PRId64 " ms without a leader", next.elected_ms - MAX(t.ended_ms, 0));
        escape_printf("\n");
    }
}

static void print_status(const struct admin *a, const char *address, const struct replica_status *s)
{
    escape_printf("%-22s  %-5s  %-22s %-13s %8" PRId64 "  %-7s %12" PRId64 " %12" PRId64 " %12" PRId64
                  " %12" PRId64 " %10" PRId64 "\n",
                  s->group, s->self, address,
                  replica_status_member(s, s->self)->is_standby ? "standby" : s->role, s->term, s->leader,
                  s->begin, s->end, s->committed, s->applied, s->elections);
    if (s->superseded)
        escape_printf("    fenced: another site was promoted\n");
    print_remark("stalled", s->stalled);
    print_remark("damaged", s->damaged);
    print_remark("repaired", s->repaired);
    if (admin_has(a, 'D') && s->log_bytes >= 0)
        escape_printf("    disk: log %" PRId64 " MiB, %" PRId64 " MiB used, %" PRId64 " MiB free\n",
                      s->log_bytes >> 20, s->disk_used >> 20, s->disk_free >> 20);
    print_history(s->history);
    for (uint32_t i = 0; s->serving && i < s->member_count; i++)
        if (strcmp(s->members[i].id, s->self) != 0)
            print_away(s, &s->members[i]);
    for (uint32_t i = 0; s->serving && i < s->member_count; i++)
        print_change(s, &s->members[i]);
}

static void show_status(struct admin *a, const char *name, const char *address, struct admin_out *json)
{
    struct replica_status status;
    struct err err;
    int rc = status_ask(a->site, address, admin_has(a, 'H') ? "history" : NULL, &status, &err);
    if (!a->json) {
        if (rc == 0)
            print_status(a, address, &status);
        else
            escape_printf("%-22s  %-5s  %-22s %s\n", name, "", address, err.text);
    } else {
        jw_object(&json->w);
        jw_put_cstr(&json->w, "brokerName", name);
        jw_put_cstr(&json->w, "address", address);
        if (rc == 0) {
            jw_key(&json->w, "status");
            jw_node(&json->w, json_root(status.doc));
        } else {
            jw_put_cstr(&json->w, "error", err.text);
        }
        jw_end_object(&json->w);
    }
    json_free(status.doc);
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
    {{'b', "brokerId", OPT_REQUIRED, "the new leader as in cluster list: 1 for n0, 2 for n1, ..."},
     {'g', "brokerName", OPT_REQUIRED, "name of the group; also -bn"},
     {'c', "clusterName", OPT_VALUE, "its cluster"},
     CONTROLLER_OPTION}};

const struct admin_subject raft_verbs = {"Raft groups",
                                         {&raft_status_verb, &transfer_leader_verb, &elect_master_verb}};
