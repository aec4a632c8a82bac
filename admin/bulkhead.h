/*
 * bulkhead.h - limits how many threads wait for one address, so that a frozen broker cannot hold a whole pool of them.
 *
 * A thread takes a permit before it asks, and waits for one if the address has none left. It gives up when even the
 * newest of them has been held for BULKHEAD_PATIENCE_MS: a healthy broker would have answered by then. Any thread.
 */
#ifndef CLIENT_ADMIN_BULKHEAD_H
#define CLIENT_ADMIN_BULKHEAD_H

#include <stdbool.h>
#include <stdint.h>

#define PERMITS_PER_ADDRESS  3u
#define BULKHEAD_PATIENCE_MS 1000u

/* The caller's memory, lent with its address from bulkhead_enter to bulkhead_leave. */
struct permit {
    const char *address;
    uint64_t since_ms;
    struct permit *next;
};

struct bulkhead *bulkhead_new(void);
void bulkhead_free(struct bulkhead *bulkhead);
/* False: there is none. */
bool bulkhead_enter(struct bulkhead *bulkhead, struct permit *permit, const char *address);
void bulkhead_leave(struct bulkhead *bulkhead, struct permit *permit);

#endif
