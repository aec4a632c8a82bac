/* other_groups.c - asks other broker groups by NOTIFICATION, which takes no message; see other_groups.h. */
#include "broker/protocols/grpc/consume/other_groups.h"

#include "broker/protocols/grpc/consume/internal.h"
#include "broker/state/catalogue/holders.h"
#include "broker/state/catalogue/table.h"
#include "common/base/rng.h"
#include "common/protocol/codes.h"

/* This limits the groups that a waiting receive asks in each period. */
#define ASKED_AGAIN_MAX 4u
/* This limits a client's unanswered NOTIFICATION requests, each of which may keep a finished call in memory. */
#define QUESTIONS_MAX 128u

struct other_group {
    struct other_groups *all;
    struct route_group route;
    bool is_asked, has_messages;
};

bool other_groups_may_exist(const struct gateway *gateway, struct str topic)
{
    const struct catalogue *c = state_catalogue(gateway->front->state);
    if (!c || c->member_count < 2)
        return false;
    struct record_span records = holders_records(c, topic);
    for (const struct catalogue_member *m = c->members; m < c->members + c->member_count; m++)
        if (!receipt_is_local(gateway, str_of(m->name)) && holders_resolve(records, m).has_topic)
            return true;
    return false;
}

static void on_answer(void *arg, const struct remoting_cmd *response)
{
    struct other_group *group = arg;
    struct other_groups *others = group->all;
    if (!others->call->session->ended)
        consumer_of(others->call->session)->open_questions--;
    group->is_asked = false;
    group->has_messages = response->code == RC_SUCCESS && remoting_bool_or(response, "hasMsg", false);
    if (--others->unanswered == 0 || group->has_messages)
        others->on_news(others->call);
}

static void ask_next(struct other_groups *others, uint32_t count)
{
    struct consumer *consumer = consumer_of(others->call->session);
    for (uint32_t i = 0; i < count && i < others->count && consumer->open_questions < QUESTIONS_MAX; i++) {
        struct other_group *group = &others->groups[others->next++ % others->count];
        if (group->is_asked)
            continue;
        struct remoting_out out;
        bridge_begin(&out, NOTIFICATION);
        remoting_put_str(&out, "consumerGroup", others->names->group);
        remoting_put_str(&out, "topic", others->names->topic);
        remoting_put_i64(&out, "queueId", -1);
        group->is_asked = true;
        others->unanswered++;
        consumer->open_questions++;
        route_send(others->call, &group->route, &out, STR(""), on_answer, group);
    }
}

void other_groups_begin(struct other_groups *others, const struct route *route, struct str named)
{
    struct arena *arena = &others->call->arena;
    others->groups = arena_new(arena, route->count + 1, sizeof *others->groups);
    for (uint32_t i = 0; i < route->count; i++) {
        const struct route_group *group = &route->groups[i];
        if (!group->readable || group->is_absent || str_is(named, group->broker->name))
            continue;
        Mq__Broker *broker = arena_message(arena, &mq__broker__descriptor);
        broker->name = arena_copy(arena, str_of(group->broker->name));
        others->groups[others->count++] =
            (struct other_group){.all = others,
                                 .route = {.broker = broker,
                                           .is_local = group->is_local,
                                           .address = arena_copy(arena, str_of(group->address))}};
    }
    others->next = (uint32_t)rng_below(others->call->gateway->rng, others->count + 1);
    ask_next(others, others->count);
}

void other_groups_ask(struct other_groups *others)
{
    ask_next(others, ASKED_AGAIN_MAX);
}

const struct route_group *other_groups_take(struct other_groups *others)
{
    for (uint32_t i = 0; i < others->count; i++) {
        struct other_group *group = &others->groups[i];
        if (group->has_messages) {
            group->has_messages = false;
            return &group->route;
        }
    }
    return NULL;
}
