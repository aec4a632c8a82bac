/* series.h - curves: from the console's memory, and from Prometheus for times before that. */
#ifndef CONSOLE_API_SERIES_H
#define CONSOLE_API_SERIES_H

#include "console/http/request.h"

request_step series_from_memory, series_ask_prometheus, series_from_prometheus;

#endif
