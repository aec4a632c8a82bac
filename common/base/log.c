/*
 * log.c - lines to stderr, one write each, never waiting.
 *
 * A line is formatted on the stack, checked against the sink with poll(0) and written with one write(2). A
 * pipe that polls writable takes at least PIPE_BUF bytes and a line is shorter than that, so under the lock
 * the write does not block. A line that cannot be taken is counted and the next one that can is preceded by
 * the number lost.
 */
#include "common/base/log.h"

#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/base/log_format.h"
#include "common/base/log_json.h"
#include "common/base/log_recent.h"

#define LINE_MAX_BYTES 2048 /* with newline; longer lines are cut */
_Static_assert(LINE_MAX_BYTES <= LOG_JSON_SIZE && LOG_JSON_SIZE <= PIPE_BUF,
               "a line must fit into one atomic write");

static atomic_int min_level = LOG_LEVEL_INFO;
static void (*custom_sink)(void *arg, enum log_level level, const char *line);
static void *custom_sink_arg;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static uint64_t dropped; /* under lock */
static void (*copy_line)(const char *line, size_t len);
static enum log_format line_format;
static bool is_holding, has_priorities;
static struct bld held; /* It has a struct held_line and its text for each line since log_hold. */

struct held_line {
    enum log_level level;
    size_t event_len;
};

static const char *const level_names[] = {"DEBUG", "INFO ", "WARN ", "ERROR"};
static const char *const priorities[] = {"<7>", "<6>", "<4>", "<3>"};

void log_set_level(enum log_level level)
{
    atomic_store_explicit(&min_level, (int)level, memory_order_relaxed);
}

enum log_level log_get_level(void)
{
    return (enum log_level)atomic_load_explicit(&min_level, memory_order_relaxed);
}

void log_set_sink(void (*sink)(void *arg, enum log_level level, const char *line), void *arg)
{
    custom_sink = sink;
    custom_sink_arg = arg;
}

void log_set_copy(void (*copy)(const char *line, size_t len))
{
    copy_line = copy;
}

void log_use_priorities(void)
{
    has_priorities = true;
}

static const char *priority_of(enum log_level level)
{
    return has_priorities ? priorities[level] : "";
}

static bool is_writable(int fd)
{
    struct pollfd pfd = {.fd = fd, .events = POLLOUT};
    return poll(&pfd, 1, 0) == 1 && (pfd.revents & POLLOUT) != 0;
}

/* The first `event_len` bytes of `text` are the event, and the fields follow. Returns the length of the line. */
static size_t format_line(const char *level, const char *text, size_t event_len, char line[LOG_JSON_SIZE])
{
    char time[CLOCK_TEXT_SIZE];
    clock_text(clock_wall_ms(), time);
    if (line_format == LOG_FORMAT_JSON)
        return log_json_format(time, str_trim(str_of(level)), (struct str){text, event_len},
                               text + event_len + (text[event_len] == ' '), line);
    int len = snprintf(line, LINE_MAX_BYTES - 1, "%s %s %s", time, level, text);
    if (len > LINE_MAX_BYTES - 2)
        len = LINE_MAX_BYTES - 2;
    line[len++] = '\n';
    return (size_t)len;
}

static void write_line(enum log_level level, const char *text, size_t event_len)
{
    if (is_holding) {
        bld_bytes(&held, &(struct held_line){level, event_len}, sizeof(struct held_line));
        bld_bytes(&held, text, strlen(text) + 1);
        return;
    }
    char line[LOG_JSON_SIZE];
    size_t len = format_line(level_names[level], text, event_len, line);
    if (copy_line)
        copy_line(line, len);
    const struct iovec parts[] = {{(char *)priority_of(level), strlen(priority_of(level))}, {line, len}};
    if (!is_writable(STDERR_FILENO) ||
        (has_priorities ? writev(STDERR_FILENO, parts, 2) : write(STDERR_FILENO, line, len)) !=
            (ssize_t)(parts[0].iov_len + len))
        dropped++;
}

static void print_json(const char *priority, const char *level, const char *text)
{
    char shown[LINE_MAX_BYTES], line[LOG_JSON_SIZE];
    escape_copy(str_of(text), shown, sizeof shown);
    int len = (int)format_line(level, shown, strlen(shown), line);
    fprintf(stderr, "%s%.*s", priority, len, line);
}

static void print_fatal(const char *text)
{
    const char *priority = has_priorities ? "<2>" : "";
    if (line_format == LOG_FORMAT_JSON)
        print_json(priority, "FATAL", text);
    else
        fprintf(stderr, "%sFATAL %s\n", priority, text);
}

static void copy_text(enum log_level level, const char *text)
{
    char shown[LINE_MAX_BYTES], line[LOG_JSON_SIZE];
    escape_copy(str_of(text), shown, sizeof shown);
    if (copy_line)
        copy_line(line, format_line(level_names[level], shown, strlen(shown), line));
}

void log_print(enum log_level level, const char *fmt, ...)
{
    char text[LINE_MAX_BYTES];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    if (line_format == LOG_FORMAT_JSON)
        print_json(priority_of(level), level_names[level], text);
    else
        escape_fprintf(stderr, "%s%s\n", priority_of(level), text);
    copy_text(level, text);
}

void log_announce(const char *fmt, ...)
{
    char text[LINE_MAX_BYTES], shown[LINE_MAX_BYTES], line[LOG_JSON_SIZE];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    escape_copy(str_of(text), shown, sizeof shown);
    size_t len = line_format == LOG_FORMAT_JSON
                     ? format_line(level_names[LOG_LEVEL_INFO], shown, strlen(shown), line)
                     : (size_t)snprintf(line, sizeof line, "%s\n", shown);
    pthread_mutex_lock(&lock);
    copy_text(LOG_LEVEL_INFO, text);
    if (is_writable(STDOUT_FILENO))
        (void)!write(STDOUT_FILENO, line, len);
    pthread_mutex_unlock(&lock);
}

void log_hold(void)
{
    is_holding = true;
    held = bld_of(SIZE_MAX);
}

void log_set_format(enum log_format format)
{
    line_format = format;
    fatal_set_printer(format == LOG_FORMAT_JSON || has_priorities ? print_fatal : NULL);
    is_holding = false;
    struct str lines = buf_str(held.b);
    for (const char *p = lines.p; p < lines.p + lines.len; p += strlen(p) + 1) {
        struct held_line line;
        memcpy(&line, p, sizeof line);
        p += sizeof line;
        write_line(line.level, p, line.event_len);
    }
    bld_drop(&held);
}

void log_write(enum log_level level, const char *event, const char *fmt, ...)
{
    char text[LINE_MAX_BYTES];
    int used = snprintf(text, sizeof text, "%s ", event);
    if (used < 0 || used >= (int)sizeof text)
        used = (int)sizeof text - 1;
    va_list args;
    va_start(args, fmt);
    int more = vsnprintf(text + used, sizeof text - (size_t)used, fmt, args);
    va_end(args);
    if (more <= 0)
        text[used > 0 ? used - 1 : 0] = 0;
    char shown[LINE_MAX_BYTES];
    escape_copy(str_of(text), shown, sizeof shown); /* it may hold names that clients have chosen */
    log_recent_add(level_names[level], shown);
    if (custom_sink) {
        custom_sink(custom_sink_arg, level, shown);
        return;
    }
    pthread_mutex_lock(&lock);
    if (dropped > 0 && is_writable(STDERR_FILENO)) {
        char lost[64];
        snprintf(lost, sizeof lost, "log lines dropped count=%llu", (unsigned long long)dropped);
        dropped = 0;
        write_line(level, lost, strlen("log lines dropped"));
    }
    write_line(level, shown, strnlen(shown, escape_len(str_of(event))));
    pthread_mutex_unlock(&lock);
}

int log_every_pass(struct log_every *site, uint32_t every_ms, uint32_t *suppressed)
{
    uint64_t now_ms = clock_mono_ms();
    pthread_mutex_lock(&lock);
    int pass = now_ms >= site->next_ms;
    if (pass) {
        *suppressed = site->suppressed;
        site->suppressed = 0;
        site->next_ms = now_ms + every_ms;
    } else {
        *suppressed = ++site->suppressed;
    }
    pthread_mutex_unlock(&lock);
    return pass;
}
