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
