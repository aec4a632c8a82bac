/* elapsed.h - the time that the retention clock measures. */
#ifndef BROKER_RETENTION_ELAPSED_H
#define BROKER_RETENTION_ELAPSED_H

#include <stdint.h>

/* Returns the monotonic clock. Only differences have a meaning. */
uint64_t elapsed_now_ms(void);

#endif
