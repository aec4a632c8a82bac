/*
 * turns.c - see turns.h.
 *
 * Invariants: `flying` counts those that fly. Unless halted, those that fly stand before `next` and all others from
 * `next` on. While halted, something flies.
 */
#include "common/rpc/turns.h"

#include <stddef.h>

#include "common/base/ensure.h"

void turns_init(struct turns *t)
{
    *t = (struct turns){0};
    TAILQ_INIT(&t->all);
}

bool turns_is_empty(const struct turns *t)
{
    return TAILQ_EMPTY(&t->all);
}

void turns_join(struct turns *t, struct turn *p)
{
    *p = (struct turn){.of = t};
    TAILQ_INSERT_TAIL(&t->all, p, link);
    if (!t->next && !t->halted)
        t->next = p;
}

struct turn *turns_next(const struct turns *t, uint64_t way)
{
    bool open = t->flying == 0 || (!t->halted && t->way == way);
    return open ? t->next : NULL;
}

void turns_leave(struct turn *p, uint64_t way)
{
    struct turns *t = p->of;
    ENSURE(p == turns_next(t, way));
    p->flies = true;
    t->flying++;
    t->way = way;
    t->next = TAILQ_NEXT(p, link);
}

/* One less flies. After the last one it is as if nothing had ever left. */
static void landed(struct turns *t)
{
    ENSURE(t->flying > 0);
    if (--t->flying > 0)
        return;
    t->halted = false;
    t->next = TAILQ_FIRST(&t->all);
}

void turns_return(struct turn *p)
{
    struct turns *t = p->of;
    ENSURE(p->flies);
    p->flies = false;
    t->halted = true;
    landed(t);
}

void turns_quit(struct turn *p)
{
    struct turns *t = p->of;
    if (t->next == p)
        t->next = TAILQ_NEXT(p, link);
    TAILQ_REMOVE(&t->all, p, link);
    p->of = NULL;
    if (p->flies)
        landed(t);
}
