/* sharing.c - see sharing.h. */
#include "broker/pipeline/clients/sharing.h"

#include "broker/pipeline/clients/allocation.h"
#include "common/base/crc.h"
#include "common/base/mem.h"

#define NO_QUEUE UINT32_MAX

/* Arrays by queue. */
struct plan {
    uint32_t *keepers; /* who keeps it now, or NO_MEMBER */
    uint32_t *owners;  /* who is to have it */
    bool *in_use; /* somebody who is neither silent nor the asker keeps it, or has not let go of it yet */
};

/* ---- what is known of a member ---- */

static bool is_fresh(const struct claim *c, uint64_t now_ms)
{
    return c->heard_ms != 0 && now_ms - c->heard_ms < SHARING_FRESH_MS;
}

/* A call is forgotten after a while: the member may have been well, and have asked another broker. */
static bool is_called(const struct claim *c, uint64_t now_ms)
{
    return c->called_ms != 0 && now_ms - c->called_ms < SHARING_SILENT_MS + SHARING_FRESH_MS;
}

static bool is_silent(const struct claim *c, uint64_t now_ms)
{
    return is_called(c, now_ms) && now_ms - c->called_ms >= SHARING_SILENT_MS;
}

static void call(struct sharing_question *q, uint32_t member)
{
    struct sharing_seat *seat = &q->seats[member];
    if (is_called(seat->claim, q->now_ms))
        return;
    seat->claim->called_ms = q->now_ms;
    seat->to_call = true;
}

/* NO_QUEUE: the asker's route does not have it. */
static uint32_t queue_of(const struct sharing_question *q, const struct held *h)
{
    for (const struct sharing_broker *b = q->brokers; b < q->brokers + q->broker_count; b++)
        if (b->name == h->broker)
            return h->id < b->count ? b->first + h->id : NO_QUEUE;
    return NO_QUEUE;
}

/* q->holds becomes the asker's claim. False: no room. */
static bool note_holds(const struct sharing_question *q)
{
    const struct sharing_seat *seat = &q->seats[q->asker];
    uint32_t count = 0;
    for (uint32_t i = 0; i < q->queues; i++)
        count += q->holds[i] != HOLDS_NOT;
    if (!claims_resize(seat->claims, seat->claim, count))
        return false;
    struct held *h = seat->claim->held;
    for (const struct sharing_broker *b = q->brokers; b < q->brokers + q->broker_count; b++)
        for (uint32_t id = 0; id < b->count; id++)
            if (q->holds[b->first + id] != HOLDS_NOT)
                *h++ = (struct held){b->name, id, q->holds[b->first + id] == HOLDS_LEAVES};
    return true;
}

/* ---- the plan ---- */

/* Two members can keep one queue, when one was cut off for a while. Then it counts for the first that is not silent. */
static void enter_claims(const struct sharing_question *q, struct plan *p, bool silent)
{
    for (uint32_t m = 0; m < q->seat_count; m++) {
        const struct claim *c = q->seats[m].claim;
        for (uint32_t i = 0; i < c->held_count && is_silent(c, q->now_ms) == silent; i++) {
            uint32_t at = queue_of(q, &c->held[i]);
            if (at == NO_QUEUE)
                continue;
            p->in_use[at] |= !silent && m != q->asker;
            if (!c->held[i].leaves && p->keepers[at] == NO_MEMBER)
                p->keepers[at] = m;
        }
    }
}

static struct plan plan_make(const struct sharing_question *q)
{
    struct plan p = {.keepers = mem_new(q->queues, sizeof *p.keepers),
                     .in_use = mem_new(q->queues, sizeof *p.in_use)};
    for (uint32_t i = 0; i < q->queues; i++)
        p.keepers[i] = NO_MEMBER;
    enter_claims(q, &p, false);
    enter_claims(q, &p, true);
    p.owners = mem_copy(p.keepers, q->queues * sizeof *p.owners);
    allocation_even_out(p.owners, q->queues, q->seat_count);
    return p;
}

static void plan_release(struct plan *p)
{
    free(p->keepers);
    free(p->owners);
    free(p->in_use);
}

static bool has_to_give_up(const struct sharing_question *q, const struct plan *p, uint32_t member)
{
    const struct claim *c = q->seats[member].claim;
    for (uint32_t i = 0; i < c->held_count; i++) {
        uint32_t at = queue_of(q, &c->held[i]);
        if (at != NO_QUEUE && !c->held[i].leaves && p->owners[at] != member)
            return true;
    }
    return false;
}

static bool is_as_planned(const struct sharing_question *q, const struct plan *p)
{
    for (uint32_t m = 0; m < q->seat_count; m++)
        if (has_to_give_up(q, p, m))
            return false;
    return memcmp(p->keepers, p->owners, q->queues * sizeof *p->owners) == 0;
}

/* ---- carrying it out ---- */

/* Calls the members that have not asked lately. True: there are some, so no queue may move yet. */
static bool call_unheard(struct sharing_question *q)
{
    bool any = false;
    for (uint32_t m = 0; m < q->seat_count; m++) {
        if (!is_fresh(q->seats[m].claim, q->now_ms) && !is_silent(q->seats[m].claim, q->now_ms)) {
            call(q, m);
            any = true;
        }
    }
    return any;
}

static void give_share(struct sharing_question *q, const struct plan *p)
{
    for (uint32_t i = 0; i < q->queues; i++) {
        if (p->owners[i] != q->asker)
            q->holds[i] = q->holds[i] == HOLDS_NOT ? HOLDS_NOT : HOLDS_LEAVES;
        else if (!p->in_use[i])
            q->holds[i] = HOLDS_KEEPS;
        else if (q->holds[i] != HOLDS_KEEPS)
            q->waits = true;
    }
}

/* A member with another route would get another plan. If the two called each other, they would never stop. */
static void call_for_plan(struct sharing_question *q, uint32_t member)
{
    if (member != q->asker && q->seats[member].claim->route == q->seats[q->asker].claim->route)
        call(q, member);
}

static void call_who_can_act(struct sharing_question *q, const struct plan *p)
{
    for (uint32_t m = 0; m < q->seat_count; m++)
        if (has_to_give_up(q, p, m))
            call_for_plan(q, m);
    for (uint32_t i = 0; i < q->queues; i++)
        if (!p->in_use[i] && q->holds[i] == HOLDS_NOT)
            call_for_plan(q, p->owners[i]);
}

static int refuse_for_room(struct err *err)
{
    return err_set(err, ERR_BUSY, "the lists of the consumers' queues have reached %u bytes",
                   CLAIMS_MAX_BYTES);
}

int sharing_answer(struct sharing_question *q, struct err *err)
{
    struct claim *mine = q->seats[q->asker].claim;
    if (q->round < mine->round && is_fresh(mine, q->now_ms))
        return err_set(err, ERR_BUSY, "round %lld comes after round %lld", (long long)q->round,
                       (long long)mine->round);
    if (!note_holds(q))
        return refuse_for_room(err);
    mine->route = crc32c(0, q->brokers, q->broker_count * sizeof *q->brokers);
    mine->round = q->round;
    mine->heard_ms = q->now_ms;
    mine->called_ms = 0;
    struct plan p = plan_make(q);
    bool moves = !is_as_planned(q, &p);
    q->waits = moves && call_unheard(q);
    if (moves && !q->waits) {
        give_share(q, &p);
        call_who_can_act(q, &p);
    }
    plan_release(&p);
    /* What it is given counts as its own from now on, or the next to ask could be given the same. */
    return note_holds(q) ? 0 : refuse_for_room(err);
}
