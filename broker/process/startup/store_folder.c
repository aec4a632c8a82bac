/* store_folder.c - tells our store from other programs' files; see store_folder.h. */
#include "broker/process/startup/store_folder.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "broker/cluster/routing/roster_file.h"
#include "broker/pipeline/config/settings.h"
#include "broker/process/startup/recovery_notes.h"
#include "broker/protocols/monitor/mirror_texts.h"
#include "common/base/log.h"
#include "common/daemon.h"
#include "common/files/rocketmq_store.h"
#include "common/files/whole_file.h"
#include "dledger/snapshot/snapshot.h"
#include "dledger/store/meta.h"
#include "dledger/store/segment.h"
#include "dledger/store/store.h"
#include "dledger/store/unsynced.h"

#define NOTES_DIR    ".ledgermq" /* in the home folder */
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* A store has one of these even if it is damaged, is being repaired, or begins with a copied backup. */
static const char *const own_names[] = {META_PATH, "state/data.mdb", DL_STORE_ASIDE,
                                        "incoming/" SNAPSHOT_MANIFEST, "install/" SNAPSHOT_MANIFEST};

/* A broker or mqrecover replaces or deletes these, `incoming`, and the mirrors in config/. */
static const char *const reserved_names[] = {
    SEGMENT_DIR, "state",       "install",       "replaced",           "snapshot",      "admin.key",
    ROSTER_FILE, UNSYNCED_PATH, "last-backup",   RECOVERY_STAGING_DIR, "restored",      "recovery",
    NAME_FILE,   DETACHED_FILE, SUPERSEDED_FILE, "state.damaged",      "state.outdated"};

static bool has_entry(const char *dir, const char *name, bool (*counts)(const char *entry))
{
    char path[FILES_PATH_MAX];
    path_join(path, dir, name);
    DIR *listing = opendir(path);
    if (!listing)
        return false;
    bool found = false;
    for (const struct dirent *entry; !found && (entry = readdir(listing));)
        found = counts(entry->d_name);
    closedir(listing);
    return found;
}

static bool is_segment(const char *entry)
{
    dl_pos_t position;
    return segment_name_parse(entry, ".seg", &position);
}

static bool is_content(const char *entry)
{
    return strcmp(entry, ".") != 0 && strcmp(entry, "..") != 0 && strcmp(entry, "lost+found") != 0;
}

/* Returns -1 unless it is a regular file. */
static off_t file_size(const char *dir, const char *name)
{
    char path[FILES_PATH_MAX];
    struct stat st;
    path_join(path, dir, name);
    return stat(path, &st) == 0 && S_ISREG(st.st_mode) ? st.st_size : -1;
}

/* An empty folder may be a mount point, and an empty admin.key asks for the key. */
static bool has_content(const char *dir, const char *name)
{
    return file_size(dir, name) > 0 || has_entry(dir, name, is_content);
}

static bool has_own_store(const char *dir)
{
    for (size_t i = 0; i < COUNT(own_names); i++)
        if (has_content(dir, own_names[i]))
            return true;
    return has_entry(dir, SEGMENT_DIR, is_segment) || recovery_step_is_noted(dir);
}

static bool has_all_mirrors(const char *dir)
{
    for (size_t i = 0; i < MIRROR_FILES; i++) {
        char name[FILES_PATH_MAX];
        path_join(name, "config", mirror_files[i].name);
        if (!has_content(dir, name))
            return false;
    }
    return true;
}

/* A restore did not finish, or someone has deleted a store in part. Many programs have an empty file named lock, so it
 * counts only beside names that are unlikely to be another's. */
static bool has_remains(const char *dir)
{
    return file_size(dir, DL_STORE_LOCK) == 0 &&
           (has_content(dir, RECOVERY_STAGING_DIR) || has_content(dir, NAME_FILE) ||
            has_content(dir, ROSTER_FILE) || has_all_mirrors(dir));
}

static int refuse_content(const char *dir, const char *name, struct err *err)
{
    if (!has_content(dir, name))
        return 0;
    return err_set(
        err, ERR_FOREIGN,
        "storePathRootDir: has no LedgerMQ store, and a new one would replace or delete %.180s/%s. "
        "Name a new or empty folder",
        dir, name);
}

static int check_reserved_names(const char *dir, struct err *err)
{
    if (has_content(dir, "incoming"))
        return err_set(err, ERR_FOREIGN,
                       "storePathRootDir: %.160s/incoming: has no file " SNAPSHOT_MANIFEST
                       ", so it is not a complete backup: copy it again, or name a new or empty folder",
                       dir);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < COUNT(reserved_names); i++)
        rc = refuse_content(dir, reserved_names[i], err);
    for (size_t i = 0; rc == 0 && i < MIRROR_FILES; i++) {
        char name[FILES_PATH_MAX];
        path_join(name, "config", mirror_files[i].name);
        rc = refuse_content(dir, name, err);
    }
    return rc;
}

int store_folder_check(const char *dir, struct err *err)
{
    if (strlen(dir) > SETTINGS_DIR_MAX || has_own_store(dir)) /* settings_group refuses a long path. */
        return 0;
    const char *evidence = rocketmq_store_evidence(dir);
    if (evidence)
        return err_set(
            err, ERR_FOREIGN,
            "storePathRootDir: is RocketMQ's store (it has %s). Start a group in a new folder as "
            "docs/operate/migration.md shows, and then run: mqmigrate import --to BROKERS --store %s",
            evidence, dir);
    return has_remains(dir) ? 0 : check_reserved_names(dir, err);
}

static bool is_same_folder(const char *a, const char *b)
{
    struct stat first, second;
    return stat(a, &first) == 0 && stat(b, &second) == 0 && first.st_dev == second.st_dev &&
           first.st_ino == second.st_ino;
}

/* ---- a relative path ---- */

/* Returns false if this broker keeps no note of its folder. Its name, id and port tell it from others. */
static bool find_note(const struct settings *s, char dir[FILES_PATH_MAX], char path[FILES_PATH_MAX])
{
    const char *home = getenv("HOME");
    if (s->dev || s->store_dir[0] == '/' || !home || home[0] != '/' || strlen(home) > SETTINGS_DIR_MAX)
        return false;
    char name[NAME_MAX + 1];
    snprintf(name, sizeof name, "store-%.160s-%.32s-%lld", s->broker_name, s->self_id,
             (long long)s->listen_port);
    path_join(dir, home, NOTES_DIR);
    path_join(path, dir, name);
    return true;
}

int store_folder_check_same(const struct settings *s, struct err *err)
{
    char dir[FILES_PATH_MAX], path[FILES_PATH_MAX], last[SETTINGS_DIR_MAX + 1];
    struct buf *note;
    struct err ignored;
    if (!find_note(s, dir, path) || whole_file_read(path, SETTINGS_DIR_MAX, &note, &ignored) != 0)
        return 0;
    bool is_path = str_copy(buf_str(note), last, sizeof last) && last[0] == '/';
    buf_unref(note);
    if (!is_path || !has_own_store(last) || is_same_folder(last, s->store_dir))
        return 0;
    return err_set(
        err, ERR_INVALID,
        "storePathRootDir: is relative, and this broker's store is in another folder. Give an absolute "
        "path: for that store, %s",
        last);
}

void store_folder_remember(const struct settings *s)
{
    char dir[FILES_PATH_MAX], path[FILES_PATH_MAX];
    char *absolute = find_note(s, dir, path) ? realpath(s->store_dir, NULL) : NULL;
    if (!absolute)
        return;
    struct buf *note = buf_copy(absolute, strlen(absolute));
    struct err err;
    if (dir_make(dir, &err) != 0 || whole_file_replace(path, note, 0600, &err) != 0)
        LOG_WARN("a start from another folder would not notice this store", "file=%s cause=\"%s\"", path,
                 err.text);
    buf_unref(note);
    free(absolute);
}

void store_folder_warn_if_relative(const char *dir)
{
    const char *home = getenv("HOME");
    daemon_warn_if_relative("storePathRootDir", dir);
    if (dir[0] == '/' || !home || strlen(home) > SETTINGS_DIR_MAX)
        return;
    char usual[FILES_PATH_MAX];
    path_join(usual, home, "store");
    if (is_same_folder(usual, dir))
        return;
    if (has_own_store(usual))
        LOG_WARN("another LedgerMQ store is not used", "dir=%s cure=\"to use it, set storePathRootDir\"",
                 usual);
    else if (rocketmq_store_evidence(usual))
        LOG_WARN("RocketMQ's store is not used",
                 "dir=%s cure=\"to get its messages, run mqmigrate import\" see=docs/operate/migration.md",
                 usual);
}
