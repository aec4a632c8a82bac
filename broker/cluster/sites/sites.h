/* sites.h - both ends of the stream to standbys. Any replica may be either. Loop thread. */
#ifndef BROKER_SITES_SITES_H
#define BROKER_SITES_SITES_H

#include "broker/pipeline/context/context.h"
#include "dledger/net/transport.h"

struct sites;

struct sites *sites_new(const struct front *f);
/* Call it from the node's `changed` hook. */
void sites_on_changed(struct sites *s);
/* Answers DL_FETCH_LOG. */
void sites_on_fetch(struct sites *s, uint64_t ticket, const struct dl_fetch *fetch);
/* Call it before node, store and transport go. */
void sites_stop(struct sites *s);
/* Call it when those are gone and the loop has turned. */
void sites_free(struct sites *s);

#endif
