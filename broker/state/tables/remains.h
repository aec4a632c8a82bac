/*
 * remains.h - what is left of deleted topics, until the state thread has cleared it away.
 *
 * A topic may have millions of records in the checkpoint, and its index hundreds of megabytes of memory. To remove all
 * that in one go would hold up the loop, and with it heartbeats and senders, on all replicas at the same moment. So a
 * deletion takes the topic out of the tables and writes one small record, "x" with the topic's uid. The flush that
 * makes the deletion durable makes this record durable, too. From then on the state thread removes what is stored under
 * the uid, piece by piece, and the record "x" at last.
 *
 * After a crash between two pieces the record "x" is still there: what is left under its uid is passed over when the
 * checkpoint is loaded, and cleared away afterwards. A topic that was made again under the same name is not concerned,
 * since it has another uid.
 *
 * Private to broker/state; loop thread.
 */
#ifndef BROKER_STATE_REMAINS_H
#define BROKER_STATE_REMAINS_H

#include "broker/state/tables.h"

/* The entry that is being applied deletes the topic, and all tables have forgotten it. Takes it over. */
void remains_add(struct state *s, struct topic_rec *t);

/* Free some of a topic that is in no table any more: at most *left of its queues and locks, which are taken off
 * *left; at last the topic itself. True: all of it is gone. Any thread. */
bool remains_free(struct topic_rec *t, uint32_t *left);

/* Was this the uid of a topic that is deleted, and not cleared away yet? */
bool remains_has(const struct state *s, uint32_t uid);
/* Have the state thread remove the next piece, if there is one and nothing is under way. */
void remains_clear(struct state *s);
/* The letters of all tables whose records are stored under topics' uids, that of remains.c last. Returns how many. */
size_t remains_letters(const struct state *s, uint8_t letters[TABLES_MAX]);

#endif
