/*
 * doctor_facts.h - what the servers of a cluster say about themselves, for the checks of doctor.h. Only the given
 * nameservers are asked, and the addresses that they name. Nothing is changed.
 */
#ifndef CLIENT_ADMIN_DOCTOR_FACTS_H
#define CLIENT_ADMIN_DOCTOR_FACTS_H

#include "admin/doctor/doctor_report.h"
#include "admin/scaling/inventory.h"
#include "admin/static_layout.h"
#include "admin/status.h"

#define DOCTOR_SKEW_MS \
    1000 /* Limits how far a clock may be off, and so the round trip that can measure it. */

enum contact { CONTACT_ANSWERED, CONTACT_UNREACHABLE, CONTACT_DENIED, CONTACT_MALFORMED };

struct server_facts {
    char address[ADDRESSES_TEXT_MAX];
    enum contact contact;
    struct err cause;             /* unless it has answered */
    struct replica_status status; /* of a replica */
    struct runtime_info info;     /* with common/vitals.h */
    int64_t asked_ms;             /* our wall clock when `info` was asked for */
    int64_t round_trip_ms;
    struct route *known;  /* a nameserver's groups, or NULL */
    struct route *routed; /* those of them that are in its route of WITNESS_TOPIC; NULL if it has not told */
};

struct group_facts {
    struct route_broker route;
    struct server_facts replicas[ROUTE_REPLICAS_MAX]; /* as route.replicas */
    struct server_facts group_address;                /* if the route has one */
    struct inventory inventory;                       /* It is empty unless a leader has answered. */
    struct json_doc *catalogue;                       /* CATALOGUE_STATUS, or NULL */
    struct json_doc *differences;                     /* Only one member of each catalogue has them. */
    struct err comparison_error;                      /* Its code is 0 unless they could not be read. */
    bool lacks_catalogue;                             /* Its release does not know these requests. */
};

/* A request that got no usable answer, other than those whose failure is a server's `contact`. */
struct failed_request {
    struct doctor_place place;
    struct err cause;
    enum doctor_severity severity; /* of the worst fault that the answer could have shown */
};

struct doctor_facts {
    int64_t now_ms;      /* our wall clock */
    const char *cluster; /* that was asked about, lent; or NULL */
    uint32_t nameserver_count, group_count;
    struct server_facts *nameservers;
    struct group_facts *groups;
    struct static_layout *layouts; /* of the static topics, by what the groups with a leader say */
    uint32_t layout_count;
    struct doctor_place *absent; /* the groups that some nameserver misses and none has; see absent.h */
    struct failed_request *failures;
    uint32_t absent_count, failure_count;
    struct json_doc
        *topics; /* {"topicList": ...} of a nameserver; NULL unless a leader names absent topics */
};

/* `cluster` may be NULL for all. Servers that fail are facts too, so the only error is ERR_INVALID: no nameserver is
 * given. Release *facts after success. */
int doctor_facts_collect(struct site site, const char *cluster, struct doctor_facts *facts,
                         struct err *err) MUSTCHECK;
void doctor_facts_release(struct doctor_facts *facts);
/* Returns true if the nameserver knows the group, which has a leader, but sends no client to that leader. Pure. */
bool doctor_facts_lack_routes(const struct server_facts *nameserver, const struct group_facts *g);
/* Returns the status of the replica that serves in the highest term, or NULL. Pure. */
const struct replica_status *doctor_leader_of(const struct group_facts *g);
/* Returns the group, name and address of g->replicas[i]. A leader that has not answered has no name. Pure. */
struct doctor_place doctor_replica_place(const struct group_facts *g, uint32_t i);

#endif
