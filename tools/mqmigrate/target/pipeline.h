/* pipeline.h - the part of pipeline.c that only target.c needs. */
#ifndef MQMIGRATE_TARGET_PIPELINE_H
#define MQMIGRATE_TARGET_PIPELINE_H

#include "tools/mqmigrate/target/connection.h"

/* Drops all batches. The next one will begin at `position`. */
void pipeline_reset(struct target *t, uint64_t position);

#endif
