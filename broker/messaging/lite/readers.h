/*
 * readers.h - the leader's knowledge of which lite topics have messages for whom, so that a pop need not search.
 *
 * A reader is one client of a lite group, or a whole wildcard group. It has a hint for each of its lite topics with
 * unconsumed messages. A hint is ready, or has a timer for the end of the invisible time. Hints may be outdated, and
 * are too few only while a change is being spread. A new leader makes them anew. Loop thread.
 */
#ifndef BROKER_LITE_READERS_H
#define BROKER_LITE_READERS_H

#include "broker/messaging/consume/hold.h"
#include "broker/messaging/lite/target.h"

#define READERS_MAX 200000u /* Limits the lite clients of a leader. */
#define READER_IDLE_MS \
    180000u /* A client that neither pops nor repeats its subscriptions for so long has gone. */

struct reader;
struct lite;

struct readers *lite_readers_new(const struct front *f, struct lite *lite);
void lite_readers_free(struct readers *all);

/* Returns the client's reader, and notes that the client is alive. NULL: there are READERS_MAX. Only a leader calls
 * it. The reader is lent until the handler or callback returns. */
struct reader *readers_get(struct readers *all, const struct binding *b, struct str client);
/* Removes the next ready hint, and returns its queue with the group's progress; NULL if there is none. The caller
 * must call readers_on_change for that queue later. */
struct light_queue *reader_next(struct reader *r, struct light_progress *progress);
/* Undoes reader_next, so that the next pop begins with this queue. */
void reader_put_back(struct reader *r, const struct light_queue *q);
/* Like reader_next, for a lite topic that is in flight under this attempt id although the response was lost. */
struct light_queue *reader_next_lost(struct reader *r, uint64_t attempt_id, struct light_progress *progress);
/* Holds a pop until the reader has a ready hint. The results are those of hold_add. */
int reader_hold(const struct reader *r, struct held *w) MUSTCHECK;
/* Remembers the connection on which the client subscribes, for readers_handle. */
void reader_set_handle(struct reader *r, struct client_handle handle);

/* Updates the hints; the arguments are those of light_watcher.on_change. hold_run wakes the pops. Of a lite
 * topic with many readers, most are told in later turns. */
void readers_on_change(struct readers *all, struct light_name name, struct str group);
/* Returns the open connection on which the client has subscribed at this replica, or NULL. */
const struct client_handle *readers_handle(const struct readers *all, uint32_t topic_uid, struct str group,
                                           struct str client);
/* Returns for how long this leader has not heard of the client. */
uint64_t readers_idle_ms(struct readers *all, uint32_t topic_uid, struct str group, struct str client);
/* Frees the readers that have been idle for READER_IDLE_MS, or all if this replica does not lead. */
void readers_expire(struct readers *all);

#endif
