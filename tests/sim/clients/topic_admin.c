/* topic_admin.c - sends an operator's requests about one topic, one after the other; see topic_admin.h. */
#include "tests/sim/clients/topic_admin.h"

#include <stdio.h>

#include "tests/lib/chance.h"
#include "tests/sim/checks/pop_history.h"
#include "tests/sim/clients/channel.h"

#define RETRY_US (200 * MS)
#define ROUTE_US (500 * MS) /* This is the mean pause between two requests for the route. */
#define GRACE_MS 2500u
#define RESIZE   0.1 /* This is the chance that a change is sent in place of such a request. */
/* At this interval, a group that stops at times does so, or returns, with these chances. */
#define ABSENCE_US SECOND
#define STOP       0.3
#define RETURN     0.06

enum { CREATE_TOPIC, CREATE_GROUP, COMMIT_OFFSETS /* One step follows for each queue. */ };

struct topic_admin {
    struct world *w;
    struct topic_admin_opts opts;
    struct channel *channel;
    struct topic_route route;
    uint64_t resize_sent_us;
    bool is_done; /* A route that was asked for after all became well has shown no change under way. */
};

static void begin_topic_request(const struct topic_admin *a, struct remoting_out *out, uint64_t queues)
{
    request_begin(out, UPDATE_AND_CREATE_TOPIC);
    remoting_put_str(out, "topic", str_of(a->opts.name));
    remoting_put_i64(out, "readQueueNums", (int64_t)queues);
    remoting_put_i64(out, "writeQueueNums", (int64_t)queues);
    if (a->opts.resizing < RESIZES_IN_PHASES) {
        remoting_put_bool(out, "force", true);
        return;
    }
    remoting_put_i64(out, "graceMs", GRACE_MS);
    remoting_put_bool(out, "keepOrder", a->opts.resizing == RESIZES_IN_ORDER);
}

/* ---- changes of the queue count ---- */

static void operate(void *arg, uint64_t unused, uint64_t unused_too);

static void on_resized(void *arg, uint64_t queues, const struct remoting_cmd *answer)
{
    struct topic_admin *a = arg;
    struct world *w = a->w;
    world_after(w, rng_below(&w->rng, 2 * ROUTE_US), operate, a, 0, 0);
    if (answer && (answer_says(answer, "is not done yet") || answer_says(answer, "has not consumed") ||
                   (a->resize_sent_us <= w->upgraded_timers_until_us &&
                    answer_says(answer, "delayed messages may wait"))))
        return;
    if (!answer_is_success(w, "a change of the queue count", answer))
        return;
    world_note(w, "%s: the queue count changes to %u", a->opts.name, (uint32_t)queues);
    w->count.shrinks_at_once += a->opts.resizing == RESIZES_AT_ONCE && queues < a->opts.queues;
    w->count.shrinks_in_phases += a->opts.resizing == RESIZES_IN_PHASES && queues < a->route.write_queues;
    w->count.resizes_in_order += a->opts.resizing == RESIZES_IN_ORDER && queues != a->route.write_queues;
}

static void on_route(void *arg, uint64_t sent_us, const struct remoting_cmd *answer)
{
    struct topic_admin *a = arg;
    struct world *w = a->w;
    world_after(w, rng_below(&w->rng, 2 * ROUTE_US), operate, a, 0, 0);
    if (!answer_is_success(w, "a request for the queue count", answer))
        return;
    a->route.read_queues = (uint32_t)answer_number(w, answer, "readQueueNums");
    a->route.write_queues = (uint32_t)answer_number(w, answer, "writeQueueNums");
    topic_history_check_removed(a->opts.topic, a->route.read_queues, sent_us);
    if (a->opts.resizing == RESIZES_IN_ORDER)
        a->route.ordered_until_us = sent_us + (GRACE_MS - SIM_AHEAD_MS) * MS;
    a->is_done = w->well_us > 0 && sent_us > w->well_us && str_is(remoting_str(answer, "phase"), "done");
}

static void operate(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct topic_admin *a = arg;
    struct world *w = a->w;
    (void)unused, (void)unused_too;
    bool is_at_once = a->opts.resizing == RESIZES_AT_ONCE;
    bool resizes = w->well_us == 0 && rng_chance(&w->rng, is_at_once ? RESIZE / 3 : RESIZE);
    struct remoting_out out;
    if ((is_at_once && !resizes) || !channel_connect(a->channel)) {
        world_after(w, ROUTE_US, operate, a, 0, 0);
    } else if (resizes) {
        uint64_t queues =
            is_at_once ? rng_between(&w->rng, 1, a->opts.queues) : TOPIC_QUEUES_MAX >> rng_below(&w->rng, 4);
        begin_topic_request(a, &out, queues);
        a->resize_sent_us = w->now_us;
        channel_send(a->channel, &out, STR(""), on_resized, queues);
    } else {
        request_begin(&out, RESIZE_PLAN);
        remoting_put_str(&out, "topic", str_of(a->opts.name));
        channel_send(a->channel, &out, STR(""), on_route, w->now_us);
    }
}

static bool is_waiting(void *self, char why[MONITOR_TEXT_MAX])
{
    const struct topic_admin *a = self;
    snprintf(why, MONITOR_TEXT_MAX, "B33: the queue count of topic %s is still changing", a->opts.name);
    return a->opts.resizing >= RESIZES_IN_PHASES && !a->is_done;
}

/* ---- absences ---- */

/* A group goes away only after its subscription, because it is owed nothing before. */
static void come_or_go(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct topic_admin *a = arg;
    struct world *w = a->w;
    (void)unused, (void)unused_too;
    bool was_away = a->route.group_is_away, is_forgotten = a->opts.absence == ABSENT_FOR_GOOD;
    if (w->well_us > 0 || !topic_history_has_subscriber(a->opts.topic))
        a->route.group_is_away = false;
    else if (is_forgotten || rng_chance(&w->rng, was_away ? RETURN : STOP))
        a->route.group_is_away = is_forgotten || !was_away;
    if (a->route.group_is_away != was_away)
        world_note(w, "%s: the group %s", a->opts.name, was_away ? "returns" : "goes away");
    w->count.groups_stopped += a->route.group_is_away && !was_away && !is_forgotten;
    w->count.groups_forgotten += a->route.group_is_away && !was_away && is_forgotten;
    world_after(w, ABSENCE_US, come_or_go, a, 0, 0);
}

/* ---- the creation ---- */

static void create(void *arg, uint64_t step, uint64_t unused);

static void on_created(void *arg, uint64_t step, const struct remoting_cmd *answer)
{
    struct topic_admin *a = arg;
    if (!answer_is_success(a->w, "the creation of a topic, a group or an offset", answer)) {
        world_after(a->w, RETRY_US, create, a, step, 0);
    } else if (step + 1 < COMMIT_OFFSETS + (a->opts.commits_offsets ? a->opts.queues : 0)) {
        world_after(a->w, 0, create, a, step + 1, 0);
    } else {
        if (a->opts.commits_offsets)
            topic_history_subscribed(a->opts.topic);
        if (a->opts.absence != ABSENT_NEVER)
            come_or_go(a, 0, 0);
        a->opts.on_ready(a->opts.arg);
        if (a->opts.resizing != RESIZES_NEVER)
            world_after(a->w, 0, operate, a, 0, 0);
    }
}

static void create(void *arg, uint64_t step, uint64_t unused)
{
    struct topic_admin *a = arg;
    const struct topic_admin_opts *o = &a->opts;
    (void)unused;
    if (!channel_connect(a->channel)) {
        world_after(a->w, RETRY_US, create, a, step, 0);
        return;
    }
    struct remoting_out out;
    char attributes[64], body[256] = "";
    if (step == CREATE_TOPIC) {
        begin_topic_request(a, &out, o->queues);
        snprintf(attributes, sizeof attributes, "+message.type=%s", o->type ? o->type : "");
        if (o->type)
            remoting_put_str(&out, "attributes", str_of(attributes));
    } else if (step == CREATE_GROUP) {
        request_begin(&out, UPDATE_AND_CREATE_SUBSCRIPTIONGROUP);
        snprintf(
            body, sizeof body,
            "{\"groupName\":\"%s\",\"retryMaxTimes\":%u,\"consumeMessageOrderly\":%s,\"attributes\":{%s}}",
            o->name, POP_ATTEMPTS - 1, o->is_orderly ? "true" : "false",
            o->group_attributes ? o->group_attributes : "");
    } else {
        request_begin_commit(&out, o->name, o->name, (uint32_t)(step - COMMIT_OFFSETS), 0);
    }
    channel_send(a->channel, &out, str_of(body), on_created, step);
}

const struct topic_route *topic_admin_start(struct world *w, const struct topic_admin_opts *opts)
{
    static const struct monitor_ops ops = {.is_waiting = is_waiting};
    struct topic_admin *a = monitor_new(w, &ops, sizeof *a);
    *a = (struct topic_admin){.w = w,
                              .opts = *opts,
                              .channel = channel_new(w, &(struct channel_opts){.arg = a}),
                              .route = {.read_queues = opts->queues,
                                        .write_queues = opts->queues,
                                        .may_change = opts->resizing != RESIZES_NEVER}};
    world_after(w, 0, create, a, CREATE_TOPIC, 0);
    return &a->route;
}
