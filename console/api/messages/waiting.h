/* waiting.h - answers with the messages that are in no queue yet: timers, and transactions that are still open. */
#ifndef CONSOLE_API_MESSAGES_WAITING_H
#define CONSOLE_API_MESSAGES_WAITING_H

#include "console/http/request.h"

/* Both run on a worker, after fanout_prepare. */
request_step waiting_reply_timers, waiting_reply_transactions;

#endif
