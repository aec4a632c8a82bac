/* history.c - see history.h. */
#include "console/cache/history.h"

#include "common/base/mem.h"
#include "common/base/table.h"

#define DROPPED_MAX 256u /* curves, in a round */
#define FADING      0.9  /* of a weight, in a round: a short pause does not cost a curve its past */

struct series {
    uint64_t last; /* the newest point */
    double weight;
    float fine[FINE_POINTS], coarse[COARSE_POINTS];
    UT_hash_handle hh;
    char name[];
};

static struct series *find(const struct history *h, struct str name)
{
    struct series *s;
    HASH_FIND(hh, h->table, name.p, name.len, s);
    return s;
}

const struct series *history_find(const struct history *h, struct str name)
{
    return find(h, name);
}

static double value_at(const struct series *s, uint64_t point)
{
    if (s->last - point < FINE_POINTS)
        return (double)s->fine[point % FINE_POINTS];
    point /= FINE_IN_COARSE;
    return s->last / FINE_IN_COARSE - point < COARSE_POINTS ? (double)s->coarse[point % COARSE_POINTS]
                                                            : UNKNOWN;
}

double series_mean(const struct series *s, uint64_t first, uint64_t count)
{
    double sum = 0;
    uint32_t known = 0;
    uint64_t oldest = s && s->last > POINTS_KEPT ? s->last - POINTS_KEPT : 0;
    for (uint64_t i = first > oldest ? first : oldest; s && i <= s->last && i < first + count; i++) {
        sum = figure_sum(sum, value_at(s, i));
        known += is_known(value_at(s, i));
    }
    return known > 0 ? sum / known : UNKNOWN;
}

/* The places behind `last`, up to `now`. */
static void wipe(float *ring, uint32_t size, uint64_t last, uint64_t now)
{
    for (uint64_t i = last + 1; i <= now && i <= last + size; i++)
        ring[i % size] = NAN;
}

static void append(struct series *s, uint64_t point, double value)
{
    uint64_t coarse = point / FINE_IN_COARSE;
    wipe(s->fine, FINE_POINTS, s->last, point);
    wipe(s->coarse, COARSE_POINTS, s->last / FINE_IN_COARSE, coarse);
    s->last = point;
    s->fine[point % FINE_POINTS] = is_known(value) ? (float)value : NAN;
    s->coarse[coarse % COARSE_POINTS] = (float)series_mean(s, coarse * FINE_IN_COARSE, FINE_IN_COARSE);
}

static size_t bytes_for(const char *name)
{
    return sizeof(struct series) + strlen(name) + 1;
}

static void drop(struct history *h, struct series *s)
{
    h->bytes -= bytes_for(s->name);
    HASH_DEL(h->table, s);
    free(s);
}

bool history_begin_round(struct history *h, uint64_t now_ms)
{
    if (now_ms / h->step_ms == h->point)
        return false;
    h->point = now_ms / h->step_ms;
    h->refused_weight = 0;
    return true;
}

bool history_note(struct history *h, const char *name, double value, double weight)
{
    struct series *s = find(h, str_of(name));
    if (!s && weight > h->least_weight && h->bytes + bytes_for(name) <= h->max_bytes) {
        s = mem_new(1, bytes_for(name));
        strcpy(s->name, name);
        HASH_ADD_KEYPTR(hh, h->table, s->name, strlen(name), s);
        h->bytes += bytes_for(name);
    }
    if (!s) {
        h->refused_weight = figure_max(h->refused_weight, weight);
        return false;
    }
    s->weight = figure_max(s->weight, weight);
    append(s, h->point, value);
    return true;
}

void history_end_round(struct history *h)
{
    bool full = h->bytes + sizeof(struct series) + SERIES_NAME_MAX > h->max_bytes;
    /* While room is short, curves of less than half the weight of a refused one go, and may not come back. */
    h->least_weight = full ? h->refused_weight / 2 : 0;
    uint32_t dropped = 0;
    for (struct series *s = h->table, *next; s; s = next) {
        next = s->hh.next;
        bool over = s->last + POINTS_KEPT < h->point;
        if (over || (s->weight < h->least_weight && dropped++ < DROPPED_MAX))
            drop(h, s);
        else
            s->weight *= FADING;
    }
}

void history_release(struct history *h)
{
    while (h->table)
        drop(h, h->table);
}
