/* roll_call.c - see roll_call.h. One that is freed stays in memory until its question has come back. */
#include "client/route/roll_call.h"

#include "client/route/route_cache.h"
#include "client/route/sources.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define NODES_MAX 10000u

struct roll_call {
    struct lmq_client *client;
    const char *topic;
    const struct route *told;
    struct timer *done;    /* NULL: it has been freed */
    struct source *source; /* while a question is under way */
};

void roll_call_free(struct roll_call *k)
{
    if (k && k->source)
        k->done = NULL;
    else
        free(k);
}

static void finish(struct roll_call *k)
{
    k->source = NULL;
    if (k->done)
        timer_start(k->done, 0);
    else
        free(k);
}

static void ask(struct roll_call *k, int32_t code, const char *topic, caller_fn fn)
{
    struct remoting_out out;
    remoting_request(&out, REMOTING_BINARY, code, 0, false);
    remoting_put_str(&out, "topic", str_of(topic));
    caller_send(k->source->caller, &out, NULL, 0, SOURCE_TIMEOUT_MS, fn, k);
}

static bool is_listed(const struct json *absent, const char *broker)
{
    for (const struct json *g = absent ? absent->first : NULL; g; g = g->next)
        if (str_is(json_get_str(g, "brokerName"), broker))
            return true;
    return false;
}

static void drop_retired(struct roll_call *k, const struct json *absent)
{
    struct route *r = route_cache_get(k->client->route_cache, k->topic);
    if (!r)
        return;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < r->broker_count; i++)
        if (route_find(k->told, r->brokers[i].name) || is_listed(absent, r->brokers[i].name))
            r->brokers[kept++] = r->brokers[i];
    r->broker_count = kept;
    route_cache_put(k->client->route_cache, k->topic, kept > 0 ? r : NULL);
    free(r);
}

static void on_absent(void *arg, int err, const struct remoting_cmd *answer)
{
    struct roll_call *k = arg;
    struct json_doc *doc;
    struct err why;
    int32_t code = k->done && err == 0 ? answer->code : RC_SYSTEM_ERROR;
    if (code == RC_NOT_SUPPORTED) {
        drop_retired(k, NULL);
    } else if (code == RC_SUCCESS && json_parse(answer->body, NODES_MAX, &doc, &why) == 0) {
        drop_retired(k, json_root(doc));
        json_free(doc);
    }
    finish(k);
}

static void on_witness(void *arg, int err, const struct remoting_cmd *answer)
{
    struct roll_call *k = arg;
    if (k->done && err == 0 && answer->code == RC_SUCCESS)
        ask(k, ABSENT_BROKERS, k->topic, on_absent);
    else
        finish(k);
}

static bool is_any_missing(const struct lmq_client *c, const char *topic, const struct route *told)
{
    struct route *cached = route_cache_get(c->route_cache, topic);
    bool missing = false;
    for (uint32_t i = 0; cached && i < cached->broker_count; i++)
        missing |= !route_find(told, cached->brokers[i].name);
    free(cached);
    return missing;
}

static struct source *first_that_answers(struct lmq_client *c)
{
    struct source_round round = {0};
    struct source *s;
    while ((s = sources_next(c, &round)) && s->failures > 0)
        continue;
    return s;
}

struct roll_call *roll_call_start(struct lmq_client *c, const char *topic, const struct route *told,
                                  struct timer *done)
{
    struct source *s = is_any_missing(c, topic, told) ? first_that_answers(c) : NULL;
    if (!s)
        return NULL;
    struct roll_call *k = mem_new(1, sizeof *k);
    *k = (struct roll_call){c, topic, told, done, s};
    if (told)
        ask(k, ABSENT_BROKERS, topic, on_absent);
    else
        ask(k, GET_ROUTEINFO_BY_TOPIC, WITNESS_TOPIC, on_witness);
    return k;
}
