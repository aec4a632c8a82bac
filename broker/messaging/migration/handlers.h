/* handlers.h - the handlers of the requests that common/protocol/migration.h describes. Leader; loop thread. */
#ifndef BROKER_MIGRATION_HANDLERS_H
#define BROKER_MIGRATION_HANDLERS_H

#include "broker/pipeline/context/context.h"

void migration_handle_status(struct request *req);
void migration_handle_change(struct request *req);
void migration_handle_append(struct request *req);
void migration_handle_pending(struct request *req);
/* Answers a MIGRATION_PENDING that has light=true. */
void migration_list_light_queues(struct request *req);

#endif
