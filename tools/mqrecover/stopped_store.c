/* stopped_store.c - locks, inspects and changes the store of a stopped broker; see stopped_store.h. */
#include "tools/mqrecover/stopped_store.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/process/startup/recovery_notes.h"
#include "broker/process/startup/store_folder.h"
#include "broker/state/base/command.h"
#include "broker/state/base/compact.h"
#include "common/base/clock.h"
#include "common/protocol/message.h"
#include "dledger/core/epoch.h"
#include "dledger/core/members.h"
#include "dledger/store/segment.h"
#include "dledger/store/unsynced.h"
#include "tools/mqrecover/owner.h"

/* `hard` goes first, so that even a program that knows no note of ours never votes with a part of the log. */
static const char *const erased_names[] = {
    META_PATH, UNSYNCED_PATH, SEGMENT_DIR, DL_STORE_ASIDE,   "state",         "state.damaged", "incoming",
    "install", "replaced",    "snapshot",  ".backup-export", SUPERSEDED_FILE, DETACHED_FILE};
#define ERASED_NAMES (sizeof erased_names / sizeof erased_names[0])

/* ---- Inspecting, without a change ---- */

static int read_hard(struct stopped_store *t, struct err *err)
{
    struct disk *disk = &t->disk;
    int fd = disk->ops->open(disk, META_PATH, false);
    if (fd == -EACCES || fd == -EROFS)
        return err_set(err, ERR_NO_PERMISSION, "%s/" META_PATH ": %s", t->dir, strerror(-fd));
    if (fd < 0)
        return 0;
    bool too_new = false;
    for (uint64_t i = 0; i < 2; i++) {
        uint8_t block[META_BLOCK_BYTES];
        struct meta_slot slot;
        if (disk->ops->pread(disk, fd, block, sizeof block, i * sizeof block) != (int64_t)sizeof block)
            continue;
        int rc = meta_slot_decode(block, &slot);
        too_new = too_new || rc == ERR_VERSION;
        if (rc == 0 && (!t->has_hard || slot.sequence > t->hard.sequence)) {
            t->hard = slot;
            t->has_hard = true;
        }
    }
    disk->ops->close(disk, fd);
    if (too_new)
        return err_set(err, ERR_VERSION, "%s: another version of LedgerMQ wrote this store", t->dir);
    if (t->has_hard && (strcmp(t->hard.group, t->group) != 0 || t->hard.self != t->self))
        return err_set(err, ERR_FOREIGN,
                       "%s: is the store of n%u of group %s, but the settings are for n%u of %s", t->dir,
                       t->hard.self - 1, t->hard.group, t->self - 1, t->group);
    if (t->has_hard && t->hard.members.index > 0)
        t->members = t->hard.members;
    return 0;
}

struct newest_segment {
    bool found;
    dl_pos_t first_pos;
};

static void note_segment(void *arg, const char *name)
{
    struct newest_segment *newest = arg;
    dl_pos_t pos;
    if (segment_name_parse(name, ".seg", &pos) && (!newest->found || pos > newest->first_pos))
        *newest = (struct newest_segment){true, pos};
}

static void note_record(void *arg, const struct record_head *head, const uint8_t *record)
{
    struct stopped_store *t = arg;
    struct dl_members members;
    struct message message;
    if (head->kind == DL_KIND_MEMBERSHIP && head->index > t->hard.commit &&
        record_members(record, head, &members))
        t->members = members;
    if (command_has_only_messages(head->kind) &&
        compact_decode_either(record + DL_RECORD_HEAD, head->len - DL_RECORD_HEAD, &message) == 0)
        t->newest_message_ms = message.store_ms;
}

/* Opening the store would repair it, and fail on damage. So only the newest segment is read. */
static void read_log_end(struct stopped_store *t)
{
    struct disk *disk = &t->disk;
    struct newest_segment newest = {0};
    (void)disk->ops->list(disk, SEGMENT_DIR, note_segment, &newest);
    t->has_log = newest.found;
    char path[SEGMENT_PATH_MAX];
    segment_path(path, newest.first_pos);
    int fd = newest.found ? disk->ops->open(disk, path, false) : -ENOENT;
    if (fd < 0)
        return;
    uint8_t bytes[SEGMENT_HEAD_BYTES];
    struct segment_head head;
    struct err err;
    int64_t size = disk->ops->size(disk, fd);
    if (size >= (int64_t)sizeof bytes &&
        disk->ops->pread(disk, fd, bytes, sizeof bytes, 0) == (int64_t)sizeof bytes &&
        segment_head_decode(bytes, path, t->group, &head, NULL, &err) == 0) {
        struct segment_scan scan =
            segment_scan_of(disk, fd, t->group, &head, head.first_pos + ((uint64_t)size - sizeof bytes));
        scan.each = note_record;
        scan.arg = t;
        if (segment_scan(&scan, &err) == 0) {
            t->last_index = scan.index - 1;
            t->last_term = scan.term;
        }
    }
    disk->ops->close(disk, fd);
}

/* ---- Opening ---- */

static int find_owner(struct stopped_store *t, struct err *err)
{
    struct stat st;
    char *dir = t->nearest_dir;
    snprintf(dir, sizeof t->nearest_dir, "%s%s", t->dir[0] == '/' ? "" : "./", t->dir);
    t->exists = true;
    while (stat(dir, &st) != 0) {
        char *slash = strrchr(dir, '/');
        if (errno != ENOENT || !slash)
            return err_set(err, ERR_IO, "storePathRootDir: %s: %s", dir, strerror(errno));
        slash[slash == dir] = '\0';
        t->exists = false;
    }
    return owner_adopt(t->dir, &st, t->exists, err);
}

static int share_lock(struct disk *disk, const char *path)
{
    (void)path;
    int fd = fcntl(((struct stopped_store *)disk)->lock, F_DUPFD_CLOEXEC, 0);
    return fd >= 0 ? fd : -errno;
}

static int take_lock(struct stopped_store *t, struct err *err)
{
    t->lock = t->disk.ops->lock(&t->disk, DL_STORE_LOCK);
    if (t->lock == -EWOULDBLOCK)
        return err_set(err, ERR_LOCKED, "%s: another process uses this store: stop the broker first", t->dir);
    if (t->lock < 0)
        return err_set(err, ERR_IO, "%s/" DL_STORE_LOCK ": %s", t->dir, strerror(-t->lock));
    t->ops = *t->disk.ops;
    t->ops.lock = share_lock;
    t->disk.ops = &t->ops;
    return 0;
}

int stopped_store_open(struct stopped_store *t, bool will_change, struct err *err)
{
    t->lock = -1;
    t->dir = t->settings->store_dir;
    t->group = t->settings->group ? t->settings->group : t->settings->broker_name;
    t->members = t->first;
    if (strlen(t->group) > META_GROUP_MAX)
        return err_set(err, ERR_INVALID, "dLegerGroup: has more than %u bytes", META_GROUP_MAX);
    int rc = store_folder_check(t->dir, err);
    rc = rc != 0 ? rc : find_owner(t, err);
    if (rc != 0 || (!t->exists && !will_change))
        return rc;
    rc = disk_posix_init(&t->disk, t->dir);
    if (rc != 0)
        return err_set(err, ERR_IO, "storePathRootDir: %s: %s", t->dir, strerror(-rc));
    t->exists = true;
    char lock[FILES_PATH_MAX];
    path_join(lock, t->dir, DL_STORE_LOCK);
    rc = will_change || file_exists(lock) ? take_lock(t, err) : 0;
    rc = rc != 0 ? rc : read_hard(t, err);
    if (rc == 0)
        read_log_end(t);
    return rc;
}

void stopped_store_close(struct stopped_store *t)
{
    if (t->lock >= 0)
        t->disk.ops->close(&t->disk, t->lock);
}

uint32_t stopped_store_origin(const struct stopped_store *t)
{
    /* With trustEmptyStore a replica joins without knowing whether dLegerPeers is the group's first list. */
    bool knows_list = t->members.index > 0 || !t->settings->trust_empty_store;
    bool has_joined = t->has_hard && (t->hard.hard.joined || t->hard.hard.fenced);
    return has_joined && knows_list ? members_origin(&t->members) : 0;
}

/* ---- Erasing ---- */

/* The erased names, and after them the staging directory. */
static void doomed_path(const struct stopped_store *t, size_t i, char path[FILES_PATH_MAX])
{
    path_join(path, t->dir, i < ERASED_NAMES ? erased_names[i] : RECOVERY_STAGING_DIR);
}

uint64_t stopped_store_erasable_bytes(const struct stopped_store *t)
{
    uint64_t bytes = 0;
    owner_suspend();
    for (size_t i = 0; i <= ERASED_NAMES; i++) {
        char path[FILES_PATH_MAX];
        doomed_path(t, i, path);
        bytes += dir_freeable_bytes(path);
    }
    owner_resume();
    return bytes;
}

bool stopped_store_would_erase(const struct stopped_store *t, const char *path)
{
    owner_suspend();
    char *real = realpath(path, NULL);
    bool inside = false;
    for (size_t i = 0; real && !inside && i <= ERASED_NAMES; i++) {
        char doomed[FILES_PATH_MAX];
        doomed_path(t, i, doomed);
        char *dir = realpath(doomed, NULL);
        size_t len = dir ? strlen(dir) : 0;
        inside = dir && strncmp(real, dir, len) == 0 && (real[len] == '/' || real[len] == '\0');
        free(dir);
    }
    free(real);
    owner_resume();
    return inside;
}

static int remove_durably(const struct stopped_store *t, const char *name, struct err *err)
{
    char path[FILES_PATH_MAX];
    path_join(path, t->dir, name);
    owner_suspend();
    bool was_there = file_exists(path);
    int rc = dir_remove(path, err);
    owner_resume();
    return rc == 0 && was_there ? dir_sync(t->dir, err) : rc;
}

int stopped_store_erase(struct stopped_store *t, struct err *err)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < ERASED_NAMES; i++)
        rc = remove_durably(t, erased_names[i], err);
    return rc;
}

int stopped_store_drop_staging(struct stopped_store *t, struct err *err)
{
    return remove_durably(t, RECOVERY_STAGING_DIR, err);
}

int stopped_store_lift_fence(struct stopped_store *t, struct err *err)
{
    return remove_durably(t, SUPERSEDED_FILE, err);
}

/* ---- The hard state ---- */

int stopped_store_save_joined(struct stopped_store *t, const struct dl_place *place,
                              const struct dl_members *members, dl_term_t term, struct err *err)
{
    struct meta meta;
    int rc = meta_open(&meta, &t->disk, t->group, t->self, &t->first, true, err);
    if (rc != 0) {
        meta_close(&meta);
        return rc;
    }
    if (meta.slot.sequence == 0) /* The file is new, and has no note of where the log begins. */
        meta.slot.begin = UINT64_MAX;
    meta.slot.members = *members;
    struct dl_hard hard = {
        .term = dl_epoch_next_term(term, clock_wall_ms()), .vote = t->self, .joined = true, .restored = true};
    rc = meta_save(&meta, hard, place->index, place->end);
    rc = rc != 0 ? rc : meta_mirror(&meta);
    meta_close(&meta);
    return rc == 0 ? 0
                   : err_set(err, ERR_IO, "%s/" META_PATH ": cannot be written: %s", t->dir, strerror(-rc));
}
