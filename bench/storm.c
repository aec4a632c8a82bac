/*
 * storm.c - many TLS clients that lose their broker at the same moment, and all run to another one.
 *
 *   storm CLIENTS TOPIC FIRST_PORT NEXT_PORT [CA_FILE]
 *
 * Each client connects to 127.0.0.1:FIRST_PORT and sends one message. When all are acknowledged, "ready" is printed.
 * A client whose connection ends from then on connects to NEXT_PORT at once, with a full handshake, and sends one
 * more. When all of those are acknowledged, one line of JSON says when that was, by the monotonic clock, and how many
 * connections and sends had to be repeated. Without CA_FILE the broker's certificate is not verified, which leaves more
 * of a shared machine to the broker.
 */
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/codes.h"
#include "common/conn.h"
#include "common/mem.h"
#include "common/remoting.h"
#include "common/tls.h"

#define CLIENTS_MAX 100000
#define PATIENCE_MS 30000u /* for connecting and for a handshake: giving up would only add work */
#define AGAIN_MS    100u
#define GIVE_UP_MS  60000u

struct client {
    struct conn *conn;
    struct timer again;
    bool acknowledged;
};

static struct {
    struct loop *loop;
    struct conn_limits limits;
    struct buf *request;
    uint16_t port, next_port;
    bool storming;
    uint32_t clients, waiting, connects_again, sends_again;
} all;

static const struct conn_ops ops;

static void send_one(void *arg)
{
    struct client *c = arg;
    if (!c->conn)
        c->conn = conn_connect(all.loop, "127.0.0.1", all.port, &ops, &all.limits, c);
    conn_write_buf(c->conn, buf_ref(all.request));
}

static void all_acknowledged(void)
{
    if (all.storming) {
        printf("{\"backAtMs\":%llu,\"connectsAgain\":%u,\"sendsAgain\":%u}\n",
               (unsigned long long)clock_mono_ms(), all.connects_again, all.sends_again);
        fflush(stdout);
        sleep(GIVE_UP_MS / 1000); /* closing now would be work for a broker that still serves other storms */
        exit(0);
    }
    all.storming = true;
    all.port = all.next_port;
    all.waiting = all.clients;
    all.connects_again = all.sends_again = 0;
    puts("ready");
    fflush(stdout);
}

static void on_frame(struct conn *conn, const uint8_t *frame, size_t len)
{
    static struct remoting_cmd answer;
    struct client *c = conn_user(conn);
    struct err err;
    ENSURE(remoting_decode(frame, len, &answer, &err) == 0);
    if (!(answer.flag & REMOTING_FLAG_RESPONSE))
        return;
    if (answer.code != RC_SUCCESS) {
        all.sends_again++;
        timer_start(&c->again, AGAIN_MS);
        return;
    }
    c->acknowledged = true;
    if (--all.waiting == 0)
        all_acknowledged();
}

static void on_close(struct conn *conn, int why)
{
    (void)why;
    struct client *c = conn_user(conn);
    c->conn = NULL;
    if (!c->acknowledged) {
        all.connects_again++;
        timer_start(&c->again, AGAIN_MS);
        return;
    }
    if (!all.storming || ntohs(conn_peer_addr(conn)->sin_port) == all.next_port)
        fatal("a connection that stood has ended: %s", conn_why_text(conn));
    c->acknowledged = false;
    send_one(c);
}

static const struct conn_ops ops = {.on_frame = on_frame, .on_close = on_close};

static struct buf *send_request(const char *topic)
{
    static const char *const fields[][2] = {{"a", "storm"}, {"c", "TBW102"}, {"d", "4"}, {"e", "0"},
                                            {"f", "0"},     {"g", "1000"},   {"h", "0"}, {"j", "0"}};
    struct remoting_out out;
    struct buf *frame;
    remoting_request(&out, REMOTING_JSON, SEND_MESSAGE_V2, 1, false);
    remoting_put_str(&out, "b", str_of(topic));
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        remoting_put_str(&out, fields[i][0], str_of(fields[i][1]));
    ENSURE(remoting_encode(&out, "here", 4, &frame) == 0);
    return frame;
}

static void give_up(void *arg)
{
    (void)arg;
    fatal("%u of %u clients have no answer after %u ms", all.waiting, all.clients, GIVE_UP_MS);
}

int main(int argc, char **argv)
{
    if (argc < 5 || argc > 6 || atoi(argv[1]) < 1 || atoi(argv[1]) > CLIENTS_MAX) {
        fputs("usage: storm CLIENTS TOPIC FIRST_PORT NEXT_PORT [CA_FILE]\n", stderr);
        return 2;
    }
    struct rlimit files;
    ENSURE(getrlimit(RLIMIT_NOFILE, &files) == 0);
    files.rlim_cur = files.rlim_max;
    ENSURE(setrlimit(RLIMIT_NOFILE, &files) == 0);

    all.loop = loop_new();
    all.waiting = all.clients = (uint32_t)atoi(argv[1]);
    all.request = send_request(argv[2]);
    all.port = (uint16_t)atoi(argv[3]);
    all.next_port = (uint16_t)atoi(argv[4]);
    all.limits = (struct conn_limits){.frame_max_bytes = REMOTING_FRAME_MAX_BYTES,
                                      .frame_min_bytes = 8,
                                      .out_max_bytes = REMOTING_FRAME_MAX_BYTES,
                                      .connect_ms = PATIENCE_MS,
                                      .handshake_ms = PATIENCE_MS};
    struct tls_options options = {.use = "client", .trust_path = argv[5], .any_certificate = !argv[5]};
    struct err err;
    if (tls_new(&options, &all.limits.tls, &err) != 0)
        fatal("%s", err.text);

    struct client *clients = mem_new(all.clients, sizeof *clients);
    for (struct client *c = clients; c < clients + all.clients; c++) {
        timer_init(&c->again, all.loop, send_one, c);
        send_one(c);
    }
    struct timer too_long;
    timer_init(&too_long, all.loop, give_up, NULL);
    timer_start(&too_long, GIVE_UP_MS);
    loop_run(all.loop);
}
