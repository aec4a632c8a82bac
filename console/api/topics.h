/* topics.h - the list of topics, and the queues of one. */
#ifndef CONSOLE_API_TOPICS_H
#define CONSOLE_API_TOPICS_H

#include "console/api/listing.h"

request_step topics_list, topics_one, topics_queues;

extern const struct listing topics_listing;

#endif
