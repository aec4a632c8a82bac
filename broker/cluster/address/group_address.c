/* group_address.c - listens on the group address, and follows the replica's role; see group_address.h. */
#include "broker/cluster/address/group_address.h"

#include <unistd.h>

#include "broker/cluster/address/floating_ip.h"
#include "broker/cluster/address/shared_port.h"
#include "broker/pipeline/clients/address_clients.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/go_polls.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/crc.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/net/accepted.h"
#include "common/net/listen.h"

#define PORTS_MAX     2u /* the port of the address, and its VIP channel */
#define LOOK_SOON_MS  10u
#define LOOK_LATER_MS 250u
/* A deposed leader keeps the floating address until its successor has had the time to announce it. */
#define SUCCESSOR_MS 150u
#define NO_LEADER_MS 1000u
#define COLLECT_MS   500u  /* The list of connections is made this often, and sent if it has changed. */
#define REPUBLISH_MS 5000u /* An unchanged list is sent this often, for replicas that have restarted. */

struct port {
    int fd;       /* bound, but not listening yet; -1: `listener` has it */
    int claim_fd; /* of shared_port_claim, or -1 */
    uint16_t number;
    struct listener *listener;
};

struct group_address {
    struct front *f;
    struct address_clients *address_clients;
    struct go_polls *go_polls;
    enum group_address_mode mode;
    const struct conn_ops *ops;
    struct conn_limits limits;
    struct port ports[PORTS_MAX];
    uint32_t port_count;
    struct floating_ip *floating; /* NULL in the other modes */
    struct timer look;
    bool listening, holding, leaving, closed;
    uint64_t able_ms;    /* when this replica could last get a request answered; 0: never */
    uint64_t release_ms; /* when the floating address is to go; 0: not planned */
    uint64_t drained_ms; /* when a load balancer has noticed that this replica stops */
    uint64_t collected_ms, published_ms;
    uint32_t published_crc;
};

/* ---- listening ---- */

static int bind_ports(struct group_address *g, const char *host, uint16_t port, unsigned options,
                      struct err *err)
{
    uint32_t count = g->f->settings->fast_port && port > VIP_PORT_DISTANCE ? PORTS_MAX : 1;
    for (; g->port_count < count; g->port_count++) {
        struct port *p = &g->ports[g->port_count];
        p->number = (uint16_t)(port - g->port_count * VIP_PORT_DISTANCE);
        /* After an orderly close Java 4.9 waits for the time-out of each open request. A reset fails them at once. */
        int rc = listen_bind(host, p->number, options | LISTEN_RESETS, &p->fd, err);
        if (rc != 0)
            return rc;
    }
    return 0;
}

static int start_listening(struct group_address *g, struct err *err)
{
    for (struct port *p = g->ports; p < g->ports + g->port_count; p++) {
        if (p->listener)
            continue;
        int rc = listener_adopt(g->f->loop, p->fd, p->number, g->ops, &g->limits, g->f, &p->listener, err);
        if (rc != 0)
            return rc;
        p->fd = -1;
    }
    g->listening = true;
    return 0;
}

static void each_listener(struct group_address *g, void (*fn)(struct listener *l))
{
    for (uint32_t i = 0; g && i < g->port_count; i++)
        if (g->ports[i].listener)
            fn(g->ports[i].listener);
}

/* ---- telling the successor who is connected ---- */

struct collection {
    struct address_client *list;
    uint32_t count, cap;
};

static void collect_client(void *arg, struct conn *, const struct accepted_ends *ends)
{
    struct collection *c = arg;
    if (c->count == ADDRESS_CLIENTS_MAX)
        return;
    c->list = mem_grow(c->list, c->count, &c->cap, sizeof *c->list);
    const union addr *peer = &ends->peer;
    struct address_client *client = &c->list[c->count++];
    *client = (struct address_client){.client_port = htons(addr_port(peer)),
                                      .broker_port = htons(addr_port(&ends->local))};
    if (peer->any.sa_family == AF_INET)
        memcpy(client->ip, &peer->v4.sin_addr, sizeof peer->v4.sin_addr);
    else
        memcpy(client->ip, &peer->v6.sin6_addr, sizeof peer->v6.sin6_addr);
}

/* The list includes the gRPC port, which has the floating address too if it listens on all addresses. */
static void publish_clients(struct group_address *g, uint64_t now_ms)
{
    if (now_ms < g->collected_ms + COLLECT_MS)
        return;
    g->collected_ms = now_ms;
    struct collection c = {.list = mem_new(1, sizeof *c.list), .cap = 1};
    accepted_each_at(g->f->loop, floating_ip_address(g->floating), collect_client, &c);
    uint32_t crc = crc32c(0, c.list, c.count * sizeof *c.list);
    if (crc != g->published_crc || now_ms >= g->published_ms + REPUBLISH_MS) {
        address_clients_publish(g->f, c.list, c.count);
        g->published_crc = crc;
        g->published_ms = now_ms;
    }
    free(c.list);
}

/* ---- following the role ---- */

/* It leads, or it has caught up and can forward to the leader. */
static bool is_able(const struct front *f)
{
    const struct gate_role *role = gate_role(f->gate);
    if (role->leader == DL_NOBODY || role->leader == f->self)
        return role->serving;
    struct dl_node_status status;
    dl_node_status(f->node, &status);
    return status.core.joined && !status.replaying && f->transport->is_up(f->transport->impl, role->leader);
}

/* A consumer that the tickle has missed notices a vanished machine only when it writes to that connection.
 * Told to rebalance over its connection to our own address, it writes at once, and gets our reset.
 * This must not coincide with another reset: if one thread of Java's client writes while another closes the connection,
 * the client forgets to fail its long polls, and waits 30 s for them. */
static void on_announced(void *arg)
{
    const struct group_address *g = arg;
    clients_tell_consumers(g->f->clients);
}

static void close_client(void *, struct conn *conn, const struct accepted_ends *)
{
    conn_close(conn);
}

/* A connection that stayed open would reach nobody, but its long polls would go on taking messages. */
static void release_floating_ip(struct group_address *g)
{
    g->holding = false;
    g->release_ms = 0;
    accepted_each_at(g->f->loop, floating_ip_address(g->floating), close_client, NULL);
    group_address_disconnect(g); /* This waits for the resets, which need the address as their source. */
    floating_ip_release(g->floating);
}

static void move_floating_ip(struct group_address *g, uint64_t now_ms)
{
    const struct gate_role *role = gate_role(g->f->gate);
    if (role->serving) {
        g->release_ms = 0;
        g->holding = true;
        floating_ip_hold(g->floating, role->term, g->address_clients->list);
        g->address_clients->list = NULL;
        publish_clients(g, now_ms);
        return;
    }
    if (!g->holding)
        return;
    floating_ip_stop_announcing(g->floating);
    bool has_successor = role->leader != DL_NOBODY && role->leader != g->f->self;
    uint64_t due_ms = now_ms + (has_successor ? SUCCESSOR_MS : NO_LEADER_MS);
    if (g->release_ms == 0) /* The reset of their connection would not end them. */
        (void)go_polls_end_own(g->go_polls);
    if (g->release_ms == 0 || due_ms < g->release_ms)
        g->release_ms = due_ms;
    if (now_ms >= g->release_ms)
        release_floating_ip(g);
}

static void look(void *arg)
{
    struct group_address *g = arg;
    uint64_t now_ms = loop_now_ms(g->f->loop);
    if (is_able(g->f))
        g->able_ms = now_ms;
    struct err err;
    /* A shared port stays open without a leader: requests wait for one here, and a refused client would give up. */
    if (!g->listening && !g->leaving && g->able_ms != 0 && start_listening(g, &err) != 0)
        LOG_WARN_EVERY(10000, "the group address is not served", "cause=\"%s\"", err.text);
    if (g->floating)
        move_floating_ip(g, now_ms);
    timer_start(&g->look, g->able_ms == 0 || g->release_ms != 0 ? LOOK_SOON_MS : LOOK_LATER_MS);
}

void group_address_on_changed(struct group_address *g)
{
    if (g && !g->closed)
        look(g);
}

/* ---- questions ---- */

const char *group_address_trouble(const struct group_address *g)
{
    if (!g)
        return NULL;
    if (g->leaving)
        return "this replica is stopping";
    if (g->able_ms == 0)
        return "this replica has not caught up with a leader yet";
    if (!g->listening)
        return "the port of the group address cannot be opened";
    if (g->floating && gate_role(g->f->gate)->serving && !floating_ip_is_up(g->floating))
        return "the floating IP address is not on this machine";
    return NULL;
}

const char *group_address_refusal(const struct group_address *g)
{
    if (!g)
        return "groupAddress is not set";
    const char *trouble = group_address_trouble(g);
    if (trouble)
        return trouble;
    if (g->floating && !g->holding)
        return "the floating IP address belongs to the leader";
    /* An election must not take all replicas out of a load balancer. */
    uint64_t patience_ms = LOOK_LATER_MS + (uint64_t)g->f->settings->park_send_ms;
    if (g->mode == GROUP_ADDRESS_EXTERNAL && loop_now_ms(g->f->loop) > g->able_ms + patience_ms)
        return "no leader can be reached from here";
    return NULL;
}

uint32_t group_address_conns(const struct group_address *g)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; g && i < g->port_count; i++)
        sum += g->ports[i].listener ? listener_conns(g->ports[i].listener) : 0;
    return sum;
}

/* ---- a planned stop ---- */

void group_address_leave(struct group_address *g)
{
    if (!g)
        return;
    if (g->mode == GROUP_ADDRESS_EXTERNAL && !group_address_refusal(g))
        g->drained_ms = loop_now_ms(g->f->loop) + (uint64_t)g->f->settings->shutdown_drain_ms;
    if (g->mode == GROUP_ADDRESS_SHARED)
        each_listener(g, listener_stop_accepting);
    g->leaving = true;
}

bool group_address_is_leaving(const struct group_address *g)
{
    return g && (g->release_ms != 0 || loop_now_ms(g->f->loop) < g->drained_ms);
}

void group_address_pause(struct group_address *g)
{
    each_listener(g, listener_pause);
}

size_t group_address_waiting_bytes(const struct group_address *g)
{
    size_t sum = 0;
    for (uint32_t i = 0; g && i < g->port_count; i++)
        sum += g->ports[i].listener ? listener_waiting_bytes(g->ports[i].listener) : 0;
    return sum;
}

void group_address_disconnect(struct group_address *g)
{
    each_listener(g, listener_disconnect);
}

/* ---- life ---- */

static int open_mode(struct group_address *g, struct err *err)
{
    const struct settings *s = g->f->settings;
    char host[ADDR_HOST_MAX];
    uint16_t port;
    /* settings_group has looked. */
    ENSURE(addr_split(str_of(s->group_address), host, sizeof host, &port) == 0);
    if (g->mode == GROUP_ADDRESS_EXTERNAL)
        return 0;
    if (g->mode == GROUP_ADDRESS_SHARED) {
        int rc = bind_ports(g, s->listen_host, port, LISTEN_SHARED, err);
        for (uint32_t i = 0; rc == 0 && i < g->port_count; i++)
            rc = shared_port_claim(s, g->ports[i].number, &g->ports[i].claim_fd, err);
        return rc;
    }
    /* The port is open before the address arrives, so that no connection is refused. */
    int rc = bind_ports(g, host, port, LISTEN_ABSENT_ADDRESS, err);
    rc = rc != 0 ? rc : start_listening(g, err);
    return rc != 0
               ? rc
               : floating_ip_new(g->f->loop, host, s->group_interface, on_announced, g, &g->floating, err);
}

int group_address_open(struct front *f, struct address_clients *address_clients, struct go_polls *go_polls,
                       const struct conn_ops *ops, const struct conn_limits *limits,
                       struct group_address **out, struct err *err)
{
    if (!f->settings->group_address)
        return 0;
    struct group_address *g = mem_new(1, sizeof *g);
    *g = (struct group_address){.f = f,
                                .address_clients = address_clients,
                                .go_polls = go_polls,
                                .mode = (enum group_address_mode)f->settings->group_address_mode,
                                .ops = ops,
                                .limits = *limits,
                                .ports = {{.claim_fd = -1}, {.claim_fd = -1}}};
    timer_init(&g->look, f->loop, look, g);
    timer_start(&g->look, 0);
    *out = g;
    int rc = open_mode(g, err);
    return rc != 0 ? err_set(err, rc, "groupAddress: %s", err->text) : 0;
}

void group_address_close(struct group_address *g)
{
    if (!g)
        return;
    g->closed = true;
    timer_release(&g->look);
    group_address_disconnect(g);
    for (struct port *p = g->ports; p < g->ports + g->port_count; p++) {
        listener_close(p->listener);
        if (p->fd >= 0)
            close(p->fd);
        if (p->claim_fd >= 0)
            close(p->claim_fd);
    }
    g->port_count = 0;
    floating_ip_close(g->floating);
}

void group_address_free(struct group_address *g)
{
    if (g)
        floating_ip_free(g->floating);
    free(g);
}
