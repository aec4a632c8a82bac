/* series.h - which topics share objects. Loop thread. */
#ifndef BROKER_ARCHIVE_SERIES_H
#define BROKER_ARCHIVE_SERIES_H

#include "broker/storage/archive/base/context.h"
#include "broker/storage/retention/expiry.h"

/* Returns the series for the topic's next messages. */
uint64_t series_of(const struct topic *t);

#endif
