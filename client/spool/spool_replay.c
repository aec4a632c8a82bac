/*
 * spool_replay.c - records out of the spool, oldest first.
 *
 * The lane of a broker group sends through that group's line, which keeps the order and goes on trying every few
 * milliseconds. While the group is away one record flies, and is the probe; after the first good answer, SPOOL_WINDOW.
 * When one of them fails, all are taken back, and it begins again with the oldest. Every request says that it may be a
 * repetition: an earlier attempt, or an earlier owner of the spool, may have got through. A group that is read-only as
 * a whole counts as away. A single topic that is read-only would hold up the others, so its records are set aside.
 * A denial (denial.h) counts as away, since keys and rules get put right, until localSpoolGiveUp names the topic.
 * The lane also waits for a full topic (full_topic.h). Its files keep one position, so records that passed would be
 * sent again after a restart, when the broker may have deleted their first copies and cannot recognize them.
 *
 * A static topic's record goes to the group that owns its queue now, even if the topic was ordinary when it was
 * spooled. Records for different groups are never in flight together. For a retired group see spool_retired.c.
 *
 * The lane of a topic waits for the topic's route, chooses each record's queue, and hands it on to the lane of that
 * queue's group. The choice depends on record and layout alone, so it is the same after a crash.
 */
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "client/base/denial.h"
#include "client/route/directory.h"
#include "client/route/groups.h"
#include "client/route/logical.h"
#include "client/spool/spooling.h"
#include "client/telemetry/tally.h"
#include "common/base/clock.h"
#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/retirement.h"
#include "common/protocol/topic_config.h"

#define WINDOW_BYTES (4u << 20) /* no more is read while a lane has so much in memory */
#define PROBE_READ   16u        /* records that are read while the lane does not move */
#define ATTEMPT_MS   5000u      /* or sendMsgTimeout, if that is longer */
#define PAUSE_MS     300u       /* after an error, and between questions for routes */
#define ERRORS_MAX   100u /* answers "system error" in a row, after which the record is taken for their cause */
#define BURST_MS     100u /* localSpoolReplayRate may be saved up for so long */
/* A record whose key may move waits out so many answers "not writable". The count begins anew only when a record is
 * stored, so a topic that stays read-only holds up the others only once. */
#define MOVE_WAITS_MAX 30u

/* ---- the window ---- */

static void add(struct lane *l, const struct spool_run *run, const struct spool_record *r, uint32_t end)
{
    struct replayed *p = mem_new(1, sizeof *p);
    p->lane = l;
    p->segment = run->segment;
    p->end = end;
    p->state = r ? REPLAY_WAITS : REPLAY_DONE;
    if (r) {
        p->run = buf_ref(run->records);
        p->record = *r;
        l->window_bytes += spool_record_bytes(r);
    }
    TAILQ_INSERT_TAIL(&l->window, p, link);
    l->window_count++;
    if (!l->unsent)
        l->unsent = p;
}

void replay_take_run(struct lane *l, const struct spool_run *run)
{
    if (!run->records) {
        add(l, run, NULL, run->end);
        return;
    }
    struct spool_record r;
    for (struct rd left = rd_of(run->records->data, run->records->len); spool_record_next(&left, &r);)
        add(l, run, &r, run->end - (uint32_t)rd_left(&left));
}

static void remove_first(struct lane *l)
{
    struct replayed *p = TAILQ_FIRST(&l->window);
    if (l->unsent == p)
        l->unsent = TAILQ_NEXT(p, link);
    TAILQ_REMOVE(&l->window, p, link);
    l->window_count--;
    l->window_bytes -= p->run ? spool_record_bytes(&p->record) : 0;
    buf_unref(p->run);
    free(p);
}

static void mark_done(struct replayed *p)
{
    struct lane *l = p->lane;
    p->state = REPLAY_DONE;
    l->messages -= MIN(l->messages, p->record.messages);
    l->bytes -= MIN(l->bytes, spool_record_bytes(&p->record));
}

/* Drop the records at the front of the window that are done, and have the next round write that position down. */
static void shed_done(struct lane *l)
{
    struct replayed *p;
    while ((p = TAILQ_FIRST(&l->window)) && p->state == REPLAY_DONE) {
        l->next.done_segment = p->segment;
        l->next.done_offset = p->end;
        remove_first(l);
        slot_work_soon(l->slot);
    }
    if (p)
        l->oldest_ms = p->record.spooled_ms;
    if (lane_is_empty(l)) /* what was damaged or not written has been counted as well */
        l->messages = l->bytes = 0;
}

static void read_ahead(struct lane *l)
{
    bool hungry =
        l->proven ? l->window_count <= SPOOL_WINDOW && l->window_bytes < WINDOW_BYTES : l->window_count == 0;
    if (!l->unread || !hungry || l->next.wanted > 0 || (l->in_round && l->now.wanted > 0))
        return;
    l->next.wanted = l->proven ? SPOOL_WINDOW : PROBE_READ;
    slot_work_soon(l->slot);
}

/* Withdraw all records of the lane that are in flight. */
static void take_back(struct lane *l)
{
    struct replayed *p;
    TAILQ_FOREACH(p, &l->window, link)
        if (p->state == REPLAY_FLIES) {
            line_withdraw(l->via->line, &p->call);
            p->state = REPLAY_WAITS;
        }
    l->flying = 0;
    l->unsent = TAILQ_FIRST(&l->window);
}

void replay_drop(struct lane *l)
{
    barrier_release(l);
    take_back(l);
    while (l->window_count > 0)
        remove_first(l);
}

static void tally(const struct replayed *p, enum tally_count what)
{
    const struct spool_record *r = &p->record;
    struct send_fields f = {.topic = r->topic,
                            .properties = r->properties,
                            .sys_flag = r->sys_flag,
                            .born_ms = r->born_ms,
                            .batch = r->flags & SPOOL_BATCH};
    tally_sent(p->lane->slot->spooler->client, &f, r->body, what);
}

static void set_aside(struct replayed *p, const char *why)
{
    struct lane *l = p->lane;
    struct spooler *sp = l->slot->spooler;
    struct spool_record r = p->record;
    r.why = str_of(why);
    if (spool_record_bytes(&r) > SPOOL_RECORD_MAX_BYTES)
        r = p->record;
    slot_set_aside(l->slot, &r);
    l->next.handed_on = true;
    sp->counters.set_aside += r.messages;
    tally(p, TALLY_SET_ASIDE);
    client_trouble(sp->client, LMQ_REFUSED, "spooled messages of topic %.*s are set aside: %s; see %s",
                   (int)r.topic.len, r.topic.p, why, l->slot->store->path);
    mark_done(p);
}

/* ---- the lane of a broker group ---- */

/* The time in the spool counts towards a delay. `out` has PROPERTIES_MAX bytes. */
static struct str with_rest_of_delay(const struct spool_record *r, char *out)
{
    struct str delay = message_property(r->properties, "TIMER_DELAY_MS");
    int64_t unit_ms = delay.len > 0 ? 1 : 1000, units;
    if (delay.len == 0)
        delay = message_property(r->properties, "TIMER_DELAY_SEC");
    if (!str_to_i64(delay, &units) || units <= 0 || r->properties.len > PROPERTIES_MAX)
        return r->properties;
    if (message_property(r->properties, PROP_TIMER_OUT).len >
        0) /* The broker would take another value for a new delay. */
        return r->properties;
    uint64_t now_ms = clock_wall_ms();
    int64_t waited = now_ms > r->spooled_ms ? (int64_t)(now_ms - r->spooled_ms) / unit_ms : 0;
    char rest[I64_TEXT_MAX];
    const char *behind = delay.p + delay.len;
    struct wr w = wr_of(out, PROPERTIES_MAX);
    wr_bytes(&w, r->properties.p, (size_t)(delay.p - r->properties.p));
    wr_bytes(&w, rest, i64_text(MAX(units - waited, 1), rest));
    wr_bytes(&w, behind, (size_t)(r->properties.p + r->properties.len - behind));
    return (struct str){out, (size_t)((char *)w.p - out)};
}

static int encode(const struct spooler *sp, const struct spool_record *r, int32_t queue_id,
                  struct buf **frame)
{
    char properties[PROPERTIES_MAX];
    struct send_fields f = {
        .group = r->producer_group,
        .topic = r->topic,
        .properties = with_rest_of_delay(r, properties),
        .queue_id = queue_id,
        .sys_flag = r->sys_flag | MESSAGE_AGAIN,
        .flag = r->flag,
        .reconsume_times = r->reconsume_times,
        .born_ms = r->born_ms,
        .batch = r->flags & SPOOL_BATCH,
        .must_exist = !(r->flags & SPOOL_NEW_TOPIC) || r->flags & SPOOL_LOGICAL,
        .logical = r->flags & SPOOL_LOGICAL,
    };
    struct remoting_out out;
    wire_send_head(&out, &f);
    if (r->flags & (SPOOL_FIXED_QUEUE | SPOOL_BY_KEY) && !f.logical && !retired_follows_key(sp, r->flags))
        remoting_put_bool(&out, FIELD_BEFORE_PAUSE, true);
    return remoting_encode(&out, r->body.p, r->body.len, frame);
}

/* The code is the same as for a topic that is read-only. The second text is RocketMQ's. */
static bool says_read_only(const struct remoting_cmd *answer)
{
    struct str text = answer->remark;
    return answer->code == RC_NO_PERMISSION && text.len > 0 &&
           (memmem(text.p, text.len, REMARK_READ_ONLY, strlen(REMARK_READ_ONLY)) ||
            str_starts(text, "the broker["));
}

/* The record is not at fault, however often this answer comes. */
static bool is_worth_waiting(const struct replayed *p, const struct remoting_cmd *answer)
{
    return says_read_only(answer) || says_topic_is_full(answer) ||
           (denial_of(answer) != 0 && !spooler_has_given_up(p->lane->slot->spooler, p->record.topic));
}

/* The topic has just become read-only there, as in a retirement. Once spool_retired.c has heard of that, the key gets
 * a queue of another group. */
static bool may_move_soon(const struct replayed *p, const struct remoting_cmd *answer)
{
    const struct spooler *sp = p->lane->slot->spooler;
    if (answer->code != RC_NO_PERMISSION || denial_of(answer) != 0 || p->lane->move_waits >= MOVE_WAITS_MAX ||
        !retired_follows_key(sp, p->record.flags))
        return false;
    char topic[SPOOL_NAME_MAX];
    (void)str_copy(p->record.topic, topic, sizeof topic);
    const struct route *route = directory_route(sp->client, topic);
    const struct route_broker *b = route_find(route, p->lane->via->name);
    return route && route_write_queues(route) > (b ? route_broker_write_queues(b) : 0);
}

static void take_refusal(struct replayed *p, int err, const struct remoting_cmd *answer)
{
    struct lane *l = p->lane;
    struct spooler *sp = l->slot->spooler;
    char why[LMQ_ERROR_TEXT_MAX - 120];
    call_explain(&p->call, err, answer, why, sizeof why);
    bool passes = answer && (spool_answer_passes(answer) || logical_wants_new_route(answer));
    bool waits = !answer || is_worth_waiting(p, answer);
    if (!waits && !passes && may_move_soon(p, answer)) {
        l->move_waits++;
    } else if (!waits && (!passes || ++l->errors > ERRORS_MAX)) {
        l->errors = 0;
        l->proven = !passes; /* the group is up: do not go on one by one */
        set_aside(p, why);
        return;
    }
    lmq_status status = client_status_of(err, answer);
    client_trouble(sp->client, status == LMQ_REFUSED ? LMQ_IO : status,
                   "the spool waits for broker %s: %" PRIu64 " messages; %s", l->files->name, l->messages,
                   why);
    take_back(l);
    l->proven = false;
    l->paused_until_ms = spooler_now_ms(sp) + (err == ERR_TIMEOUT ? 0 : PAUSE_MS);
    if (says_topic_is_full(answer))
        intake_note_full_topic(l);
    else
        intake_note_moved(l, 0);
}

static void on_answer(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct replayed *p = (struct replayed *)call;
    struct lane *l = p->lane;
    struct spooler *sp = l->slot->spooler;
    p->state = REPLAY_WAITS;
    l->flying--;
    if (err == 0 && wire_is_stored(answer->code)) {
        barrier_note_replay(l, &p->record);
        mark_done(p);
        l->proven = true;
        l->errors = l->move_waits = 0;
        sp->counters.replayed += p->record.messages;
        tally(p, remoting_bool_or(answer, FIELD_REPEATED, false) ? TALLY_FOUND : TALLY_REPLAYED);
        group_stored(l->via);
        intake_note_moved(l, p->record.messages);
    } else {
        take_refusal(p, err, answer);
    }
    if (err != ERR_BUSY) /* that comes from inside line_send, and so from inside replay_advance */
        replay_advance(l);
}

static bool is_within_rate(struct spooler *sp, uint32_t messages)
{
    int64_t rate = sp->client->options.spool_rate;
    if (rate == 0)
        return true;
    uint64_t now_ms = spooler_now_ms(sp);
    sp->allowance =
        MIN(sp->allowance + (int64_t)MIN(now_ms - sp->allowance_ms, BURST_MS) * rate, BURST_MS * rate);
    sp->allowance_ms = now_ms;
    if (sp->allowance <= 0)
        return false;
    sp->allowance -= (int64_t)messages * 1000;
    return true;
}

static void send_one(struct replayed *p, struct group *g)
{
    if (encode(p->lane->slot->spooler, &p->record, p->queue_id, &p->call.frame) != 0) {
        set_aside(p, "it does not fit a frame");
        return;
    }
    p->state = REPLAY_FLIES;
    p->lane->flying++;
    p->lane->via = g;
    p->call.deadline_ms = loop_now_ms(g->client->loop) + MAX(ATTEMPT_MS, g->client->options.send_timeout_ms);
    p->call.answer_ms = g->client->options.answer_ms;
    p->call.flags = CALL_IN_ORDER;
    p->call.done = on_answer;
    line_send(g->line, &p->call);
}

static bool may_ask(struct lane *l)
{
    uint64_t now_ms = spooler_now_ms(l->slot->spooler);
    if (l->asked_ms != 0 && now_ms < l->asked_ms + PAUSE_MS)
        return false;
    l->asked_ms = now_ms;
    return true;
}

/* The group may come back at other addresses, and the topic may have been deleted. */
static void ask_for_group(struct lane *l)
{
    struct lmq_client *c = l->slot->spooler->client;
    char topic[SPOOL_NAME_MAX];
    (void)str_copy(TAILQ_FIRST(&l->window)->record.topic, topic, sizeof topic);
    directory_ask(c, topic);
    directory_ask(c, WITNESS_TOPIC);
}

/* Returns the name of the group that gets the record. One that was spooled for an ordinary topic becomes logical here.
 * Its key chooses again, because an older release may have taken the physical queues for the topic's.
 * The name is empty if a group is retired and no other is known. */
static const char *destination_of(struct replayed *p)
{
    struct spool_record *r = &p->record;
    char topic[SPOOL_NAME_MAX];
    (void)str_copy(r->topic, topic, sizeof topic);
    const struct route *route = directory_route(p->lane->slot->spooler->client, topic);
    uint32_t queues = logical_count(route);
    if (queues > 0 && (r->flags & (SPOOL_LOGICAL | SPOOL_BY_KEY | SPOOL_BATCH)) == SPOOL_BY_KEY)
        r->queue_id = (int32_t)(((uint32_t)r->key_hash & INT32_MAX) % queues);
    r->flags |= queues > 0 ? SPOOL_LOGICAL : 0;
    const struct route_broker *owner = logical_owner(route, r->queue_id);
    if (route && queues == 0 && route->broker_count > 0 && logical_is_name(p->lane->files->name))
        owner = route->brokers; /* The topic was deleted, and created again as an ordinary one. */
    p->queue_id = r->queue_id;
    const struct slot *slot = p->lane->slot;
    bool has_moved = retired_is_known(slot->spooler, p->lane->files->name) ||
                     (retired_follows_key(slot->spooler, r->flags) && retired_moves_keys(slot, topic));
    if (owner || !has_moved)
        return owner ? owner->name : p->lane->files->name;
    if (queues > 0 || (!route && r->flags & SPOOL_LOGICAL))
        return "";
    struct queue_at q = retired_successor(p->lane, r, topic);
    if (!q.broker && !retired_is_known(slot->spooler, p->lane->files->name))
        return p->lane->files->name; /* The topic is read-only everywhere. */
    p->queue_id = (int32_t)q.id;
    return q.broker ? q.broker->name : "";
}

/* Even the topic that every broker has is not writable there. After wipeWritePerm only the routes say so: the broker
 * itself would take the messages. */
static bool is_closed_in_routes(const struct lane *l)
{
    struct lmq_client *c = l->slot->spooler->client;
    const char *group = destination_of(TAILQ_FIRST(&l->window));
    const struct route_broker *b = route_find(directory_route(c, WITNESS_TOPIC), group);
    if (!b || b->perm & PERM_WRITE)
        return false;
    char topic[SPOOL_NAME_MAX];
    (void)str_copy(TAILQ_FIRST(&l->window)->record.topic, topic, sizeof topic);
    b = route_find(directory_route(c, topic), group);
    return !b || !(b->perm & PERM_WRITE);
}

/* Returns true while it is being found out whether a retirement has moved the record's key. */
static bool is_in_doubt(const struct replayed *p)
{
    char topic[SPOOL_NAME_MAX];
    (void)str_copy(p->record.topic, topic, sizeof topic);
    return retired_follows_key(p->lane->slot->spooler, p->record.flags) &&
           retired_check_topic(p->lane->slot, topic);
}

/* A record in flight may be refused until a pause ends, and must not reach its old queue then. */
static void watch_first(struct lane *l)
{
    struct spooler *sp = l->slot->spooler;
    struct replayed *first = TAILQ_FIRST(&l->window);
    if (first->state == REPLAY_FLIES && first->call.last.address[0] != '\0') {
        intake_note_pause(l->via, &first->call);
        (void)is_in_doubt(first);
        if (l->retirements_seen != sp->retirements)
            take_back(l);
    }
    if (l->flying == 0)
        l->retirements_seen = sp->retirements;
    if (!l->proven && may_ask(l))
        ask_for_group(l);
    if (!l->proven)
        retired_ask(sp, destination_of(first));
}

static void send_window(struct lane *l)
{
    struct spooler *sp = l->slot->spooler;
    if (l->window_count > 0)
        watch_first(l);
    if (l->window_count > 0 && is_closed_in_routes(l)) {
        client_trouble(sp->client, LMQ_IO,
                       "the spool waits for broker %s: %" PRIu64
                       " messages; the routes say that it is read-only",
                       l->files->name, l->messages);
        l->proven = false;
        l->paused_until_ms = spooler_now_ms(sp) + PAUSE_MS;
    }
    while (l->unsent && l->flying < (l->proven ? SPOOL_WINDOW : 1) &&
           l->paused_until_ms <= spooler_now_ms(sp)) {
        struct replayed *p = l->unsent;
        if (p->state == REPLAY_WAITS && is_in_doubt(p))
            return;
        struct group *g = p->state == REPLAY_WAITS ? group_find(sp->client, destination_of(p)) : NULL;
        if (p->state == REPLAY_WAITS && !g && retired_is_known(sp, l->files->name) &&
            spooler_has_given_up(sp, p->record.topic))
            set_aside(p, "its broker group is retired, and localSpoolGiveUp names its topic");
        if (p->state == REPLAY_WAITS && !g && l->flying == 0)
            l->proven = false; /* so that routes are asked for */
        if (p->state == REPLAY_WAITS &&
            (!g || (l->flying > 0 && g != l->via) || !is_within_rate(sp, p->record.messages)))
            return;
        l->unsent = TAILQ_NEXT(p, link);
        if (p->state == REPLAY_WAITS)
            send_one(p, g);
    }
}

/* ---- the lane of a topic ---- */

static void on_lookup(void *arg, enum lookup_outcome outcome, const struct route *route, const char *why)
{
    struct lane *l = arg;
    struct spooler *sp = l->slot->spooler;
    l->asking = false;
    layout_take_lookup(l->slot, l->files->name, outcome, route);
    if (!route && !sp->stopped)
        client_trouble(sp->client, LMQ_NO_ROUTE, "the spool waits for topic %s: %" PRIu64 " messages; %s",
                       l->files->name, l->messages, why);
}

/* Chooses the lane for a record of a static topic. */
static void place_logical(struct lane *l, struct spool_record *r, const struct route *layout)
{
    const struct route *route = directory_route(l->slot->spooler->client, l->files->name);
    const struct route_broker *owner = logical_owner(route, r->queue_id);
    const char *pinned = pin_find(l->slot, r->topic, r->queue_id);
    r->broker = str_of(pinned ? pinned : owner ? owner->name : layout->brokers[0].name);
    r->flags |= SPOOL_LOGICAL;
    pin_set(l->slot, r->topic, r->queue_id, r->broker);
}

static void hand_on(struct replayed *p, const struct route *layout, bool borrowed)
{
    struct lane *l = p->lane;
    struct spool_record r = p->record;
    if (r.broker.len == 0) {
        uint32_t hash = r.flags & SPOOL_BY_KEY ? (uint32_t)r.key_hash : crc32c(0, r.id.p, r.id.len);
        struct queue_at q = route_write_queue(layout, (hash & INT32_MAX) % route_write_queues(layout));
        r.broker = str_of(q.broker->name);
        r.queue_id = (int32_t)q.id;
    }
    if (logical_count(layout) > 0)
        place_logical(l, &r, layout);
    r.flags = (r.flags & ~(uint32_t)SPOOL_UNROUTED) | (borrowed ? SPOOL_NEW_TOPIC : 0);
    if (r.broker.len == 0 || spool_record_bytes(&r) > SPOOL_RECORD_MAX_BYTES) {
        set_aside(p, "it does not fit a record");
        return;
    }
    layouts_save(l->slot);
    (void)slot_append(l->slot, &r);
    l->next.handed_on = l->proven = true;
    mark_done(p);
    intake_note_moved(l, r.messages);
}

static void route_window(struct lane *l)
{
    bool borrowed;
    layout_inherit(l->slot, l->files->name);
    const struct route *layout = layout_of(l->slot, l->files->name, &borrowed);
    if (layout && route_write_queues(layout) > 0) {
        for (; l->unsent && !barrier_holds(l, layout); l->unsent = TAILQ_NEXT(l->unsent, link))
            if (l->unsent->state == REPLAY_WAITS)
                hand_on(l->unsent, layout, borrowed);
    } else if (l->window_count > 0 && !l->asking && may_ask(l)) {
        struct lmq_client *c = l->slot->spooler->client;
        l->asking = true;
        directory_doubt(c, l->files->name);
        spool_lookup(c, l->files->name, UINT64_MAX, on_lookup, l);
    }
}

/* ---- both ---- */

static void give_up_window(struct lane *l)
{
    l->proven = true;
    for (; l->unsent; l->unsent = TAILQ_NEXT(l->unsent, link))
        if (l->unsent->state == REPLAY_WAITS)
            set_aside(l->unsent, "localSpoolGiveUp names its broker group or topic");
}

void replay_advance(struct lane *l)
{
    shed_done(l);
    if (!l->halted && l->paused_until_ms <= spooler_now_ms(l->slot->spooler)) {
        if (l->given_up)
            give_up_window(l);
        else if (!lane_is_behind(l))
            (l->files->unrouted ? route_window : send_window)(l);
        shed_done(l);
        read_ahead(l);
    }
    intake_review(l);
}
