/*
 * scrub_round.h - one round of the scrubber: it lists the store, reads the next objects, and judges the backup.
 *
 * Its cursors and findings are kept in the store as notes, so the next leader goes on from there. The notes are only
 * a hint: without them, the reading begins again. One thread at a time.
 */
#ifndef BROKER_ARCHIVE_UPKEEP_SCRUB_ROUND_H
#define BROKER_ARCHIVE_UPKEEP_SCRUB_ROUND_H

#include "broker/storage/archive/upkeep/restorable.h"

/* Each kind of work has its own share of the hourly budget, so that none starves another. */
enum scrub_account { ACCOUNT_KEYS, ACCOUNT_BACKUP_LISTS, ACCOUNT_DATA_LISTS, ACCOUNT_READS, SCRUB_ACCOUNTS };

struct scrub_round {
    struct archive_inventory inventory;

    /* The caller sets these, and the inventory's catalog, before each round. */
    struct log_bounds log;
    struct store_cost hourly;
    uint64_t interval_ms, now_ms; /* by the loop's clock */
    bool is_urgent;               /* The log waits for it, so it is outside the budget. */
    bool reads;                   /* False: it reads only what is suspect. */
    struct sized_name suspect;    /* A reader has failed on this object with messages. It may be zero. */

    /* The results: */
    struct restorable restorable;
    struct rows chunk_repairs; /* as restorable_repairs returns them */
    bool has_written_marker;
    bool has_failed_to_save; /* the notes. The round counts, and its `err` has the cause. */

    uint64_t paid_until_ms[SCRUB_ACCOUNTS]; /* What an account has spent is its share up to then. */
    uint64_t next_pass_ms[ITEM_KINDS];
    uint32_t turn, rechecks, notes_crc, notes_failures;
    bool has_notes, has_rechecked, has_read_for_lost_key;
};

void scrub_round_init(struct scrub_round *r, struct vault *vault, const char *group, uint64_t origin);
void scrub_round_release(struct scrub_round *r);
/* Runs a round, and blocks. After an error the results are not valid. ERR_FOREIGN: this is not the origin's store. */
int scrub_round_run(struct scrub_round *r, struct err *err) MUSTCHECK;
/* Returns true if the account has something left at r->now_ms. */
bool scrub_round_affords(const struct scrub_round *r, enum scrub_account account);
void scrub_round_charge(struct scrub_round *r, enum scrub_account account, struct store_cost cost);

#endif
