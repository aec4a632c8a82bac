/*
 * sorted.c - see sorted.h.
 */
#include "broker/state/base/sorted.h"

#include "common/base/mem.h"

static int compare(const char *a, struct str b)
{
    struct str name = str_of(a);
    size_t both = name.len < b.len ? name.len : b.len;
    int order = both > 0 ? memcmp(name.p, b.p, both) : 0;
    return order ? order : (name.len > b.len) - (name.len < b.len);
}

uint32_t sorted_behind(const struct sorted *s, struct str name)
{
    uint32_t from = 0, to = s->count;
    if (to > 0 && compare(s->names[to - 1], name) < 0) /* a checkpoint is loaded in order */
        return to;
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        if (compare(s->names[middle], name) <= 0)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

char *sorted_find(const struct sorted *s, struct str name)
{
    uint32_t behind = sorted_behind(s, name);
    return behind > 0 && str_is(name, s->names[behind - 1]) ? s->names[behind - 1] : NULL;
}

void sorted_add(struct sorted *s, char *name)
{
    uint32_t place = sorted_behind(s, str_of(name));
    s->names = mem_grow(s->names, s->count, &s->cap, sizeof *s->names);
    memmove(s->names + place + 1, s->names + place, (s->count - place) * sizeof *s->names);
    s->names[place] = name;
    s->count++;
}

void sorted_remove(struct sorted *s, const char *name)
{
    uint32_t behind = sorted_behind(s, str_of(name));
    ENSURE(behind > 0 && s->names[behind - 1] == name);
    memmove(s->names + behind - 1, s->names + behind, (s->count - behind) * sizeof *s->names);
    s->count--;
}

void sorted_release(struct sorted *s)
{
    free(s->names);
    *s = (struct sorted){0};
}
