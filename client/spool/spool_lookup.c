/*
 * spool_lookup.c - is a topic there, is it new, does it not exist, or is nobody there to say?
 *
 * When all brokers are dead, a living nameserver says of every topic that it does not exist. A message for a misspelt
 * topic must fail, and one for a dead cluster must be spooled; so "no such topic" is believed only if a broker is up.
 *
 *   topic? --no--> template? --yes--> topic? --no--> new
 *                      +------no----> a topic that every broker has? --yes--> topic? --no--> no topic
 *
 * The topic is asked for a second time because a broker may have registered since the first question. It would be
 * taken for a new one then, with other queues than it has, or for none.
 */
#include <stdio.h>

#include "client/route/directory.h"
#include "client/spool/spooling.h"
#include "common/base/mem.h"

struct lookup {
    struct lmq_client *client;
    char topic[SPOOL_NAME_MAX], why[LMQ_ERROR_TEXT_MAX];
    uint64_t deadline_ms;
    lookup_fn fn;
    void *arg;
};

static void end(struct lookup *k, enum lookup_outcome outcome, const struct route *route, const char *why)
{
    k->fn(k->arg, outcome, route, why);
    free(k);
}

/* What is in memory may be from before the brokers died. */
static void ask_anew(struct lookup *k, const char *topic, route_fn fn)
{
    directory_doubt(k->client, topic);
    directory_want(k->client, topic, k->deadline_ms, fn, k);
}

static void on_topic_at_last(void *arg, int err, const struct route *route, const char *why)
{
    struct lookup *k = arg;
    if (err == ERR_NO_ROUTE)
        end(k, LOOKUP_NO_TOPIC, NULL, k->why);
    else
        end(k, err == 0 ? LOOKUP_FOUND : LOOKUP_NOBODY, route, why);
}

static void on_witness(void *arg, int err, const struct route *route, const char *why)
{
    (void)route;
    struct lookup *k = arg;
    if (err == 0)
        ask_anew(k, k->topic, on_topic_at_last);
    else
        end(k, LOOKUP_NOBODY, NULL, err == ERR_NO_ROUTE ? "the nameserver knows no broker" : why);
}

static void on_topic_again(void *arg, int err, const struct route *route, const char *why)
{
    struct lookup *k = arg;
    const struct route *template = err == ERR_NO_ROUTE ? directory_route(k->client, DEFAULT_TOPIC) : NULL;
    if (template)
        end(k, LOOKUP_NEW, template, "");
    else
        end(k, err == 0 ? LOOKUP_FOUND : LOOKUP_NOBODY, route, why);
}

static void on_template(void *arg, int err, const struct route *route, const char *why)
{
    (void)route;
    struct lookup *k = arg;
    snprintf(k->why, sizeof k->why, "topic %.100s does not exist, nor a template for it: %.150s", k->topic,
             why);
    if (err == 0)
        ask_anew(k, k->topic, on_topic_again);
    else if (err == ERR_NO_ROUTE)
        ask_anew(k, WITNESS_TOPIC, on_witness);
    else
        end(k, LOOKUP_NOBODY, NULL, why);
}

static void on_topic(void *arg, int err, const struct route *route, const char *why)
{
    struct lookup *k = arg;
    if (err == ERR_NO_ROUTE)
        ask_anew(k, DEFAULT_TOPIC, on_template);
    else
        end(k, err == 0 ? LOOKUP_FOUND : LOOKUP_NOBODY, route, why);
}

void spool_lookup(struct lmq_client *c, const char *topic, uint64_t deadline_ms, lookup_fn fn, void *arg)
{
    struct lookup *k = mem_new(1, sizeof *k);
    *k = (struct lookup){.client = c, .deadline_ms = deadline_ms, .fn = fn, .arg = arg};
    snprintf(k->topic, sizeof k->topic, "%s", topic);
    directory_want(c, k->topic, deadline_ms, on_topic, k);
}
