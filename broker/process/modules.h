/*
 * modules.h - starts and ends the modules of modules.def, and passes the news from below on to them. Only this folder,
 * the simulator and tests include it. Loop thread.
 */
#ifndef BROKER_PROCESS_MODULES_H
#define BROKER_PROCESS_MODULES_H

#include "broker/process/instances.h"
#include "dledger/node.h"

/* Starts one module, after those that it needs. After an error, end the modules as usual. */
int modules_start(struct modules *m, enum module_id id, struct err *err) MUSTCHECK;
/* Starts all modules above this row that have not started yet. */
int modules_start_before(struct modules *m, enum module_id end, struct err *err) MUSTCHECK;

/* The end has three steps. They accept a table of which little or nothing has started. */
/* Call it before the worker of `copies` goes. */
void modules_detach(struct modules *m);
/* From here on nothing is served. Call it before node and transport go; their last news may still come. */
void modules_stop(struct modules *m);
/* Call it when node, store and workers have called back for the last time. */
void modules_free(struct modules *m);

void modules_on_changed(struct modules *m, const struct dl_node_status *status); /* role, leader, serving */
void modules_on_applied(struct modules *m); /* once per turn in which entries were applied */
/* The connection to another replica is up, or lost. */
void modules_on_peer(struct modules *m, dl_peer_t peer, bool is_up);
#endif
