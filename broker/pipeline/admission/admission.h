/*
 * admission.h - access control at work: each request from a client's connection is judged here, before the gate and at
 * the replica to which the client is connected. docs/security/acl.md has the rules, broker/pipeline/access/judge.h the
 * verdicts.
 *
 *   allowed, by a table that was up to date within aclStaleMs ........ it goes on
 *   refused, by a table that was up to date after it came ............ code 16, which clients take as final
 *   the table may be older than that (freshness.h) ................... it waits; at last code 14, and clients try again
 *   an unknown key, before the group has its first Super user ........ the same
 *
 * While a request waits its connection is not read. So requests keep their order, and a connection has one waiting.
 * A connection without a valid signature so far is a *stranger*. It is closed after STRANGER_MS, or sooner when many of
 * its requests were refused.
 *
 * An open broker has no admission: f->admission is NULL, and all functions here take that and allow. Loop thread.
 */
#ifndef BROKER_FRONT_ADMISSION_H
#define BROKER_FRONT_ADMISSION_H

#include "broker/pipeline/access/judge.h"
#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/pending.h"
#include "common/auth/signature.h"

struct audit;
struct freshness;
struct slots;

#define STRANGER_MS 10000u

/* NULL when the settings leave the broker open. */
struct admission *admission_new(const struct front *f, struct freshness *freshness, struct audit *audit,
                                struct slots *slots, const struct account_source *more_accounts);
void admission_free(struct admission *a);

/* Judge all requests that come to this table and are not admitted yet. Every listener must report its clients' opening
 * and closing: a request without such a client is refused. An open broker only tells the audit trail of them. */
void admission_guard(const struct front *f, struct audit *audit, struct dispatch *d);
void admission_on_open(struct admission *a, struct client_handle handle, const union addr *peer);
void admission_on_close(struct admission *a, uint64_t handle_id);

/* ---- what cannot be judged when the request comes ---- */

/* The kept request names a message by position, and `m` is that message. Ask before anything is done with it, or told
 * of it. False: the request was answered, and is to be ended. */
bool admission_allows_message(struct admission *a, struct pending *p, const struct message *m);
/* The pull is about to be given messages, and its user may have lost the right while it was held. False as above. */
bool admission_allows_still(struct admission *a, struct pending *p);
/* Returns true if the user of an admitted request also meets `need`. The request is not answered. */
bool admission_allows(struct admission *a, const struct request *req, const struct need *need);
/* Returns true if this producer is connected and may get a check-back about `topic`. That holds the message, and any
 * user can join any producer group, so it must be allowed to send to the topic. */
bool admission_may_check(const struct front *f, const struct client_handle *producer, struct str topic);
/* Returns true if access control does not keep this consumer group from `topic`. If rules are enforced, the group needs
 * members here, and all must be allowed to read the topic: one whose heartbeats are refused is no member. */
bool admission_group_may_read(const struct front *f, struct str group, struct str topic);
/* Returns the user who has signed the last heartbeat on this connection, or "" if it has closed. Returns NULL if the
 * connection needs no user, because rules are not enforced or its address is trusted. */
const char *admission_user_of(const struct admission *a, uint64_t handle_id);

/* A connection on which a user has signed a request. For gRPC it is a client's session. */
struct signed_connection {
    struct client_handle handle;
    union addr peer;
    uint64_t signed_ms; /* The loop time of the user's last request. */
};
/* Begins a walk through all connections. `a` is not NULL. */
void admission_walk_connections(struct admission *a, struct walk *w);
/* Takes the next connection of that walk, which must have one. Returns true and fills `out` if it is the user's. */
bool admission_next_connection(struct walk *w, const char *user, struct signed_connection *out);

/* Returns true if the credential among the fields of `request` proves the user of a gRPC call, or if none is needed.
 * The call's requests are still judged one by one. */
bool admission_knows_caller(struct admission *a, const struct remoting_out *request, const union addr *peer);

/* The verdict on a request that has come to a nameserver, which enforces and records it. `a` is not NULL. False: the
 * table may be too old for this verdict. */
bool admission_verdict(struct admission *a, const struct remoting_cmd *cmd, const union addr *peer,
                       struct access_verdict *v);
/* Signs `out`, which another group must serve for the admitted request `p`, with the secret of that request's user. */
void admission_sign_again(const struct admission *a, const struct pending *p, struct remoting_out *out,
                          struct str body, char signature[SIGNATURE_CHARS + 1]);
/* Authorizes `req`, which stands for a gRPC call that another group must serve, and signs `out` for that group with
 * the user's secret. `out` is the same request without a credential. Returns false if `req` was refused. */
bool admission_sign_for(struct admission *a, struct request *req, struct remoting_out *out,
                        char signature[SIGNATURE_CHARS + 1]);

extern const struct module admission_module;

#endif
