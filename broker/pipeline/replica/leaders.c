/* leaders.c - see leaders.h. */
#include "broker/pipeline/replica/leaders.h"

#include <string.h>

static const char *why_ended(const struct office *o, const struct leaders_news *n)
{
    if (n->last_is_down)
        return "unreachable";
    if (n->term > o->term)
        return "replaced";
    return o->leader == n->self ? "stepped down" : "silent";
}

static struct office *begin_office(struct leaders *h, const struct leaders_news *n)
{
    h->changes += h->count > 0;
    if (h->count == LEADERS_MAX)
        memmove(h->offices, h->offices + 1, --h->count * sizeof h->offices[0]);
    h->offices[h->count] = (struct office){.term = n->term, .leader = n->leader, .elected_ms = n->now_ms};
    return &h->offices[h->count++];
}

static void count_waiting(const struct leaders *h, struct office *o, const struct leaders_news *n)
{
    o->parked = n->parked - h->parked;
    o->refused = n->refused - h->refused;
}

uint64_t leaders_vacant_ms(const struct leaders *h, uint64_t now_ms)
{
    uint64_t ended_ms = h->count > 0 ? h->offices[h->count - 1].ended_ms : 0;
    return h->vacant_ms + (ended_ms > 0 && now_ms > ended_ms ? now_ms - ended_ms : 0);
}

void leaders_note(struct leaders *h, const struct leaders_news *n)
{
    if (n->leader != DL_NOBODY)
        h->vacant_ms = leaders_vacant_ms(h, n->now_ms);
    struct office *o = h->count > 0 ? &h->offices[h->count - 1] : NULL;
    if (o && o->term == n->term && o->leader == n->leader) {
        o->ended_ms = 0; /* if we had missed it for a while, it has led all the same */
    } else {
        if (o && o->ended_ms == 0) {
            o->ended_ms = n->now_ms;
            o->why = why_ended(o, n);
            h->parked = n->parked;
            h->refused = n->refused;
        }
        if (n->leader == DL_NOBODY)
            return;
        o = begin_office(h, n);
        count_waiting(h, o, n);
    }
    if (n->serving && o->serving_ms == 0) {
        o->serving_ms = n->now_ms;
        count_waiting(h, o, n);
    }
}
