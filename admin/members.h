/* members.h - the broker groups that a catalogue lists, including those that are down and so in no route. */
#ifndef ADMIN_MEMBERS_H
#define ADMIN_MEMBERS_H

#include "admin/site.h"

struct cluster_member {
    struct route_broker group; /* It has no replicas if no nameserver lists it. */
    uint32_t catalogue;        /* Members that share one have the same number. */
    bool is_absent, is_retiring;
    bool has_confirmed; /* It has said itself that it is being retired. */
};

struct cluster_members {
    struct cluster_member *at;
    uint32_t count, cap, catalogue_count;
    char unconfirmed[ROUTE_NAME_MAX]; /* A group that shares nothing because it may be a drill; or empty. */
};

enum members_scope {
    MEMBERS_ALL,
    MEMBERS_FOR_SETTINGS, /* those to which this key can share topics, consumer groups and quotas */
    MEMBERS_FOR_ACCOUNTS, /* those to which it can also share users and roles */
};

/* Asks one group about its catalogue (docs/internals/formats/catalogue.md). *out is NULL if it has none. */
int members_describe(struct site site, const struct route_broker *group, struct json_doc **out,
                     struct err *err) MUSTCHECK;
/* Asks the running groups of `cluster`, or all if that is empty. One that cannot tell adds no members. */
struct cluster_members members_load(struct site site, const struct route *running, struct str cluster,
                                    enum members_scope scope);
/* What one group says of another's retirement may be out of date. This asks a group about its own. */
int members_ask_retiring(struct site site, const struct route_broker *group, bool *is_retiring,
                         struct err *err) MUSTCHECK;
void members_release(struct cluster_members *members);

/* These return NULL if there is none. `members` may be NULL for the first two. */
struct cluster_member *members_find(const struct cluster_members *members, struct str name);
const struct cluster_member *members_first_absent(const struct cluster_members *members);
/* Returns the member's own group if it runs, or else a running one with the same catalogue. */
const struct route_broker *members_running_for(const struct cluster_members *members,
                                               const struct cluster_member *member);

/* Returns true, and takes the member for absent, if `rc` says that it did not answer the last request. */
bool members_note_silence(struct cluster_members *members, struct site site, const char *name, int rc);
/* Returns true if each group that absent_list names for these arguments is a member. */
bool members_include_absent(const struct cluster_members *members, struct site site, const char *cluster,
                            const char *topic);

#endif
