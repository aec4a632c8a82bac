/*
 * standing.h - what a registration says so that a nameserver can tell this group from a stranger or a copy, and the
 * log's record of the nameservers that have accepted the group (docs/internals/design/catalogue.md). Loop thread.
 */
#ifndef BROKER_REGISTRATION_STANDING_H
#define BROKER_REGISTRATION_STANDING_H

#include "common/protocol/remoting.h"

struct nameserver;

/* The fields of a registration that can change while its topics stay; routes.h explains them. */
struct standing {
    uint64_t cluster_id;
    bool was_accepted, was_refused, is_sole_voter, is_copy;
};

struct standing standing_now(const struct nameserver *ns);
bool standing_equal(struct standing a, struct standing b);
/* Adds the fields. `out` points into `ns` until it is encoded. */
void standing_put(struct nameserver *ns, struct remoting_out *out);
/* Call this with the response to each registration. */
void standing_on_response(struct nameserver *ns, const struct remoting_cmd *response);
/* On a leader, proposes the record of this nameserver if it has accepted the group. Call it regularly. */
void standing_record(struct nameserver *ns);

#endif
