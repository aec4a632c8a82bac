/*
 * queue_merge.h - pulls many queues, and yields their messages by store time. RocketMQ relies on that order
 * for its recovery, its key index and its retention. Each queue keeps its own order, whatever the times.
 */
#ifndef MQMIGRATE_QUEUE_MERGE_H
#define MQMIGRATE_QUEUE_MERGE_H

#include "tools/mqmigrate/export/group_reader.h"
#include "tools/mqmigrate/source/source.h"

typedef int export_record_fn(void *arg, const struct source_record *record, struct err *err);

/* Calls fn for every message of the ranges, until it fails. A missing or damaged message is an error. */
int queue_merge_run(struct target *t, const struct queue_range *ranges, uint32_t count, export_record_fn *fn,
                    void *arg, struct err *err) MUSTCHECK;

#endif
