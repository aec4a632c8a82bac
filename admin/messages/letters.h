/*
 * letters.h - a consumer group's dead letters, and whether each still waits, was resent or was discarded.
 *
 * They lie in the topic %DLQ%group, and their broker records the states. RocketMQ does not. There a *bookmark*, the
 * offset of TOOLS_GROUP in that topic, says how far all of them have been resent.
 */
#ifndef ADMIN_MESSAGES_LETTERS_H
#define ADMIN_MESSAGES_LETTERS_H

#include "admin/messages/scan.h"
#include "common/protocol/redelivery.h"

struct letter_range {
    int64_t first, end; /* The letters from `first` to before `end` have the state. */
    int64_t at_ms;      /* They have had it since this time at the latest. It is 0 if that is not known. */
    enum letter_state state;
};

/* Must not be moved while it is open. */
struct letters {
    char topic[SITE_TOPIC_MAX], retries[SITE_TOPIC_MAX]; /* %DLQ%group and %RETRY%group */
    struct scan scan;
    /* These describe the broker that was asked last. */
    bool is_foreign;    /* It knows none of our requests for dead letters. */
    bool uses_bookmark; /* It is foreign, or its feature level is too low to record states. */
    /* The rest is private: that broker's last answer. */
    const struct scan_queue *known_queue;
    int64_t waiting;
    uint32_t range_count;
    struct letter_range ranges[LETTER_RANGES_MAX];
};

/* Returns "waiting", "resent" or "discarded". */
const char *letter_state_name(enum letter_state state);

/* Prepares `l` only for questions about states, to a caller that scans l->topic by itself. */
int letters_name(struct letters *l, struct site site, const char *group, struct err *err) MUSTCHECK;
/* The filter's topic is ignored. ERR_NOT_FOUND: the group never had any. Call scan_close in any case. */
int letters_open(struct letters *l, struct site site, const char *group, struct scan_filter filter,
                 struct err *err) MUSTCHECK;
/* Finds a range that has this offset. All queues are of one scan. Neighbouring offsets cost no further request. */
int letters_state_at(struct letters *l, const struct scan_queue *q, int64_t offset, struct letter_range *out,
                     struct err *err) MUSTCHECK;
/* Counts the letters of the whole queue that wait. */
int letters_count_waiting(struct letters *l, const struct scan_queue *q, int64_t *count,
                          struct err *err) MUSTCHECK;
/* Records that the letters before this offset were resent, where l->uses_bookmark. */
int letters_move_bookmark(const struct letters *l, const struct scan_queue *q, int64_t offset,
                          struct err *err) MUSTCHECK;

#endif
