/* stop.h - asks a subcommand that runs without end to finish what it has begun. */
#ifndef TOOLS_MQADMIN_STOP_H
#define TOOLS_MQADMIN_STOP_H

#include <stdbool.h>

/* Makes the first SIGINT or SIGTERM request the stop; a second one ends the process. Returns a descriptor that is
 * readable from the request on. Later calls only return it again. */
int stop_on_signals(void);
/* Requests the stop, from any thread. */
void stop_request(void);
/* Returns true from the request on. */
bool stop_is_requested(void);

#endif
