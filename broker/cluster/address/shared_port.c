/* shared_port.c - see shared_port.h. A name is "ledgermq/<port>/<listenHost>/<group>/<replica>", with checksums for the
 * three texts. */
#include "broker/cluster/address/shared_port.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/crc.h"

#define UNIX_SOCKETS "/proc/net/unix"

static uint32_t checksum(uint32_t start, const char *text)
{
    return text ? crc32c(start, text, strlen(text) + 1) : start;
}

static int bind_name(const char *name, int *out, struct err *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t len = strlen(name);
    memcpy(address.sun_path + 1, name, len); /* a first byte of 0 makes it abstract */
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && bind(fd, (const struct sockaddr *)&address,
                        (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + len)) == 0) {
        *out = fd;
        return 0;
    }
    int rc = err_set(err, ERR_IO, "cannot bind the Unix socket @%s: %s", name, strerror(errno));
    if (fd >= 0)
        close(fd);
    return rc;
}

/* Whether any name begins with `of_port`, but not with `of_group`. */
static int look_for_others(const char *of_port, const char *of_group, bool *found, struct err *err)
{
    FILE *file = fopen(UNIX_SOCKETS, "re");
    if (!file)
        return err_set(err, ERR_IO, "cannot see who shares the port: " UNIX_SOCKETS ": %s", strerror(errno));
    char line[512];
    while (!*found && fgets(line, sizeof line, file))
        *found = strstr(line, of_port) && !strstr(line, of_group);
    fclose(file);
    return 0;
}

int shared_port_claim(const struct settings *s, uint16_t port, int *fd, struct err *err)
{
    char of_port[32], of_group[48], name[64];
    snprintf(of_port, sizeof of_port, "ledgermq/%u/%08x/", port, checksum(0, s->listen_host));
    snprintf(of_group, sizeof of_group, "%s%08x/", of_port,
             checksum(checksum(0, s->cluster_name), s->broker_name));
    snprintf(name, sizeof name, "%s%08x", of_group, checksum(0, s->self_id));
    bool foreign = false;
    /* First, so that of two groups that start together neither misses the other. */
    int rc = bind_name(name, fd, err);
    rc = rc != 0 ? rc : look_for_others(of_port, of_group, &foreign, err);
    if (foreign)
        return err_set(err, ERR_LOCKED,
                       "port %u is shared by the replicas of another group than %s; each group needs its own",
                       port, s->broker_name);
    return rc;
}
