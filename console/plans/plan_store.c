/* plan_store.c - see plan_store.h. */
#include "console/plans/plan_store.h"

struct stored_plan plan_store_take(struct plan_store *s, struct stored_plan *found)
{
    struct stored_plan taken = *found;
    s->count--;
    s->bytes -= taken.bytes;
    memmove(found, found + 1, (size_t)(s->at + s->count - found) * sizeof *found);
    return taken;
}

void plan_store_put(struct plan_store *s, struct proposal *p, uint64_t end_ms)
{
    size_t bytes = proposal_shrink(p);
    while (s->count == PLAN_STORE_MAX || (s->count > 0 && s->bytes + bytes > PLAN_STORE_MAX_BYTES))
        proposal_free(plan_store_take(s, s->at).proposal);
    s->at[s->count++] = (struct stored_plan){p, end_ms, bytes};
    s->bytes += bytes;
}

void plan_store_expire(struct plan_store *s, uint64_t now_ms)
{
    for (uint32_t i = s->count; i-- > 0;)
        if (s->at[i].end_ms <= now_ms)
            proposal_free(plan_store_take(s, &s->at[i]).proposal);
}

struct stored_plan *plan_store_find(struct plan_store *s, const char *id)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (strcmp(s->at[i].proposal->id, id) == 0)
            return &s->at[i];
    return NULL;
}

bool plan_store_claim(struct plan_store *s, const struct proposal *p, struct claim *c)
{
    *c = (struct claim){.has_several = p->objects > 1, .next = s->claims};
    memcpy(c->id, p->id, sizeof c->id);
    memcpy(c->object, p->object, sizeof c->object);
    for (const struct claim *other = s->claims; other; other = other->next)
        if (c->has_several || other->has_several || strcmp(c->object, other->object) == 0)
            return false;
    s->claims = c;
    return true;
}

void plan_store_end_claim(struct plan_store *s, const struct claim *c)
{
    struct claim **link = &s->claims;
    while (*link && *link != c)
        link = &(*link)->next;
    if (*link)
        *link = c->next;
}

bool plan_store_has_claim(const struct plan_store *s, const char *id)
{
    for (const struct claim *c = s->claims; c; c = c->next)
        if (strcmp(c->id, id) == 0)
            return true;
    return false;
}
