/*
 * resolve.h - host names to addresses without making the loop wait: getaddrinfo(3) on a thread for each. A name that
 * has both kinds means its IPv4 address: "localhost" is both, and most programs listen on IPv4 only. Used by
 * conn_open.c and listen.c.
 *
 * No answer is kept, so a name that has moved is found by the next connection. A name is looked up by one thread at a
 * time, and all who ask meanwhile get that answer: otherwise the retries for one dead machine, whose name takes
 * seconds to fail, would occupy all threads, and nobody could connect to the living ones.
 */
#ifndef COMMON_RESOLVE_H
#define COMMON_RESOLVE_H

#include "common/net/addr.h"
#include "common/runtime/loop.h"

#define RESOLVE_HOST_MAX 256u   /* with its NUL */
#define RESOLVE_SLOW_MS  30000u /* libc waits 5 s for each of three DNS servers, twice */

struct resolver;
/* key: what was given to resolve_ask; rc 0 or ERR_NOT_FOUND; addr is lent. Loop thread. */
typedef void (*resolve_fn)(void *arg, uint64_t key, int rc, const union addr *addr);

struct resolver *resolver_new(struct loop *loop, resolve_fn fn, void *arg);
/* Only together with its loop, which drops the answers that were posted to it. Look-ups under way are not waited for:
 * with a silent DNS server, a program would need half a minute to end. */
void resolver_free(struct resolver *r);
/* 0 and one call of the resolver's function later; ERR_BUSY when too many wait;
 * ERR_INVALID for a name that is too long. */
int resolve_ask(struct resolver *r, const char *host, uint16_t port, uint64_t key) MUSTCHECK;
/* Waits for the answer: at start only. 0 or ERR_NOT_FOUND. */
int resolve_now(const char *host, uint16_t port, union addr *out) MUSTCHECK;

#endif
