/*
 * storm.c - many TLS clients that lose their broker at the same moment, and all run to another one.
 *
 *   storm CLIENTS TOPIC FIRST_PORT NEXT_PORT
 *
 * Each client connects to 127.0.0.1:FIRST_PORT and sends one message. When all are acknowledged, "ready" is printed.
 * A client whose connection ends from then on connects to NEXT_PORT at once, with a full handshake, and sends one
 * more. When all of those are acknowledged, one line of JSON says when that was, by the monotonic clock, and how many
 * connections and sends had to be repeated. The clients stand for as many other machines, so they do as little as they
 * can (bare_tls.h).
 */
#include <errno.h>
#include <event2/event.h>
#include <event2/event_struct.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "bench/bare_tls.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/remoting.h"

#define CLIENTS_MAX 100000
#define AGAIN_MS    100
#define GIVE_UP_MS  60000u
#define WIRE_BYTES  8192u /* of one read or write */

struct client {
    enum { CLOSED, CONNECTING, SHAKING, ASKING, REFUSED, ACKNOWLEDGED } state;
    int fd;
    uint16_t port;
    struct event event;
    struct bare_tls tls;
};

static struct {
    struct event_base *base;
    struct buf *request;
    uint16_t port, next_port;
    bool storming;
    uint32_t clients, waiting, connects_again, sends_again;
} all;

static void on_event(evutil_socket_t fd, short what, void *arg);

/* `what` 0: AGAIN_MS. */
static void await(struct client *c, short what)
{
    static const struct timeval again = {0, AGAIN_MS * 1000};
    ENSURE(event_assign(&c->event, all.base, what ? c->fd : -1, what, on_event, c) == 0);
    ENSURE(event_add(&c->event, what ? NULL : &again) == 0);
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

static void begin_again(struct client *c)
{
    close(c->fd);
    all.connects_again++;
    c->state = CLOSED;
    await(c, 0);
}

static void say_hello(struct client *c)
{
    if (send(c->fd, bare.hello, sizeof bare.hello, MSG_NOSIGNAL) > 0) {
        c->state = SHAKING;
        await(c, EV_READ);
    } else if (errno == EAGAIN) {
        c->state = CONNECTING;
        await(c, EV_WRITE);
    } else {
        begin_again(c);
    }
}

static void begin(struct client *c)
{
    struct sockaddr_in to = {AF_INET, htons(all.port), {htonl(INADDR_LOOPBACK)}, {0}};
    int one = 1;
    c->port = all.port;
    c->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (c->fd < 0)
        fatal("no socket: %s", strerror(errno));
    /* Our port may be one on which the killed broker wants to listen again. */
    ENSURE(setsockopt(c->fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) == 0);
    if (connect(c->fd, (struct sockaddr *)&to, sizeof to) == 0 || errno == EINPROGRESS)
        say_hello(c);
    else
        begin_again(c);
}

/* `hello`: the server's part of the handshake, if that is still to be finished. */
static void ask(struct client *c, uint8_t *hello, size_t hello_len)
{
    uint8_t bytes[WIRE_BYTES];
    struct wr w = wr_of(bytes, sizeof bytes);
    if (hello)
        bare_finish(&c->tls, hello, hello + hello_len, &w);
    bare_seal(&c->tls, RECORD_DATA, all.request->data, all.request->len, &w);
    (void)send(c->fd, bytes, (size_t)(w.p - bytes), MSG_NOSIGNAL); /* the next read tells of a failure */
    c->state = ASKING;
    await(c, EV_READ);
}

static void take_answer(struct client *c, uint8_t *bytes, size_t len)
{
    static struct remoting_cmd answer;
    uint8_t type;
    struct str frame = bare_open(&c->tls, &bytes, bytes + len, &type);
    if (type != RECORD_DATA) { /* an alert */
        begin_again(c);
        return;
    }
    ENSURE(remoting_decode((const uint8_t *)frame.p, frame.len, &answer, NULL) == 0);
    ENSURE(answer.flag & REMOTING_FLAG_RESPONSE);
    if (answer.code != RC_SUCCESS) {
        all.sends_again++;
        c->state = REFUSED;
        await(c, 0);
        return;
    }
    c->state = ACKNOWLEDGED;
    await(c, EV_READ);
    if (--all.waiting == 0)
        all_acknowledged();
}

static void on_readable(struct client *c)
{
    uint8_t bytes[WIRE_BYTES];
    ssize_t n = read(c->fd, bytes, sizeof bytes);
    if (c->state == ACKNOWLEDGED) {
        if (n > 0 || !all.storming || c->port == all.next_port)
            fatal("a connection that stood has ended");
        close(c->fd);
        begin(c);
    } else if (n <= 0) {
        begin_again(c);
    } else if (c->state == SHAKING) {
        ask(c, bytes, (size_t)n);
    } else {
        take_answer(c, bytes, (size_t)n);
    }
}

static void on_event(evutil_socket_t fd, short what, void *arg)
{
    (void)fd, (void)what;
    struct client *c = arg;
    if (c->state == CLOSED)
        begin(c);
    else if (c->state == CONNECTING)
        say_hello(c);
    else if (c->state == REFUSED)
        ask(c, NULL, 0);
    else
        on_readable(c);
}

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

int main(int argc, char **argv)
{
    if (argc != 5 || atoi(argv[1]) < 1 || atoi(argv[1]) > CLIENTS_MAX) {
        fputs("usage: storm CLIENTS TOPIC FIRST_PORT NEXT_PORT\n", stderr);
        return 2;
    }
    struct rlimit files;
    ENSURE(getrlimit(RLIMIT_NOFILE, &files) == 0);
    files.rlim_cur = files.rlim_max;
    ENSURE(setrlimit(RLIMIT_NOFILE, &files) == 0);

    bare_start();
    all.base = event_base_new();
    all.waiting = all.clients = (uint32_t)atoi(argv[1]);
    all.request = send_request(argv[2]);
    all.port = (uint16_t)atoi(argv[3]);
    all.next_port = (uint16_t)atoi(argv[4]);

    struct client *clients = mem_new(all.clients, sizeof *clients);
    for (struct client *c = clients; c < clients + all.clients; c++)
        begin(c);
    event_base_loopexit(all.base, &(struct timeval){GIVE_UP_MS / 1000, 0});
    event_base_dispatch(all.base);
    fatal("%u of %u clients have no answer after %u ms", all.waiting, all.clients, GIVE_UP_MS);
}
