/*
 * connection.h - decides which cluster a command goes to, and with which key and TLS.
 *
 * Each of the three comes from the first of these that has it: its option, --profile, its variable, the current
 * profile. But the current profile is left out as a whole when the command goes to another cluster.
 */
#ifndef TOOLS_MQADMIN_CONNECTION_H
#define TOOLS_MQADMIN_CONNECTION_H

#include "tools/mqadmin/cli/verb.h"

/* Completes the nameservers, key file and TLS file. Call it once, after admin_read_options. It may ask servers. */
int connection_choose(struct admin *a, struct err *err) MUSTCHECK;
/* Reads those files, and gives `a` an asker. */
int connection_open(struct admin *a, struct err *err) MUSTCHECK;
/* Frees what a successful connection_open has made. */
void connection_close(struct admin *a);
/* Returns the value of the next option from *at on that is a broker's address, or NULL. Some may be names too. */
const char *connection_next_broker(const struct admin *a, uint32_t *at);
/* Checks the cluster that -c names. Without -c, it sets -c to the only cluster, and fails if there are several. */
int connection_choose_cluster(struct admin *a, struct err *err) MUSTCHECK;

#endif
