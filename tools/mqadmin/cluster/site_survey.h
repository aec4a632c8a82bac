/*
 * site_survey.h - what all replicas of all groups say about themselves, for switchSite and promoteSite.
 *
 * A whole site may be silent, with its nameservers. So all are asked at once, and briefly.
 */
#ifndef TOOLS_MQADMIN_SITE_SURVEY_H
#define TOOLS_MQADMIN_SITE_SURVEY_H

#include "admin/status.h"
#include "tools/mqadmin/cli/verb.h"

#define SITE_PAUSE_MS 50u  /* between two rounds */
#define SITE_TEXT_MAX 128u /* "n3,n4,n5" */

#define SITE_OPTIONS                                                                              \
    {'z', "zones", OPT_REQUIRED | LIST_COMMAS, "the zone of the site, or its zones with commas"}, \
        {'c', "clusterName", OPT_VALUE, "this cluster only"},                                     \
        {'g', "brokerName", OPT_VALUE, "this group only"}

struct surveyed_replica {
    char address[ADDRESSES_TEXT_MAX];
    struct replica_status status; /* It is empty if the replica has not answered. */
};

struct surveyed_group {
    char name[ROUTE_NAME_MAX];
    uint32_t count;
    struct surveyed_replica replicas[ROUTE_REPLICAS_MAX];
};

struct site_survey {
    uint32_t count;
    struct surveyed_group *groups;
    struct err absent; /* Its code is not 0 if the nameservers miss a whole group. */
};

/* Finds the groups that -c and -g allow, and asks their replicas. Release the survey in any case. */
int site_survey_make(struct admin *a, struct site_survey *s, struct err *err) MUSTCHECK;
/* Asks again those that have answered so far. */
void site_survey_refresh(struct admin *a, struct site_survey *s);
void site_survey_release(struct site_survey *s);

/* Returns the serving leader of the latest promotion and term, or NULL. */
const struct surveyed_replica *surveyed_leader(const struct surveyed_group *g);
/* Returns the status of the replica with this id, or NULL if it has not answered. */
const struct replica_status *surveyed_member(const struct surveyed_group *g, const char *id);
/* Returns true if the zone is one of -z. */
bool site_has_zone(const struct admin *a, struct str zone);
/* Refuses a name in -z that no leader knows as a member's zone. */
int site_check_zones(const struct admin *a, const struct site_survey *s, struct err *err) MUSTCHECK;
/* Returns true if this member of `status` belongs to the site of -z. */
bool site_has_member(const struct admin *a, const struct surveyed_group *g,
                     const struct replica_status *status, const struct status_member *member);
void site_text_add(char text[SITE_TEXT_MAX], const char *id);

struct site_progress {
    bool done;
    bool was_member; /* By any answer so far, the replica to be removed was one. */
    char waits_for[128];
};
/* Sends RAFT_SWITCH_SITE, RAFT_PROMOTE_SITE or RAFT_MEMBERS. ERR_INVALID and ERR_NO_PERMISSION are refusals for good,
 * and ERR_BUSY is one for now. After other errors no leader has answered. */
int site_ask_progress(struct admin *a, const char *address, struct remoting_out *q, struct site_progress *out,
                      struct err *err) MUSTCHECK;

#endif
