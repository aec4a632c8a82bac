/*
 * exposed.h - is this broker open to the network? The one place that decides; it goes by the settings alone, and knows
 * of no firewall. A broker that listens on loopback only is never exposed. Any thread.
 */
#ifndef BROKER_FRONT_EXPOSED_H
#define BROKER_FRONT_EXPOSED_H

#include "broker/pipeline/config/settings.h"
#include "common/auth/exposure.h"

bool is_exposed(const struct settings *s, enum exposure how);
/* A line in the log for each way in which it is. */
void exposed_warn(const struct settings *s);

#endif
