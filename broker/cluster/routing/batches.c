/* batches.c - see batches.h. A batch is in a survey or in the pause after it, and goes when nobody has come. */
#include "broker/cluster/routing/batches.h"

#include "broker/cluster/routing/reply.h"
#include "common/base/mem.h"
#include "common/base/table.h"

struct batch {
    UT_hash_handle hh;
    struct batches *all;
    struct question question;
    struct timer pause;
    struct asker *askers;
    uint32_t count, cap;
    uint32_t served; /* the first so many came before the survey that is under way */
    char topic[];
};

static void drop_askers(struct batch *batch, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        free(batch->askers[i].scope);
    batch->count -= count;
    batch->all->waiting -= count;
    memmove(batch->askers, batch->askers + count, batch->count * sizeof *batch->askers);
}

static void batch_free(struct batch *batch)
{
    drop_askers(batch, batch->count);
    HASH_DEL(batch->all->by_topic, batch);
    timer_release(&batch->pause);
    free(batch->askers);
    free(batch);
}

static void on_view(void *arg, const struct view *view)
{
    struct batch *batch = arg;
    for (uint32_t i = 0; i < batch->served; i++)
        if (view)
            batch->askers[i].answer(&batch->askers[i], batch->question.topic, view);
        else
            routing_reply_not_ready(&batch->askers[i].reply);
    drop_askers(batch, batch->served);
    timer_start(&batch->pause, BATCHES_PAUSE_MS);
}

static void go_on(void *arg)
{
    struct batch *batch = arg;
    batch->served = batch->count;
    if (batch->count > 0)
        survey_start(batch->all->contacts, &batch->question, on_view, batch);
    else
        batch_free(batch);
}

static struct batch *batch_new(struct batches *b, struct str topic)
{
    struct batch *batch = mem_new(1, sizeof *batch + topic.len + 1);
    batch->all = b;
    memcpy(batch->topic, topic.p, topic.len);
    batch->question.topic = (struct str){batch->topic, topic.len};
    timer_init(&batch->pause, b->contacts->lines.loop, go_on, batch);
    HASH_ADD_KEYPTR(hh, b->by_topic, batch->topic, topic.len, batch);
    return batch;
}

int batches_add(struct batches *b, struct str topic, const struct asker *asker)
{
    struct batch *batch;
    HASH_FIND(hh, b->by_topic, topic.p, topic.len, batch);
    bool is_first = !batch;
    if (b->waiting == BATCHES_WAITING_MAX || (is_first && HASH_COUNT(b->by_topic) == BATCHES_TOPICS_MAX)) {
        free(asker->scope);
        return ERR_BUSY;
    }
    if (is_first)
        batch = batch_new(b, topic);
    batch->askers = mem_grow(batch->askers, batch->count, &batch->cap, sizeof *batch->askers);
    batch->askers[batch->count++] = *asker;
    b->waiting++;
    if (is_first)
        go_on(batch);
    return 0;
}

void batches_release(struct batches *b)
{
    while (b->by_topic)
        batch_free(b->by_topic);
}
