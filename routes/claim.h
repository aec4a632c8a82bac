/* claim.h - whether a broker may have the name and the id that it claims; the rules stand in routes.h. */
#ifndef ROUTES_CLAIM_H
#define ROUTES_CLAIM_H

#include "routes/routes_internal.h"

/* `b` has that name already, or is NULL. Errors as of routes_register. */
int claim_check(const struct routes *r, struct broker *b, const struct routes_registration *reg,
                uint64_t now_ms, enum routes_refusal *refusal, struct err *err) MUSTCHECK;
/* Whether `m` cannot be of the group that says this of itself. */
bool claim_is_foreign(const struct member *m, uint32_t group, int64_t term);

#endif
