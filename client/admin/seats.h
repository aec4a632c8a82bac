/*
 * seats.h - limits how many threads wait for one address, so that a frozen broker cannot hold a whole pool of them.
 *
 * A thread takes a seat before it asks. When all seats of the address are taken it waits for one, but not once all who sit
 * there have done so for SEATS_PATIENCE_MS: a healthy broker would have answered one of them. Any thread.
 */
#ifndef CLIENT_ADMIN_SEATS_H
#define CLIENT_ADMIN_SEATS_H

#include <stdbool.h>
#include <stdint.h>

#define SEATS_PER_ADDRESS 3u
#define SEATS_PATIENCE_MS 1000u

/* The caller's memory, lent with its address from seats_take to seats_leave. */
struct seat {
    const char *address;
    uint64_t since_ms;
    struct seat *next;
};

struct seats *seats_new(void);
void seats_free(struct seats *seats);
/* False: there is none. */
bool seats_take(struct seats *seats, struct seat *seat, const char *address);
void seats_leave(struct seats *seats, struct seat *seat);

#endif
