/* log_json.h - formats one log line as a JSON object. It allocates nothing; any thread. */
#ifndef COMMON_LOG_JSON_H
#define COMMON_LOG_JSON_H

#include "common/base/bytes.h"

#define LOG_JSON_SIZE 4096u /* It limits a line with its NUL. */

/* Writes {"time":..,"level":..,"message":..,"fields":{..}} and a line feed, and returns the length. `message` and
 * `fields` have passed escape.h. `fields` is "key=value key=\"some words\"", and every value becomes a string. A line
 * that is too long loses its end, and is still valid JSON. */
size_t log_json_format(const char *time, struct str level, struct str message, const char *fields,
                       char line[LOG_JSON_SIZE]);

#endif
