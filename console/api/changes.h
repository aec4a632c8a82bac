/* changes.h - /changes, the audit log; /users, who may make changes; /definitions, what they have made. */
#ifndef CONSOLE_API_CHANGES_H
#define CONSOLE_API_CHANGES_H

#include "console/http/request.h"

request_step changes_list;                       /* on the loop */
request_step changes_lend_log, changes_read;     /* on the loop, then on a worker */
request_step changes_users, changes_definitions; /* on a worker */

#endif
