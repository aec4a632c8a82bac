/*
 * peers.c - sessions with the other replicas, see peers.h and peers_private.h.
 *
 * When one connection that was in use is lost, we close all four with that peer. It is one process: either it is gone,
 * or to begin anew costs a few milliseconds. Half a session would need rules of its own.
 *
 * A peer may restart, and say Hello, before we have seen its old connections end. Then the old session is ended first.
 * Otherwise the late news of it would end the new one.
 */
#include "dledger/net/peers.h"

#include <stdio.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/net/net_threads.h"
#include "common/net/resolve.h"
#include "common/tls/tls.h"
#include "dledger/net/peers_private.h"

static const struct conn_ops link_ops;

static struct link *link_new(struct dl_peers *p, struct conn *conn, bool outgoing)
{
    struct link *link = mem_new(1, sizeof *link);
    link->owner = p;
    link->conn = conn;
    link->outgoing = outgoing;
    p->serial = (p->serial + 1) & 0xFFFFFF;
    link->serial = p->serial;
    link->next = p->links;
    link->prevp = &p->links;
    if (p->links)
        p->links->prevp = &link->next;
    p->links = link;
    conn_set_data(conn, link);
    return link;
}

void link_write(struct link *link, enum wire_kind kind, uint32_t method, uint32_t call,
                const ProtobufCMessage *msg, size_t attached_len)
{
    uint8_t head[WIRE_OUT_MAX];
    size_t len = wire_write(head, kind, method, call, msg, attached_len);
    metric_add(&link->owner->counters.frames_out, 1);
    metric_add(&link->owner->counters.bytes_out, len + attached_len);
    conn_write(link->conn, head, len);
}

bool link_may_be(const struct link *link, dl_peer_t id)
{
    char name[WIRE_GROUP_MAX + 64];
    snprintf(name, sizeof name, "URI:ledgermq://replica/%s/n%u", link->owner->group, id - 1);
    return !conn_is_tls(link->conn) || tls_names_have(conn_peer_names(link->conn), name);
}

struct peer *peers_find(struct dl_peers *p, dl_peer_t id)
{
    for (uint32_t i = 0; i < p->count; i++)
        if (p->peers[i].id == id && id != DL_NOBODY)
            return &p->peers[i];
    return NULL;
}

/* Take the link out of its slot and close it; its on_close will find no peer. */
static void give_up(struct link **slot)
{
    struct link *link = *slot;
    if (!link)
        return;
    *slot = NULL;
    link->peer = NULL;
    conn_close(link->conn);
}

static void retry_later(struct peer *peer)
{
    timer_start(&peer->retry, peer->retry_ms);
    peer->retry_ms = peer->retry_ms * 2 > DL_PEERS_RETRY_MAX_MS ? DL_PEERS_RETRY_MAX_MS : peer->retry_ms * 2;
}

static bool is_ready(const struct link *link)
{
    return link && link->ready;
}

/* `reset`: its kernel ended the connection, so its process has probably died. */
static void session_lost(struct peer *peer, bool reset, const char *why)
{
    struct dl_peers *p = peer->owner;
    bool known = false;
    for (int c = 0; c < CHANNELS; c++)
        known = known || is_ready(peer->out[c]) || is_ready(peer->in[c]);
    for (int c = 0; c < CHANNELS; c++) {
        give_up(&peer->out[c]);
        give_up(&peer->in[c]);
    }
    peer->up = false;
    retry_later(peer);
    if (!known)
        return;
    LOG_INFO("peer lost", "self=n%u peer=n%u address=%s:%u why=\"%s\"", p->self - 1, peer->id - 1,
             peer->address.host, peer->address.port, why);
    metric_add(&p->counters.downs, 1);
    relays_fail_all(&peer->relays, ERR_CLOSED);
    p->hooks.on_down(p->hooks.arg, peer->id, reset);
}

/* A connection that we were making has come to nothing. Try both again; those that the peer has made to us stay. */
static void connect_failed(struct peer *peer, const char *why)
{
    if (!peer->told_away)
        LOG_WARN("peer away", "self=n%u peer=n%u address=%s:%u why=\"%s\"", peer->owner->self - 1,
                 peer->id - 1, peer->address.host, peer->address.port, why);
    peer->told_away = true;
    for (int c = 0; c < CHANNELS; c++)
        give_up(&peer->out[c]);
    retry_later(peer);
}

static void forget(struct peer *peer, const char *why)
{
    session_lost(peer, false, why);
    timer_stop(&peer->retry);
    peer->id = DL_NOBODY;
}

static void on_retry(void *arg)
{
    struct peer *peer = arg;
    const struct conn_limits limits = {.frame_max_bytes = WIRE_FRAME_MAX,
                                       .frame_min_bytes = WIRE_HEAD,
                                       .out_max_bytes = DL_PEERS_OUT_MAX,
                                       .look_up_ms = RESOLVE_SLOW_MS,
                                       .connect_ms = DL_PEERS_CONNECT_MS,
                                       .tls = peer->owner->client_tls,
                                       .handshake_ms = DL_PEERS_HANDSHAKE_MS};
    if (members_slot(&peer->owner->members, peer->id) == MEMBERS_NO_SLOT && !peer->in[CONTROL] &&
        !peer->in[DATA]) {
        forget(peer, "a guest has left");
        return;
    }
    for (int c = 0; c < CHANNELS; c++) {
        if (peer->out[c])
            continue;
        struct conn *conn = conn_connect(peer->owner->loop, peer->address.host, peer->address.port, &link_ops,
                                         &limits, peer->owner);
        struct link *link = link_new(peer->owner, conn, true);
        link->peer = peer;
        link->channel = (enum channel)c;
        peer->out[c] = link;
    }
}

struct peer *peers_add(struct dl_peers *p, dl_peer_t id, const struct dl_address *address)
{
    uint32_t slot = 0;
    while (slot < p->count && p->peers[slot].id != DL_NOBODY)
        slot++;
    if (slot == PEERS_SLOTS)
        return NULL;
    struct peer *peer = &p->peers[slot];
    if (slot == p->count) {
        p->count++;
        peer->owner = p;
        relays_init(&peer->relays, p->loop, &p->counters.relay_timeouts);
        timer_init(&peer->retry, p->loop, on_retry, peer);
    }
    peer->id = id;
    peer->address = *address;
    peer->list = p->members.index;
    peer->origin = peer->level = 0;
    peer->told_away = false;
    peer->retry_ms = DL_PEERS_RETRY_MIN_MS;
    timer_start(&peer->retry, 0);
    return peer;
}

/* The old machine may still run. If we counted its vote while others count the new one's, there could be two
 * majorities. */
void peers_locate(struct peer *peer, const struct dl_address *address, dl_index_t list)
{
    bool moved = !members_same_address(&peer->address, address);
    peer->address = *address;
    peer->list = list;
    if (moved)
        session_lost(peer, false, "it has a new address");
}

static void call_members(struct dl_peers *p)
{
    for (uint32_t i = 0; i < p->members.count; i++) {
        struct peer *peer = peers_find(p, p->members.id[i]);
        if (peer)
            peers_locate(peer, &p->members.address[i], p->members.index);
        else if (p->members.id[i] != p->self)
            peers_add(p, p->members.id[i], &p->members.address[i]);
    }
}

/* A removed replica stays connected, as a guest, until its removal is committed. When it connects again after that,
 * service.c tells it that it was removed. */
static void set_members(void *impl, const struct dl_members *newest, const struct dl_members *committed)
{
    struct dl_peers *p = impl;
    p->members = *newest;
    p->committed = *committed;
    p->origin = members_origin(newest);
    uint32_t guests = 0;
    for (struct peer *peer = p->peers; peer < p->peers + p->count; peer++) {
        if (peer->id == DL_NOBODY)
            continue;
        if (peers_is_removed(p, peer->id) || peers_is_foreign(p, peer->origin))
            forget(peer, "it is no member of this group");
        else if (members_slot(newest, peer->id) == MEMBERS_NO_SLOT && ++guests > PEERS_SLOTS - DL_PEERS_MAX)
            forget(peer, "a member needs the place of this guest");
    }
    call_members(p);
}

void peers_welcomed(struct link *link)
{
    struct peer *peer = link->peer;
    struct dl_peers *p = peer->owner;
    link->ready = true;
    if (peer->up || !is_ready(peer->out[CONTROL]) || !is_ready(peer->out[DATA]))
        return;
    peer->up = true;
    peer->told_away = false;
    peer->retry_ms = DL_PEERS_RETRY_MIN_MS;
    LOG_INFO("peer up", "self=n%u peer=n%u address=%s:%u format=%u level=%u", p->self - 1, peer->id - 1,
             peer->address.host, peer->address.port, link->format, peer->level);
    metric_add(&p->counters.ups, 1);
    p->hooks.on_up(p->hooks.arg, peer->id);
}

void peers_admit(struct link *link, struct peer *peer, enum channel channel)
{
    for (int c = 0; c < CHANNELS; c++) /* the machine that a member has left makes way for the new one */
        if (peer->in[c] && peer->in[c]->elsewhere && !link->elsewhere)
            give_up(&peer->in[c]);
    if (peer->in[channel])
        session_lost(peer, true, "peer began a new session");
    peer->in[channel] = link;
    link->peer = peer;
    link->channel = channel;
    link->ready = true;
    conn_raise_frame_max(link->conn, WIRE_FRAME_MAX);
    if (!peer->out[CONTROL] && !peer->out[DATA]) { /* it lives, so there is no need to wait any longer */
        peer->retry_ms = DL_PEERS_RETRY_MIN_MS;
        retry_later(peer);
    }
}

/* Connections that say no Hello would take the places of the members' ones. */
static void close_strangers(struct dl_peers *p)
{
    for (struct link *link = p->links; link; link = link->next) {
        if (!link->outgoing && !link->ready && ++link->pings_missed > DL_PEERS_PINGS_MISSED)
            conn_close(link->conn);
    }
}

static void on_ping(void *arg)
{
    struct dl_peers *p = arg;
    timer_start(&p->ping, DL_PEERS_PING_MS);
    close_strangers(p);
    for (uint32_t i = 0; i < p->count; i++) {
        struct peer *peer = &p->peers[i];
        for (int c = 0; c < CHANNELS; c++) {
            struct link *link = peer->out[c];
            if (!link || !conn_is_open(link->conn))
                continue;
            /* Counted in pings, not in time. If our own process was stopped for a minute, nothing was read for a
             * minute, but the peer is well. */
            uint64_t read_ms = conn_last_read_ms(link->conn);
            link->pings_missed = read_ms == link->seen_read_ms ? link->pings_missed + 1 : 0;
            link->seen_read_ms = read_ms;
            if (link->pings_missed > DL_PEERS_PINGS_MISSED) {
                if (link->ready)
                    session_lost(peer, false, "no sign of life");
                else
                    connect_failed(peer, "it takes the connection and says nothing");
                break;
            }
            if (link->ready)
                asking_ping(link);
        }
    }
}

/* It gets no Hello. Whoever may answer one can acknowledge entries, and tell us that we were removed from the group. */
static void refuse_impostor(struct link *link)
{
    struct dl_peers *p = link->owner;
    struct peer *peer = link->peer;
    metric_add(&p->counters.refused, 1);
    LOG_WARN_EVERY(5000, "replica has another one's certificate",
                   "group=%s self=n%u peer=n%u address=%s:%u certified=\"%.200s\"", p->group, p->self - 1,
                   peer->id - 1, peer->address.host, peer->address.port, conn_peer_names(link->conn));
    connect_failed(peer, "its certificate is not that of this replica");
}

static void link_on_open(struct conn *conn)
{
    struct link *link = conn_data(conn);
    if (!link)
        link_new(conn_user(conn), conn, false);
    else if (link->peer && link_may_be(link, link->peer->id))
        asking_hello(link);
    else if (link->peer)
        refuse_impostor(link);
}

static void link_on_frame(struct conn *conn, const uint8_t *frame, size_t len)
{
    struct link *link = conn_data(conn);
    if (!link->owner || (!link->peer && (link->outgoing || link->ready)))
        return; /* given up */
    struct dl_peers *p = link->owner;
    struct err err;
    metric_add(&p->counters.frames_in, 1);
    metric_add(&p->counters.bytes_in, len);
    if (service_frame(link, frame, len, &err) == 0)
        return;
    metric_add(&p->counters.malformed, 1);
    LOG_WARN_EVERY(1000, "bad replica frame", "self=n%u from=%s %s", p->self - 1, conn_peer(conn), err.text);
    if (link->peer)
        session_lost(link->peer, false, "bad frame");
    else
        conn_close(conn);
}

static void link_on_close(struct conn *conn, int why)
{
    struct link *link = conn_data(conn);
    if (!link)
        return;
    struct peer *peer = link->owner ? link->peer : NULL;
    if (peer && link->ready)
        session_lost(peer, why == ERR_CLOSED || why == ERR_IO, conn_why_text(conn));
    else if (peer)
        connect_failed(peer, conn_why_text(conn));
    if (link->owner) {
        *link->prevp = link->next;
        if (link->next)
            link->next->prevp = link->prevp;
    }
    free(link);
}

static const struct conn_ops link_ops = {
    .on_frame = link_on_frame, .on_open = link_on_open, .on_close = link_on_close};

static int check_opts(const struct dl_peers_opts *o, uint16_t *port, struct err *err)
{
    size_t group_len = strlen(o->group);
    if (group_len == 0 || group_len > WIRE_GROUP_MAX)
        return err_set(err, ERR_INVALID, "group name of %zu bytes", group_len);
    if (o->count == 0 || o->count > DL_PEERS_MAX)
        return err_set(err, ERR_INVALID, "%u peers, 1..%d are possible", o->count, DL_PEERS_MAX);
    bool found = false;
    for (uint32_t i = 0; i < o->count; i++) {
        const struct dl_peer_addr *a = &o->peers[i];
        if (a->id == DL_NOBODY || a->port == 0 || strlen(a->host) > DL_HOST_MAX)
            return err_set(err, ERR_INVALID, "peer %.64s:%u: bad id, host or port", a->host, a->port);
        for (uint32_t k = 0; k < i; k++) {
            if (o->peers[k].id == a->id)
                return err_set(err, ERR_INVALID, "peer n%u is there twice", a->id - 1);
        }
        if (a->id == o->self) {
            found = true;
            *port = a->port;
        }
    }
    return found ? 0 : err_set(err, ERR_INVALID, "self n%u is not among the peers", o->self - 1);
}

static void fill_members(struct dl_peers *p, const struct dl_peers_opts *opts)
{
    p->members.count = opts->count;
    for (const struct dl_peer_addr *row = opts->peers; row < opts->peers + opts->count; row++) {
        uint32_t slot = 0;
        for (uint32_t i = 0; i < opts->count; i++)
            slot += opts->peers[i].id < row->id;
        p->members.id[slot] = row->id;
        strcpy(p->members.address[slot].host, row->host);
        p->members.address[slot].port = row->port;
    }
}

int dl_peers_open(const struct dl_peers_opts *opts, struct dl_peers **out, struct dl_transport *transport,
                  struct err *err)
{
    /* A stranger's handshake never runs on the loop, and a member's never waits behind those of clients. The link
     * itself lives on the loop, so that a heartbeat waits for no other thread. */
    static const struct net_threads_options one_acceptor = {.acceptors = 1};
    const struct conn_limits limits = {.frame_max_bytes = WIRE_STRANGER_MAX,
                                       .frame_min_bytes = WIRE_HEAD,
                                       .out_max_bytes = DL_PEERS_OUT_MAX,
                                       .idle_ms = DL_PEERS_IDLE_MS,
                                       .conns_max = 16 * DL_PEERS_MAX,
                                       .is_for_replicas = true,
                                       .tls = opts->server_tls,
                                       .threads = net_threads_new(opts->loop, &one_acceptor),
                                       .handshake_ms = DL_PEERS_HANDSHAKE_MS};
    wire_check_methods();
    uint16_t port = 0;
    int rc = check_opts(opts, &port, err);
    if (rc)
        return rc;
    struct dl_peers *p = mem_new(1, sizeof *p);
    p->loop = opts->loop;
    p->self = opts->self;
    p->level = opts->level;
    p->hooks = opts->hooks;
    memcpy(p->group, opts->group, strlen(opts->group));
    service_init(p);
    asking_init(p);
    rc = listener_open(p->loop, opts->listen_host, port, &link_ops, &limits, p, &p->listener, err);
    if (rc) {
        free(p);
        return rc;
    }
    p->client_tls = tls_ref(opts->client_tls);
    timer_init(&p->ping, p->loop, on_ping, p);
    timer_start(&p->ping, DL_PEERS_PING_MS);
    fill_members(p, opts);
    call_members(p);
    asking_fill_transport(p, transport);
    transport->set_members = set_members;
    *out = p;
    return 0;
}

void dl_peers_close(struct dl_peers *p)
{
    if (!p)
        return;
    for (struct link *link = p->links; link; link = link->next) {
        link->owner = NULL;
        conn_close(link->conn);
    }
    listener_close(p->listener);
    tls_unref(p->client_tls);
    timer_release(&p->ping);
    for (uint32_t i = 0; i < p->count; i++) {
        timer_release(&p->peers[i].retry);
        relays_release(&p->peers[i].relays);
    }
    free(p);
}

uint32_t dl_peers_origin(struct dl_peers *p, dl_peer_t id)
{
    const struct peer *peer = peers_find(p, id);
    return peer ? peer->origin : 0;
}

struct dl_peers_counters *dl_peers_counters(struct dl_peers *p)
{
    return &p->counters;
}
