/*
 * restore.c - mqrecover restore: a backup replaces the replica's log and state, and the replica becomes a member of a
 * new group that begins with it.
 *
 *   1. The backup is copied into the staging directory, and checked in the same pass.
 *   2. A note keeps brokers from starting. The old log and state are deleted.
 *   3. The copy is moved into their place, and the hard state is written.
 *   4. The note is removed.
 *
 * If the disk cannot hold both logs, the backup is verified first, and step 2 comes before step 1. A run after an
 * interruption begins again with step 1.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/process/startup/recovery_notes.h"
#include "broker/storage/snapshot/install.h"
#include "common/base/clock.h"
#include "common/files/volume.h"
#include "common/runtime/progress.h"
#include "dledger/core/members.h"
#include "dledger/snapshot/reader.h"
#include "dledger/store/segment.h"
#include "tools/mqrecover/commands.h"
#include "tools/mqrecover/download.h"
#include "tools/mqrecover/owner.h"
#include "tools/mqrecover/report.h"
#include "tools/mqrecover/start_check.h"
#include "tools/mqrecover/survey.h"

#define SPARE_SEGMENTS 2u /* A broker needs room for them beside its log. */

struct restore {
    struct stopped_store *target;
    const struct command_options *options;
    struct snapshot_reader *reader; /* It is NULL for an archive, ... */
    struct download *download;      /* ... and this for a backup. */
    const struct snapshot *backup;
    struct dl_members members; /* of the new group */
    bool erases_first, is_state_checked;
};

static uint64_t mib(uint64_t bytes)
{
    return (bytes + (1u << 20) - 1) >> 20;
}

/* ---- Checks ---- */

static int check_backup(const struct restore *r, struct err *err)
{
    const struct snapshot *backup = r->backup;
    const char *input = r->download ? r->options->from : r->options->input;
    if (strcmp(backup->group, r->target->group) != 0)
        return err_set(err, ERR_FOREIGN, "%s: is a backup of group %s, not of %s", input, backup->group,
                       r->target->group);
    if (r->download && !settings_archives(r->target->settings))
        return err_set(err, ERR_INVALID, "set archiveUrl=%s for the broker too: it reads old messages there",
                       input);
    if (!r->download && settings_archives(r->target->settings) && !r->options->force &&
        backup->made_ms + (uint64_t)r->target->settings->archive.restore_window_ms < clock_wall_ms())
        return err_set(
            err, ERR_INVALID,
            "%s: is older than archiveRestoreWindowMs, so the archive may lack objects that it names. "
            "Restore with --from, or add --force",
            input);
    if (!r->download && stopped_store_would_erase(r->target, input))
        return err_set(err, ERR_INVALID,
                       "%s: lies in a part of the store that is replaced: move it elsewhere", input);
    printf("The backup has %" PRIu64 " MiB, and ends with entry %" PRIu64 " of term %" PRIu64 ".\n",
           mib(snapshot_bytes(backup)), backup->place.index, backup->place.term);
    report_time("It was made at", backup->made_ms);
    report_time("Its newest message was stored at", backup->newest_message_ms);
    return 0;
}

static bool same_replicas(const struct dl_members *a, const struct dl_members *b, bool with_addresses)
{
    bool same = a->count == b->count;
    for (uint32_t i = 0; same && i < a->count; i++)
        same =
            a->id[i] == b->id[i] && (!with_addresses || members_same_address(&a->address[i], &b->address[i]));
    return same;
}

/* All replicas must begin with the same list. After a change of members their dLegerPeers differ. */
static int check_first_list(const struct restore *r, struct err *err)
{
    const struct stopped_store *t = r->target;
    const struct dl_members *saved = &r->backup->members, *other = NULL;
    if (t->first.address[0].port == 0)
        return 0;
    if (!same_replicas(&t->members, &t->first, true))
        other = &t->members;
    else if (t->members.index == 0 && saved->index > 0 && !same_replicas(saved, &t->first, false))
        other = saved;
    if (other) {
        printf("The %s has another list than dLegerPeers: ", other == saved ? "backup" : "store");
        report_members(other);
        puts("");
    }
    if (other || (t->first.count == 1 && t->settings->join))
        return err_set(
            err, ERR_INVALID,
            "the group's members have changed, so dLegerPeers may not name them. Give all replicas "
            "of the restored group with --peers, the same on each machine");
    return 0;
}

static int choose_members(struct restore *r, struct err *err)
{
    const struct dl_members *peers = r->options->peers;
    int rc = peers ? 0 : check_first_list(r, err);
    if (rc != 0)
        return rc;
    r->members = peers ? *peers : r->target->first;
    if (peers || r->members.count > 1 || r->backup->members.index > 0)
        install_restored_members(&r->members, r->backup);
    if (r->members.address[0].port != 0) {
        printf("The restored group will be ");
        report_members(&r->members);
        puts("");
        report_promoted_standbys(&r->members, &r->target->members, &r->backup->members, r->target->self);
    }
    return 0;
}

static int check_others(const struct restore *r, struct err *err)
{
    struct survey survey;
    int rc = survey_run(r->target, &r->members, r->options->wait_ms, false, &survey, err);
    if (rc != 0)
        return rc;
    const struct dl_place *end = &r->backup->place;
    dl_peer_t running = survey.leader != DL_NOBODY ? survey.leader : survey.removed_by;
    for (const struct survey_answer *a = survey.answers; a < survey.answers + survey.count; a++)
        if (a->log.last_index > 0 && (a->log.last_index != end->index || a->log.last_term != end->term))
            running = a->peer;
    if (running == DL_NOBODY)
        return 0;
    return err_set(err, ERR_BUSY,
                   "n%u is running: stop all replicas before a restore. If it belongs to the restored group "
                   "already, run `mqrecover rejoin` here instead",
                   running - 1);
}

/* Retention spares restored messages unless the log itself is too large (broker/storage/retention/retention.h). */
static int check_retention(const struct restore *r, uint64_t other_bytes, uint64_t needed, uint64_t capacity,
                           struct err *err)
{
    const struct settings *s = r->target->settings;
    uint64_t bytes = snapshot_bytes(r->backup), percent = (other_bytes + needed) * 100 / capacity;
    bool too_full = percent >= (uint64_t)s->disk_force_percent;
    bool too_long = s->log_max_bytes > 0 && bytes > (uint64_t)s->log_max_bytes + (needed - bytes);
    if (too_full)
        printf("The disk will be %" PRIu64 " %% full. Make room soon, or the group will refuse messages.\n",
               percent);
    if (settings_archives(s))
        report_grace();
    if (r->download) /* What retention deletes is in the archive. */
        return 0;
    if (!too_long && !(too_full && s->clean_forcibly && other_bytes <= bytes / 2)) {
        printf("However old they are, the restored messages are kept for fileReservedTime (here %" PRId64
               " h) from now, while a replica leads on which they were restored.\n",
               s->reserved_hours);
        return 0;
    }
    const char *limit = too_long ? "logMaxBytes" : "diskSpaceCleanForciblyRatio";
    const char *spared = s->retain_unread ? " that no group is owed" : "";
    if (!r->options->force)
        return err_set(err, ERR_NO_SPACE,
                       "the restored log would exceed %s, so the broker would delete its oldest messages%s. "
                       "Raise that limit or the room on the disk, or accept the loss with --force",
                       limit, spared);
    printf("Will be lost: the oldest restored messages%s, because the log exceeds %s.\n", spared, limit);
    return 0;
}

static bool can_read_twice(const char *input)
{
    struct stat st;
    if (!input)
        return false;
    owner_suspend();
    bool can =
        strcmp(input, "-") != 0 && stat(input, &st) == 0 && (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode));
    owner_resume();
    return can;
}

static int check_room(struct restore *r, struct err *err)
{
    const struct stopped_store *t = r->target;
    uint64_t used, available;
    if (!volume_space(t->nearest_dir, &used, &available))
        return err_set(err, ERR_IO, "%s: %s", t->nearest_dir, strerror(errno));
    uint64_t freed = stopped_store_erasable_bytes(t);
    uint64_t needed = snapshot_bytes(r->backup) + SPARE_SEGMENTS * (uint64_t)t->settings->segment_bytes;
    if (needed > available + freed)
        return err_set(err, ERR_NO_SPACE,
                       "%s: the restore needs %" PRIu64 " MiB, but the disk has only %" PRIu64
                       " MiB, the room of the old log included",
                       t->dir, mib(needed), (available + freed) >> 20);
    r->erases_first = needed > available;
    if (r->erases_first && t->has_log && !can_read_twice(r->options->input) && !r->options->delete_first)
        return err_set(
            err, ERR_NO_SPACE, "the disk cannot hold the old log and the backup together, and %s",
            r->download
                ? "an archive is not verified in advance. Run mqadmin verifyBackup, and add --delete-first"
                : "a stream cannot be verified in advance. Give the backup as a file, or add --delete-first");
    if (r->erases_first)
        puts("The disk cannot hold both logs, so the old one is deleted before the backup is copied.");
    return check_retention(r, used > freed ? used - freed : 0, needed, used + available, err);
}

static void report_loss(const struct restore *r)
{
    const struct stopped_store *t = r->target;
    dl_index_t end = r->backup->place.index;
    printf("Will be lost: all that the group stored after entry %" PRIu64, end);
    if (t->last_index > end)
        printf(", which is %" PRIu64 " entries in this replica's log, where one may hold many messages",
               t->last_index - end);
    puts(". Topics, consumer offsets, users and rules go back to the backup, too.");
    puts("A namesrvAddr that updateBrokerConfig has set is dropped, and the replica's own counts.");
    if (t->has_log)
        puts("This replica's log and state are deleted.");
}

/* ---- Steps ---- */

/* With a reader of its own, because a reader makes one pass. The state is copied to `dir`, unless that is NULL. */
static int verify(const struct restore *r, const char *dir, struct err *err)
{
    struct snapshot_reader *reader = NULL;
    struct progress progress = progress_of("verifying");
    owner_suspend();
    int rc = snapshot_reader_open(r->options->input, &reader, err);
    if (rc == 0)
        rc = dir ? snapshot_reader_extract_state(reader, dir, progress_show, &progress, err)
                 : snapshot_reader_verify(reader, progress_show, &progress, err);
    progress_end(&progress);
    snapshot_reader_close(reader);
    owner_resume();
    return rc;
}

/* A copy that is refused goes, so that the broker can still start on its old store. */
static int check_copy(const struct restore *r, const char *staging, struct err *err)
{
    struct err why;
    int rc = start_check_state(r->target, staging, err);
    if (rc != 0 && dir_remove(staging, &why) != 0)
        return err_set(err, rc, "%s; %s", err->text, why.text);
    return rc;
}

/* The backup's state is much smaller than its log, so it mostly fits beside the old store. */
static int check_in_advance(struct restore *r, const char *staging, struct err *err)
{
    int rc = stopped_store_drop_staging(r->target, err);
    rc = rc != 0 ? rc : verify(r, staging, err);
    owner_suspend();
    rc = rc != 0 ? rc : check_copy(r, staging, err);
    owner_resume();
    r->is_state_checked = rc == 0;
    if (rc != ERR_NO_SPACE)
        return rc;
    if (settings_archives(r->target->settings) && !r->options->delete_first)
        return err_set(
            err, rc, "the archive's keys cannot be checked in advance: %s. Make room, or add --delete-first",
            err->text);
    return verify(r, NULL, err);
}

static int copy(const struct restore *r, const char *staging, struct err *err)
{
    struct progress progress = progress_of("restoring");
    owner_suspend();
    int rc = r->download ? download_run(r->download, staging, progress_show, &progress, err)
                         : snapshot_reader_extract(r->reader, staging, progress_show, &progress, err);
    progress_end(&progress);
    rc = rc != 0 || r->is_state_checked ? rc : check_copy(r, staging, err);
    rc = rc != 0 ? rc : owner_give(staging, err);
    owner_resume();
    return rc;
}

static int erase(const struct restore *r, struct err *err)
{
    int rc = recovery_step_write(r->target->dir, RECOVERY_RESTORING, err);
    return rc != 0 ? rc : stopped_store_erase(r->target, err);
}

static int move_into_place(const struct restore *r, const char *staging, struct err *err)
{
    static const char *const names[] = {SEGMENT_DIR, "state"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        char from[FILES_PATH_MAX], to[FILES_PATH_MAX];
        path_join(from, staging, names[i]);
        path_join(to, r->target->dir, names[i]);
        if (rename(from, to) != 0)
            return err_set(err, ERR_IO, "%s: cannot be renamed to %s: %s", from, to, strerror(errno));
    }
    int rc = dir_sync(staging, err);
    return rc != 0 ? rc : dir_sync(r->target->dir, err);
}

static int carry_out(struct restore *r, struct err *err)
{
    struct stopped_store *t = r->target;
    const struct dl_place *end = &r->backup->place;
    char staging[FILES_PATH_MAX];
    path_join(staging, t->dir, RECOVERY_STAGING_DIR);
    /* Without a log there is nothing to keep. The early note stops replicas whose restore has failed from beginning
     * an empty group. */
    bool early = r->erases_first || !t->has_log;
    int rc = early && t->has_log && can_read_twice(r->options->input) ? check_in_advance(r, staging, err) : 0;
    rc = rc != 0 || !early ? rc : erase(r, err);
    rc = rc != 0 ? rc : stopped_store_drop_staging(t, err);
    rc = rc != 0 ? rc : copy(r, staging, err);
    if (rc == 0 && r->backup->members.index > 0 &&
        r->members.index == 0) /* The replay has changed the members. */
        rc = choose_members(r, err);
    rc = rc != 0 || early ? rc : erase(r, err);
    rc = rc != 0 ? rc : move_into_place(r, staging, err);
    dl_term_t term = t->hard.hard.term > end->term ? t->hard.hard.term : end->term;
    rc = rc != 0 ? rc : stopped_store_save_joined(t, end, &r->members, term, err);
    rc = rc != 0 ? rc : restored_note_write(t->dir, end->end, err);
    rc = rc != 0 ? rc : stopped_store_drop_staging(t, err);
    rc = rc != 0 ? rc : recovery_step_write(t->dir, RECOVERY_NONE, err);
    if (rc == 0)
        puts(r->members.count > 1
                 ? "Done. Restore the same backup on the other replicas, and then start all brokers."
                 : "Done. Start the broker.");
    return rc;
}

int command_restore(struct stopped_store *t, const struct command_options *options, struct err *err)
{
    struct restore r = {.target = t, .options = options};
    report_store(t);
    owner_suspend();
    int rc = options->from ? download_open(t, options, &r.download, err)
                           : snapshot_reader_open(options->input, &r.reader, err);
    rc = rc != 0 ? rc : start_check_settings(t, r.download ? download_lineage(r.download) : NULL, err);
    owner_resume();
    if (rc == 0) {
        r.backup = r.download ? download_backup(r.download) : snapshot_reader_manifest(r.reader);
        rc = check_backup(&r, err);
    }
    rc = rc != 0 ? rc : choose_members(&r, err);
    rc = rc != 0 ? rc : check_room(&r, err);
    rc = rc != 0 ? rc : check_others(&r, err);
    if (rc == 0) {
        report_loss(&r);
        rc = options->confirmed ? carry_out(&r, err) : r.download ? 0 : verify(&r, NULL, err);
    }
    snapshot_reader_close(r.reader);
    download_close(r.download);
    return rc;
}
