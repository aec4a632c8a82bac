/*
 * force_quorum.c - mqrecover force-quorum: the group goes on with this replica's log, after a majority was lost.
 *
 * The replica becomes the only voter, and the others become learners, which the leader promotes when they have
 * rejoined. The list gets a new origin, so a replica that returns with its old store is refused
 * (docs/internals/design/recovery.md). One write of the hard state does all of it.
 */
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "broker/process/startup/recovery_notes.h"
#include "broker/state/state.h"
#include "common/base/clock.h"
#include "common/base/rng.h"
#include "dledger/core/members.h"
#include "dledger/store/unsynced.h"
#include "tools/mqrecover/commands.h"
#include "tools/mqrecover/opened_log.h"
#include "tools/mqrecover/replay.h"
#include "tools/mqrecover/report.h"
#include "tools/mqrecover/survey.h"

static bool store_has(const struct stopped_store *t, const char *name)
{
    char path[FILES_PATH_MAX];
    path_join(path, t->dir, name);
    return file_exists(path);
}

static int check_members(const struct stopped_store *t, const struct dl_members *members, struct err *err)
{
    if (members_slot(members, t->self) == MEMBERS_NO_SLOT)
        return err_set(err, ERR_INVALID,
                       "n%u is not in the newest list of its log: name all replicas with --peers",
                       t->self - 1);
    if (members->count == 1 && t->members.count == 1)
        return err_set(err, ERR_INVALID,
                       "n%u is the only replica in its list, so it needs no quorum. If it has others, name "
                       "all with --peers",
                       t->self - 1);
    return 0;
}

static int check_store(const struct stopped_store *t, struct err *err)
{
    enum recovery_step step;
    int rc = recovery_step_check(t->dir, &step, err);
    if (rc != 0)
        return rc;
    if (store_has(t, "install"))
        return err_set(err, ERR_BUSY, "%s: a snapshot is being installed: start and stop the broker once",
                       t->dir);
    if (t->last_index == 0 || !t->has_hard)
        return err_set(err, ERR_INVALID,
                       "this replica has no usable log to go on with. Run force-quorum on the replica with "
                       "the best log, or restore a backup if none is left");
    return 0;
}

/* With the file `unsynced`, the next start may find that a power cut has cost this replica its vote. */
static bool has_majority(const struct stopped_store *t, const struct survey *survey)
{
    bool votes[DL_PEERS_MAX] = {false};
    for (uint32_t i = 0; i < t->members.count; i++) {
        const struct survey_answer *answer = survey_find(survey, t->members.id[i]);
        votes[i] = t->members.id[i] == t->self
                       ? t->hard.hard.joined && t->hard.hard.doubt.term == 0 && !store_has(t, UNSYNCED_PATH)
                       : answer && answer->log.joined;
    }
    return survey->count > 0 && members_majority(&t->members, votes);
}

static int check_others(const struct stopped_store *t, const struct survey *survey, struct err *err)
{
    if (survey->leader != DL_NOBODY || survey->removed_by != DL_NOBODY)
        return err_set(err, ERR_BUSY, "the group is alive at n%u, and must not be split in two",
                       (survey->leader != DL_NOBODY ? survey->leader : survey->removed_by) - 1);
    for (const struct survey_answer *a = survey->answers; a < survey->answers + survey->count; a++)
        if (a->is_foreign)
            return err_set(err, ERR_BUSY,
                           "a restore or a forced quorum separates n%u from this replica, so one of them has "
                           "an outdated "
                           "store. Stop that one, and run force-quorum on the other",
                           a->peer - 1);
    for (const struct survey_answer *a = survey->answers; a < survey->answers + survey->count; a++)
        if (a->log.last_term != t->last_term ? a->log.last_term > t->last_term
                                             : a->log.last_index > t->last_index)
            return err_set(err, ERR_BUSY, "n%u has a better log: run force-quorum there", a->peer - 1);
    if (has_majority(t, survey))
        return err_set(err, ERR_BUSY,
                       "this replica and those that answer are a majority: just start the broker");
    return 0;
}

/* A full follower deletes what its leader has deleted (broker/storage/retention/forget.h). Until it has the entries of
 * that deletion, it lacks the messages that they carry. The checkpoint alone cannot tell, because it may be older. */
static int check_beginning(const struct stopped_store *t, struct dl_store *store, bool force, struct err *err)
{
    struct dl_store_view log;
    dl_store_view(store, &log);
    if (log.begin <= 1)
        return 0;
    struct replay replay;
    int rc = replay_open(&replay, t->dir, t->group, t->self, err);
    rc = rc != 0 ? rc : replay_local_log(&replay, store, err);
    dl_pos_t needed_from = rc == 0 ? state_log_begin(replay.state) : 0;
    replay_close(&replay);
    if (rc != 0)
        return err_set(err, rc, "this replica's state cannot be used: %s", err->text);
    if (needed_from >= log.begin_pos)
        return 0;
    if (!force)
        return err_set(err, ERR_INVALID,
                       "this replica lacks older messages that may be unread: it needs its log from position "
                       "%" PRIu64 ", but has it from %" PRIu64 ", as after a full disk. Use another replica, "
                       "a backup or the archive, or give them up with --force",
                       needed_from, log.begin_pos);
    printf("Will also be lost: unread messages, timers and undecided transactions from position %" PRIu64
           " to %" PRIu64 " of the log.\n",
           needed_from, log.begin_pos);
    return 0;
}

static int recover_log(struct stopped_store *t, bool force, struct dl_place *end, struct dl_members *members,
                       struct err *err)
{
    struct opened_log log;
    int rc = opened_log_open(&log, t, err);
    rc = rc != 0 ? rc : check_beginning(t, log.store, force, err);
    if (rc == 0) {
        struct dl_store_view view;
        dl_store_view(log.store, &view);
        *members = *dl_store_members(log.store);
        rc = dl_store_place(log.store, view.last, end, err);
    }
    opened_log_close(&log);
    return rc;
}

static int take_over(struct stopped_store *t, const struct command_options *options,
                     const struct survey *survey, struct err *err)
{
    struct dl_place end;
    struct dl_members old;
    int rc = recover_log(t, options->force, &end, &old, err);
    if (rc != 0)
        return rc;
    struct dl_members list = options->peers ? *options->peers : old;
    rc = check_members(t, &list, err);
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; i < list.count; i++) {
        list.voter[i] = list.id[i] == t->self;
        list.standby[i] = list.standby[i] && !list.voter[i];
    }
    list.promotion = old.promotion;
    list.index = end.index;
    list.leaving = DL_NOBODY;
    list.highest = members_highest(&old);
    list.mark = old.mark;
    list.origin = (uint32_t)rng_entropy() | 1;
    dl_term_t term = t->hard.hard.term > end.term ? t->hard.hard.term : end.term;
    for (uint32_t i = 0; i < survey->count; i++)
        term = survey->answers[i].term > term ? survey->answers[i].term : term;
    rc = stopped_store_save_joined(t, &end, &list, term, err);
    rc = rc != 0 ? rc : stopped_store_lift_fence(t, err);
    rc = rc != 0 ? rc : recovery_step_write(t->dir, RECOVERY_NONE, err);
    if (rc == 0)
        printf("Done. The group goes on after entry %" PRIu64 ". Start this broker, and then run `mqrecover "
               "rejoin` on each other replica.\n",
               end.index);
    return rc;
}

/* An idle group with an archive also changes its state, twice an hour. */
static int check_age(const struct stopped_store *t, struct err *err)
{
    char path[FILES_PATH_MAX];
    struct stat st;
    path_join(path, t->dir, "state/data.mdb");
    uint64_t window_ms = (uint64_t)t->settings->archive.restore_window_ms;
    if (!settings_archives(t->settings) || stat(path, &st) != 0 ||
        (uint64_t)(st.st_mtime + 1) * 1000 + window_ms >= clock_wall_ms())
        return 0;
    return err_set(err, ERR_INVALID,
                   "this store is older than archiveRestoreWindowMs, so the archive may lack objects that it "
                   "names. Use restore --from, or raise that setting with -D");
}

int command_force_quorum(struct stopped_store *t, const struct command_options *options, struct err *err)
{
    const struct dl_members *members = options->peers ? options->peers : &t->members;
    struct survey survey;
    report_store(t);
    int rc = check_store(t, err);
    rc = rc != 0 ? rc : check_age(t, err);
    rc = rc != 0 ? rc : check_members(t, members, err);
    rc = rc != 0 ? rc : survey_run(t, &t->members, options->wait_ms, false, &survey, err);
    rc = rc != 0 ? rc : check_others(t, &survey, err);
    if (rc != 0)
        return rc;
    printf("Will be lost: all that the group acknowledged after entry %" PRIu64
           ". Only the lost replicas could tell whether there is any.\n",
           t->last_index);
    printf("n%u will be the only voter of ", t->self - 1);
    report_members(members);
    puts("\nUntil another replica has rejoined, new messages are stored on this disk alone.");
    if (options->peers)
        report_promoted_standbys(options->peers, &t->members, NULL, t->self);
    puts("Make sure that the lost replicas do not start with their old stores: a majority of them would be a "
         "second group.");
    return options->confirmed ? take_over(t, options, &survey, err) : 0;
}
