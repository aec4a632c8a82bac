/* catalogue_cache.h - holds in memory the members of one cluster and their topics, as a leader has sent them. Pure. */
#ifndef NAMESERVER_CATALOGUE_CACHE_H
#define NAMESERVER_CATALOGUE_CACHE_H

#include "common/protocol/catalogue_feed.h"
#include "common/protocol/retirement.h"
#include "routes/routes.h"

struct cached_member {
    char name[ROUTES_NAME_MAX + 1], zone[ROUTES_NAME_MAX + 1];
    enum retirement_phase phase;
    bool is_listed;    /* Otherwise the catalogue has forgotten it. */
    bool is_dismissed; /* An operator has told this nameserver that it is gone for good. */
    uint64_t seen_ms;  /* Its leader has last spoken at this time, or else it was first listed. */
};

/* It begins zeroed. */
struct catalogue_cache {
    struct cached_member *members; /* Each keeps its index. */
    uint32_t member_count, member_cap;
    struct cached_topic *topics;
    struct cached_topic *shards[CATALOGUE_FEED_SHARDS];
};

/* Replaces the members, and the shards that the batch has. A member that goes is also removed from `absent`.
 * ERR_MALFORMED and ERR_TOO_LARGE name the fault, and change nothing. */
int catalogue_cache_update(struct catalogue_cache *cache, const struct json *batch, struct absent *absent,
                           uint64_t now_ms, struct err *err) MUSTCHECK;
/* Returns the member, which is lent until the next update, or NULL. */
struct cached_member *catalogue_cache_member(const struct catalogue_cache *cache, struct str name);
/* Returns true if the member has the topic, and then says how many queues routes must keep for it. */
bool catalogue_cache_holds(const struct catalogue_cache *cache, const struct cached_member *member,
                           struct str topic, uint32_t *ordered_queues);
/* Returns false only if the topic is known to be on other members, and not on this one. It may be empty for any. */
bool catalogue_cache_may_hold(const struct catalogue_cache *cache, const struct cached_member *member,
                              struct str topic);
void catalogue_cache_release(struct catalogue_cache *cache);

#endif
