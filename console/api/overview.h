/* overview.h - is anything wrong? The sums of the cluster, its problems, and silences. */
#ifndef CONSOLE_API_OVERVIEW_H
#define CONSOLE_API_OVERVIEW_H

#include "console/http/request.h"

request_step overview_get, overview_problems, overview_silence, overview_keep_silences;

void overview_write(struct api_request *rq, struct jw *w);

#endif
