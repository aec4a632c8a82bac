/*
 * plain_acl.h - the accounts and white lists of RocketMQ's ACL 1.0, from texts like plain_acl.yml.
 * docs/security/acl.md has the format; the meaning is that of PlainPermissionManager in RocketMQ 4.9.8.
 *
 * Permissions become rules of a `struct account`, so the judge treats these users like those of the table:
 *
 *   defaultTopicPerm: SUB          Allow Sub and Get on Topic:*
 *   topicPerms: [orders=PUB]       Allow Pub on Topic:orders, and Deny Sub and Get there
 *   admin: true                    Super. With topicPerms or groupPerms it is bound by its permissions as in RocketMQ,
 *                                  and gets rules that allow all other actions
 *
 * No I/O. One thread builds it; afterwards it is only read.
 */
#ifndef BROKER_ACCESS_PLAIN_ACL_H
#define BROKER_ACCESS_PLAIN_ACL_H

#include "broker/state/tables/accounts.h"

#define PLAIN_NAMES_MAX 1000u /* in topicPerms, and in groupPerms, of one account */

struct plain_acl *plain_acl_new(void);
void plain_acl_free(struct plain_acl *acl); /* NULL is allowed */

/* Adds what one file says. Of two accounts with one name the first holds. Logs warnings about what is dangerous or has
 * no effect. ERR_NOT_FOUND: the text is empty, or has only comments. After any other error `acl` is incomplete and
 * must not be used; `err` names file and line, and quotes nothing. */
int plain_acl_add(struct plain_acl *acl, const char *file_name, struct str text, struct err *err) MUSTCHECK;

/* Accounts are lent until plain_acl_free. NULL: there is none. */
const struct account *plain_acl_find(const struct plain_acl *acl, struct str name);
/* A Super user, if the address is on the global white list or on that of the account `name`; else NULL. */
const struct account *plain_acl_vouch(const struct plain_acl *acl, struct str name, const union addr *peer);
uint32_t plain_acl_count(const struct plain_acl *acl); /* of accounts */

#endif
