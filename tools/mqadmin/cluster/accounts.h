/*
 * accounts.h - what the verbs for users (users.c), for rules (acl.c) and for copying both (accounts_copy.c) share.
 *
 * Each broker group has a table of its own, so -c goes to all of them. Every change can be repeated, for example after
 * a group was down. The requests are in docs/internals/formats/accounts.md.
 */
#ifndef TOOLS_MQADMIN_ACCOUNTS_H
#define TOOLS_MQADMIN_ACCOUNTS_H

#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/cli/planning.h"

#define ACCOUNTS_CHANGES (VERB_CHANGES | VERB_OF_CLUSTER | VERB_SHARES_ACCOUNTS)
#define ACCOUNTS_READS   (VERB_READS | VERB_OF_CLUSTER)

/* As request_with, but an empty value is left out. */
struct remoting_out accounts_request(int32_t code, const char *key, struct str value);
/* json_free(*doc), also after an error. It is NULL when the answer has no body, which means "there is none". */
int accounts_load(struct admin *a, const struct route_broker *b, struct remoting_out *q,
                  struct json_doc **doc, struct err *err) MUSTCHECK;
/* The same for a user. It is an error that there is none, or that a password that is wanted does not come. */
int accounts_load_user(struct admin *a, const struct route_broker *b, struct str name, bool with_password,
                       struct json_doc **doc, struct err *err) MUSTCHECK;
/* Runs and releases a change of users or rules. Without a `report`, its lines have the brokers' remarks. */
int accounts_run(struct admin *a, struct planning *change, struct err *err) MUSTCHECK;

/* ERR_INVALID when the option is given, but as an empty list. An unset variable in a script must not widen a rule to
 * all addresses, or delete all rules. */
int accounts_refuse_empty(const struct admin *a, char letter, struct err *err) MUSTCHECK;
/* A member for the value of an option that is a list with commas; nothing for NULL. */
void accounts_put_list_option(struct jw *w, const char *key, const char *list);

/* People see "a,b"; JSON has the list. */
void accounts_report_list(struct admin *a, const struct json *list, const char *if_empty);
void accounts_report_broker(struct admin *a, const struct route_broker *b);

#endif
