/* http.c - see http.h. */
#include "common/http/http.h"

#include <event2/http.h>
#include <event2/keyvalq_struct.h>

#include "common/base/mem.h"

struct http_query {
    struct evkeyvalq params;
};

struct pages {
    const struct http_route *routes;
    uint32_t count;
    void *user;
};

struct str http_param(const struct http_query *query, const char *name)
{
    return str_of(evhttp_find_header(&query->params, name));
}

static const struct http_route *route_of(const struct pages *pages, struct str path)
{
    for (uint32_t i = 0; i < pages->count; i++)
        if (str_is(path, pages->routes[i].path))
            return &pages->routes[i];
    return NULL;
}

void http_refuse(struct http_answer *answer, int status, const char *why)
{
    bld_drop(&answer->body);
    answer->status = status;
    answer->body = bld_of(HTTP_BODY_OUT_MAX_BYTES);
    bld_fmt(&answer->body, "%s\n", why);
}

struct http_answer http_postpone(struct http_answer *answer)
{
    struct http_answer taken = *answer;
    *answer = (struct http_answer){0};
    return taken;
}

void http_finish(struct http_answer *answer)
{
    if (answer->body.full)
        http_refuse(answer, HTTP_INTERNAL, "the answer is too long");
    http_reply(answer->exchange, answer->status, answer->type, bld_take(&answer->body));
}

static void on_request(void *arg, struct http_exchange *x)
{
    const struct pages *pages = arg;
    const struct http_route *route = route_of(pages, x->path);
    struct http_answer answer = {HTTP_OK, "text/plain; charset=utf-8", bld_of(HTTP_BODY_OUT_MAX_BYTES), x};
    const char *mark = strchr(x->target, '?');
    struct http_query query;
    if (evhttp_parse_query_str(mark ? mark + 1 : "", &query.params) != 0)
        http_refuse(&answer, HTTP_BADREQUEST, "the query cannot be read");
    else if (!route)
        http_refuse(&answer, HTTP_NOTFOUND, "no such page");
    else
        route->fn(pages->user, &query, &answer);
    evhttp_clear_headers(&query.params);
    if (answer.exchange)
        http_finish(&answer);
}

int http_open(struct loop *loop, const char *host, uint16_t port, const struct http_route *routes,
              uint32_t count, void *user, const struct http_limits *limits, struct http **out,
              struct err *err)
{
    struct pages *pages = mem_new(1, sizeof *pages);
    *pages = (struct pages){routes, count, user};
    int rc = http_serve(loop, host, port, on_request, pages, limits, out, err);
    if (rc == 0)
        http_own_user(*out);
    else
        free(pages);
    return rc;
}
