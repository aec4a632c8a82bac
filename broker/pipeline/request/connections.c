/* connections.c - see connections.h. */
#include "broker/pipeline/request/connections.h"

#include "common/base/mem.h"
#include "common/base/table.h"

#define REFUSALS_MAX 4096u /* connections at other replicas whose chain is remembered after a refusal */

/* A client connection, here or at the replica that relays for it, and the order of its writes. */
struct connection {
    struct turns turns;
    struct connection_key {
        uint64_t from; /* DL_NOBODY: one of our own */
        uint64_t id;
    } key;
    bool open;        /* ours, and not closed: it is kept for the next write */
    uint32_t refused; /* a chain of which one send was refused, or 0; kept for those that follow */
    TAILQ_ENTRY(connection) refusal; /* not ours: with `refused` */
    UT_hash_handle hh;
};

static bool is_ours(const struct connection *c)
{
    return c->key.from == DL_NOBODY;
}

static struct connection *connection_of(const struct connections *cs, uint64_t from, uint64_t id)
{
    struct connection_key key = {from, id};
    struct connection *c;
    HASH_FIND(hh, cs->all, &key, sizeof key, c);
    return c;
}

void connection_join(struct connections *cs, struct pending *p, uint64_t from, uint64_t id)
{
    struct connection *c = cs->latest;
    if (!c || c->key.from != from || c->key.id != id)
        c = connection_of(cs, from, id);
    if (!c) {
        c = mem_new(1, sizeof *c);
        turns_init(&c->turns);
        c->key = (struct connection_key){from, id};
        c->open = from == DL_NOBODY;
        HASH_ADD(hh, cs->all, key, sizeof c->key, c);
    }
    p->connection = cs->latest = c;
    turns_join(&c->turns, &p->turn);
}

static void connection_release(struct connections *cs, struct connection *c)
{
    if (c->open || c->refused || !turns_is_empty(&c->turns))
        return;
    if (cs->latest == c)
        cs->latest = NULL;
    HASH_DEL(cs->all, c);
    free(c);
}

bool connection_is_closed(const struct connection *c)
{
    return is_ours(c) && !c->open;
}

/* Nothing more comes of the chain. */
static void forget_refusal(struct connections *cs, struct connection *c)
{
    if (!c->refused)
        return;
    c->refused = 0;
    if (!is_ours(c)) {
        TAILQ_REMOVE(&cs->refusals, c, refusal);
        cs->refusal_count--;
    }
    connection_release(cs, c);
}

void connection_refused(struct connections *cs, const struct pending *p)
{
    struct connection *c = p->connection;
    if (!p->chain || c->refused == p->chain || connection_is_closed(c))
        return;
    forget_refusal(cs, c);
    c->refused = p->chain;
    if (is_ours(c)) /* it has a record in any case */
        return;
    TAILQ_INSERT_TAIL(&cs->refusals, c, refusal);
    if (++cs->refusal_count > REFUSALS_MAX)
        forget_refusal(cs, TAILQ_FIRST(&cs->refusals));
}

bool connection_refuses(const struct pending *p)
{
    return p->chain && p->connection->refused == p->chain;
}

void connections_close(struct connections *cs, uint64_t id)
{
    struct connection *c = connection_of(cs, DL_NOBODY, id);
    if (!c)
        return;
    c->open = false;
    if (c->refused)
        forget_refusal(cs, c);
    else
        connection_release(cs, c);
}

void connection_begin_chain(struct connections *cs, struct pending *p, uint32_t chain)
{
    p->chain = chain;
    if (chain && chain != p->connection->refused)
        forget_refusal(cs, p->connection);
}

bool connection_is_next(const struct pending *p, uint64_t way)
{
    return !p->connection || turns_next(&p->connection->turns, way) == &p->turn;
}

bool connection_quit(struct connections *cs, struct pending *p)
{
    turns_quit(&p->turn);
    if (!turns_is_empty(&p->connection->turns))
        return true;
    connection_release(cs, p->connection);
    return false;
}

/* ---- life ---- */

void connections_init(struct connections *cs)
{
    *cs = (struct connections){0};
    TAILQ_INIT(&cs->refusals);
}

void connections_release(struct connections *cs)
{
    while (!TAILQ_EMPTY(&cs->refusals))
        forget_refusal(cs, TAILQ_FIRST(&cs->refusals));
    struct connection *c, *next;
    HASH_ITER(hh, cs->all, c, next) {
        c->open = false;
        c->refused = 0;
        connection_release(cs, c);
    }
    ENSURE(!cs->all);
}
