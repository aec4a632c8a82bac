/*
 * pull.c - takes the steps that pull_step.c chooses for a pull: reads, waits and answers. See pull.h.
 */
#include "broker/messaging/pull/pull.h"

#include <string.h>
#include <sys/param.h>

#include "broker/messaging/consume/failures.h"
#include "broker/messaging/consume/gather.h"
#include "broker/messaging/consume/harvest.h"
#include "broker/messaging/consume/rewind.h"
#include "broker/messaging/consume/withholding.h"
#include "broker/messaging/pull/pull_facts.h"
#include "broker/messaging/pull/suggest.h"
#include "broker/messaging/pull/unmatched.h"
#include "broker/messaging/stats/flows.h"
#include "broker/messaging/stats/pulls.h"
#include "broker/messaging/stats/recent.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/subscription_query.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/archive/source.h"
#include "broker/state/base/hash.h"
#include "broker/state/index/rows_ahead.h"
#include "broker/state/static/static.h"
#include "broker/state/tables/drains.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/topic_config.h"
#include "dledger/core/epoch.h"

#define NO_QUEUE    UINT32_MAX /* No new message wakes a pull that is held on this queue. */
#define PULLS_AHEAD 2U /* The index is loaded for so many further pulls of a consumer that is behind. */

static void run(struct pull *p);

/* ---- for operators ---- */

static struct group_queue queue_of(const struct pull *p)
{
    return (struct group_queue){p->group, p->topic_uid, p->queue_id};
}

static void note_pull(const struct pull *p)
{
    char client[CLIENT_ID_MAX + 1];
    if (p->request->on_follower || p->offset < 0)
        return;
    clients_name(p->f->clients, p->request, client);
    if (pulls_on_pull(p->pulling->pulls, queue_of(p), client, (uint64_t)p->offset, loop_now_ms(p->f->loop)))
        flows_touch(p->pulling->flows, p->topic_uid);
}

/* A consumer that has finished all that it may have is not stuck: an operator would be advised to skip its message. */
static void note_held_back(const struct pull *p)
{
    uint64_t committed;
    if (gather_offset(p->pulling->gather, p->group, p->topic, p->queue_id, &committed) != 0 ||
        committed != (uint64_t)p->offset)
        return;
    pulls_on_move(p->pulling->pulls, queue_of(p), loop_now_ms(p->f->loop));
    flows_touch(p->pulling->flows, p->topic_uid);
}

/* Before p->offset moves on. */
static void note_crop(const struct pull *p, const struct crop *crop)
{
    if (p->f->stopped || (crop->err != 0 && crop->err != ERR_AGAIN))
        return;
    char client[CLIENT_ID_MAX + 1];
    clients_name(p->f->clients, p->request, client);
    struct str given =
        crop->count > 0 ? (struct str){(const char *)crop->body->data, crop->body->len} : STR("");
    recent_on_pull(p->pulling->recent, queue_of(p), client, (uint64_t)p->offset, crop->next, given,
                   p->lacks_filter, clock_wall_ms());
    if (p->filter && p->is_shared && p->prefetches && !p->request->on_follower && pull_has_same_topic(p))
        unmatched_note(p->pulling, &(struct offset_name){p->group, p->topic, p->queue_id},
                       (uint64_t)p->offset, crop);
}

/* ---- answers ---- */

static void pull_free(struct pull *p)
{
    hold_forget_member(&p->held);
    filter_free(p->filter);
    free(p);
}

/* It has been answered, or nobody waits for it. */
static void end(struct pull *p)
{
    gate_end(p->request);
    pull_free(p);
}

/* This replica does not lead, or no longer: the leader answers, from the beginning. */
static void give_back(struct pull *p)
{
    gate_again(p->request);
    pull_free(p);
}

static struct browse_history browsed_history(const struct pull *p)
{
    if (!p->is_browsing)
        return (struct browse_history){0};
    const struct front *f = p->f;
    /* Each run of --dev has a new folder, in which the uids begin again. */
    const char *store = f->settings->dev ? f->settings->store_dir : f->settings->broker_name;
    uint64_t id = digest_u64(digest_bytes(DIGEST_SEED, store, strlen(store)), p->topic_uid);
    struct browse_history history = {.topic_id = (int64_t)(id >> 1),
                                     .epoch = (int64_t)dl_epoch_of(state_place(f->state).term)};
    const struct topic *t = state_topic_by_uid(f->state, p->topic_uid);
    struct history_change change;
    if (t && state_history_change(f->state, &change))
        history.epoch_start = (int64_t)state_offset_at(f->state, t, p->queue_id, change.position).low;
    return history;
}

static void answer(struct pull *p, enum pull_status status, const char *reason, uint64_t next,
                   struct bounds b, struct buf *body)
{
    struct offset_name q = pull_queue_name(p);
    if (p->reset && status != PULL_OFFSET_MOVED)
        guard_on_given(p->pulling->guard, &q, p->reset, next);
    struct rewind_reader reader;
    int64_t history_id = 0;
    if (rewind_find_reader(p->f, p->pulling->gather, p->request, &q, &reader)) {
        rewind_on_pulled(p->pulling->rewind, &reader, next);
        history_id = rewind_history_id(p->pulling->rewind, &reader);
    }
    if (p->may_lack_offset && !p->request->on_follower && status != PULL_OFFSET_MOVED)
        pulls_expect(p->pulling->pulls, queue_of(p), next);
    if (body && next < b.max) /* The consumer is behind, and has only one pull in flight for a queue. */
        client_handle_prioritize(&p->request->handle);
    /* A pull that a follower has handed to us would be handed on again. */
    bool may_move = p->position > 0 && next < b.max && !p->request->relayed_here;
    uint32_t broker = may_move
                          ? suggest_broker(p->f, p->pulling->replica_drain, p->group, p->zone, p->position)
                          : SUGGEST_LEADER;
    p->done(p->request, &(struct pull_result){status, reason, next, b.min, b.max, broker, body, history_id,
                                              browsed_history(p)});
    end(p);
}

static void fail(struct pull *p, const char *what, int err)
{
    if (p->request->on_follower) {
        give_back(p);
        return;
    }
    reply_code(&p->request->reply, err == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR, "%s: %s", what,
               state_load_failure(p->f->state, err));
    end(p);
}

/* ---- waiting ---- */

/* The group subscribes otherwise by now. With the old filter we would pass over messages that it wants, so its client
 * has to pull again. */
static bool subscription_changed(const struct pull *p)
{
    if (p->edition == 0)
        return false;
    const struct client_group *g = clients_group(p->f->clients, CLIENT_CONSUMER, p->group);
    if (!g || !clients_subscription(g, p->topic))
        return false;
    const struct subscription *s =
        clients_subscription_for(p->f->clients, g, p->topic, p->request, p->subscription_version);
    return !s || s->edition != p->edition;
}

bool pull_is_forbidden(const struct front *f, struct str group, uint32_t topic_uid)
{
    const struct group *g = state_group(f->state, group);
    const struct topic *t = topic_uid != 0 ? state_topic_by_uid(f->state, topic_uid) : NULL;
    if (g && !g->consume_enable)
        return true;
    return t && (!(f->settings->broker_permission & t->perm & PERM_READ) || state_banned(f->state, group, t));
}

static void on_wake(struct held *w, enum hold_end why)
{
    struct pull *p = (struct pull *)w;
    if (why == HOLD_NOBODY_WAITS) {
        end(p);
        return;
    }
    if (pull_is_forbidden(p->f, p->group, p->topic_uid)) {
        give_back(p);
        return;
    }
    struct bounds b;
    if (subscription_changed(p) &&
        state_queue_bounds(p->f->state, p->topic, p->queue_id, &b.min, &b.max) == 0) {
        answer(p, PULL_NOTHING_NEW, "SUBSCRIPTION_CHANGED", (uint64_t)p->offset, b, NULL);
        return;
    }
    p->was_woken = true;
    p->may_wait = why == HOLD_NEWS;
    run(p);
}

/* The client's next pull goes to the next piece of its logical queue. */
static bool is_sealed(const struct pull *p)
{
    const struct topic *t = p->request->logical.is_set ? state_topic(p->f->state, p->topic) : NULL;
    return t && t->uid == p->topic_uid && static_is_sealed(t, p->queue_id);
}

/* A pull that waits for something else than a message of its own is woken by each one. */
static int hold(struct pull *p, struct bounds b)
{
    const struct topic *t = p->filter && !p->waits_for && p->offset == (int64_t)b.max
                                ? state_topic_by_uid(p->f->state, p->topic_uid)
                                : NULL;
    if (!t)
        return hold_add(p->pulling->hold, &p->held, p->topic, p->queue_id);
    return hold_add_filtered(p->pulling->hold, &p->held, &(struct watch_filter){p->filter, p->f->state, t},
                             p->queue_id, b.max);
}

/* There is nothing to give: wait for messages, or say so with `status`. */
static void nothing(struct pull *p, enum pull_status status, const char *reason, struct bounds b)
{
    if (!p->may_wait || loop_now_ms(p->f->loop) >= p->held.until_ms || is_sealed(p)) {
        answer(p, status, reason, (uint64_t)p->offset, b, NULL);
        return;
    }
    int rc = hold(p, b);
    if (rc == ERR_TIMEOUT) {
        answer(p, status, reason, (uint64_t)p->offset, b, NULL);
    } else if (rc == ERR_CLOSED) {
        end(p);
    } else if (rc) {
        /* Not "nothing new": on that, clients pull again at once. On an error they wait for 1 to 3 s. */
        reply_code(&p->request->reply, RC_SYSTEM_BUSY,
                   "too many pulls wait for messages here (%u pulls or %u bytes)", HOLD_MAX, HOLD_MAX_BYTES);
        end(p);
    }
}

static void on_capacity_wait_end(struct held *w, enum hold_end why)
{
    w->wake = on_wake;
    w->until_ms = ((struct pull *)w)->poll_end_ms;
    on_wake(w, why == HOLD_TIME_IS_UP ? HOLD_NEWS : why);
}

/* Reads are usually busy for milliseconds, but after an error RocketMQ's clients leave the queue alone for up to 3 s.
 * So a long poll tries again at each tick of the hold, and is refused only when its time is up. */
static void wait_for_capacity(struct pull *p, const char *what)
{
    uint64_t now_ms = loop_now_ms(p->f->loop);
    p->poll_end_ms = p->held.until_ms;
    p->held.until_ms = now_ms;
    p->held.wake = on_capacity_wait_end;
    if (now_ms >= p->poll_end_ms || hold_add(p->pulling->hold, &p->held, p->topic, NO_QUEUE) != 0)
        fail(p, what, ERR_BUSY);
}

/* ---- messages ---- */

/* The filter has dropped all before p->offset. That may have taken some turns, in which the pull was not held and has
 * missed what would have woken it: new messages, the end of its time, a new leader. */
static void none_passed(struct pull *p)
{
    struct bounds b;
    if (!pull_has_same_topic(p) ||
        state_queue_bounds(p->f->state, p->topic, p->queue_id, &b.min, &b.max) != 0)
        run(p);
    else if (p->offset < (int64_t)b.max)
        answer(p, PULL_NO_MATCH, "NO_MATCHED_MESSAGE", (uint64_t)p->offset, b, NULL);
    else if (p->request->on_follower || !gate_can_read(p->f->gate))
        give_back(p);
    else
        nothing(p, PULL_NO_MATCH, "NO_MATCHED_MESSAGE", b);
}

/* The message at p->offset waits for another member. */
static void wait_for_other_member(struct pull *p)
{
    if (!pull_has_same_topic(p) || !gate_can_read(p->f->gate)) {
        give_back(p);
        return;
    }
    note_held_back(p);
    p->held.until_ms = MIN(p->held.until_ms, loop_now_ms(p->f->loop) + WITHHOLDING_POLL_MS);
    nothing(p, PULL_NOTHING_NEW, "FOR_ANOTHER_MEMBER", p->bounds);
}

static void on_rows_loaded(void *arg, int err)
{
    struct pull *p = arg;
    if (err == 0) {
        run(p);
        return;
    }
    if (err == ERR_BUSY && p->may_wait) {
        wait_for_capacity(p, "the index or the archive is busy");
        return;
    }
    if (err != ERR_BUSY && err != ERR_CLOSED && err != ERR_NOT_FOUND && !p->f->stopped)
        failures_note(p->pulling->group_progress, queue_of(p), (uint64_t)p->offset,
                      state_load_failure(p->f->state, err));
    bool is_archived = state_is_archived(p->f->state, p->topic, p->queue_id, (uint64_t)p->offset);
    fail(p, is_archived ? "the archive cannot be read" : "the index cannot be read", err);
}

static void load_rows(struct pull *p, uint32_t queue_id, uint64_t offset)
{
    int rc = state_load_rows(p->f->state, p->topic, queue_id, offset, on_rows_loaded, p);
    if (rc != 0)
        on_rows_loaded(p, rc == ERR_UNSUPPORTED ? rc : ERR_BUSY);
}

static void give(struct pull *p, const struct crop *crop)
{
    if (!admission_allows_still(p->f->admission, p->request)) {
        end(p);
        return;
    }
    metric_add(&p->f->counters->pull_messages, crop->count);
    metric_add(&p->f->counters->pull_bytes, crop->body->len);
    flows_on_get(p->pulling->flows, p->topic_uid, p->group, (struct amount){crop->count, crop->body->len, 1});
    pulls_on_answer(p->pulling->pulls, queue_of(p), crop->next);
    /* Otherwise each pull of a backlog would wait for an index block, and end with it. */
    if (crop->next < p->bounds.max)
        state_load_rows_ahead(p->f->state, p->topic, p->queue_id, crop->next, PULLS_AHEAD * crop->count);
    answer(p, PULL_FOUND, "FOUND", crop->next, p->bounds, buf_ref(crop->body));
}

static void on_harvested(void *arg, const struct crop *crop)
{
    struct pull *p = arg;
    note_crop(p, crop);
    p->position = crop->position;
    if (crop->count == 0)
        p->offset = (int64_t)crop->next;
    if (p->f->stopped)
        give_back(p);
    else if (crop->err == ERR_CLOSED)
        end(p);
    else if (crop->count > 0)
        give(p, crop);
    else if (crop->is_withheld)
        wait_for_other_member(p);
    else if (crop->err == 0)
        none_passed(p);
    else if (crop->err == ERR_BUSY && p->may_wait)
        wait_for_capacity(p, crop->what);
    else if (crop->err != ERR_AGAIN)
        fail(p, crop->what, crop->err);
    else
        load_rows(p, p->queue_id, crop->next);
}

/* A consumer has one pull in flight for each queue, so one that is behind gains from larger ones. */
static uint32_t count_to_read(const struct pull *p, uint64_t until)
{
    bool grows = p->may_grow && until - (uint64_t)p->offset > p->count_max &&
                 subscription_query_takes_large_pulls(p->pulling->subscription_queries, p->request, p->group);
    return grows ? MIN(JAVA_LARGE_PULL_COUNT, (uint32_t)p->f->settings->pull_count_max) : p->count_max;
}

static void harvest(struct pull *p, struct bounds b, uint64_t until)
{
    p->bounds = b;
    struct harvest_order order = {.group = p->group,
                                  .topic = p->topic,
                                  .filter = p->filter,
                                  .topic_uid = p->topic_uid,
                                  .queue_id = p->queue_id,
                                  .from = (uint64_t)p->offset,
                                  .end = until,
                                  .count_max = count_to_read(p, until),
                                  .handle = p->held.handle,
                                  .client = pending_client(p->request),
                                  .pull_bytes = p->held.bytes,
                                  .skips_acknowledged = p->skips_acknowledged,
                                  .keeps_skipped = p->is_browsing,
                                  .shared_read = p->was_woken ? p->pulling->shared_read : NULL,
                                  .done = on_harvested,
                                  .arg = p};
    if (p->waits_for) {
        withholding_read_in_order(p->pulling->group_progress, &order, p->filter, p->waits_for);
    } else if (p->is_shared && withholding_checks_retries(p->pulling->group_progress, p->group, p->topic)) {
        withholding_read_retry(p->pulling->group_progress, &order, p->request);
    } else {
        order.unmatched_to = p->held.unmatched_to;
        harvest_start(p->f, p->pulling->group_progress, &order);
    }
}

/* ---- the steps ---- */

static void on_placed(void *arg, int err, const struct state_result *refused)
{
    struct pull *p = arg;
    if (err == ERR_NOT_LEADER || err == ERR_LOST) {
        give_back(p);
    } else if (gate_reply_if_failed(&p->request->reply, err, refused)) {
        end(p);
    } else {
        p->placed = true;
        run(p);
    }
}

static void note_skip(const struct pull *p, uint64_t to)
{
    metric_add(&p->f->counters->pulls_too_late, 1);
    LOG_WARN_EVERY(10000, "a consumer skips forgotten messages",
                   "group=%s topic=%s queue=%u from=%lld to=%llu", p->group.p, p->topic.p, p->queue_id,
                   (long long)p->offset, (unsigned long long)to);
}

static void refuse(struct pull *p, struct pull_step step)
{
    const struct reply_to *to = &p->request->reply;
    if (step.action == PULL_REFUSE_GONE)
        reply_code(to, RC_TOPIC_NOT_EXIST, "topic %s has gone", p->topic.p);
    else if (step.action == PULL_REFUSE_RELAYED)
        reply_code(to, RC_NO_PERMISSION, "topic %s is relayed into %s for group %s", p->topic.p,
                   state_drain_of(p->f->state, p->group, p->topic_uid)->target, p->group.p);
    else
        reply_code(to, RC_SYSTEM_BUSY, "the offset was reset to %llu", (unsigned long long)step.offset);
    end(p);
}

static void take_step(struct pull *p, struct pull_step step, struct bounds b)
{
    switch (step.action) {
    case PULL_READ:
        harvest(p, b, step.offset);
        break;
    case PULL_HOLD_BACK:
        note_held_back(p);
        [[fallthrough]];
    case PULL_WAIT:
        if (step.wait_max_ms > 0)
            p->held.until_ms = MIN(p->held.until_ms, loop_now_ms(p->f->loop) + step.wait_max_ms);
        nothing(p, PULL_NOTHING_NEW, step.reason, b);
        break;
    case PULL_LOAD_ROW:
        load_rows(p, step.queue_id, step.offset);
        break;
    case PULL_PLACE_GROUP:
        if (gather_commit(p->pulling->gather, p->group, p->topic, p->queue_id, (uint64_t)p->offset, on_placed,
                          p) != 0)
            fail(p, "the group's place on this queue cannot be stored", ERR_BUSY);
        break;
    case PULL_SKIP_DELETED:
        note_skip(p, step.offset);
        [[fallthrough]];
    case PULL_REDIRECT:
        answer(p, step.status, step.reason, step.offset, b, NULL);
        break;
    case PULL_START_OVER:
        give_back(p);
        break;
    default:
        ENSURE(!pull_step_needs_fact(step));
        refuse(p, step);
    }
}

static void run(struct pull *p)
{
    p->waits_for = NULL;
    struct pull_facts facts = pull_facts_of(p);
    struct pull_step step;
    while (pull_step_needs_fact(step = pull_next_step(&facts)))
        pull_facts_add(p, step.action, &facts);
    take_step(p, step, (struct bounds){facts.min, facts.max});
}

/* ---- begin ---- */

/* The C++ client and ali-ons take any failure of their offset query for "no offset", and then start at one end of the
 * queue. The query may never have reached a broker, so the guess is corrected at the pull. Returns true if the consumer
 * was sent to the group's committed offset. */
static bool guess_was_corrected(struct pull *p)
{
    char client[CLIENT_ID_MAX + 1];
    struct pull_facts facts = pull_facts_of(p);
    pull_facts_add(p, PULL_FIND_GROUP_OFFSET, &facts);
    if (!facts.has_queue || facts.group_offset_state != GROUP_OFFSET_SET)
        return false;
    struct bounds b = {facts.min, facts.max};
    uint64_t start = MAX(pull_resume_offset(&facts), b.min);
    clients_name(p->f->clients, p->request, client);
    if (p->offset == (int64_t)start ||
        pulls_is_expected(p->pulling->pulls, queue_of(p), client, (uint64_t)p->offset))
        return false;
    LOG_WARN_EVERY(10000, "a consumer has missed its group's offset, and is sent there",
                   "group=%s topic=%s queue=%u from=%lld to=%llu", p->group.p, p->topic.p, p->queue_id,
                   (long long)p->offset, (unsigned long long)start);
    answer(p, PULL_OFFSET_MOVED, "OFFSET_RESET", start, b, NULL);
    return true;
}

static struct str copy_name(char *to, struct str name)
{
    memcpy(to, name.p, name.len);
    return (struct str){to, name.len}; /* a NUL follows: the memory was zeroed */
}

static uint32_t hold_ms(const struct settings *s, int64_t asked_ms)
{
    int64_t ms = s->long_polling ? asked_ms : MIN(asked_ms, s->short_polling_ms);
    return ms <= 0 ? 0 : (uint32_t)MIN(ms, HOLD_LONGEST_MS);
}

void pull_serve(const struct pulling *pulling, const struct request *req, const struct pull_order *o,
                const struct pull_subscription *sub)
{
    const struct front *f = req->context;
    uint32_t count_max = MIN(o->count_max, (uint32_t)f->settings->pull_count_max);
    uint32_t wait_ms = hold_ms(f->settings, o->hold_ms);
    size_t size = sizeof(struct pull) + o->topic.len + o->group.len + o->zone.len + 3;
    struct pull *p = mem_new(1, size);
    metric_add(&f->counters->pulls, 1);
    p->f = f;
    p->pulling = pulling;
    p->obeys = rewind_obeys(req, o);
    p->prefetches = o->rebalances;
    p->can_seek = o->rebalances || !p->obeys;
    p->rewind_status = rewind_status(req, o, sub->shared);
    p->commits = o->commits;
    p->is_browsing = o->is_browsing;
    p->request = gate_keep(req);
    p->request->repeated = true; /* its consumer's offset was committed: not again if it starts over */
    p->done = o->done;
    p->filter = sub->filter;
    p->edition = sub->edition;
    p->alone_at = sub->alone_at;
    p->subscription_version = o->subscription_version;
    p->offset = o->offset;
    const struct topic *topic = state_topic(f->state, o->topic);
    rewind_on_pull(pulling->rewind, p->request, o->group, topic);
    p->topic_uid = topic->uid;
    p->queue_id = (uint32_t)o->queue_id;
    p->count_max = MIN(count_max, HARVEST_ROWS_MAX);
    p->may_wait = wait_ms > 0;
    p->may_grow = o->may_grow;
    p->may_lack_offset = o->may_lack_offset;
    p->placed = !sub->shared;
    p->is_shared = p->skips_acknowledged = sub->shared;
    p->lacks_filter = sub->is_unknown;
    p->topic = copy_name(p->names, o->topic);
    p->group = copy_name(p->names + o->topic.len + 1, o->group);
    if (o->zone.len > 0)
        p->zone = copy_name(p->names + o->topic.len + o->group.len + 2, o->zone);
    p->held = (struct held){.wake = on_wake,
                            .until_ms = loop_now_ms(f->loop) + wait_ms,
                            .handle = p->request->handle,
                            .bytes = size + filter_size(p->filter) + p->request->frame_len};
    if (p->filter && p->edition != 0)
        hold_note_subscriber(pulling->hold, &p->held, p->group);
    if (o->lacks_offset && guess_was_corrected(p))
        return;
    note_pull(p);
    run(p);
}
