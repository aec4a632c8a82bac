/* members.h - the clients of a consumer group, and what their threads do. */
#ifndef CONSOLE_API_MEMBERS_H
#define CONSOLE_API_MEMBERS_H

#include "console/http/request.h"

request_step members_prepare, members_ask, members_list, members_stack;

#endif
