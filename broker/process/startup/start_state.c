/*
 * start_state.c - loads the checkpoint, compares it with the log, and does without it when they do not fit.
 */
#include "broker/process/startup/start_state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/state/base/levels.h"
#include "broker/state/checkpoint/lmdb_check.h"
#include "common/base/log.h"
#include "dledger/snapshot/files.h"

#define ASIDE    "%s.damaged"
#define OUTDATED "%s.outdated"

static dl_index_t log_durable(void *store)
{
    struct dl_store_view log;
    dl_store_view(store, &log);
    return log.persisted;
}

/* Does the log hold the entry behind which the checkpoint stands? ERR_DAMAGED: no. */
static int compare_with_log(const struct start_state *from, struct dl_place checkpoint, struct err *err)
{
    struct dl_store *store = from->store;
    struct dl_store_view log;
    struct dl_place place;
    dl_store_view(store, &log);
    if (checkpoint.index == 0 && log.begin <= 1)
        return 0; /* a new one */
    if (checkpoint.index > log.last && from->others_rely_on_log) {
        err_set(err, ERR_DAMAGED,
                "the log has lost its end: it goes up to entry %" PRIu64 ", the checkpoint to %" PRIu64,
                log.last, checkpoint.index);
        return ERR_IO;
    }
    if (checkpoint.index > log.last || checkpoint.index + 1 < log.begin)
        return err_set(err, ERR_DAMAGED,
                       "the checkpoint goes up to entry %" PRIu64 ", the log from %" PRIu64 " to %" PRIu64,
                       checkpoint.index, log.begin, log.last);
    if (dl_store_place(store, checkpoint.index, &place, err) != 0)
        return ERR_IO; /* says nothing about the checkpoint */
    if (dl_place_equal(&checkpoint, &place))
        return 0;
    return err_set(err, ERR_DAMAGED,
                   "the checkpoint is of another log: its entry %" PRIu64 " has term %" PRIu64
                   " and checksum %08" PRIx32 ", here it has %" PRIu64 " and %08" PRIx32,
                   checkpoint.index, checkpoint.term, checkpoint.crc, place.term, place.crc);
}

/* Has retention taken what the log lacks at its beginning? If not, consumers would skip messages that the other
 * replicas have. The checkpoint alone cannot tell: segments may go before it has the entry that forgets them. Below
 * LEVEL_SEARCH an older program may have run here, which trims without a note. */
static int take_beginning(const struct start_state *from, struct state *state, struct err *err)
{
    struct dl_store_view log;
    dl_store_view(from->store, &log);
    bool lost = state_level(state) >= LEVEL_SEARCH && log.begin_pos > log.noted_begin_pos &&
                log.begin_pos > state_log_begin(state);
    if (lost && !from->accept_lost_segments) {
        err_set(err, ERR_DAMAGED,
                "the log has lost its oldest segments, from position %" PRIu64 " to %" PRIu64
                "; if no replica has them, start once with acceptLostSegments=true",
                log.noted_begin_pos, log.begin_pos);
        return ERR_IO;
    }
    if (lost)
        LOG_ERROR("the oldest segments are lost: consumers skip their messages",
                  "from=%" PRIu64 " to=%" PRIu64, log.noted_begin_pos, log.begin_pos);
    if (log.noted_begin_pos != log.begin_pos)
        dl_store_note_begin(from->store);
    state_trim(state, log.begin_pos);
    return 0;
}

static int load(const struct start_state *from, struct checkpoint *checkpoint, struct state **out,
                struct err *err)
{
    struct state_opts opts = {
        .checkpoint = checkpoint, .worker = from->worker, .log_durable = log_durable, .log_arg = from->store};
    struct err pages;
    int sound = lmdb_check(from->dir, NULL, &pages);
    if (sound != 0 && sound != ERR_MALFORMED)
        return err_set(err, sound, "%s", pages.text);
    int rc = checkpoint_lmdb_open(from->dir, from->group, from->self, checkpoint, err);
    if (rc != 0)
        return rc;
    rc = state_open(&opts, out, err);
    if (rc == 0 && sound != 0) /* only now: a newer program's records are no damage */
        rc = err_set(err, ERR_DAMAGED, "%s", pages.text);
    if (rc == 0)
        rc = compare_with_log(from, state_place(*out), err);
    if (rc == 0)
        rc = take_beginning(from, *out, err);
    if (rc == 0)
        return 0;
    state_close(*out);
    *out = NULL;
    checkpoint->close(checkpoint->impl);
    return rc;
}

/* One copy is kept for whoever wants to know what happened, not one for each start: the disk must not fill. */
static int set_aside(const char *dir, struct err *err)
{
    char aside[4096];
    snprintf(aside, sizeof aside, ASIDE, dir);
    int rc = dir_remove(aside, err);
    if (rc != 0)
        return rc;
    if (rename(dir, aside) != 0)
        return err_set(err, ERR_IO, "%s: cannot be set aside as %s: %s", dir, aside, strerror(errno));
    return 0;
}

/* Also finishes a removal that a crash has interrupted. */
static int remove_outdated(const char *dir, struct err *err)
{
    char outdated[4096];
    snprintf(outdated, sizeof outdated, OUTDATED, dir);
    return dir_remove(outdated, err);
}

/* The rename is the one step that counts: before it a start finds the whole old checkpoint, and after it none. It must
 * be durable before the first file is removed. The old files go at once because the new ones need their space. */
static int discard_outdated(const char *dir, struct err *err)
{
    char outdated[4096], parent[4096];
    snprintf(outdated, sizeof outdated, OUTDATED, dir);
    snprintf(parent, sizeof parent, OUTDATED "/..", dir);
    if (rename(dir, outdated) != 0)
        return err_set(err, ERR_IO, "%s: cannot be renamed to %s: %s", dir, outdated, strerror(errno));
    int rc = dir_sync(parent, err);
    if (rc != 0)
        return rc;
    LOG_WARN("migrating a store of the first release: its state is rebuilt from the log, and from now on "
             "messages older than fileReservedTime are deleted",
             "dir=%s see=docs/operate/upgrading.md", dir);
    return remove_outdated(dir, err);
}

int start_state(const struct start_state *from, struct checkpoint *checkpoint, struct state **out,
                struct err *err)
{
    struct err cause;
    struct dl_store_view log;
    int rc = remove_outdated(from->dir, err);
    if (rc != 0)
        return rc;
    rc = from->known_damaged ? err_set(&cause, ERR_DAMAGED, "it was found damaged")
                             : load(from, checkpoint, out, &cause);
    bool outdated = rc == ERR_UNSUPPORTED;
    if (rc != ERR_DAMAGED && !outdated) {
        if (rc != 0)
            *err = cause;
        return rc;
    }
    dl_store_view(from->store, &log);
    if (log.begin > 1) /* the cause comes last: with long paths the text is cut off */
        return err_set(err, ERR_DAMAGED,
                       "%s: the log begins at entry %" PRIu64 ", so the state cannot be made again from it; "
                       "it takes an empty store, filled by other replicas or from a backup (%s)",
                       from->dir, log.begin, cause.text);
    if (outdated) {
        rc = discard_outdated(from->dir, err);
        return rc != 0 ? rc : load(from, checkpoint, out, err);
    }
    rc = set_aside(from->dir, err);
    if (rc != 0)
        return rc;
    LOG_ERROR("checkpoint set aside, state is made again from the log", "cause=\"%s\" kept=" ASIDE,
              cause.text, from->dir);
    if (from->set_aside_for)
        *from->set_aside_for = cause;
    return load(from, checkpoint, out, err);
}
