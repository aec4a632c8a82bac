/* puller.h - what a consumer uses of the puller. */
#ifndef CLIENT_CONSUMER_PULLER_H
#define CLIENT_CONSUMER_PULLER_H

#include "client/ledgermq.h"

/* Have a broker of the topic compile an SQL condition (46), and wait. LMQ_REFUSED; LMQ_OK also when none answers. */
lmq_status client_check_sql(struct lmq_client *c, const char *group, const char *topic, const char *condition,
                            lmq_error *error);

#endif
