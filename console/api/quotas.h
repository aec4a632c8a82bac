/* quotas.h - /quotas: the quotas of all broker groups. */
#ifndef CONSOLE_API_QUOTAS_H
#define CONSOLE_API_QUOTAS_H

#include "console/http/request.h"

/* Follows fanout_prepare, on a worker. */
request_step quotas_list;

#endif
