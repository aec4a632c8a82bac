/*
 * sparing.h - keeps the cleaner from expiring an object with owed messages (owed.h). A topic expires from its oldest
 * object on, so its later ones stay too. A topic with its own retention is not spared. Leader; loop thread.
 */
#ifndef BROKER_ARCHIVE_SPARING_H
#define BROKER_ARCHIVE_SPARING_H

#include "broker/storage/archive/census.h"

struct sparing;

struct sparing *sparing_new(const struct front *f, void (*done)(void *arg), void *arg);
/* After pieces_release. */
void sparing_free(struct sparing *s);
/* Clears `expired` in those topics of a finished census. `done` may be called before this returns, and is not called
 * after modules_stop. */
void sparing_start(struct sparing *s, struct census *census);

#endif
