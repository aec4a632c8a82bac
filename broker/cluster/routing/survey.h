/*
 * survey.h - asks one question of all replicas at once, this one included, and makes a view of their reports.
 *
 * A replica that did not answer the last time is not asked, and so not waited for; the greeter finds out when it is
 * back. A replica that hangs therefore delays the answers of CONTACTS_ASK_MS, and no later ones. Loop thread.
 */
#ifndef BROKER_ROUTING_SURVEY_H
#define BROKER_ROUTING_SURVEY_H

#include "broker/cluster/routing/contacts.h"
#include "broker/cluster/routing/view.h"

/* `view` is lent. NULL: this replica ends, or has not joined its group yet. */
typedef void (*survey_fn)(void *arg, const struct view *view);

/* The question is lent until `done`, which is called once, possibly before this returns. */
void survey_start(struct contacts *c, const struct question *q, survey_fn done, void *arg);

#endif
