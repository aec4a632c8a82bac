/* dev_options.h - turns `mqbroker --dev` and its options into settings. Main thread, at the start. */
#ifndef BROKER_DEV_OPTIONS_H
#define BROKER_DEV_OPTIONS_H

#include "common/config/conf.h"

struct dev_options {
    bool is_on;
    const char *port, *grpc_port, *host, *data; /* They point into argv, and are NULL unless given. */
    bool picks_port, picks_grpc_port;           /* The kernel chooses. dev_options_apply sets these. */
};

/* Removes these options from the arguments. With --dev it puts the preset into `conf`, where files, variables and -D
 * can override it. Returns ERR_INVALID for an option without a value, or without --dev. */
int dev_options_take(int *argc, char **argv, struct dev_options *out, struct conf *conf,
                     struct err *err) MUSTCHECK;
/* Lays the options over the settings that have been read since. Returns ERR_INVALID for a bad value, and for a setting
 * that would make this broker part of a cluster. */
int dev_options_apply(struct dev_options *options, struct conf *conf, struct err *err) MUSTCHECK;

#endif
