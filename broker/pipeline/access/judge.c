/* judge.c - see judge.h. */
#include "broker/pipeline/access/judge.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/pipeline/access/decision.h"
#include "broker/state/state.h"
#include "common/auth/signature.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/diagnostics.h"
#include "common/protocol/browse.h"

struct prepared_key {
    const struct account *user;
    struct signature_key key;
    uint64_t serial;
    UT_hash_handle hh;
};

struct judge {
    struct judge_opts opts;
    struct prepared_key *keys;              /* at most one for each account */
    struct signature_key nobodys_key;       /* see authenticate */
    uint64_t table_edition, second_edition; /* of the accounts that `keys` points to */
    uint64_t edition;
    uint64_t last_serial;
};

/* What is known of a request's signature before it is judged. */
struct signing {
    bool may_be_grpc;
    uint64_t key_serial; /* It fits this key. With 0, it has not been checked. */
};
static const struct signing request_or_call = {.may_be_grpc = true};

/* ---- lists of codes ---- */

int code_list_read(const char *text, struct code_list *out, struct err *err)
{
    out->count = 0;
    for (struct str word; addresses_next_word(&text, &word);) {
        int64_t code;
        if (!str_to_i64(word, &code) || code < 0 || code > INT32_MAX)
            return err_set(err, ERR_INVALID, "\"%.*s\" is not the number of a request code", (int)word.len,
                           word.p);
        if (out->count == CODE_LIST_MAX)
            return err_set(err, ERR_INVALID, "more than %u request codes", CODE_LIST_MAX);
        out->codes[out->count++] = (int32_t)code;
    }
    return 0;
}

static bool is_listed(const struct code_list *list, int32_t code)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (list->codes[i] == code)
            return true;
    return false;
}

/* ---- accounts and their keys ---- */

static void forget_keys(struct judge *j)
{
    struct prepared_key *k, *next;
    HASH_ITER(hh, j->keys, k, next) {
        HASH_DEL(j->keys, k);
        signature_key_wipe(&k->key);
        free(k);
    }
}

uint64_t judge_edition(struct judge *j)
{
    const struct account_source *second = &j->opts.second;
    uint64_t table_edition = state_accounts_edition(j->opts.state);
    uint64_t second_edition = second->edition ? second->edition(second->arg) : 0;
    if (table_edition != j->table_edition || second_edition != j->second_edition) {
        forget_keys(j);
        j->table_edition = table_edition;
        j->second_edition = second_edition;
        j->edition++;
    }
    return j->edition;
}

const struct signature_key *judge_key_of(struct judge *j, const struct account *user, uint64_t *serial)
{
    struct prepared_key *k;
    (void)judge_edition(j); /* drops keys of secrets that may have changed */
    HASH_FIND_PTR(j->keys, &user, k);
    if (!k) {
        k = mem_new(1, sizeof *k);
        k->user = user;
        k->serial = ++j->last_serial;
        signature_key_init(&k->key, str_of(user->secret));
        HASH_ADD_PTR(j->keys, user, k);
    }
    *serial = k->serial;
    return &k->key;
}

static const struct account *vouched_for(const struct judge *j, struct str name, const union addr *peer)
{
    const struct account_source *second = &j->opts.second;
    if (!second->vouch || !peer)
        return NULL;
    return second->vouch(second->arg, state_user(j->opts.state, name) ? STR("") : name, peer);
}

static const struct account *find_user(const struct judge *j, struct str name, bool *in_table)
{
    const struct account_source *second = &j->opts.second;
    const struct account *user = state_user(j->opts.state, name);
    *in_table = user != NULL;
    return user || !second->find ? user : second->find(second->arg, name);
}

const struct account *judge_find_user(const struct judge *j, struct str name)
{
    bool in_table;
    return find_user(j, name, &in_table);
}

/* ---- verdicts ---- */

static void refuse(struct access_verdict *v, enum finding finding, const char *fmt, ...) PRINTF_LIKE(3, 4);
static void refuse(struct access_verdict *v, enum finding finding, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    vsnprintf(v->why, sizeof v->why, fmt, args);
    va_end(args);
    v->finding = finding;
    v->by_table = finding != FOUND_UNSIGNED;
}

/* Neither the text nor the time of the answer tells whether a user exists: the signature of an unknown one is checked
 * too, against a key whose verdict does not count. */
static void authenticate(struct judge *j, const struct remoting_cmd *cmd, struct str name,
                         struct signing signing, struct access_verdict *v)
{
    bool is_call = signing.may_be_grpc && remoting_has(cmd, SIGNATURE_DATE_FIELD);
    if (name.len == 0 && is_call) {
        refuse(v, FOUND_UNSIGNED, "the call is not signed: give the gRPC client its access key and secret");
        return;
    }
    if (name.len == 0) {
        refuse(v, FOUND_UNSIGNED,
               "the request is not signed: give the client its key, with accessKeyFile or "
               "LEDGERMQ_ACCESS_KEY_FILE, in Java with an AclClientRPCHook");
        return;
    }
    const struct account *user = find_user(j, name, &v->by_table);
    uint64_t serial = 0;
    const struct signature_key *key = user ? judge_key_of(j, user, &serial) : &j->nobodys_key;
    bool is_verified = user && serial == signing.key_serial;
    bool fits =
        is_call ? signature_fits_date(key, cmd) : is_verified || signature_verify(key, cmd, NULL) == 0;
    if (!account_name_ok(name)) /* not to be repeated in answers and log lines */
        name = STR("?");
    if (!user || !fits)
        refuse(v, FOUND_STRANGER, SUBJECT_USER "%.*s is unknown, or the signature does not fit its secret",
               (int)name.len, name.p);
    else if (!user->enabled)
        refuse(v, FOUND_STRANGER, "%s is disabled", user->subject);
    else
        v->user = user;
}

static void judge_broker(const struct judge *j, const struct remoting_cmd *cmd, struct access_verdict *v)
{
    struct err err;
    v->from_broker = cluster_key_check(j->opts.cluster_key, cmd, &err) == 0;
    if (!v->from_broker)
        refuse(v, FOUND_STRANGER, "%s", err.text);
    else if (needs_cluster_key(cmd->code) == CLUSTER_KEY_USELESS)
        refuse(v, FOUND_FORBIDDEN, "the cluster's key is not good for request code %d", cmd->code);
    v->by_table = false;
}

/* True: the sender is a Normal user, who may not do everything. False: the verdict is complete. */
static bool is_for_rules(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer,
                         struct signing signing, struct access_verdict *v)
{
    v->finding = FOUND_ALLOWED;
    v->user = NULL;
    v->from_broker = v->by_table = false;
    v->why[0] = '\0';
    if (is_listed(&j->opts.for_anybody, cmd->code))
        return false;
    if (cluster_key_is_claimed(j->opts.cluster_key, cmd) ||
        needs_cluster_key(cmd->code) == CLUSTER_KEY_NEEDED) {
        judge_broker(j, cmd, v);
        return false;
    }
    struct str name = signature_access_key(cmd);
    v->user = vouched_for(j, name, peer);
    if (v->user)
        strcpy(v->why, "the address is on a white list");
    else
        authenticate(j, cmd, name, signing, v);
    return v->user && !v->user->super && !is_listed(&j->opts.for_every_user, cmd->code);
}

/* One request before the rules of one user. */
struct hearing {
    struct applicant who;
    struct access_verdict *verdict;
    const struct state *state;
    struct str browsed_topic; /* It is empty for other requests. */
};

static struct applicant applicant_of(const struct judge *j, const struct account *user,
                                     const union addr *peer)
{
    return (struct applicant){user, peer, j->opts.cluster, j->opts.trace_topic};
}

/* "User:alice has no permission to Sub or Get Topic:orders" */
static void refuse_need(const struct hearing *h, const struct need *need)
{
    char actions[sizeof "Create or " * 8] = "";
    size_t len = 0;
    uint32_t left = need->actions;
    for (const char *word; (word = actions_next(&left));)
        len += (size_t)snprintf(actions + len, sizeof actions - len, "%s%s", len > 0 ? " or " : "", word);
    struct str name = need->name.len > 0 ? need->name : STR("*");
    refuse(h->verdict, FOUND_FORBIDDEN, "%s has no permission to %s %s:%.*s", h->who.user->subject, actions,
           resource_type_name(need->type), (int)name.len, name.p);
}

/* An operator who stops a group, or bans it from a topic, also ends the browsing that this group allowed. */
static bool may_read_browsed_topic(const void *hearing, struct str group)
{
    const struct hearing *h = hearing;
    const struct group *g = state_group(h->state, group);
    const struct topic *t = state_topic(h->state, h->browsed_topic);
    return (!g || g->consume_enable) && !(t && state_banned(h->state, group, t));
}

static bool is_met(void *hearing, const struct need *need)
{
    const struct hearing *h = hearing;
    struct need judged;
    if (decision_allows(&h->who, need, &judged) ||
        (h->browsed_topic.len > 0 && need->type == RESOURCE_GROUP &&
         decision_allows_other_group(&h->who, need, may_read_browsed_topic, h)))
        return true;
    refuse_need(h, &judged);
    return false;
}

static void judge(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer,
                  struct signing signing, struct access_verdict *v)
{
    if (!is_for_rules(j, cmd, peer, signing, v))
        return;
    if (diagnostics_are_asked(cmd)) {
        refuse(v, FOUND_FORBIDDEN, "%s has no permission: the log is for Super users only", v->user->subject);
        return;
    }
    if (!j->opts.authorizes) {
        if (needs_super_without_rules(cmd->code))
            refuse(v, FOUND_FORBIDDEN, "%s has no permission for request code %d: it is for Super users only",
                   v->user->subject, cmd->code);
        return;
    }
    struct hearing h = {applicant_of(j, v->user, peer), v, j->opts.state,
                        browse_is_requested(cmd) ? remoting_str(cmd, "topic") : STR("")};
    struct err err;
    int rc = needs_each(cmd, is_met, &h, &err);
    if (rc != 0 && v->finding == FOUND_ALLOWED)
        refuse(v, FOUND_FORBIDDEN, "%s has no permission for request code %d: %s", v->user->subject,
               cmd->code, err.text);
}

void judge_request(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer,
                   struct access_verdict *v)
{
    judge_verified_request(j, cmd, peer, 0, v);
}

void judge_verified_request(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer,
                            uint64_t key_serial, struct access_verdict *v)
{
    judge(j, cmd, peer, (struct signing){.key_serial = key_serial}, v);
}

void judge_request_or_call(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer,
                           struct access_verdict *v)
{
    judge(j, cmd, peer, request_or_call, v);
}

void judge_message(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer,
                   const struct message *m, struct access_verdict *v)
{
    if (!is_for_rules(j, cmd, peer, request_or_call, v) || !j->opts.authorizes)
        return;
    struct need need = needs_of_message(cmd->code, m);
    (void)is_met(&(struct hearing){.who = applicant_of(j, v->user, peer), .verdict = v}, &need);
}

bool judge_knows_caller(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer)
{
    struct str name = signature_access_key(cmd);
    struct access_verdict v;
    v.user = vouched_for(j, name, peer);
    if (!v.user)
        authenticate(j, cmd, name, request_or_call, &v);
    return v.user;
}

bool judge_allows_user(struct judge *j, struct str name, const union addr *peer, const struct need *need)
{
    bool in_table;
    const struct account *user = vouched_for(j, name, peer);
    user = user ? user : find_user(j, name, &in_table);
    if (!user || !user->enabled)
        return false;
    struct applicant who = applicant_of(j, user, peer);
    struct need judged;
    return user->super || !j->opts.authorizes || decision_allows(&who, need, &judged);
}

/* ---- life ---- */

struct judge *judge_new(const struct judge_opts *opts)
{
    struct judge *j = mem_new(1, sizeof *j);
    j->opts = *opts;
    signature_key_init(&j->nobodys_key, STR(""));
    return j;
}

void judge_free(struct judge *j)
{
    forget_keys(j);
    free(j);
}
