/* topic.c - see topic.h. */
#include "tests/chaos/topic.h"

#include <stdlib.h>

#include "common/base/mem.h"
#include "tests/chaos/load.h"

#define AT_ONCE 256u

struct topic {
    lmq_puller *puller;
    const char *name;
    lmq_queue *queues; /* NULL: not known yet */
    size_t count;
    int64_t *next; /* offset in each queue */
};

struct topic *topic_open(lmq_client *client, const char *name)
{
    lmq_error error;
    struct topic *t = mem_new(1, sizeof *t);
    t->name = name;
    must(lmq_puller_new(client, "chaos_reader", &t->puller, &error), &error);
    return t;
}

void topic_close(struct topic *t)
{
    lmq_puller_free(t->puller);
    free(t->queues);
    free(t->next);
    free(t);
}

static bool read_queue(struct topic *t, size_t i, void (*take)(const lmq_message *message))
{
    int64_t end;
    if (lmq_puller_offset(t->puller, &t->queues[i], LMQ_OFFSET_MAX, &end, NULL) != LMQ_OK)
        return false;
    while (t->next[i] < end) {
        lmq_pulled *pulled;
        if (lmq_puller_pull(t->puller, &t->queues[i], "*", t->next[i], AT_ONCE, 0, &pulled, NULL) != LMQ_OK)
            return false;
        for (size_t m = 0; m < lmq_pulled_count(pulled); m++)
            take(lmq_pulled_message(pulled, m));
        t->next[i] = lmq_pulled_next_offset(pulled);
        lmq_pulled_free(pulled);
    }
    return true;
}

bool topic_read(struct topic *t, void (*take)(const lmq_message *message))
{
    if (!t->queues) {
        if (lmq_puller_queues(t->puller, t->name, &t->queues, &t->count, NULL) != LMQ_OK)
            return false;
        t->next = mem_new(t->count, sizeof *t->next);
    }
    bool whole = true;
    for (size_t i = 0; i < t->count; i++)
        whole = read_queue(t, i, take) && whole;
    return whole;
}
