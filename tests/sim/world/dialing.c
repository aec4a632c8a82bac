/* dialing.c - a broker's own connections; see dialing.h. A parcel without a frame ends a connection. */
#include "tests/sim/world/dialing.h"

#include "broker/process/hooks.h"
#include "common/auth/credentials.h"
#include "common/base/mem.h"
#include "common/net/conn.h"
#include "tests/lib/chance.h"
#include "tests/sim/replica/parts.h"
#include "tests/sim/world/nameserver.h"
#include "tests/sim/world/pipe.h"
#include "tests/sim/world/process.h"
#include "tests/sim/world/sockets.h"
#include "tests/sim/world/stand_in.h"

#define RETRANSMIT_US (200 * MS)
#define STILL_ARRIVE  0.5 /* The chance that the kernel has taken what was written before a close. */

/* Events point to it, so it lasts as long as the world. */
struct dialed {
    struct conn_head kind; /* first */
    struct dialed *older;
    struct replica *owner;
    struct replica *server; /* NULL: the nameserver */
    uint32_t place;         /* of the server */
    const struct conn_ops *ops;
    void *data;
    bool is_connected;
    bool is_closed;      /* The owner hears nothing more. */
    struct conn *socket; /* at the server, while that has it open */
    struct pipe requests, answers;
    uint64_t connect_by_us, last_read_ms;
};

static struct dialed *dialed_of(const struct conn *conn)
{
    struct dialed *d = (struct dialed *)(uintptr_t)conn;
    ENSURE(d->kind.is_dialed);
    return d;
}

static struct conn *conn_of(struct dialed *d)
{
    return (struct conn *)d;
}

static uint64_t delay_us(struct world *w)
{
    return rng_between(&w->rng, w->tune.net_min_us, w->tune.net_max_us);
}

static void write_to(struct pipe *pipe, struct buf *frame)
{
    struct parcel *p = mem_new(1, sizeof *p);
    p->frame = frame;
    pipe_write(pipe, p, delay_us(pipe->w));
}

static bool is_cut_outward(const struct dialed *d)
{
    return d->owner->w->cluster->is_cut[d->owner->w->group][d->place];
}

static bool is_cut_inward(const struct dialed *d)
{
    return d->owner->w->cluster->is_cut[d->place][d->owner->w->group];
}

/* ---- the server's side ---- */

static void close_socket(struct dialed *d)
{
    if (d->socket)
        socket_close(d->socket);
    d->socket = NULL;
}

static void on_answer(void *arg, const struct buf *frame)
{
    struct dialed *d = arg;
    if (!frame)
        d->socket = NULL;
    if (!d->is_closed)
        write_to(&d->answers, frame ? buf_copy(frame->data, frame->len) : NULL);
}

static uint64_t deliver_request(void *arg, const struct parcel *p)
{
    struct dialed *d = arg;
    if (!d->is_connected)
        return delay_us(d->owner->w);
    if (is_cut_outward(d))
        return RETRANSMIT_US;
    if (!p->frame)
        close_socket(d);
    else if (d->socket)
        socket_send(d->socket, buf_ref(p->frame));
    else if (!d->server && !d->is_closed)
        write_to(&d->answers, nameserver_answer(d->owner->w->cluster->nameserver, p->frame));
    return 0;
}

/* ---- the owner's side ---- */

static void end(struct dialed *d, int why)
{
    d->is_closed = true;
    pipe_clear(&d->requests);
    pipe_clear(&d->answers);
    replica_turn_begin(d->owner);
    d->ops->on_close(conn_of(d), why);
    replica_turn_end(d->owner);
}

static uint64_t deliver_answer(void *arg, const struct parcel *p)
{
    struct dialed *d = arg;
    uint64_t wait_us = is_cut_inward(d) ? RETRANSMIT_US : replica_paused_us(d->owner);
    if (wait_us > 0)
        return wait_us;
    if (!p->frame) {
        end(d, ERR_IO);
        return 0;
    }
    d->last_read_ms = replica_now_ms(d->owner);
    replica_turn_begin(d->owner);
    d->ops->on_frame(conn_of(d), p->frame->data, p->frame->len);
    replica_turn_end(d->owner);
    return 0;
}

static void complete(struct dialed *d)
{
    d->is_connected = true;
    if (d->server) {
        d->owner->w->count.group_connections++;
        replica_turn_begin(d->server);
        d->socket = socket_open(d->server->w->sockets, d->server, &hooks_for_clients, on_answer, d);
    }
    replica_turn_begin(d->owner);
    d->ops->on_open(conn_of(d));
    replica_turn_end(d->owner);
}

static void try_to_connect(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct dialed *d = arg;
    struct world *w = d->owner->w;
    (void)unused, (void)unused_too;
    if (d->is_closed)
        return;
    if (replica_paused_us(d->owner) > 0)
        world_after(w, replica_paused_us(d->owner), try_to_connect, d, 0, 0);
    else if (w->now_us >= d->connect_by_us)
        end(d, ERR_TIMEOUT);
    else if (is_cut_outward(d) || is_cut_inward(d))
        world_after(w, RETRANSMIT_US, try_to_connect, d, 0, 0);
    else if (d->server && !replica_alive(d->server))
        end(d, ERR_IO);
    else
        complete(d);
}

STAND_IN(conn_connect);
struct conn *__wrap_conn_connect(struct loop *loop, const char *host, uint16_t port,
                                 const struct conn_ops *ops, const struct conn_limits *limits, void *user)
{
    struct replica *owner = process_owner(loop);
    struct world *w = owner->w;
    (void)user;
    ENSURE(w->cluster);
    struct replica *server = strcmp(host, SIM_NAMESERVER_HOST) == 0
                                 ? NULL
                                 : nameserver_resolve(w->cluster->nameserver, host, port);
    struct dialed *d = world_alloc(w, sizeof *d);
    *d = (struct dialed){.kind.is_dialed = true,
                         .older = w->cluster->dialed,
                         .owner = owner,
                         .server = server,
                         .place = server ? server->w->group : NAMESERVER_PLACE,
                         .ops = ops,
                         .connect_by_us = w->now_us + limits->connect_ms * MS};
    w->cluster->dialed = d;
    pipe_init(&d->requests, w, deliver_request, d);
    pipe_init(&d->answers, w, deliver_answer, d);
    world_after(w, 2 * delay_us(w), try_to_connect, d, 0, 0);
    return conn_of(d);
}

void dialed_write(struct conn *conn, struct buf *frame)
{
    struct dialed *d = dialed_of(conn);
    if (replica_is_dying(d->owner))
        buf_unref(frame);
    else
        write_to(&d->requests, frame);
}

/* caller.c has detached itself from a connection that it closes, and needs no on_close. */
void dialed_close(struct conn *conn)
{
    struct dialed *d = dialed_of(conn);
    ENSURE(!d->data);
    d->is_closed = true;
    pipe_clear(&d->answers);
    if (!d->is_connected || !rng_chance(&d->owner->w->rng, STILL_ARRIVE))
        pipe_clear(&d->requests);
    if (d->is_connected)
        write_to(&d->requests, NULL);
}

STAND_IN(conn_data);
void *__wrap_conn_data(const struct conn *conn)
{
    return dialed_of(conn)->data;
}

STAND_IN(conn_set_data);
void __wrap_conn_set_data(struct conn *conn, void *data)
{
    dialed_of(conn)->data = data;
}

STAND_IN(conn_last_read_ms);
uint64_t __wrap_conn_last_read_ms(const struct conn *conn)
{
    return dialed_of(conn)->last_read_ms;
}

STAND_IN(conn_why_text);
const char *__wrap_conn_why_text(const struct conn *conn)
{
    return dialed_of(conn)->is_connected ? "reset" : "not connected";
}

STAND_IN(conn_tls_failed);
bool __wrap_conn_tls_failed(const struct conn *conn)
{
    (void)conn;
    return false;
}

/* Without TLS a broker has no credentials: it seals its requests with the cluster key. */
STAND_IN(credentials_of);
struct credentials *__wrap_credentials_of(struct loop *loop)
{
    (void)loop;
    return NULL;
}

/* ---- all connections ---- */

void dialing_reset(struct world *w)
{
    for (struct dialed *d = w->cluster->dialed; d; d = d->older) {
        if (d->owner->w != w || d->is_closed || !d->socket)
            continue;
        w->count.group_resets++;
        pipe_clear(&d->requests);
        pipe_clear(&d->answers);
        close_socket(d);
        write_to(&d->answers, NULL);
    }
}

void dialing_release(struct sim_cluster *c)
{
    for (struct dialed *d = c->dialed; d; d = d->older) {
        pipe_clear(&d->requests);
        pipe_clear(&d->answers);
    }
}
