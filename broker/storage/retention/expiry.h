/*
 * expiry.h - decides which messages have outlived their retention. Everything that deletes by age asks here.
 *
 * Ages come from the retention clock. Only what was stored below LEVEL_RETENTION also goes by its store time.
 * The functions are pure: they read their arguments and the replicated state. Loop thread.
 */
#ifndef BROKER_RETENTION_EXPIRY_H
#define BROKER_RETENTION_EXPIRY_H

#include "broker/state/archive/archive.h"

#define KEPT_FOREVER UINT64_MAX

/* The present time and the group's settings; retention_expiry makes it. */
struct expiry {
    const struct state *state;
    uint64_t clock_ms;   /* the retention clock */
    uint64_t wall_ms;    /* the wall clock, but no later than the retention clock */
    uint64_t archive_ms; /* the retention of a topic without reserve.time */
    uint64_t backup_ms;  /* the restore window */
    uint64_t reader_ms;  /* readerExpiryMs */
    bool is_agreed;      /* Until it is, those three are only the leader's own (agreement.h). */
    bool is_in_grace;    /* The history has changed lately, as by a restore. */
};

/* Returns how long the archive keeps messages with this reserve.time, or KEPT_FOREVER. */
uint64_t expiry_retention_ms(const struct expiry *x, int64_t reserve_minutes, bool is_compacted);
/* Returns true if the topic has a policy of its own, which keeps its messages after they are consumed. */
bool expiry_has_own_policy(const struct topic *t);

/* Returns true if the topic has a reserve.time, which alone says how long its messages live, read or not. */
static inline bool expiry_has_own_time(const struct topic *t)
{
    return t->reserve_minutes != RESERVE_DEFAULT;
}
/* Returns the position before which that time lets the topic's messages go now. */
dl_pos_t expiry_own_position(const struct expiry *x, const struct topic *t);

/* Returns the position before which all messages have at least this age. */
dl_pos_t expiry_position(const struct expiry *x, uint64_t age_ms);
/* The same for one topic, which is more exact for its archived messages. */
dl_pos_t expiry_topic_position(const struct expiry *x, const struct topic *t, uint64_t age_ms);
/* Returns true if the message at this position has at least this age. */
bool expiry_is_older(const struct expiry *x, dl_pos_t position, uint64_t store_ms, uint64_t age_ms);
/* The same for all messages of an object. */
bool expiry_object_is_older(const struct expiry *x, const struct archive_object *o, uint64_t age_ms);
/* Returns true if the topic's policy lets its messages in the object go now. */
bool expiry_may_delete(const struct expiry *x, const struct topic *t, const struct archive_object *o);
/* Returns the last entry that may be older than the restore window. */
dl_index_t expiry_backup_index(const struct expiry *x);

#endif
