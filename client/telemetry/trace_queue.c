/* trace_queue.c - see trace_queue.h. A ring of batches; records go into the newest. */
#include "client/telemetry/trace_queue.h"

#include "client/message/wire.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/thread.h"

/* A batch that has reached one of these takes no more records. */
#define BODY_ENOUGH_BYTES 32768u
#define KEYS_ENOUGH_BYTES 8192u

struct trace_queue {
    pthread_mutex_t mutex; /* guards all below */
    pthread_cond_t news;
    struct trace_batch batches[TRACE_BATCHES_MAX];
    uint32_t first, count;
    bool closed;
    lmq_trace_counters counters;
};

struct trace_queue *trace_queue_new(void)
{
    struct trace_queue *q = mem_new(1, sizeof *q);
    ENSURE(pthread_mutex_init(&q->mutex, NULL) == 0);
    thread_cond_init(&q->news);
    return q;
}

void trace_queue_free(struct trace_queue *q)
{
    ENSURE(q->count == 0);
    pthread_mutex_destroy(&q->mutex);
    pthread_cond_destroy(&q->news);
    free(q);
}

static bool has_reached(const struct bld *text, size_t bytes)
{
    return text->b && text->b->len >= bytes;
}

static bool is_full(const struct trace_batch *b)
{
    return b->count == TRACE_BATCH_MAX || has_reached(&b->body, BODY_ENOUGH_BYTES) ||
           has_reached(&b->keys, KEYS_ENOUGH_BYTES);
}

/* The batch for one more record, or NULL. [mutex] */
static struct trace_batch *find_room(struct trace_queue *q)
{
    struct trace_batch *b = q->count > 0 ? &q->batches[(q->first + q->count - 1) % TRACE_BATCHES_MAX] : NULL;
    if (b && !is_full(b))
        return b;
    if (q->count == TRACE_BATCHES_MAX)
        return NULL;
    b = &q->batches[(q->first + q->count++) % TRACE_BATCHES_MAX];
    *b = (struct trace_batch){bld_of(BODY_MAX), bld_of(PROPERTIES_MAX), 0, clock_mono_ms() + TRACE_LINGER_MS};
    return b;
}

/* Keys that are too long are left out: they would make a broker refuse the whole batch. */
static void add_keys(struct trace_batch *b, struct str keys)
{
    if (keys.len == 0 || keys.len > KEYS_ENOUGH_BYTES)
        return;
    bld_str(&b->keys, keys);
    bld_str(&b->keys, STR(" "));
}

void trace_queue_add(struct trace_queue *q, const struct trace_record *r)
{
    pthread_mutex_lock(&q->mutex);
    struct trace_batch *b = find_room(q);
    if (b) {
        trace_record_write(&b->body, r);
        add_keys(b, r->id);
        add_keys(b, r->keys);
        q->counters.waiting++;
        if (++b->count == 1 || b->count == TRACE_BATCH_ENOUGH)
            pthread_cond_signal(&q->news);
    } else {
        q->counters.dropped++;
    }
    pthread_mutex_unlock(&q->mutex);
}

/* Until when the taker waits. [mutex] */
static uint64_t due_ms(const struct trace_queue *q)
{
    const struct trace_batch *b = &q->batches[q->first];
    if (q->count == 0)
        return UINT64_MAX;
    return q->count > 1 || b->count >= TRACE_BATCH_ENOUGH ? 0 : b->due_ms;
}

bool trace_queue_take(struct trace_queue *q, struct trace_batch *out)
{
    pthread_mutex_lock(&q->mutex);
    while (!q->closed && clock_mono_ms() < due_ms(q))
        (void)thread_wait(&q->news, &q->mutex, due_ms(q));
    bool found = q->count > 0;
    if (found) {
        *out = q->batches[q->first];
        q->first = (q->first + 1) % TRACE_BATCHES_MAX;
        q->count--;
    }
    pthread_mutex_unlock(&q->mutex);
    return found;
}

void trace_queue_done(struct trace_queue *q, struct trace_batch *b, bool sent)
{
    bld_drop(&b->body);
    bld_drop(&b->keys);
    pthread_mutex_lock(&q->mutex);
    q->counters.waiting -= b->count;
    if (sent)
        q->counters.sent += b->count;
    else
        q->counters.dropped += b->count;
    pthread_mutex_unlock(&q->mutex);
}

void trace_queue_close(struct trace_queue *q)
{
    pthread_mutex_lock(&q->mutex);
    q->closed = true;
    pthread_cond_signal(&q->news);
    pthread_mutex_unlock(&q->mutex);
}

void trace_queue_count(struct trace_queue *q, lmq_trace_counters *out)
{
    pthread_mutex_lock(&q->mutex);
    *out = q->counters;
    pthread_mutex_unlock(&q->mutex);
}
