/*
 * accounts.h - the replicated table of access control: users and roles, each with its rules (docs/security/acl.md).
 *
 * A user's name is the AccessKey of its requests, and its secret signs them. A role is a named list of rules that
 * several users share. Requests name both as *subjects*: "User:alice", "Role:billing".
 *
 * Once the table has an enabled Super user it always has one: apply refuses to delete, disable or demote the last.
 * A role comes with its first rule and goes with its last, which cannot be deleted while a user has the role.
 * Each command can be repeated without an error, because Java's mqadmin sends it to every replica. Loop thread.
 */
#ifndef BROKER_STATE_ACCOUNTS_H
#define BROKER_STATE_ACCOUNTS_H

#include "common/auth/rules.h"

#define ACCOUNTS_MAX 10000u /* users and roles together */
#define RULES_MAX    50000u /* of all of them, 840 bytes each */

#define SUBJECT_USER "User:"
#define SUBJECT_ROLE "Role:"
#define SUBJECT_SIZE (sizeof SUBJECT_USER + ACCOUNT_NAME_MAX)

/* Fields of UserPut (proto/command.proto); on disk. */
enum user_put_mode {
    USER_CREATE, /* refused when there is a user of this name that differs */
    USER_UPDATE, /* refused when there is none */
    USER_FIRST,  /* creates or replaces; does nothing when there is an enabled Super user */
};
enum user_switch { SWITCH_KEEP, SWITCH_ON, SWITCH_OFF };

struct state;

/* A user or a role. A role has a subject and rules only. */
struct account {
    char subject[SUBJECT_SIZE];
    char secret[ACCOUNT_SECRET_MAX + 1]; /* a user's is never empty */
    bool super;                          /* may do everything, whatever the rules say */
    bool enabled;
    bool generated;        /* a broker has chosen the secret, and nobody has changed it since */
    uint64_t secret_entry; /* index of the entry that set the secret */
    uint32_t role_count, rule_count;
    const struct account *roles[ACCOUNT_ROLES_MAX];
    struct rule *rules; /* oldest first; no two have the same policy type and resource */
};

static inline const char *account_name(const struct account *a)
{
    return a->subject + sizeof SUBJECT_USER - 1;
}

static inline bool account_is_role(const struct account *a)
{
    return a->subject[0] == SUBJECT_ROLE[0];
}

/* Accounts are lent: they stay as they are for as long as state_accounts_edition does. */

/* By AccessKey, which may be any bytes. NULL: there is none. At most 14 comparisons of names. */
const struct account *state_user(const struct state *s, struct str name);
/* By "User:name" or "Role:name". NULL: there is none. */
const struct account *state_account(const struct state *s, struct str subject);
/* The next one behind this subject, which need not exist; "" gives the first. Roles come before users, both by name.
 * NULL: no more. */
const struct account *state_account_after(const struct state *s, struct str subject);
/* How many enabled Super users there are. */
uint32_t state_supers(const struct state *s);
/* Another number after each change of the table, also when a snapshot brings it. Never 0. It differs between
 * replicas. */
uint64_t state_accounts_edition(const struct state *s);

#endif
