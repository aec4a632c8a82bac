/* java_settings.h - the broker.conf with which RocketMQ will start on an export. */
#ifndef MQMIGRATE_JAVA_SETTINGS_H
#define MQMIGRATE_JAVA_SETTINGS_H

#include "tools/mqmigrate/export/store_writer.h"
#include "tools/mqmigrate/import/tracker.h"
#include "tools/mqmigrate/store/broker_conf.h"

struct java_settings {
    struct store_sizes sizes;
    struct level_table levels;
};

/* `given` is the operator's file, or NULL. The error names a setting with which RocketMQ would not serve the export. */
int java_settings_choose(const struct broker_conf *given, const struct broker_conf *group,
                         struct java_settings *out, struct err *err) MUSTCHECK;
/* Writes broker.conf into the store, for an operator who has given none. */
int java_settings_write(const struct broker_conf *group, struct store_writer *w, struct err *err) MUSTCHECK;

#endif
