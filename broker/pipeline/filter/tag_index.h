/*
 * tag_index.h - finds the waiters whose tags a new message may match, with one look-up for each message.
 *
 * An index reads the index rows of one queue, or of all queues of a topic, as they arrive. So it also knows for each
 * waiter up to which offset nothing has matched, and nobody has to read those rows again. Loop thread.
 */
#ifndef BROKER_FILTER_TAG_INDEX_H
#define BROKER_FILTER_TAG_INDEX_H

#include "broker/pipeline/filter/filter.h"
#include "broker/pipeline/filter/ring.h"

#define TAG_INDEX_TAGS_MAX 32u /* It limits the tags of a filter that is indexed. */

struct tag_index;
struct tag_waiter;

/* Returns an index of `count` queues from `first` on, which begins at their present ends. */
struct tag_index *tag_index_new(const struct state *state, const struct topic *t, uint32_t first,
                                uint32_t count);
/* Ends the index, which may be NULL. Its waiters stay valid until they are freed, but learn nothing more. */
void tag_index_close(struct tag_index *index);
/* Returns true if the index was made for these queues, and has read all their messages. */
bool tag_index_is_current(const struct tag_index *index, const struct state *state, const struct topic *t,
                          uint32_t first, uint32_t count);
/* Reads a queue's new rows, and appends the waiters that they match to `matched`, some perhaps several times. Returns
 * false if there is no new row, or one cannot be read; the index must be closed then. */
bool tag_index_read(struct tag_index *index, struct state *state, const struct topic *t, uint32_t queue_id,
                    struct ring *matched);
/* Returns the owner of the first waiter in such a list, which is not empty. Freeing the waiter takes it out. */
void *tag_index_first_owner(const struct ring *matched);

/* Adds a waiter with a filter of 1 to TAG_INDEX_TAGS_MAX tags, which is not kept. */
struct tag_waiter *tag_waiter_new(struct tag_index *index, const struct filter *filter, void *owner);
void tag_waiter_free(struct tag_waiter *w);
/* Returns an offset such that no message from `from` to just before it matches. That is `from` if nothing is known. */
uint64_t tag_waiter_unmatched_to(const struct tag_waiter *w, uint32_t queue_id, uint64_t from);
/* Returns the most memory that a waiter with so many tags takes in one queue. */
size_t tag_waiter_bytes(uint32_t tag_count);

#endif
