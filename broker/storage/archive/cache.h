/*
 * cache.h - decoded blocks of archived objects, within archiveCacheBytes. The least recently used goes first, and only
 * when a fetch ends, so a page stays for the turn in which it was found. A failure is returned for a short time, and
 * then the page may be fetched again. Loop thread.
 */
#ifndef BROKER_ARCHIVE_CACHE_H
#define BROKER_ARCHIVE_CACHE_H

#include <sys/queue.h>

#include "broker/storage/archive/base/context.h"
#include "dledger/archive/object.h"

/* With so many fetches under way, none is started ahead, and only an object without a running fetch gets another. */
#define SHARED_FETCHES_MAX 32u
#define FETCH_THREADS      (SHARED_FETCHES_MAX + 16u) /* So 16 hanging objects still leave a thread. */

struct page_request {
    struct archive_object object;
    enum page_kind kind;
    struct extent where;
};

/* It is woken when the fetch has ended, well or not, and now and then while it is slow. */
struct cache_waiter {
    void (*wake)(struct cache_waiter *waiter);
    STAILQ_ENTRY(cache_waiter) link;
};

struct cache_stats {
    uint64_t bytes, hits, misses;
    uint64_t fetched_bytes; /* of all pages that have entered the cache */
    uint32_t fetching;
};

struct cache;

/* `on_fetched` is called after each fetch. */
struct cache *page_cache_new(struct archive_context *a, void (*on_fetched)(void *arg), void *arg);
/* No fetch may be running. */
void page_cache_free(struct cache *c);
struct cache_stats *page_cache_stats(struct cache *c);

/* Returns ERR_AGAIN if the page has to be fetched, or the error of a recent fetch. */
int page_cache_get(struct cache *c, const struct archive_object *o, struct extent where,
                   const struct page **page, struct err *err) MUSTCHECK;
/* Fetches a page after ERR_AGAIN. ERR_BUSY, ERR_CLOSED: the waiter is not woken. */
int page_cache_fetch(struct cache *c, const struct page_request *request,
                     struct cache_waiter *waiter) MUSTCHECK;
/* Whether the page's last fetch has failed, or the one that it waits for is slow. Lookups then avoid the page. */
bool page_cache_is_troubled(struct cache *c, const struct page_request *request);
/* Fetches a page after ERR_AGAIN without a waiter, unless too many fetches are running. */
void page_cache_try_fetch(struct cache *c, const struct page_request *request);
/* Fetches a page ahead of its use, unless it is there or has failed. Returns false if there is no room now. */
bool page_cache_prefetch(struct cache *c, const struct page_request *request);

#endif
