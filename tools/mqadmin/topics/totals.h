/*
 * totals.h - all topics and consumer groups of a cluster in one list: the records of a full pass of
 * STATS_CHANGES (common/protocol/changes.h) from each broker group, summed up. No I/O.
 *
 * It has the columns of RocketMQ's statsAll and consumerProgress, such as messages in a day and client versions, and
 * keeps nothing for each queue. A diagnosis needs the queues: that is admin/stats/census.h.
 */
#ifndef TOOLS_MQADMIN_TOTALS_H
#define TOOLS_MQADMIN_TOTALS_H

#include "common/protocol/changes.h"

#define TOTALS_ROWS_MAX 4000000u

/* Of a topic (group ""), of a group on a topic, or of a group (topic ""). */
struct totals_row {
    char *topic, *group;
    double tps; /* into the topic; or out to the group */
    uint64_t in_a_day, lag, stuck_queues;
    /* Queues that have messages. In the row of a group on a topic, only those on which the group has an offset. */
    uint64_t filled_queues;
    uint64_t never_committed; /* queues with messages but no offset of the group: not counted in `lag` */
    /* Of a group. */
    uint64_t members, oldest_version;
    bool pushed, broadcasting;
};

/* Zeroed memory is empty. */
struct totals {
    struct totals_row *rows;
    uint32_t count, cap;
    uint64_t now_ms, stuck_after_ms; /* of the page that is being read */
    const char *topic;               /* and its last topic */
    uint64_t read_queues;            /* of that topic */
    /* The page's last online group. NULL if that one broadcasts, and so commits nothing. */
    const char *group;
};

/* A change_sink. ERR_MALFORMED: the record belongs to none before it. ERR_TOO_LARGE: TOTALS_ROWS_MAX. */
int totals_add(void *totals, const struct change *c) MUSTCHECK;

/* After the last record, one of these. Rows of equal names become one, and are sorted by topic and group. */
void totals_by_topic(struct totals *o);
/* Is `row` of a group on this topic? Its place does not tell: a group may subscribe to a topic that does not exist,
 * and its row then follows those of another topic. */
bool totals_is_reader(const struct totals_row *row, const struct totals_row *topic);
/* Only rows of groups stay, with the sums of all their topics. A retry topic shows that its group exists. */
void totals_by_group(struct totals *o);
void totals_release(struct totals *o);

#endif
