/*
 * backup_cluster.c - makes the backups of all groups a consistent cut, and then downloads them one by one.
 *
 * No group copies its state before all hold their requests back, and each resumes as its copy begins. So if a backup
 * has the effect of a request, the others have all that was acknowledged before that request was sent: a consumer's
 * commit never comes back without its retry. A broker ends its pause by itself if this program dies.
 */
#include "tools/mqadmin/backup/backup_cluster.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/absent.h"
#include "common/base/clock.h"
#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/files/folders.h"
#include "common/files/whole_file.h"
#include "tools/mqadmin/backup/backup_pull.h"
#include "tools/mqadmin/backup/cluster_manifest.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/report.h"

#define RETRY_MS      500u
#define KEEP_ALIVE_MS 20000u /* A broker drops an export after two silent minutes. */

struct cluster_backup {
    struct admin *a;
    struct route *groups;
    struct timer keep_alive;
    uint64_t bytes;
    int64_t table_crc; /* -1: no table was saved. */
    char dir[FILES_PATH_MAX / 2], partial[FILES_PATH_MAX];
};

static const char *leader_of(const struct cluster_backup *b, uint32_t i)
{
    return b->groups->brokers[i].replicas[0].address;
}

/* The caller frees *groups in any case. */
static int list_groups(struct admin *a, struct route **groups, struct err *err)
{
    *groups = NULL;
    int rc = admin_cluster_named(a, admin_value(a, 'c'), groups, err);
    for (uint32_t i = 0; rc == 0 && i < (*groups)->broker_count; i++) {
        const char *name = (*groups)->brokers[i].name;
        if (name[0] == '.' || strchr(name, '/'))
            return err_set(err, ERR_INVALID, "the broker name %s cannot name a directory", name);
    }
    struct err which;
    if (rc == 0 && absent_check(a->site, admin_value(a, 'c'), NULL, &which) != 0)
        return err_set(err, ERR_IO, "the backup would be incomplete, %s", which.text);
    return rc;
}

/* ---- the cut ---- */

static int tell_all(struct cluster_backup *b, struct remoting_out *q, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < b->groups->broker_count; i++) {
        struct json_doc *status;
        rc = backup_step(b->a, leader_of(b, i), q, &status, err);
        if (rc == 0 && !b->a->dry_run && !json_get(json_root(status), "paused"))
            rc = err_set(err, ERR_UNSUPPORTED, "%s cannot pause for a backup: upgrade it", leader_of(b, i));
        json_free(status);
    }
    return rc;
}

/* A group that has come meanwhile was not paused, and may have got a retry or a queue. */
static int check_groups(struct cluster_backup *b, struct err *err)
{
    struct route *now;
    int rc = list_groups(b->a, &now, err);
    for (uint32_t i = 0; rc == 0 && i < now->broker_count; i++)
        if (!route_find(b->groups, now->brokers[i].name))
            rc = err_set(err, ERR_BUSY, "broker group %s has joined meanwhile", now->brokers[i].name);
    free(now);
    return rc;
}

/* Connects to all leaders first, so that one that is silent pauses no other. */
static int reach_all(struct cluster_backup *b, struct err *err)
{
    struct remoting_out q = request_of(RAFT_STATUS);
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < b->groups->broker_count; i++)
        rc = site_ask_address(b->a->site, leader_of(b, i), &q, STR(""), NULL, err);
    return rc;
}

static int try_cut(struct cluster_backup *b, uint32_t wait_ms, struct err *err)
{
    free(b->groups);
    int rc = list_groups(b->a, &b->groups, err);
    rc = rc != 0 ? rc : reach_all(b, err);
    if (rc != 0)
        return rc;
    struct remoting_out q = request_with(BACKUP_EXPORT, "step", STR("begin"));
    remoting_put_bool(&q, "pause", true);
    remoting_put_i64(&q, "waitMs", wait_ms);
    rc = tell_all(b, &q, err);
    q = request_with(BACKUP_EXPORT, "step", STR("proceed"));
    rc = rc != 0 ? rc : tell_all(b, &q, err);
    rc = rc != 0 ? rc : check_groups(b, err);
    for (uint32_t i = 0; rc != 0 && i < b->groups->broker_count; i++)
        asker_close(b->a->site.asker, leader_of(b, i)); /* This ends its pause. */
    return rc;
}

static int cut(struct cluster_backup *b, uint32_t wait_ms, struct err *err)
{
    for (uint64_t end_ms = clock_mono_ms() + wait_ms;; asker_pause(b->a->site.asker, RETRY_MS)) {
        int rc = try_cut(b, wait_ms, err);
        if (rc != ERR_BUSY || clock_mono_ms() >= end_ms)
            return rc;
    }
}

/* ---- the files ---- */

static int save_table(struct cluster_backup *b, struct err *err)
{
    struct answer table;
    struct remoting_out q = request_with(GET_KVLIST_BY_NAMESPACE, "namespace", STR("*"));
    remoting_put_bool(&q, "all", true);
    int rc = site_ask_namesrv(b->a->site, &q, &table, err);
    if (rc == ERR_NOT_FOUND || rc == ERR_UNSUPPORTED) {
        report_notice("backup: the nameserver cannot send its table; copy its kvConfigPath");
        return 0;
    }
    if (rc != 0)
        return rc;
    char path[FILES_PATH_MAX];
    struct err why;
    struct buf *text = buf_copy(answer_body(&table).p, answer_body(&table).len);
    path_join(path, b->partial, CLUSTER_TABLE_FILE);
    b->table_crc = crc32c(0, text->data, text->len);
    rc = whole_file_replace(path, text, 0600, &why);
    buf_unref(text);
    answer_release(&table);
    return rc != 0 ? err_set(err, rc, "%s: %s", path, why.text) : 0;
}

/* The download reports a failure. */
static void on_kept_alive(void *arg, int err, const struct remoting_cmd *response)
{
    (void)arg, (void)err, (void)response;
}

static void keep_alive(void *arg)
{
    struct cluster_backup *b = arg;
    for (uint32_t i = 0; i < b->groups->broker_count; i++) {
        struct err ignored;
        struct remoting_out q = request_with(BACKUP_EXPORT, "step", STR("status"));
        caller_send(asker_caller(b->a->site.asker, leader_of(b, i), &ignored), &q, NULL, 0, 3 * KEEP_ALIVE_MS,
                    on_kept_alive, NULL);
    }
    timer_start(&b->keep_alive, KEEP_ALIVE_MS);
}

static int save_groups(struct cluster_backup *b, struct err *err)
{
    int rc = 0;
    uint32_t *ids = mem_new(b->groups->broker_count, sizeof *ids);
    timer_init(&b->keep_alive, asker_loop(b->a->site.asker), keep_alive, b);
    keep_alive(b);
    for (uint32_t i = 0; rc == 0 && i < b->groups->broker_count; i++) {
        char path[FILES_PATH_MAX];
        struct snapshot_writer *w = NULL;
        struct snapshot s = {0};
        path_join(path, b->partial, b->groups->brokers[i].name);
        rc = snapshot_writer_open_dir(path, &w, err);
        rc = rc != 0 ? rc : backup_pull_begun(b->a, leader_of(b, i), w, &s, err);
        snapshot_writer_close(w);
        b->bytes += snapshot_bytes(&s);
        ids[i] = s.id;
        snapshot_release(&s);
    }
    timer_release(&b->keep_alive);
    rc = rc != 0 ? rc : cluster_manifest_save(b->partial, b->groups, ids, b->table_crc, err);
    free(ids);
    return rc;
}

static int name_directories(struct cluster_backup *b, struct err *err)
{
    struct str dir = str_of(admin_value(b->a, 'o'));
    while (dir.len > 1 && dir.p[dir.len - 1] == '/')
        dir.len--;
    if (dir.len == 0 || !str_copy(dir, b->dir, sizeof b->dir))
        return err_set(err, ERR_INVALID, "-o must have 1 to %zu bytes", sizeof b->dir - 1);
    snprintf(b->partial, sizeof b->partial, "%s.partial", b->dir);
    return file_exists(b->dir) ? err_set(err, ERR_EXISTS, "%s is there already", b->dir) : 0;
}

static int save_all(struct cluster_backup *b, uint32_t wait_ms, struct err *err)
{
    if (file_exists(b->partial))
        return err_set(err, ERR_EXISTS, "%s is there already: remove it unless a backup is running",
                       b->partial);
    if (folder_make(b->partial, 0700) != 0)
        return file_failed(b->partial, "mkdir", err);
    int rc = cut(b, wait_ms, err);
    rc = rc != 0 ? rc : save_table(b, err);
    rc = rc != 0 ? rc : save_groups(b, err);
    rc = rc != 0 ? rc : dir_sync(b->partial, err);
    if (rc == 0 && rename(b->partial, b->dir) != 0)
        rc = file_failed(b->dir, "rename", err);
    struct err why;
    if (rc != 0 && dir_remove(b->partial, &why) != 0)
        report_notice("backup: %s", why.text);
    return rc != 0 ? rc : whole_file_sync_name(b->dir, err);
}

int backup_cluster(struct admin *a, uint32_t wait_ms, struct err *err)
{
    struct cluster_backup b = {.a = a, .table_crc = -1};
    int rc = name_directories(&b, err);
    if (rc == 0)
        rc = a->dry_run ? cut(&b, wait_ms, err) : save_all(&b, wait_ms, err);
    if (rc == 0 && !a->dry_run) {
        ENSURE(b.groups);
        report_labelled(a, "Backup: ", "path", b.dir);
        report_counted(a, "Groups: ", "groups", b.groups->broker_count);
        report_counted(a, "Bytes:  ", "bytes", b.bytes);
    }
    free(b.groups);
    return rc;
}
