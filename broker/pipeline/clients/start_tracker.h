/*
 * start_tracker.h - follows a new subscription until its start is replicated (broker/state/readers/reader_start.h).
 *
 * The request that brought the subscription is answered when its row is applied here, so whatever is sent after that
 * answer lies behind the start. A log that takes no entry must not stop consumers, so no request waits longer than
 * START_WAIT_MS. The subscription is then noted again, each second and for each new leader, and its entry says when it
 * was made. One to a topic that does not exist yet is noted when the topic comes, if its consumer is still connected.
 * Loop thread.
 */
#ifndef BROKER_CLIENTS_START_TRACKER_H
#define BROKER_CLIENTS_START_TRACKER_H

#include "broker/pipeline/context/context.h"
#include "broker/state/readers/readers.h"

#define START_WAIT_MS 1000u /* Limits the wait for a row. Java gives a heartbeat 3 s. */

struct pending;

/* Notes the reader again. Returns false if it cannot be recorded. */
typedef bool (*start_note_fn)(void *arg, const struct reader_id *id);
/* Compares the reader's start with the other broker groups. `request` may be NULL. Returns true if that has been taken
 * over, and starts over when they have answered. */
typedef bool (*start_exchange_fn)(void *arg, const struct reader_id *id, const struct request *request);

struct start_tracker *start_tracker_new(const struct front *f, start_note_fn note, void *arg);
/* Call start_tracker_check after front.stopped is set, so that nobody waits any more. */
void start_tracker_free(struct start_tracker *tracker);
/* `exchange` may be NULL. */
void start_tracker_set_exchange(struct start_tracker *tracker, start_exchange_fn exchange, void *arg);

/* A reader without a row subscribed `age_ms` ago. The earliest such time counts. */
void start_tracker_add(struct start_tracker *tracker, const struct reader_id *id, uint64_t age_ms);
/* A heartbeat names a topic that does not exist. `member` is as in struct reader_id. */
void start_tracker_expect_topic(struct start_tracker *tracker, struct str topic, struct str group,
                                struct str member);
/* Notes the subscriptions whose topics have come. */
void start_tracker_on_topics(struct start_tracker *tracker);
/* Returns true, and how long ago the reader subscribed, if it has no row yet. */
bool start_tracker_find_age(const struct start_tracker *tracker, const struct reader_id *id,
                            uint64_t *age_ms);
/* Returns true if a request should wait for this reader's row. */
bool start_tracker_awaits(const struct start_tracker *tracker, const struct reader_id *id);
/* Calls `done` once, in a later turn, when no subscription that is known now is awaited any more. Returns false, and
 * never calls it, if too many wait. */
bool start_tracker_wait(struct start_tracker *tracker, void (*done)(void *arg), void *arg);
/* Call it at the leader before a reader is told where it begins. Returns true if the request has been taken over, and
 * starts over when the row is applied or the other broker groups have answered. */
bool start_tracker_holds(struct start_tracker *tracker, const struct request *req,
                         const struct reader_id *id);
/* Has the row's start compared with the other broker groups, unless that is done. */
void start_tracker_share(struct start_tracker *tracker, const struct known_reader *row);

/* Forgets the subscriptions whose rows have been applied, and ends the waits for them. */
void start_tracker_check(struct start_tracker *tracker);
/* Notes the others again. */
void start_tracker_repeat(struct start_tracker *tracker);

#endif
