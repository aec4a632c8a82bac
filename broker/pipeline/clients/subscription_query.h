/*
 * subscription_query.h - asks a Java consumer for its subscriptions when its pull is ahead of its heartbeats.
 *
 * Java's push consumer raises a subscription's version at each rebalance, and skips the heartbeat that says so if
 * another is under way. The next one comes 30 s later. The broker cannot tell whether the filter has changed too, so it
 * sends request 307, whose response lists the subscriptions, and takes these like a heartbeat's.
 *
 * That response also has the consumer's maxReconsumeTimes, which a pop must know and does not name, and the settings
 * that show whether larger pulls would do it harm.
 *
 * To answer, a consumer fetches each offset that it lacks. Since 5.2.0, it waits for that in the thread pool that must
 * also deliver the offset, and that has one thread for each processor. If no other thread is free, the whole client
 * stands still for 5 s for each such queue. So large pulls are no reason to ask a consumer that may lack an offset.
 * Loop thread.
 */
#ifndef BROKER_CLIENTS_SUBSCRIPTION_QUERY_H
#define BROKER_CLIENTS_SUBSCRIPTION_QUERY_H

#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/context/context.h"

struct pushes;

/* A pull waits this long for the consumer's response. */
#define SUBSCRIPTION_QUERY_TIMEOUT_MS 1000u
/* An application can throttle a running consumer, so settings allow large pulls only for so long. They are renewed
 * after half of it. */
#define LARGE_PULLS_VALID_MS 2000u
#define SMALL_PULLS_VALID_MS 10000u /* A consumer with other settings, or a silent one, is asked so often. */
/* After a pull without an offset, its sender is not asked for so long. By then, its long polls of 15 s have ended at
 * all broker groups, which gives it the offsets of empty queues. */
#define MISSING_OFFSET_MS       20000u
#define JAVA_DEFAULT_PULL_COUNT 32u  /* This is the default of pullBatchSize. */
#define JAVA_LARGE_PULL_COUNT   256u /* So many messages go to a consumer that takes large pulls. */
#define JAVA_POP_THRESHOLD      96u  /* This is the default of popThresholdForQueue. */

struct subscription_queries *subscription_queries_new(const struct front *f, struct pushes *pushes);

/* Asks the member of `g` that has sent this pull. Returns true if the pull was taken over; it starts over after the
 * response or the timeout. Returns false if the sender is no Java member here, or this pull has waited before. */
bool subscription_query_start(struct subscription_queries *all, const struct request *pull,
                              const struct client_group *g);
/* Sets *times to the maxReconsumeTimes of the Java push consumer that has sent this pop, if it has one of its own,
 * or to 1 while that is not known.
 * Returns false if the pop was taken over to ask for that; it then starts over like a pull. */
bool subscription_query_retry_limit(struct subscription_queries *all, const struct request *pop,
                                    struct str group, int32_t *times);
/* Returns true if the sender of this pull or pop is a Java push consumer that has lately told settings with which it
 * neither paces itself nor has batches. It is asked if need be, but the request does not wait for that. */
bool subscription_query_takes_large_pulls(struct subscription_queries *all, const struct pending *pull,
                                          struct str group);
/* The sender of this pull has no offset for its queue in memory. */
void subscription_query_on_missing_offset(struct subscription_queries *all, const struct pending *pull,
                                          struct str group);

extern const struct module subscription_queries_module;

#endif
