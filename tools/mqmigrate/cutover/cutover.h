/*
 * cutover.h - both sides of a live migration and its note, as `follow`, `switch` and `abort` use them. Calls block.
 *
 * The sides never both take sends. The group commits only after every replica of RocketMQ has the fence.
 * The fence is lifted only after the group's log shows a phase from which no earlier request can commit.
 */
#ifndef MQMIGRATE_CUTOVER_H
#define MQMIGRATE_CUTOVER_H

#include "tools/mqmigrate/base/options.h"
#include "tools/mqmigrate/cutover/note.h"
#include "tools/mqmigrate/target/target.h"

struct cutover {
    struct target *target;
    struct session rocketmq;
    struct session plain; /* It has neither key nor TLS, like the proxy. */
    struct target_status status;
    struct note note;
    char printed_step[ERR_TEXT_MAX];
};

/* Connects to the group, and loads status and note. Pass it to cutover_close also after an error. */
int cutover_open(struct cutover *c, const struct options *o, struct err *err) MUSTCHECK;
void cutover_close(struct cutover *c);
/* Reads the status, and replaces the note with the group's. */
int cutover_load(struct cutover *c, struct err *err) MUSTCHECK;
/* Takes a new epoch, so that no earlier request can commit any more, and then loads. */
int cutover_claim(struct cutover *c, struct err *err) MUSTCHECK;
/* Stores the note if it differs from the group's. */
int cutover_save(struct cutover *c, struct err *err) MUSTCHECK;
int cutover_set_phase(struct cutover *c, enum migration_phase phase, struct err *err) MUSTCHECK;

/* Sets the note's step, and prints it. */
void cutover_report(struct cutover *c, const char *format, ...) PRINTF_LIKE(2, 3);
/* Prints the note's step if it is new. */
void cutover_print_step(struct cutover *c);
/* Returns true if the proxy that the note names answers. */
bool cutover_has_follower(struct cutover *c);

/* These act on each replica that the note marks as fenced, and clear its mark. They fail if a replica is left. */
int cutover_lift_fences(struct cutover *c, struct err *err) MUSTCHECK;
int cutover_retire_replicas(struct cutover *c, struct err *err) MUSTCHECK;

#endif
