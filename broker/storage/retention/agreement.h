/*
 * agreement.h - the settings by which a group deletes. No single replica's file decides that.
 *
 * The leader asks the other replicas for theirs. Of each setting it uses the value that keeps most, and it deletes
 * nothing until another replica has answered. A value from updateBrokerConfig is the group's already. Loop thread.
 */
#ifndef BROKER_RETENTION_AGREEMENT_H
#define BROKER_RETENTION_AGREEMENT_H

#include "broker/pipeline/context/context.h"

/* Each is a number, and a greater one keeps more. */
enum keep_setting {
    KEEP_LOG_HOURS,     /* fileReservedTime */
    KEEP_LOG_BYTES,     /* logMaxBytes; INT64_MAX without a limit */
    KEEP_UNREAD,        /* retainUnreadMessages */
    KEEP_ON_FULL_DISK,  /* the opposite of cleanFileForciblyEnable */
    KEEP_DISK_PERCENT,  /* diskSpaceCleanForciblyRatio */
    KEEP_ARCHIVE_HOURS, /* archiveReservedTime, or a longer fileReservedTime while that has its default */
    KEEP_BACKUP_MS,     /* archiveRestoreWindowMs */
    KEEP_READER_MS,     /* readerExpiryMs */
    KEEP_SETTINGS
};

/* Zero it, and set `f`. */
struct agreement {
    const struct front *f;
    struct peer_settings {
        dl_term_t term;
        uint32_t overrides; /* a bit for each setting that updateBrokerConfig had set */
        int64_t most[KEEP_SETTINGS];
        uint32_t answers;    /* without those of standbys, whose site may be sized differently */
        uint32_t abandoning; /* with them */
    } heard, round;          /* the last round that had an answer, and the one under way */
    bool is_asking;
};

/* The leader calls it every second. */
void agreement_refresh(struct agreement *a);
/* Returns true if the leader knows enough of the others to delete. */
bool agreement_is_reached(const struct agreement *a);
uint64_t agreement_value(const struct agreement *a, enum keep_setting setting);
/* Returns the value of this replica alone. */
int64_t agreement_own_value(const struct front *f, enum keep_setting setting);
/* Returns true if every replica has archiveAbandon. */
bool agreement_abandons_archive(const struct agreement *a);

/* Handles RETENTION_SETTINGS. */
void agreement_answer(struct request *req);

#endif
