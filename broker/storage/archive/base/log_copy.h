/* log_copy.h - takes a part of the log from the tail, or reads it in pieces between consumers' reads. Loop thread. */
#ifndef BROKER_ARCHIVE_LOG_COPY_H
#define BROKER_ARCHIVE_LOG_COPY_H

#include "broker/storage/archive/base/context.h"

/* The contents of `span` are handed over. It is NULL after a failure. Nothing in it has been checked. */
typedef void (*log_copied_fn)(void *arg, const struct log_span *span, const struct err *err);

/* Calls `done` once, perhaps before it returns. */
void log_copy(const struct archive_context *a, dl_pos_t from, uint32_t len, log_copied_fn done, void *arg);

#endif
