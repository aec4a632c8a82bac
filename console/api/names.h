/* names.h - one search for all that has a name. */
#ifndef CONSOLE_API_NAMES_H
#define CONSOLE_API_NAMES_H

#include "console/http/request.h"

request_step names_search;

#endif
