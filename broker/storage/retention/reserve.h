/*
 * reserve.h - lets a group for whose messages sends are refused go on sending, because it may have to send before it
 * can commit.
 *
 * A request does not say which consumer a producer works for, so the reserve goes by host: that of a member of the
 * group, or of one of its commits. Other producers may share that host. So room is granted only when the group has
 * stood still for readerConfirmMs, and again whenever that time has doubled. A grant gives each connection a small
 * share of what is left.
 *
 * The reserve is an eighth of the log's size when it filled, and at least two segments, since only whole ones are
 * freed. It is at most half of the disk's room. Leader; loop thread.
 */
#ifndef BROKER_RETENTION_RESERVE_H
#define BROKER_RETENTION_RESERVE_H

#include "broker/pipeline/context/context.h"
#include "broker/state/base/names.h"
#include "common/net/addr.h"

struct disk_space_watch;

#define RESERVE_HOSTS_MAX   256u /* Limits the hosts that may use the reserve; a new one replaces the oldest. */
#define RESERVE_SENDERS_MAX 1024u /* Limits the connections that share one grant. */

/* Zeroed memory is a reserve that is closed. */
struct reserve {
    uint64_t full_bytes; /* The log had this size when it filled. */
    uint64_t bytes;
    char group[GROUP_NAME_MAX + 1];
    uint64_t progress;
    uint64_t moved_ms, grant_ms; /* The loop times of the holder's last progress and of the next grant. */
    bool is_granted;
    union addr hosts[RESERVE_HOSTS_MAX];
    uint64_t hosts_added;
    struct reserve_sender {
        union addr address;
        uint64_t bytes;
    } senders[RESERVE_SENDERS_MAX];
    uint32_t sender_count;
};

/* Sends are refused for this group's messages. `progress` changes when it reads on. Call it after each survey. */
void reserve_open(struct reserve *r, const struct front *f, struct disk_space_watch *disk_space,
                  const char *group, uint64_t progress);
/* Nothing holds the log. */
void reserve_close(struct reserve *r);
/* A consumer of the group runs at this address. */
void reserve_note_consumer(struct reserve *r, struct str group, const union addr *address);
/* Returns true if this sender may still send, and then charges `bytes` to its share. */
bool reserve_admits(struct reserve *r, const struct front *f, const union addr *sender, size_t bytes);

#endif
