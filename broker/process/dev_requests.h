/* dev_requests.h - puts first_use.h in front of the handlers of a --dev broker. Other brokers never run it. */
#ifndef BROKER_PROCESS_DEV_REQUESTS_H
#define BROKER_PROCESS_DEV_REQUESTS_H

#include "common/rpc/dispatch.h"

/* `d` comes from intake_new_dispatch. */
void dev_requests_attach(struct dispatch *d);

#endif
