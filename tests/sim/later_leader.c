/*
 * later_leader.c - see later_leader.h. At each replica that serves, the head of its agenda is looked at by its own wall
 * clock. Two `lookers` do that, and know nothing of each other: the second one delivers what is on its way already, as
 * a leader may that has lost and won its office.
 *
 * Now and then a producer group is back, and its transactions are due at once. And now and then they store again what
 * lies in the older part of the log, so that it can be forgotten. How large that part is, is left to chance.
 */
#include "tests/sim/later_leader.h"

#include "common/base/mem.h"
#include "proto/command.pb-c.h"
#include "tests/sim/history.h"
#include "tests/sim/later_clients.h"
#include "tests/sim/later_history.h"
#include "tests/sim/replica.h"
#include "tests/sim/rot.h"

#define LOOK_US       (30 * MS)
#define ROWS_AT_ONCE  8u
#define SECOND_LOOKS  0.3 /* chance that the second one looks */
#define SOMEBODY_HERE 0.8 /* chance that a producer of the group is connected */
#define NEXT_MAX_MS   1500u
#define MOVES         0.1 /* chance that messages are moved instead */
#define HASTENS       0.1 /* chance that a group is back */

struct looker {
    struct dl_waiter waiter; /* first */
    struct world *w;
    struct replica *at;
    bool is_second;
    bool under_way;               /* its entry */
    bool may_be_refused;          /* its sender may have decided first */
    uint64_t asked[ROWS_AT_ONCE]; /* transactions, when it is applied */
    uint32_t asked_count;
};

struct later_leader {
    struct world *w;
    struct looker lookers[SIM_REPLICAS_MAX][2];
};

static void on_done(struct dl_waiter *waiter, int err, const struct dl_entry *e, const void *result)
{
    struct looker *l = (struct looker *)waiter;
    const struct state_result *r = result;
    (void)e;
    l->under_way = false;
    if (err)
        return;
    if (r->code != 0 && !l->may_be_refused)
        world_fail(l->w, "apply refuses what is due: code %d %s", r->code, r->remark);
    for (uint32_t i = 0; i < l->asked_count; i++)
        later_clients_ask(l->w->later_clients, l->asked[i]);
}

static void propose(struct looker *l, uint32_t kind, struct buf *b)
{
    l->waiter.done = on_done;
    l->under_way = dl_node_propose(replica_node(l->at), kind, b, &l->waiter) == 0;
    replica_turn_end(l->at);
}

/* The message as this replica's log has it. NULL: it is only on the disk now, or a rule is broken. */
static struct buf *read_message(const struct looker *l, const struct due *due)
{
    const struct later_row *row = later_find(l->w->later, l->at, due);
    struct buf *b = buf_new(due->size);
    struct message m;
    bool from_file = false;
    int rc = dl_store_read(replica_store(l->at), state_lies_at(replica_state(l->at), due->position),
                           due->size, b->data, &from_file);
    if (from_file && rot_may_have(l->w->rot, l->at))
        rc = ERR_AGAIN;
    b->len = due->size;
    if (rc == 0 && row &&
        (message_decode(b->data, b->len, true, &m) != 0 || m.body.len < SIM_BODY_MIN ||
         get_le64(m.body.p) != row->number))
        rc = ERR_DAMAGED;
    if (rc != 0 && rc != ERR_AGAIN)
        world_fail(l->w, "B14: n%u needs the message at position %llu and does not have it: %s",
                   replica_id(l->at) - 1, (unsigned long long)due->position, err_text(rc));
    if (rc == 0)
        return b;
    buf_unref(b);
    return NULL;
}

static void move(struct looker *l)
{
    const struct state *state = replica_state(l->at);
    Ledgermq__Command__MessagesMove all = LEDGERMQ__COMMAND__MESSAGES_MOVE__INIT;
    Ledgermq__Command__DueRef refs[ROWS_AT_ONCE], *list[ROWS_AT_ONCE];
    struct bld messages = bld_of(DL_RECORD_MAX);
    struct due due[64];
    struct dl_store_view log;
    uint8_t *to;
    uint32_t found = state_agenda(state, due, sizeof due / sizeof due[0]);
    dl_store_view(replica_store(l->at), &log);
    all.rows = list;
    all.now_ms = replica_wall_ms(l->at);
    all.before = rng_between(&l->w->rng, log.begin_pos, log.end_pos);
    for (uint32_t i = 0; i < found && all.n_rows < ROWS_AT_ONCE; i++) {
        struct buf *b = state_lies_at(state, due[i].position) < all.before ? read_message(l, &due[i]) : NULL;
        if (!b)
            continue;
        bld_bytes(&messages, b->data, b->len);
        buf_unref(b);
        list[all.n_rows] = &refs[all.n_rows];
        ledgermq__command__due_ref__init(&refs[all.n_rows]);
        refs[all.n_rows].due_ms = due[i].due_ms;
        refs[all.n_rows++].position = due[i].position;
    }
    struct buf *bytes = bld_take(&messages);
    if (all.n_rows > 0) {
        struct buf *b = command_pack_carrying(&all.base, DL_RECORD_HEAD, bytes->len, &to);
        memcpy(to, bytes->data, bytes->len);
        l->may_be_refused = false;
        l->asked_count = 0;
        l->w->count.moved += all.n_rows;
        propose(l, CMD_MESSAGES_MOVE, b);
    }
    buf_unref(bytes);
}

static void deliver(struct looker *l, const struct due *due, uint32_t count)
{
    Ledgermq__Command__MessagesDue all = LEDGERMQ__COMMAND__MESSAGES_DUE__INIT;
    Ledgermq__Command__DueRef refs[ROWS_AT_ONCE], *list[ROWS_AT_ONCE];
    uint64_t numbers[ROWS_AT_ONCE];
    all.rows = list;
    all.now_ms = replica_wall_ms(l->at);
    for (uint32_t i = 0; i < count; i++) {
        const struct later_row *row = later_find(l->w->later, l->at, &due[i]);
        if (!row || state_half(replica_state(l->at), due[i].position))
            continue;
        ledgermq__command__due_ref__init(&refs[i]);
        refs[i].due_ms = due[i].due_ms;
        refs[i].position = due[i].position;
        numbers[all.n_rows] = row->number;
        list[all.n_rows++] = &refs[i];
    }
    l->may_be_refused = false;
    propose(l, CMD_MESSAGES_DUE, later_pack(l->w->later, &all.base, numbers, (uint32_t)all.n_rows, 0));
}

static void give_up(struct looker *l, const struct half *h, uint64_t number)
{
    Ledgermq__Command__HalfEnd end = LEDGERMQ__COMMAND__HALF_END__INIT;
    end.position = h->position;
    end.queue_offset = h->queue_offset;
    end.outcome = HALF_GIVEN_UP;
    end.now_ms = replica_wall_ms(l->at);
    l->may_be_refused = true;
    propose(l, CMD_HALF_END, later_pack(l->w->later, &end.base, &number, 1, LATER_GIVEN_UP));
}

/* Ask for all transactions among these that have not been asked for often enough. */
static void check(struct looker *l, const struct due *due, uint32_t count)
{
    Ledgermq__Command__HalvesCheck all = LEDGERMQ__COMMAND__HALVES_CHECK__INIT;
    Ledgermq__Command__HalfCheck checks[ROWS_AT_ONCE], *list[ROWS_AT_ONCE];
    struct rng *rng = &l->w->rng;
    all.halves = list;
    all.now_ms = replica_wall_ms(l->at);
    for (uint32_t i = 0; i < count; i++) {
        const struct half *h = state_half(replica_state(l->at), due[i].position);
        const struct later_row *row = later_find(l->w->later, l->at, &due[i]);
        if (!h || !row || h->checks >= SIM_CHECKS_MAX)
            continue;
        ledgermq__command__half_check__init(&checks[i]);
        checks[i].position = h->position;
        checks[i].next_ms = all.now_ms + rng_between(rng, 1, NEXT_MAX_MS);
        checks[i].asked = rng_chance(rng, SOMEBODY_HERE);
        if (checks[i].asked)
            l->asked[l->asked_count++] = row->number;
        list[all.n_halves++] = &checks[i];
    }
    l->may_be_refused = false;
    propose(l, CMD_HALVES_CHECK, command_pack(&all.base, DL_RECORD_HEAD));
}

/* Whose producers were not there is due now, and nobody has been asked by that. */
static void hasten(struct looker *l)
{
    Ledgermq__Command__HalvesCheck all = LEDGERMQ__COMMAND__HALVES_CHECK__INIT;
    Ledgermq__Command__HalfCheck checks[ROWS_AT_ONCE], *list[ROWS_AT_ONCE];
    const struct half *halves[ROWS_AT_ONCE];
    uint32_t found = state_halves(replica_state(l->at), 0, halves, ROWS_AT_ONCE);
    all.halves = list;
    all.now_ms = replica_wall_ms(l->at);
    for (uint32_t i = 0; i < found; i++) {
        if (halves[i]->missed_ms == 0 || halves[i]->due_ms <= all.now_ms)
            continue;
        ledgermq__command__half_check__init(&checks[i]);
        checks[i].position = halves[i]->position;
        checks[i].next_ms = all.now_ms;
        list[all.n_halves++] = &checks[i];
    }
    if (all.n_halves == 0)
        return;
    l->may_be_refused = false;
    l->asked_count = 0;
    l->w->count.hastened += all.n_halves;
    propose(l, CMD_HALVES_CHECK, command_pack(&all.base, DL_RECORD_HEAD));
}

/* What comes first decides what is done now, and for which others. */
static void look(struct looker *l)
{
    const struct state *state = replica_state(l->at);
    struct due due[ROWS_AT_ONCE];
    uint32_t found = state_agenda(state, due, ROWS_AT_ONCE), count = 0;
    while (count < found && due[count].due_ms <= replica_wall_ms(l->at))
        count++;
    if (count == 0)
        return;
    const struct later_row *row = later_find(l->w->later, l->at, &due[0]);
    const struct half *h = state_half(state, due[0].position);
    for (uint32_t i = 0; i < count; i++)
        buf_unref(read_message(l, &due[i]));
    l->asked_count = 0;
    if (!row)
        return;
    if (!h)
        deliver(l, due, count);
    else if (l->is_second) /* who asks twice at once would ask too often */
        return;
    else if (h->checks >= SIM_CHECKS_MAX)
        give_up(l, h, row->number);
    else
        check(l, due, count);
}

static bool serves(struct replica *r)
{
    struct dl_node_status s;
    if (!replica_alive(r) || replica_paused_us(r) > 0)
        return false;
    dl_node_status(replica_node(r), &s);
    return s.serving;
}

static void on_time(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct later_leader *all = arg;
    struct world *w = all->w;
    (void)unused;
    (void)unused_too;
    for (uint32_t i = 0; i < 2 * w->replicas; i++) {
        struct looker *l = &all->lookers[i / 2][i % 2];
        l->at = w->replica[i / 2];
        if (l->under_way || !serves(l->at) || (l->is_second && !rng_chance(&w->rng, SECOND_LOOKS)))
            continue;
        if (rng_chance(&w->rng, MOVES))
            move(l);
        else if (rng_chance(&w->rng, HASTENS))
            hasten(l);
        else
            look(l);
    }
    world_after(w, LOOK_US, on_time, all, 0, 0);
}

void later_leader_start(struct later_leader *all)
{
    for (uint32_t i = 0; i < 2 * SIM_REPLICAS_MAX; i++)
        all->lookers[i / 2][i % 2] = (struct looker){.w = all->w, .is_second = i % 2 == 1};
    world_after(all->w, LOOK_US, on_time, all, 0, 0);
}

struct later_leader *later_leader_new(struct world *w)
{
    struct later_leader *l = mem_new(1, sizeof *l);
    l->w = w;
    return l;
}

void later_leader_free(struct later_leader *l)
{
    free(l);
}
