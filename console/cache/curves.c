/* curves.c - see curves.h. */
#include "console/cache/curves.h"

#include "admin/stats/summary.h"
#include "common/protocol/codes.h"

/* Heavier curves get room in the history first. All others weigh their messages a second. */
#define WEIGHT_BROKER 1e15
#define WEIGHT_LAG    1e7 /* and the lag */
#define WEIGHT_ONLINE 1.0

struct curve {
    const char *name; /* NULL ends a list */
    double value;
};

struct totals curves_totals(const struct fleet *f, const struct census *c)
{
    struct totals t = {UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN, 0, 0};
    for (uint32_t i = 0; i < f->broker_count; i++) {
        struct health h;
        broker_health(f->brokers[i], &h);
        t.in_rate = figure_sum(t.in_rate, h.in_rate);
        t.out_rate = figure_sum(t.out_rate, h.out_rate);
        t.send_p99_ms = figure_max(t.send_p99_ms, h.send_p99_ms);
        t.replicas += h.count;
        t.replicas_up += h.up;
        if (!f->brokers[i]->feed.source.why)
            t.lag = 0;
    }
    for (const struct reading *r = c->readings; r; r = r->hh.next)
        t.lag = figure_sum(t.lag, summary_of_reading(r).lag);
    return t;
}

double curves_dead_letters(const struct census *c, const struct census_group *g)
{
    const struct census_topic *t = census_topic_of(c, DLQ_PREFIX, g);
    return t ? summary_of_topic(t).messages : 0;
}

double curves_letters_waiting(const struct census *c, const struct census_group *g)
{
    const struct census_topic *t = census_topic_of(c, DLQ_PREFIX, g);
    for (const struct share *share = t ? t->shares : NULL; share; share = share->next)
        if (share->source->row_by_row)
            return UNKNOWN;
    return (double)summary_dead_letters(c, g);
}

/* Not snprintf: a round makes a name for every topic and every reading. */
static char *put_part(char *at, const char *part, char separator)
{
    _Static_assert(2 * CHANGE_NAME_MAX + 64 < SERIES_NAME_MAX, "the longest name fits");
    at = stpcpy(at, part);
    *at = separator;
    return at + 1;
}

static void note(struct history *h, const char *kind, const char *of, double weight,
                 const struct curve *curves)
{
    char name[SERIES_NAME_MAX];
    char *last = put_part(put_part(name, kind, ':'), of, ':');
    for (bool kept = true; kept && curves->name; curves++) {
        strcpy(last, curves->name);
        kept = history_note(h, name, curves->value, weight);
    }
}

static double activity_of(const struct summary *s)
{
    return figure_sum(figure_sum(s->in_rate, s->out_rate), s->lag > 0);
}

static double weight_of(const struct summary *s, const struct census_group *g)
{
    return s->lag > 0 ? WEIGHT_LAG + s->lag : activity_of(s) + (g->members > 0 ? WEIGHT_ONLINE : 0);
}

static void note_broker(struct history *h, const struct broker *b)
{
    struct health is;
    broker_health(b, &is);
    const struct curve curves[] = {{"in", is.in_rate},
                                   {"out", is.out_rate},
                                   {"sendP99", is.send_p99_ms},
                                   {"fsyncP99", is.fsync_p99_ms},
                                   {0}};
    note(h, "broker", b->name, is.up > 0 ? WEIGHT_BROKER : 0, curves);
}

static void note_group(struct history *h, const struct census_group *g, double dead_letters)
{
    struct summary s = summary_of_group(g);
    const struct curve curves[] = {{"lag", s.lag},
                                   {"in", s.in_rate},
                                   {"out", s.out_rate},
                                   {"clients", figure_if(s.known, g->members)},
                                   {"deadLetters", dead_letters},
                                   {0}};
    note(h, "group", g->name, weight_of(&s, g) + (dead_letters > 0), curves);
}

static void note_reading(struct history *h, const struct reading *r)
{
    struct summary s = summary_of_reading(r);
    char of[2 * CHANGE_NAME_MAX + 2];
    strcpy(put_part(of, r->topic->name, '@'), r->group->name);
    note(h, "reading", of, summary_is_shown(&s) ? weight_of(&s, r->group) : 0,
         (struct curve[]){{"lag", s.lag}, {0}});
}

static void note_topic(struct history *h, const struct census_topic *t)
{
    struct summary s = summary_of_topic(t);
    const struct curve curves[] = {{"lag", s.lag}, {"in", s.in_rate}, {"out", s.out_rate}, {0}};
    note(h, "topic", t->name, activity_of(&s), curves);
}

void curves_note(struct history *h, const struct fleet *f, const struct census *c)
{
    struct totals all = curves_totals(f, c);
    double dead_letters = figure_if(is_known(all.lag), 0);
    for (const struct census_group *g = c->groups; g; g = g->hh.next)
        dead_letters += curves_dead_letters(c, g); /* unknown if one is: a gap, not a fall to 0 */
    history_note(h, "in", all.in_rate, WEIGHT_BROKER);
    history_note(h, "out", all.out_rate, WEIGHT_BROKER);
    history_note(h, "lag", all.lag, WEIGHT_BROKER);
    history_note(h, "sendP99", all.send_p99_ms, WEIGHT_BROKER);
    history_note(h, "deadLetters", dead_letters, WEIGHT_BROKER);
    for (uint32_t i = 0; i < f->broker_count; i++)
        note_broker(h, f->brokers[i]);
    for (const struct census_group *g = c->groups; g; g = g->hh.next)
        note_group(h, g, curves_dead_letters(c, g));
    for (const struct reading *r = c->readings; r; r = r->hh.next)
        note_reading(h, r);
    for (const struct census_topic *t = c->topics; t; t = t->hh.next)
        note_topic(h, t);
}
