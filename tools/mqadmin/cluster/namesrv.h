/* namesrv.h - the order of the queues of the order topic -t, "broker-a:8;broker-b:8", which nameservers keep. */
#ifndef TOOLS_MQADMIN_NAMESRV_H
#define TOOLS_MQADMIN_NAMESRV_H

#include "tools/mqadmin/cli/verb.h"

/* free(*out). ERR_NOT_FOUND: it has none. */
int namesrv_get_order(struct admin *a, char **out, struct err *err) MUSTCHECK;
int namesrv_put_order(struct admin *a, struct str order, struct err *err) MUSTCHECK;

#endif
