/*
 * ha.c - haStatus, getSyncStateSet: a Raft group in RocketMQ's words. The master is the leader, slaves are followers
 * with their addresses between replicas, an epoch is a term, and offsets are bytes of the log.
 */
#include <stdlib.h>

#include "common/base/mem.h"
#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/cluster/raft.h"

#define INTERVAL_OPTION {'i', "interval", OPT_INTERVAL, "repeat at this interval, in seconds"}

static int load_ha(struct admin *a, const char *address, struct json_doc **out, struct err *err)
{
    struct remoting_out q = request_of(GET_BROKER_HA_STATUS);
    return site_address_json(a->site, address, &q, out, err);
}

static void print_member(struct admin *a, const char *label, const struct json *object, const char *key)
{
    report_field(a, label, NULL);
    report_node(a, json_get(object, key));
}

/* `follower` is an element of the leader's "haConnectionInfo". */
static bool is_standby(const struct replica_status *leader, const struct json *follower)
{
    for (const struct status_member *m = leader->members; m < leader->members + leader->member_count; m++)
        if (str_eq(m->address, json_get_str(follower, "addr")))
            return m->is_standby;
    return false;
}

/* ---- haStatus ---- */

static void print_leader(struct admin *a, const char *address, const struct json_doc *doc)
{
    static const struct column columns[] = {{"#SlaveAddr", NULL, -32},
                                            {"#SlaveAckOffset", NULL, -16},
                                            {"#Diff", NULL, 16},
                                            {"#TransferSpeed(KB/s)", NULL, 20},
                                            {"#Status", NULL, 16},
                                            {"#TransferFromWhere", NULL, 18},
                                            {0}};
    struct replica_status raft;
    struct err ignored; /* RocketMQ's brokers lack the request, and have no standbys. */
    (void)!status_ask(a->site, address, NULL, &raft, &ignored);
    report_note(a, "\n#MasterAddr\t%s\n", address);
    print_member(a, "#MasterCommitLogMaxOffset\t", json_root(doc), "masterCommitLogMaxOffset");
    report_note(a, "#SlaveNum\t%u\n", json_count(json_get(json_root(doc), "haConnectionInfo")));
    print_member(a, "#InSyncSlaveNum\t", json_root(doc), "inSyncSlaveNums");
    report_table(a, NULL, columns);
    for (const struct json *f = site_first(doc, "haConnectionInfo"); f; f = f->next) {
        report_node(a, json_get(f, "addr"));
        report_node(a, json_get(f, "slaveAckOffset"));
        report_node(a, json_get(f, "diff"));
        if (json_get(f, "transferredByteInSecond"))
            report_double(a, json_double(json_get(f, "transferredByteInSecond"), 0) / 1024);
        else
            report_text(a, "-"); /* our brokers do not measure it */
        report_text(a, is_standby(&raft, f)                ? "Standby"
                       : json_get_bool(f, "inSync", false) ? "OK"
                                                           : "Fall Behind");
        report_node(a, json_get(f, "transferFromWhere"));
    }
    json_free(raft.doc);
}

static void print_follower(struct admin *a, const struct json *status)
{
    print_member(a, "\n#MasterAddr\t", status, "masterAddr");
    print_member(a, "#CommitLogMaxOffset\t", status, "maxOffset");
    /* Our brokers do not measure these. */
    report_note(a, "#TransferSpeed(KB/s)\t-\n#LastReadTime\t-\n#LastWriteTime\t-\n");
    print_member(a, "#MasterFlushOffset\t", status, "masterFlushOffset");
}

static int show_ha(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    static const struct column columns[] = {{NULL, "address", 0}, {NULL, "status", 0}, {0}};
    (void)arg;
    const char *address = b->replicas[0].address;
    struct json_doc *doc;
    int rc = load_ha(a, address, &doc, err);
    if (rc != 0)
        return rc;
    if (a->json) {
        report_table(a, NULL, columns);
        report_text(a, address);
        report_node(a, json_root(doc));
    } else if (json_get_bool(json_root(doc), "master", false)) {
        print_leader(a, address, doc);
    } else {
        print_follower(a, json_get(json_root(doc), "haClientRuntimeInfo"));
    }
    json_free(doc);
    return 0;
}

static int ha_status(struct admin *a, struct err *err)
{
    return each_target(a, show_ha, NULL, err);
}

static const struct admin_verb ha_status_verb = {"haStatus",
                                                 "Show how many bytes followers are behind their leader",
                                                 ha_status,
                                                 VERB_READS | VERB_OF_CLUSTER,
                                                 {TARGET_OPTIONS, INTERVAL_OPTION}};

/* ---- getSyncStateSet ---- */

static void report_set(struct admin *a, const struct route_broker *b, int64_t term, const struct json_doc *ha)
{
    static const struct column columns[] = {{NULL, "brokerName", 0},
                                            {NULL, "masterAddress", 0},
                                            {NULL, "masterEpoch", 0},
                                            {NULL, "followers", 0},
                                            {0}};
    const char *leader = b->replicas[0].address;
    report_table(a, NULL, columns);
    report_text(a, b->name);
    report_text(a, leader);
    report_i64(a, term);
    report_node(a, json_get(json_root(ha), "haConnectionInfo"));
    report_note(a, "\n#brokerName\t%s\n#MasterAddr\t%s\n#MasterEpoch\t%lld\n", b->name, leader,
                (long long)term);
    report_note(a, "#SyncStateSetNums\t%.0f\n\nInSyncReplica:\t%s\n",
                1 + json_double(json_get(json_root(ha), "inSyncSlaveNums"), 0), leader);
    for (const struct json *f = site_first(ha, "haConnectionInfo"); f && !a->json; f = f->next)
        print_member(a, json_get_bool(f, "inSync", false) ? "InSyncReplica:\t" : "NotInSyncReplica:\t", f,
                     "addr");
}

static int show_set(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    (void)arg;
    if (!admin_allows(a, 'b', b->name))
        return err_set(err, ERR_NOT_FOUND, "no nameserver knows a broker named %s", admin_value(a, 'b'));
    struct replica_status raft;
    struct json_doc *ha = NULL;
    int rc = status_ask(a->site, b->replicas[0].address, NULL, &raft, err);
    rc = rc != 0 ? rc : load_ha(a, b->replicas[0].address, &ha, err);
    if (rc == 0 && !json_get_bool(json_root(ha), "master", false))
        rc = err_set(err, ERR_NOT_LEADER, "the nameserver knows no leader of %s just now", b->name);
    if (rc == 0)
        report_set(a, b, raft.term, ha);
    json_free(ha);
    json_free(raft.doc);
    return rc;
}

static int get_sync_state_set(struct admin *a, struct err *err)
{
    struct route *groups = NULL;
    int rc = admin_cluster_named(a, admin_value(a, 'c'), &groups, err);
    rc = rc != 0 ? rc : each_group(a, groups, show_set, NULL, err);
    free(groups);
    return rc;
}

static const struct admin_verb get_sync_state_set_verb = {
    "getSyncStateSet",
    "Show which replicas keep up with their leader",
    get_sync_state_set,
    VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
    {{'b', "brokerName", OPT_VALUE, "this group only"},
     {'c', "clusterName", OPT_VALUE, "this cluster only"},
     INTERVAL_OPTION,
     CONTROLLER_OPTION}};

/* ---- getControllerMetaData ---- */

static int get_controller_metadata(struct admin *a, struct err *err)
{
    static const struct {
        const char *label, *key;
    } fields[] = {{"\n#ControllerGroup\t", "group"},
                  {"#ControllerLeaderId\t", "controllerLeaderId"},
                  {"#ControllerLeaderAddress\t", "controllerLeaderAddress"},
                  {NULL, "peers"}};
    struct remoting_out q = request_of(CONTROLLER_GET_METADATA_INFO);
    struct answer r;
    int rc = ask_ok(a->site.asker, admin_value(a, 'a'), &q, NULL, 0, &r, err);
    if (rc != 0)
        return rc;
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        report_field(a, fields[i].label, fields[i].key);
        report_str(a, answer_str(&r, fields[i].key));
    }
    char *peers = mem_copy(answer_str(&r, "peers").p, answer_str(&r, "peers").len);
    struct str peer;
    for (const char *left = peers; admin_next_item(&left, ";", &peer);)
        report_note(a, "#Peer:\t%.*s\n", (int)peer.len, peer.p);
    free(peers);
    answer_release(&r);
    return 0;
}

static const struct admin_verb get_controller_metadata_verb = {
    "getControllerMetaData",
    "Show the leader and the members of a group, which is its own controller",
    get_controller_metadata,
    VERB_READS,
    {{'a', "controllerAddress", OPT_REQUIRED, "address of any replica of the group"}}};

const struct admin_subject ha_verbs = {
    "Replication", {&ha_status_verb, &get_sync_state_set_verb, &get_controller_metadata_verb}};
