/* readings.h - consumer management: one group on one topic, queue by queue, with its diagnosis. */
#ifndef CONSOLE_API_READINGS_H
#define CONSOLE_API_READINGS_H

#include "console/http/request.h"

request_step readings_of_topic, readings_of_group;

/* The member "diagnosis"; `r` NULL: of a group that reads nothing. */
struct reading;
void readings_put_diagnosis(struct jw *w, const struct reading *r);

#endif
