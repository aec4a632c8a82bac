/*
 * broker.h - one broker process: builds the parts bottom-up, connects them, takes them down in reverse.
 * Called by main.c (and system tests) only.
 */
#ifndef BROKER_BROKER_H
#define BROKER_BROKER_H

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/replica/damage.h"

struct broker;
struct dev;

/* Build and start everything; conf is the table whose settings struct is a struct settings; it and `damage` must
 * outlive. On failure everything begun is taken down again and err says what is wrong. `seed` is
 * entropy. */
int broker_new(struct conf *conf, struct damage *damage, uint64_t seed, struct broker **out,
               struct err *err) MUSTCHECK;
/* Calls dev_attach for this broker, before broker_run. `dev` may be NULL. */
void broker_attach_dev(struct broker *b, struct dev *dev);
/* Serve until stopped (SIGTERM, SIGINT: leadership is handed over first, the state is checkpointed,
 * nameservers are told). One whose store is too damaged for that seeks help instead (rescue.h). That can fail, and so
 * can opening the HTTP port, which broker_new leaves to startup_probes.h. */
int broker_run(struct broker *b, struct err *err) MUSTCHECK;
/* What the process does when broker_run has returned. */
enum broker_next {
    BROKER_EXIT,
    BROKER_RESTART, /* make another one, which starts with a snapshot that was fetched, or after a repair */
    BROKER_IDLE,    /* removed from its group, with exitWhenRemoved=false */
};
enum broker_next broker_next(const struct broker *b);
/* Returns false if a stop signal has cancelled BROKER_RESTART or BROKER_IDLE meanwhile, or neither was due. */
bool broker_free(struct broker *b);

#endif
