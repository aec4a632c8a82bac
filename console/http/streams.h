/*
 * streams.h - server-sent events: GET /events?see=PATH&see=PATH runs these GETs again and again and sends what changed.
 *
 *   event: state   {"see":0,"status":200,"value":{...}}   a whole answer; `see` counts the paths from 0
 *   event: rows    {"see":0,"changes":[...]}              against the answer before, see difference.h
 *   event: alive   {}                                     when there was nothing to say for a while
 *
 * Nothing is queued for a slow reader: while it has not taken what was written, its paths are not run. So it misses
 * states but never a change, and a new stream needs nothing of an old one. On the loop's thread.
 */
#ifndef CONSOLE_HTTP_STREAMS_H
#define CONSOLE_HTTP_STREAMS_H

#include "console/http/logins.h"
#include "console/http/steps.h"

struct streams *streams_new(struct loop *loop, const struct endpoint *endpoints, struct steps *steps,
                            struct logins *logins);
/* Ends all streams. After steps_free. */
void streams_free(struct streams *streams);
/* Takes the exchange out of the request, or replies a problem. */
void streams_open(struct streams *streams, struct api_request *rq);
uint32_t streams_count(const struct streams *streams);

#endif
