/* cluster.h - broker groups with their replicas and failovers, and the nameservers. */
#ifndef CONSOLE_API_CLUSTER_H
#define CONSOLE_API_CLUSTER_H

#include "console/http/request.h"

request_step cluster_get, cluster_failovers, cluster_replicas;

void cluster_write(struct api_request *rq, struct jw *w);

struct which_terms {
    bool failovers; /* only those that followed another */
    double from_ms, to_ms;
    uint32_t max;
};
/* A member with the terms that began in this time, the newest first. */
void cluster_put_terms(struct api_request *rq, struct jw *w, const char *key, struct which_terms which);
void cluster_write_terms(struct api_request *rq, struct jw *w);

#endif
