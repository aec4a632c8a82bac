/*
 * deleter.h - the leader carries out one plan of retention.h, so that nothing goes that somebody is owed.
 *
 *   what is owed? (unread.h, owed.h) --> does it fill the disk? (pressure.h) --> raise the minimums (trim.h)
 *       --> report what goes unread --> delete the log, and carry what is kept (carry.h)
 *
 * A plan that deletes no log still measures the pressure and lets topics' own retention take effect.
 *
 * Below LEVEL_OWED nothing can be carried. If retainUnreadMessages is set there, the deletion stops at the oldest
 * unread message that has not expired, and all sends are refused until it can go on. Loop thread.
 */
#ifndef BROKER_RETENTION_DELETER_H
#define BROKER_RETENTION_DELETER_H

#include "broker/storage/retention/retention_report.h"

struct agreement;
struct deleter;
struct disk_space_watch;
struct mover;
union addr;

/* Each position is a boundary, and its comment describes the log before it. */
struct deletion_plan {
    dl_pos_t begin;    /* It has gone already. */
    dl_pos_t expired;  /* It is older than fileReservedTime. */
    dl_pos_t by_age;   /* It goes for its age at this hour. */
    dl_pos_t unforced; /* It goes for its age or for logMaxBytes. */
    dl_pos_t before;   /* It goes for any cause. */
    enum retention_block block;
    dl_peer_t laggard; /* for BLOCK_REPLICA */
    struct expiry expiry;
    bool is_asked; /* An operator wants it, so it does not wait for the rest between surveys. */
};

struct deleter_parts {
    const struct front *f;
    struct disk_space_watch *disk_space;
    struct mover *mover;
    const struct agreement *agreement;
    struct retention_report *report;
    /* It is called in a later turn when another plan is needed at once. */
    void (*plan_again)(void *arg);
    void *arg;
};

struct deleter *deleter_new(const struct deleter_parts *parts);
void deleter_stop(struct deleter *d);
void deleter_free(struct deleter *d);

/* Returns false while a plan is being carried out, or one of its entries is undecided. */
bool deleter_is_ready(const struct deleter *d);
void deleter_start(struct deleter *d, const struct deletion_plan *plan);
/* Call it after entries were applied. */
void deleter_on_applied(struct deleter *d);
/* Call it while this replica does not lead. It forgets what was measured, and so refuses no sends. */
void deleter_follow(struct deleter *d);

/* As retention_holders and retention_note_consumer. */
const char *deleter_refusal(struct deleter *d, struct str topic, const union addr *sender, size_t bytes);
void deleter_note_consumer(struct deleter *d, struct str group, const union addr *address);
/* The result is lent for this turn. */
struct owed_report deleter_owed(const struct deleter *d);

#endif
