/*
 * fanout.h - one question to many broker groups. The loop copies their leaders out of the mirror, and a worker asks
 * them. So the worker needs no nameserver, and does not wait for a broker that is known to be dead.
 */
#ifndef CONSOLE_API_FANOUT_H
#define CONSOLE_API_FANOUT_H

#include "console/api/known.h"

struct fanout {
    uint32_t count;
    struct target {
        struct route_broker broker;
        const char *why; /* it cannot be asked, or has failed */
        struct json_doc *answer;
    } targets[];
};
/* To the broker groups that have the topic; NULL: to all. On the loop. */
struct fanout *fanout_new(const struct mirror *m, const struct census_topic *t);
/* Gives the request one to all groups to carry. On the loop. */
request_step fanout_prepare;
/* The rest: any thread. */
void fanout_free(void *fanout);
/* Fills `answer` or `why` of each target; neither where the broker does not have the thing. */
void fanout_ask(struct fanout *f, const struct api_request *rq, struct remoting_out *q);
/* Returns the `why` of a target whose last question has failed with `rc`. */
const char *fanout_why(const struct api_request *rq, int rc);
/* Ends the answer with the member "missing". The second ends its rows first. */
void fanout_end(struct jw *w, const struct fanout *f);
void fanout_end_rows(struct jw *w, const struct fanout *f);
/* id, address, user, language and version of a Connection or ProducerInfo. */
void fanout_put_client(struct jw *w, const struct json *client, struct str address);

#endif
