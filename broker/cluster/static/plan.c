/* plan.c - checks a mapping that a tool has sent, and works out its effect; see plan.h. */
#include "broker/cluster/static/plan.h"

#include <sys/param.h>

/* Other groups may each be adding a piece at the same time, and a sealed move must fit. */
#define PLANNED_PIECES_MAX (STATIC_PIECES_MAX - STATIC_QUEUES_MAX)
/* Groups on standby cannot ask each other, and RocketMQ's epoch may change between their imports. */
#define CREATED_BY_IMPORT 1

struct plan {
    const struct plan_input *in;
    struct static_mapping *mapping;
    bool creates, seals, receives;
};

static int check_target(const struct plan *plan, uint32_t id, const struct static_piece *to, struct err *err)
{
    const struct exchange_result *exchange = plan->in->exchange;
    const struct err *obstacle = to->is_local ? plan->in->own_obstacle : NULL;
    for (uint32_t i = 0; i < exchange->answer_count; i++)
        if (strcmp(exchange->answers[i].broker, to->broker) == 0)
            obstacle = &exchange->answers[i].obstacle;
    if (obstacle && obstacle->code == 0)
        return 0;
    return err_set(err, ERR_INVALID, "queue %u cannot go to broker group %s: %s", id, to->broker,
                   obstacle ? obstacle->text : "it is down or unknown");
}

/* Two tools may create the same queue on two groups at once. Each group marks that before it asks the others, so at
 * least one of them hears of the other. */
static int check_creation(const struct exchange_result *exchange, struct err *err)
{
    if (!exchange->has_list)
        return err_set(err, ERR_INVALID, "no nameserver has said which other broker groups there are");
    for (const struct exchange_answer *a = exchange->answers; a < exchange->answers + exchange->answer_count;
         a++) {
        if (a->is_missing)
            return err_set(err, ERR_INVALID,
                           "broker group %s may have these queues, and %s: " REMEDY_FOR_MISSING, a->broker,
                           a->obstacle.text);
        if (a->is_creating)
            return err_set(err, ERR_INVALID, "another request is creating queues on broker group %s",
                           a->broker);
        if (a->has_ordinary_topic)
            return err_set(err, ERR_INVALID, "broker group %s has an ordinary topic of this name", a->broker);
    }
    return 0;
}

static int plan_new_queue(struct plan *plan, uint32_t id, const struct static_queue *wished, struct err *err)
{
    const struct static_piece *first = wished->pieces;
    if (wished->count > 1 || first->generation != 0 || first->first_offset != 0)
        return err_set(err, ERR_INVALID, "queue %u has a gap: no broker group has its first piece", id);
    if (first->is_local) {
        struct static_piece piece = *first;
        piece.length = STATIC_UNKNOWN;
        static_mapping_append(plan->mapping, id, piece);
        plan->creates = true;
    }
    return 0;
}

static int check_known_piece(uint32_t id, const struct static_queue *chain, const struct static_piece *wished,
                             struct err *err)
{
    const struct static_piece *known = static_queue_find(chain, wished->generation);
    if (!known) /* It is gone. */
        return 0;
    if (strcmp(known->broker, wished->broker) != 0)
        return err_set(err, ERR_INVALID, "another change has put queue %u on broker group %s, not on %s", id,
                       known->broker, wished->broker);
    if (wished->first_offset == STATIC_UNKNOWN)
        return 0;
    bool is_open = known->first_offset != STATIC_UNKNOWN;
    int64_t offset = is_open || known == chain->pieces ? known->first_offset : static_next_offset(known - 1);
    if (wished->first_offset != offset)
        return err_set(err, ERR_INVALID, "piece %u of queue %u begins at offset %lld, not at %lld",
                       known->generation, id, (long long)offset, (long long)wished->first_offset);
    if (is_open && wished->queue_id != known->queue_id)
        return err_set(err, ERR_INVALID, "piece %u of queue %u is physical queue %u of %s, not %u",
                       known->generation, id, known->queue_id, known->broker, wished->queue_id);
    return 0;
}

static int plan_move(struct plan *plan, uint32_t id, struct static_piece next, struct err *err)
{
    const struct static_piece *last = static_queue_last(&plan->mapping->queues[id]);
    if (last->first_offset == STATIC_UNKNOWN)
        return err_set(err, ERR_INVALID, "queue %u is still being moved to broker group %s", id,
                       last->broker);
    if (next.generation != last->generation + 1)
        return err_set(err, ERR_INVALID, "queue %u has a gap: its piece %u is missing", id,
                       last->generation + 1);
    if (next.first_offset != STATIC_UNKNOWN)
        return err_set(err, ERR_INVALID,
                       "queue %u would overlap: broker group %s has not sealed it, so logicOffset must be -1",
                       id, last->broker);
    if (strcmp(next.broker, last->broker) == 0)
        return err_set(err, ERR_INVALID, "queue %u is on broker group %s already", id, last->broker);
    plan->receives |= next.is_local;
    int rc = next.is_local || last->is_local ? check_target(plan, id, &next, err) : 0;
    if (rc == 0 && last->is_local && !plan->in->is_verified)
        return err_set(err, ERR_INVALID,
                       "after a restore or a promotion, queue %u can move only when all groups have answered",
                       id);
    if (rc == 0 && last->is_local) {
        next.length = STATIC_UNKNOWN;
        static_mapping_append(plan->mapping, id, next);
        plan->seals = true;
    }
    return rc;
}

static int plan_queue(struct plan *plan, uint32_t id, struct err *err)
{
    const struct static_queue *wished = &plan->in->wish->queues[id], *chain = &plan->mapping->queues[id];
    if (wished->count == 0)
        return 0;
    if (chain->count == 0)
        return plan_new_queue(plan, id, wished, err);
    int rc = 0;
    for (uint32_t i = 0; i < wished->count && rc == 0; i++) {
        const struct static_piece *piece = &wished->pieces[i];
        rc = piece->generation <= static_queue_last(chain)->generation
                 ? check_known_piece(id, chain, piece, err)
                 : plan_move(plan, id, *piece, err);
    }
    return rc;
}

static int check_physical_queues(const struct static_mapping *m, struct err *err)
{
    uint8_t is_used[QUEUES_MAX / 8] = {0};
    for (uint32_t id = 0; id < m->queue_count; id++)
        for (uint32_t i = 0; i < m->queues[id].count; i++) {
            const struct static_piece *p = &m->queues[id].pieces[i];
            if (!p->is_local || p->is_gone || p->first_offset == STATIC_UNKNOWN)
                continue;
            if (is_used[p->queue_id / 8] >> p->queue_id % 8 & 1)
                return err_set(err, ERR_INVALID, "two pieces overlap in physical queue %u", p->queue_id);
            is_used[p->queue_id / 8] |= (uint8_t)(1u << p->queue_id % 8);
        }
    return 0;
}

static int check_header(const struct plan_input *in, const struct static_mapping *known, struct err *err)
{
    const struct static_mapping *wish = in->wish;
    if (in->exchange->conflict.code != 0)
        return err_set(err, ERR_INVALID, "%s", in->exchange->conflict.text);
    if (wish->epoch < known->epoch)
        return err_set(err, ERR_INVALID, "epoch %lld is older than the topic's, %lld", (long long)wish->epoch,
                       (long long)known->epoch);
    if (strcmp(wish->scope, known->scope) != 0)
        return err_set(err, ERR_INVALID, "the scope is %s, and cannot change", known->scope);
    if (wish->queue_count < known->queue_count)
        return err_set(err, ERR_INVALID, "the topic has %u queues, and cannot have fewer",
                       known->queue_count);
    return 0;
}

/* The groups of a topic are migrated one after another, and each brings the chains that RocketMQ has told it. They may
 * be older or newer than what the others know. */
static int plan_import(const struct plan_input *in, struct static_mapping *mapping, struct err *err)
{
    struct static_mapping wish = *in->wish;
    if (in->exchange->conflict.code != 0)
        return err_set(err, ERR_INVALID, "%s", in->exchange->conflict.text);
    for (uint32_t id = 0; id < wish.queue_count; id++) {
        const struct static_piece *last = static_queue_last(&wish.queues[id]);
        if (last && last->first_offset == STATIC_UNKNOWN)
            return err_set(err, ERR_INVALID, "queue %u has an unfinished move", id);
    }
    wish.created = mapping->created;
    return static_mapping_merge(mapping, &wish, NULL, err);
}

int plan_change(const struct plan_input *in, struct static_mapping *mapping, bool *is_check_only,
                struct err *err)
{
    struct plan plan = {.in = in, .mapping = mapping};
    bool is_unknown = mapping->queue_count == 0; /* A group that has not answered may have the topic. */
    if (is_unknown) {
        *mapping = static_mapping_like(in->wish, in->wish->broker);
        mapping->created = in->imports ? CREATED_BY_IMPORT : in->wish->epoch;
    }
    *is_check_only = false;
    if (in->imports)
        return plan_import(in, mapping, err) != 0 ? ERR_INVALID : check_physical_queues(mapping, err);
    int rc = check_header(in, mapping, err);
    mapping->epoch = MAX(mapping->epoch, in->wish->epoch);
    static_mapping_widen(mapping, in->wish->queue_count);
    for (uint32_t id = 0; id < in->wish->queue_count && rc == 0; id++)
        rc = plan_queue(&plan, id, err);
    if (rc == 0 && (plan.creates || is_unknown))
        rc = check_creation(in->exchange, err);
    if (rc == 0 && (plan.creates || plan.seals) && static_mapping_pieces(mapping) > PLANNED_PIECES_MAX)
        rc = err_set(err, ERR_INVALID, "a topic may have %u pieces; they go when their messages expire",
                     PLANNED_PIECES_MAX);
    *is_check_only = plan.receives && !plan.creates && !plan.seals;
    return rc != 0 ? rc : check_physical_queues(mapping, err);
}
