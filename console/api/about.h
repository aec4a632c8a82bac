/* about.h - what the brokers can do, how the console's questions fare, and the support bundle. */
#ifndef CONSOLE_API_ABOUT_H
#define CONSOLE_API_ABOUT_H

#include "console/http/request.h"

request_step about_capabilities, about_support;

#endif
