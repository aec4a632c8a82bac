/*
 * names.h - how the catalogue names its objects and their fields, and in which shard an object lies.
 *
 * An object's name begins with its kind, as in "Topic:orders". A field that has its default value is not set.
 * Pure; any thread.
 */
#ifndef BROKER_STATE_CATALOGUE_NAMES_H
#define BROKER_STATE_CATALOGUE_NAMES_H

#include "common/auth/rules.h"
#include "common/protocol/catalogue.h"

#define CATALOGUE_SHARDS 1024u
#define MEMBER_SHARD     0u
#define ACCOUNT_SHARD    960u /* This shard and the later ones hold the users and roles. */

#define OBJECT_NAME_SIZE (sizeof OBJECT_MEMBER + 255)
#define RULE_FIELD_SIZE  (sizeof FIELD_RULE + sizeof "Default:" + RESOURCE_TEXT_SIZE)

enum object_kind { KIND_MEMBER, KIND_TOPIC, KIND_GROUP, KIND_QUOTA, KIND_ROLE, KIND_USER, KIND_UNKNOWN };

enum object_kind object_kind_of(struct str object);
/* Returns the name without its kind. */
struct str object_name(struct str object);
/* Writes the object's whole name to `text`, and returns it. It is empty if the name is too long. */
struct str object_of(enum object_kind kind, struct str name, char text[OBJECT_NAME_SIZE]);
bool object_is_account(struct str object);
bool object_is_valid(struct str object);
uint32_t object_shard(struct str object);

/* A member keeps only this field of a topic that it has deleted while others have attributes or modes for it.
 * On a member, the field says that an operator has removed it from the cluster. */
#define FIELD_REMOVED "removed"

bool member_name_ok(struct str name);
/* Returns true for a topic's field that holds a consumer group's request mode or ban. */
bool field_is_of_consumer(struct str field);
/* Writes the name of the field that holds this rule to `text`, and returns it. */
struct str rule_field(const struct rule *rule, char text[RULE_FIELD_SIZE]);
/* Returns false if the table of accounts could not hold this value. The other tables check their own. */
bool value_is_valid(struct str object, struct str field, struct str value);
/* Orders names by their bytes. */
int name_compare(struct str a, struct str b);

#endif
