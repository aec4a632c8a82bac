/* move_history.c - follows the owners and the messages of the logical queues; see move_history.h. */
#include "tests/sim/checks/move_history.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/cluster/catalogue/links.h"
#include "broker/state/static/static.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "tests/sim/replica/parts.h"
#include "tests/sim/world/process.h"
#include "tests/sim/world/ring.h"
#include "tests/sim/world/stand_in.h"

#define PHYSICAL_QUEUES_MAX (SIM_STATIC_QUEUES + STATIC_MOVES_MAX)
#define SILENT_MS           30000u
#define INTERRUPTED_US      (2 * SECOND) /* A move that takes longer has met a fault. */

struct message_place {
    uint64_t number, offset;
    uint32_t generation, group; /* of its piece */
};

struct logical_queue {
    struct ring messages; /* struct message_place, in the order of the offsets */
    uint64_t next_number;
    uint32_t owners;     /* a bit for each group that takes its sends */
    uint32_t generation; /* of the newest piece that was opened */
    uint64_t sealed_us;
    uint32_t known[SIM_GROUPS_MAX]; /* 1 + the generation of the last piece in each group's mapping */
};

struct move_history {
    struct sim_cluster *cluster;
    struct logical_queue queues[SIM_STATIC_QUEUES];
    /* The wall clock when the first group last got no answer from the second, about a repetition. */
    uint64_t unanswered_ms[SIM_GROUPS_MAX][SIM_GROUPS_MAX];
};

struct group_monitor {
    struct move_history *history;
    struct world *w;
    uint64_t ends[PHYSICAL_QUEUES_MAX]; /* The messages before these offsets have been found. */
};

static const struct message_place *stored_at(const struct logical_queue *q, uint64_t index)
{
    return ring_at(&q->messages, index);
}

static uint64_t number_of(const struct message *m)
{
    return m->body.len == sizeof(uint64_t) ? get_le64((const uint8_t *)m->body.p) : UINT64_MAX;
}

uint64_t move_history_end(const struct move_history *h, uint32_t queue)
{
    const struct logical_queue *q = &h->queues[queue];
    return q->messages.count > 0 ? stored_at(q, q->messages.count - 1)->offset + 1 : 0;
}

/* ---- when a duplicate is allowed ---- */

struct question {
    uint64_t *unanswered_ms;
    caller_fn done;
    void *arg;
};

static void on_answer(void *arg, int err, const struct remoting_cmd *response)
{
    struct question q = *(struct question *)arg;
    free(arg);
    if (err != 0 || response->code == RC_SERVICE_NOT_AVAILABLE || response->code == RC_SYSTEM_BUSY)
        *q.unanswered_ms = clock_wall_ms();
    q.done(q.arg, err, response);
}

STAND_IN(links_call_sealed);
void __wrap_links_call_sealed(struct links *links, const char *broker, struct remoting_out *out,
                              struct str body, uint32_t timeout_ms, caller_fn done, void *arg)
{
    const struct world *w = ((struct replica *)process_owner(process_running()))->w;
    if (out->code == STATIC_FIND_REPEAT) {
        uint32_t asked = cluster_group(w->cluster, broker)->group;
        struct question q = {&w->cluster->moves->unanswered_ms[w->group][asked], done, arg};
        done = on_answer;
        arg = mem_copy(&q, sizeof q);
    }
    __real_links_call_sealed(links, broker, out, body, timeout_ms, done, arg);
}

static bool may_be_duplicate(const struct move_history *h, const struct logical_queue *q,
                             const struct message_place *again, uint64_t store_ms)
{
    bool may = again->number < q->next_number;
    for (uint64_t i = 0; may && i < q->messages.count; i++) {
        const struct message_place *copy = stored_at(q, i);
        may = copy->number != again->number ||
              store_ms <= h->unanswered_ms[again->group][copy->group] + SILENT_MS + SIM_AHEAD_MS;
    }
    return may;
}

/* ---- committed entries ---- */

static void on_stored(struct group_monitor *m, const struct static_slot *slot, const struct message *message)
{
    struct logical_queue *q = &m->history->queues[slot->logical_id];
    struct message_place row = {number_of(message),
                                (uint64_t)slot->piece->first_offset + message->queue_offset,
                                slot->piece->generation, m->w->group};
    if (q->owners != 1u << m->w->group || row.generation != q->generation)
        world_fail(m->w, "S1: piece %u of queue %u takes a message, although it is sealed", row.generation,
                   slot->logical_id);
    else if (row.number != q->next_number && !may_be_duplicate(m->history, q, &row, message->store_ms))
        world_fail(m->w, "S2: queue %u stores message %" PRIu64 " where %" PRIu64 " is next",
                   slot->logical_id, row.number, q->next_number);
    else if (row.offset < move_history_end(m->history, slot->logical_id))
        world_fail(m->w, "S2: the offsets of queue %u fall to %" PRIu64, slot->logical_id, row.offset);
    q->next_number += row.number == q->next_number;
    ring_add(&q->messages, &row, sizeof row);
}

/* `open` is the group's piece that takes sends, or NULL. */
static void note_owner(struct world *w, struct logical_queue *q, uint32_t id, const struct static_piece *open)
{
    uint32_t self = 1u << w->group;
    if (!open && (q->owners & self)) {
        world_note(w, "seals queue %u", id);
        q->owners &= ~self;
        q->sealed_us = w->now_us;
    } else if (open && !(q->owners & self)) {
        world_note(w, "opens piece %u of queue %u", open->generation, id);
        if (q->owners)
            world_fail(w, "S1: it opens queue %u, for which group %s still takes sends", id,
                       w->cluster->groups[__builtin_ctz(q->owners)].broker);
        q->owners |= self;
        q->generation = open->generation;
        w->count.queues_moved += open->generation > 0;
        w->count.moves_interrupted += open->generation > 0 && w->now_us > q->sealed_us + INTERRUPTED_US;
    }
}

static void on_apply(void *self, struct replica *r, const struct dl_entry *e)
{
    struct group_monitor *m = self;
    const struct topic *t = state_topic(replica_state(r), STR(SIM_STATIC_TOPIC));
    const struct static_piece *open[SIM_STATIC_QUEUES] = {0};
    if (!t)
        return;
    if (!t->static_topic) {
        world_fail(m->w, "S1: the static topic is an ordinary one here");
        return;
    }
    ENSURE(t->queue_count <= PHYSICAL_QUEUES_MAX);
    for (uint32_t i = 0; i < t->queue_count; i++) {
        const struct static_slot *slot = &t->static_topic->slots[i];
        struct queue_watch watch = {SIM_STATIC_TOPIC, i, m->ends[i]};
        for (struct message message; slot->piece && queue_watch_next(&watch, m->w, r, e, &message);)
            on_stored(m, slot, &message);
        m->ends[i] = watch.end;
        if (slot->piece && !static_is_sealed(t, i))
            open[slot->logical_id] = slot->piece;
    }
    for (uint32_t id = 0; id < t->static_topic->mapping.queue_count; id++) {
        const struct static_piece *last = static_queue_last(&t->static_topic->mapping.queues[id]);
        m->history->queues[id].known[m->w->group] = last ? last->generation + 1 : 0;
        note_owner(m->w, &m->history->queues[id], id, open[id]);
    }
}

/* ---- what clients hear ---- */

/* Returns the index of the first message at this offset or behind it. */
static uint64_t first_from(const struct logical_queue *q, uint64_t offset)
{
    uint64_t index = q->messages.count;
    while (index > 0 && stored_at(q, index - 1)->offset >= offset)
        index--;
    return index;
}

static bool is_at(const struct logical_queue *q, uint64_t index, uint64_t number, uint64_t offset)
{
    return index < q->messages.count && stored_at(q, index)->number == number &&
           stored_at(q, index)->offset == offset;
}

void move_history_acked(struct move_history *h, uint32_t group, uint32_t queue, uint64_t number,
                        uint64_t offset, bool is_repeat)
{
    struct world *w = &h->cluster->groups[group];
    const struct logical_queue *q = &h->queues[queue];
    uint64_t index = first_from(q, offset);
    if (!is_at(q, index, number, offset)) {
        world_fail(
            w, "S2: message %" PRIu64 " of queue %u is acknowledged at offset %" PRIu64 ", and is not there",
            number, queue, offset);
        return;
    }
    w->count.static_acks++;
    w->count.static_forwarded += q->owners && !(q->owners >> group & 1);
    w->count.static_repeats_moved += is_repeat && stored_at(q, index)->generation < q->generation;
}

void move_history_pulled(struct move_history *h, uint32_t queue, uint64_t offset, struct str messages,
                         uint64_t delta, uint64_t next)
{
    struct world *w = h->cluster->groups;
    const struct logical_queue *q = &h->queues[queue];
    uint64_t index = first_from(q, offset);
    struct message m;
    for (size_t at = 0; at < messages.len; at += m.total_size, index++) {
        if (message_decode((const uint8_t *)messages.p + at, messages.len - at, false, &m) != 0 ||
            !is_at(q, index, number_of(&m), m.queue_offset + delta)) {
            world_fail(
                w, "S3: a pull of queue %u from %" PRIu64 " brings another message or offset than was stored",
                queue, offset);
            return;
        }
        w->count.static_pulled++;
        w->count.pieces_crossed +=
            index > 0 && stored_at(q, index)->generation != stored_at(q, index - 1)->generation;
    }
    if (first_from(q, next) != index)
        world_fail(w,
                   "S3: a pull of queue %u from %" PRIu64 " goes on at %" PRIu64
                   ", which skips or repeats a message",
                   queue, offset, next);
}

/* ---- life ---- */

bool move_history_is_waiting(const struct move_history *h, char why[MONITOR_TEXT_MAX])
{
    for (uint32_t id = 0; id < SIM_STATIC_QUEUES; id++) {
        const struct logical_queue *q = &h->queues[id];
        for (uint32_t i = 0; i < h->cluster->count; i++) {
            if (q->owners && q->known[i] == q->generation + 1)
                continue;
            snprintf(why, MONITOR_TEXT_MAX, "S4: queue %u has no owner%s%s", id,
                     q->owners ? " known to group " : "", q->owners ? h->cluster->groups[i].broker : "");
            return true;
        }
    }
    return false;
}

static void release(void *self)
{
    struct group_monitor *m = self;
    for (uint32_t id = 0; m->w->group == 0 && id < SIM_STATIC_QUEUES; id++)
        ring_release(&m->history->queues[id].messages);
}

void move_history_start(struct sim_cluster *c)
{
    static const struct monitor_ops ops = {.on_apply = on_apply, .release = release};
    struct move_history *h = world_alloc(c->groups, sizeof *h);
    h->cluster = c;
    c->moves = h;
    for (struct world *w = c->groups; w < c->groups + c->count; w++) {
        struct group_monitor *m = monitor_new(w, &ops, sizeof *m);
        m->history = h;
        m->w = w;
    }
}
