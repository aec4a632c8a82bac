/*
 * membership.h - whether and how this group takes part in the catalogue.
 *
 * Only groups with the same level of access control exchange records, since an open one lets anybody change and read
 * them. Accounts travel only between groups that enforce it, encrypted with the cluster key. Loop thread.
 */
#ifndef BROKER_CLUSTER_MEMBERSHIP_H
#define BROKER_CLUSTER_MEMBERSHIP_H

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/propose.h"
#include "broker/state/catalogue/table.h"

#define FIELD_ACCESS "access" /* of CATALOGUE_EXCHANGE: the sender's membership_access */

/* Returns why this group cannot take part, or NULL. */
const char *membership_obstacle(const struct front *f);
/* Returns "none", "authentication" or "authorization". */
const char *membership_access(const struct front *f);
/* Returns how many shards this group exchanges, and their digest. */
uint32_t membership_shards(const struct front *f);
uint64_t membership_digest(const struct front *f);

/* Returns true if the group has no account, quota, topic or consumer group but those that it makes for itself. */
bool membership_is_new(const struct front *f);
/* The same of all members that it knows, but each may have its first user. */
bool membership_is_empty(const struct front *f);
bool membership_is_started(const struct front *f);
bool membership_is_joining(const struct front *f);
/* Returns true while this group joins, creates no first admin, and knows of no other group's user. A group inherits
 * only once, so it must not do so yet. */
bool membership_awaits_admin(const struct front *f);
void membership_start(const struct front *f, proposed_fn done, void *arg);
/* Returns true if the catalogue lacks this leader's zone or brokerPermission. membership_start records them. */
bool membership_is_outdated(const struct front *f);

/* The body of an exchange. The caller owns the results. */
struct buf *membership_pack(const struct front *f, const ProtobufCMessage *message);
/* Returns NULL, and says why in `err`, if the body is not such a message of this cluster. */
ProtobufCMessage *membership_unpack(const struct front *f, const ProtobufCMessageDescriptor *type,
                                    struct str body, struct err *err);

#endif
