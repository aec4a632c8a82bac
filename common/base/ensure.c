/*
 * ensure.c - ending the process with a last message.
 *
 * Both functions write straight to stderr and wait for it: the log would drop a line rather than wait, and this is
 * the line that explains why the process has gone.
 */
#include "common/base/ensure.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/log_format.h"

#define FATAL_STATUS   70 /* EX_SOFTWARE of sysexits.h */
#define FATAL_LINE_MAX 1024

static void (*printer)(const char *text);

void fatal_set_printer(void (*print)(const char *text))
{
    printer = print;
}

static void write_stderr(const char *text)
{
    if (printer) {
        printer(text);
        return;
    }
    char whole[FATAL_LINE_MAX + sizeof "FATAL \n"];
    snprintf(whole, sizeof whole, "FATAL %s\n", text);
    const char *line = whole;
    size_t left = strlen(line);
    while (left > 0) {
        ssize_t n = write(STDERR_FILENO, line, left);
        if (n <= 0)
            return;
        line += n;
        left -= (size_t)n;
    }
}

void ensure_failed(const char *cond, const char *file, int line)
{
    char text[FATAL_LINE_MAX];
    snprintf(text, sizeof text, "%s:%d: invariant does not hold: %s", file, line, cond);
    write_stderr(text);
    abort();
}

void fatal(const char *fmt, ...)
{
    char text[FATAL_LINE_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    write_stderr(text);
    fflush(NULL);
    _exit(FATAL_STATUS);
}
