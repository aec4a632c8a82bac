/*
 * lookup.h - finds things in archived objects, as far as the cache reaches.
 *
 * At the first page that it lacks, a function returns ERR_AGAIN and names the page in `missing`. The caller fetches it
 * and calls again from the beginning. Any other failure but ERR_NOT_FOUND has its text in `err`. What a function
 * returns stays valid for this turn. Loop thread.
 */
#ifndef BROKER_ARCHIVE_LOOKUP_H
#define BROKER_ARCHIVE_LOOKUP_H

#include "broker/state/archive/source.h"
#include "broker/storage/archive/cache.h"

struct lookup {
    struct cache *cache;
    const struct state *state;
    struct page_request missing;
    struct err err;
};

struct located_run {
    struct archive_object object;
    struct run_row run;
};

/* Finds the queue's first run in the object that ends behind the offset. ERR_NOT_FOUND: there is none. */
int lookup_run_in(struct lookup *l, const struct archive_object *o, uint64_t queue, uint64_t offset,
                  const struct run_row **run) MUSTCHECK;
/* Finds the run that has an archived offset. `hint` is the position of an object shortly before it, or NULL. */
int lookup_run(struct lookup *l, const struct topic *t, uint32_t queue_id, uint64_t offset,
               const dl_pos_t *hint, struct located_run *found) MUSTCHECK;
/* Gets the run's messages. Its block may be empty, and have other queues too. */
int lookup_block(struct lookup *l, const struct archive_object *o, const struct run_row *run,
                 const struct page **block) MUSTCHECK;
/* Returns the block's first row of the queue from this offset on, or NULL. */
const struct message_row *block_row_from(const struct page *block, uint64_t queue, uint64_t offset);

/* The three below are those of struct archive_source. */
int lookup_seek(struct lookup *l, const struct topic *t, uint32_t queue_id, struct archive_query query,
                uint64_t *offset) MUSTCHECK;
int lookup_message(struct lookup *l, uint64_t table_position, struct archived_message *message) MUSTCHECK;
/* It returns ERR_TOO_LARGE when objects_left is used up, and prefetches the next objects' keys. With any result but
 * ERR_NOT_FOUND, `at` is the object at which it has stopped. */
int lookup_key(struct lookup *l, struct archive_search *search, const struct archive_object **at) MUSTCHECK;

#endif
