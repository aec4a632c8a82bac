/* quotas.h - /quotas: the quotas of all broker groups. */
#ifndef CONSOLE_API_QUOTAS_H
#define CONSOLE_API_QUOTAS_H

#include "console/http/request.h"

/* Chooses the broker groups, on the loop. */
request_step quotas_prepare;
/* Asks them and responds, on a worker. */
request_step quotas_list;

#endif
