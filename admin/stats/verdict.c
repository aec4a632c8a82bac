/* verdict.c - see verdict.h. */
#include "admin/stats/verdict.h"

#include <sys/param.h>

#include "common/base/mem.h"

#define SEND_LONGEST_MS 60000 /* a send is taken to end, and so to be counted, within so long */
#define REPORT_LATE_MS  5000  /* a client is silent when twice its interval and so much more has passed */

/* ---- what can be found ---- */

#define KIND(id, name, weight, whole, text) static const struct finding_kind id = {name, text, weight, whole}

KIND(lost, "lost", WEIGHT_LOSS, true, "LOST: acknowledged, but not in the log");
KIND(in_spool, "spooled", WEIGHT_DIFFERENCE, true, "still in the spool of this client");
KIND(set_aside, "setAside", WEIGHT_DIFFERENCE, true, "set aside in a spool: a broker has refused them");
KIND(failed, "failed", WEIGHT_DIFFERENCE, false, "sends have failed, and the program was told so");
KIND(unacknowledged, "unacknowledged", WEIGHT_DIFFERENCE, true,
     "stored, though the send has failed: there twice if the program sent them again");
KIND(oneway, "oneway", WEIGHT_DIFFERENCE, true, "sent one-way, and not in the log");
KIND(unreported, "unreported", WEIGHT_DIFFERENCE, true,
     "in no report: the client died before its last report, or that is still to come");
KIND(surplus, "surplus", WEIGHT_DIFFERENCE, true,
     "stored more often than acknowledged: a send was repeated, or its client could not report");
KIND(silent, "silent", WEIGHT_DIFFERENCE, false,
     "this client's next report is overdue: what it has sent, spooled or finished since is not known");
KIND(gap, "gap", WEIGHT_DIFFERENCE, false,
     "reports of this client were acknowledged, but are not in the log: its messages may be lost with them");
KIND(unreadable, "unreadable", WEIGHT_DIFFERENCE, false,
     "reports that cannot be read: what they say was acknowledged is not checked");
KIND(timer, "timer", WEIGHT_DIFFERENCE, true, "waiting for their delay or timer, unless they were recalled");
KIND(undecided, "undecided", WEIGHT_DIFFERENCE, false, "waiting for the decision about their transaction");
KIND(given_up, "givenUp", WEIGHT_DIFFERENCE, true, "transactions that nobody has decided, and were given up");
KIND(forgotten, "forgotten", WEIGHT_DIFFERENCE, false,
     "the log has forgotten a part of this time, which cannot be checked any more");
KIND(unconsumed, "unconsumed", WEIGHT_DIFFERENCE, false, "not yet consumed by this group");
KIND(retrying, "retrying", WEIGHT_DIFFERENCE, false, "waiting for a retry");
KIND(dead, "dead", WEIGHT_DIFFERENCE, false, "dead letters");
KIND(twice, "twice", WEIGHT_DIFFERENCE, true, "delivered twice, and not as a retry");
KIND(skipped, "skipped", WEIGHT_DIFFERENCE, true,
     "passed by the group's offsets, but nobody reports to have finished them: skipped, or not reported");
KIND(uncounted, "uncounted", WEIGHT_NOTE, false,
     "from producers that do not count: a loss would not be seen");
KIND(rolled_back, "rolledBack", WEIGHT_NOTE, true, "transactions that were rolled back");
KIND(recalled, "recalled", WEIGHT_NOTE, true, "timers that never came: recalled");
KIND(filtered, "filtered", WEIGHT_NOTE, true,
     "passed but not finished, by a group whose filter is not known");
KIND(duplicate, "duplicate", WEIGHT_NOTE, false, "kept from the program by its table of finished keys");
KIND(resent, "resent", WEIGHT_NOTE, false, "dead letters that dlq resend has given back");

/* ---- columns ---- */

static int64_t excess(int64_t more, int64_t less)
{
    return MAX(more - less, 0);
}

/* Each message once, by its first copy; or by a later one, when the first is not in the log. */
static int64_t stored_in(const struct books_bin *bin)
{
    const int64_t *n = bin->copies;
    return n[COPY_DIRECT] + MAX(n[COPY_HALF], n[COPY_COMMITTED]) + MAX(n[COPY_PARKED], n[COPY_RELEASED]) -
           n[COPY_COMMITTED_PARKED];
}

/* How many were spooled. A producer may have died before it reported that; then we only have what its successor reports
 * as replayed or set aside. A message that was set aside and replayed later is in both counts, so they are added only
 * when nothing else is known. */
static int64_t spooled_in(const struct books_bin *bin)
{
    const int64_t *told = bin->told;
    return told[TALLY_SPOOLED] > 0 ? MAX(told[TALLY_SPOOLED], told[TALLY_REPLAYED])
                                   : told[TALLY_REPLAYED] + told[TALLY_SET_ASIDE];
}

static int64_t timers_in(const struct books_bin *bin)
{
    return MIN(excess(bin->copies[COPY_PARKED], bin->copies[COPY_RELEASED]), bin->copies[COPY_NOT_DUE]);
}

static int64_t retries_in(const struct books_group_minute *m)
{
    return excess(m->parked, m->released) + m->unpassed;
}

void verdict_add_sends(struct sends *sum, const struct books_bin *bin)
{
    for (; bin; bin = bin->next) {
        const int64_t *told = bin->told;
        int64_t acknowledged = told[TALLY_ACKNOWLEDGED] + told[TALLY_REPEATED];
        int64_t spooled = spooled_in(bin);
        sum->reported = sum->reported || bin->sender;
        sum->sent += acknowledged + told[TALLY_FAILED] + told[TALLY_ONEWAY] + spooled;
        sum->acknowledged += acknowledged;
        sum->failed += told[TALLY_FAILED];
        sum->spooled += spooled;
        sum->replayed += told[TALLY_REPLAYED] + told[TALLY_FOUND];
        sum->stored += stored_in(bin);
        sum->waiting += timers_in(bin) + bin->copies[COPY_UNDECIDED];
    }
}

void verdict_add_deliveries(struct deliveries *sum, const struct books_group_minute *m)
{
    if (!m)
        return;
    sum->reported = sum->reported || m->told[TALLY_DELIVERED] > 0 || m->told[TALLY_FINISHED] > 0;
    sum->delivered += m->told[TALLY_DELIVERED];
    sum->finished += m->told[TALLY_FINISHED];
    sum->wanted += m->wanted;
    sum->passed += m->passed;
    sum->retrying += retries_in(m);
    sum->dead += m->dead;
}

bool verdict_covers(const struct books *b, const struct books_group *g)
{
    return g->has_offsets || g->members || b->only_group;
}

/* ---- findings ---- */

/* What is being looked at. */
struct place_in_books {
    struct verdict *verdict;
    const struct books *books;
    const struct books_topic *topic;
    const struct books_group *group; /* or NULL */
    int64_t minute;
};

static bool is_forgotten(const struct place_in_books *at)
{
    const struct books *b = at->books;
    return b->forgotten_ms > 0 && at->minute * TALLY_MINUTE_MS - b->ahead_ms <= b->forgotten_ms;
}

static void record(const struct place_in_books *at, const struct finding_kind *kind, int64_t count,
                   const struct books_client *client)
{
    struct verdict *v = at->verdict;
    v->weight = MAX(v->weight, kind->weight);
    for (uint32_t i = v->count; i-- > 0;) {
        struct finding *f = &v->findings[i];
        if (f->topic != at->topic || f->group != at->group)
            break;
        if (f->kind == kind && f->client == client && f->last_minute >= at->minute - 1) {
            f->last_minute = at->minute;
            f->count += count;
            return;
        }
    }
    if (v->count == VERDICT_FINDINGS_MAX) {
        v->unlisted++;
        return;
    }
    v->findings = mem_grow(v->findings, v->count, &v->cap, sizeof *v->findings);
    v->findings[v->count++] =
        (struct finding){kind, at->topic, at->group, client, at->minute, at->minute, count};
}

static void find(const struct place_in_books *at, const struct finding_kind *kind, int64_t count,
                 const struct books_client *client)
{
    if (count > 0 && !(kind->needs_whole_log && is_forgotten(at)))
        record(at, kind, count, client);
}

/* ---- clients whose reports are not complete ---- */

static bool is_silent(const struct books *b, const struct books_client *c)
{
    return c->next_ms > 0 && b->now_ms > c->store_ms + 2 * c->next_ms + REPORT_LATE_MS;
}

/* A producer whose report about this minute and bin may be missing; NULL: none. */
static const struct books_client *owing_producer(const struct place_in_books *at, uint32_t bin)
{
    int64_t counted_ms = (at->minute + 1) * TALLY_MINUTE_MS + SEND_LONGEST_MS;
    for (const struct books_part *p = at->topic->producers; p; p = p->next) {
        const struct books_client *c = p->client;
        if (p->bins >> bin & 1 && (c->uncounted > 0 || (c->next_ms > 0 && c->born_ms < counted_ms)))
            return c;
    }
    return NULL;
}

/* A consumer finishes messages of any age, so the minute does not tell who it was. */
static const struct books_client *owing_member(const struct place_in_books *at)
{
    for (const struct books_part *p = at->group->members; p; p = p->next)
        if (p->client->uncounted > 0 || is_silent(at->books, p->client))
            return p->client;
    return NULL;
}

/* A client that has stopped reporting is a finding in the minute of its last report, even when all counts are equal:
 * messages may wait in its spool. */
static void find_silent(const struct place_in_books *at, const struct books_part *p)
{
    for (; p; p = p->next)
        if (p->client->born_ms / TALLY_MINUTE_MS == at->minute && is_silent(at->books, p->client))
            record(at, &silent, 0, p->client);
}

/* ---- producers ---- */

/* Explain up to `most` of the messages that are `left`. Returns how many. */
static int64_t explain(int64_t *left, int64_t most)
{
    int64_t n = MIN(*left, most);
    *left -= n;
    return n;
}

/* What was acknowledged must be stored. What else is stored is put down to the sends that may have arrived. */
static void compare_sends(const struct place_in_books *at, const struct books_bin *bin)
{
    const int64_t *told = bin->told;
    int64_t promised = told[TALLY_ACKNOWLEDGED] + told[TALLY_REPLAYED];
    int64_t spooled = spooled_in(bin) - told[TALLY_REPLAYED];
    int64_t left = excess(stored_in(bin), promised);
    find(at, &lost, promised - stored_in(bin), bin->sender);
    spooled -= explain(&left, spooled);
    find(at, &set_aside, explain(&spooled, told[TALLY_SET_ASIDE]), bin->spooler);
    find(at, &in_spool, spooled, bin->spooler);
    find(at, &oneway, told[TALLY_ONEWAY] - explain(&left, told[TALLY_ONEWAY]), bin->sender);
    find(at, &failed, told[TALLY_FAILED], bin->failer);
    find(at, &unacknowledged, explain(&left, told[TALLY_FAILED]), bin->failer);
    const struct books_client *owing = owing_producer(at, bin->number);
    find(at, owing || !bin->sender ? &unreported : &surplus, left, owing ? owing : bin->sender);
}

static void find_waiting(const struct place_in_books *at, const struct books_bin *bin)
{
    const int64_t *n = bin->copies;
    find(at, &timer, timers_in(bin), NULL);
    find(at, &recalled, n[COPY_PARKED] - n[COPY_RELEASED] - timers_in(bin), NULL);
    find(at, &undecided, n[COPY_UNDECIDED], NULL);
    /* One that was given up may have been resumed and committed since. */
    int64_t left = excess(n[COPY_HALF], n[COPY_COMMITTED] + n[COPY_UNDECIDED]);
    find(at, &given_up, explain(&left, n[COPY_GIVEN_UP]), NULL);
    find(at, &rolled_back, left, NULL);
}

static void judge_sends(const struct place_in_books *at, const struct books_bin *bin)
{
    if (is_forgotten(at))
        record(at, &forgotten, 0, NULL);
    for (; bin; bin = bin->next) {
        if (bin->number == BOOKS_UNCOUNTED)
            find(at, &uncounted, stored_in(bin), NULL);
        else
            compare_sends(at, bin);
        find_waiting(at, bin);
    }
    find_silent(at, at->topic->producers);
}

/* ---- consumers ---- */

/* An offset passes a message that was finished, or one that was given back and is stored again: as a retry, or as a
 * dead letter. So the log tells how many were finished, without a word of the clients. */
static void compare_deliveries(const struct place_in_books *at, const struct books_group_minute *m)
{
    int64_t passed = m->passed + m->released + m->direct - m->unpassed;
    int64_t finished = passed - MAX(m->parked, m->released) - m->dead;
    int64_t finishable = excess(m->wanted + m->direct, m->dead + excess(m->parked, m->released));
    const struct books_client *owing = owing_member(at);
    const struct finding_kind *shortfall = owing ? &unreported : at->group->tags[0] ? &skipped : &filtered;
    find(at, shortfall, finished - m->told[TALLY_FINISHED] - m->told[TALLY_DUPLICATE], owing);
    find(at, &duplicate, m->told[TALLY_DUPLICATE], NULL);
    find(at, &twice, m->told[TALLY_DELIVERED] - m->told[TALLY_GIVEN_BACK] - finishable, NULL);
}

static void judge_deliveries(const struct place_in_books *at, const struct books_group_minute *m)
{
    find_silent(at, at->group->members);
    if (!m)
        return;
    find(at, &unconsumed, m->wanted - m->passed, NULL);
    find(at, &retrying, retries_in(m), NULL);
    find(at, &dead, m->dead - m->resent, NULL);
    find(at, &resent, m->resent, NULL);
    if (at->group->members)
        compare_deliveries(at, m);
}

/* A loss does not show in the counts when its report is missing, too. Nobody knows of which minute that was. */
static void find_missing_reports(const struct place_in_books *at)
{
    find(at, &unreadable, at->books->unreadable, NULL);
    for (const struct books_part *p = at->topic->producers; p; p = p->next)
        if (p->client->missed > 0 && !is_forgotten(at))
            record(at, &gap, 0, p->client);
}

void verdict_find(struct verdict *v, const struct books *b)
{
    for (const struct books_topic *t = b->topics; t; t = t->hh.next) {
        find_missing_reports(&(struct place_in_books){v, b, t, NULL, b->first_minute});
        for (uint32_t i = 0; i < b->minutes; i++)
            judge_sends(&(struct place_in_books){v, b, t, NULL, b->first_minute + i}, t->minutes[i]);
        for (const struct books_group *g = t->groups; g; g = g->hh.next)
            for (uint32_t i = 0; i < b->minutes && verdict_covers(b, g); i++)
                judge_deliveries(&(struct place_in_books){v, b, t, g, b->first_minute + i}, g->minutes[i]);
    }
}
