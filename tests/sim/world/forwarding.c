/* forwarding.c - see forwarding.h. */
#include "tests/sim/world/forwarding.h"

#include "common/base/mem.h"
#include "tests/lib/chance.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/network.h"
#include "tests/sim/world/pipe.h"

#define SWEEP_US      (100 * MS) /* between looks for requests whose time is up */
#define CUT_RETRY_US  (50 * MS)
#define STILL_ARRIVE  0.5  /* chance that requests are in the receiver's kernel when the connection breaks */
#define TICKET_SENDER 256u /* A ticket modulo this is the id of the sender. */

struct forwarded {
    TAILQ_ENTRY(forwarded) link;
    uint64_t ticket, deadline_us;
    dl_relay_fn fn;
    void *arg;
};

struct relay_parcel {
    struct parcel parcel; /* first */
    uint64_t ticket;
    int err;               /* of an answer */
    struct dl_relay relay; /* of a request */
    char client_id[];
};

/* The requests of one replica to another. */
struct route {
    struct world *w;
    dl_peer_t from, to;
    struct pipe requests, answers;
    TAILQ_HEAD(, forwarded) waiting;
    bool is_broken; /* The sender has yet to hear of it. */
    bool is_swept;
};

struct forwarding {
    struct world *w;
    uint64_t tickets;
    struct route routes[SIM_REPLICAS_MAX][SIM_REPLICAS_MAX];
};

static struct replica *sender_of(const struct route *r)
{
    return r->w->replica[r->from - 1];
}

static uint64_t delay_us(struct world *w)
{
    return rng_between(&w->rng, w->tune.net_min_us, w->tune.net_max_us);
}

static void finish(struct route *r, struct forwarded *f, int err, const struct buf *frame)
{
    TAILQ_REMOVE(&r->waiting, f, link);
    ENSURE(TAILQ_FIRST(&r->waiting) != f); /* for the static analyzer */
    f->fn(f->arg, err, frame ? frame->data : NULL, frame ? frame->len : 0);
    free(f);
}

/* ---- failures ---- */

static void fail_all(struct route *r)
{
    while (!TAILQ_EMPTY(&r->waiting)) {
        r->w->count.forwards_lost++;
        finish(r, TAILQ_FIRST(&r->waiting), ERR_CLOSED, NULL);
    }
}

static void on_reset(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct route *r = arg;
    struct replica *sender = sender_of(r);
    (void)unused, (void)unused_too;
    if (replica_paused_us(sender) > 0) {
        world_after(r->w, replica_paused_us(sender), on_reset, r, 0, 0);
        return;
    }
    bool has_news = !TAILQ_EMPTY(&r->waiting);
    replica_turn_begin(sender);
    fail_all(r);
    r->is_broken = false;
    if (has_news)
        replica_turn_end(sender);
}

static void break_route(struct route *r, bool still_arrive)
{
    if (!still_arrive)
        pipe_clear(&r->requests);
    pipe_clear(&r->answers);
    if (!r->is_broken)
        world_after(r->w, delay_us(r->w), on_reset, r, 0, 0);
    r->is_broken = true;
}

void forwarding_on_lost(struct forwarding *f, dl_peer_t self, dl_peer_t peer)
{
    struct world *w = f->w;
    bool still_arrive = !network_is_cut(w->network, self, peer) && rng_chance(&w->rng, STILL_ARRIVE);
    break_route(&f->routes[self - 1][peer - 1], still_arrive);
    break_route(&f->routes[peer - 1][self - 1], false);
}

void forwarding_on_end(struct forwarding *f, dl_peer_t self)
{
    for (dl_peer_t peer = 1; peer <= f->w->replicas; peer++) {
        if (peer == self)
            continue;
        forwarding_on_lost(f, self, peer);
        fail_all(&f->routes[self - 1][peer - 1]);
    }
}

static struct forwarded *first_overdue(const struct route *r)
{
    struct forwarded *f = TAILQ_FIRST(&r->waiting);
    while (f && f->deadline_us > r->w->now_us)
        f = TAILQ_NEXT(f, link);
    return f;
}

static void on_sweep(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct route *r = arg;
    struct replica *sender = sender_of(r);
    (void)unused, (void)unused_too;
    for (struct forwarded *f; replica_paused_us(sender) == 0 && (f = first_overdue(r));) {
        replica_turn_begin(sender);
        finish(r, f, ERR_TIMEOUT, NULL);
        replica_turn_end(sender);
    }
    r->is_swept = !TAILQ_EMPTY(&r->waiting);
    if (r->is_swept)
        world_after(r->w, SWEEP_US, on_sweep, r, 0, 0);
}

/* ---- requests and answers ---- */

static uint64_t blocked_us(const struct world *w, dl_peer_t from, dl_peer_t to)
{
    return network_is_cut(w->network, from, to) ? CUT_RETRY_US : replica_paused_us(w->replica[to - 1]);
}

static uint64_t deliver_request(void *arg, const struct parcel *parcel)
{
    struct route *r = arg;
    const struct relay_parcel *p = (const struct relay_parcel *)parcel;
    struct replica *receiver = r->w->replica[r->to - 1];
    uint64_t wait_us = blocked_us(r->w, r->from, r->to);
    if (!replica_runs(receiver)) {
        break_route(r, false);
        return 0;
    }
    if (wait_us == 0)
        replica_on_relay(receiver, r->from, p->ticket, &p->relay);
    return wait_us;
}

static uint64_t deliver_answer(void *arg, const struct parcel *parcel)
{
    struct route *r = arg;
    const struct relay_parcel *p = (const struct relay_parcel *)parcel;
    uint64_t wait_us = blocked_us(r->w, r->to, r->from);
    struct forwarded *f = TAILQ_FIRST(&r->waiting);
    while (f && f->ticket != p->ticket)
        f = TAILQ_NEXT(f, link);
    if (!f || wait_us > 0)
        return f ? wait_us : 0;
    r->w->count.forwards_returned += p->err == ERR_NOT_LEADER;
    replica_turn_begin(sender_of(r));
    finish(r, f, p->err, parcel->frame);
    replica_turn_end(sender_of(r));
    return 0;
}

static struct parcel *copy_request(const struct dl_relay *relay, uint64_t ticket)
{
    struct relay_parcel *p = mem_new(1, sizeof *p + relay->client_id.len);
    p->parcel.frame = buf_copy(relay->frame.p, relay->frame.len);
    p->ticket = ticket;
    p->relay = *relay;
    p->relay.frame.p = (const char *)p->parcel.frame->data;
    if (relay->client_id.len > 0)
        p->relay.client_id.p = memcpy(p->client_id, relay->client_id.p, relay->client_id.len);
    return &p->parcel;
}

void forwarding_send(struct forwarding *f, dl_peer_t from, dl_peer_t to, const struct dl_relay *relay,
                     uint32_t timeout_ms, dl_relay_fn fn, void *arg)
{
    struct world *w = f->w;
    struct route *r = &f->routes[from - 1][to - 1];
    struct forwarded *call = mem_new(1, sizeof *call);
    *call = (struct forwarded){.ticket = ++f->tickets * TICKET_SENDER + from,
                               .deadline_us = w->now_us + timeout_ms * MS,
                               .fn = fn,
                               .arg = arg};
    TAILQ_INSERT_TAIL(&r->waiting, call, link);
    w->count.forwarded++;
    if (!r->is_broken)
        pipe_write(&r->requests, copy_request(relay, call->ticket), delay_us(w));
    if (!r->is_swept)
        world_after(w, SWEEP_US, on_sweep, r, 0, 0);
    r->is_swept = true;
}

void forwarding_reply(struct forwarding *f, dl_peer_t self, uint64_t ticket, int err, struct buf *frame)
{
    struct route *r = &f->routes[ticket % TICKET_SENDER - 1][self - 1];
    if (r->is_broken || replica_is_dying(f->w->replica[self - 1])) {
        buf_unref(frame);
        return;
    }
    struct relay_parcel *p = mem_new(1, sizeof *p);
    p->parcel.frame = frame;
    p->ticket = ticket;
    p->err = err;
    pipe_write(&r->answers, &p->parcel, delay_us(f->w));
}

/* ---- life ---- */

struct forwarding *forwarding_new(struct world *w)
{
    struct forwarding *f = mem_new(1, sizeof *f);
    f->w = w;
    for (dl_peer_t from = 1; from <= SIM_REPLICAS_MAX; from++) {
        for (dl_peer_t to = 1; to <= SIM_REPLICAS_MAX; to++) {
            struct route *r = &f->routes[from - 1][to - 1];
            *r = (struct route){.w = w, .from = from, .to = to};
            pipe_init(&r->requests, w, deliver_request, r);
            pipe_init(&r->answers, w, deliver_answer, r);
            TAILQ_INIT(&r->waiting);
        }
    }
    return f;
}

void forwarding_free(struct forwarding *f)
{
    for (uint32_t from = 0; from < SIM_REPLICAS_MAX; from++) {
        for (uint32_t to = 0; to < SIM_REPLICAS_MAX; to++) {
            pipe_clear(&f->routes[from][to].requests);
            pipe_clear(&f->routes[from][to].answers);
        }
    }
    free(f);
}
