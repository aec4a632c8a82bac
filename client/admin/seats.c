/* seats.c - see client/admin/seats.h. */
#include "client/admin/seats.h"

#include "common/clock.h"
#include "common/mem.h"
#include "common/thread.h"

struct seats {
    pthread_mutex_t mutex;
    pthread_cond_t left;
    struct seat *taken; /* the newest first */
};

struct seats *seats_new(void)
{
    struct seats *seats = mem_new(1, sizeof *seats);
    ENSURE(pthread_mutex_init(&seats->mutex, NULL) == 0);
    thread_cond_init(&seats->left);
    return seats;
}

void seats_free(struct seats *seats)
{
    pthread_cond_destroy(&seats->left);
    pthread_mutex_destroy(&seats->mutex);
    free(seats);
}

/* Who took the last seat of the address; NULL while one is free. */
static const struct seat *last_comer(const struct seats *seats, const char *address)
{
    const struct seat *newest = NULL;
    uint32_t count = 0;
    for (const struct seat *s = seats->taken; s; s = s->next)
        if (strcmp(s->address, address) == 0 && count++ == 0)
            newest = s;
    return count < SEATS_PER_ADDRESS ? NULL : newest;
}

bool seats_take(struct seats *seats, struct seat *seat, const char *address)
{
    pthread_mutex_lock(&seats->mutex);
    const struct seat *last;
    while ((last = last_comer(seats, address)) && clock_mono_ms() < last->since_ms + SEATS_PATIENCE_MS)
        thread_wait(&seats->left, &seats->mutex, last->since_ms + SEATS_PATIENCE_MS);
    if (!last) {
        *seat = (struct seat){address, clock_mono_ms(), seats->taken};
        seats->taken = seat;
    }
    pthread_mutex_unlock(&seats->mutex);
    return !last;
}

void seats_leave(struct seats *seats, struct seat *seat)
{
    pthread_mutex_lock(&seats->mutex);
    struct seat **link = &seats->taken;
    while (*link != seat)
        link = &(*link)->next;
    *link = seat->next;
    pthread_cond_broadcast(&seats->left);
    pthread_mutex_unlock(&seats->mutex);
}
