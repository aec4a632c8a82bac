/*
 * lite_subscribers.h - changes the subscriptions of the lite consumers of pop_clients.h: one lite topic at a time, or
 * with a full list. Once all is well, a lite topic without a subscriber gets one, and nothing else is repeated.
 */
#ifndef TESTS_SIM_LITE_SUBSCRIBERS_H
#define TESTS_SIM_LITE_SUBSCRIBERS_H

#include "tests/sim/checks/lite_history.h"

/* Starts the changes for the topic and group of this name, which must exist. */
void lite_subscribers_start(struct world *w, const char *name, struct lite_history *history);

#endif
