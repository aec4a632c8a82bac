/*
 * gather.c - see gather.h.
 *
 *   offset given --> row, one per (group, topic, queue) --> entry with up to COMMITS_PER_ENTRY rows --> state
 *
 * One entry is on its way at a time; the next one fills meanwhile. A row stays until its entry has been applied, so
 * that reads find the newest offset. Who waits for an offset waits at its row, and travels with the entry.
 *
 * A row knows its topic by uid from the moment at which the consumer tells the offset. If the topic is deleted and made
 * again before the entry is applied, apply refuses the offset: else the new topic would begin where the old one ended.
 * In the same way it knows the operator's last reset, and is void when another one is applied before it.
 */
#include "broker/messaging/consume/gather.h"

#include <string.h>

#include "broker/messaging/stats/pulls.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/request/gate.h"
#include "broker/pipeline/request/standby.h"
#include "common/base/mem.h"
#include "common/base/table_sparse.h"
#include "proto/command.pb-c.h"

#define COMMITS_PER_ENTRY 1024u
#define ROWS_MAX          1000000u
#define WAITERS_MAX       100000u
#define RETRY_MS          20u /* while this replica is handing over */
#define KEY_MAX           (8u + GROUP_NAME_MAX + 1u)

struct waiter {
    gather_fn done;
    void *arg;
    STAILQ_ENTRY(waiter) link;
};
STAILQ_HEAD(waiter_list, waiter);

struct row {
    uint64_t offset;
    uint64_t start;   /* as in OffsetCommit */
    dl_index_t reset; /* last_reset when the offset was given */
    struct waiter_list waiters;
    TAILQ_ENTRY(row) link; /* in gather.next */
    bool is_next;          /* waits for the next entry */
    bool is_of_tool;       /* as in OffsetCommit */
    struct part *part;     /* It is NULL unless an offset of the row is in the entry that was proposed. */
    uint32_t topic_uid, queue_id;
    UT_hash_handle hh;
    char key[]; /* topic uid, queue id, group, NUL */
};

/* The entry on its way: its commits in their order. */
struct batch {
    struct gather *g;
    uint32_t count;
    struct part {
        struct row *row;
        struct waiter_list waiters;
    } parts[COMMITS_PER_ENTRY];
};

struct gather {
    const struct front *f;
    struct pulls *pulls;
    struct row *rows;
    TAILQ_HEAD(, row) next;
    uint32_t waiters;  /* at all rows and in the entry */
    bool is_under_way; /* an entry was proposed, and is not decided yet */
    bool soon;         /* the timer runs for somebody who waits */
    struct timer timer;
};

/* ---- rows ---- */

static size_t make_key(char *key, struct str group, uint32_t topic_uid, uint32_t queue_id)
{
    ENSURE(group.len <= GROUP_NAME_MAX);
    memcpy(key, &topic_uid, 4);
    memcpy(key + 4, &queue_id, 4);
    memcpy(key + 8, group.p, group.len);
    key[8 + group.len] = '\0';
    return 9 + group.len;
}

static struct row *row_find(const struct gather *g, const char *key, size_t key_len)
{
    struct row *row;
    HASH_FIND(hh, g->rows, key, key_len, row);
    return row;
}

static struct row *row_get(struct gather *g, struct str group, uint32_t topic_uid, uint32_t queue_id)
{
    char key[KEY_MAX];
    size_t key_len = make_key(key, group, topic_uid, queue_id);
    struct row *row = row_find(g, key, key_len);
    if (row)
        return row;
    row = mem_new(1, sizeof *row + key_len);
    STAILQ_INIT(&row->waiters);
    row->topic_uid = topic_uid;
    row->queue_id = queue_id;
    memcpy(row->key, key, key_len);
    HASH_ADD_KEYPTR(hh, g->rows, row->key, key_len, row);
    return row;
}

static void row_release(struct gather *g, struct row *row)
{
    if (row->part || row->is_next)
        return;
    HASH_DEL(g->rows, row);
    free(row);
}

static dl_index_t last_reset(const struct gather *g, struct str group, struct str topic, uint32_t queue_id)
{
    const struct reset_mark *mark = state_reset_mark(g->f->state, group, topic, queue_id);
    return mark ? mark->entry : 0;
}

static void add_waiter(struct gather *g, struct waiter_list *list, gather_fn done, void *arg)
{
    struct waiter *w = mem_new(1, sizeof *w);
    w->done = done;
    w->arg = arg;
    STAILQ_INSERT_TAIL(list, w, link);
    g->waiters++;
}

static void tell(struct gather *g, struct waiter_list *list, int err, const struct state_result *refused)
{
    struct waiter *w;
    while ((w = STAILQ_FIRST(list))) {
        STAILQ_REMOVE_HEAD(list, link);
        g->waiters--;
        w->done(w->arg, err, refused);
        free(w);
    }
}

/* ---- entries ---- */

/* Say when the next entry is proposed. One that is under way does it when it is decided. */
static void schedule(struct gather *g, bool soon)
{
    if (g->is_under_way || g->soon)
        return;
    g->soon = soon;
    timer_start(&g->timer, soon ? 0 : (uint32_t)g->f->settings->offsets_gather_ms);
}

static void on_decided(void *ctx, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct batch *batch = ctx;
    struct gather *g = batch->g;
    (void)e;
    for (uint32_t i = 0; i < batch->count; i++) {
        struct part *part = &batch->parts[i];
        bool is_refused = err == 0 && (r->mask[i / 64] >> (i % 64) & 1);
        if (err == 0 && !is_refused)
            metric_add(&g->f->counters->offsets_committed, 1);
        tell(g, &part->waiters, err, is_refused ? r : NULL);
        part->row->part = NULL;
        row_release(g, part->row);
    }
    bool was_full = batch->count == COMMITS_PER_ENTRY;
    free(batch);
    g->is_under_way = false;
    if (!TAILQ_EMPTY(&g->next))
        schedule(g, g->waiters > 0 || was_full);
}

/* The rows that have waited for longest become the next entry. */
static struct batch *take_rows(struct gather *g, Ledgermq__Command__OffsetCommit *commits)
{
    struct batch *batch = mem_new(1, sizeof *batch);
    struct row *row;
    batch->g = g;
    while ((row = TAILQ_FIRST(&g->next)) && batch->count < COMMITS_PER_ENTRY) {
        Ledgermq__Command__OffsetCommit *c = &commits[batch->count];
        struct part *part = &batch->parts[batch->count++];
        TAILQ_REMOVE(&g->next, row, link);
        row->is_next = false;
        row->part = part;
        part->row = row;
        STAILQ_INIT(&part->waiters);
        STAILQ_CONCAT(&part->waiters, &row->waiters);
        ledgermq__command__offset_commit__init(c);
        c->group = row->key + 8;
        c->topic_uid = row->topic_uid;
        c->queue_id = row->queue_id;
        c->offset = row->offset;
        c->reset = row->reset;
        c->start = row->start;
        c->is_of_tool = row->is_of_tool;
        row->is_of_tool = false;
        row->start = 0;
    }
    return batch;
}

static void propose_next(struct gather *g)
{
    Ledgermq__Command__OffsetsCommit all = LEDGERMQ__COMMAND__OFFSETS_COMMIT__INIT;
    Ledgermq__Command__OffsetCommit commits[COMMITS_PER_ENTRY], *list[COMMITS_PER_ENTRY];
    struct batch *batch = take_rows(g, commits);
    for (uint32_t i = 0; i < batch->count; i++)
        list[i] = &commits[i];
    all.commits = list;
    all.n_commits = batch->count;
    g->is_under_way = true;
    propose_command(g->f->proposals, CMD_OFFSETS_COMMIT, &all.base, on_decided, batch);
}

static void on_timer(void *arg)
{
    struct gather *g = arg;
    g->soon = false;
    if (g->is_under_way || TAILQ_EMPTY(&g->next))
        return;
    if (gate_can_write(g->f->gate))
        propose_next(g);
    else
        timer_start(&g->timer, RETRY_MS);
}

/* A consumer that shares its group's offsets gets no message before the group has one. Others may. */
static bool begins_with_commit(const struct gather *g, struct str group)
{
    const struct client_group *members = clients_group(g->f->clients, CLIENT_CONSUMER, group);
    return state_level(g->f->state) >= LEVEL_OWED && members && !members->model.broadcasting &&
           strcmp(members->model.consume_type, "CONSUME_ACTIVELY") != 0;
}

/* ---- doors ---- */

int gather_commit(struct gather *g, struct str group, struct str topic, uint32_t queue_id, uint64_t offset,
                  gather_fn done, void *arg)
{
    uint64_t min, max;
    if (state_queue_bounds(g->f->state, topic, queue_id, &min, &max) != 0)
        return ERR_NOT_FOUND;
    if (offset > max)
        return ERR_INVALID;
    if (HASH_COUNT(g->rows) >= ROWS_MAX || (done && g->waiters >= WAITERS_MAX) ||
        standby_is_on(g->f->settings, g->f->state))
        return ERR_BUSY;
    struct group_queue q = {group, state_topic(g->f->state, topic)->uid, queue_id};
    uint64_t known, now_ms = loop_now_ms(g->f->loop);
    bool is_first = gather_offset(g, group, topic, queue_id, &known) != 0;
    if (is_first || known != offset)
        lag_trend_note(pulls_on_move(g->pulls, q, now_ms), offset, max, now_ms,
                       (uint64_t)g->f->settings->slow_after_ms);
    struct row *row = row_get(g, group, q.topic_uid, queue_id);
    if (is_first)
        row->start = begins_with_commit(g, group) ? offset + 1 : 0;
    row->offset = offset;
    row->reset = last_reset(g, group, topic, queue_id);
    if (done)
        add_waiter(g, &row->waiters, done, arg);
    bool first = TAILQ_EMPTY(&g->next);
    if (!row->is_next) {
        row->is_next = true;
        TAILQ_INSERT_TAIL(&g->next, row, link);
    }
    if (first || done)
        schedule(g, done != NULL);
    return 0;
}

/* Returns the row of an offset that is not stored yet, and that no reset has voided, or NULL. */
static struct row *find_unstored(const struct gather *g, struct str group, struct str topic,
                                 uint32_t queue_id)
{
    char key[KEY_MAX];
    const struct topic *t = state_topic(g->f->state, topic);
    if (!t || group.len == 0 || group.len > GROUP_NAME_MAX)
        return NULL;
    struct row *row = row_find(g, key, make_key(key, group, t->uid, queue_id));
    return row && row->reset >= last_reset(g, group, topic, queue_id) ? row : NULL;
}

void gather_note_start(struct gather *g, struct str group, struct str topic, uint32_t queue_id)
{
    struct row *row = find_unstored(g, group, topic, queue_id);
    if (row && row->is_next && state_level(g->f->state) >= LEVEL_OWED)
        row->start = row->offset + 1;
}

void gather_note_tool(struct gather *g, struct str group, struct str topic, uint32_t queue_id)
{
    struct row *row = find_unstored(g, group, topic, queue_id);
    if (row && row->is_next && state_level(g->f->state) >= LEVEL_OWED)
        row->is_of_tool = true;
}

int gather_offset(const struct gather *g, struct str group, struct str topic, uint32_t queue_id,
                  uint64_t *offset)
{
    const struct row *row = find_unstored(g, group, topic, queue_id);
    if (!row)
        return state_offset(g->f->state, group, topic, queue_id, offset);
    *offset = row->offset;
    return 0;
}

int gather_await(struct gather *g, struct str group, struct str topic, uint32_t queue_id, gather_fn done,
                 void *arg)
{
    struct row *row = find_unstored(g, group, topic, queue_id);
    ENSURE(row);
    if (g->waiters >= WAITERS_MAX)
        return ERR_BUSY;
    add_waiter(g, row->is_next ? &row->waiters : &row->part->waiters, done, arg);
    schedule(g, true);
    return 0;
}

/* This replica leads no longer. Those who wait get ERR_NOT_LEADER; the others are dropped, as consumers tell their
 * offsets again within 5 s. */
static void gather_on_not_serving(struct gather *g)
{
    struct row *row;
    while ((row = TAILQ_FIRST(&g->next))) {
        TAILQ_REMOVE(&g->next, row, link);
        row->is_next = false;
        tell(g, &row->waiters, ERR_NOT_LEADER, NULL);
        row_release(g, row);
    }
}

struct gather *gather_new(const struct front *f, struct pulls *pulls)
{
    struct gather *g = mem_new(1, sizeof *g);
    g->f = f;
    g->pulls = pulls;
    TAILQ_INIT(&g->next);
    timer_init(&g->timer, f->loop, on_timer, g);
    return g;
}

static void gather_free(void *self, const struct front_event *)
{
    struct gather *g = self;
    gather_on_not_serving(g);
    ENSURE(!g->rows && !g->is_under_way);
    timer_release(&g->timer);
    free(g);
}

static void on_not_serving(void *self, const struct front_event *)
{
    gather_on_not_serving(self);
}

const struct module gather_module = {{
    [EVENT_ENDED_SERVING] = on_not_serving,
    [EVENT_STOPPED] = on_not_serving,
    [EVENT_CANCEL] = on_not_serving,
    [EVENT_FREE] = gather_free,
}};
