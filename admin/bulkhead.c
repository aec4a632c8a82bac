/* bulkhead.c - see admin/bulkhead.h. */
#include "admin/bulkhead.h"

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/thread.h"

struct bulkhead {
    pthread_mutex_t mutex;
    pthread_cond_t left;
    struct permit *taken; /* the newest first */
};

struct bulkhead *bulkhead_new(void)
{
    struct bulkhead *bulkhead = mem_new(1, sizeof *bulkhead);
    ENSURE(pthread_mutex_init(&bulkhead->mutex, NULL) == 0);
    thread_cond_init(&bulkhead->left);
    return bulkhead;
}

void bulkhead_free(struct bulkhead *bulkhead)
{
    pthread_cond_destroy(&bulkhead->left);
    pthread_mutex_destroy(&bulkhead->mutex);
    free(bulkhead);
}

/* Who took the last permit of the address; NULL while one is free. */
static const struct permit *last_permit(const struct bulkhead *bulkhead, const char *address)
{
    const struct permit *newest = NULL;
    uint32_t count = 0;
    for (const struct permit *s = bulkhead->taken; s; s = s->next)
        if (strcmp(s->address, address) == 0 && count++ == 0)
            newest = s;
    return count < PERMITS_PER_ADDRESS ? NULL : newest;
}

bool bulkhead_enter(struct bulkhead *bulkhead, struct permit *permit, const char *address)
{
    pthread_mutex_lock(&bulkhead->mutex);
    const struct permit *last;
    while ((last = last_permit(bulkhead, address)) && clock_mono_ms() < last->since_ms + BULKHEAD_PATIENCE_MS)
        thread_wait(&bulkhead->left, &bulkhead->mutex, last->since_ms + BULKHEAD_PATIENCE_MS);
    if (!last) {
        *permit = (struct permit){address, clock_mono_ms(), bulkhead->taken};
        bulkhead->taken = permit;
    }
    pthread_mutex_unlock(&bulkhead->mutex);
    return !last;
}

void bulkhead_leave(struct bulkhead *bulkhead, struct permit *permit)
{
    pthread_mutex_lock(&bulkhead->mutex);
    struct permit **link = &bulkhead->taken;
    while (*link != permit)
        link = &(*link)->next;
    *link = permit->next;
    pthread_cond_broadcast(&bulkhead->left);
    pthread_mutex_unlock(&bulkhead->mutex);
}
