/*
 * rejoin.c - mqrecover rejoin: the replica gives up what it has, and is refilled by its group.
 *
 * To the group this is a lost disk. So a log is deleted only if the leader has a majority that works without it.
 */
#include <stdio.h>

#include "broker/process/startup/recovery_notes.h"
#include "dledger/core/members.h"
#include "tools/mqrecover/commands.h"
#include "tools/mqrecover/report.h"
#include "tools/mqrecover/survey.h"

/* Origins have no order. But ours is the later one if the leader's is still that of the first list. And the only voter
 * of a forced quorum has acknowledged messages alone, whichever came later. */
static bool may_be_ahead_of_leader(const struct stopped_store *t, const struct survey *survey)
{
    bool is_only_voter = true;
    for (uint32_t i = 0; i < t->members.count; i++)
        is_only_voter = is_only_voter && t->members.voter[i] == (t->members.id[i] == t->self);
    return is_only_voter || survey->leader_origin == members_origin(&t->first);
}

static int check(const struct stopped_store *t, const struct command_options *options, bool has_log,
                 struct err *err)
{
    if (t->first.address[0].port == 0)
        return err_set(err, ERR_INVALID, "dLegerPeers is not set, so there is no group to rejoin");
    struct superseded_note note;
    bool is_superseded = has_log && superseded_note_read(t->dir, &note, err) == 0;
    if (is_superseded && !note.is_exported && !options->force)
        return err_set(
            err, ERR_BUSY,
            "another site was promoted, and this log may have messages that it lacks: run `mqrecover "
            "export-lost` first. --force deletes the log all the same");
    struct survey survey;
    int rc = survey_run(t, &t->members, options->wait_ms, has_log, &survey, err);
    if (rc != 0)
        return rc;
    if (survey.removed_by != DL_NOBODY)
        return err_set(
            err, ERR_INVALID,
            "n%u says that n%u was removed from the group: give it a new dLegerSelfId and an empty "
            "store, and add it with mqadmin addReplica",
            survey.removed_by - 1, t->self - 1);
    if (has_log && !is_superseded && survey.promoted > t->members.promotion.term &&
        !members_is_standby(&t->members, t->self) && !options->force)
        return err_set(
            err, ERR_BUSY,
            "another site was promoted, and this log may have messages that it lacks: start the broker "
            "until it is fenced, then run `mqrecover export-lost`. --force deletes the log all the same");
    if (has_log && !survey.may_drop_log && !options->force)
        return err_set(err, ERR_BUSY,
                       "no leader confirms that a majority works without this replica, so its log may be the "
                       "only copy of some messages. Start the others, or run force-quorum on the best log "
                       "that is left. --force deletes the log all the same");
    bool is_foreign = has_log && survey_is_foreign(t, survey.leader_origin);
    if (is_foreign && may_be_ahead_of_leader(t, &survey) && !options->force)
        return err_set(
            err, ERR_BUSY,
            "n%u leads a second group, which lacks all that this replica has acknowledged since its restore "
            "or forced quorum. Stop that group and run rejoin there. --force deletes this log all the same",
            survey.leader - 1);
    if (!has_log)
        puts("Will be lost: nothing.");
    else if (is_superseded)
        puts("Will be lost: this replica's log and state, with all that the promoted site lacks and "
             "export-lost has not saved.");
    else if (is_foreign)
        printf("Will be lost: this replica's log and state. A restore or a forced quorum separates it from "
               "n%u, whose group lacks all that was stored here beyond that point.\n",
               survey.leader - 1);
    else if (survey.may_drop_log)
        puts("Will be lost: this replica's log and state. A majority works without them.");
    else
        puts("Will be lost: this replica's log and state, and with them all messages that no other replica "
             "has.");
    if (survey.leader == DL_NOBODY)
        puts("No leader was heard. This replica will wait for one. If a majority is lost for good, run "
             "force-quorum on the replica with the best log.");
    return 0;
}

int command_rejoin(struct stopped_store *t, const struct command_options *options, struct err *err)
{
    /* What an interrupted command has left of a log is of no use, and that command was confirmed. */
    enum recovery_step step;
    struct err ignored;
    bool interrupted = recovery_step_check(t->dir, &step, &ignored) != 0 &&
                       (step == RECOVERY_ERASING || step == RECOVERY_RESTORING);
    report_store(t);
    int rc = check(t, options, t->has_log && !interrupted, err);
    if (rc != 0 || !options->confirmed)
        return rc;
    rc = recovery_step_write(t->dir, RECOVERY_ERASING, err);
    rc = rc != 0 ? rc : stopped_store_erase(t, err);
    rc = rc != 0 ? rc : stopped_store_drop_staging(t, err);
    step = t->settings->trust_empty_store ? RECOVERY_REJOIN_UNTRUSTED : RECOVERY_REJOIN;
    rc = rc != 0 ? rc : recovery_step_write(t->dir, step, err);
    if (rc == 0)
        puts("Done. Start the broker. It gets the log from the others, and counts when it has caught up.");
    return rc;
}
