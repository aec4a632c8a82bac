/*
 * request.h - one call of the API and its reply, as the functions in console/api see them.
 *
 * A request goes through the steps that its row of routes.c names, in this order:
 *
 *   on_loop     the loop's thread: may use `console`, must never wait
 *   on_worker   a worker's thread: may block in `asker`, has no `console`. Left out when on_loop has replied
 *   after       the loop's thread again, whenever on_worker was due: also when that failed or found no free worker
 *
 * One thread at a time has the request, so nothing in it needs a lock. It holds copies of all that the client sent, and
 * goes through its steps even if the client has left. A GET is also run by the event stream, again and again: it must
 * change nothing.
 */
#ifndef CONSOLE_HTTP_REQUEST_H
#define CONSOLE_HTTP_REQUEST_H

#include "admin/site.h"
#include "common/json/json_put.h"
#include "console/config/settings.h"

#define API_ROOT           "/api/v1"
#define JSON_TYPE          "application/json"
#define REQUEST_PARTS_MAX  4u
#define REQUEST_PARAMS_MAX 32u
#define USER_NAME_MAX      64u /* bytes with the NUL */
#define REPLY_MAX_BYTES    (32u * 1024 * 1024)

/* Each may do all that those before it may. ROLE_NONE has not logged in. */
enum role { ROLE_NONE, ROLE_VIEWER, ROLE_OPERATOR, ROLE_ADMIN };
const char *role_name(enum role role);
enum role role_named(struct str name); /* ROLE_NONE when there is none of this name */

struct api_request;
typedef void request_step(struct api_request *rq);

/* A row of routes.c. */
struct endpoint {
    const char *method; /* "GET" or "POST" */
    const char *path;   /* below API_ROOT, as in openapi.yaml: "/topics/{topic}/groups" */
    enum role role;     /* the least that may call it */
    request_step *on_loop, *on_worker, *after;
    uint32_t timeout_ms; /* of on_worker; 0: the setting requestTimeoutMs */
};

struct api_request {
    /* what stood for the {names} of the path, decoded: 1 to 1024 bytes, no NUL */
    const char *part[REQUEST_PARTS_MAX];
    const struct json *body; /* of a POST: always an object. NULL for a GET */
    char user[USER_NAME_MAX];
    enum role role;
    const struct settings *settings; /* they never change: any step may read them */

    struct console *console;         /* console/console.h; NULL in on_worker */
    struct asker *asker;             /* admin/ask.h; in on_worker only. Past the deadline it fails at once */
    const struct addresses *namesrv; /* as they were when on_worker began; there only */
    uint64_t deadline_ms;            /* of on_worker, by clock_mono_ms */

    /* What one step leaves for the next. At the end it is given to `release` on the loop's thread, else to free(). */
    void *carried;
    void (*release)(void *carried);

    int status; /* 0 until there is a reply; may be changed behind reply_json, to 409 for example */

    /* The rest is for console/http. */
    const struct endpoint *endpoint;
    struct http_exchange *exchange; /* NULL when the event stream asks */
    char *target;                   /* path and query, cut into the texts that `part` and `params` point at */
    struct request_param {
        const char *name, *value;
    } params[REQUEST_PARAMS_MAX];
    uint32_t param_count;
    struct json_doc *doc;
    const char *type, *file_name;
    struct bld out;
    struct jw writer;
};

/* ---- what was asked ---- */

/* A parameter of the query, decoded; `def` when it is absent or empty. It lives as long as the request. */
const char *request_text(const struct api_request *rq, const char *name, const char *def);
/* *value keeps its default when the parameter is absent. False: it is no number from min to max, and 400 is replied. */
bool request_number(struct api_request *rq, const char *name, int64_t min, int64_t max,
                    int64_t *value) MUSTCHECK;
/* False: the user's role is a lower one, and 403 is replied. */
bool request_needs(struct api_request *rq, enum role role) MUSTCHECK;
bool request_sees_bodies(const struct api_request *rq);
/* For the calls of admin; in on_worker only. */
struct site request_site(const struct api_request *rq);

/* ---- the reply. Each of these discards what was replied before, so a step may fail half-way through its JSON ---- */

/* 200; write one value. */
struct jw *reply_json(struct api_request *rq);
/* The same, with an object and its array "rows" begun. */
struct jw *reply_rows(struct api_request *rq);
/* 200; append the bytes. With a file_name, browsers save them. Both texts are static. */
struct bld *reply_bytes(struct api_request *rq, const char *type, const char *file_name);
/* application/problem+json. `type` is a code for programs and for the word files ("noSuchTopic"); the rest becomes
 * `detail`, in English. */
void reply_problem(struct api_request *rq, int status, const char *type, const char *fmt, ...)
    PRINTF_LIKE(4, 5);
/* The caller adds members of its own, and ends the object. */
struct jw *reply_begin_problem(struct api_request *rq, int status, const char *type, const char *detail);
/* The problem that fits err->code: 400 invalid, 403 forbidden, 404 notFound (ERR_NO_ROUTE too), 409 exists, 413
 * tooLarge, 501 unsupported, 503 busy, 504 timeout, else 502 brokerFailed. */
void reply_error(struct api_request *rq, const struct err *err);
/* The same, with the broker's name and its response code (0: it gave none). */
void reply_broker_error(struct api_request *rq, const struct err *err, const char *broker, int code);

/* ---- for console/http ---- */

/* `target` is path and query as sent, without API_ROOT; `endpoints` ends with a zeroed row, and the first that fits
 * counts. When none does, the request has its reply already. */
struct api_request *request_new(const struct endpoint *endpoints, const char *method, const char *target);
/* Sets `body`, or replies 400. */
void request_read_body(struct api_request *rq, struct str text);
/* After the last step: the bytes of the reply, one reference for the caller. */
struct buf *request_take_reply(struct api_request *rq);
void request_free(struct api_request *rq);

#endif
