/*
 * seen.h - the unique keys of the last messages that the application has sent.
 *
 * The spool sends a message again when it does not know what became of it, and the broker drops a repetition, which it
 * knows by its UNIQ_KEY. But a Java program that sends one Message object twice, and means it, sends one key twice as
 * well. Only mqspool can tell these apart: a key that comes from the application although it was taken before is meant.
 *
 * Keys are kept as digests, in two generations of `count` each; when the newer one is full, the older one is dropped.
 * Those of acknowledged messages are appended to the file `keys` in dataDir, 8 bytes each, little-endian; the older
 * generation is `keys.old`. The files are never synced. They have to outlive mqspool, not the machine: a power cut ends
 * the application and its Message objects, too. Any 8 bytes are a digest, so damage can only make us forget.
 */
#ifndef TOOLS_MQSPOOL_SEEN_H
#define TOOLS_MQSPOOL_SEEN_H

#include "common/base/bytes.h"
#include "common/runtime/worker.h"

struct seen;

/* Reads the files in the directory, on the caller's thread. The worker writes them from then on. */
struct seen *seen_open(int dir_fd, uint32_t count, struct worker *worker);
/* Before the worker ends: it gets nothing more. */
void seen_stop(struct seen *s);
/* After the worker has ended: writes what is left. NULL is allowed. */
void seen_close(struct seen *s);

/* Add a text to a digest, which begins as 0. */
uint64_t seen_digest(uint64_t digest, struct str text);
/* A message has come. False: its key was there already. */
bool seen_add(struct seen *s, uint64_t digest);
/* The application is told that the message is taken. */
void seen_confirm(struct seen *s, uint64_t digest);
/* Undo a seen_add that was true: the application is not told so, and may well try again. */
void seen_remove(struct seen *s, uint64_t digest);

#endif
