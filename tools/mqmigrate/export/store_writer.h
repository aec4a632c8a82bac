/*
 * store_writer.h - writes a RocketMQ store that looks crashed: it has `abort`, no checkpoint, and consume queues
 * only for idle queues and delay levels. Every version then indexes the whole log at its first start.
 */
#ifndef MQMIGRATE_STORE_WRITER_H
#define MQMIGRATE_STORE_WRITER_H

#include <stdio.h>

#include "tools/mqmigrate/import/tables.h"
#include "tools/mqmigrate/source/source.h"
#include "tools/mqmigrate/store/store_path.h"

struct store_sizes {
    uint64_t log_file_bytes, queue_file_bytes;
};

/* A zeroed one may be closed. */
struct store_writer {
    const char *root;
    struct store_sizes sizes;
    uint64_t position; /* The next record goes here, or to the next file. */
    struct bld unwritten;
    struct store_path path; /* It names the open file of the log. */
    int fd;
    FILE *level_rows[DELAY_LEVELS_MAX];
};

/* `root` is lent, and must be empty or absent. The log begins with the first file after the position `above`. */
int store_writer_open(struct store_writer *w, const char *root, struct store_sizes sizes, uint64_t above,
                      struct err *err) MUSTCHECK;
/* Appends the record's bytes, with the queue offset and store time that its `message` has. */
int store_writer_append(struct store_writer *w, const struct source_record *record,
                        struct err *err) MUSTCHECK;
/* Adds the row of the delayed message that was appended last. Offsets begin at 0. RocketMQ 4.9.7 recovers before it
 * knows its delay levels, so with rows of its own making it would deliver every delayed message at once. */
int store_writer_delay_row(struct store_writer *w, const struct message *m, uint64_t due_ms,
                           struct err *err) MUSTCHECK;
/* Makes a queue without messages go on at next_offset, which is above 0. */
int store_writer_idle_queue(struct store_writer *w, const char *topic, uint32_t id, uint64_t next_offset,
                            struct err *err) MUSTCHECK;
int store_writer_file(struct store_writer *w, const char *name, struct str bytes, struct err *err) MUSTCHECK;
/* Syncs the log. Only after this call does RocketMQ start on the store. */
int store_writer_finish(struct store_writer *w, struct err *err) MUSTCHECK;
void store_writer_close(struct store_writer *w);

#endif
