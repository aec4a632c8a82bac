/* container.h - the settings that a broker derives from its host name and memory limit. Main thread, at the start. */
#ifndef BROKER_CONFIG_CONTAINER_H
#define BROKER_CONFIG_CONTAINER_H

#include "common/runtime/budgets.h"

#define BROKER_ENV_PREFIX "MQBROKER_"

/* Replaces dLegerSelfId=hostname with the id in the host name: mq-broker-2.example.com is n2. Returns ERR_INVALID if
 * the name has no such number. */
int container_resolve_self_id(struct conf *conf, struct err *err) MUSTCHECK;
/* Returns how the broker divides a memory limit. */
struct memory_plan container_memory_plan(const struct conf *conf);
/* Unless logCacheBytes is set, lets the log's cache grow to its share of `memory_bytes`, by setting cache_max_bytes. */
void container_size_log_cache(struct conf *conf, int64_t memory_bytes);

#endif
