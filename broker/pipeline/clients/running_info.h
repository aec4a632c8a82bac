/* running_info.h - the status of a consumer that cannot be asked for it, in the form of request 307. Loop thread. */
#ifndef BROKER_CLIENTS_RUNNING_INFO_H
#define BROKER_CLIENTS_RUNNING_INFO_H

#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/context/context.h"
#include "common/json/json.h"

/* Writes the ConsumerRunningInfo of a gRPC member of the group. It holds no queues, because it pops. */
void running_info_write(struct jw *w, const struct front *f, const struct client_group *group,
                        const struct client *member);

#endif
