/* absent.c - see absent.h. */
#include "tools/mqspool/absent.h"

#include "client/route/groups.h"
#include "client/route/route_cache.h"
#include "client/spool/spooling.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define QUESTIONS_MAX 64u /* the others are asked with a later look at their routes */
#define ANSWER_MS     3000u

/* To a group that a route has left out: do you have this topic? */
struct question {
    struct call call; /* first */
    enum { UNUSED, ASKED, DENIED } state;
    const struct group *group;
    char topic[256];
};

struct absent {
    struct lmq_client *client;
    struct question questions[QUESTIONS_MAX];
    uint32_t next;
};

static void on_answer(struct call *call, int err, const struct remoting_cmd *answer)
{
    ((struct question *)call)->state = err == 0 && answer->code == RC_TOPIC_NOT_EXIST ? DENIED : UNUSED;
}

static void ask(struct absent *a, struct group *g, const char *topic)
{
    struct question *q = &a->questions[a->next++ % QUESTIONS_MAX];
    if (q->state == ASKED)
        return;
    *q = (struct question){.state = ASKED, .group = g};
    snprintf(q->topic, sizeof q->topic, "%s", topic);
    struct remoting_out out;
    remoting_request(&out, REMOTING_BINARY, GET_TOPIC_CONFIG, 0, false);
    remoting_put_str(&out, "topic", str_of(topic));
    ENSURE(remoting_encode(&out, NULL, 0, &q->call.frame) == 0);
    q->call.deadline_ms = loop_now_ms(a->client->loop) + ANSWER_MS;
    q->call.flags = CALL_ONCE;
    q->call.done = on_answer;
    line_send(g->line, &q->call);
}

/* Asks, unless that is under way; the answer counts when the route is looked at next. */
static bool has_denied(struct absent *a, const char *broker, const char *topic)
{
    struct group *g = group_find(a->client, broker);
    for (struct question *q = a->questions; q < a->questions + QUESTIONS_MAX; q++)
        if (q->state != UNUSED && q->group == g && strcmp(q->topic, topic) == 0)
            return q->state == DENIED;
    if (g && line_is_connected(g->line))
        ask(a, g, topic);
    return false;
}

/* A denial counts once: the topic may be made again. */
static void forget_denials(struct absent *a, const char *topic)
{
    for (struct question *q = a->questions; q < a->questions + QUESTIONS_MAX; q++)
        if (q->state == DENIED && strcmp(q->topic, topic) == 0)
            q->state = UNUSED;
}

static struct route *amend(void *arg, const char *topic, const struct route *known, struct route *told)
{
    struct absent *a = arg;
    struct route *kept = mem_new(1, sizeof *kept + known->broker_count * sizeof kept->brokers[0]);
    for (uint32_t i = 0; i < known->broker_count; i++) {
        const char *name = known->brokers[i].name;
        if (!route_find(told, name) && !spooler_has_given_up(a->client->spooler, str_of(name)) &&
            !has_denied(a, name, topic))
            kept->brokers[kept->broker_count++] = known->brokers[i];
    }
    forget_denials(a, topic);
    if (kept->broker_count > 0)
        return route_join(told, kept);
    free(kept);
    return told;
}

static bool take_groups(void *client, const struct route *r)
{
    groups_take(client, r, false);
    return true;
}

void absent_begin(struct mqspool *m)
{
    m->absent = mem_new(1, sizeof *m->absent);
    m->absent->client = m->client;
    m->client->amend_route = amend;
    m->client->amend_arg = m->absent;
    /* Applications still have their routes from before our start, and come to a group's port without asking. */
    route_cache_each(m->client->route_cache, take_groups, m->client);
}
