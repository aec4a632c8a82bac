/* switchover.h - the way from the phase `copying` to the commit. Giving a switch up is no error. */
#ifndef MQMIGRATE_SWITCHOVER_H
#define MQMIGRATE_SWITCHOVER_H

#include "tools/mqmigrate/cutover/follower.h"

/* Checks both sides, and enters the phase `switching`. The importer must be open. */
int switchover_begin(struct follower *f, struct err *err) MUSTCHECK;
/* Keeps the route on the proxy, and gives up when the clients have not come in time. Sets *is_ready if all have. */
int switchover_gather_clients(struct follower *f, bool *is_ready, struct err *err) MUSTCHECK;
/* Pauses, fences, copies the rest and commits. The importer must be open. Whatever the result, the proxy may be left
 * paused and RocketMQ fenced: the caller acts on the group's phase at once. */
int switchover_attempt(struct follower *f, struct err *err) MUSTCHECK;
/* Returns to the phase `copying`, and tells `switch` the reason. */
int switchover_give_up(struct follower *f, const char *reason, struct err *err) MUSTCHECK;

#endif
