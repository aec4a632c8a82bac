/*
 * summary.h - how a topic, a group, or one group on one topic is doing: the sums of a census, the diagnosis of
 * common/protocol/diagnosis.h, its cause and its cures (docs/operate/consumer-lag.md). Worked out at each call; pure.
 */
#ifndef CLIENT_ADMIN_SUMMARY_H
#define CLIENT_ADMIN_SUMMARY_H

#include "admin/figure.h"
#include "admin/stats/census.h"

#define CURES_MAX 4u

/* Doubles are figures (figure.h); rates are per second. */
struct summary {
    bool known;      /* false: no broker group has told anything that counts, and `verdict` means nothing */
    const char *why; /* figures are unknown, or "partial"; NULL: all is there */
    struct verdict verdict;
    double as_of_ms; /* of the oldest part */
    double lag, lag_ms, lost, in_rate, out_rate, consumed_ms;
    bool pop;                          /* Of a reading: it consumes by POP. */
    bool has_backlog, falls_behind;    /* Of a reading: it works on a backlog, and that grows. */
    uint64_t dead_letters;             /* Its group's, if the caller has set it by summary_dead_letters. */
    uint64_t kept;                     /* Of a reading; see struct place. */
    uint32_t queues;                   /* of a topic, or of a reading */
    uint32_t readings;                 /* groups of a topic; topics of a group without its retry topic */
    double messages, bytes, newest_ms; /* of a topic; bytes are estimated */
    bool lacks_bytes;                  /* A broker group has messages of the topic, of unknown size. */
    /* Where to look; each may be NULL. */
    const struct reading *worst;
    const struct share *worst_share;
    uint32_t worst_queue;
};

struct summary summary_of_reading(const struct reading *r);
struct summary summary_of_topic(const struct census_topic *t); /* with the greatest lag of its groups */
struct summary summary_of_group(const struct census_group *g); /* with the sum of its lags */

/* Returns the group's dead letters that were neither resent nor discarded, as far as broker groups have told. */
uint64_t summary_dead_letters(const struct census *c, const struct census_group *g);

/* Returns lag_state_name, "unknown", or "deadLetters" if only those keep it from being fine. */
const char *summary_state(const struct summary *s);
/* Every group reads its retry topic. That is worth a row only while something waits there. */
bool summary_is_shown(const struct summary *of_reading);
/* Greater is worse: by state, then by lag. */
double summary_rank(const struct summary *s);
/* Unknown while the lag does not fall. */
double summary_done_in_ms(const struct summary *s);
/* Of the worst queue; zeroed when there is none. */
struct bookmark summary_bookmark(const struct summary *s);

/* Codes, as console/api/openapi.yaml lists them. The mildest cure comes first; NULL ends them. */
struct advice {
    const char *cause, *cures[CURES_MAX + 1];
};
struct advice summary_advice(const struct summary *of_reading);

/* Why the numbers of a share do not count; NULL: they do. */
const char *share_why(const struct share *share);
/* The time, by its broker's clock, up to which they are known to be true. */
uint64_t share_now_ms(const struct share *share);
/* A rate that was told with the share, as it is now. */
double share_rate(const struct share *share, float rate);
/* How long ago that was; 0 for the time 0. */
double share_age_ms(const struct share *share, uint64_t ms);

struct kept_time {
    int64_t minutes; /* RESERVE_FOREVER for ever */
    const char *by;  /* "log", "archive" or "topic"; NULL if the broker does not tell */
    bool differs;    /* Another broker group keeps the topic's messages longer. */
};
/* Returns how long the share's broker group keeps its messages, and whose setting that is. */
struct kept_time share_kept(const struct share *share);
/* Returns the shortest time among the topic's broker groups. */
struct kept_time topic_kept(const struct census_topic *t);

#endif
