/*
 * hearsay.h - what other replicas say that a consumer group subscribes to (afar.h), kept for a moment. By it a leader
 * filters pulls until the group's next heartbeat reaches it. Called by handle_pull.c; loop thread.
 */
#ifndef BROKER_FRONT_HEARSAY_H
#define BROKER_FRONT_HEARSAY_H

#include "broker/front/clients.h"
#include "broker/front/front.h"

/* No subscription that a heartbeat has told has this edition: a pull that waits is made anew when one has come. */
#define HEARSAY_EDITION UINT64_MAX

struct hearsay *hearsay_new(const struct front *f);
/* The transport has called back for the last time. */
void hearsay_free(struct hearsay *h);

/* *out is lent for this turn. ERR_AGAIN: the request was taken over, and starts over when the others have answered.
 * ERR_NOT_FOUND: they know no more than we do. ERR_BUSY: too many wait. */
int hearsay_find(struct hearsay *h, const struct request *req, const struct group *group,
                 const struct client_group **out) MUSTCHECK;

#endif
