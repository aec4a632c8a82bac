/*
 * view.h - what the reports of one survey say together: the routes, and whether anything is missing in them. Pure.
 *
 * One replica speaks for each group: of those with the highest term the leader, else the one that has applied most. So
 * a leader that was cut off and does not know it yet is shown as a follower, and its topics do not count.
 *
 * A route that lacks a group does harm: Java's producers send each key to another queue, and its consumers give up the
 * group's queues. After an error they keep the route that they have. So a group is left out only when a nameserver
 * would do the same: at once when its processes are gone, and after VIEW_DOUBT_MS when they are only silent.
 */
#ifndef BROKER_ROUTING_VIEW_H
#define BROKER_ROUTING_VIEW_H

#include "broker/cluster/routing/report.h"
#include "routes/routes.h"

#define VIEW_DOUBT_MS 5000u

struct view {
    const struct roster *roster;
    const struct report *reports; /* by group; its speaker first */
    uint32_t count;
    struct routes *routes; /* the replicas that have answered, and the queues of the topic */
    /* Texts of roster or reports; each is the name of one such group, or empty. */
    struct str absent; /* none of its replicas has answered */
    struct str unsure; /* it has answered that it lacks the topic, but has no leader to confirm that */
    /* Absent, but it may be well: it is silent since just now, or we are cut off ourselves. */
    struct str doubted;
    /* A member of the catalogue that has the topic has yet to speak to this replica. The survey limits the time. */
    bool is_meeting;
    /* No group is absent, and we can know that. A broker that has lost its roster while the nameservers are down
     * cannot: a client that believed it would forget all other groups. */
    bool whole;
    /* The catalogue's members that cannot answer for the topic, or without a topic all that are down. */
    struct absent_members members;
    const struct catalogue *catalogue; /* It may be NULL. */
};

/* Sorts the reports, which are lent until view_release. `topic` may be empty. */
void view_make(struct view *v, const struct roster *roster, struct report *reports, uint32_t count,
               struct str topic, uint64_t now_ms);
/* Sets `catalogue`, which is lent too, `members` and `is_meeting`. */
void view_add_catalogue(struct view *v, const struct catalogue *catalogue, const char *cluster,
                        struct str topic);
/* Returns true if the catalogue knows both the group and the topic, and says that the group lacks it. */
bool view_rules_out(const struct view *v, struct str broker, struct str topic);
void view_release(struct view *v);
/* The order of groups here, and of topics in a broker's state: as memcmp, the shorter first. */
int view_compare_names(struct str a, struct str b);
bool view_is_speaker(const struct view *v, uint32_t i);
bool view_has_group(const struct view *v, struct str broker);

#endif
