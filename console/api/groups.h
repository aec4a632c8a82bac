/* groups.h - the list of consumer groups. */
#ifndef CONSOLE_API_GROUPS_H
#define CONSOLE_API_GROUPS_H

#include "console/api/listing.h"

request_step groups_list, groups_one;

extern const struct listing groups_listing;

#endif
