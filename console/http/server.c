/* server.c - see server.h. */
#include "console/http/server.h"

#include "common/base/log.h"
#include "common/base/mem.h"
#include "console/http/assets.h"
#include "console/http/origin.h"
#include "console/http/streams.h"

#define HEADER_MAX_BYTES     (32u * 1024)        /* single sign-on makes long cookies */
#define BODY_MAX_BYTES       (16u * 1024 * 1024) /* a message of 4 MiB in hex; the definitions of 50,000 topics */
#define GUEST_BODY_MAX_BYTES 4096u

struct server {
    struct server_parts parts;
    struct http *http;
    struct steps *steps;
    struct streams *streams;
    struct server_figures figures;
};

static void send_reply(struct api_request *rq, void *arg)
{
    struct server *server = arg;
    struct http_exchange *x = rq->exchange;
    if (!x) /* it has become a stream */
        return;
    struct buf *body = request_take_reply(rq);
    server->figures.refused += rq->status == 401 || rq->status == 403 || rq->status == 429;
    server->figures.failed += rq->status >= 500;
    http_add_header(x, "Cache-Control", "no-store"); /* no message shall stay on a browser's disk */
    if (rq->file_name) {
        char text[128];
        snprintf(text, sizeof text, "attachment; filename=\"%s\"", rq->file_name);
        http_add_header(x, "Content-Disposition", text);
    }
    if (rq->status == 200 && !x->is_post)
        assets_reply_tagged(x, rq->type, body);
    else
        http_reply(x, rq->status, rq->type, body);
}

/* The role comes first: a stranger cannot make us parse megabytes. */
static void read_call(struct server *server, struct api_request *rq)
{
    const struct http_exchange *x = rq->exchange;
    rq->role = logins_identify(server->parts.logins, x, rq->user);
    if (!request_needs(rq, rq->endpoint->role) || !x->is_post)
        return;
    if (rq->endpoint->role == ROLE_NONE && x->body.len > GUEST_BODY_MAX_BYTES)
        reply_problem(rq, 413, "tooLarge", "this body has at most %u bytes", GUEST_BODY_MAX_BYTES);
    else
        request_read_body(rq, x->body);
}

static bool reply_with_file(const struct server *server, struct http_exchange *x)
{
    bool is_page = !assets_is_file_name(x->path) && !str_starts(x->path, "/api/");
    return !x->is_post &&
           assets_reply(x, server->parts.settings->web_dir, is_page ? STR("/index.html") : x->path);
}

static void on_request(void *arg, struct http_exchange *x)
{
    struct server *server = arg;
    server->figures.requests++;
    origin_add_headers(x);
    const char *method = x->is_post ? "POST" : "GET";
    bool is_call = str_starts(x->path, API_ROOT "/");
    struct api_request *rq = is_call
                                 ? request_new(server->parts.endpoints, method, x->target + strlen(API_ROOT))
                                 : request_new(server->parts.probes, method, x->target);
    rq->exchange = x;
    bool is_probe = !is_call && rq->endpoint;
    if (!is_probe && origin_is_allowed(server->parts.settings, rq)) {
        if (!rq->endpoint && reply_with_file(server, x)) {
            request_free(rq);
            return;
        }
        if (rq->status == 0)
            read_call(server, rq);
    }
    steps_run(server->steps, rq, send_reply, server);
}

int server_open(const struct server_parts *parts, struct server **out, struct err *err)
{
    const struct settings *s = parts->settings;
    struct server *server = mem_new(1, sizeof *server);
    struct http_limits limits = {HEADER_MAX_BYTES, BODY_MAX_BYTES, (uint32_t)s->conns_max,
                                 (uint32_t)s->idle_ms, &s->tls};
    int rc = http_serve(parts->loop, s->listen_host, (uint16_t)s->listen_port, on_request, server, &limits,
                        &server->http, err);
    if (rc != 0) {
        free(server);
        return rc;
    }
    if (!http_demands_tls(server->http) && !addr_is_loopback(s->listen_host) && !s->trusted_proxies)
        LOG_WARN("passwords and messages may cross the network in clear text",
                 "listenHost=%s remedy=\"set tls.server.mode=enforcing, or trustedProxies behind a proxy "
                 "with TLS\"",
                 s->listen_host);
    server->parts = *parts;
    server->steps = steps_new(parts->loop, s, parts->console, parts->namesrv);
    server->streams = streams_new(parts->loop, parts->endpoints, server->steps, parts->logins);
    *out = server;
    return 0;
}

void server_close(struct server *server)
{
    if (!server)
        return;
    steps_free(server->steps);
    streams_free(server->streams);
    http_close(server->http);
    free(server);
}

void server_stream(struct server *server, struct api_request *rq)
{
    streams_open(server->streams, rq);
}

struct server_figures server_figures(struct server *server)
{
    server->figures.connections = http_conns(server->http);
    server->figures.streams = streams_count(server->streams);
    server->figures.on_workers = steps_under_way(server->steps);
    return server->figures;
}
