/* move_history.c - follows the owners and the messages of the logical queues; see move_history.h. */
#include "tests/sim/checks/move_history.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/cluster/catalogue/links.h"
#include "broker/cluster/static/private.h"
#include "broker/messaging/produce/send.h"
#include "broker/state/static/static.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "tests/sim/replica/parts.h"
#include "tests/sim/world/process.h"
#include "tests/sim/world/ring.h"
#include "tests/sim/world/stand_in.h"

#define PHYSICAL_QUEUES_MAX (SIM_STATIC_QUEUES + STATIC_MOVES_MAX)
#define SILENT_US           (1500 * MS)
#define INTERRUPTED_US      (2 * SECOND) /* A move that takes longer has met a fault. */

struct message_place {
    uint64_t number, offset;
    uint32_t generation, group; /* of its piece */
};

/* The owner may store this message again, because it cannot ask that group. */
struct excuse {
    uint64_t number;
    uint32_t owner, asked;
};

struct followed_queue {
    struct ring excuses;
    struct ring messages; /* struct message_place, in the order of the offsets */
    uint64_t next_number;
    uint32_t owners;     /* a bit for each group that takes its sends */
    uint32_t generation; /* of the newest piece that was opened */
    uint64_t sealed_us;
    uint32_t known[SIM_GROUPS_MAX]; /* 1 + the generation of the last piece in each group's mapping */
};

struct send {
    struct followed_queue *queue; /* NULL: none */
    uint64_t number;
};

struct move_history {
    struct sim_cluster *cluster;
    struct followed_queue queues[SIM_STATIC_QUEUES];
    struct send handled; /* An owner is deciding whom to ask about it. */
    /* by the asking group, its replica, and the group that has left its last question unanswered */
    uint64_t silent_until_us[SIM_GROUPS_MAX][SIM_REPLICAS_MAX][SIM_GROUPS_MAX];
};

struct group_monitor {
    struct move_history *history;
    struct world *w;
    uint64_t ends[PHYSICAL_QUEUES_MAX]; /* The messages before these offsets have been found. */
};

static const struct message_place *stored_at(const struct followed_queue *q, uint64_t index)
{
    return ring_at(&q->messages, index);
}

static uint64_t number_of(struct str body)
{
    return body.len == sizeof(uint64_t) ? get_le64((const uint8_t *)body.p) : UINT64_MAX;
}

uint64_t move_history_end(const struct move_history *h, uint32_t queue)
{
    const struct followed_queue *q = &h->queues[queue];
    return q->messages.count > 0 ? stored_at(q, q->messages.count - 1)->offset + 1 : 0;
}

/* ---- when a duplicate is allowed ---- */

struct question {
    struct replica *asker;
    uint32_t asked;
    struct send send;
    caller_fn done;
    void *arg;
};

static uint64_t *silence_of(const struct replica *asker, uint32_t asked)
{
    return &asker->w->cluster->moves->silent_until_us[asker->w->group][asker->id % SIM_REPLICAS_MAX][asked];
}

static void excuse(const struct world *w, struct send send, uint32_t asked)
{
    if (send.queue)
        ring_add(&send.queue->excuses, &(struct excuse){send.number, w->group, asked}, sizeof(struct excuse));
}

static void on_answer(void *arg, int err, const struct remoting_cmd *response)
{
    struct question q = *(struct question *)arg;
    free(arg);
    bool has_failed =
        err != 0 || response->code == RC_SERVICE_NOT_AVAILABLE || response->code == RC_SYSTEM_BUSY;
    *silence_of(q.asker, q.asked) = has_failed ? q.asker->w->now_us + SILENT_US : 0;
    if (has_failed)
        excuse(q.asker->w, q.send, q.asked);
    q.done(q.arg, err, response);
}

STAND_IN(links_call_sealed);
void __wrap_links_call_sealed(struct links *links, const char *broker, struct remoting_out *out,
                              struct str body, uint32_t timeout_ms, caller_fn done, void *arg)
{
    struct replica *r = process_owner(process_running());
    if (out->code == STATIC_FIND_REPEAT) {
        const struct sim_cluster *c = r->w->cluster;
        struct question q = {r, cluster_group(r->w->cluster, broker)->group, c->moves->handled, done, arg};
        done = on_answer;
        arg = mem_copy(&q, sizeof q);
    }
    __real_links_call_sealed(links, broker, out, body, timeout_ms, done, arg);
}

STAND_IN(deduplication_holds_send);
bool __wrap_deduplication_holds_send(struct statics *statics, const struct request *req,
                                     const struct send_request *in, const struct logical_queue *q)
{
    const struct replica *r = process_owner(process_running());
    struct move_history *h = r->w->cluster->moves;
    h->handled = (struct send){&h->queues[q->id], number_of(in->body)};
    for (uint32_t asked = 0; asked < h->cluster->count; asked++)
        if (r->w->now_us < *silence_of(r, asked))
            excuse(r->w, h->handled, asked);
    bool holds = __real_deduplication_holds_send(statics, req, in, q);
    h->handled = (struct send){0};
    return holds;
}

static bool is_excused(const struct followed_queue *q, const struct message_place *again, uint32_t asked)
{
    for (uint64_t i = 0; i < q->excuses.count; i++) {
        const struct excuse *e = ring_at(&q->excuses, i);
        if (e->number == again->number && e->owner == again->group && e->asked == asked)
            return true;
    }
    return false;
}

static bool may_be_duplicate(const struct followed_queue *q, const struct message_place *again)
{
    bool may = again->number < q->next_number;
    for (uint64_t i = 0; may && i < q->messages.count; i++)
        may = stored_at(q, i)->number != again->number || is_excused(q, again, stored_at(q, i)->group);
    return may;
}

/* ---- committed entries ---- */

static void on_stored(struct group_monitor *m, const struct static_slot *slot, const struct message *message)
{
    struct followed_queue *q = &m->history->queues[slot->logical_id];
    struct message_place row = {number_of(message->body),
                                (uint64_t)slot->piece->first_offset + message->queue_offset,
                                slot->piece->generation, m->w->group};
    if (q->owners != 1u << m->w->group || row.generation != q->generation)
        world_fail(m->w, "S1: piece %u of queue %u takes a message, although it is sealed", row.generation,
                   slot->logical_id);
    else if (row.number != q->next_number && !may_be_duplicate(q, &row))
        world_fail(m->w, "S2: queue %u stores message %" PRIu64 " where %" PRIu64 " is next",
                   slot->logical_id, row.number, q->next_number);
    else if (row.offset < move_history_end(m->history, slot->logical_id))
        world_fail(m->w, "S2: the offsets of queue %u fall to %" PRIu64, slot->logical_id, row.offset);
    q->next_number += row.number == q->next_number;
    ring_add(&q->messages, &row, sizeof row);
}

/* `open` is the group's piece that takes sends, or NULL. */
static void note_owner(struct world *w, struct followed_queue *q, uint32_t id,
                       const struct static_piece *open)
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
static uint64_t first_from(const struct followed_queue *q, uint64_t offset)
{
    uint64_t index = q->messages.count;
    while (index > 0 && stored_at(q, index - 1)->offset >= offset)
        index--;
    return index;
}

static bool is_at(const struct followed_queue *q, uint64_t index, uint64_t number, uint64_t offset)
{
    return index < q->messages.count && stored_at(q, index)->number == number &&
           stored_at(q, index)->offset == offset;
}

void move_history_acked(struct move_history *h, uint32_t group, uint32_t queue, uint64_t number,
                        uint64_t offset, bool is_repeat)
{
    struct world *w = &h->cluster->groups[group];
    const struct followed_queue *q = &h->queues[queue];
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
    const struct followed_queue *q = &h->queues[queue];
    uint64_t index = first_from(q, offset);
    struct message m;
    for (size_t at = 0; at < messages.len; at += m.total_size, index++) {
        if (message_decode((const uint8_t *)messages.p + at, messages.len - at, false, &m) != 0 ||
            !is_at(q, index, number_of(m.body), m.queue_offset + delta)) {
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
        const struct followed_queue *q = &h->queues[id];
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
    for (uint32_t id = 0; m->w->group == 0 && id < SIM_STATIC_QUEUES; id++) {
        ring_release(&m->history->queues[id].messages);
        ring_release(&m->history->queues[id].excuses);
    }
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
