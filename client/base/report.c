/*
 * report.c - what the library says: errors in words, log lines, and troubles that no call of the program could return.
 */
#include <stdarg.h>
#include <stdio.h>

#include "client/base/denial.h"
#include "client/base/handover.h"
#include "common/base/log.h"
#include "common/protocol/codes.h"

#define TROUBLE_EVERY_MS 5000u

/* ---- errors ---- */

#define NAMED(status) \
    case status:      \
        return #status

/* The switch has no default, so that the compiler warns of a status without a name. */
static const char *status_name(lmq_status status)
{
    switch (status) {
        NAMED(LMQ_OK);
        NAMED(LMQ_INVALID);
        NAMED(LMQ_TOO_LARGE);
        NAMED(LMQ_NOT_FOUND);
        NAMED(LMQ_BUSY);
        NAMED(LMQ_TIMEOUT);
        NAMED(LMQ_CLOSED);
        NAMED(LMQ_IO);
        NAMED(LMQ_DENIED);
        NAMED(LMQ_NO_ROUTE);
        NAMED(LMQ_TLS);
        NAMED(LMQ_REFUSED);
        NAMED(LMQ_SPOOL_FULL);
        NAMED(LMQ_SPOOL_BROKEN);
        NAMED(LMQ_INTENT_SPOOLED);
    }
    return "LMQ_UNKNOWN";
}

/* End the text with the name of its entry in docs/reference/errors: " [LMQ_TIMEOUT]", " [LMQ_REFUSED MESSAGE_ILLEGAL]".
 * A text that is too long for that loses its last words. One that ends with another error's name loses that name. */
static void name_page(lmq_error *e)
{
    const char *answer = e->status == LMQ_REFUSED && e->answer != 0 ? response_code_name(e->answer) : NULL;
    char name[80];
    size_t name_len = (size_t)snprintf(name, sizeof name, " [%s%s%s]", status_name(e->status),
                                       answer ? " " : "", answer ? answer : "");
    const char *old = strstr(e->text, " [LMQ_"), *old_end = old ? strchr(old, ']') : NULL;
    size_t len = old_end && old_end[1] == '\0' ? (size_t)(old - e->text) : strlen(e->text);
    size_t room = sizeof e->text - 1 - name_len;
    memcpy(e->text + (len < room ? len : room), name, name_len + 1);
}

lmq_status client_fail(lmq_error *error, lmq_status status, const char *fmt, ...)
{
    if (!error)
        return status;
    error->status = status;
    error->answer = 0;
    va_list args;
    va_start(args, fmt);
    vsnprintf(error->text, sizeof error->text, fmt, args);
    va_end(args);
    name_page(error);
    return status;
}

lmq_status client_fail_err(lmq_error *error, int err, const char *text)
{
    static const lmq_status named[] = {LMQ_INVALID, LMQ_TOO_LARGE, LMQ_NOT_FOUND, LMQ_BUSY,     LMQ_TIMEOUT,
                                       LMQ_CLOSED,  LMQ_IO,        LMQ_DENIED,    LMQ_NO_ROUTE, LMQ_TLS};
    for (size_t i = 0; i < sizeof named / sizeof named[0]; i++)
        if ((int)named[i] == err)
            return client_fail(error, named[i], "%s", text);
    return client_fail(error, LMQ_IO, "%s", text);
}

lmq_status client_fail_answer(lmq_error *error, int32_t code, const char *text)
{
    int denial = denial_in(code, str_of(text));
    lmq_status status = denial != 0 ? (lmq_status)denial : LMQ_REFUSED;
    client_fail(error, status, "%s", text);
    if (error) {
        error->answer = code;
        name_page(error);
    }
    return status;
}

lmq_status client_status_of(int err, const struct remoting_cmd *answer)
{
    if (!answer)
        return err == ERR_TLS ? LMQ_TLS : LMQ_IO;
    return denial_of(answer) != 0 ? (lmq_status)denial_of(answer) : LMQ_REFUSED;
}

lmq_status client_fail_on_loop(lmq_error *error)
{
    return client_fail(error, LMQ_INVALID,
                       "this waits for the client's thread, and was called by a callback on it");
}

const char *lmq_status_text(lmq_status status)
{
    switch (status) {
    case LMQ_OK:
        return "ok";
    case LMQ_INVALID:
        return "invalid argument or setting";
    case LMQ_TOO_LARGE:
        return "too large";
    case LMQ_NOT_FOUND:
        return "not found";
    case LMQ_BUSY:
        return "too much in flight";
    case LMQ_TIMEOUT:
        return "timeout";
    case LMQ_CLOSED:
        return "closed";
    case LMQ_IO:
        return "connection or file error";
    case LMQ_DENIED:
        return "access denied";
    case LMQ_NO_ROUTE:
        return "no route to the topic";
    case LMQ_TLS:
        return "no trusted TLS connection";
    case LMQ_REFUSED:
        return "refused by the broker";
    case LMQ_SPOOL_FULL:
        return "the spool is full";
    case LMQ_SPOOL_BROKEN:
        return "the spool is broken";
    case LMQ_INTENT_SPOOLED:
        return "the transaction was not run, its intent is spooled";
    }
    return "unknown status";
}

/* ---- log ---- */

_Static_assert((int)LMQ_LOG_DEBUG == (int)LOG_LEVEL_DEBUG && (int)LMQ_LOG_ERROR == (int)LOG_LEVEL_ERROR,
               "levels have the same numbers inside and outside");

static lmq_log_callback program_log;

static void pass_line(void *arg, enum log_level level, const char *line)
{
    program_log(arg, (lmq_log_level)level, line);
}

void lmq_log_to(lmq_log_callback log, void *arg, lmq_log_level level)
{
    program_log = log;
    log_set_sink(log ? pass_line : NULL, arg);
    log_set_level((enum log_level)level);
}

/* ---- troubles ---- */

/* Of "queue 3 of topic T: timeout after 2 attempts" the part before the colon. */
static uint32_t cause_of(const char *text)
{
    const char *end = strstr(text, ": ");
    return (uint32_t)java_hash((struct str){text, end ? (size_t)(end - text) : strlen(text)});
}

/* A place for this cause, when it was not told lately. When TROUBLES_MAX others were, it has to wait as well: NULL. */
static struct trouble *place_for(struct lmq_client *c, uint32_t cause)
{
    uint64_t now_ms = loop_now_ms(c->loop);
    struct trouble *free_place = NULL;
    for (uint32_t i = 0; i < TROUBLES_MAX; i++) {
        struct trouble *t = &c->troubles[i];
        bool over = now_ms >= t->quiet_until_ms;
        if (t->cause == cause && !over)
            return NULL;
        if (over && !t->untold && !free_place)
            free_place = t;
    }
    if (free_place)
        *free_place = (struct trouble){.quiet_until_ms = now_ms + TROUBLE_EVERY_MS, .cause = cause};
    return free_place;
}

static void tell_program(void *arg)
{
    struct lmq_client *c = arg;
    c->telling = false;
    for (uint32_t i = 0; i < TROUBLES_MAX && !c->closing; i++) {
        struct trouble *t = &c->troubles[i];
        lmq_error e = t->error; /* the callback may bring new troubles */
        if (!t->untold)
            continue;
        t->untold = false;
        c->options.on_error(c->options.on_error_arg, &e);
    }
}

void client_trouble(struct lmq_client *c, lmq_status status, const char *fmt, ...)
{
    lmq_error e = {.status = status};
    va_list args;
    va_start(args, fmt);
    vsnprintf(e.text, sizeof e.text, fmt, args);
    va_end(args);
    struct trouble *t = place_for(c, cause_of(e.text));
    if (!t)
        return;
    name_page(&e);
    LOG_WARN("trouble", "status=\"%s\" why=\"%s\"", lmq_status_text(status), e.text);
    if (!c->options.on_error)
        return;
    t->error = e;
    t->untold = true;
    if (!c->telling)
        client_post(c, tell_program, c);
    c->telling = true;
}
