/* missing.h - the broker groups whose part a result lacks, each with the reason. */
#ifndef CLIENT_ADMIN_MISSING_H
#define CLIENT_ADMIN_MISSING_H

#include "admin/site.h"

#define MISSING_MAX 16u /* further ones are not named */

/* Begins zeroed. */
struct missing {
    uint32_t count;
    struct {
        char broker[ROUTE_NAME_MAX];
        struct err why;
    } at[MISSING_MAX];
};
void missing_add(struct missing *m, const char *broker, const struct err *why);
/* Those that have `topic` (NULL: any) and are wholly down: no route names them, so no search misses them. */
void missing_add_absent(struct missing *m, struct site site, const char *topic);
bool missing_has(const struct missing *m, const char *broker);
/* For callers that want all or nothing: the first one as an error, or 0. */
int missing_error(const struct missing *m, struct err *err) MUSTCHECK;

#endif
