/*
 * roster.h - the other replicas of the installation, of all groups: where they are, and whether they answer.
 *
 * It has neither leaders nor topics. Those are asked for each time (survey.h), so they are never out of date. The
 * rules:
 *
 *   - A replica comes in by speaking to us itself. What a third one says of it is only a reason to call it. So nobody
 *     can bring back a group that is gone for good.
 *   - The first replica of a group must be introduced: a nameserver, a registration or a member has named it just now.
 *     Example: a test cluster is started on the addresses of a group that we remember. Neither side takes in the other.
 *   - A name belongs to one group, and an id to one address, for as long as that one answers.
 *   - A group that a nameserver lists but that has not spoken, as Java brokers never do, has one entry with id 0. By it
 *     we know that our answers lack something.
 *   - A replica goes when its leader no longer lists it, when an operator says so, or after ABSENT_KEEP_MS without a
 *     word.
 *
 * Pure: time is a parameter. Entries stay where they are until they are dropped.
 */
#ifndef BROKER_ROUTING_ROSTER_H
#define BROKER_ROUTING_ROSTER_H

#include "broker/cluster/routing/card.h"

#define ROSTER_MAX       512u              /* replicas */
#define ROSTER_BYTES_MAX (1024u * 1024)    /* of all their cards as JSON */
#define ROSTER_NODES_MAX (16 * ROSTER_MAX) /* and its nodes */

enum reach {
    REACH_UNTRIED, /* remembered from before our start */
    REACH_UP,
    REACH_SILENT, /* it has not answered in time: it may be only slow */
    REACH_DOWN,   /* its connection was refused or closed, or somebody else is at its address */
};

struct replica {
    struct card card; /* of our own group: without texts but its group's name, until it has spoken */
    enum reach reach;
    uint64_t lost_ms;    /* SILENT, DOWN: since when */
    uint64_t unheard_ms; /* for how long we have been running without a word from it, restarts included */
    uint64_t greet_ms;   /* when it is to be greeted next (greeter.h) */
    char *texts;         /* private */
};

struct roster {
    struct card self; /* set by the owner, whose texts these are */
    struct replica *at[ROSTER_MAX];
    uint32_t count;
    uint64_t edition; /* grows when a card comes, changes or goes */
    /* Kept by the owner. We have nameservers, but since our start none has answered and no other group was known. */
    bool awaits_list;
};

void roster_release(struct roster *r);

/* NULL: there is none. */
struct replica *roster_find(const struct roster *r, struct str broker, uint32_t id);
bool roster_is_own(const struct roster *r, const struct card *card); /* it has the name of our group */
bool roster_has_other_groups(const struct roster *r);
/* Whether some replica answers that fits `wanted` and, unless that is empty, has its address. */
bool roster_reaches(const struct roster *r, const struct card *wanted);

enum voucher {
    VOUCHER_NONE,
    VOUCHER_INTRODUCED, /* a nameserver, a registration or a member has just named it */
    VOUCHER_TRANSPORT,  /* it came over the connections of our own group */
};
/* A replica has spoken; *met is its entry, which is UP if it is new. ERR_NOT_FOUND: we do not know its group.
 * ERR_FOREIGN: another one has its name or id. ERR_BUSY: the roster is full. ERR_INVALID: it has no id. */
int roster_meet(struct roster *r, const struct card *card, enum voucher voucher, struct replica **met,
                struct err *err) MUSTCHECK;
/* What became of a question to it: REACH_UP, REACH_SILENT or REACH_DOWN. */
void roster_note(struct replica *replica, enum reach reach, uint64_t now_ms);

/* A nameserver lists this group. */
void roster_add_listed(struct roster *r, const struct card *card);
/* A group consists of these replicas now. Those of our own that are missing get an entry. */
void roster_set_members(struct roster *r, struct str broker, const uint32_t *ids, uint32_t count);
/* False: no other group has this name. */
bool roster_forget(struct roster *r, struct str broker);
/* Tell the roster how much time has passed: it drops replicas that have been unheard for too long. */
void roster_age(struct roster *r, uint64_t passed_ms);

/* The cards of those that are UP, as an array; and a sum that is equal on two replicas that reach the same ones. */
void roster_write_up(const struct roster *r, struct jw *w);
uint32_t roster_digest(const struct roster *r);

/* A restart keeps the other groups, and the replicas of our own that serve gRPC. Without the address of one that is
 * down, we would take it for a load balancer and send its clients nowhere else. */
bool roster_needs_saving(const struct roster *r);
void roster_save(const struct roster *r, struct bld *out);
/* Into an empty roster, which stays empty on failure. ERR_FOREIGN: another replica has saved it, or this one at another
 * address: a copy of a store must not call the cluster that it was taken from. ERR_MALFORMED, ERR_INVALID. */
int roster_load(struct roster *r, struct str text, struct err *err) MUSTCHECK;

#endif
