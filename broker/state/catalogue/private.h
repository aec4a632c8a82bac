/* private.h - what the catalogue's table shares with the files that tie it to the other tables. */
#ifndef BROKER_STATE_CATALOGUE_PRIVATE_H
#define BROKER_STATE_CATALOGUE_PRIVATE_H

#include "broker/state/catalogue/table.h"
#include "dledger/core/types.h"

#define CATALOGUE_LETTER 'G'
#define CONTACT_ANSWERS  UINT64_MAX

struct entry;
struct topic_rec;

struct deletion_evidence {
    struct member_contact {
        char name[STATIC_NAME_MAX + 1];
        dl_index_t heard_index; /* or CONTACT_ANSWERS */
    } *contacts;
    uint32_t *unsaved; /* The checkpoint lacks the last sends of the topics with these uids. */
    uint32_t contact_count, contact_cap, unsaved_count, unsaved_cap;
    dl_index_t merge_heard_index; /* of the merge that is being applied, and otherwise 0 */
};

struct catalogue_table {
    struct catalogue copy;
    char cluster[CATALOGUE_CLUSTER_MAX + 1];
    char zone[CATALOGUE_ZONE_MAX + 1];
    bool is_joining, is_read_only;
    uint64_t epoch;         /* of the last entry */
    uint64_t own_author;    /* The copy's author is a provisional one while it differs from this. */
    bool has_seen_accounts; /* of another group */
    struct deletion_evidence evidence;
    uint64_t saved[CATALOGUE_SHARDS]; /* The checkpoint has the shards with these digests. */
    struct object_list {
        char **names;
        uint32_t count, cap;
    } changed; /* It is empty between two entries. */
};

/* ---- table.c ---- */

/* Forgets the first so many shards, and writes what this group has under a new author. */
void catalogue_restart(struct state *s, uint32_t shard_count, uint32_t nonce, bool is_new);
/* Goes on as if the group had been restored just now. */
void catalogue_begin_history(struct state *s);

/* ---- object_list.c and objects.c ---- */

void object_list_add(void *list, struct str object);
void object_list_clear(struct object_list *list);
/* Adds the objects that have records, from this shard on. */
void object_list_add_all(struct object_list *list, const struct catalogue *c, uint32_t first_shard);
/* Returns true for the topics and consumer groups that each broker keeps for itself. */
bool object_is_internal(const struct state *s, struct str object);
/* Returns the object as the other tables have it. */
struct object_view object_describe(const struct state *s, struct str object);
/* Makes the catalogue say what the tables have. */
void object_publish(struct state *s, struct str object, enum assignment how);
/* Makes the tables have what the catalogue says. What a table refuses is published as this member's own value. */
void objects_install(struct state *s, const struct entry *e, const struct object_list *objects);

/* ---- joining.c ---- */

/* Records for a new group what the others agree on. */
void joining_inherit(struct catalogue *c, const struct object_list *objects);
/* A group that is not new calls this between its first merge of accounts and the installation. */
void joining_limit_accounts(struct state *s, const struct object_list *objects);

/* ---- deletion.c ---- */

/* Deletes the topic, unless it may have accepted a message after the deletion that `wanted` describes. */
void deletion_follow(struct state *s, const struct entry *e, char *name, const struct object_view *wanted);
/* Records that the members not in `answering` have been silent since `heard_index`. Returns true if all answer. */
bool deletion_note_contact(struct state *s, char *const *answering, size_t count, dl_index_t heard_index);
/* Records that this group does not have the topic. */
void deletion_publish(struct state *s, struct str object);
/* Returns the fields that a new topic takes from the other members. The caller clears the view. */
struct object_view deletion_inherited_fields(const struct state *s, struct str object);
/* table.c calls these to keep the evidence in the checkpoint. */
void deletion_save_later(struct state *s, struct topic_rec *t);
void deletion_flush(struct state *s);
void deletion_drop_topic(struct state *s, struct topic_rec *t);
int deletion_load(struct state *s, struct rd *key, struct rd *value);
uint64_t deletion_digest(const struct state *s);
void deletion_release(struct deletion_evidence *d);

/* ---- consumer_fields.c ---- */

void consumers_describe(const struct state *s, struct str topic, struct object_view *view);
void consumers_install(struct state *s, const struct entry *e, struct str topic,
                       const struct object_view *wanted);
/* If the object is a topic that this entry has created, gives it the modes and bans that it has elsewhere. */
void consumers_inherit(struct state *s, const struct entry *e, struct str object);

/* ---- setting_fields.c ---- */

/* Adds this group's retention settings to its view as a member. */
void settings_describe(const struct state *s, struct object_view *member);
/* Gives a newcomer without topics the retention settings that all other members have, unless it has set its own. */
void settings_inherit(struct state *s);

/* ---- topic_fields.c and account_fields.c ---- */

void topic_describe(const struct state *s, struct str name, struct object_view *view);
void topic_install(struct state *s, const struct entry *e, char *name, const struct object_view *wanted);
void account_describe(const struct state *s, struct str subject, struct object_view *view);
/* All at once, because users depend on roles and on each other. */
void accounts_install(struct state *s, const struct entry *e);

#endif
