/*
 * members.c - addReplica, addStandby, removeReplica, replaceReplica. The group makes the change; we only repeat the
 * request until the answer is "done". That is harmless, and begins the change anew if a leader died before it was
 * committed.
 */
#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/protocol/codes.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cluster/raft.h"
#include "tools/mqadmin/cluster/site_survey.h"

#define POLL_MS      100u
#define TELL_MS      2000u  /* a change that takes longer says what it waits for */
#define REFUSED_MS   3000u  /* "busy" is tried again so long: a new leader has yet to hear from all */
#define NO_ANSWER_MS 30000u /* we give up when no leader has answered for so long */
#define WAIT_S       3600
#define WAIT_MAX_S   (7 * 86400)

static const struct admin_verb add_standby_verb;

static int ask_change(struct admin *a, const char *address, struct site_progress *out, struct err *err)
{
    struct remoting_out q = request_of(RAFT_MEMBERS);
    if (admin_has(a, 'a'))
        remoting_put_str(&q, a->verb == &add_standby_verb ? "addStandby" : "add",
                         str_of(admin_value(a, 'a')));
    admin_put_option(a, &q, "remove", 'r');
    return site_ask_progress(a, address, &q, out, err);
}

/* The replicas are looked up each time: those that were there at first may have left. */
static int ask_group(struct admin *a, struct site_progress *out, struct err *err)
{
    struct addresses replicas;
    int rc = admin_find_replicas(a, &replicas, err);
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; i < replicas.count; i++) {
        rc = ask_change(a, replicas.at[i], out, err);
        if (rc == 0 || rc == ERR_INVALID || rc == ERR_BUSY)
            break;
    }
    return rc;
}

static int ask_until_done(struct admin *a, uint64_t wait_ms, bool *was_member, struct err *err)
{
    struct site_progress now = {0}, told = {0};
    uint64_t begun_ms = clock_mono_ms(), heard_ms = begun_ms;
    for (bool first = true;; first = false) {
        int rc = ask_group(a, &now, err);
        *was_member = now.was_member;
        uint64_t now_ms = clock_mono_ms();
        if (rc == 0)
            heard_ms = now_ms;
        bool wrong = rc == ERR_INVALID || (first && rc != 0 && rc != ERR_BUSY && rc != ERR_AGAIN);
        if (now.done || a->dry_run || wrong ||
            now_ms > heard_ms + (rc == ERR_BUSY ? REFUSED_MS : NO_ANSWER_MS))
            return rc;
        if (rc == 0 && now_ms >= begun_ms + wait_ms)
            return err_set(err, ERR_TIMEOUT, "not done yet: the group goes on with it, and waits for %s",
                           now.waits_for);
        if (now_ms > begun_ms + TELL_MS && strcmp(now.waits_for, told.waits_for) != 0) {
            escape_fprintf(stderr, "waiting for %s\n", now.waits_for);
            told = now;
        }
        asker_pause(a->site.asker, POLL_MS);
    }
}

/* Returns false if no replica answers: the change then fails with the cause. */
static bool removes_standby(struct admin *a)
{
    struct addresses replicas;
    struct err ignored;
    if (admin_find_replicas(a, &replicas, &ignored) != 0)
        return false;
    for (uint32_t i = 0; i < replicas.count; i++) {
        struct replica_status status;
        if (status_ask(a->site, replicas.at[i], NULL, &status, &ignored) != 0)
            continue;
        json_free(status.doc);
        return admin_has(a, 'r') && replica_status_member(&status, admin_value(a, 'r'))->is_standby;
    }
    return false;
}

static int change_replicas(struct admin *a, struct err *err)
{
    if (admin_has(a, 'b') && admin_has(a, 'r') &&
        admin_is_replica(a, admin_value(a, 'b'), admin_value(a, 'r')))
        return err_set(err, ERR_INVALID, "-b names the replica that leaves: name one that stays, or use -g");
    if (admin_has(a, 'a') && admin_has(a, 'r') && removes_standby(a))
        return err_set(err, ERR_INVALID,
                       "%s is a standby, and its replacement would vote: use addStandby and removeReplica",
                       admin_value(a, 'r'));
    int64_t wait_s;
    bool was_member = false;
    int rc = admin_quantity(a, 'w', "seconds", WAIT_S, 0, WAIT_MAX_S, &wait_s, err);
    rc = rc != 0 ? rc : ask_until_done(a, (uint64_t)wait_s * 1000, &was_member, err);
    if (rc != 0)
        return rc;
    if (a->json)
        printf("{\"done\":true}\n");
    if (!a->json && admin_has(a, 'a'))
        escape_printf("%s is a %s\n", admin_value(a, 'a'),
                      a->verb == &add_standby_verb ? "standby" : "voter");
    if (!a->json && admin_has(a, 'r'))
        escape_printf("%s is %s\n", admin_value(a, 'r'),
                      was_member ? "removed" : "not in this group: it has left before, or was never added");
    return 0;
}

#define STAYING_OPTION {'b', "brokerAddr", OPT_VALUE, "address of a replica that stays in the group"}
#define GROUP_OPTION   {'g', "brokerName", OPT_VALUE, "name of the group, with -n"}
#define ADD_OPTION     {'a', "add", OPT_REQUIRED, "n3-host:port: the new replica, as in its dLegerPeers"}
#define REMOVE_OPTION  {'r', "remove", OPT_REQUIRED, "n0, n1, ...: the replica that leaves"}
#define WAIT_OPTION    {'w', "wait", OPT_VALUE, "seconds to wait; the change continues regardless (3600)"}

static const struct admin_verb add_replica_verb = {
    "addReplica",
    "Add a replica to a running group; it votes when it has caught up",
    change_replicas,
    VERB_CHANGES,
    {STAYING_OPTION, GROUP_OPTION, ADD_OPTION, WAIT_OPTION}};

static const struct admin_verb add_standby_verb = {
    "addStandby",
    "Add a replica without a vote, for a distant site",
    change_replicas,
    VERB_CHANGES,
    {{'b', "brokerAddr", OPT_VALUE, "address of a replica of the group"},
     GROUP_OPTION,
     ADD_OPTION,
     WAIT_OPTION}};

static const struct admin_verb remove_replica_verb = {
    "removeReplica",
    "Take a replica or a standby out of a running group",
    change_replicas,
    VERB_CHANGES,
    {STAYING_OPTION, GROUP_OPTION, REMOVE_OPTION, WAIT_OPTION}};

static const struct admin_verb replace_replica_verb = {
    "replaceReplica",
    "Add a replica and, when it has caught up, take another one out",
    change_replicas,
    VERB_CHANGES,
    {STAYING_OPTION, GROUP_OPTION, ADD_OPTION, REMOVE_OPTION, WAIT_OPTION}};

const struct admin_subject members_verbs = {
    "Members of a group",
    {&add_replica_verb, &add_standby_verb, &remove_replica_verb, &replace_replica_verb}};
