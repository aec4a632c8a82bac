/* dead_letters.h - the API of /dead-letters. Resending them is a plan: admin/plans/messages.h. */
#ifndef CONSOLE_API_MESSAGES_DEAD_LETTERS_H
#define CONSOLE_API_MESSAGES_DEAD_LETTERS_H

#include "console/http/request.h"

/* The groups are chosen from the mirror, on the loop; what it does not know of them is asked on a worker. */
request_step dead_letters_choose, dead_letters_list;
/* On a worker. */
request_step dead_letters_of_group, dead_letters_messages;

#endif
