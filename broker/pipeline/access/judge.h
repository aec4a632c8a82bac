/*
 * judge.h - the verdict on one request: who has signed it, and whether that user's rules meet all its needs.
 *
 * The judge goes by the accounts as they are now. Whether they are recent enough is for its caller to say
 * (broker/pipeline/admission/admission.h). It keeps each user's prepared key, so judging a send or a pull allocates
 * nothing. Loop thread.
 */
#ifndef BROKER_ACCESS_JUDGE_H
#define BROKER_ACCESS_JUDGE_H

#include "broker/pipeline/access/needs.h"
#include "broker/state/tables/accounts.h"
#include "common/auth/cluster_key.h"

#define CODE_LIST_MAX 64u

struct code_list {
    uint32_t count;
    int32_t codes[CODE_LIST_MAX];
};
/* From "105,106"; NULL is the empty list. ERR_INVALID names the word that is wrong. */
int code_list_read(const char *text, struct code_list *out, struct err *err) MUSTCHECK;

/* Accounts from somewhere else than the replicated table. They are lent for as long as `edition` stays the same. */
struct account_source {
    /* Asked for names that the table does not have. NULL: there is none. */
    const struct account *(*find)(void *arg, struct str name);
    /* Asked first: the account as which this address may act without a signature (a white list), or NULL. `name` is
     * the request's AccessKey; empty if it has none, or if the replicated table has a user of that name. */
    const struct account *(*vouch)(void *arg, struct str name, const union addr *peer);
    uint64_t (*edition)(void *arg);
    void *arg;
};

struct judge_opts {
    const struct state *state;
    const struct cluster_key *cluster_key; /* lent for the judge's life; may be NULL */
    bool authorizes;                       /* false: no rule is looked at; see needs_super_without_rules */
    struct str cluster, trace_topic;       /* lent for the judge's life */
    struct code_list for_anybody;          /* authenticationWhitelist */
    struct code_list for_every_user;       /* authorizationWhitelist */
    struct account_source second;          /* all NULL: there is none */
};

enum finding {
    FOUND_ALLOWED,
    FOUND_UNSIGNED,  /* it names no user */
    FOUND_STRANGER,  /* the user is unknown or disabled, or the signature does not fit */
    FOUND_FORBIDDEN, /* the user is who it says, and may not do this */
    FINDINGS
};

struct access_verdict {
    enum finding finding;
    const struct account *user; /* who has proved to be the sender, or NULL; lent as accounts are */
    bool from_broker;           /* it was sent with the cluster's key, which is no user's */
    bool by_table;              /* a newer replicated table might find otherwise */
    char why[ERR_TEXT_MAX];     /* for the sender; "" when it is allowed, unless by a white list */
};

struct judge *judge_new(const struct judge_opts *opts);
void judge_free(struct judge *j);

/* `peer` is the client's address, or NULL when it is not known (decision.h). */
void judge_request(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer,
                   struct access_verdict *v);
/* The same, but the signature is known to fit the key with this serial number (thread_key.h), unless that is 0. */
void judge_verified_request(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer,
                            uint64_t key_serial, struct access_verdict *v);
/* Like judge_request, but the request may stand for a gRPC call, which signs only a date. Never use this for a
 * request as it arrives on a remoting port. */
void judge_request_or_call(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer,
                           struct access_verdict *v);
/* The same for an admitted request that names a message by position, when that message has been read. */
void judge_message(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer,
                   const struct message *m, struct access_verdict *v);
/* Returns true if the credential of a gRPC call in `cmd`, or its address, proves a user. No rules are looked at. */
bool judge_knows_caller(struct judge *j, const struct remoting_cmd *cmd, const union addr *peer);
/* For a client that has proved before that it is the user `name`. */
bool judge_allows_user(struct judge *j, struct str name, const union addr *peer, const struct need *need);
/* Returns the account of this name, lent, or NULL. */
const struct account *judge_find_user(const struct judge *j, struct str name);
/* Returns the key of a user, lent as accounts are, and its serial number, which no other key ever gets. */
const struct signature_key *judge_key_of(struct judge *j, const struct account *user, uint64_t *serial);
/* Another number after each change of any account. */
uint64_t judge_edition(struct judge *j);

#endif
