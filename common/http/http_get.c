/* http_get.c - a blocking HTTP client. It speaks HTTP/1.0, because the answer to that comes without chunks. */
#include "common/http/http_get.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"

#define CONNECT_MS        1000u /* This limits the wait for one address when the host has another. */
#define REQUEST_MAX_BYTES 32768u

static int wait_for(const struct http_get *get, int fd, short events, uint64_t end_ms, struct err *err)
{
    for (uint64_t now_ms; (now_ms = clock_mono_ms()) < end_ms;)
        if (poll(&(struct pollfd){.fd = fd, .events = events}, 1, (int)(end_ms - now_ms)) > 0)
            return 0;
    return err_set(err, ERR_TIMEOUT, "no whole answer within %u ms", get->timeout_ms);
}

static int send_to(const struct http_get *get, int fd, const struct addrinfo *to, uint64_t end_ms,
                   struct err *err)
{
    if (fd < 0 || (connect(fd, to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS))
        return err_set(err, ERR_IO, "cannot connect: %m");
    struct bld request = bld_of(REQUEST_MAX_BYTES);
    bld_fmt(&request, "GET %s%.*s HTTP/1.0\r\nHost: %.*s\r\n\r\n", str_starts(get->target, "/") ? "" : "/",
            (int)get->target.len, get->target.p, (int)get->authority.len, get->authority.p);
    int rc = request.full ? err_set(err, ERR_TOO_LARGE, "the URL is too long")
                          : wait_for(get, fd, POLLOUT, end_ms, err);
    /* An empty socket has room for so little. When connecting has failed, send(2) says why. */
    if (rc == 0 && send(fd, request.b->data, request.b->len, MSG_NOSIGNAL) != (ssize_t)request.b->len)
        rc = err_set(err, ERR_IO, "cannot connect: %m");
    bld_drop(&request);
    return rc;
}

/* `answer` has a NUL behind it. ERR_AGAIN: more must come. A body that is cut short is an error, because it could
 * look like a whole one. */
static int find_body(const struct http_get *get, struct str answer, bool ended, struct str *body,
                     struct err *err)
{
    static const char length_header[] = "\r\nContent-Length:";
    const char *gap = strstr(answer.p, "\r\n\r\n");
    if (!gap && !ended)
        return ERR_AGAIN;
    char status[4];
    if (!gap || sscanf(answer.p, "HTTP/1.%*1[01] %3[0-9]", status) != 1)
        return err_set(err, ERR_MALFORMED, "the answer is not HTTP");
    if (strcmp(status, "200") != 0 && !get->any_status)
        return err_set(err, ERR_IO, "HTTP status %s", status);
    *body = (struct str){gap + 4, answer.len - (size_t)(gap + 4 - answer.p)};
    const char *header = strcasestr(answer.p, length_header);
    if (!header || header > gap)
        return ended ? 0 : ERR_AGAIN;
    unsigned long long length = strtoull(header + strlen(length_header), NULL, 10);
    if (body->len < length && !ended)
        return ERR_AGAIN;
    return body->len == length ? 0 : err_set(err, ERR_MALFORMED, "the body does not fit its Content-Length");
}

static int receive(const struct http_get *get, int fd, uint64_t end_ms, struct buf **out, struct err *err)
{
    /* One byte more than is allowed shows that there is too much, and a NUL follows. */
    struct buf *answer = buf_new((size_t)get->max_bytes + 2);
    struct str body = {0};
    int rc = ERR_AGAIN;
    while (rc == ERR_AGAIN && (rc = wait_for(get, fd, POLLIN, end_ms, err)) == 0) {
        ssize_t n = read(fd, answer->data + answer->len, get->max_bytes + 1 - answer->len);
        answer->len += n > 0 ? (uint32_t)n : 0;
        answer->data[answer->len] = '\0';
        if (n < 0)
            rc = errno == EINTR || errno == EAGAIN ? ERR_AGAIN : err_set(err, ERR_IO, "cannot read: %m");
        else if (answer->len > get->max_bytes)
            rc = err_set(err, ERR_TOO_LARGE, "longer than %u bytes", get->max_bytes);
        else
            rc = find_body(get, buf_str(answer), n == 0, &body, err);
    }
    *out = rc == 0 ? buf_copy(body.p, body.len) : NULL;
    buf_unref(answer);
    return rc;
}

int http_get(const struct http_get *get, struct buf **body, struct err *err)
{
    *body = NULL;
    char port[sizeof "65535"];
    snprintf(port, sizeof port, "%u", get->port);
    struct addrinfo *found, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    int rc = getaddrinfo(get->host, port, &hints, &found);
    if (rc != 0)
        return err_set(err, ERR_NOT_FOUND, "cannot look up the name: %s", gai_strerror(rc));
    uint64_t end_ms = clock_mono_ms() + get->timeout_ms;
    bool sent = false;
    for (const struct addrinfo *to = found; to && !sent; to = to->ai_next) {
        uint64_t soon_ms = clock_mono_ms() + CONNECT_MS;
        int fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        rc = send_to(get, fd, to, to->ai_next && soon_ms < end_ms ? soon_ms : end_ms, err);
        sent = rc == 0;
        if (sent)
            rc = receive(get, fd, end_ms, body, err);
        if (fd >= 0)
            close(fd);
    }
    freeaddrinfo(found);
    return rc;
}
