/*
 * conn.c - the life of a connection: its id, what it holds, its deadlines and its end. conn_internal.h names the other
 * parts. Ends are reported from one place (net_report_closed), never from inside a call of the user.
 */
#include "common/net/conn.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/net/conn_internal.h"
#include "common/net/conn_proxy.h"
#include "common/net/conn_tls.h"
#include "common/runtime/loop_internal.h"
#include "common/tls/tls.h"

#define CONN_SLOTS_FIRST 64u
#define CONN_DRAIN_MS    5000u /* conn_close_after_write gives the peer so long to take the rest */

static void on_deadline(evutil_socket_t fd, short what, void *arg);

/* ---- slots and life ---- */

static void grow_slots(struct net *net)
{
    uint32_t cap = net->slot_cap == 0 ? CONN_SLOTS_FIRST : net->slot_cap * 2;
    net->slots = mem_resize(net->slots, cap, sizeof(struct conn *));
    net->free_slots = mem_resize(net->free_slots, cap, sizeof *net->free_slots);
    for (uint32_t slot = cap; slot-- > net->slot_cap;) {
        net->slots[slot] = NULL;
        net->free_slots[net->free_count++] = slot;
    }
    net->slot_cap = cap;
}

bool net_has_free_slot(struct net *net)
{
    if (net->free_count == 0 && net->slot_cap < CONN_SLOTS_MAX)
        grow_slots(net);
    return net->free_count > 0;
}

void conn_take_slot(struct conn *conn, struct net *net)
{
    /* Shared by all loops of the process, so that no two connections ever have the same id. */
    static _Atomic uint64_t last_serial;
    loop_ensure_thread(net->loop);
    ENSURE(net_has_free_slot(net)); /* a process has fewer descriptors than CONN_SLOTS_MAX */
    uint32_t slot = net->free_slots[--net->free_count];
    net->slots[slot] = conn;
    conn->id = (atomic_fetch_add(&last_serial, 1) + 1) << CONN_SLOT_BITS | slot;
    conn->net = net;
    ENSURE(evtimer_assign(&conn->ev_timer, loop_base(net->loop), on_deadline, conn) == 0);
}

struct conn *conn_new(struct net *net, const struct conn_ops *ops, const struct conn_limits *limits,
                      void *user)
{
    struct conn *conn = mem_new(1, sizeof *conn);
    conn_take_slot(conn, net);
    conn->ops = ops;
    conn->user = user;
    conn->limits = *limits;
    tls_ref(limits->tls);
    conn->fd = -1;
    conn->born_ms = conn->last_read_ms = conn->last_write_ms = loop_now_ms(net->loop);
    if (!limits->unframed)
        framer_init(&conn->in, limits->frame_min_bytes, limits->frame_max_bytes);
    return conn;
}

/* The output of a carried connection is counted once, on the side that speaks the protocol. */
static size_t bytes_held(const struct conn *conn)
{
    if (conn->state == CONN_CLOSED || conn->state == CONN_MOVING)
        return 0;
    size_t in = conn->stand_in ? conn->stand_in->held_bytes : conn->in.cap;
    if (conn->stream)
        in += conn_tls_held_bytes(conn);
    bool counts_output = conn->limits.thread_ops ? !conn->stand_in : !conn->carried;
    return counts_output ? in + conn_waiting_bytes(conn) : in;
}

bool conn_weigh(struct conn *conn)
{
    struct listener *l = conn->listener;
    if (!l)
        return true;
    if (conn->carried && conn->state == CONN_OPEN)
        conn->carried->on_progress(conn);
    size_t holds = bytes_held(conn);
    if (holds != conn->weighed)
        l->held_bytes += (uint64_t)holds - conn->weighed;
    conn->weighed = holds;
    uint64_t max = l->limits.all_max_bytes;
    return max == 0 || l->held_bytes <= max || (uint64_t)holds * l->conns <= max;
}

void conn_holds_too_much(struct conn *conn)
{
    LOG_WARN_EVERY(CONN_LOG_EVERY_MS, "connections hold too much", "peer=%s in=%u out=%zu all=%llu max=%llu",
                   conn->peer_text, conn->in.cap, conn->out.bytes,
                   (unsigned long long)conn->listener->held_bytes,
                   (unsigned long long)conn->listener->limits.all_max_bytes);
    conn_end(conn, ERR_BUSY);
}

void conn_check_weight(struct conn *conn)
{
    if (!conn_weigh(conn) && conn->state == CONN_OPEN)
        conn_holds_too_much(conn);
}

void listener_free_when_done(struct listener *l)
{
    if (l->fd >= 0 || l->conns > 0 || l->kept)
        return;
    tls_unref(l->limits.tls);
    free(l);
}

/* Give up its places in the loop and the listener. */
static void leave_net(struct conn *conn)
{
    struct net *net = conn->net;
    uint32_t slot = (uint32_t)conn->id & (CONN_SLOTS_MAX - 1);
    net->slots[slot] = NULL;
    net->free_slots[net->free_count++] = slot;
    if (conn->listener && !conn->carried) {
        conn->listener->conns--;
        listener_free_when_done(conn->listener);
    }
    conn->listener = NULL;
    conn->net = NULL;
}

static void conn_free(struct conn *conn)
{
    if (conn->stand_in)
        conn->stand_in->ops->release(conn);
    framer_release(&conn->in);
    tls_unref(conn->limits.tls);
    free(conn->peer_names);
    free(conn);
}

/* Its loop calls it no more. */
static void withdraw(struct conn *conn)
{
    event_del(&conn->ev_timer);
    if (conn->fd >= 0) {
        event_del(&conn->ev_read);
        event_del(&conn->ev_write);
    }
    if (conn->dirty)
        TAILQ_REMOVE(&conn->net->dirty, conn, dirty_link);
    conn->dirty = conn->awaits_writable = false;
}

void conn_handshake_over(struct conn *conn)
{
    if (!conn->unreported)
        return;
    TAILQ_REMOVE(&conn->listener->unreported, conn, unreported_link);
    conn->listener->unreported_count--;
}

void conn_end(struct conn *conn, int why)
{
    struct net *net = conn->net;
    if (conn->state == CONN_CLOSED)
        return;
    loop_ensure_thread(net->loop);
    conn_tls_end(conn, why);
    conn->state = CONN_CLOSED;
    conn->why = why;
    conn_handshake_over(conn);
    withdraw(conn);
    if (conn->fd >= 0)
        close(conn->fd);
    conn->fd = -1;
    if (conn->stand_in)
        conn->stand_in->ops->end(conn);
    outq_release(&conn->out);
    (void)conn_weigh(conn);
    TAILQ_INSERT_TAIL(&net->closed, conn, closed_link);
    loop_again(net->loop);
}

void conn_close(struct conn *conn)
{
    conn_end(conn, 0);
}

/* Programs are told ERR_IO, people the words of the system. */
void conn_fail(struct conn *conn, int error)
{
    if (conn->state != CONN_CLOSED && !conn->cause)
        conn->cause = strerror(error);
    conn_end(conn, ERR_IO);
}

/* Connections that end meanwhile (on_close may close others, or connect anew and fail) wait for the next turn. */
void net_report_closed(void *state)
{
    struct net *net = state;
    struct conn_list now = TAILQ_HEAD_INITIALIZER(now);
    TAILQ_CONCAT(&now, &net->closed, closed_link);
    while (!TAILQ_EMPTY(&now)) {
        struct conn *conn = TAILQ_FIRST(&now);
        TAILQ_REMOVE(&now, conn, closed_link);
        if (!conn->unreported)
            conn->ops->on_close(conn, conn->why);
        leave_net(conn);
        conn_free(conn);
    }
}

/* ---- deadlines: connecting, draining, idling ---- */

/* When the timer must look again; UINT64_MAX: never. */
static uint64_t deadline_of(const struct conn *conn)
{
    if (conn->state == CONN_RESOLVING && conn->limits.look_up_ms > 0)
        return conn->born_ms + conn->limits.look_up_ms;
    if (conn->state == CONN_HANDSHAKING)
        return conn->awaits_proxy_header ? conn_proxy_deadline_ms(conn) : conn_tls_deadline_ms(conn);
    if (conn->state != CONN_OPEN)
        return conn->born_ms + conn->limits.connect_ms;
    if (conn->draining)
        return conn->drain_ms + CONN_DRAIN_MS;
    if (conn->limits.idle_ms == 0)
        return UINT64_MAX;
    uint64_t last = conn->last_read_ms > conn->last_write_ms ? conn->last_read_ms : conn->last_write_ms;
    return last + conn->limits.idle_ms;
}

void conn_arm_deadline(struct conn *conn)
{
    uint64_t deadline_ms = deadline_of(conn), now_ms = loop_now_ms(conn->net->loop);
    if (deadline_ms == UINT64_MAX) {
        event_del(&conn->ev_timer);
        return;
    }
    uint64_t left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 0;
    struct timeval tv = {(time_t)(left_ms / 1000), (suseconds_t)(left_ms % 1000) * 1000};
    ENSURE(event_add(&conn->ev_timer, &tv) == 0);
}

static void on_deadline(evutil_socket_t fd, short what, void *arg)
{
    (void)fd, (void)what;
    struct conn *conn = arg;
    loop_woke(conn->net->loop);
    if (loop_now_ms(conn->net->loop) < deadline_of(conn)) {
        conn_arm_deadline(conn);
        return;
    }
    if (conn->awaits_proxy_header) { /* The reader decides whether its time is over. */
        event_active(&conn->ev_read, EV_READ, 0);
        return;
    }
    if (conn->state == CONN_HANDSHAKING)
        conn->cause = "the TLS handshake took too long";
    else if (conn->state != CONN_OPEN)
        conn->cause = strerror(ETIMEDOUT);
    conn_end(conn, conn->draining ? 0 : ERR_TIMEOUT);
}

/* ---- to another loop ---- */

void conn_leave(struct conn *conn)
{
    ENSURE(conn->state == CONN_OPEN && conn->out.bytes == 0);
    loop_ensure_thread(conn->net->loop);
    conn->state = CONN_MOVING;
    withdraw(conn);
    (void)conn_weigh(conn);
    leave_net(conn);
}

void conn_discard(struct conn *conn)
{
    conn_tls_end(conn, 0);
    close(conn->fd);
    conn_free(conn);
}

struct conn *conn_new_like(const struct conn *model, struct listener *l)
{
    struct conn *conn = conn_new(l->net, l->ops, &l->limits, l->user);
    conn->listener = l;
    l->conns++;
    conn->state = CONN_OPEN;
    conn_set_peer(conn, &model->peer);
    conn->socket_peer = model->socket_peer;
    conn->socket_local = model->socket_local;
    conn->is_tls = model->is_tls;
    if (model->peer_names)
        conn->peer_names = mem_copy(model->peer_names, strlen(model->peer_names));
    return conn;
}

/* ---- what it tells ---- */

size_t conn_waiting_bytes(const struct conn *conn)
{
    return conn->out.bytes + (conn->stand_in ? conn->stand_in->away_bytes : conn->sealed.bytes);
}

struct loop *conn_loop(const struct conn *conn)
{
    return conn->net->loop;
}

void *conn_user(const struct conn *conn)
{
    return conn->user;
}

void *conn_data(const struct conn *conn)
{
    return conn->data;
}

void conn_set_data(struct conn *conn, void *data)
{
    conn->data = data;
}

uint64_t conn_id(const struct conn *conn)
{
    return conn->id;
}

const char *conn_peer(const struct conn *conn)
{
    return conn->peer_text;
}

const char *conn_why_text(const struct conn *conn)
{
    return conn->cause ? conn->cause : err_text(conn->why);
}

const union addr *conn_peer_address(const struct conn *conn)
{
    return &conn->peer;
}

bool conn_tls_failed(const struct conn *conn)
{
    return conn->tls_failed;
}

uint64_t conn_last_read_ms(const struct conn *conn)
{
    return conn->last_read_ms;
}

bool conn_is_tls(const struct conn *conn)
{
    return conn->is_tls;
}

const char *conn_peer_names(const struct conn *conn)
{
    return conn->peer_names ? conn->peer_names : "";
}

const void *conn_note(const struct conn *conn)
{
    return conn->stand_in ? conn->stand_in->note : NULL;
}

bool conn_is_open(const struct conn *conn)
{
    return conn->state == CONN_OPEN && !conn->draining;
}
