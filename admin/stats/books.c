/* books.c - see books.h. */
#include "admin/stats/books.h"

#include <sys/param.h>

#include "admin/messages/jsonl.h"
#include "client/message/message.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define REPORT_NODES_MAX (32 * TALLY_REPORT_ROWS)
#define RUN_REPORTS      64
#define SETTLED_MS       5000 /* a report that was acknowledged so long before the audit began must be found */
#define TIMER_LATE_MS    60000 /* a timer that is overdue by more is taken to be recalled */

/* The greatest counts that were seen in one row of one client. */
struct books_row {
    int64_t key[2]; /* life, number */
    int64_t counts[TALLY_COUNTS];
    UT_hash_handle hh;
};

/* RUN_REPORTS reports of one client, a bit for each. */
struct books_run {
    int64_t key[2];       /* life, sequence / RUN_REPORTS */
    uint64_t read, named; /* it is in the log; a later one says that it was acknowledged */
    UT_hash_handle hh;
};

/* ---- finding and making places ---- */

/* Zeroed memory until books_release. NULL: the books are full. */
static void *allot(struct books *b, size_t bytes)
{
    b->full = b->full || b->bytes + bytes > BOOKS_MAX_BYTES;
    if (b->full)
        return NULL;
    b->bytes += bytes;
    b->blocks = mem_grow(b->blocks, b->block_count, &b->block_cap, sizeof *b->blocks);
    return b->blocks[b->block_count++] = mem_new(1, bytes);
}

static bool is_wanted(struct str name, const char *only)
{
    return name.len > 0 && name.len <= TALLY_NAME_MAX && (!only || str_is(name, only));
}

static struct books_topic *find_topic(const struct books *b, struct str name)
{
    struct books_topic *t = NULL;
    if (name.len > 0)
        HASH_FIND(hh, b->topics, name.p, name.len, t);
    return t;
}

struct books_topic *books_topic(struct books *b, struct str name)
{
    struct books_topic *t = find_topic(b, name);
    if (t || !is_wanted(name, b->only_topic))
        return t;
    struct books_bin **minutes = allot(b, b->minutes * sizeof *minutes);
    if (!(t = allot(b, sizeof *t + name.len + 1)))
        return NULL;
    t->minutes = minutes;
    memcpy(t->name, name.p, name.len);
    HASH_ADD_KEYPTR(hh, b->topics, t->name, name.len, t);
    return t;
}

struct books_group *books_group(struct books *b, struct books_topic *t, struct str name)
{
    if (!is_wanted(name, b->only_group))
        return NULL;
    struct books_group *g;
    HASH_FIND(hh, t->groups, name.p, name.len, g);
    if (g)
        return g;
    struct books_group_minute **minutes = allot(b, b->minutes * sizeof *minutes);
    if (!(g = allot(b, sizeof *g + name.len + 1)))
        return NULL;
    g->minutes = minutes;
    g->offset = -1;
    memcpy(g->name, name.p, name.len);
    HASH_ADD_KEYPTR(hh, t->groups, g->name, name.len, g);
    return g;
}

static bool is_audited(const struct books *b, int64_t minute)
{
    return minute >= b->first_minute && minute < b->first_minute + b->minutes;
}

/* These two give NULL for no topic or group, for a minute outside the audit, and when the books are full. */
static struct books_bin *bin_at(struct books *b, struct books_topic *t, int64_t minute, uint32_t number)
{
    if (!t || !is_audited(b, minute))
        return NULL;
    struct books_bin **at = &t->minutes[minute - b->first_minute];
    while (*at && (*at)->number != number)
        at = &(*at)->next;
    if (!*at && (*at = allot(b, sizeof **at)))
        (*at)->number = number;
    return *at;
}

static struct books_group_minute *group_at(struct books *b, struct books_group *g, int64_t minute)
{
    if (!g || !is_audited(b, minute))
        return NULL;
    struct books_group_minute **at = &g->minutes[minute - b->first_minute];
    if (!*at)
        *at = allot(b, sizeof **at);
    return *at;
}

/* ---- what clients say ---- */

static int count_missed(const struct books_run *run)
{
    return __builtin_popcountll(run->named & ~run->read);
}

static void mark_report(struct books *b, struct books_client *c, int64_t sequence, bool read)
{
    const int64_t key[2] = {c->life, sequence / RUN_REPORTS};
    struct books_run *run;
    HASH_FIND(hh, b->runs, key, sizeof key, run);
    if (!run) {
        if (!(run = allot(b, sizeof *run)))
            return;
        memcpy(run->key, key, sizeof key);
        HASH_ADD(hh, b->runs, key, sizeof key, run);
    }
    c->missed -= count_missed(run);
    *(read ? &run->read : &run->named) |= UINT64_C(1) << sequence % RUN_REPORTS;
    c->missed += count_missed(run);
}

static struct books_client *take_head(struct books *b, const struct tally_head *h, const struct stored *m)
{
    struct books_client *c;
    HASH_FIND(hh, b->clients, &h->life, sizeof h->life, c);
    if (!c) {
        if (!(c = allot(b, sizeof *c + h->client.len + 1)))
            return NULL;
        c->life = h->life;
        memcpy(c->id, h->client.p, h->client.len);
        HASH_ADD(hh, b->clients, life, sizeof c->life, c);
    }
    if (h->sequence >= c->sequence) {
        c->sequence = h->sequence;
        c->next_ms = h->next_ms;
        c->uncounted = h->uncounted;
        c->born_ms = m->born_ms;
        c->store_ms = m->store_ms;
    }
    mark_report(b, c, h->sequence, true);
    if (h->previous > 0 && h->previous_ms >= b->first_minute * TALLY_MINUTE_MS &&
        h->previous_ms < b->now_ms - SETTLED_MS)
        mark_report(b, c, h->previous, false);
    b->ahead_ms = MAX(b->ahead_ms, m->born_ms - m->store_ms);
    return c;
}

static void take_part(struct books *b, struct books_part **at, const struct books_client *c, uint32_t bin)
{
    while (*at && (*at)->client != c)
        at = &(*at)->next;
    if (!*at && !(*at = allot(b, sizeof **at)))
        return;
    (*at)->client = c;
    (*at)->bins |= UINT64_C(1) << bin;
}

/* Add to `told` by how much the row has grown since it was last seen. */
static void take_growth(struct books *b, const struct books_client *c, const struct tally_row *r,
                        int64_t told[TALLY_COUNTS])
{
    const int64_t key[2] = {c->life, r->number};
    struct books_row *seen;
    HASH_FIND(hh, b->rows, key, sizeof key, seen);
    if (!seen) {
        if (!(seen = allot(b, sizeof *seen)))
            return;
        memcpy(seen->key, key, sizeof key);
        HASH_ADD(hh, b->rows, key, sizeof key, seen);
    }
    for (int i = 0; i < TALLY_COUNTS; i++) {
        told[i] = MIN(told[i] + MAX(r->counts[i] - seen->counts[i], 0), TALLY_NUMBER_MAX);
        seen->counts[i] = MAX(seen->counts[i], r->counts[i]);
    }
}

static void take_sends(struct books *b, struct books_topic *t, const struct books_client *c,
                       const struct tally_row *r)
{
    take_part(b, &t->producers, c, r->about.bin);
    struct books_bin *bin = bin_at(b, t, r->about.minute, r->about.bin);
    if (!bin)
        return;
    take_growth(b, c, r, bin->told);
    bin->sender = c;
    if (r->counts[TALLY_SPOOLED] > 0)
        bin->spooler = c;
    if (r->counts[TALLY_FAILED] > 0)
        bin->failer = c;
}

static void take_deliveries(struct books *b, struct books_group *g, const struct books_client *c,
                            const struct tally_row *r)
{
    if (!g->members)
        (void)str_copy(r->about.tags, g->tags, sizeof g->tags);
    else if (!str_is(r->about.tags, g->tags))
        g->tags[0] = '\0';
    take_part(b, &g->members, c, 0);
    struct books_group_minute *minute = group_at(b, g, r->about.minute);
    if (minute)
        take_growth(b, c, r, minute->told);
}

static bool take_report(struct books *b, const struct json *report, const struct stored *m)
{
    struct tally_head head;
    const struct json *node;
    if (!tally_record_read_head(report, &head, &node) || m->born_ms < 0 || m->born_ms >= TALLY_NUMBER_MAX ||
        m->store_ms < 0 || m->store_ms >= TALLY_NUMBER_MAX)
        return false;
    const struct books_client *c = take_head(b, &head, m);
    for (struct tally_row r; c && node; node = node->next) {
        if (!tally_record_read_row(node, &r))
            return false;
        struct books_topic *t = books_topic(b, r.about.topic);
        struct books_group *g = t ? books_group(b, t, r.about.group) : NULL;
        if (t && r.about.group.len == 0)
            take_sends(b, t, c, &r);
        else if (g)
            take_deliveries(b, g, c, &r);
    }
    return true;
}

void books_add_report(struct books *b, const struct stored *m)
{
    struct plain_body body = stored_body(m);
    struct json_doc *doc = NULL;
    struct err err;
    if (body.flaw || json_parse(body.bytes, REPORT_NODES_MAX, &doc, &err) != 0 ||
        !take_report(b, json_root(doc), m))
        b->unreadable++;
    json_free(doc);
    buf_unref(body.owned);
}

/* ---- what the log says ---- */

static int64_t minute_of(const struct stored *m)
{
    return m->born_ms / TALLY_MINUTE_MS;
}

/* A dead letter still has the mark of its first send, but nobody has counted a send to the topic of dead letters. */
static struct books_bin *bin_of(struct books *b, struct books_topic *t, const struct stored *m)
{
    bool counted = m->sys_flag & SYS_COUNTED && m->reconsume_times == 0;
    return bin_at(b, t, minute_of(m),
                  counted ? tally_bin(message_property(m->properties, PROP_UNIQ_KEY)) : BOOKS_UNCOUNTED);
}

/* Where a retry or a dead letter counts: under its first topic. */
static struct books_group_minute *origin_of(struct books *b, struct str group, const struct stored *m)
{
    struct books_topic *t = find_topic(b, message_property(m->properties, PROP_RETRY_TOPIC));
    return t ? group_at(b, books_group(b, t, group), minute_of(m)) : NULL;
}

static bool is_committed(const struct stored *m)
{
    return (m->sys_flag & SYS_TRANSACTION) == SYS_COMMIT;
}

static bool was_parked(const struct stored *m)
{
    return str_eq(message_property(m->properties, PROP_REAL_TOPIC), m->topic);
}

static void add_parked(const struct books *b, struct books_bin *bin, const struct stored *m)
{
    int64_t due_ms = INT64_MAX;
    if (str_is(m->topic, TOPIC_TIMERS))
        (void)str_to_i64(message_property(m->properties, PROP_TIMER_OUT), &due_ms);
    bin->copies[COPY_PARKED]++;
    bin->copies[COPY_NOT_DUE] += due_ms > b->now_ms - TIMER_LATE_MS;
    bin->copies[COPY_COMMITTED] += is_committed(m);
    bin->copies[COPY_COMMITTED_PARKED] += is_committed(m);
}

void books_add_waiting(struct books *b, const struct stored *m, bool undecided)
{
    struct str topic = message_property(m->properties, PROP_REAL_TOPIC);
    if (str_starts(topic, RETRY_PREFIX)) {
        struct str group = {topic.p + strlen(RETRY_PREFIX), topic.len - strlen(RETRY_PREFIX)};
        struct books_group_minute *minute = origin_of(b, group, m);
        if (minute)
            minute->parked++;
        return;
    }
    struct books_bin *bin = bin_of(b, find_topic(b, topic), m);
    if (!bin)
        return;
    if (str_is(m->topic, TOPIC_GIVEN_UP)) {
        bin->copies[COPY_GIVEN_UP]++;
    } else if (str_is(m->topic, TOPIC_HALVES)) {
        bin->copies[COPY_HALF]++;
        bin->copies[COPY_UNDECIDED] += undecided;
    } else {
        add_parked(b, bin, m);
    }
}

static int compare_offsets(const void *left, const void *right)
{
    const int64_t *x = left, *y = right;
    return (*x > *y) - (*x < *y);
}

static bool has_passed(const struct books_group *g, int64_t offset)
{
    if (offset < g->offset)
        return true;
    return offset < g->cursor &&
           !(g->leases && bsearch(&offset, g->leases, g->lease_count, sizeof offset, compare_offsets));
}

void books_add_queued(struct books *b, struct books_topic *t, const struct stored *m)
{
    struct books_bin *bin = bin_of(b, t, m);
    if (!bin)
        return;
    bin->copies[was_parked(m) ? COPY_RELEASED : is_committed(m) ? COPY_COMMITTED : COPY_DIRECT]++;
    struct str tag = message_property(m->properties, "TAGS");
    for (struct books_group *g = t->groups; g; g = g->hh.next) {
        struct books_group_minute *minute = group_at(b, g, minute_of(m));
        if (!minute || (g->tags[0] != '\0' && !tags_match(g->tags, tag)))
            continue;
        minute->wanted++;
        minute->passed += has_passed(g, m->queue_offset);
    }
}

void books_add_retry(struct books *b, struct str group, const struct stored *m, bool passed)
{
    struct books_group_minute *minute = origin_of(b, group, m);
    if (!minute)
        return;
    minute->released += was_parked(m);
    minute->direct += !was_parked(m);
    minute->unpassed += !passed;
}

void books_add_dead(struct books *b, struct str group, const struct stored *m, bool resent)
{
    struct books_group_minute *minute = origin_of(b, group, m);
    if (!minute)
        return;
    minute->dead++;
    minute->resent += resent;
}

/* ---- the end ---- */

static int by_topic(const struct books_topic *x, const struct books_topic *y)
{
    return strcmp(x->name, y->name);
}

static int by_group(const struct books_group *x, const struct books_group *y)
{
    return strcmp(x->name, y->name);
}

void books_sort(struct books *b)
{
    HASH_SORT(b->topics, by_topic);
    for (struct books_topic *t = b->topics; t; t = t->hh.next)
        HASH_SORT(t->groups, by_group);
}

void books_release(struct books *b)
{
    for (struct books_topic *t = b->topics; t; t = t->hh.next) {
        for (struct books_group *g = t->groups; g; g = g->hh.next)
            free(g->leases);
        HASH_CLEAR(hh, t->groups);
    }
    HASH_CLEAR(hh, b->topics);
    HASH_CLEAR(hh, b->clients);
    HASH_CLEAR(hh, b->rows);
    HASH_CLEAR(hh, b->runs);
    for (uint32_t i = 0; i < b->block_count; i++)
        free(b->blocks[i]);
    free(b->blocks);
}
