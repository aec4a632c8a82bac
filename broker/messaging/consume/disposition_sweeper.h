/* disposition_sweeper.h - on the leader, removes the dispositions whose messages retention has deleted. Loop thread. */
#ifndef BROKER_CONSUME_DISPOSITION_SWEEPER_H
#define BROKER_CONSUME_DISPOSITION_SWEEPER_H

#include "broker/pipeline/context/context.h"

/* Returns the module, which looks at some queues each second. */
struct disposition_sweeper *disposition_sweeper_new(const struct front *f);

extern const struct module disposition_sweeper_module;

#endif
