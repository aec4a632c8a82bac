/*
 * roster_file.h - keeps the roster in the store, so that a cluster that starts without nameservers finds itself.
 *
 * The file is a hint and no replicated state: one that is lost or damaged is reported, and the broker starts without
 * it. A broker that has nothing to save writes none. Loop thread; a worker writes.
 */
#ifndef BROKER_ROUTING_ROSTER_FILE_H
#define BROKER_ROUTING_ROSTER_FILE_H

#include "broker/cluster/routing/roster.h"
#include "common/runtime/worker.h"

#define ROSTER_FILE "roster.json"

struct roster_file;

/* Reads the file into the empty roster, and waits for the disk to do so: at the start only. */
struct roster_file *roster_file_open(const char *dir, struct roster *roster, struct worker *worker);
/* Have it written if it is out of date. Call it often, for as long as the worker is there. */
void roster_file_update(struct roster_file *file, uint64_t now_ms);
/* Call it when no write is under way any more. */
void roster_file_free(struct roster_file *file);

#endif
