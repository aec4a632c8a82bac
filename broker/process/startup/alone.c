/*
 * alone.c - see alone.h. A leader that is alone relays to nobody, so that no relay is ever asked for.
 */
#include "broker/process/startup/alone.h"

#include "broker/state/base/levels.h"

static void alone_send(void *impl, const struct dl_msg *msg, const struct dl_slice *slices, uint32_t count)
{
    (void)impl;
    (void)msg;
    (void)slices;
    (void)count;
}

static int alone_relay(void *impl, dl_peer_t peer, const struct dl_relay *relay, uint32_t timeout_ms,
                       dl_relay_fn fn, void *arg)
{
    (void)impl, (void)relay, (void)timeout_ms, (void)fn, (void)arg;
    fatal("relay to n%u in a group of one", peer - 1);
}

static void alone_relay_reply(void *impl, uint64_t ticket, int err, struct buf *head, struct buf *body)
{
    (void)impl;
    (void)ticket;
    (void)err;
    buf_unref(head);
    buf_unref(body);
}

/* A broker that ends switches to this transport, and may still owe another replica an answer. It is dropped. */
static void alone_fetch_reply(void *impl, uint64_t ticket, int err, struct buf *data)
{
    alone_relay_reply(impl, ticket, err, data, NULL);
}

static bool alone_is_up(void *impl, dl_peer_t peer)
{
    (void)impl;
    (void)peer;
    return false;
}

static uint32_t alone_level(void *impl, dl_peer_t peer)
{
    (void)impl;
    (void)peer;
    return LEVEL_NEWEST;
}

void alone_fill_transport(struct dl_transport *transport)
{
    *transport = (struct dl_transport){.send = alone_send,
                                       .relay = alone_relay,
                                       .relay_reply = alone_relay_reply,
                                       .fetch_reply = alone_fetch_reply,
                                       .is_up = alone_is_up,
                                       .level = alone_level};
}
