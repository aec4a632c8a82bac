/* unread_result.h - what a survey of unread messages (unread.h) is asked, and what it finds. */
#ifndef BROKER_RETENTION_UNREAD_RESULT_H
#define BROKER_RETENTION_UNREAD_RESULT_H

#include "broker/state/base/names.h"
#include "broker/storage/retention/claims.h"
#include "broker/storage/retention/cut.h"
#include "dledger/core/types.h"

#define UNREAD_LOSSES_MAX  256u /* Readers that one survey lists; the smaller losses are only added up. */
#define UNREAD_HOLDERS_MAX 3u

struct reader_name {
    char topic[TOPIC_NAME_MAX + 1];
    char group[GROUP_NAME_MAX + 1]; /* Empty if no group reads the topic. */
};

struct owed;

/* The deletion to survey: the log before a position, cuts, or both. */
struct unread_query {
    dl_pos_t expired;     /* Messages before it are older than fileReservedTime. */
    dl_pos_t lost_before; /* Unread messages before it are counted as losses. */
    dl_pos_t hold_before; /* Unread messages from `expired` up to here hold the log; 0 if none may. */
    /* The survey adds their readers, and looks at no other topic. `expired` is then UNREAD_NOWHERE if the cuts take
     * expired messages, and the other positions are 0. */
    struct cut *cuts;
    bool covers_log;        /* The topics without a cut are looked at too, by the positions. */
    bool is_light_only;     /* Only light queues and lite topics are looked at. */
    dl_pos_t lost_from;     /* Losses of the log before it have been counted earlier. */
    enum claim least_claim; /* A group with a weaker claim is no reader. */
    /* Unless it is CLAIM_NONE, light queues lose nothing for such a claim or a stronger one. */
    enum claim spared_claim;
    struct owed *owed; /* If it is set, the survey fills it, and finds no losses. */
};

struct unread_result {
    struct unread_loss {
        struct reader_name reader;
        uint64_t messages;
    } losses[UNREAD_LOSSES_MAX];
    uint32_t loss_count;
    uint64_t unlisted_messages;
    struct unread_holder {
        struct reader_name reader;
        dl_pos_t position;         /* Its oldest unread message that has not expired. */
    } holders[UNREAD_HOLDERS_MAX]; /* The oldest comes first. */
    uint32_t holder_count;         /* All of them, also those that are not listed. */
    bool has_releases;             /* Unread messages may go although they have not expired. */
};

#define UNREAD_NOWHERE UINT64_MAX

/* What one reader has not read. */
struct unread_sum {
    uint64_t lost;
    dl_pos_t hold; /* Its oldest message that holds the log, or UNREAD_NOWHERE. */
};

/* Adds a reader to the losses and the holders, as far as it belongs there. */
void unread_add(struct unread_result *r, const struct reader_name *reader, struct unread_sum sum);

#endif
