/*
 * skips.h - what the entries MESSAGE_SKIP and LITE_SKIP share. Private to broker/state; loop thread.
 *
 * One entry stores a message's dead letter, records DISPOSITION_SKIPPED, and lets the group go on. An entry for a
 * message that is skipped already stores no second letter. From then on no read gives the message to that group
 * (broker/messaging/consume/harvest.h), until a reset goes back over it.
 */
#ifndef BROKER_STATE_SKIPS_SKIPS_H
#define BROKER_STATE_SKIPS_SKIPS_H

#include "broker/state/internal.h"
#include "broker/state/tables/dispositions.h"

typedef Ledgermq__Command__MessageSkip skip_command;

/* Sets *q to the queue of the command's message, and returns its topic. Returns NULL if the entry was refused. */
struct topic_rec *skips_find_queue(struct state *s, const skip_command *skip, struct disposition_queue *q);
/* Stores the entry's dead letter, and records the skip. Returns false if the entry was refused. */
bool skips_store_letter(struct state *s, const struct entry *e, const struct disposition_queue *q,
                        uint64_t offset);
/* Ends an entry whose message the group no longer waits for. It is refused unless the message was skipped. */
void skips_refuse_if_finished(struct state *s, const struct disposition_queue *q, uint64_t offset);
/* Applies the skip of a retry that waits for its delay. */
void skips_apply_to_retry(struct state *s, const struct entry *e, const skip_command *skip,
                          const struct disposition_queue *q);

#endif
