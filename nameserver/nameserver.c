/*
 * nameserver.c - puts the parts of a nameserver together: requests go to the handlers; when a connection closes,
 * or time passes, the routes are told.
 */
#include "nameserver/nameserver.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/auth/credentials.h"
#include "common/base/libc.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/daemon.h"
#include "common/net/net_threads.h"
#include "common/net/proxy_header.h"
#include "common/protocol/unsupported.h"
#include "nameserver/clusters.h"
#include "nameserver/handlers.h"

#define FRAME_MIN_BYTES 8u
#define PATH_MAX_BYTES  4096u

/* ---- connections ---- */

static void on_gone(void *arg, const char *broker, int64_t id, const char *addr)
{
    LOG_INFO("broker gone", "name=%s id=%lld address=%s cause=\"%s\"", broker, (long long)id, addr,
             (const char *)arg);
}

static void run(struct request *req, const struct dispatch_row *row)
{
    struct nameserver *ns = req->user;
    guard_run(&ns->guard, req, row);
}

static void on_frame(struct conn *conn, const uint8_t *frame, size_t len)
{
    struct nameserver *ns = ((const struct door *)conn_user(conn))->ns;
    (void)dispatch_frame(&ns->dispatch, conn, frame, len); /* a bad frame has closed conn */
}

static void on_close(struct conn *conn, int why)
{
    struct nameserver *ns = ((const struct door *)conn_user(conn))->ns;
    /* Only connections that registered a broker have data (handle_register) and need a search of the routes. */
    if (!conn_data(conn))
        return;
    strangers_remove(&ns->strangers, conn_id(conn));
    routes_conn_closed(ns->routes, conn_id(conn), on_gone,
                       (void *)(uintptr_t)(why == 0 ? "connection closed here" : err_text(why)));
}

static const struct conn_ops conn_ops = {.on_frame = on_frame, .on_close = on_close};

static int open_door(struct nameserver *ns, struct str name, const char *host, uint16_t port, struct err *err)
{
    const struct settings *s = ns->settings;
    struct conn_limits limits = {
        .frame_max_bytes = REMOTING_FRAME_MAX_BYTES,
        .frame_min_bytes = FRAME_MIN_BYTES,
        .out_max_bytes = (uint32_t)s->conn_out_max_bytes,
        .idle_ms = (uint32_t)s->conn_idle_s * 1000,
        .conns_max = (uint32_t)s->conns_max,
        .all_max_bytes = (uint64_t)s->conns_max_bytes,
        .proxy_senders = s->proxy_senders,
        .tls = ns->tls,
        .answer_plain = dispatch_answer_plain,
        .threads = ns->threads,
    };

    struct door *door = &ns->doors[ns->door_count];
    *door = (struct door){.ns = ns, .name = name};
    int rc = listener_open(ns->loop, host, port, &conn_ops, &limits, door, &door->listener, err);
    ns->door_count += rc == 0;
    return rc;
}

static int listen_for_all(struct nameserver *ns, struct err *err)
{
    const struct settings *s = ns->settings;
    struct str more = str_of(s->listeners), name, address;
    struct err why;
    if (addr_list_check(more, &why) != 0)
        return err_set(err, ERR_INVALID, "listeners: %s", why.text);
    int rc = proxy_header_check_setting(s->proxy_senders, err);
    if (rc != 0)
        return rc;
    rc = open_door(ns, STR(""), s->listen_host, (uint16_t)s->listen_port, err);
    if (rc != 0)
        return err_set(err, rc, "listenHost, listenPort: %s", err->text);
    while (rc == 0 && addr_list_next(&more, &name, &address)) {
        char host[ADDR_HOST_MAX];
        uint16_t port;
        ENSURE(addr_split(address, host, sizeof host, &port) == 0);
        rc = open_door(ns, name, host, port, err);
    }
    return rc == 0 ? 0 : err_set(err, rc, "listeners: %s", err->text);
}

/* ---- time and signals ---- */

static void scan_later(struct nameserver *ns)
{
    ns->scan_due_ms = loop_now_ms(ns->loop) + (uint64_t)ns->settings->scan_ms;
    timer_start(&ns->scan, (uint32_t)ns->settings->scan_ms);
}

static void on_scan(void *arg)
{
    struct nameserver *ns = arg;
    uint64_t now_ms = loop_now_ms(ns->loop);
    if (now_ms > ns->scan_due_ms)
        ns->slept_ms += now_ms - ns->scan_due_ms; /* the timer is late by what we slept */
    scan_later(ns); /* Until then nameserver_now_ms would subtract the sleep twice, and might wrap around. */
    routes_expire(ns->routes, nameserver_now_ms(ns), on_gone, (void *)(uintptr_t)"silent");
    guard_hang_up(&ns->guard);
}

static void on_stop_signal(void *arg)
{
    struct nameserver *ns = arg;
    if (ns->stopping)
        return;
    ns->stopping = true;
    loop_stop(ns->loop);
}

/* ---- life ---- */

static void open_audit(struct nameserver *ns, const char *kv_path)
{
    const char *slash = strrchr(kv_path, '/');
    char dir[PATH_MAX_BYTES], server[32];
    snprintf(dir, sizeof dir, "%.*saudit", slash ? (int)(slash - kv_path) + 1 : 0, kv_path);
    snprintf(server, sizeof server, "nameserver:%u", (unsigned)ns->settings->listen_port);
    ns->audit = audit_new(ns->loop, &ns->settings->audit, dir, server);
}

static int open_files(struct nameserver *ns, struct err *err)
{
    const char *home = getenv("HOME");
    char at_home[PATH_MAX_BYTES];
    snprintf(at_home, sizeof at_home, "%s/namesrv/kvConfig.json", home ? home : "");
    const char *kv_path = ns->settings->kv_path ? ns->settings->kv_path : at_home;
    daemon_warn_if_relative("kvConfigPath", kv_path);
    open_audit(ns, kv_path);
    return kv_store_open(kv_path, ns->worker, &ns->kv, err);
}

int nameserver_new(struct conf *conf, struct nameserver **out, struct err *err)
{
    struct nameserver *ns = mem_new(1, sizeof *ns);
    ns->conf = conf;
    ns->settings = conf->settings;
    ns->loop = loop_new();
    /* With several threads glibc makes an arena of memory for each. Here one thread frees what the other
     * allocates, so a second one would only cost memory. Network threads need their own. */
    if (tls_server_mode(&ns->settings->tls) == TLS_DISABLED)
        (void)mallopt(M_ARENA_MAX, 1);
    ns->threads = net_threads_for_remoting(ns->loop, (int32_t)ns->settings->net_threads);
    ns->worker = worker_new(ns->loop, "kv", 1);
    ns->routes = routes_new();
    ns->clusters = clusters_new(ns);
    dispatch_init(&ns->dispatch, handler_rows, handler_row_count, ns);
    ns->dispatch.run = run;
    ns->dispatch.why_not = unsupported_reason;
    timer_init(&ns->scan, ns->loop, on_scan, ns);
    int rc = open_files(ns, err);
    rc = rc != 0 ? rc : tls_server_new(&ns->settings->tls, &ns->tls, err);
    rc = rc != 0 ? rc : credentials_for_daemon(&ns->settings->tls, ns->loop, &ns->credentials, err);
    ns->guard = (struct guard){.settings = ns->settings, .routes = ns->routes, .audit = ns->audit};
    rc = rc != 0 ? rc : guard_open(&ns->guard, ns->loop, err);
    rc = rc != 0 ? rc : health_open(ns, err);
    rc = rc != 0 ? rc : listen_for_all(ns, err);
    if (rc != 0) {
        nameserver_free(ns);
        return rc;
    }
    loop_on_signal(ns->loop, SIGTERM, on_stop_signal, ns);
    loop_on_signal(ns->loop, SIGINT, on_stop_signal, ns);
    scan_later(ns);
    *out = ns;
    return 0;
}

void nameserver_run(struct nameserver *ns)
{
    ns->started_ms = loop_now_ms(ns->loop);
    LOG_INFO("nameserver started", "host=%s port=%u",
             ns->settings->listen_host ? ns->settings->listen_host : "*", nameserver_port(ns));
    loop_run(ns->loop);
    LOG_INFO("nameserver stopped", "brokers=%u topics=%u", routes_member_count(ns->routes),
             routes_topic_count(ns->routes));
}

uint16_t nameserver_port(const struct nameserver *ns)
{
    return listener_port(ns->doors[0].listener);
}

void nameserver_free(struct nameserver *ns)
{
    http_close(ns->http);
    for (uint32_t i = 0; i < ns->door_count; i++)
        listener_pause(ns->doors[i].listener);
    guard_close(&ns->guard);
    if (ns->kv)
        kv_store_stop(ns->kv);
    worker_free(ns->worker);
    loop_turn(ns->loop, 0); /* the last change is answered */
    for (uint32_t i = 0; i < ns->door_count; i++)
        listener_close(ns->doors[i].listener);
    timer_release(&ns->scan);
    loop_turn(ns->loop, 0); /* connections that were closed are freed */
    clusters_free(ns->clusters);
    audit_free(ns->audit);
    loop_free(ns->loop);
    credentials_free(ns->credentials);
    tls_unref(ns->tls);
    dispatch_release(&ns->dispatch);
    if (ns->kv)
        kv_store_close(ns->kv);
    routes_free(ns->routes);
    free(ns);
}
