/*
 * later_clients.c - see later_clients.h. Nobody waits for an answer before he says something again: a decision is sent
 * to whoever leads by then, and the history compares the answers.
 */
#include "tests/sim/later_clients.h"

#include "common/base/mem.h"
#include "proto/command.pb-c.h"
#include "tests/sim/clients.h"
#include "tests/sim/history.h"
#include "tests/sim/later_history.h"
#include "tests/sim/replica.h"

#define SEND_US        (250 * MS) /* mean pause between two messages */
#define UNDER_WAY_MAX  8u         /* of which nothing was heard */
#define SOON_MS        2000u
#define LATE_MS        8000u
#define DECISIONS_MAX  3u
#define DECIDE_US      (3 * SECOND) /* within that, unless asked */
#define RECALL         0.15
#define CONTRARY       0.1
#define ANSWER_IS_LOST 0.2
/* Then recalls end. The state keeps the last 65,536, which would be piling up during the whole of a long run. */
#define RECALLS_US (900 * SECOND)

/* An entry on its way into the log. */
struct step {
    struct dl_waiter waiter; /* first */
    struct later_clients *all;
    uint64_t number;
    enum half_outcome outcome; /* HALF_UNKNOWN: the message is sent */
};

struct later_clients {
    struct world *w;
    uint32_t under_way;
};

/* What becomes of a transaction is in its number: all who are asked say the same. */
static enum half_outcome wish_of(uint64_t number)
{
    return number % 3 == 0 ? HALF_ROLLED_BACK : HALF_COMMITTED;
}

static enum half_outcome opposite_of(enum half_outcome outcome)
{
    return outcome == HALF_COMMITTED ? HALF_ROLLED_BACK : HALF_COMMITTED;
}

static bool never_says(uint64_t number)
{
    return number % 7 == 0;
}

/* ---- decisions ---- */

static void on_answer(struct dl_waiter *waiter, int err, const struct dl_entry *e, const void *result)
{
    struct step *s = (struct step *)waiter;
    struct world *w = s->all->w;
    (void)e;
    if (err == 0) {
        w->count.decisions++;
        later_answered(w->later, s->number, s->outcome, ((const struct state_result *)result)->code);
    }
    free(s);
}

static void propose(struct later_clients *all, struct replica *r, struct step step, uint32_t kind,
                    struct buf *b)
{
    struct step *s = mem_copy(&step, sizeof step);
    s->all = all;
    int rc = dl_node_propose(replica_node(r), kind, b, &s->waiter);
    if (rc != 0)
        s->waiter.done(&s->waiter, rc, NULL, NULL);
    replica_turn_end(r);
}

static void recall(struct later_clients *all, struct replica *r, const struct later_row *row, uint64_t due_ms)
{
    Ledgermq__Command__MessageRecall cmd = LEDGERMQ__COMMAND__MESSAGE_RECALL__INIT;
    Ledgermq__Command__DueRef ref = LEDGERMQ__COMMAND__DUE_REF__INIT;
    ref.due_ms = due_ms;
    ref.position = row->position;
    cmd.row = &ref;
    cmd.now_ms = replica_wall_ms(r);
    all->w->count.recalled++;
    propose(all, r,
            (struct step){.waiter.done = on_answer, .number = row->number, .outcome = HALF_ROLLED_BACK},
            CMD_MESSAGE_RECALL, command_pack(&cmd.base, DL_RECORD_HEAD));
}

/* A committed message whose time has not come yet waits as a timer from then on. */
static void end(struct later_clients *all, struct replica *r, const struct later_row *row,
                enum half_outcome outcome, uint64_t due_ms)
{
    Ledgermq__Command__HalfEnd cmd = LEDGERMQ__COMMAND__HALF_END__INIT;
    bool waits = due_ms > replica_wall_ms(r);
    cmd.position = row->position;
    cmd.queue_offset = row->queue_offset;
    cmd.outcome = outcome;
    cmd.due_ms = waits ? due_ms : 0;
    cmd.now_ms = replica_wall_ms(r);
    propose(all, r, (struct step){.waiter.done = on_answer, .number = row->number, .outcome = outcome},
            CMD_HALF_END,
            later_pack(all->w->later, &cmd.base, &row->number, outcome == HALF_COMMITTED ? 1 : 0,
                       waits ? LATER_TIMERS : 0));
}

static void on_decide(void *arg, uint64_t number, uint64_t outcome)
{
    struct later_clients *all = arg;
    struct replica *r = clients_find_leader(all->w);
    const struct later_message *m = later_message(all->w->later, number);
    if (!r)
        return;
    later_decides(all->w->later, number, (enum half_outcome)outcome);
    if (m->half)
        end(all, r, later_first_row(all->w->later, number), (enum half_outcome)outcome, m->due_ms);
    else
        recall(all, r, later_first_row(all->w->later, number), m->due_ms);
}

static void decide_within(struct later_clients *all, uint64_t number, enum half_outcome outcome, uint64_t us)
{
    world_after(all->w, rng_below(&all->w->rng, us), on_decide, all, number, outcome);
}

void later_clients_ask(struct later_clients *all, uint64_t number)
{
    all->w->count.asked++;
    if (!never_says(number) && !rng_chance(&all->w->rng, ANSWER_IS_LOST))
        decide_within(all, number, wish_of(number), 100 * MS);
}

/* ---- sending ---- */

/* What its sender says without being asked. */
static void plan_decisions(struct later_clients *all, uint64_t number)
{
    struct rng *rng = &all->w->rng;
    enum half_outcome wish = wish_of(number);
    uint64_t times = rng_below(rng, DECISIONS_MAX + 1);
    if (!later_message(all->w->later, number)->half) {
        if (all->w->now_us < RECALLS_US && rng_chance(rng, RECALL))
            for (times++; times > 0; times--) /* again, as if no answer had come */
                decide_within(all, number, HALF_ROLLED_BACK, DECIDE_US);
        return;
    }
    for (; times > 0 && !never_says(number); times--)
        decide_within(all, number, rng_chance(rng, CONTRARY) ? opposite_of(wish) : wish, DECIDE_US);
}

static void on_sent(struct dl_waiter *waiter, int err, const struct dl_entry *e, const void *result)
{
    struct step *s = (struct step *)waiter;
    struct later_clients *all = s->all;
    const struct state_result *r = result;
    (void)e;
    all->under_way--;
    if (err == ERR_LOST || err == ERR_NOT_LEADER || err == ERR_BUSY)
        later_refused(all->w->later, s->number);
    else if (err == 0 && r->code != 0)
        world_fail(all->w, "apply refuses what is to be delivered later: code %d %s", r->code, r->remark);
    else if (err == 0)
        later_acked(all->w->later, s->number);
    if (err == 0)
        plan_decisions(all, s->number);
    free(s);
}

static void send_one(struct later_clients *all, struct replica *r)
{
    struct rng *rng = &all->w->rng;
    Ledgermq__Command__MessageLater later = LEDGERMQ__COMMAND__MESSAGE_LATER__INIT;
    Ledgermq__Command__HalfPut half = LEDGERMQ__COMMAND__HALF_PUT__INIT;
    uint64_t now_ms = replica_wall_ms(r);
    struct later_message m = {.half = rng_chance(rng, 0.5),
                              .queue = (uint32_t)rng_below(rng, SIM_LATER_QUEUES),
                              .body_len = (uint32_t)rng_between(rng, SIM_BODY_MIN, SIM_LATER_BODY_MAX)};
    if (!m.half || rng_chance(rng, 0.3))
        m.due_ms = now_ms + rng_between(rng, 1, rng_chance(rng, 0.7) ? SOON_MS : LATE_MS);
    uint64_t number = later_sent(all->w->later, &m);
    later.due_ms = m.due_ms;
    half.due_ms = now_ms + rng_between(rng, 1, SOON_MS);
    half.group = "producers";
    later.now_ms = half.now_ms = now_ms;
    all->under_way++;
    if (m.half)
        all->w->count.transactions++;
    else
        all->w->count.timers++;
    propose(all, r, (struct step){.waiter.done = on_sent, .number = number},
            m.half ? CMD_HALF_PUT : CMD_MESSAGE_LATER,
            later_pack(all->w->later, m.half ? &half.base : &later.base, &number, 1,
                       m.half ? LATER_HALVES : LATER_TIMERS));
}

/* ---- before the first message ---- */

static void on_prepared(struct dl_waiter *waiter, int err, const struct dl_entry *e, const void *result)
{
    struct step *s = (struct step *)waiter;
    (void)err;
    (void)e;
    (void)result;
    s->all->under_way--;
    free(s);
}

static void create(struct later_clients *all, struct replica *r, const char *name)
{
    Ledgermq__Command__TopicConfig topic = LEDGERMQ__COMMAND__TOPIC_CONFIG__INIT;
    Ledgermq__Command__TopicPut put = LEDGERMQ__COMMAND__TOPIC_PUT__INIT;
    topic.name = (char *)(uintptr_t)name;
    topic.read_queues = topic.write_queues = SIM_LATER_QUEUES;
    topic.perm = 6;
    topic.filter_type = "SINGLE_TAG";
    put.topic = &topic;
    put.now_ms = replica_wall_ms(r);
    put.create_only = true;
    all->under_way++;
    propose(all, r, (struct step){.waiter.done = on_prepared}, CMD_TOPIC_PUT,
            command_pack(&put.base, DL_RECORD_HEAD));
}

static void raise_level(struct later_clients *all, struct replica *r)
{
    Ledgermq__Command__Level level = LEDGERMQ__COMMAND__LEVEL__INIT;
    level.level = LEVEL_NEWEST;
    level.now_ms = replica_wall_ms(r);
    all->under_way++;
    propose(all, r, (struct step){.waiter.done = on_prepared}, CMD_LEVEL,
            command_pack(&level.base, DL_RECORD_HEAD));
}

static void set_window(struct later_clients *all, struct replica *r)
{
    Ledgermq__Command__RepeatsWindow window = LEDGERMQ__COMMAND__REPEATS_WINDOW__INIT;
    window.names = all->w->tune.repeats_window;
    window.now_ms = replica_wall_ms(r);
    all->under_way++;
    propose(all, r, (struct step){.waiter.done = on_prepared}, CMD_REPEATS_WINDOW,
            command_pack(&window.base, DL_RECORD_HEAD));
}

/* False: something was missing at this leader, and is on its way. */
static bool prepare(struct later_clients *all, struct replica *r)
{
    const struct state *state = replica_state(r);
    if (state_level(state) < LEVEL_NEWEST) {
        raise_level(all, r);
        return false;
    }
    if (state_repeats_window(state) != all->w->tune.repeats_window) {
        set_window(all, r);
        return false;
    }
    for (uint32_t i = 0; i < LATER_PLACES; i++) {
        if (!state_topic(state, str_of(later_queues[i].topic))) {
            create(all, r, later_queues[i].topic);
            return false;
        }
    }
    return true;
}

static void on_time(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct later_clients *all = arg;
    struct replica *r = all->w->well_us > 0 ? NULL : clients_find_leader(all->w);
    (void)unused;
    (void)unused_too;
    /* The topic of the other clients comes first. */
    if (r && all->under_way < UNDER_WAY_MAX && state_topic(replica_state(r), STR("t")) && prepare(all, r))
        send_one(all, r);
    world_after(all->w, rng_below(&all->w->rng, 2 * SEND_US), on_time, all, 0, 0);
}

void later_clients_start(struct later_clients *all)
{
    world_after(all->w, 0, on_time, all, 0, 0);
}

struct later_clients *later_clients_new(struct world *w)
{
    struct later_clients *c = mem_new(1, sizeof *c);
    c->w = w;
    return c;
}

void later_clients_free(struct later_clients *c)
{
    free(c);
}
