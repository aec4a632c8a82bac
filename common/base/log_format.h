/* log_format.h - lets a daemon choose the format of its log. log.c implements it. */
#ifndef COMMON_LOG_FORMAT_H
#define COMMON_LOG_FORMAT_H

#include <stddef.h>

#include "common/base/log.h"

enum log_format { LOG_FORMAT_TEXT, LOG_FORMAT_JSON };

/* Keeps lines back until log_set_format, because reading the settings can cause warnings before the format is known.
 * Call both before other threads start. */
void log_hold(void);
void log_set_format(enum log_format format);

/* Begins each line on stderr with its syslog priority, such as <4>, which the journal takes off. Call it before
 * log_set_format. */
void log_use_priorities(void);

/* Prints a line that must not be dropped, and waits for stderr if need be. As text it has no time and no level. */
void log_print(enum log_level level, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* Prints a line for which scripts wait on standard output, whatever the log level. As text it has no time and no level.
 * It never waits, and drops the line if standard output cannot take it. */
void log_announce(const char *fmt, ...) PRINTF_LIKE(1, 2);

/* Lends `copy` every line with its line feed, on the thread that logs it. `copy` must neither wait nor log. Call this
 * before other threads log. */
void log_set_copy(void (*copy)(const char *line, size_t len));

/* ensure.c passes its last message to this function instead of printing it. The function must not allocate. */
void fatal_set_printer(void (*print)(const char *text));

#endif
