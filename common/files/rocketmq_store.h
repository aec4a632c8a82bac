/*
 * rocketmq_store.h - recognizes the storePathRootDir of a RocketMQ 4 or 5 broker in any mode, whether it runs or not.
 */
#ifndef COMMON_ROCKETMQ_STORE_H
#define COMMON_ROCKETMQ_STORE_H

/* Returns the name of a file in `dir` that RocketMQ writes and LedgerMQ never does, as a static text for messages.
 * Returns NULL if there is none, or if `dir` cannot be read. It waits for the disk. Any thread. */
const char *rocketmq_store_evidence(const char *dir);

#endif
