/* install.c - see install.h. */
#include "broker/storage/snapshot/install.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/log.h"
#include "dledger/core/members.h"

#define INCOMING  "incoming"
#define INSTALL   "install"
#define REPLACED  "replaced"
#define OTHER_LOG "the snapshot in " INSTALL " is of another log: remove that directory, or all but that one"

bool (*install_step)(void);

static bool has(const char *root, const char *name)
{
    char path[FILES_PATH_MAX];
    path_join(path, root, name);
    return file_exists(path);
}

static int sync_moves(const char *root, struct err *err)
{
    char install[FILES_PATH_MAX];
    path_join(install, root, INSTALL);
    int rc = file_exists(install) ? dir_sync(install, err) : 0;
    return rc == 0 ? dir_sync(root, err) : rc;
}

/* Durable when it returns 0: both names are in `root`, or one is in its directory `install`. */
static int move(const char *root, const char *from, const char *to, struct err *err)
{
    char from_path[FILES_PATH_MAX], to_path[FILES_PATH_MAX];
    path_join(from_path, root, from);
    path_join(to_path, root, to);
    if (install_step && !install_step())
        return err_set(err, ERR_CLOSED, "stopped by a test");
    if (rename(from_path, to_path) != 0)
        return err_set(err, ERR_IO, "%s: rename to %s: %s", from_path, to, strerror(errno));
    return sync_moves(root, err);
}

static int drop(const char *root, const char *name, struct err *err)
{
    char path[FILES_PATH_MAX];
    path_join(path, root, name);
    return dir_remove(path, err);
}

/* Nobody else may use the directory while we do, and the store is closed: a broker that is started a second time would
 * go on with our renames, and write an old vote over a newer one. To be closed before the store is opened. */
static int take_lock(const struct dl_store_opts *opts, int *lock, struct err *err)
{
    *lock = opts->disk->ops->lock(opts->disk, DL_STORE_LOCK);
    if (*lock >= 0)
        return 0;
    if (*lock == -EWOULDBLOCK)
        return err_set(err, ERR_LOCKED, "%s: another process uses this directory", opts->disk->root);
    return err_set(err, *lock == -EACCES || *lock == -EPERM || *lock == -EROFS ? ERR_NO_PERMISSION : ERR_IO,
                   "%s/" DL_STORE_LOCK ": lock: %s", opts->disk->root, strerror(-*lock));
}

/* ---- incoming -> install ---- */

int install_accept(const char *store_dir, struct err *err)
{
    return move(store_dir, INCOMING, INSTALL, err);
}

/* `cp -l` gives files second names instead of copying them. We are going to write to this one. */
static int check_is_own(const char *dir, struct err *err)
{
    char path[FILES_PATH_MAX];
    struct stat st;
    path_join(path, dir, "state/data.mdb");
    if (stat(path, &st) == 0 && st.st_nlink == 1)
        return 0;
    return err_set(err, ERR_INVALID, "%s: is missing, or only another name for the backup's: copy the files",
                   path);
}

static int load(const struct dl_store_opts *opts, const char *name, struct snapshot *s, struct err *err)
{
    char dir[FILES_PATH_MAX];
    path_join(dir, opts->disk->root, name);
    int rc = snapshot_load(dir, s, err);
    if (rc == 0 && strcmp(s->group, opts->group) != 0) {
        rc =
            err_set(err, ERR_FOREIGN, "%s: is a snapshot of group %s, not of %s", dir, s->group, opts->group);
        snapshot_release(s);
    }
    return rc;
}

static int check_incoming(const struct dl_store_opts *opts, struct err *err)
{
    char dir[FILES_PATH_MAX];
    struct snapshot s;
    struct pace pace = {0};
    path_join(dir, opts->disk->root, INCOMING);
    int rc = load(opts, INCOMING, &s, err);
    if (rc != 0)
        return rc;
    LOG_INFO("checking the snapshot that is to be started with", "dir=%s entry=%" PRIu64 " bytes=%" PRIu64,
             dir, s.place.index, snapshot_bytes(&s));
    rc = check_is_own(dir, err);
    if (rc == 0)
        rc = snapshot_check(&s, dir, &pace, err);
    snapshot_release(&s);
    return rc == 0 ? install_accept(opts->disk->root, err) : rc;
}

/* ---- install -> the store ---- */

static int take_place(const char *root, const char *name, const char *new_name, const char *old_name,
                      struct err *err)
{
    int rc = 0;
    if (!has(root, new_name))
        return 0; /* done */
    if (has(root, name))
        rc = move(root, name, old_name, err);
    return rc == 0 ? move(root, new_name, name, err) : rc;
}

/* Also goes on with what a crash interrupted. */
static int replace(const struct dl_store_opts *opts, const struct snapshot *s, struct err *err)
{
    const char *root = opts->disk->root;
    int rc = take_place(root, "log", INSTALL "/log", INSTALL "/old-log", err);
    if (rc == 0)
        rc = take_place(root, "state", INSTALL "/state", INSTALL "/old-state", err);
    if (rc == 0)
        rc = dl_store_replaced(opts, &s->place, &s->members, err);
    if (rc == 0)
        rc = move(root, INSTALL, REPLACED, err);
    if (rc != 0)
        return rc;
    LOG_INFO("log and state were replaced by a snapshot", "dir=%s entry=%" PRIu64 " term=%" PRIu64, root,
             s->place.index, s->place.term);
    return drop(root, REPLACED, err);
}

/* Does this log know all that the snapshot knows? */
static int knows(struct dl_store *store, const struct dl_place *place, bool *yes, struct err *err)
{
    struct dl_store_view log;
    struct dl_place ours;
    dl_store_view(store, &log);
    *yes = place->index + 1 < log.begin;
    if (*yes || place->index > log.last)
        return 0;
    int rc = dl_store_place(store, place->index, &ours, err);
    *yes = rc == 0 && dl_place_equal(place, &ours);
    if (rc == 0 && !*yes && place->index <= log.committed)
        rc = err_set(err, ERR_FOREIGN, OTHER_LOG);
    return rc;
}

/* Two logs of one group have the same committed entries. The snapshot may be of another one, with the same name, and
 * longer than ours: then what this replica has acknowledged would go. What the snapshot has forgotten says nothing. */
static int check_history(const struct dl_store_opts *opts, struct dl_store *store, const struct snapshot *s,
                         struct err *err)
{
    struct dl_store_view log;
    struct dl_place ours, theirs;
    struct disk disk;
    char dir[FILES_PATH_MAX];
    dl_store_view(store, &log);
    if (log.committed == 0 || log.committed > s->place.index)
        return 0;
    path_join(dir, opts->disk->root, INSTALL);
    int rc = disk_posix_init(&disk, dir);
    if (rc != 0)
        return err_set(err, ERR_IO, "%s: %s", dir, strerror(-rc));
    rc = ERR_NOT_FOUND;
    for (uint32_t i = s->count; i-- > 0 && rc == ERR_NOT_FOUND;) {
        const char *end = strrchr(s->files[i].path, '.');
        if (end && strcmp(end, ".seg") == 0)
            rc = dl_segment_place(&disk, s->files[i].path, opts->group, log.committed, &theirs, err);
    }
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    rc = dl_store_place(store, log.committed, &ours, err);
    return rc != 0 || dl_place_equal(&ours, &theirs) ? rc : err_set(err, ERR_FOREIGN, OTHER_LOG);
}

/* The store is open and has its own log. */
static int consider(const struct dl_store_opts *opts, struct dl_store **store, const struct snapshot *s,
                    struct err *err)
{
    bool useless;
    int lock, rc = knows(*store, &s->place, &useless, err);
    if (rc == 0 && useless) {
        LOG_WARN("a snapshot is not needed: the log goes further", "dir=%s entry=%" PRIu64, opts->disk->root,
                 s->place.index);
        rc = move(opts->disk->root, INSTALL, REPLACED, err);
        return rc == 0 ? drop(opts->disk->root, REPLACED, err) : rc;
    }
    rc = rc != 0 ? rc : check_history(opts, *store, s, err);
    if (rc != 0)
        return rc;
    dl_store_close(*store);
    *store = NULL;
    rc = take_lock(opts, &lock, err);
    if (rc != 0)
        return rc;
    if (has(opts->disk->root, INSTALL)) /* else another process was quicker, and has ended */
        rc = replace(opts, s, err);
    opts->disk->ops->close(opts->disk, lock);
    return rc == 0 ? dl_store_open(opts, store, err) : rc;
}

/* The lists in the backup's log are those of the old group. Ours holds from the backup's end on, and has an origin of
 * its own: should the old group still run, the two refuse each other. */
void install_restored_members(struct dl_members *own, const struct snapshot *backup)
{
    own->origin = (members_origin(own) ^ backup->place.crc) | 1;
    own->index = backup->place.index;
    own->promotion = backup->members.promotion; /* Along a log, promotions never go back. */
}

static bool has_begun(const char *root)
{
    return has(root, INSTALL "/old-log") || !has(root, INSTALL "/log");
}

/* What can be done before the log is looked at. *waits: there is a snapshot, *s, to be compared with it. */
static int prepare(const struct dl_store_opts *opts, bool founds, struct snapshot *s, bool *waits,
                   struct err *err)
{
    const char *root = opts->disk->root;
    /* A process that was killed may not have synced that name. After a power cut it would be `install` again, without
     * the files that we remove now. */
    int rc = has(root, REPLACED) ? dir_sync(root, err) : 0;
    rc = rc != 0 ? rc : drop(root, REPLACED, err);
    *waits = false;
    if (rc == 0 && !has(root, INSTALL) && has(root, INCOMING "/" SNAPSHOT_MANIFEST))
        rc = check_incoming(opts, err);
    if (rc != 0 || !has(root, INSTALL))
        return rc;
    rc = load(opts, INSTALL, s, err);
    if (rc != 0)
        return rc;
    if (founds && s->members.index > 0 && !has(root, INSTALL "/" SNAPSHOT_FETCHED)) {
        struct dl_members own = opts->members;
        install_restored_members(&own, s);
        s->members = own;
    }
    *waits = !has_begun(root);
    if (*waits)
        return 0;
    /* A process that was killed may not have synced its last rename. A power cut could undo that one and keep our next:
     * the new state would be in `replaced`, and be removed with it. */
    rc = sync_moves(root, err);
    rc = rc != 0 ? rc : replace(opts, s, err);
    snapshot_release(s);
    return rc;
}

/* Counts the names other than those of a snapshot's directories. */
static void count_file(void *arg, const char *name)
{
    uint32_t *files = arg;
    *files += name[0] != '.' && strcmp(name, "log") != 0 && strcmp(name, "state") != 0;
}

/* An `incoming` without a manifest is an interrupted copy, or one in the wrong place. A replica with an empty log must
 * not go on, or it would begin an empty group. But a crash can leave such a directory of a fetch, too: at a replica
 * that has heard a leader, or with nothing in it. */
static int check_unfinished_copy(const struct dl_store_opts *opts, struct dl_store *store, bool founds,
                                 struct err *err)
{
    const char *root = opts->disk->root;
    if (!has(root, INCOMING) || has(root, INCOMING "/" SNAPSHOT_MANIFEST) ||
        has(root, INCOMING "/" SNAPSHOT_FETCHED))
        return 0;
    struct dl_core_start log;
    uint32_t files = 0;
    dl_store_start(store, &log);
    (void)opts->disk->ops->list(opts->disk, INCOMING, count_file, &files);
    (void)opts->disk->ops->list(opts->disk, INCOMING "/log", count_file, &files);
    if (log.end_index == 0 && (founds || (log.hard.term == 0 && files > 0)))
        return err_set(err, ERR_INVALID,
                       "%s/" INCOMING ": has no file " SNAPSHOT_MANIFEST
                       ", so it is not a complete backup: copy "
                       "it again, or remove the directory",
                       root);
    if (files > 0)
        LOG_WARN("an incomplete snapshot is ignored: it has no manifest", "dir=%s/" INCOMING, root);
    return 0;
}

int install_backup_end(const struct dl_store_opts *opts, dl_pos_t *end, struct err *err)
{
    struct snapshot s;
    int rc = load(opts, has(opts->disk->root, INSTALL) ? INSTALL : INCOMING, &s, err);
    if (rc != 0)
        return rc;
    *end = s.place.end;
    snapshot_release(&s);
    return 0;
}

int install_open_store(const struct dl_store_opts *opts, bool founds, struct dl_store **out, struct err *err)
{
    struct snapshot s;
    bool waits;
    int lock, rc = take_lock(opts, &lock, err);
    if (rc != 0)
        return rc;
    rc = prepare(opts, founds, &s, &waits, err);
    opts->disk->ops->close(opts->disk, lock);
    if (rc != 0)
        return rc;
    rc = dl_store_open(opts, out, err);
    if (rc == 0) {
        rc = waits ? consider(opts, out, &s, err) : check_unfinished_copy(opts, *out, founds, err);
        if (rc != 0 && *out) {
            dl_store_close(*out);
            *out = NULL;
        }
    }
    if (waits)
        snapshot_release(&s);
    return rc;
}

/* ---- a snapshot that cannot be used ---- */

enum install_source install_source(const char *root)
{
    if (has(root, INSTALL "/" SNAPSHOT_FETCHED))
        return has_begun(root) ? INSTALL_BEGUN : INSTALL_FETCHED;
    if (has(root, INSTALL))
        return INSTALL_BACKUP;
    if (!has(root, INCOMING "/" SNAPSHOT_MANIFEST))
        return INSTALL_NONE;
    return has(root, INCOMING "/" SNAPSHOT_FETCHED) ? INSTALL_FETCHED : INSTALL_BACKUP;
}

/* One rename, so that no half of it is left; the next start removes the files. */
int install_abandon(const struct dl_store_opts *opts, struct err *err)
{
    const char *root = opts->disk->root;
    int lock, rc = take_lock(opts, &lock, err);
    if (rc != 0)
        return rc;
    if (install_source(root) != INSTALL_NONE)
        rc = move(root, has(root, INSTALL) ? INSTALL : INCOMING, REPLACED, err);
    opts->disk->ops->close(opts->disk, lock);
    return rc;
}
