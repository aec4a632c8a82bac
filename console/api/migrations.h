/* migrations.h - /cluster/migrations. No nameserver knows a group on standby, so migrationTargets names it. */
#ifndef CONSOLE_API_MIGRATIONS_H
#define CONSOLE_API_MIGRATIONS_H

#include "console/http/request.h"

request_step migrations_get; /* It runs on a worker. */

#endif
