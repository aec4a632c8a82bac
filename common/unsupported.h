/*
 * unsupported.h - why LedgerMQ refuses some of RocketMQ's requests, in words for an operator. Brokers,
 * nameservers and mqadmin say the same. Any thread.
 */
#ifndef COMMON_UNSUPPORTED_H
#define COMMON_UNSUPPORTED_H

#include <stdint.h>

/* Static text; NULL for all other codes. */
const char *unsupported_reason(int32_t request_code);

#endif
