/*
 * redelivery.h - delivers stored messages to one group again: it reads them, wherever they are kept, and proposes their
 * copies for the group's retry topic (broker/state/tables/redeliveries.h). Leader; loop thread.
 */
#ifndef BROKER_REDELIVERY_REDELIVERY_H
#define BROKER_REDELIVERY_REDELIVERY_H

#include "broker/messaging/consume/group_progress.h"
#include "broker/state/tables/redeliveries.h"

#define REDELIVERIES_MAX 4u /* Limits the requests under way, each of which holds some megabytes. */

struct pending;
struct request;

/* The module. */
struct redeliveries {
    const struct front *f;
    const struct group_progress *group_progress;
    struct disk_space_watch *disk_space;
    struct retention *retention;
    uint32_t under_way;
};

/* Returns ERR_INVALID, with the cause, if no consumer of the group would get what is put into its retry topic.
 * `source` is the topic of the messages, or NULL if they are not stored here. */
int redelivery_check_group(const struct front *f, struct str group, const struct topic *source,
                           struct err *err) MUSTCHECK;
/* Gives the group an offset on its retry topic unless it has one. Lag counts from an offset, so retries that no member
 * reads would otherwise wait unseen. */
void redelivery_start_lag(const struct front *f, struct gather *gather, struct str group,
                          struct str retry_topic);
/* Answers and ends the kept request. It takes as many of the places as fit into an entry. These exist, and the retry
 * topic does. `new_body` replaces the body of the only message unless it is empty. The arguments are copied. */
void redelivery_start(struct redeliveries *all, struct pending *request, const struct redelivery_run *run,
                      struct str places, struct str new_body);

/* ---- requests.c: the handlers of requests.def ---- */

void handle_redeliver(struct request *req);
void handle_redelivery_check(struct request *req);
void handle_letter_states(struct request *req);
void handle_letters_settle(struct request *req);

#endif
