/* find.h - messages by their place, id or key, and copies of a message in other topics. */
#ifndef CLIENT_ADMIN_FIND_H
#define CLIENT_ADMIN_FIND_H

#include "admin/site.h"
#include "client/route/search.h"

/* Ids are hexadecimal, and may be written in any case. */
bool find_same_id(struct str id, const char *other);
/* The broker group that has a message, and its place there. Without a nameserver it is the one address in the id. */
int find_place(struct site site, const char *id, struct route_broker *out, uint64_t *position,
               struct err *err) MUSTCHECK;
/* What is stored there; *m is lent by the answer, which is the caller's then. */
int find_at(struct site site, const struct route_broker *b, uint64_t position, struct answer *answer,
            struct stored *m, struct err *err) MUSTCHECK;

struct found {
    const struct route_broker *broker; /* after an error other than ERR_NOT_FOUND: the one that has failed */
    struct stored m;
    struct answer answer; /* holds the bytes of m; release it in any case */
};
/* The message with an offset id. Only these groups are asked, never the address in the id: anybody can make that up. */
int find_in_cluster(struct site site, const struct route *cluster, const char *id, struct found *out,
                    struct err *err) MUSTCHECK;

/* One question to the group that the search has turned to. 1: it was asked; 0: it has no more; or ERR_*.
 * An incomplete page sets s->group.omitted, which the caller must report. */
int find_next_page(struct site site, const struct route_broker *b, struct search *s,
                   struct err *err) MUSTCHECK;
/* Search one group; or, with b NULL, all that have the topic. The hits are sorted, and none is no error. When one
 * group fails, that is an error, and `s` has the hits of the others. Call search_release in any case. */
int find_by_key(struct site site, const struct route_broker *b, struct search *s, struct err *err) MUSTCHECK;

/* A message that was stored again has the name that its sender gave it (UNIQ_KEY). */
struct wanted_copy {
    const char *name;
    int64_t after;   /* behind this position in the log */
    bool last;       /* the newest copy, not the first */
    bool is_untried; /* only a copy that no consumer has sent back */
};
struct found_copy {
    int32_t queue_id, reconsume_times;
    int64_t queue_offset, position, store_ms;
    char id[OFFSET_ID_MAX + 1];
};
/* ERR_NOT_FOUND: there is none. */
int find_copy(struct site site, const struct route_broker *b, const char *topic,
              const struct wanted_copy *want, struct found_copy *out, struct err *err) MUSTCHECK;
/* Finds the newest copy that an operator has made of a dead letter in its group's retry topic, by whichever tool.
 * ERR_NOT_FOUND means that there is none, or that the letter has no id to search for. */
int find_resent_copy(struct site site, const struct route_broker *b, const char *retry_topic,
                     const struct stored *letter, struct found_copy *out, struct err *err) MUSTCHECK;

#endif
