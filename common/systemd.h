/*
 * systemd.h - tells systemd how a daemon's start went, by the datagrams of sd_notify(3), and marks its log for the
 * journal. Without systemd, these functions do nothing. Main thread only.
 */
#ifndef COMMON_SYSTEMD_H
#define COMMON_SYSTEMD_H

/* Takes NOTIFY_SOCKET out of the environment, so that no child command speaks for the daemon. If standard error is the
 * journal, log lines get their priorities. Call it before other threads start. */
void systemd_begin(void);

/* Completes `systemctl start`. Call it when the daemon's ports are open; it may be repeated. */
void systemd_ready(const char *status);

/* Sets the line that `systemctl status` shows. */
void systemd_status(const char *status);

#endif
