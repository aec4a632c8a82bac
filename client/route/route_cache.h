/*
 * route_cache.h - the last known routes in a file, for a client that starts while nobody answers (routeCacheDir).
 *
 * One file for each installation, which any number of processes may share: each adds what it has learned. The bytes are
 * in docs/internals/formats/route-cache.md. A file that is damaged, or belongs to another installation, is ignored
 * with a warning and replaced by the next write. Nothing here fails: without the file a client is only as it would be
 * without a cache.
 *
 * route_cache_open and route_cache_close wait for the disk and run while the loop does not. All others are for the
 * loop's thread and never wait: a thread of its own writes. A NULL cache is allowed everywhere, and is empty.
 */
#ifndef CLIENT_ROUTE_CACHE_H
#define CLIENT_ROUTE_CACHE_H

#include "client/route/route.h"
#include "common/runtime/loop.h"

/* Of the file; the routes that have not changed for longest make room. */
#define ROUTE_CACHE_TOPICS_MAX 2048u
#define ROUTE_CACHE_MAX_BYTES  (2u << 20)

struct route_cache;
/* Read the file of `installation`, any text that tells it from others. `dir` is made with the first write. */
struct route_cache *route_cache_open(struct loop *loop, const char *dir, const char *installation);
/* Writes what has not been written yet. After the loop has stopped for good, and before it is freed. */
void route_cache_close(struct route_cache *cache);

/* NULL: not there. Free with free(). */
struct route *route_cache_get(const struct route_cache *cache, const char *topic);
/* The route is this one now; NULL: the topic does not exist. The file is written only if that is news. */
void route_cache_put(struct route_cache *cache, const char *topic, const struct route *route);
/* All routes, the newest first, until `fn` returns false. The route is lent. */
void route_cache_each(const struct route_cache *cache, bool (*fn)(void *arg, const struct route *route),
                      void *arg);

#endif
