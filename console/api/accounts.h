/* accounts.h - /accounts: the users and rules of the brokers, without passwords. */
#ifndef CONSOLE_API_ACCOUNTS_H
#define CONSOLE_API_ACCOUNTS_H

#include "console/http/request.h"

request_step accounts_list_users, accounts_list_rules; /* They follow fanout_prepare, on a worker. */

struct plan;
/* Refuses a plan for the user with whose key the console signs, since that could lock it out. It reads the key file. */
int accounts_protect_own(const struct settings *settings, const struct plan *plan, struct err *err) MUSTCHECK;
/* Asks every replica for one user's connections, on a worker. */
request_step accounts_list_connections;

#endif
