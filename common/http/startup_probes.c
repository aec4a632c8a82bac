/* startup_probes.c - see startup_probes.h. */
#include "common/http/startup_probes.h"

#include "common/base/mem.h"
#include "common/base/thread.h"
#include "common/http/http.h"

#define OPEN_AFTER_MS 500u

struct startup_probes {
    const char *host;
    uint16_t port;
    const struct tls_settings *tls;
    pthread_t thread;
    struct loop *loop;
    struct timer timer;
    struct http *http;
};

static void on_request(void *user, struct http_exchange *x)
{
    (void)user;
    bool is_liveness = str_is(x->path, "/livez");
    struct str text = is_liveness ? STR("ok\n") : STR("starting: the store is being recovered\n");
    http_add_header(x, "Connection", "close");
    http_reply(x, is_liveness ? 200 : 503, "text/plain; charset=utf-8", buf_copy(text.p, text.len));
}

static void open_port(void *arg)
{
    struct startup_probes *p = arg;
    struct err err;
    int rc =
        http_serve(p->loop, p->host, p->port, on_request, NULL, &HTTP_LIMITS_DEFAULT(p->tls), &p->http, &err);
    if (rc == ERR_LOCKED)
        timer_start(&p->timer, OPEN_AFTER_MS);
}

static void *serve(void *arg)
{
    struct startup_probes *p = arg;
    loop_run(p->loop);
    http_close(p->http);
    return NULL;
}

struct startup_probes *startup_probes_start(const char *host, uint16_t port, const struct tls_settings *tls)
{
    if (port == 0)
        return NULL;
    struct startup_probes *p = mem_new(1, sizeof *p);
    *p = (struct startup_probes){.host = host, .port = port, .tls = tls, .loop = loop_new()};
    timer_init(&p->timer, p->loop, open_port, p);
    timer_start(&p->timer, OPEN_AFTER_MS);
    int error = thread_start(&p->thread, serve, p);
    if (error != 0)
        fatal("cannot start the thread that answers /livez: %s", strerror(error));
    return p;
}

void startup_probes_stop(struct startup_probes *probes)
{
    if (!probes)
        return;
    loop_stop(probes->loop);
    ENSURE(pthread_join(probes->thread, NULL) == 0);
    timer_release(&probes->timer);
    loop_free(probes->loop);
    free(probes);
}
