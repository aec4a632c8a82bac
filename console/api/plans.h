/* plans.h - /actions and /plans: making a plan, and applying it. */
#ifndef CONSOLE_API_PLANS_H
#define CONSOLE_API_PLANS_H

#include "console/http/request.h"

#define PLANS_TIMEOUT_MS 120000u /* for thousands of steps; one question still has ASK_TIMEOUT_MS */

request_step plans_actions, plans_list, plans_get;
request_step plans_read_wish, plans_preview;          /* POST /plans */
request_step plans_take, plans_apply;                 /* POST /plans/{id}/apply */
request_step plans_shelve;                            /* after either */
request_step plans_wish_to_send, plans_apply_at_once; /* POST /messages */

#endif
