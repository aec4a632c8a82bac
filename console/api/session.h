/* session.h - a user's visit: logging in and out, and the event stream. */
#ifndef CONSOLE_API_SESSION_H
#define CONSOLE_API_SESSION_H

#include "console/http/request.h"

request_step session_get, session_end, session_events;
/* The three steps of a login. */
request_step session_find_user, session_check_password, session_begin;

#endif
