/*
 * recent.h - what this replica has done lately and the log does not say: which messages it gave to whom, and when the
 * entries that it proposed were committed. handle_life.c tells the life of a message by it; unmatched.c also asks.
 *
 * Two rings in memory. A row stands for a range of offsets or entries, not for a message, and the newest row takes the
 * place of the oldest. Times are the wall clock's. Loop thread.
 */
#ifndef BROKER_FRONT_RECENT_H
#define BROKER_FRONT_RECENT_H

#include "broker/messaging/stats/pulls.h"
#include "dledger/core/types.h"

#define RECENT_PULLS   65536u /* rows of 72 bytes; a pull takes one for each RECENT_SPAN offsets */
#define RECENT_SPAN    256u
#define RECENT_COMMITS 65536u /* rows of 24 bytes, at most one for each millisecond */

struct recent *recent_new(uint64_t now_ms);
void recent_free(struct recent *r);

/* A pull has looked at the offsets from..next-1. It is answered with `messages`, as they go out; its filter has dropped
 * the others. `client`: at most CLIENT_ID_MAX bytes. `lacks_filter`: the subscription was not known yet, so the client
 * itself drops what does not match. */
void recent_on_pull(struct recent *r, struct group_queue q, const char *client, uint64_t from, uint64_t next,
                    struct str messages, bool lacks_filter, uint64_t now_ms);
/* We lead in this term, and the log is committed and applied up to `index`. */
void recent_on_commit(struct recent *r, dl_index_t index, dl_term_t term, uint64_t now_ms);

struct recent_pull {
    const char *group, *client; /* lent until the next recent_on_pull */
    uint64_t time_ms;
    bool given; /* false: filtered */
    bool lacks_filter;
};
/* The pulls that have looked at this message, the newest first; returns how many, at most `max`. */
uint32_t recent_pulls(const struct recent *r, uint32_t topic_uid, uint32_t queue_id, uint64_t offset,
                      struct recent_pull *out, uint32_t max);
/* No pull after this time is forgotten. */
uint64_t recent_since_ms(const struct recent *r);
/* 0: it is too long ago, or we did not lead when this entry was committed. */
uint64_t recent_commit_ms(const struct recent *r, dl_index_t index, dl_term_t term);

extern const struct module recent_module;

#endif
