/*
 * pop_progress.h - what the lease table says about a group's lag and progress on one queue. Leader; loop thread.
 *
 * The committed offset of a POP group waits for its slowest message, so it shows neither the lag nor whether the
 * group makes progress. Messages above it that are acknowledged do not count as lag. A queue stands still while a
 * delivered message stays unfinished, however often its lease is renewed or taken again, or else while a message
 * could be delivered and none is taken or acknowledged.
 */
#ifndef BROKER_CONSUME_POP_PROGRESS_H
#define BROKER_CONSUME_POP_PROGRESS_H

#include "broker/pipeline/context/context.h"
#include "broker/state/leases/leases.h"
#include "common/protocol/changes.h"

struct group_progress;

/* Returns this replica's lease time, with which a lease's visible_ms is compared. Followers call it after applying
 * entries, to be right when they are elected. */
uint64_t pop_progress_time(const struct front *f);
/* Sets the POP members and `in_flight` of the place, whose queue id and offset must be set, and *counts. Returns false
 * if the group does not consume the queue by POP. */
bool pop_progress_count(const struct front *f, struct str group, const struct topic *t, struct place *p,
                        struct lease_counts *counts);
/* Returns the wall time since which a deliverable message waits without progress. If all open messages are in flight,
 * that is the time in the future at which the first expires. */
uint64_t pop_progress_still_ms(const struct front *f, struct str group, const struct topic *t,
                               const struct place *p);
/* Lets the place name the unfinished message of `counts`, if there is one, and stand still since its time. An expired
 * lease counts only from the wall time `online_ms` on, because nobody could take it before. */
void pop_progress_note_unfinished(const struct front *f, const struct lease_counts *counts,
                                  uint64_t online_ms, struct place *p);
/* Returns the number that stands for a client in state_lease_note_holder. */
uint32_t pop_progress_holder_id(const char *client);
/* Returns the id of the client that has the lease, lent for this turn, or NULL if that is not known. `last_client`
 * made the queue's last pop, and may be NULL. */
const char *pop_progress_holder(const struct front *f, struct str group, const struct lease *lease,
                                const char *last_client);
/* Adds a sample to the lag's trend if the group has made progress on the queue in the last `span_ms`. */
void pop_progress_sample(const struct group_progress *group_progress, struct str group, const struct topic *t,
                         const struct place *p, uint64_t span_ms);

extern const struct module group_progress_module;

#endif
