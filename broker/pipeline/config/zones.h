/* zones.h - the settings about zones, and lists of replicas. Zone names are compared without regard to case. */
#ifndef BROKER_CONFIG_ZONES_H
#define BROKER_CONFIG_ZONES_H

#include "broker/pipeline/config/settings.h"

/* Takes zoneName from ROCKETMQ_ZONE if it is not set, and checks the settings. ERR_INVALID names the wrong one. */
int zones_complete(struct conf *conf, struct err *err) MUSTCHECK;
enum dl_rank zones_rank(const struct settings *s);
/* Returns false if either is empty. */
bool zones_are_same(struct str a, struct str b);
/* Reads "n3,n4,n5". Returns false if it is not such a list. */
bool zones_parse_site(struct str text, struct dl_site *out);

#endif
