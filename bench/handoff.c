/*
 * handoff.c - what the way over a network thread costs a plain connection. A server that decodes sends of 1 KiB and
 * answers each at once, and a client on a thread of its own; no log, no disk.
 *
 *   handoff loop|threads CONNECTIONS WINDOW SECONDS
 *
 * Prints one line of JSON: requests a second, and processor time for each in the server's loop and in the whole server.
 */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/thread.h"
#include "common/net/net_threads.h"
#include "common/protocol/codes.h"
#include "common/protocol/remoting_note.h"
#include "common/rpc/dispatch.h"

#define BODY_BYTES 1024

static const struct conn_limits limits = {.frame_max_bytes = REMOTING_FRAME_MAX_BYTES,
                                          .frame_min_bytes = 8,
                                          .out_max_bytes = REMOTING_FRAME_MAX_BYTES,
                                          .conns_max = 4096};

static double used_us(clockid_t clock)
{
    struct timespec t;
    ENSURE(clock_gettime(clock, &t) == 0);
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static void on_close(struct conn *conn, int why)
{
    (void)conn, (void)why;
}

static void stop(void *loop)
{
    loop_stop(loop);
}

/* ---- the client ---- */

struct client {
    struct loop *loop;
    struct buf *request;
    double used_us;
};

static void on_answer(struct conn *conn, const uint8_t *frame, size_t len)
{
    (void)frame, (void)len;
    const struct client *c = conn_user(conn);
    conn_write_buf(conn, buf_ref(c->request));
}

/* With the fields of a Java client. */
static struct buf *send_request(void)
{
    static const char *const fields[][2] = {
        {"a", "producers"},
        {"b", "orders"},
        {"c", "TBW102"},
        {"d", "4"},
        {"e", "3"},
        {"f", "0"},
        {"g", "1700000000000"},
        {"h", "0"},
        {"j", "0"},
        {"k", "false"},
        {"m", "false"},
        {"i", "UNIQ_KEY\0017F0000010001B4AAC2B3C0A8000100F1\002WAIT\001true\002"}};
    static const char body[BODY_BYTES];
    struct remoting_out out;
    struct buf *frame;
    remoting_request(&out, REMOTING_JSON, SEND_MESSAGE_V2, 1, false);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        remoting_put_str(&out, fields[i][0], str_of(fields[i][1]));
    ENSURE(remoting_encode(&out, body, sizeof body, &frame) == 0);
    return frame;
}

static void connect_all(struct client *c, uint16_t port, int connections, int window)
{
    static const struct conn_ops ops = {.on_frame = on_answer, .on_close = on_close};
    for (int i = 0; i < connections; i++) {
        struct conn *conn = conn_connect(c->loop, "127.0.0.1", port, &ops, &limits, c);
        for (int k = 0; k < window; k++)
            conn_write_buf(conn, buf_ref(c->request));
    }
}

static void *run_client(void *arg)
{
    struct client *c = arg;
    loop_run(c->loop);
    c->used_us = used_us(CLOCK_THREAD_CPUTIME_ID);
    return NULL;
}

/* ---- the server ---- */

static void on_send(struct request *req)
{
    reply_ok(&req->reply);
}

static void on_request(struct conn *conn, const uint8_t *frame, size_t len)
{
    ENSURE(dispatch_frame(conn_user(conn), conn, frame, len) == 0);
}

static uint16_t serve(struct loop *loop, struct dispatch *d, bool on_threads)
{
    static const struct dispatch_row row = ROW(SEND_MESSAGE_V2, on_send, 0);
    static const struct conn_ops ops = {.on_frame = on_request, .on_close = on_close};
    struct net_threads_options options = {.acceptors = 1, .carriers = 1, .write_note = remoting_note_write};
    struct conn_limits own = limits;
    own.threads = on_threads ? net_threads_new(loop, &options) : NULL;
    dispatch_init(d, &row, 1, NULL);
    struct listener *l;
    struct err err;
    if (listener_open(loop, "127.0.0.1", 0, &ops, &own, d, &l, &err) != 0)
        fatal("%s", err.text);
    return listener_port(l);
}

int main(int argc, char **argv)
{
    if (argc != 5 || atoi(argv[2]) < 1 || atoi(argv[3]) < 1 || atoi(argv[4]) < 1) {
        fputs("usage: handoff loop|threads CONNECTIONS WINDOW SECONDS\n", stderr);
        return 2;
    }
    static struct dispatch d;
    struct loop *loop = loop_new();
    struct client client = {.loop = loop_new(), .request = send_request()};
    connect_all(&client, serve(loop, &d, str_is(str_of(argv[1]), "threads")), atoi(argv[2]), atoi(argv[3]));
    pthread_t thread;
    ENSURE(thread_start(&thread, run_client, &client) == 0);

    struct timer over;
    timer_init(&over, loop, stop, loop);
    timer_start(&over, (uint32_t)atoi(argv[4]) * 1000);
    loop_run(loop);
    loop_stop(client.loop);
    ENSURE(pthread_join(thread, NULL) == 0);
    double requests = (double)d.requests;
    printf("{\"perSecond\":%.0f,\"loopUs\":%.3f,\"serverUs\":%.3f}\n", requests / atoi(argv[4]),
           used_us(CLOCK_THREAD_CPUTIME_ID) / requests,
           (used_us(CLOCK_PROCESS_CPUTIME_ID) - client.used_us) / requests);
    return 0;
}
