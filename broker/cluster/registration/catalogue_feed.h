/*
 * catalogue_feed.h - encodes the members and their topics for one nameserver, in batches of the shards that have
 * changed since it got them. Pure.
 */
#ifndef BROKER_REGISTRATION_CATALOGUE_FEED_H
#define BROKER_REGISTRATION_CATALOGUE_FEED_H

#include "broker/state/catalogue/catalogue.h"

/* It begins zeroed. */
struct catalogue_feed {
    int64_t batch;   /* The number of the last one. */
    uint32_t cursor; /* The next batch begins at this shard, so that busy ones starve no other. */
    bool is_sent[ACCOUNT_SHARD];
    uint64_t digests[ACCOUNT_SHARD];
};

/* Returns the next batch, which the caller owns, or NULL if the nameserver has all. `received` is the last batch that
 * it reports; unless that is ours, the feed starts over. */
struct buf *catalogue_feed_next(struct catalogue_feed *feed, const struct catalogue *c, int64_t received);

#endif
