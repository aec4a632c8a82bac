/*
 * redial.h - dials a member that has stopped answering, to notice the end of its outage at once.
 *
 * Only a leader with access control does so, because one of the two groups may be missing a revocation. Loop thread.
 */
#ifndef BROKER_CLUSTER_REDIAL_H
#define BROKER_CLUSTER_REDIAL_H

#include "broker/cluster/catalogue/links.h"

/* The owner sets the first five fields, whose targets must outlive it, and calls redial_init. */
struct redial {
    const struct front *f;
    struct links *links;
    const char *member;
    void (*on_answer)(void *arg); /* An attempt that is under way may call this after redial_stop. */
    void *arg;
    struct timer timer;
    bool is_running;
};

void redial_init(struct redial *r);
void redial_release(struct redial *r);
/* Dials until redial_stop, or until there is no more need. */
void redial_start(struct redial *r);
/* Returns true if it was running. */
bool redial_stop(struct redial *r);

#endif
