/*
 * spool_intake.c - which sends go into the spool: those that have failed, those whose way is known to be down, and
 * those that must not overtake what is in there.
 *
 * The last kind would keep the spool from ever draining: a program can fill it as fast as brokers empty it. So while a
 * lane moves, newer sends are held in memory, and one is written for each two that have left. Those that are held when
 * the lane has drained go to the broker, as all do from then on. None is held for that longer than HOLD_MAX_MS.
 *
 * A topic is paused because its keys are about to move. Only a record with a sharding key can follow them
 * (spool_retired.c), so during a pause a send whose queue was chosen in another way is not spooled. Such records from
 * before the pause pass it, and so belong to the backlog that is consumed before the keys move.
 */
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "client/base/denial.h"
#include "client/route/directory.h"
#include "client/route/groups.h"
#include "client/spool/spooling.h"
#include "common/base/clock.h"
#include "common/protocol/codes.h"
#include "common/protocol/retirement.h"

#define LANES_MAX       1024u
#define MOVING_MS       1000u /* a lane that no record has left for so long does not move */
#define HOLD_MAX_MS     200u
#define PAUSED_MS       1000u /* A pause is taken to last so long after a refusal. */
#define LEAVE_PER_ENTRY 2u
#define REASON_ROOM     1024u /* a record grows by its group's name, and by the reason when it is set aside */
/* Stays free on the disk. A write that fails breaks the spool, and the lane of a topic can only drain by writing. */
#define DISK_RESERVE_MIB 64u

/* ---- limits ---- */

bool lane_is_too_old(const struct lane *l)
{
    uint64_t max_ms = (uint64_t)l->slot->spooler->client->options.spool_age_s * 1000;
    return l->oldest_ms != 0 && clock_wall_ms() > l->oldest_ms + max_ms && !lane_is_empty(l);
}

static bool moves(const struct lane *l)
{
    return l->moved_ms != 0 && spooler_now_ms(l->slot->spooler) < l->moved_ms + MOVING_MS;
}

/* A send that may go to any queue can pass the lane. */
static bool is_group_up(const struct lane *l)
{
    return moves(l) || l->awaits_full_topic;
}

static uint64_t bytes_in(const struct slot *slot)
{
    uint64_t bytes = slot->kept_bytes;
    const struct lane *l;
    TAILQ_FOREACH(l, &slot->lanes, link)
        bytes += l->bytes;
    return bytes;
}

/* May the spool take this record? `why` says why it has to be spooled, and goes into the text of a refusal. */
static lmq_status check_room(const struct spooler *sp, const struct spool_record *r, const char *why,
                             lmq_error *error)
{
    const struct lmq_options *o = &sp->client->options;
    const struct slot *slot = sp->own;
    struct str name = spool_record_lane(r);
    const struct lane *l = lane_find(slot, name, r->flags & SPOOL_UNROUTED);
    if (slot->broken.code != 0)
        return client_fail(error, LMQ_SPOOL_BROKEN, "the spool is broken: %.160s; %.130s", slot->broken.text,
                           why);
    if (spool_record_bytes(r) > SPOOL_RECORD_MAX_BYTES - REASON_ROOM)
        return client_fail(error, LMQ_TOO_LARGE, "too large for the spool; %.250s", why);
    if (spooler_has_given_up(sp, name))
        return client_fail(error, LMQ_NO_ROUTE, "not spooled, since localSpoolGiveUp names %.*s; %.200s",
                           (int)name.len, name.p, why);
    if (bytes_in(slot) + spool_record_bytes(r) > (uint64_t)o->spool_mib << 20)
        return client_fail(error, LMQ_SPOOL_FULL, "the spool is full: localSpoolMaxMegabytes is %u; %.250s",
                           o->spool_mib, why);
    if (slot->free_bytes < spool_record_bytes(r) + (DISK_RESERVE_MIB << 20)) {
        slot_work_soon(sp->own); /* a round looks at the disk again */
        return client_fail(error, LMQ_SPOOL_FULL, "the spool is full: its disk has only %u MiB left; %.250s",
                           (unsigned)(slot->free_bytes >> 20), why);
    }
    if (!l && slot->lane_count >= LANES_MAX)
        return client_fail(error, LMQ_SPOOL_FULL,
                           "the spool is full: it waits for %u groups and topics; %.230s", LANES_MAX, why);
    if (l && !moves(l) && lane_is_too_old(l))
        return client_fail(
            error, LMQ_SPOOL_FULL,
            "the spool is too old: it has waited for %.60s longer than localSpoolMaxAgeSeconds "
            "(%u); %.150s",
            l->files->name, o->spool_age_s, why);
    return LMQ_OK;
}

/* ---- writing ---- */

static uint32_t flags_of(const struct sending *s)
{
    return (s->fields.batch ? SPOOL_BATCH : 0) |
           (s->by_key && !s->pinned && !s->selector ? SPOOL_BY_KEY : 0) |
           (s->pinned || s->selector ? SPOOL_FIXED_QUEUE : 0) | (sending_is_logical(s) ? SPOOL_LOGICAL : 0);
}

void intake_note_pause(struct group *g, const struct call *call)
{
    if (call->last.address[0] != '\0' && strstr(call->last.remark, REMARK_PAUSED))
        g->paused_until_ms = loop_now_ms(g->client->loop) + PAUSED_MS;
}

/* The refusals of a pause also stop the sends behind them, so every topic of the group counts as paused. */
static bool is_barred_by_pause(const struct spooler *sp, const struct sending *s)
{
    const struct group *g = group_find(sp->client, s->broker);
    return g && spooler_now_ms(sp) < g->paused_until_ms && !sending_takes_any_queue(s) &&
           !sending_is_logical(s) && !retired_follows_key(sp, flags_of(s));
}

static struct spool_record record_of(const struct sending *s)
{
    const struct send_fields *f = &s->fields;
    return (struct spool_record){
        .flags = flags_of(s),
        .messages = sending_messages(s),
        .spooled_ms = clock_wall_ms(),
        .born_ms = f->born_ms,
        .queue_id = f->queue_id,
        .key_hash = s->hash,
        .sys_flag = f->sys_flag,
        .flag = f->flag,
        .reconsume_times = f->reconsume_times,
        .broker = str_of(s->broker),
        .topic = f->topic,
        .producer_group = f->group,
        .id = str_of(s->id),
        .properties = f->properties,
        .body = s->body,
    };
}

static void refuse(struct spooler *sp, struct sending *s, const lmq_error *error)
{
    sp->counters.refused += sending_messages(s);
    client_trouble(sp->client, error->status, "%s", error->text);
    sp->ops->ended(s, error);
}

/* A send keeps its first epoch, because it may be held until the next one has begun. */
static void note_epoch(struct spooler *sp, struct sending *s)
{
    if (!sp->client->amend_route || sending_is_logical(s))
        return;
    int32_t epoch = epochs_note_record(sp, s->fields.topic.p);
    if (s->foreign && !s->has_epoch)
        s->hash = epoch;
    s->has_epoch = s->foreign;
}

static void write_record(struct spooler *sp, struct sending *s, struct spool_record *r, const char *why)
{
    lmq_error error;
    if (check_room(sp, r, why, &error) != LMQ_OK) {
        refuse(sp, s, &error);
        return;
    }
    note_epoch(sp, s);
    r->flags |= s->has_epoch ? SPOOL_HAS_EPOCH : 0;
    r->key_hash = s->hash;
    layouts_save(sp->own);
    struct lane *l = slot_append(sp->own, r);
    TAILQ_INSERT_TAIL(&l->next.senders, s, link);
}

static void pin_queue(struct spooler *sp, const struct sending *s)
{
    if (sending_is_logical(s) && !sending_takes_any_queue(s))
        pin_set(sp->own, s->fields.topic, s->fields.queue_id, str_of(s->broker));
}

/* A send that has its queue. */
static void write_routed(struct spooler *sp, struct sending *s, bool into_topics_lane, const char *why)
{
    if (is_barred_by_pause(sp, s)) {
        lmq_error error;
        client_fail(&error, LMQ_IO,
                    "not spooled, since a topic is paused while a broker group is retired: %.250s", why);
        refuse(sp, s, &error);
        return;
    }
    bool borrowed;
    (void)layout_of(sp->own, s->fields.topic.p, &borrowed);
    if (!into_topics_lane)
        pin_queue(sp, s);
    struct spool_record r = record_of(s);
    r.flags |= (borrowed || s->foreign ? SPOOL_NEW_TOPIC : 0) | (into_topics_lane ? SPOOL_UNROUTED : 0);
    write_record(sp, s, &r, why);
}

void intake_unrouted(struct sending *s, const char *why)
{
    struct spooler *sp = s->producer->client->spooler;
    if (s->selector && !s->pinned) {
        lmq_error error;
        client_fail(&error, LMQ_NO_ROUTE, "not spooled, since a selector needs the topic's queues: %.250s",
                    why);
        refuse(sp, s, &error);
        return;
    }
    struct spool_record r = record_of(s);
    r.flags |= SPOOL_UNROUTED;
    if (!s->pinned)
        r.broker = STR("");
    write_record(sp, s, &r, why);
}

/* ---- sends that have not left ---- */

static bool has_drained(const struct lane *l)
{
    return lane_is_empty(l) && !lane_is_behind(l);
}

/* The lane of this name, if a new send could overtake its messages; else NULL. */
static struct lane *lane_in_use(const struct spooler *sp, struct str name, bool unrouted)
{
    struct lane *l = lane_find(sp->own, name, unrouted);
    return l && (!has_drained(l) || !TAILQ_EMPTY(&l->held)) ? l : NULL;
}

bool spooler_knows_down(const struct lmq_client *c, const char *broker)
{
    const struct lane *l = lane_in_use(c->spooler, str_of(broker), false);
    return (l && !is_group_up(l)) || retired_is_known(c->spooler, broker);
}

static struct lane *own_twin(const struct lane *l)
{
    return lane_get(l->slot->spooler->own, str_of(l->files->name), l->files->unrouted);
}

void intake_note_moved(const struct lane *l, uint32_t messages)
{
    struct spooler *sp = l->slot->spooler;
    struct lane *own = own_twin(l);
    own->awaits_full_topic = false;
    own->moved_ms = messages > 0 ? spooler_now_ms(sp) : 0;
    own->credit = MIN(own->credit + messages, MIN(l->messages, LEAVE_PER_ENTRY * SPOOL_WINDOW));
}

void intake_note_full_topic(const struct lane *l)
{
    intake_note_moved(l, 0);
    own_twin(l)->awaits_full_topic = true;
}

/* An older send of the same key may be on its way, and would be spooled later if it failed. That happens when a lane
 * has got its records from elsewhere: from the lane of a topic, or by adoption. The lane of a topic does not stop the
 * sends of other topics, so it must not wait for those to end. */
static bool must_wait(const struct lane *l, const struct sending *s)
{
    const struct group *g = group_find(s->producer->client, s->broker);
    if (!g || g->ordered_sends == 0 || sending_takes_any_queue(s))
        return false;
    const struct sending *older;
    TAILQ_FOREACH(older, &l->slot->spooler->out, link)
        if (!l->files->unrouted || (older->group == g && !sending_takes_any_queue(older) &&
                                    str_eq(older->fields.topic, s->fields.topic)))
            return true;
    return false;
}

/* The queue that the send has chosen is not the one that it must reach. Only the replay knows the way. */
static bool is_misdirected(const struct spooler *sp, const struct sending *s)
{
    return retired_is_known(sp, s->broker) ||
           (retired_follows_key(sp, flags_of(s)) && retired_moves_keys(sp->own, s->fields.topic.p));
}

static bool holds_misdirected(const struct lane *l)
{
    const struct spooler *sp = l->slot->spooler;
    const struct sending *s = sp->retired_count > 0 && !l->files->unrouted ? TAILQ_FIRST(&l->held) : NULL;
    while (s && !is_misdirected(sp, s))
        s = TAILQ_NEXT(s, link);
    return s != NULL;
}

void intake_review(struct lane *l)
{
    struct spooler *sp = l->slot->spooler;
    struct sending *s;
    if (has_drained(l) && sp->awaited_count == 0 && !holds_misdirected(l)) {
        struct sending_list free_to_go = TAILQ_HEAD_INITIALIZER(free_to_go);
        TAILQ_CONCAT(&free_to_go, &l->held, link);
        while ((s = TAILQ_FIRST(&free_to_go))) {
            TAILQ_REMOVE(&free_to_go, s, link);
            sp->ops->send(s);
        }
    }
    while ((s = TAILQ_FIRST(&l->held))) {
        bool overdue = spooler_now_ms(sp) >= MIN(s->begun_ms + HOLD_MAX_MS, s->deadline_ms);
        bool may_go_soon =
            (moves(l) && l->credit < LEAVE_PER_ENTRY) || (sp->awaited_count > 0 && has_drained(l));
        if (must_wait(l, s) || (may_go_soon && !overdue))
            return;
        l->credit -= MIN(l->credit, LEAVE_PER_ENTRY * sending_messages(s));
        TAILQ_REMOVE(&l->held, s, link);
        write_routed(sp, s, l->files->unrouted,
                     is_group_up(l) ? "older messages wait in there" : "its broker group is away");
    }
}

/* A batch, or a send that has named its queue, cannot choose. It is written when it is overdue. Nor may any get behind
 * newer sends that wait for a route. */
bool intake_can_choose_again(const struct lane *l)
{
    const struct sending *s;
    TAILQ_FOREACH(s, &l->held, link)
        if (l->files->unrouted || (!sending_is_logical(s) &&
                                   (s->members || s->pinned || s->foreign || l->slot->spooler->route_queues)))
            return false;
    return true;
}

/* Returns the lane of the send's group if a retirement has moved the send's queue, or may have; else NULL. */
static struct lane *lane_for_retirement(struct spooler *sp, const struct sending *s)
{
    bool is_in_doubt = !sending_takes_any_queue(s) && !s->pinned && group_find(sp->client, s->broker) &&
                       retired_check_topic(sp->own, s->fields.topic.p);
    if (!is_in_doubt && !is_misdirected(sp, s))
        return NULL;
    slot_work_soon(sp->own); /* After a round, the lanes are looked after. */
    return lane_get(sp->own, str_of(s->broker), false);
}

bool spooler_diverts(struct sending *s)
{
    struct spooler *sp = s->producer->client->spooler;
    bool ordered = !sending_takes_any_queue(s);
    bool may_overtake = ordered && !s->is_before_barrier;
    struct lane *l = may_overtake ? lane_in_use(sp, s->fields.topic, true) : NULL;
    if (!l && may_overtake && barrier_is_needed(sp, s)) {
        write_routed(sp, s, true, "the queues of its topic have changed");
        return true;
    }
    if (!l)
        l = lane_in_use(sp, str_of(s->broker), false);
    if (!l)
        l = lane_for_retirement(sp, s);
    if (l && (ordered || !is_group_up(l))) {
        s->begun_ms = spooler_now_ms(sp);
        s->is_before_barrier = s->foreign && !l->files->unrouted;
        TAILQ_INSERT_TAIL(&l->held, s, link);
        if (l->files->unrouted)
            note_epoch(sp, s);
        else
            pin_queue(sp, s);
        intake_review(l);
        return true;
    }
    if (!group_find(sp->client, s->broker)) { /* the layout is that of an earlier owner */
        write_routed(sp, s, false, "no address of its broker group is known");
        return true;
    }
    /* A group that is only in the layout may be up, and have lost the topic on purpose. */
    bool borrowed;
    (void)layout_of(sp->own, s->fields.topic.p, &borrowed);
    s->fields.must_exist =
        !borrowed && !s->foreign && !route_find(directory_route(sp->client, s->fields.topic.p), s->broker);
    return false;
}

/* ---- sends that have left ---- */

void spooler_note_leaving(struct sending *s)
{
    TAILQ_INSERT_TAIL(&s->producer->client->spooler->out, s, link);
    s->group->ordered_sends += !sending_takes_any_queue(s);
}

static void note_back(struct spooler *sp, struct sending *s)
{
    TAILQ_REMOVE(&sp->out, s, link);
    s->group->ordered_sends -= !sending_takes_any_queue(s);
}

/* When one send fails, all other sends to its group are spooled with it, in their order. Else message 2 of a key, whose
 * time is not over yet, would get through when the brokers return, while message 1 is in the spool. */
static void take_back_all(struct spooler *sp, struct sending *failed, const char *why)
{
    const struct group *g = failed->group;
    for (struct sending *s = TAILQ_FIRST(&sp->out), *next; s; s = next) {
        next = TAILQ_NEXT(s, link);
        if (s->group != g)
            continue;
        note_back(sp, s);
        if (s != failed) {
            line_withdraw(g->line, &s->call);
            s->attempts += s->call.attempts;
        }
        write_routed(sp, s, false, why);
    }
}

bool spooler_takes_failed(struct sending *s, int err, const struct remoting_cmd *answer)
{
    struct spooler *sp = s->producer->client->spooler;
    if (err != 0 ? err == ERR_CLOSED : !answer || !spool_answer_passes(answer) || denial_of(answer) != 0) {
        note_back(sp, s);
        if (answer && answer->code == RC_TOPIC_NOT_EXIST)
            layout_drop(sp->own, s->fields.topic.p, s->broker);
        return false;
    }
    const struct sending *other;
    TAILQ_FOREACH(other, &sp->out, link)
        intake_note_pause(other->group, &other->call);
    if (is_barred_by_pause(sp, s)) {
        note_back(sp, s);
        return false;
    }
    char words[LMQ_ERROR_TEXT_MAX - 160], why[LMQ_ERROR_TEXT_MAX];
    call_explain(&s->call, err, answer, words, sizeof words);
    snprintf(why, sizeof why, "broker %.60s may have stored it or not: %s", s->broker, words);
    client_trouble(sp->client, err == ERR_TLS ? LMQ_TLS : LMQ_IO, "messages for broker %s are spooled: %s",
                   s->broker, words);
    take_back_all(sp, s, why);
    return true;
}
