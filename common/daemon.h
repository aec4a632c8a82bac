/*
 * daemon.h - what the mains of our daemons share: settings from files and options, and the limit of
 * descriptors. Main thread, at start.
 */
#ifndef COMMON_DAEMON_H
#define COMMON_DAEMON_H

#include "common/config/conf.h"

struct tls_settings;

#define DAEMON_GO_ON (-1)

/* Read `-c FILE`, then the file of tls.config.file, then `-n LIST` (into setting `namesrv_key`; NULL: accepted and
 * ignored), then `-D key=value`, wherever they stand; the environment's NAMESRV_ADDR when none of them names
 * nameservers. -p prints all settings and calls conf->check, -h the usage, -v the version. Returns DAEMON_GO_ON, or the
 * status to exit with; what is wrong has been printed, with the usage after a bad option. Raises the limit of open
 * files, of which each connection needs one, and ignores SIGPIPE. A secret is refused behind -D, and once the process
 * holds one it leaves no core dump (secret.h). */
int daemon_start(const char *name, const char *usage, int argc, char **argv, struct conf *conf,
                 const char *namesrv_key) MUSTCHECK;
/* Prints why the daemon cannot start, with file and line if a setting is the cause. Returns the status to exit with. */
int daemon_fail(const char *name, const struct conf *conf, const struct err *err);

struct daemon_port {
    const char *key, *host_key;
    const char *host; /* NULL: all addresses */
    int64_t port;     /* 0 or less: none */
};
/* For conf.check: a host has no address, or two ports could not be open at once. `list` is a setting with more of them,
 * name-host:port;..., that has passed addr_list_check. It may be NULL. */
int daemon_check_ports(const struct daemon_port *ports, size_t count, const char *list_key, const char *list,
                       struct err *err) MUSTCHECK;
/* For conf.check: a file is in the way of this directory. Permissions do not count: another user may start the
 * daemon. */
int daemon_check_directory(const char *key, const char *path, struct err *err) MUSTCHECK;
/* For conf.check: the errors of a daemon's TLS as a server, as a client, and on its HTTP port if it has one. */
int daemon_check_tls(const struct tls_settings *s, bool has_http_port, struct err *err) MUSTCHECK;

#endif
