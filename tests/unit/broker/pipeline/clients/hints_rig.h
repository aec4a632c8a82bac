/*
 * hints_rig.h - four replicas that have nothing but their hints, on one loop whose clock only the test moves.
 *
 * A hint reaches its handler at once. The program defines the functions of dispatch.h that its subject calls.
 */
#ifndef TESTS_UNIT_BROKER_CLIENTS_HINTS_RIG_H
#define TESTS_UNIT_BROKER_CLIENTS_HINTS_RIG_H

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/pipeline/clients/peer_hints.h"
#include "broker/pipeline/config/settings.h"
#include "common/protocol/codes.h"
#include "dledger/node.h"
#include "tests/lib/paused_clock.h"

#define REPLICAS 4u

static struct hints_rig {
    struct loop *loop;
    struct settings settings;
    struct dl_members members;
    struct dl_transport transport;
    request_fn handler;
    uint32_t unanswered;
    struct front at[REPLICAS + 1]; /* The index is the replica's id, here and below. */
    struct peer_hints *hints_at[REPLICAS + 1];
    void *subject_at[REPLICAS + 1]; /* the module of `handler` */
    uint32_t hints[REPLICAS + 1];   /* So many were sent to it. */
    int error[REPLICAS + 1];        /* A hint fails with this, and does not arrive. */
} rig;

void reply_ok(const struct reply_to *to)
{
    (void)to;
    rig.unanswered--;
}

static inline int deliver_hint(void *impl, dl_peer_t peer, const struct dl_relay *relay, uint32_t timeout_ms,
                               dl_relay_fn fn, void *arg)
{
    (void)impl, (void)timeout_ms;
    struct remoting_cmd cmd = {0};
    struct err err;
    ck_assert_int_eq(remoting_decode((const uint8_t *)relay->frame.p, relay->frame.len, &cmd, &err), 0);
    rig.hints[peer]++;
    if (rig.error[peer] == 0) {
        rig.unanswered++;
        rig.handler(&(struct request){.cmd = &cmd, .context = &rig.at[peer], .user = rig.subject_at[peer]});
    }
    remoting_release(&cmd);
    fn(arg, rig.error[peer], NULL, 0);
    return 0;
}

/* Lets the time pass at once, so a periodic timer fires only once. */
static inline void skip_ms(unsigned ms)
{
    add_milliseconds(&paused_clock.monotonic, ms);
    for (int turn = 0; turn < 4; turn++)
        loop_turn(rig.loop, 0);
}

static inline void begin_hints(request_fn handler)
{
    pause_clock();
    paused_clock.monotonic = (struct timespec){.tv_sec = paused_clock.monotonic.tv_sec + 100};
    rig = (struct hints_rig){.loop = loop_new(), .transport.relay = deliver_hint, .handler = handler};
    for (dl_peer_t id = 1; id <= REPLICAS; id++) {
        rig.members.id[rig.members.count++] = id;
        struct front *f = &rig.at[id];
        *f = (struct front){.settings = &rig.settings,
                            .loop = rig.loop,
                            .transport = &rig.transport,
                            .self = id,
                            .members = &rig.members};
        rig.hints_at[id] = peer_hints_new(f);
        for (dl_peer_t peer = 1; peer <= REPLICAS; peer++)
            peer_hints_on_peer(rig.hints_at[id], peer, peer != id);
    }
}

static inline void end_hints(void)
{
    for (dl_peer_t id = 1; id <= REPLICAS; id++)
        peer_hints_free(rig.hints_at[id]);
    loop_free(rig.loop);
    ck_assert_uint_eq(rig.unanswered, 0);
}

#endif
