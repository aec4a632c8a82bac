/* relays.h - /topics/{topic}/relays: how far the relays from and into a topic are, and a change of its queues. */
#ifndef CONSOLE_API_RELAYS_H
#define CONSOLE_API_RELAYS_H

#include "console/http/request.h"

request_step relays_get; /* on a worker */

#endif
