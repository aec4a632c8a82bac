/* systemd.c - see systemd.h. */
#include "common/systemd.h"

#include <errno.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/escape.h"
#include "common/base/log_format.h"

#define STATUS_MAX_BYTES 1024

static struct sockaddr_un address = {.sun_family = AF_UNIX};
static socklen_t address_len; /* It is 0 if nobody listens. */

/* JOURNAL_STREAM is inherited by programs whose standard error was redirected, so it names the stream. */
static bool stderr_is_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat st;
    if (!stream || fstat(STDERR_FILENO, &st) != 0)
        return false;
    char ours[64];
    snprintf(ours, sizeof ours, "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino);
    return strcmp(stream, ours) == 0;
}

static void read_address(const char *name)
{
    size_t len = strlen(name);
    if ((name[0] != '/' && name[0] != '@') || len >= sizeof address.sun_path) {
        LOG_WARN("systemd is not notified", "NOTIFY_SOCKET=%s cause=\"it names no Unix socket\"", name);
        return;
    }
    memcpy(address.sun_path, name, len);
    if (name[0] == '@') /* An abstract address begins with a zero byte. */
        address.sun_path[0] = '\0';
    address_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
}

void systemd_begin(void)
{
    if (stderr_is_journal())
        log_use_priorities();
    const char *name = getenv("NOTIFY_SOCKET");
    if (name && *name)
        read_address(name);
    unsetenv("NOTIFY_SOCKET");
}

static void notify(const char *state, const char *status)
{
    if (address_len == 0)
        return;
    char shown[STATUS_MAX_BYTES], text[STATUS_MAX_BYTES + 32];
    escape_copy(str_of(status), shown, sizeof shown); /* A line feed would begin another assignment. */
    size_t len = (size_t)snprintf(text, sizeof text, "%sSTATUS=%s\n", state, shown);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    ssize_t sent = -1;
    while (fd >= 0 && (sent = sendto(fd, text, len, 0, (struct sockaddr *)&address, address_len)) < 0 &&
           errno == EINTR)
        continue;
    if (sent < 0)
        LOG_WARN("systemd is not notified", "cause=\"%s\"", strerror(errno));
    if (fd >= 0)
        close(fd);
}

void systemd_ready(const char *status)
{
    notify("READY=1\n", status);
}

void systemd_status(const char *status)
{
    notify("", status);
}
