/* known.h - what the steps that answer from the mirror have in common. On the loop, unless said otherwise. */
#ifndef CONSOLE_API_KNOWN_H
#define CONSOLE_API_KNOWN_H

#include "admin/stats/summary.h"
#include "console/cache/mirror.h"
#include "console/cache/put.h"
#include "console/http/request.h"

/* Tells it that somebody looks, so that it asks more often. */
struct mirror *known_mirror(const struct api_request *rq);
/* The same for one topic, or all of a group. */
void known_want_topic(struct census_topic *t);
void known_want_group(const struct census_group *g);

/* What the first {name} of the path names. NULL: there is none, and that is replied. */
struct census_topic *known_topic(struct api_request *rq);
struct census_group *known_group(struct api_request *rq);
const struct broker *known_broker(struct api_request *rq);

/* The member "missing". */
void known_put_missing(struct jw *w, const struct mirror *m);
/* One element of it; nothing if `why` is NULL. Any thread. */
void known_write_missing(struct jw *w, const char *broker, const char *why, uint64_t since_ms);
/* For the member "asOf": unknown while the numbers are fresh. */
double known_as_of(const struct summary *s);

/* The parameters `after` and `limit`. */
struct window {
    int64_t after, limit;
};
bool known_window(struct api_request *rq, struct window *out) MUSTCHECK;
bool window_has(struct window window, int64_t row);
/* Around the rows of a list. */
void known_begin_rows(struct jw *w, struct window window, int64_t total);
void known_end_rows(struct jw *w, const struct mirror *m);

#endif
