/* sample.h - what a few messages tell: which one hangs, which key makes a queue hot, who sends. */
#ifndef CONSOLE_API_SAMPLE_H
#define CONSOLE_API_SAMPLE_H

#include "console/http/request.h"

request_step sample_prepare_queue, sample_queue, sample_prepare_senders, sample_senders;

#endif
