/* namesrv_source.c - see namesrv_source.h. */
#include "common/rpc/namesrv_source.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/text/user_file.h"

#define HTTP_PORT       80
#define HTTP_CONNECT_MS 1000u /* for one address, when the host has another */

/* An HTTP answer, with a NUL behind it. One byte more than is allowed shows that there is too much. */
struct text {
    size_t len;
    char bytes[NAMESRV_ANSWER_MAX_BYTES + 2];
};

static int fail_errno(struct err *err, const char *what)
{
    return err_set(err, ERR_IO, "%s: %m", what);
}

/* One read(2). *ended: nothing more will come. */
static int read_more(int fd, struct text *t, bool *ended, struct err *err)
{
    ssize_t n = read(fd, t->bytes + t->len, NAMESRV_ANSWER_MAX_BYTES + 1 - t->len);
    if (n < 0)
        return errno == EINTR || errno == EAGAIN ? 0 : fail_errno(err, "cannot read");
    *ended = n == 0;
    t->len += (size_t)n;
    t->bytes[t->len] = '\0';
    if (t->len > NAMESRV_ANSWER_MAX_BYTES)
        return err_set(err, ERR_TOO_LARGE, "longer than %u bytes", NAMESRV_ANSWER_MAX_BYTES);
    return 0;
}

/* `text` has a NUL behind it. */
static int take_addresses(struct str text, struct addresses *out, struct err *err)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]";
    uint32_t line = 1;
    for (const char *p = text.p; p < text.p + text.len;) {
        size_t blank_len = user_blank_len((struct str){p, (size_t)(text.p + text.len - p)});
        if (*p == '#') {
            p += strcspn(p, "\n");
        } else if (*p != '\0' && strchr(";, \t\r\n", *p)) {
            line += *p++ == '\n';
        } else if (blank_len > 0) {
            p += blank_len;
        } else {
            struct str word = {p, strspn(p, allowed)};
            int rc = addresses_add(out, word, err);
            if (rc == ERR_INVALID)
                return err_set(err, ERR_MALFORMED, "line %u has something that is not host:port", line);
            if (rc != 0)
                return rc;
            p += word.len;
        }
    }
    return 0;
}

/* ---- file ---- */

static int read_file(const char *path, struct addresses *out, struct err *err)
{
    struct str text;
    int rc = user_file_read(path, NAMESRV_ANSWER_MAX_BYTES, &text, err);
    rc = rc != 0 ? rc : take_addresses(text, out, err);
    user_file_free(text);
    return rc;
}

/* ---- DNS ---- */

/* freeaddrinfo(*out). */
static int look_up(const struct namesrv_source *s, struct addrinfo **out, struct err *err)
{
    char port[sizeof "65535"];
    snprintf(port, sizeof port, "%u", s->port);
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    int rc = getaddrinfo(s->host, port, &hints, out);
    return rc == 0 ? 0 : err_set(err, ERR_NOT_FOUND, "cannot look up the name: %s", gai_strerror(rc));
}

static int add_family(const struct addrinfo *found, int family, struct addresses *out, struct err *err)
{
    int rc = 0;
    for (; found && rc == 0; found = found->ai_next) {
        if (found->ai_family != family)
            continue;
        union addr addr;
        char text[ADDR_TEXT_MAX];
        memcpy(&addr, found->ai_addr, found->ai_addrlen);
        addr_text(&addr, text);
        rc = addresses_add(out, str_of(text), err);
    }
    return rc;
}

static int compare_texts(const void *a, const void *b)
{
    return strcmp(a, b);
}

static int read_dns(const struct namesrv_source *s, struct addresses *out, struct err *err)
{
    struct addrinfo *found;
    int rc = look_up(s, &found, err);
    if (rc != 0)
        return rc;
    rc = add_family(found, AF_INET, out, err);
    if (rc == 0 && out->count == 0)
        rc = add_family(found, AF_INET6, out, err);
    freeaddrinfo(found);
    qsort(out->at, out->count, sizeof out->at[0], compare_texts); /* DNS servers rotate their answers */
    return rc;
}

/* ---- HTTP ---- */

static int wait_for(int fd, short events, uint64_t end_ms, struct err *err)
{
    for (uint64_t now_ms; (now_ms = clock_mono_ms()) < end_ms;)
        if (poll(&(struct pollfd){.fd = fd, .events = events}, 1, (int)(end_ms - now_ms)) > 0)
            return 0;
    return err_set(err, ERR_TIMEOUT, "no whole answer within %u ms", NAMESRV_HTTP_TIMEOUT_MS);
}

/* Connects and sends the request. The caller closes *fd unless it is negative, also after an error. */
static int send_to(const struct addrinfo *to, struct str request, uint64_t end_ms, int *fd, struct err *err)
{
    *fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (*fd < 0 || (connect(*fd, to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS))
        return fail_errno(err, "cannot connect");
    int rc = wait_for(*fd, POLLOUT, end_ms, err);
    /* An empty socket has room for so little. When connecting has failed, send(2) says why. */
    if (rc == 0 && send(*fd, request.p, request.len, MSG_NOSIGNAL) != (ssize_t)request.len)
        return fail_errno(err, "cannot connect");
    return rc;
}

/* ERR_AGAIN: more must come. A body that is cut short could end in an address with half a port. */
static int find_body(const struct text *t, bool ended, struct str *body, struct err *err)
{
    static const char length_header[] = "\r\nContent-Length:";
    const char *gap = strstr(t->bytes, "\r\n\r\n");
    unsigned status;
    if (!gap && !ended)
        return ERR_AGAIN;
    if (!gap || sscanf(t->bytes, "HTTP/1.%*1[01] %3u", &status) != 1)
        return err_set(err, ERR_MALFORMED, "the answer is not HTTP");
    if (status != 200)
        return err_set(err, ERR_IO, "HTTP status %u", status);
    *body = (struct str){gap + 4, t->len - (size_t)(gap + 4 - t->bytes)};
    const char *header = strcasestr(t->bytes, length_header);
    if (!header || header > gap)
        return ended ? 0 : ERR_AGAIN;
    unsigned long long length = strtoull(header + strlen(length_header), NULL, 10);
    if (body->len < length && !ended)
        return ERR_AGAIN;
    return body->len == length ? 0 : err_set(err, ERR_MALFORMED, "the body does not fit its Content-Length");
}

static int receive(int fd, uint64_t end_ms, struct text *t, struct addresses *out, struct err *err)
{
    struct str body = {0};
    bool ended = false;
    int rc = ERR_AGAIN;
    while (rc == ERR_AGAIN) {
        rc = wait_for(fd, POLLIN, end_ms, err);
        rc = rc != 0 ? rc : read_more(fd, t, &ended, err);
        rc = rc != 0 ? rc : find_body(t, ended, &body, err);
    }
    struct str text = {0}; /* an address server usually serves a file that somebody has written */
    rc = rc != 0 ? rc : user_file_decode(body, NAMESRV_ANSWER_MAX_BYTES, &text, err);
    rc = rc != 0 ? rc : take_addresses(text, out, err);
    user_file_free(text);
    return rc;
}

/* HTTP/1.0, because the answer to that comes without chunks. */
static int read_http(const struct namesrv_source *s, struct text *t, struct addresses *out, struct err *err)
{
    struct addrinfo *found;
    int rc = look_up(s, &found, err);
    if (rc != 0)
        return rc;
    const char *host = s->name + strlen("http://"), *path = s->name + s->path_at;
    char request[2 * NAMESRV_SOURCE_MAX];
    snprintf(request, sizeof request, "GET %s%s HTTP/1.0\r\nHost: %.*s\r\n\r\n", *path == '/' ? "" : "/",
             path, (int)(path - host), host);
    uint64_t end_ms = clock_mono_ms() + NAMESRV_HTTP_TIMEOUT_MS;
    bool sent = false;
    for (const struct addrinfo *to = found; to && !sent; to = to->ai_next) {
        uint64_t soon_ms = clock_mono_ms() + HTTP_CONNECT_MS;
        int fd;
        rc = send_to(to, str_of(request), to->ai_next && soon_ms < end_ms ? soon_ms : end_ms, &fd, err);
        sent = rc == 0;
        if (sent)
            rc = receive(fd, end_ms, t, out, err);
        if (fd >= 0)
            close(fd);
    }
    freeaddrinfo(found);
    return rc;
}

/* ---- the door ---- */

static bool parse_url(struct namesrv_source *s)
{
    const char *host = s->name + strlen("http://");
    int len = (int)strcspn(host, "/?");
    s->path_at = (uint32_t)(host + len - s->name);
    char with_port[NAMESRV_SOURCE_MAX + sizeof ":80"];
    snprintf(with_port, sizeof with_port, "%.*s:%d", len, host, HTTP_PORT);
    return addr_split((struct str){host, (size_t)len}, s->host, sizeof s->host, &s->port) == 0 ||
           addr_split(str_of(with_port), s->host, sizeof s->host, &s->port) == 0;
}

int namesrv_source_parse(struct str word, struct namesrv_source *out, struct err *err)
{
    *out = (struct namesrv_source){0};
    if (!str_copy(word, out->name, sizeof out->name))
        return err_set(err, ERR_INVALID, "\"%.60s...\" is longer than %u bytes", word.p,
                       NAMESRV_SOURCE_MAX - 1);
    bool good = false;
    if (str_starts(word, "file:")) {
        out->kind = NAMESRV_FILE;
        out->path_at = strlen("file:");
        good = word.len > out->path_at;
    } else if (str_starts(word, "dns:")) {
        out->kind = NAMESRV_DNS;
        good = addr_split(str_of(out->name + strlen("dns:")), out->host, sizeof out->host, &out->port) == 0;
    } else if (str_starts(word, "http://")) {
        out->kind = NAMESRV_HTTP;
        good = parse_url(out);
    }
    if (good)
        return 0;
    return err_set(
        err, ERR_INVALID,
        "\"%.200s\" is not an address (host:port), nor file:/path, dns:name:port or http://host/path",
        out->name);
}

int namesrv_source_read(const struct namesrv_source *s, struct addresses *out, struct err *err)
{
    struct text *t = mem_new(1, sizeof *t);
    out->count = 0;
    int rc = s->kind == NAMESRV_FILE  ? read_file(s->name + s->path_at, out, err)
             : s->kind == NAMESRV_DNS ? read_dns(s, out, err)
                                      : read_http(s, t, out, err);
    free(t);
    return rc == 0 && out->count == 0 ? err_set(err, ERR_NOT_FOUND, "names no address") : rc;
}
