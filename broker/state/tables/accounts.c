/*
 * accounts.c - users, roles and their rules (USER_PUT, USER_DELETE, RULES_PUT, RULES_DELETE). See accounts.h.
 *
 * A command changes a copy of the account, and the copy takes its place when all is checked. As in RocketMQ, a wrong
 * command is refused with "no permission". No refusal names a secret.
 */
#include "broker/state/tables/accounts.h"

#include <stdatomic.h>
#include <stdio.h>

#include "broker/state/internal.h"
#include "common/text/secret.h"

#define RECORD_BYTES_MAX (4096u + ACCOUNT_RULES_MAX * RULE_BYTES_MAX)
#define NAME_RULE        "1 to 128 ASCII characters, without blanks and commas"
_Static_assert(ACCOUNT_NAME_MAX == 128 && sizeof SUBJECT_USER == sizeof SUBJECT_ROLE,
               "as texts and code say");

enum { FLAG_SUPER = 1, FLAG_ENABLED = 2, FLAG_GENERATED = 4, FLAGS_ALL = 7 }; /* on disk */

struct account_rec {
    struct account a; /* first, and its subject first in it: see sorted.h */
    uint64_t digest;
};

/* Of the whole process, so that a state from a snapshot does not repeat a number of the state before it. */
static _Atomic uint64_t editions;

/* ---- names ---- */

/* `kind` is SUBJECT_USER or SUBJECT_ROLE. */
static bool subject_is(struct str subject, const char *kind)
{
    size_t skip = strlen(kind);
    return str_starts(subject, kind) && account_name_ok((struct str){subject.p + skip, subject.len - skip});
}

static struct account_rec *find(const struct state *s, struct str subject)
{
    return (struct account_rec *)(void *)sorted_find(&s->accounts.subjects, subject);
}

static struct account_rec *find_named(const struct state *s, const char *kind, struct str name)
{
    if (name.len == 0 || name.len > ACCOUNT_NAME_MAX)
        return NULL;
    char subject[SUBJECT_SIZE];
    size_t skip = sizeof SUBJECT_USER - 1;
    memcpy(subject, kind, skip);
    memcpy(subject + skip, name.p, name.len);
    return find(s, (struct str){subject, skip + name.len});
}

static struct account_rec *rec_at(const struct state *s, uint32_t place)
{
    return (struct account_rec *)(void *)s->accounts.subjects.names[place];
}

static bool is_active_super(const struct account *a)
{
    return a->super && a->enabled;
}

/* ---- the table and its records ---- */

/* The fields of the record, the secret last. The caller owns them. */
static struct buf *encode(const struct account *a)
{
    struct bld b = bld_of(RECORD_BYTES_MAX);
    struct wr w = wr_of(bld_room(&b, 10), 10);
    wr_u8(&w, (uint8_t)(a->super * FLAG_SUPER | a->enabled * FLAG_ENABLED | a->generated * FLAG_GENERATED));
    wr_le64(&w, a->secret_entry);
    wr_u8(&w, (uint8_t)a->role_count);
    for (uint32_t i = 0; i < a->role_count; i++) {
        struct str name = str_of(account_name(a->roles[i]));
        *bld_room(&b, 1) = (uint8_t)name.len;
        bld_str(&b, name);
    }
    w = wr_of(bld_room(&b, 2), 2);
    wr_le16(&w, (uint16_t)a->rule_count);
    for (uint32_t i = 0; i < a->rule_count; i++)
        rule_write(&b, &a->rules[i]);
    bld_str(&b, str_of(a->secret));
    return bld_take(&b);
}

/* Puts the account into memory, in the place of the one with its subject, and takes over its rules. */
static void remember(struct state *s, const struct account *a, struct str fields)
{
    struct account_rec *rec = find(s, str_of(a->subject));
    if (!rec) {
        secret_held();
        rec = mem_new(1, sizeof *rec);
        memcpy(rec->a.subject, a->subject, sizeof a->subject);
        sorted_add(&s->accounts.subjects, rec->a.subject);
    }
    s->accounts.rule_count += a->rule_count - rec->a.rule_count;
    s->accounts.super_count += (uint32_t)is_active_super(a) - (uint32_t)is_active_super(&rec->a);
    s->accounts.edition = ++editions;
    if (rec->a.rules != a->rules)
        free(rec->a.rules);
    rec->a = *a;
    /* Without the secret: clients can read the state's digest, and could test guesses against it. */
    rec->digest = digest_bytes(digest_bytes(DIGEST_SEED, a->subject, strlen(a->subject)), fields.p,
                               fields.len - strlen(a->secret));
}

void accounts_put(struct state *s, const struct account *a)
{
    catalogue_note(s, "", str_of(a->subject));
    struct key key = key_named(accounts_table.letter, str_of(a->subject));
    struct buf *fields = encode(a);
    delta_put(&s->delta, &key, fields->data, fields->len);
    remember(s, a, (struct str){(const char *)fields->data, fields->len});
    buf_unref(fields);
}

static void drop(struct state *s, struct account_rec *rec)
{
    catalogue_note(s, "", str_of(rec->a.subject));
    struct key key = key_named(accounts_table.letter, str_of(rec->a.subject));
    delta_delete(&s->delta, &key);
    s->accounts.rule_count -= rec->a.rule_count;
    s->accounts.super_count -= is_active_super(&rec->a);
    s->accounts.edition = ++editions;
    sorted_remove(&s->accounts.subjects, rec->a.subject);
    free(rec->a.rules);
    free(rec);
}

void accounts_drop(struct state *s, struct str subject)
{
    struct account_rec *rec = find(s, subject);
    if (rec)
        drop(s, rec);
}

/* For one more account. False: refused. */
static bool has_room(struct state *s)
{
    if (s->accounts.subjects.count < ACCOUNTS_MAX)
        return true;
    refuse(s, RC_SYSTEM_ERROR, "there are %u users and roles, no more fit", ACCOUNTS_MAX);
    return false;
}

/* ---- users ---- */

/* May this user stop being an enabled Super user? False: refused. */
static bool is_dispensable(struct state *s, const struct account *a)
{
    if (!is_active_super(a) || s->accounts.super_count > 1)
        return true;
    refuse(s, RC_NO_PERMISSION, "%s is the last enabled Super user: make another one first", account_name(a));
    return false;
}

static bool has_role(const struct account *user, const struct account *role)
{
    for (uint32_t i = 0; i < user->role_count; i++)
        if (user->roles[i] == role)
            return true;
    return false;
}

/* False: refused. */
static bool set_roles(struct state *s, struct account *user, char *const *names, size_t count)
{
    if (count > ACCOUNT_ROLES_MAX) {
        refuse(s, RC_NO_PERMISSION, "a user has at most %u roles", ACCOUNT_ROLES_MAX);
        return false;
    }
    user->role_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct account_rec *role = find_named(s, SUBJECT_ROLE, str_of(names[i]));
        if (!role) {
            refuse(s, RC_NO_PERMISSION, "role %.128s does not exist: mqadmin role allow makes one", names[i]);
            return false;
        }
        if (!has_role(user, &role->a))
            user->roles[user->role_count++] = &role->a;
    }
    return true;
}

/* Takes as long whichever byte differs. The bytes behind a secret are 0. */
static bool same_secret(const struct account *a, const struct account *b)
{
    volatile uint8_t difference = 0;
    for (size_t i = 0; i < sizeof a->secret; i++)
        difference |= (uint8_t)(a->secret[i] ^ b->secret[i]);
    return difference == 0;
}

static bool same_user(const struct account *a, const struct account *b)
{
    return same_secret(a, b) && a->super == b->super && a->enabled == b->enabled &&
           a->role_count == b->role_count &&
           memcmp(a->roles, b->roles, a->role_count * sizeof a->roles[0]) == 0;
}

/* False: refused. */
static bool user_put_is_sound(struct state *s, const Ledgermq__Command__UserPut *cmd, bool exists)
{
    struct str secret = {(const char *)cmd->secret.data, cmd->secret.len};
    if (cmd->mode > USER_FIRST || cmd->super > SWITCH_OFF || cmd->enabled > SWITCH_OFF)
        refuse(s, RC_SYSTEM_ERROR, "a UserPut with an unknown mode or switch");
    else if (!account_name_ok(str_of(cmd->name)))
        refuse(s, RC_NO_PERMISSION, "a user's name has " NAME_RULE);
    else if (cmd->mode == USER_UPDATE && !exists)
        refuse(s, RC_NO_PERMISSION, "user %s does not exist", cmd->name);
    else if (cmd->mode != USER_UPDATE && secret.len == 0)
        refuse(s, RC_NO_PERMISSION,
               "user %s needs a password (Java's copyUser gets one only with -u and a Super user's key)",
               cmd->name);
    else if (secret.len > 0 && !account_secret_ok(secret))
        refuse(s, RC_NO_PERMISSION,
               "a password has up to %u bytes, no control character, and no blank at its ends",
               ACCOUNT_SECRET_MAX);
    else
        return exists || has_room(s);
    return false;
}

static void apply_user_put(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__UserPut *cmd = (const Ledgermq__Command__UserPut *)msg;
    const struct account *old = state_user(s, str_of(cmd->name));
    if ((cmd->mode == USER_FIRST && s->accounts.super_count > 0) || !user_put_is_sound(s, cmd, old))
        return;
    struct account user = old ? *old : (struct account){.enabled = true};
    snprintf(user.subject, sizeof user.subject, SUBJECT_USER "%s", cmd->name);
    if (cmd->mode == USER_CREATE) /* a repetition must ask for the same, also where it says nothing */
        user.super = false, user.enabled = true;
    if (cmd->super != SWITCH_KEEP)
        user.super = cmd->super == SWITCH_ON;
    if (cmd->enabled != SWITCH_KEEP)
        user.enabled = cmd->enabled == SWITCH_ON;
    if (cmd->secret.len > 0) {
        memset(user.secret, 0, sizeof user.secret);
        memcpy(user.secret, cmd->secret.data, cmd->secret.len);
        user.secret_entry = e->index;
        user.generated = cmd->generated;
    }
    if (cmd->sets_roles && !set_roles(s, &user, cmd->roles, cmd->n_roles))
        return;
    if (old && cmd->mode == USER_CREATE) {
        if (!same_user(old, &user))
            refuse(s, RC_NO_PERMISSION, "user %s exists already, and differs: see mqadmin user alter",
                   cmd->name);
    } else if (!old || is_active_super(&user) || is_dispensable(s, old)) {
        accounts_put(s, &user);
    }
}

static void apply_user_delete(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__UserDelete *cmd = (const Ledgermq__Command__UserDelete *)msg;
    struct account_rec *rec = find_named(s, SUBJECT_USER, str_of(cmd->name));
    if (!rec)
        s->result.remark = "there was no such user";
    else if (is_dispensable(s, &rec->a))
        drop(s, rec);
}

/* ---- rules ---- */

/* A copy of the subject's account with its own copy of the rules; a role need not exist yet. False: refused. */
static bool copy_subject(struct state *s, const char *subject, struct account *copy)
{
    const struct account *old = state_account(s, str_of(subject));
    if (!old && !subject_is(str_of(subject), SUBJECT_ROLE)) {
        if (subject_is(str_of(subject), SUBJECT_USER))
            refuse(s, RC_NO_PERMISSION, "%s does not exist: see mqadmin user create", subject);
        else
            refuse(s, RC_NO_PERMISSION, "a subject is User:NAME or Role:NAME, and a name has " NAME_RULE);
        return false;
    }
    *copy = old ? *old : (struct account){0};
    snprintf(copy->subject, sizeof copy->subject, "%s", subject);
    copy->rules = mem_copy(copy->rules, copy->rule_count * sizeof *copy->rules);
    return true;
}

/* a->rule_count: it has no such rule. */
static uint32_t rule_place(const struct account *a, enum policy_type policy, const struct resource *resource)
{
    uint32_t i = 0;
    while (i < a->rule_count &&
           (a->rules[i].policy != policy || !resource_same(&a->rules[i].resource, resource)))
        i++;
    return i;
}

/* False: refused. */
static bool merge_rules(struct state *s, struct account *a, struct rd rules)
{
    uint32_t others = s->accounts.rule_count - a->rule_count, cap = a->rule_count, taken = 0;
    do {
        struct rule rule;
        if (++taken > ACCOUNT_RULES_MAX || !rule_read(&rules, &rule)) {
            refuse(s, RC_NO_PERMISSION, "a request brings 1 to %u well-formed rules", ACCOUNT_RULES_MAX);
            return false;
        }
        uint32_t place = rule_place(a, rule.policy, &rule.resource);
        if (place == a->rule_count) {
            if (a->rule_count == ACCOUNT_RULES_MAX || others + a->rule_count >= RULES_MAX) {
                refuse(s, RC_SYSTEM_ERROR, "no more rules fit: %s may have %u, and all subjects together %u",
                       a->subject, ACCOUNT_RULES_MAX, RULES_MAX);
                return false;
            }
            a->rules = mem_grow(a->rules, a->rule_count++, &cap, sizeof *a->rules);
        }
        a->rules[place] = rule;
    } while (rd_left(&rules) > 0);
    a->rules = mem_resize(a->rules, a->rule_count, sizeof *a->rules);
    return true;
}

static void apply_rules_put(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__RulesPut *cmd = (const Ledgermq__Command__RulesPut *)msg;
    struct account a;
    if (!copy_subject(s, cmd->subject, &a))
        return;
    if ((find(s, str_of(a.subject)) || has_room(s)) &&
        merge_rules(s, &a, rd_of(cmd->rules.data, cmd->rules.len)))
        accounts_put(s, &a);
    else
        free(a.rules);
}

/* Users must give a role up first. If it just vanished, its Deny rules would stop holding for them unnoticed. */
static void drop_role(struct state *s, struct account_rec *role)
{
    for (uint32_t i = 0; i < s->accounts.subjects.count; i++) {
        const struct account *user = &rec_at(s, i)->a;
        if (has_role(user, &role->a)) {
            refuse(s, RC_NO_PERMISSION,
                   "%s would go with its last rule, but user %s has it: see mqadmin user alter --roles",
                   role->a.subject, account_name(user));
            return;
        }
    }
    drop(s, role);
}

static void apply_rules_delete(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__RulesDelete *cmd = (const Ledgermq__Command__RulesDelete *)msg;
    struct resource resource;
    struct account a;
    bool all = !cmd->resource[0];
    if (cmd->policy > POLICY_DEFAULT ||
        (!all && resource_parse(str_of(cmd->resource), &resource, NULL) != 0)) {
        refuse(s, RC_NO_PERMISSION, "a RulesDelete with a wrong policy type or resource");
        return;
    }
    if (!copy_subject(s, cmd->subject, &a))
        return;
    uint32_t place = all ? 0 : rule_place(&a, (enum policy_type)cmd->policy, &resource);
    bool has_it = place < a.rule_count;
    if (has_it) {
        a.rule_count = all ? 0 : a.rule_count - 1;
        memmove(a.rules + place, a.rules + place + 1, (a.rule_count - place) * sizeof *a.rules);
    }
    if (has_it && (a.rule_count > 0 || !account_is_role(&a))) {
        a.rules = mem_resize(a.rules, a.rule_count, sizeof *a.rules);
        accounts_put(s, &a);
        return;
    }
    if (has_it)
        drop_role(s, find(s, str_of(a.subject)));
    else
        s->result.remark = "there was no such rule";
    free(a.rules);
}

/* ---- the row ---- */

/* Roles are there before their users are read, because "Role:" comes before "User:". */
static bool decode(const struct state *s, struct rd *value, struct account *a)
{
    uint8_t flags = rd_u8(value);
    a->super = flags & FLAG_SUPER;
    a->enabled = flags & FLAG_ENABLED;
    a->generated = flags & FLAG_GENERATED;
    a->secret_entry = rd_le64(value);
    a->role_count = rd_u8(value);
    if (flags > FLAGS_ALL || a->role_count > ACCOUNT_ROLES_MAX)
        return false;
    for (uint32_t i = 0; i < a->role_count; i++) {
        const struct account_rec *role = find_named(s, SUBJECT_ROLE, rd_str(value, rd_u8(value)));
        if (!role)
            return false;
        a->roles[i] = &role->a;
    }
    a->rule_count = rd_le16(value);
    if (a->rule_count > ACCOUNT_RULES_MAX)
        return false;
    a->rules = mem_new(a->rule_count, sizeof *a->rules);
    for (uint32_t i = 0; i < a->rule_count; i++)
        if (!rule_read(value, &a->rules[i]))
            return false;
    struct str secret = rd_str(value, rd_left(value));
    if (account_is_role(a))
        return !value->bad && flags == 0 && a->role_count == 0 && secret.len == 0;
    return account_secret_ok(secret) && str_copy(secret, a->secret, sizeof a->secret);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct str subject = rd_str(key, rd_left(key)), fields = {(const char *)value->p, rd_left(value)};
    struct account a = {0};
    if (!(subject_is(subject, SUBJECT_USER) || subject_is(subject, SUBJECT_ROLE)) ||
        !str_copy(subject, a.subject, sizeof a.subject) || !decode(s, value, &a)) {
        free(a.rules);
        return ERR_DAMAGED;
    }
    remember(s, &a, fields);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t h = DIGEST_SEED;
    for (uint32_t i = 0; i < s->accounts.subjects.count; i++)
        h = digest_u64(h, rec_at(s, i)->digest);
    return h;
}

static void release(struct state *s)
{
    for (uint32_t i = 0; i < s->accounts.subjects.count; i++) {
        free(rec_at(s, i)->a.rules);
        free(rec_at(s, i));
    }
    sorted_release(&s->accounts.subjects);
}

const struct table accounts_table = {
    .letter = 'u',
    .name = "users and roles",
    .commands = {{CMD_USER_PUT, LEVEL_ACCESS, COMMAND(user_put), false, apply_user_put},
                 {CMD_USER_DELETE, LEVEL_ACCESS, COMMAND(user_delete), false, apply_user_delete},
                 {CMD_RULES_PUT, LEVEL_ACCESS, COMMAND(rules_put), false, apply_rules_put},
                 {CMD_RULES_DELETE, LEVEL_ACCESS, COMMAND(rules_delete), false, apply_rules_delete}},
    .load = load,
    .digest = digest,
    .release = release,
};

/* ---- reading ---- */

const struct account *state_user(const struct state *s, struct str name)
{
    return (const struct account *)find_named(s, SUBJECT_USER, name);
}

const struct account *state_account(const struct state *s, struct str subject)
{
    return (const struct account *)find(s, subject);
}

const struct account *state_account_after(const struct state *s, struct str subject)
{
    uint32_t place = sorted_behind(&s->accounts.subjects, subject);
    return place < s->accounts.subjects.count ? &rec_at(s, place)->a : NULL;
}

uint32_t state_supers(const struct state *s)
{
    return s->accounts.super_count;
}

uint64_t state_accounts_edition(const struct state *s)
{
    return s->accounts.edition + 1;
}
