/* shelf.c - see shelf.h. */
#include "console/plans/shelf.h"

struct shelved shelf_take(struct shelf *s, struct shelved *found)
{
    struct shelved taken = *found;
    s->count--;
    s->bytes -= taken.bytes;
    memmove(found, found + 1, (size_t)(s->at + s->count - found) * sizeof *found);
    return taken;
}

void shelf_put(struct shelf *s, struct proposal *p, uint64_t end_ms)
{
    size_t bytes = proposal_shrink(p);
    while (s->count == SHELF_PLANS_MAX || (s->count > 0 && s->bytes + bytes > SHELF_MAX_BYTES))
        proposal_free(shelf_take(s, s->at).proposal);
    s->at[s->count++] = (struct shelved){p, end_ms, bytes};
    s->bytes += bytes;
}

void shelf_expire(struct shelf *s, uint64_t now_ms)
{
    for (uint32_t i = s->count; i-- > 0;)
        if (s->at[i].end_ms <= now_ms)
            proposal_free(shelf_take(s, &s->at[i]).proposal);
}

struct shelved *shelf_find(struct shelf *s, const char *id)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (strcmp(s->at[i].proposal->id, id) == 0)
            return &s->at[i];
    return NULL;
}

bool shelf_claim(struct shelf *s, const struct proposal *p, struct claim *c)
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

void shelf_end_claim(struct shelf *s, const struct claim *c)
{
    struct claim **link = &s->claims;
    while (*link && *link != c)
        link = &(*link)->next;
    if (*link)
        *link = c->next;
}

bool shelf_has_claim(const struct shelf *s, const char *id)
{
    for (const struct claim *c = s->claims; c; c = c->next)
        if (strcmp(c->id, id) == 0)
            return true;
    return false;
}
