/*
 * snapshot_send.h - gives other replicas the snapshot that they ask for, piece by piece. Loop thread.
 *
 * There is one, in the directory `snapshot` of the store. It is made when somebody asks, and removed when nobody has
 * asked for a while. A restart of this process does not end a transfer: the snapshot is still there.
 */
#ifndef BROKER_SNAPSHOT_SEND_H
#define BROKER_SNAPSHOT_SEND_H

#include "broker/storage/snapshot/snapshot_make.h"
#include "dledger/net/transport.h"

struct catch_up;
struct sender;
struct sender_opts {
    struct loop *loop;
    const char *store_dir;
    struct dl_store *store;
    struct maker *maker;
    struct worker *worker;
    const struct dl_transport *transport;
    struct state *state;
    const struct catch_up *catch_up; /* of this replica */
};

/* At start: looks whether there is a snapshot from before. */
struct sender *sender_new(const struct sender_opts *opts);
/* After the maker and its worker have ended; then, when the loop has turned, free it. */
void sender_stop(struct sender *s);
void sender_free(struct sender *s);

/* The transport's hook. */
void sender_on_fetch(struct sender *s, uint64_t ticket, const struct dl_fetch *fetch);

#endif
