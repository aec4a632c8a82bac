/*
 * forwarding.h - carries the requests that one replica forwards to another, and their answers (relay and relay_reply of
 * dledger/net/transport.h). As on TCP, they keep their order and wait while the link is cut. When the connection
 * breaks, the sender hears ERR_CLOSED, and its requests may have arrived, may still arrive, or may be lost.
 */
#ifndef TESTS_SIM_FORWARDING_H
#define TESTS_SIM_FORWARDING_H

#include "dledger/net/transport.h"
#include "tests/sim/world/world.h"

struct forwarding *forwarding_new(struct world *w);
void forwarding_free(struct forwarding *f);

void forwarding_send(struct forwarding *f, dl_peer_t from, dl_peer_t to, const struct dl_relay *relay,
                     uint32_t timeout_ms, dl_relay_fn fn, void *arg);
/* Takes over the frame, which may be NULL. */
void forwarding_reply(struct forwarding *f, dl_peer_t self, uint64_t ticket, int err, struct buf *frame);
/* `self` has lost its connection with `peer`. */
void forwarding_on_lost(struct forwarding *f, dl_peer_t self, dl_peer_t peer);
/* This process ends. Its requests end with ERR_CLOSED inside the call. */
void forwarding_on_end(struct forwarding *f, dl_peer_t self);

#endif
