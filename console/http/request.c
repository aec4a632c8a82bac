/* request.c - see request.h. The target is copied once, then cut and decoded in place. */
#include "console/http/request.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>

#include "common/base/mem.h"

#define PART_MAX_BYTES   1024u
#define BODY_NODES_MAX   1000000u /* the definitions of 50,000 topics */
#define GUEST_NODES_MAX  16u      /* a login */
#define DETAIL_MAX_BYTES 512u

static const char *const role_names[] = {"none", "viewer", "operator", "admin"};

const char *role_name(enum role role)
{
    return role_names[role];
}

enum role role_named(struct str name)
{
    enum role role = ROLE_ADMIN;
    while (role != ROLE_NONE && !str_is(name, role_names[role]))
        role--;
    return role;
}

/* ---- the reply ---- */

static const struct failure {
    int status;
    const char *title;
    int code; /* the ERR_* that reply_error gives this status, with this type */
    const char *type;
} failures[] = {
    {400, "Bad Request", ERR_INVALID, "invalid"},
    {401, "Unauthorized", 0, NULL},
    {403, "Forbidden", ERR_NO_PERMISSION, "forbidden"},
    {404, "Not Found", ERR_NOT_FOUND, "notFound"},
    {404, "Not Found", ERR_NO_ROUTE, "notFound"},
    {405, "Method Not Allowed", 0, NULL},
    {409, "Conflict", ERR_EXISTS, "exists"},
    {410, "Gone", 0, NULL},
    {413, "Content Too Large", ERR_TOO_LARGE, "tooLarge"},
    {415, "Unsupported Media Type", 0, NULL},
    {429, "Too Many Requests", 0, NULL},
    {500, "Internal Server Error", 0, NULL},
    {501, "Not Implemented", ERR_UNSUPPORTED, "unsupported"},
    {503, "Service Unavailable", ERR_BUSY, "busy"},
    {504, "Gateway Timeout", ERR_TIMEOUT, "timeout"},
    {502, "Bad Gateway", ERR_IO, "brokerFailed"}, /* the last: for all other codes */
};
#define FAILURE_COUNT (sizeof failures / sizeof failures[0])

static const char *title_of(int status)
{
    for (size_t i = 0; i < FAILURE_COUNT; i++)
        if (failures[i].status == status)
            return failures[i].title;
    return "Refused";
}

static const struct failure *failure_of(int code)
{
    size_t i = 0;
    while (i < FAILURE_COUNT - 1 && !(failures[i].type && failures[i].code == code))
        i++;
    return &failures[i];
}

struct bld *reply_bytes(struct api_request *rq, const char *type, const char *file_name)
{
    bld_drop(&rq->out);
    rq->out = bld_of(REPLY_MAX_BYTES);
    rq->status = 200;
    rq->type = type;
    rq->file_name = file_name;
    return &rq->out;
}

struct jw *reply_json(struct api_request *rq)
{
    rq->writer = jw_of(reply_bytes(rq, JSON_TYPE, NULL));
    return &rq->writer;
}

struct jw *reply_rows(struct api_request *rq)
{
    struct jw *w = reply_json(rq);
    jw_object(w);
    jw_put_array(w, "rows");
    return w;
}

struct jw *reply_begin_problem(struct api_request *rq, int status, const char *type, const char *detail)
{
    struct jw *w = reply_json(rq);
    rq->status = status;
    rq->type = "application/problem+json";
    jw_object(w);
    jw_put_cstr(w, "type", type);
    jw_put_cstr(w, "title", title_of(status));
    jw_put_i64(w, "status", status);
    jw_put_cstr(w, "detail", detail);
    return w;
}

void reply_problem(struct api_request *rq, int status, const char *type, const char *fmt, ...)
{
    char detail[DETAIL_MAX_BYTES];
    va_list args;
    va_start(args, fmt);
    vsnprintf(detail, sizeof detail, fmt, args);
    va_end(args);
    jw_end_object(reply_begin_problem(rq, status, type, detail));
}

void reply_broker_error(struct api_request *rq, const struct err *err, const char *broker, int code)
{
    const struct failure *f = failure_of(err->code);
    struct jw *w = reply_begin_problem(rq, f->status, f->type, err->text);
    if (broker)
        jw_put_cstr(w, "broker", broker);
    if (code != 0)
        jw_put_i64(w, "code", code);
    jw_end_object(w);
}

void reply_error(struct api_request *rq, const struct err *err)
{
    reply_broker_error(rq, err, NULL, 0);
}

struct buf *request_take_reply(struct api_request *rq)
{
    ENSURE(rq->status != 0);
    if (rq->out.full)
        reply_problem(rq, 413, "tooLarge", "the answer has more than %u bytes: ask for less",
                      REPLY_MAX_BYTES);
    return bld_take(&rq->out);
}

/* ---- what was asked ---- */

const char *request_text(const struct api_request *rq, const char *name, const char *def)
{
    for (uint32_t i = 0; i < rq->param_count; i++)
        if (strcmp(rq->params[i].name, name) == 0)
            return rq->params[i].value;
    return def;
}

bool request_number(struct api_request *rq, const char *name, int64_t min, int64_t max, int64_t *value)
{
    const char *text = request_text(rq, name, NULL);
    if (!text || (str_to_i64(str_of(text), value) && *value >= min && *value <= max))
        return true;
    reply_problem(rq, 400, "invalid", "%s: \"%.40s\" is not a number from %" PRId64 " to %" PRId64, name,
                  text, min, max);
    return false;
}

bool request_needs(struct api_request *rq, enum role role)
{
    if (rq->role >= role)
        return true;
    if (rq->role == ROLE_NONE)
        reply_problem(rq, 401, "notLoggedIn", "log in first: POST " API_ROOT "/session");
    else
        reply_problem(rq, 403, "forbidden", "this needs the role %s, and %s is %s", role_name(role), rq->user,
                      role_name(rq->role));
    return false;
}

struct site request_site(const struct api_request *rq)
{
    return (struct site){rq->asker, rq->namesrv};
}

bool request_sees_bodies(const struct api_request *rq)
{
    return rq->role >= (rq->settings->viewer_sees_bodies ? ROLE_VIEWER : ROLE_OPERATOR);
}

void request_read_body(struct api_request *rq, struct str text)
{
    struct err err;
    if (json_parse(text, rq->endpoint->role == ROLE_NONE ? GUEST_NODES_MAX : BODY_NODES_MAX, &rq->doc,
                   &err) != 0)
        reply_problem(rq, 400, "invalid", "the body is not JSON: %s", err.text);
    else if (json_root(rq->doc)->type != JSON_OBJECT)
        reply_problem(rq, 400, "invalid", "the body is not a JSON object");
    else
        rq->body = json_root(rq->doc);
}

/* ---- the target ---- */

/* `plus` is what a + stands for. False: a broken escape, or %00, which would cut a name short. */
static bool decode(char *text, char plus)
{
    char *to = text;
    for (const char *p = text; *p != '\0'; p++) {
        if (*p != '%') {
            *to++ = *p == '+' ? plus : *p;
            continue;
        }
        if (!isxdigit((unsigned char)p[1]) || !isxdigit((unsigned char)p[2]) || (p[1] == '0' && p[2] == '0'))
            return false;
        *to++ = (char)strtol((char[]){p[1], p[2], '\0'}, NULL, 16);
        p += 2;
    }
    *to = '\0';
    return true;
}

static bool read_query(struct api_request *rq, char *query)
{
    while (query) {
        char *value = strsep(&query, "&"), *name = strsep(&value, "=");
        if (!value || *value == '\0')
            continue;
        if (rq->param_count == REQUEST_PARAMS_MAX || !decode(name, ' ') || !decode(value, ' '))
            return false;
        rq->params[rq->param_count++] = (struct request_param){name, value};
    }
    return true;
}

static bool fits(const char *pattern, const char *path)
{
    while (*pattern != '\0') {
        if (*pattern == '{' && *path != '/' && *path != '\0') {
            pattern = strchrnul(pattern, '/');
            path = strchrnul(path, '/');
        } else if (*pattern++ != *path++) {
            return false;
        }
    }
    return *path == '\0';
}

/* `path` fits the endpoint's, so both have the same number of slashes. */
static bool read_parts(struct api_request *rq, char *path)
{
    uint32_t count = 0;
    for (const char *pattern = rq->endpoint->path; path; pattern = strchrnul(pattern, '/') + 1) {
        char *part = strsep(&path, "/");
        if (*pattern != '{')
            continue;
        if (!decode(part, '+') || strlen(part) > PART_MAX_BYTES)
            return false;
        ENSURE(count < REQUEST_PARTS_MAX);
        rq->part[count++] = part;
    }
    return true;
}

static const struct endpoint *find(const struct endpoint *e, const char *method, const char *path)
{
    for (; e->path; e++)
        if ((!method || strcmp(e->method, method) == 0) && fits(e->path, path))
            return e;
    return NULL;
}

struct api_request *request_new(const struct endpoint *endpoints, const char *method, const char *target)
{
    struct api_request *rq = mem_new(1, sizeof *rq);
    rq->target = mem_copy(target, strlen(target));
    char *query = rq->target, *path = strsep(&query, "?");
    rq->endpoint = find(endpoints, method, path);
    if (!rq->endpoint && find(endpoints, NULL, path))
        reply_problem(rq, 405, "wrongMethod", "there is no %s of %.200s", method, path);
    else if (!rq->endpoint)
        reply_problem(rq, 404, "noSuchPath", "%.200s is not in " API_ROOT "/openapi.yaml", path);
    else if (!read_parts(rq, path))
        reply_problem(rq, 400, "invalid", "a name in the path has a bad %% escape or more than %u bytes",
                      PART_MAX_BYTES);
    else if (!read_query(rq, query))
        reply_problem(rq, 400, "invalid", "the query has a bad %% escape or more than %u parameters",
                      REQUEST_PARAMS_MAX);
    return rq;
}

void request_free(struct api_request *rq)
{
    if (rq->carried)
        (rq->release ? rq->release : free)(rq->carried);
    bld_drop(&rq->out);
    json_free(rq->doc);
    free(rq->target);
    free(rq);
}
