/*
 * streams.h - remembers where consumers read archived queues, and prefetches ahead of them. The distance doubles while
 * a consumer reads on, so that a single lookup fetches nothing more. The active streams share the cache, so that
 * what one prefetches does not displace what another has yet to read. Loop thread.
 */
#ifndef BROKER_ARCHIVE_STREAMS_H
#define BROKER_ARCHIVE_STREAMS_H

#include "broker/storage/archive/lookup.h"

struct streams;

struct streams *streams_new(const struct archive_context *a);
void streams_free(struct streams *s);

/* Finds the run that has an offset, as lookup_run does. */
int streams_locate(struct streams *s, struct lookup *l, const struct topic *t, uint32_t queue_id,
                   uint64_t offset, const struct located_run **found) MUSTCHECK;
/* Goes on for the streams that have not reached their distance. Call it after a fetch. */
void streams_prefetch(struct streams *s, struct lookup *l);

#endif
