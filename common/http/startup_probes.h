/*
 * startup_probes.h - answers a daemon's HTTP port from a thread while the main thread recovers its store.
 *
 * /livez gets 200, so that a supervisor does not kill a long recovery again and again. Every other path gets 503.
 * The port opens after a short delay, so a quick start never sees it.
 */
#ifndef COMMON_STARTUP_PROBES_H
#define COMMON_STARTUP_PROBES_H

#include "common/tls/tls_settings.h"

struct startup_probes;

/* Returns NULL for port 0. `host` (NULL: all addresses) and `tls` are lent until startup_probes_stop. A port that is
 * in use is tried again. Errors are not reported, because the daemon meets them itself when it opens the port. */
struct startup_probes *startup_probes_start(const char *host, uint16_t port, const struct tls_settings *tls);
/* Returns when the port is free. NULL is allowed. */
void startup_probes_stop(struct startup_probes *probes);

#endif
