/*
 * escape.h - shows text from users and clients in a terminal or log, where it must stay text. Pure but for the stream;
 * any thread.
 *
 * Line breaks and tabs become \n, \r and \t. Other control characters (C0, DEL, C1), Unicode's line separators and its
 * bidirectional controls become \uXXXX. A byte that is not UTF-8 becomes \xXX. A backslash stays, so escaping twice
 * changes nothing, and JSON that is escaped is the same JSON.
 */
#ifndef COMMON_ESCAPE_H
#define COMMON_ESCAPE_H

#include <stdarg.h>
#include <stdio.h>

#include "common/base/bytes.h"
#include "common/base/ensure.h"

size_t escape_len(struct str text);
/* As much as fits, and a NUL. No character is cut. */
void escape_copy(struct str text, char *dst, size_t size);
void escape_write(FILE *to, struct str text);
/* For a text of many lines, such as a stack trace or JSON: line feeds and tabs stay. */
void escape_write_lines(FILE *to, struct str text);

/* As printf and its kin. The format's own line feeds and tabs stay, and all that the arguments bring is escaped. */
void escape_printf(const char *fmt, ...) PRINTF_LIKE(1, 2);
void escape_fprintf(FILE *to, const char *fmt, ...) PRINTF_LIKE(2, 3);
void escape_vfprintf(FILE *to, const char *fmt, va_list args) PRINTF_LIKE(2, 0);

#endif
