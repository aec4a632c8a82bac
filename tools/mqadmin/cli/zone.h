/* zone.h - tells the user in which time zone a verb has printed its times. On stderr, so that scripts see no change. */
#ifndef TOOLS_MQADMIN_ZONE_H
#define TOOLS_MQADMIN_ZONE_H

#include <time.h>

/* This result of localtime_r is being printed. */
void zone_note(const struct tm *local);
/* Prints one line if any time was noted, once in a process. */
void zone_print(void);

#endif
