/* users.h - what the `user` subcommands share with createUser and its kin. The user is the option -u. */
#ifndef TOOLS_MQADMIN_USERS_H
#define TOOLS_MQADMIN_USERS_H

#include "tools/mqadmin/cli/verb.h"

#define PASSWORD_OPTIONS                                                                                \
    {'p', "password", OPT_SECRET, "its SecretKey; others can see it in the process list for a moment"}, \
        {'f', "passwordFile", OPT_VALUE,                                                                \
         "take the password from this key file; -: from a line of standard input"},                     \
        {'g', "generate", OPT_FLAG,                                                                     \
         "make up a password and print it; with -f write it to that new key file instead"}
#define ROLES_OPTION \
    {'r', "roles", OPT_VALUE | LIST_COMMAS, "all roles that it has, with commas between; \"\": none"}

/* Creates the user with those options and the type -t. */
int create_user(struct admin *a, struct err *err) MUSTCHECK;
/* Changes what those options, the type -t and the status -s name. */
int update_user(struct admin *a, struct err *err) MUSTCHECK;
/* Deletes the user, and succeeds also if there is none. */
int delete_user(struct admin *a, struct err *err) MUSTCHECK;
/* Reports the user, or without -u all users, as the table `key` (report.h). */
int users_report(struct admin *a, const char *key, struct err *err) MUSTCHECK;

#endif
