/*
 * log_source.h - hands committed records to standbys (stream.h). Loop thread.
 *
 * Requests are served in the order of their arrival, because each begins where the last one of its standby ended. One
 * batch is read while those before it are compressed and sent.
 */
#ifndef BROKER_SITES_LOG_SOURCE_H
#define BROKER_SITES_LOG_SOURCE_H

#include <sys/queue.h>

#include "broker/cluster/sites/stream.h"
#include "dledger/net/transport.h"

/* How far the stream to one standby has come. */
struct log_cursor {
    dl_peer_t peer;
    struct dl_log_end after;
    uint64_t sent_bytes, used_ms;
};

struct log_source {
    struct stream *stream;
    struct log_cursor cursors[DL_PEERS_MAX];
    STAILQ_HEAD(, log_batch) waiting;
    uint32_t batches, packing; /* all that are unanswered, and those of them that the worker has */
    bool is_loading;
};

void log_source_init(struct log_source *s, struct stream *stream);
/* The refusals are those of dl_node_offer and dl_store_load, ERR_BUSY, and ERR_CLOSED if no stream is open. */
void log_source_answer(struct log_source *s, uint64_t ticket, const struct dl_fetch *fetch);

#endif
