/* backup.c - backup and verifyBackup. */
#include <inttypes.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/runtime/progress.h"
#include "dledger/snapshot/reader.h"
#include "tools/mqadmin/backup/backup_cluster.h"
#include "tools/mqadmin/backup/backup_pull.h"
#include "tools/mqadmin/backup/cluster_manifest.h"
#include "tools/mqadmin/backup/verify_archive.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/cluster/raft.h"

#define WAIT_DEFAULT_S   10
#define WAIT_MAX_S       86400
#define KEEP_UP_MS       500u
#define KEEP_UP_POLL_MS  10u
#define ELECTION_POLL_MS 100u
#define EXIT_DAMAGED     3

static void report_moment(struct admin *a, const char *label, const char *key, uint64_t wall_ms)
{
    report_field(a, label, key);
    if (wall_ms == 0 && !a->json)
        report_text(a, "not known");
    else
        report_time(a, (int64_t)wall_ms);
}

static void report_backup(struct admin *a, const char *path, const struct snapshot *s)
{
    report_labelled(a, "Backup:         ", "path", path);
    report_labelled(a, "Group:          ", "group", s->group);
    report_counted(a, "Last entry:     ", "lastIndex", s->place.index);
    report_moment(a, "Made:           ", "madeAt", s->made_ms);
    report_moment(a, "Newest message: ", "newestMessageAt", s->newest_message_ms);
    report_counted(a, "Files:          ", "files", s->count);
    report_counted(a, "Bytes:          ", "bytes", snapshot_bytes(s));
}

/* ---- which replica ---- */

struct candidate {
    const char *address; /* NULL: there is none */
    int64_t applied, committed;
};

static bool is_healthy_follower(const struct replica_status *s)
{
    return strcmp(s->role, "follower") == 0 && s->joined && s->leader[0] != '\0' && s->damaged.len == 0;
}

static bool has_applied(struct admin *a, const char *address, int64_t index)
{
    struct replica_status status;
    struct err err;
    int rc = status_ask(a->site, address, NULL, &status, &err);
    json_free(status.doc);
    return rc == 0 && status.applied >= index;
}

/* A follower learns of a commit a moment after the leader, so it has a moment to get there. */
static bool keeps_up(struct admin *a, const struct candidate *follower, int64_t committed)
{
    bool does = follower->applied >= committed;
    for (uint64_t end_ms = clock_mono_ms() + KEEP_UP_MS; !does && clock_mono_ms() < end_ms;) {
        loop_turn(asker_loop(a->site.asker), KEEP_UP_POLL_MS);
        does = has_applied(a, follower->address, committed);
    }
    return does;
}

/* This choice only spares the leader some work. The replica itself makes sure that its backup lacks nothing. */
static int choose_replica(struct admin *a, const struct addresses *replicas, const char **address,
                          struct err *err)
{
    struct candidate leader = {0}, follower = {0};
    bool any_answered = false;
    int rc = err_set(err, ERR_NOT_FOUND, "no replica of the group is known");
    for (uint32_t i = 0; i < replicas->count; i++) {
        struct replica_status status;
        if ((rc = status_ask(a->site, replicas->at[i], NULL, &status, err)) != 0)
            continue;
        struct candidate c = {replicas->at[i], status.applied, status.committed};
        any_answered = true;
        if (status.serving && c.committed >= leader.committed)
            leader = c;
        else if (is_healthy_follower(&status) && c.applied >= follower.applied)
            follower = c;
        json_free(status.doc);
    }
    if (!any_answered)
        return rc;
    *address =
        follower.address && keeps_up(a, &follower, leader.committed) ? follower.address : leader.address;
    return *address ? 0
                    : err_set(err, ERR_NOT_LEADER,
                              "the group has no leader, so no replica knows what it has acknowledged");
}

/* A group that elects a leader has one again in a moment. */
static int find_replica(struct admin *a, uint32_t wait_ms, struct addresses *replicas, const char **address,
                        struct err *err)
{
    for (uint64_t end_ms = clock_mono_ms() + wait_ms;;
         loop_turn(asker_loop(a->site.asker), ELECTION_POLL_MS)) {
        int rc = admin_find_replicas(a, replicas, err);
        *address = replicas->at[0];
        if (rc == 0 && replicas->count != 1)
            rc = choose_replica(a, replicas, address, err);
        if (rc != ERR_NOT_LEADER || clock_mono_ms() >= end_ms)
            return rc;
    }
}

/* ---- backup ---- */

static void print_named(const struct admin *a, const char *address, const struct json *made)
{
    struct str dir = json_get_str(made, "dir");
    if (a->json) {
        struct admin_out json;
        admin_out_begin(&json);
        jw_object(&json.w);
        for (const struct json *member = made->first; member; member = member->next) {
            jw_key_str(&json.w, member->key);
            jw_node(&json.w, member);
        }
        jw_put_cstr(&json.w, "broker", address);
        jw_end_object(&json.w);
        admin_out_print(&json);
        return;
    }
    escape_printf("%.*s on the machine of %s: entries up to %lld, %lld bytes, checked\n", (int)dir.len, dir.p,
                  address, (long long)json_get_i64(made, "lastIndex", 0),
                  (long long)json_get_i64(made, "bytes", 0));
}

static void request_named(const struct admin *a, struct remoting_out *q, bool begin)
{
    *q = request_with(BACKUP, "name", str_of(admin_value(a, 'd')));
    remoting_put_bool(q, "begin", begin);
}

static int back_up_at_broker(struct admin *a, const char *address, uint32_t wait_ms, struct err *err)
{
    struct remoting_out begin, status;
    struct json_doc *made;
    request_named(a, &begin, true);
    remoting_put_i64(&begin, "waitMs", wait_ms);
    request_named(a, &status, false);
    int rc = backup_await(a, address, &begin, &status, wait_ms, &made, err);
    if (made)
        print_named(a, address, json_root(made));
    json_free(made);
    return rc;
}

static int back_up_here(struct admin *a, const char *address, uint32_t wait_ms, struct err *err)
{
    const char *path = admin_value(a, 'o');
    bool streams = strcmp(path, "-") == 0;
    struct snapshot_writer *w = NULL;
    struct snapshot s = {0};
    int rc = 0;
    if (streams && !a->dry_run)
        w = snapshot_writer_open_tar(STDOUT_FILENO, "standard output");
    else if (!a->dry_run)
        rc = snapshot_writer_open_dir(path, &w, err);
    rc = rc != 0 ? rc : backup_pull(a, address, wait_ms, w, &s, err);
    snapshot_writer_close(w);
    if (rc == 0 && w && streams) {
        escape_fprintf(stderr, "group %s from %s: entries up to %" PRIu64 ", %" PRIu64 " bytes, checked\n",
                       s.group, address, s.place.index, snapshot_bytes(&s));
    } else if (rc == 0 && w) {
        report_backup(a, path, &s);
        report_labelled(a, "From:           ", "broker", address);
    }
    snapshot_release(&s);
    return rc;
}

static int check_options(const struct admin *a, struct err *err)
{
    if (admin_has(a, 'o') == admin_has(a, 'd'))
        return err_set(err, ERR_INVALID,
                       "give either -o with a directory on this machine, or -d with a name at the broker");
    if (admin_has(a, 'b') && admin_has(a, 'g'))
        return err_set(err, ERR_INVALID, "give either -b with an address or -g with a broker name");
    const char *path = admin_value(a, 'o'), *suffix = path ? strrchr(path, '.') : NULL;
    if (admin_has(a, 'c') && (admin_has(a, 'b') || admin_has(a, 'g') || !path || strcmp(path, "-") == 0))
        return err_set(err, ERR_INVALID, "-c needs -o with a new directory, and excludes -b and -g");
    if (suffix && strcmp(suffix, ".tar") == 0)
        return err_set(err, ERR_INVALID, "-o names a directory; for a tar file write: -o - >%s", path);
    if (!path || strcmp(path, "-") != 0 || a->dry_run)
        return 0;
    if (a->json)
        return err_set(err, ERR_INVALID, "with -o - the backup takes standard output, so --json cannot");
    if (isatty(STDOUT_FILENO))
        return err_set(err, ERR_INVALID,
                       "standard output is a terminal: send the backup to a file or a pipe");
    return 0;
}

static int backup(struct admin *a, struct err *err)
{
    struct addresses replicas;
    const char *address = NULL;
    int64_t wait_s = 0;
    int rc = check_options(a, err);
    rc = rc != 0 ? rc : admin_quantity(a, 'w', "seconds", WAIT_DEFAULT_S, 1, WAIT_MAX_S, &wait_s, err);
    uint32_t wait_ms = (uint32_t)wait_s * 1000;
    if (rc == 0 && admin_has(a, 'c'))
        return backup_cluster(a, wait_ms, err);
    rc = rc != 0 ? rc : find_replica(a, wait_ms, &replicas, &address, err);
    if (rc != 0)
        return rc;
    return admin_has(a, 'o') ? back_up_here(a, address, wait_ms, err)
                             : back_up_at_broker(a, address, wait_ms, err);
}

static const struct admin_verb backup_verb = {
    "backup",
    "Copy all that a running group has acknowledged, checked, to a directory or a tar stream",
    backup,
    VERB_CHANGES,
    {{'g', "brokerName", OPT_VALUE, "of the group; a follower that keeps up is asked, else the leader"},
     {'b', "brokerAddr", OPT_VALUE, "or the address of the replica to ask"},
     {'c', "clusterName", OPT_VALUE,
      "or all groups of this cluster at one moment; each pauses for at most --wait"},
     {'o', "output", OPT_VALUE,
      "a new or empty directory on this machine, or - for a tar stream on standard output"},
     {'d', "name", OPT_VALUE, "or the name of a new directory in the broker's storePathBackup"},
     {'w', "wait", OPT_VALUE,
      "seconds to wait for a leader, for the replica to catch up, or for another backup (10)"}}};

/* ---- verifyBackup ---- */

static int verify_files(struct admin *a, struct err *err)
{
    for (const char *letter = "gkerACfx"; *letter; letter++)
        if (admin_has(a, *letter))
            return err_set(err, ERR_INVALID, "-%c needs the URL of an archive in -i", *letter);
    if (cluster_manifest_exists(admin_value(a, 'i')))
        return cluster_manifest_verify(a, admin_value(a, 'i'), err);
    struct snapshot_reader *r = NULL;
    struct progress progress = progress_of("verifying");
    int rc = snapshot_reader_open(admin_value(a, 'i'), &r, err);
    rc = rc != 0 ? rc : snapshot_reader_verify(r, progress_show, &progress, err);
    progress_end(&progress);
    if (rc == 0) {
        report_backup(a, admin_value(a, 'i'), snapshot_reader_manifest(r));
        report_note(a, "The backup is complete, and every file has its checksum.\n");
    }
    snapshot_reader_close(r);
    return rc;
}

static int verify_backup(struct admin *a, struct err *err)
{
    int rc = strstr(admin_value(a, 'i'), "://") ? verify_archive(a, err) : verify_files(a, err);
    if (rc == ERR_DAMAGED) {
        report_notice("verifyBackup: %s", err->text);
        report_labelled(a, NULL, "error", err->text);
        a->exit_status = EXIT_DAMAGED;
    } else if (rc != 0) {
        return rc;
    }
    report_field(a, NULL, "complete");
    report_bool(a, rc == 0);
    return 0;
}

static const struct admin_verb verify_backup_verb = {
    "verifyBackup",
    "Check every byte of a backup or an archive, without a broker; exit status 3 if it is damaged or "
    "incomplete",
    verify_backup,
    VERB_READS,
    {{'i', "input", OPT_REQUIRED,
      "the backup's directory, a tar file, - for standard input, or an archiveUrl"},
     {'g', "group", OPT_VALUE, "only this dLegerGroup of the archive"},
     {'k', "archiveKeyFile", OPT_VALUE, "this and the following are as for a broker"},
     {'e', "archiveEndpoint", OPT_VALUE, "of the store"},
     {'r', "archiveRegion", OPT_VALUE, "of the bucket"},
     {'A', "archiveAddressing", OPT_VALUE, "path or virtual-host"},
     {'C', "archiveCaFile", OPT_VALUE, "of the store"},
     {'f', "archiveCredentialsFile", OPT_VALUE, "in AWS's form"},
     {'x', "archiveCredentialsCommand", OPT_VALUE, "prints credentials"}}};

const struct admin_subject backup_verbs = {"Backups", {&backup_verb, &verify_backup_verb}};
