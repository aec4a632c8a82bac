/*
 * barelog.c - the least that can answer mqperf from a log synced on two of three replicas: the machine's yardstick.
 *
 *   barelog PORT DIR
 *
 * The leader sends all requests of a turn to two followers. Each of the three processes appends them to a new file with
 * O_DIRECT and calls fdatasync, and the answers leave when the leader and one follower are done. There is no checksum,
 * index, election or recovery. It listens on 127.0.0.1.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "common/base/mem.h"

#define BLOCK_BYTES  4096u
#define READ_BYTES   (256u << 10) /* The largest request, and the most that one connection adds to a batch. */
#define BATCH_BYTES  (4u << 20)
#define EVENTS_MAX   1024
#define FOLLOWERS    2
#define HEADER_BYTES 21u  /* A binary header without remark and fields. */
#define REMARK_BYTES 160u /* The remark makes an answer about as long as a broker's. */

/* These are offsets in a remoting frame with a binary header. */
enum { AT_ENCODING = 4, AT_HEADER = 8, AT_OPAQUE = 13, AT_FLAGS = 17, AT_REMARK_LENGTH = 21, AT_REMARK = 25 };

struct connection {
    int fd;
    size_t in_len, out_len;
    char in[READ_BYTES], out[4 * READ_BYTES];
};
static _Alignas(BLOCK_BYTES) char batch[BATCH_BYTES]; /* It begins with its length. */
static struct pollfd followers[FOLLOWERS];
static char route[512];
static size_t route_len;
static int log_fd;

static void require(bool succeeded, const char *action)
{
    if (!succeeded)
        fatal("cannot %s: %s", action, strerror(errno));
}

static void open_log(const char *dir)
{
    log_fd = open(dir, O_TMPFILE | O_RDWR | O_DIRECT, 0600);
    require(log_fd >= 0, "create the log");
}

static void store(size_t len)
{
    len = (len + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
    require(write(log_fd, batch, len) == (ssize_t)len && fdatasync(log_fd) == 0, "write the log");
}

static int set_no_delay(int fd)
{
    require(fd >= 0, "open a socket");
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return fd;
}

static _Noreturn void follow(const struct sockaddr_in *leader, const char *dir)
{
    int fd = set_no_delay(socket(AF_INET, SOCK_STREAM, 0));
    require(connect(fd, (const struct sockaddr *)leader, sizeof *leader) == 0, "connect to the leader");
    open_log(dir);
    while (recv(fd, batch, 4, MSG_WAITALL) == 4 &&
           recv(fd, batch + 4, get_be32(batch) - 4, MSG_WAITALL) > 0) {
        store(get_be32(batch));
        send(fd, "", 1, MSG_NOSIGNAL);
    }
    exit(0);
}

static void replicate(size_t len)
{
    static uint64_t batches, acknowledged[FOLLOWERS];
    put_be32(batch, (uint32_t)len);
    for (int i = 0; i < FOLLOWERS; i++)
        require(send(followers[i].fd, batch, len, MSG_NOSIGNAL) == (ssize_t)len, "send to a follower");
    store(len);
    for (batches++; acknowledged[0] < batches && acknowledged[1] < batches;) {
        poll(followers, FOLLOWERS, -1);
        for (int i = 0; i < FOLLOWERS; i++)
            if (followers[i].revents) {
                char acks[BLOCK_BYTES];
                ssize_t n = read(followers[i].fd, acks, sizeof acks);
                require(n > 0, "read from a follower");
                acknowledged[i] += (uint64_t)n;
            }
    }
}

/* A binary request gets a plain success, and a JSON request gets the route. */
static void answer(struct connection *c, const char *frame, size_t len)
{
    bool binary = frame[AT_ENCODING] == 1;
    size_t header = HEADER_BYTES + REMARK_BYTES, body = binary ? 0 : route_len;
    const char *opaque = binary ? frame + AT_OPAQUE : memmem(frame, len, "\"opaque\":", 9);
    if (!opaque || c->out_len + AT_HEADER + header + body > sizeof c->out)
        fatal("a request is not one of mqperf's");
    char *p = memset(c->out + c->out_len, 0, AT_HEADER + header);
    put_be32(p, (uint32_t)(4 + header + body));
    put_be32(p + AT_ENCODING, 1u << 24 | (uint32_t)header);
    put_be32(p + AT_OPAQUE, binary ? get_be32(opaque) : (uint32_t)strtol(opaque + 9, NULL, 10));
    put_be32(p + AT_FLAGS, 1);
    put_be32(p + AT_REMARK_LENGTH, REMARK_BYTES);
    memset(p + AT_REMARK, 'x', REMARK_BYTES);
    memcpy(p + AT_HEADER + header, route, body);
    c->out_len += AT_HEADER + header + body;
}

/* Copies the complete requests to `to`, prepares their answers, and returns their length. */
static size_t receive(struct connection *c, char *to)
{
    ssize_t n = read(c->fd, c->in + c->in_len, READ_BYTES - c->in_len);
    if (n <= 0) {
        close(c->fd);
        c->fd = -1;
        return 0;
    }
    size_t at = 0, end = c->in_len + (size_t)n;
    for (size_t len; end - at >= 4 && (len = 4 + (size_t)get_be32(c->in + at)) <= end - at; at += len)
        answer(c, c->in + at, len);
    memcpy(to, c->in, at);
    c->in_len = end - at;
    memmove(c->in, c->in + at, c->in_len);
    return at;
}

static void serve_batch(int poller, int listener)
{
    struct epoll_event e[EVENTS_MAX];
    size_t len = 4;
    int n = epoll_wait(poller, e, EVENTS_MAX, -1), taken = 0;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): epoll holds the pointer to each connection. */
    for (; taken < n && len + READ_BYTES <= BATCH_BYTES; taken++) {
        if (e[taken].data.ptr) {
            len += receive(e[taken].data.ptr, batch + len);
            continue;
        }
        struct connection *c = mem_new(1, sizeof *c);
        c->fd = set_no_delay(accept(listener, NULL, NULL));
        epoll_ctl(poller, EPOLL_CTL_ADD, c->fd, &(struct epoll_event){EPOLLIN, {c}});
    }
    if (len > 4)
        replicate(len);
    for (int i = 0; i < taken; i++) {
        struct connection *c = e[i].data.ptr;
        if (c && c->fd < 0) {
            free(c);
        } else if (c && c->out_len > 0) {
            send(c->fd, c->out, c->out_len, MSG_NOSIGNAL);
            c->out_len = 0;
        }
    }
}

int main(int argc, char **argv)
{
    long port = argc == 3 ? strtol(argv[1], NULL, 10) : 0;
    if (port < 1 || port > UINT16_MAX)
        fatal("usage: barelog PORT DIR");
    route_len = (size_t)snprintf(
        route, sizeof route,
        "{\"brokerDatas\":[{\"brokerName\":\"b\",\"brokerAddrs\":{\"0\":\"127.0.0.1:%ld\"}}],"
        "\"queueDatas\":[{\"brokerName\":\"b\",\"readQueueNums\":8,\"writeQueueNums\":8,\"perm\":6}]}",
        port);
    struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int listener = set_no_delay(socket(AF_INET, SOCK_STREAM, 0));
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    require(bind(listener, (struct sockaddr *)&at, sizeof at) == 0 && listen(listener, SOMAXCONN) == 0,
            "listen");
    for (int i = 0; i < FOLLOWERS; i++) {
        pid_t child = fork();
        require(child >= 0, "start a follower");
        if (child == 0) {
            close(listener);
            follow(&at, argv[2]);
        }
        followers[i] = (struct pollfd){set_no_delay(accept(listener, NULL, NULL)), POLLIN, 0};
    }
    open_log(argv[2]);
    int poller = epoll_create1(0);
    epoll_ctl(poller, EPOLL_CTL_ADD, listener, &(struct epoll_event){EPOLLIN, {NULL}});
    puts("listening");
    fflush(stdout);
    for (;;)
        serve_batch(poller, listener);
}
