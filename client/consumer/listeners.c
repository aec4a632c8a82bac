/*
 * listeners.c - threads that take messages, give them to the program's listener and return what it said.
 */
#include <stdlib.h>

#include "client/consumer/consuming.h"
#include "client/message/message.h"
#include "common/base/mem.h"
#include "common/base/thread.h"

struct listeners {
    struct lmq_consumer *consumer;
    struct listener_call call;
    uint32_t thread_count;
    pthread_t threads[];
};

_Thread_local const struct lmq_consumer *consumer_inside;

static lmq_consume call_program(const struct listener_call *call, struct lmq_message **messages,
                                uint32_t count)
{
    if (call->one)
        return call->one(call->arg, messages[0]);
    return call->batch(call->arg, (const lmq_message *const *)messages, count);
}

static void *thread_main(void *arg)
{
    struct listeners *l = arg;
    /* Two sets: the next messages are taken while those before are given back. */
    struct lmq_message **sets = mem_new(2 * l->call.batch_max, sizeof *sets), **messages = sets, **before;
    struct listener_turn turn = {.messages = sets};
    uint32_t n;
    consumer_inside = l->consumer;
    do {
        before = messages;
        messages = messages == sets ? sets + l->call.batch_max : sets;
        n = handout_take(l->consumer->handout, &turn, HANDOUT_FOREVER, messages, l->call.batch_max);
        for (uint32_t i = 0; i < turn.count; i++)
            lmq_message_free(before[i]);
        turn.messages = messages;
        turn.count = n;
        if (n > 0)
            turn.outcome = call_program(&l->call, messages, n);
    } while (n > 0);
    free(sets);
    return NULL;
}

struct listeners *listeners_new(struct lmq_consumer *c, const struct listener_call *call, uint32_t threads)
{
    struct listeners *l = mem_new(1, sizeof *l + threads * sizeof l->threads[0]);
    l->consumer = c;
    l->call = *call;
    while (l->thread_count < threads && thread_start(&l->threads[l->thread_count], thread_main, l) == 0)
        l->thread_count++;
    if (l->thread_count > 0)
        return l;
    free(l);
    return NULL;
}

void listeners_free(struct listeners *l)
{
    if (!l)
        return;
    for (uint32_t i = 0; i < l->thread_count; i++)
        pthread_join(l->threads[i], NULL);
    free(l);
}
