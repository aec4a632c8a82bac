/*
 * disk_space.h - may this replica, as the leader, take more messages? A disk that is nearly full refuses them in time,
 * so that offsets, deletions and elections, which need little, can go on; and takes them again by itself.
 *
 * Full means: more than diskSpaceWarningLevelRatio percent are used (RocketMQ's rule) and less than
 * diskSpaceWarningFreeBytes are available; or the log has no room for another segment (dledger/store/store.h,
 * dl_space) and two more for carrying (carry.h), which decides on small disks. Loop thread.
 */
#ifndef BROKER_FRONT_DISK_SPACE_H
#define BROKER_FRONT_DISK_SPACE_H

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/context/context.h"
#include "dledger/node.h"

struct disk_space_watch;

/* Looks at the store's disk every second, and tells the node: it hands over to a replica with room if there is one.
 * Store and node must be there until the module stops. */
struct disk_space_watch *disk_space_new(const struct front *f);

/* True when this replica's disk is full; *why says where, how much is free, and how much it takes (lent until the next
 * call). */
bool disk_space_is_short_here(struct disk_space_watch *w, const char **why);
/* True when messages are to be refused: for that reason, or because the quorum needs a follower without room. */
bool disk_space_is_short(struct disk_space_watch *w, const char **why);
/* Returns how many more bytes must be available before messages are taken. */
uint64_t disk_space_shortfall(const struct disk_space_watch *w, const struct dl_space *space);
/* Returns the bytes that can be written before sends are refused. */
uint64_t disk_space_headroom(const struct disk_space_watch *w);

/* Returns how much of the disk's room is kept from sends, so that kept messages can be carried. */
uint64_t disk_space_for_carrying(const struct disk_space_watch *w);
/* The same with the room for deciding all undecided transactions. */
uint64_t disk_space_for_copies(const struct disk_space_watch *w);
/* Returns false while undecided transactions take an eighth of the disk. Call it after disk_space_is_short. */
bool disk_space_takes_half(const struct disk_space_watch *w);
/* Returns false if more copies would take the room of sends, and so should wait for deleted files to be removed. */
bool disk_space_allows_carrying(const struct disk_space_watch *w, uint64_t bytes);
uint64_t disk_space_used_percent(struct dl_store *store);

extern const struct module disk_space_module;

#endif
