/*
 * catalogue.h - one member's copy of the cluster's catalogue: members, topics, consumer groups, users, roles and quotas
 * (docs/internals/design/catalogue.md). Pure; table.h ties it to the other replicated tables.
 */
#ifndef BROKER_STATE_CATALOGUE_CATALOGUE_H
#define BROKER_STATE_CATALOGUE_CATALOGUE_H

#include "broker/state/catalogue/view.h"
#include "common/protocol/retirement.h"
#include "common/protocol/static_mapping.h"

#define CATALOGUE_ZONE_MAX     63u /* Limits the name of a zone. */
#define FIELD_MEMBER_ZONE      "zone"
#define FIELD_MEMBER_READ_ONLY "readOnly"

struct catalogue_member {
    char name[STATIC_NAME_MAX + 1];
    char zone[CATALOGUE_ZONE_MAX + 1]; /* of its last leader */
    bool is_joining;
    bool is_read_only; /* Its brokerPermission allows no sends. */
    enum retirement_phase phase;
};

struct catalogue {
    char self[STATIC_NAME_MAX + 1];
    uint64_t author, now_ms;          /* for the next records */
    uint64_t writes;                  /* It grows with each change that was made here and not by a merge. */
    bool marks_removals;              /* A member that is removed leaves a mark, which is never pruned. */
    struct catalogue_member *members; /* sorted by name, with this one; see catalogue_list_members */
    uint32_t member_count, member_cap;
    struct shard shards[CATALOGUE_SHARDS];
};

/* ---- reading (catalogue.c) ---- */

/* The caller clears each returned view. */
struct object_view catalogue_view(const struct catalogue *c, struct str object, const char *member);
/* Returns what the other members agree on: of an account, no more than each allows; of a topic, the fields that are
 * equal wherever it is; of any other object, all or nothing. */
struct object_view catalogue_agreed(const struct catalogue *c, struct str object);
/* Returns true if the object is the same on all members. A topic is compared only where it is. */
bool catalogue_is_uniform(const struct catalogue *c, struct str object);
/* Returns another member whose topic of this name is TOPIC_IS_STATIC or TOPIC_IS_ORDINARY, as asked; or NULL. */
const char *catalogue_holder(const struct catalogue *c, struct str topic, bool is_static);
/* Returns NULL if there is no such member. */
const struct catalogue_member *catalogue_member(const struct catalogue *c, struct str name);
/* Returns the digest of the first so many shards. */
uint64_t catalogue_digest(const struct catalogue *c, uint32_t shard_count);
/* Call this after a change of MEMBER_SHARD. */
void catalogue_list_members(struct catalogue *c);
void catalogue_release(struct catalogue *c);

/* ---- writing (writes.c) ---- */

enum assignment {
    ASSIGN_CHANGES,   /* Only the fields that differ or are contested are written. */
    ASSIGN_INHERITED, /* The same, but a concurrent change for the cluster wins. */
    ASSIGN_AGAIN,     /* All fields are written, so that no earlier change elsewhere overwrites them. */
    ASSIGN_MINIMAL,   /* Like ASSIGN_CHANGES, but what a merge has decided is not written as a new change. */
};

/* Records that the object has these fields on one member, and no others. */
void catalogue_assign(struct catalogue *c, struct str object, const char *member,
                      const struct object_view *wanted, enum assignment how);
/* Call this after a merge has changed a topic's records. It removes those of this member that no longer count. */
void catalogue_drop_outdated(struct catalogue *c, struct str topic);
/* Makes the values of `own` the cluster's, for the selected fields. A selector is a field's name, a prefix that ends
 * with a colon, or "*". A topic's definition creates it on the present members. */
void catalogue_share(struct catalogue *c, struct str object, const struct object_view *own,
                     char *const *selectors, size_t selector_count);
/* Deletes the object in the whole cluster. */
void catalogue_delete(struct catalogue *c, struct str object);
/* Removes a member. Its records stay, for the case that it joins again. */
void catalogue_forget(struct catalogue *c, const char *member);
/* Rewrites this member's records with new versions, so that a drill's deletions cannot remove them. */
void catalogue_renew(struct catalogue *c);
/* Removes the records that later histories of this member, up to the author `newest`, wrote for it in this shard. */
void catalogue_disown(struct catalogue *c, uint32_t shard_id, uint64_t newest);

/* ---- prune.c ---- */

/* Removes what holds for no member from the first so many shards. All members must have the same copy of those. */
void catalogue_prune(struct catalogue *c, uint32_t shard_count);
bool catalogue_can_prune(const struct catalogue *c, uint32_t shard_count, uint64_t now_ms);

#endif
