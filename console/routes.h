/* routes.h - all that mqconsole answers besides files. Both tables end with a zeroed row. */
#ifndef CONSOLE_ROUTES_H
#define CONSOLE_ROUTES_H

#include "console/http/request.h"

extern const struct endpoint routes_api[];    /* below API_ROOT */
extern const struct endpoint routes_probes[]; /* at the top, for machines */

#endif
