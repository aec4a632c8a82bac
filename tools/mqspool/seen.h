/*
 * seen.h - the unique keys of the last messages that the application has sent.
 *
 * The spool sends a message again when it does not know what became of it, and the broker drops a repetition, which it
 * knows by its UNIQ_KEY. But a Java program that sends one Message object twice, and means it, sends one key twice as
 * well. Only mqspool can tell these apart: a key that comes from the application although it was taken before is meant.
 *
 * Keys are kept as digests, in two generations of `count` each; when the newer one is full, the older one is dropped.
 * A forgotten key looks new, and a broker may still know it. So each message is sent in a *scope*, and brokers look for
 * duplicates only within that. The scope changes before any key that was acknowledged in it is forgotten.
 */
#ifndef TOOLS_MQSPOOL_SEEN_H
#define TOOLS_MQSPOOL_SEEN_H

#include "common/base/bytes.h"
#include "tools/mqspool/key_log.h"

struct seen;

/* Loads the log on the caller's thread. The log must outlive the result. */
struct seen *seen_open(struct key_log *log, uint32_t count);
/* NULL is allowed. */
void seen_close(struct seen *s);

/* Add a text to a digest, which begins as 0. */
uint64_t seen_digest(uint64_t digest, struct str text);
/* A message has come. False: its key was there already. */
bool seen_add(struct seen *s, uint64_t digest);
/* Call this once after each seen_add. Returns the scope of the key's failed attempt, or the current one. */
uint64_t seen_take_scope(struct seen *s, uint64_t digest);
/* Undo a seen_add that was true: the application is not told that the message is taken, and may well try again.
 * A key that has come again meanwhile stays, because that send may be acknowledged. */
void seen_remove(struct seen *s, uint64_t digest, uint64_t scope);

#endif
