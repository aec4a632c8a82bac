/* sockets.c - see sockets.h. A parcel without a frame ends a connection. */
#include "tests/sim/world/sockets.h"

#include <arpa/inet.h>
#include <sys/param.h>

#include "common/base/mem.h"
#include "common/net/conn_thread.h"
#include "tests/lib/chance.h"
#include "tests/sim/replica/parts.h"
#include "tests/sim/world/dialing.h"
#include "tests/sim/world/pipe.h"
#include "tests/sim/world/process.h"
#include "tests/sim/world/stand_in.h"

#define DELAY_MAX_US (5 * MS) /* Slow networks are between the replicas. */
#define CLIENT_IP    0x0A000101u

/* Events may point to its pipes, so one that has ended is not freed but used again. */
struct conn {
    struct conn_head kind; /* first */
    LIST_ENTRY(conn) link;
    struct sockets *all;
    uint64_t id;
    union addr peer;
    struct replica *server; /* NULL: its side is closed. */
    const struct conn_ops *ops;
    bool is_closing; /* The server is being told of its end, or will be. */
    bool is_paused;  /* The server reads nothing. */
    socket_fn fn;    /* NULL: the client's side is closed. */
    void *arg;
    struct pipe to_server, to_client;
    struct buf *head; /* The server has written the beginning of a frame. */
};

struct sockets {
    struct world *w;
    LIST_HEAD(, conn) open, spare;
    uint64_t last_id;
};

static void write_to(struct pipe *pipe, struct buf *frame)
{
    struct world *w = pipe->w;
    struct parcel *p = mem_new(1, sizeof *p);
    p->frame = frame;
    pipe_write(pipe, p, rng_between(&w->rng, w->tune.net_min_us, MIN(w->tune.net_max_us, DELAY_MAX_US)));
}

static void recycle_if_closed(struct conn *c)
{
    if (c->server || c->fn)
        return;
    pipe_clear(&c->to_server);
    pipe_clear(&c->to_client);
    LIST_REMOVE(c, link);
    LIST_INSERT_HEAD(&c->all->spare, c, link);
}

/* ---- the replica's side ---- */

static void close_server_side(struct conn *c)
{
    c->is_closing = true;
    c->ops->on_close(c, ERR_CLOSED);
    c->is_closing = false;
    c->server = NULL;
    pipe_clear(&c->to_server);
    write_to(&c->to_client, NULL);
    recycle_if_closed(c);
}

static uint64_t deliver_to_server(void *arg, const struct parcel *p)
{
    struct conn *c = arg;
    struct replica *r = c->server;
    if (replica_paused_us(r) > 0)
        return replica_paused_us(r);
    if (c->is_paused)
        return DELAY_MAX_US;
    replica_turn_begin(r);
    if (p->frame)
        c->ops->on_frame(c, p->frame->data, p->frame->len);
    else
        close_server_side(c);
    replica_turn_end(r);
    return 0;
}

void sockets_on_end(struct sockets *s, const struct replica *r)
{
    for (struct conn *c = LIST_FIRST(&s->open), *next; c; c = next) {
        next = LIST_NEXT(c, link);
        if (c->server == r)
            close_server_side(c);
    }
}

STAND_IN(conn_write_buf);
void __wrap_conn_write_buf(struct conn *c, struct buf *b)
{
    if (c->kind.is_dialed) {
        dialed_write(c, b);
        return;
    }
    b = frame_join(c->head, b);
    c->head = NULL;
    if (b->len < sizeof(uint32_t) + get_be32(b->data))
        c->head = b;
    else if (c->fn && !replica_is_dying(c->server))
        write_to(&c->to_client, b);
    else
        buf_unref(b);
}

STAND_IN(conn_write);
void __wrap_conn_write(struct conn *conn, const void *data, size_t len)
{
    __wrap_conn_write_buf(conn, buf_copy(data, len));
}

STAND_IN(conn_close);
void __wrap_conn_close(struct conn *c)
{
    if (c->kind.is_dialed)
        dialed_close(c);
    else
        world_fail(c->all->w, "L1: n%u closes the connection of a well-behaved client", c->server->id - 1);
}

/* Access control closes a connection that names no user in time, for instance because of a partition. */
STAND_IN(conn_close_after_write);
void __wrap_conn_close_after_write(struct conn *c)
{
    if (!c->all->w->tune.has_access_control)
        __wrap_conn_close(c);
    c->is_closing = true;
    c->is_paused = false;
    pipe_clear(&c->to_server);
    write_to(&c->to_server, NULL);
}

STAND_IN(conn_pause);
void __wrap_conn_pause(struct conn *c, bool paused)
{
    c->is_paused = paused;
}

/* The simulated sockets have no turns in which one could come first. */
STAND_IN(conn_prioritize);
void __wrap_conn_prioritize(struct conn *c)
{
    (void)c;
}

STAND_IN(conn_by_id);
struct conn *__wrap_conn_by_id(struct loop *loop, uint64_t id)
{
    const struct replica *r = process_owner(loop);
    struct conn *c = LIST_FIRST(&r->w->sockets->open);
    while (c && c->id != id)
        c = LIST_NEXT(c, link);
    return c && c->server == r ? c : NULL;
}

STAND_IN(conn_is_open);
bool __wrap_conn_is_open(const struct conn *c)
{
    return !c->is_closing;
}

STAND_IN(conn_is_tls);
bool __wrap_conn_is_tls(const struct conn *c)
{
    (void)c;
    return false;
}

STAND_IN(conn_id);
uint64_t __wrap_conn_id(const struct conn *c)
{
    return c->id;
}

STAND_IN(conn_user);
void *__wrap_conn_user(const struct conn *c)
{
    return &c->server->modules.f;
}

STAND_IN(conn_loop);
struct loop *__wrap_conn_loop(const struct conn *c)
{
    return c->server->loop;
}

STAND_IN(conn_note);
const void *__wrap_conn_note(const struct conn *c)
{
    (void)c;
    return NULL;
}

STAND_IN(conn_has_thread);
bool __wrap_conn_has_thread(const struct conn *c)
{
    (void)c;
    return false;
}

STAND_IN(conn_waiting_bytes);
size_t __wrap_conn_waiting_bytes(const struct conn *c)
{
    (void)c;
    return 0;
}

STAND_IN(conn_peer);
const char *__wrap_conn_peer(const struct conn *c)
{
    (void)c;
    return "client";
}

STAND_IN(conn_peer_address);
const union addr *__wrap_conn_peer_address(const struct conn *c)
{
    return &c->peer;
}

/* ---- the client's side ---- */

static uint64_t deliver_to_client(void *arg, const struct parcel *p)
{
    struct conn *c = arg;
    socket_fn fn = c->fn;
    void *client = c->arg;
    if (!p->frame) {
        c->fn = NULL;
        recycle_if_closed(c);
    }
    fn(client, p->frame);
    return 0;
}

static struct conn *take_spare(struct sockets *s)
{
    struct conn *c = LIST_FIRST(&s->spare);
    if (c) {
        LIST_REMOVE(c, link);
        return c;
    }
    c = mem_new(1, sizeof *c);
    c->all = s;
    pipe_init(&c->to_server, s->w, deliver_to_server, c);
    pipe_init(&c->to_client, s->w, deliver_to_client, c);
    return c;
}

struct conn *socket_open(struct sockets *s, struct replica *r, const struct conn_ops *ops, socket_fn fn,
                         void *arg)
{
    struct conn *c = take_spare(s);
    LIST_INSERT_HEAD(&s->open, c, link);
    c->id = ++s->last_id;
    c->peer.v4 = (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)c->id), .sin_addr.s_addr = htonl(CLIENT_IP)};
    c->server = r;
    c->is_paused = false;
    c->fn = fn;
    c->arg = arg;
    c->ops = ops;
    if (ops->on_open)
        ops->on_open(c);
    return c;
}

void socket_send(struct conn *c, struct buf *frame)
{
    if (c->server)
        write_to(&c->to_server, frame);
    else
        buf_unref(frame);
}

void socket_close(struct conn *c)
{
    c->fn = NULL;
    pipe_clear(&c->to_client);
    socket_send(c, NULL);
    recycle_if_closed(c);
}

/* ---- life ---- */

struct sockets *sockets_new(struct world *w)
{
    struct sockets *s = mem_new(1, sizeof *s);
    s->w = w;
    return s;
}

static void free_all(struct conn *c)
{
    for (struct conn *next; c; c = next) {
        next = LIST_NEXT(c, link);
        pipe_clear(&c->to_server);
        pipe_clear(&c->to_client);
        free(c);
    }
}

void sockets_free(struct sockets *s)
{
    free_all(LIST_FIRST(&s->open));
    free_all(LIST_FIRST(&s->spare));
    free(s);
}
