/* replica_settings.h - turns a RocketMQ broker's settings into the settings files of three LedgerMQ replicas. */
#ifndef MQMIGRATE_REPLICA_SETTINGS_H
#define MQMIGRATE_REPLICA_SETTINGS_H

#include "tools/mqmigrate/source/source.h"

/* Writes the files into `directory`, which it creates, and prints their names and the keys that it left out. `hosts` is
 * "A,B,C", or NULL for one machine. If one of the files exists, it writes none. */
int replica_settings_write(struct source *source, const char *directory, const char *hosts,
                           struct err *err) MUSTCHECK;

#endif
