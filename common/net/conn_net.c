/* conn_net.c - all connections of one loop (`struct net`): made with the first one, and ended with the loop. */
#include <stdlib.h>

#include "common/base/mem.h"
#include "common/net/conn_internal.h"
#include "common/runtime/loop_internal.h"

static void net_release(void *state)
{
    struct net *net = state;
    for (uint32_t slot = 0; slot < net->slot_cap; slot++)
        if (net->slots[slot])
            conn_end(net->slots[slot], 0);
    while (!TAILQ_EMPTY(&net->closed))
        net_report_closed(net);
    while (net->threads) {
        struct net_threads *t = net->threads;
        net->threads = net_threads_base(t)->next;
        net_threads_base(t)->release(t);
    }
    resolver_free(net->resolver);
    free(net->slots);
    free(net->free_slots);
    free(net);
}

struct net *net_of(struct loop *loop)
{
    struct loop_part *part = loop_net_part(loop);
    if (part->state)
        return part->state;
    struct net *net = mem_new(1, sizeof *net);
    net->loop = loop;
    TAILQ_INIT(&net->dirty);
    TAILQ_INIT(&net->closed);
    *part = (struct loop_part){net, net_report_closed, net_write_dirty, net_release};
    return net;
}

struct conn *conn_by_id(struct loop *loop, uint64_t id)
{
    struct net *net = net_of(loop);
    uint32_t slot = (uint32_t)id & (CONN_SLOTS_MAX - 1);
    struct conn *conn = slot < net->slot_cap ? net->slots[slot] : NULL;
    return conn && conn->id == id && conn->state != CONN_CLOSED ? conn : NULL;
}
