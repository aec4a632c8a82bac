/*
 * object_store.h - named, immutable objects in an S3 bucket or a directory.
 *
 * A name is relative to the store's URL, and consists of [A-Za-z0-9._-] and slashes. Every call blocks, and retries
 * what is temporary for a few seconds. Any number of threads may call at once, but never a running loop.
 *
 * Every error has a text that names the object and the cause, and never a secret:
 *
 *   ERR_NOT_FOUND       there is no such object
 *   ERR_DAMAGED         the object ends before the range that was asked for
 *   ERR_TOO_LARGE       the object is larger than the caller allows
 *   ERR_INVALID         a setting is wrong: the URL, the region, or a bucket or directory that does not exist
 *   ERR_NO_PERMISSION   the credentials are missing or refused, or this machine's clock is wrong
 *   ERR_TLS             the store's certificate is not trusted
 *   ERR_IO              the store cannot be reached, is overloaded or full, or answers nonsense
 *   ERR_CLOSED          object_store_cancel was called
 */
#ifndef COMMON_OBJECT_STORE_H
#define COMMON_OBJECT_STORE_H

#include "common/objects/types.h"

/* Checks the options, and copies them. It asks nothing of the store. */
int object_store_open(const struct object_store_options *options, struct object_store **out,
                      struct err *err) MUSTCHECK;
/* Checks what the options name on this machine: the directory, or the files with credentials, tokens and authorities.
 * It sends no request, runs no command and writes nothing. */
int object_store_check(struct object_store *s, struct err *err) MUSTCHECK;
/* Running and later calls fail with ERR_CLOSED within a second. It does not block, so a loop may call it. */
void object_store_cancel(struct object_store *s);
/* No call may be running. NULL is allowed. */
void object_store_close(struct object_store *s);
struct object_store_stats *object_store_stats(struct object_store *s);

/* After success the object is durable. After a failure it may be there or not, but never in part. */
int object_store_put(struct object_store *s, const char *name, struct str data, struct err *err) MUSTCHECK;
/* The same, and then reads the object back as object_store_compare does. ERR_IO: it is missing or differs. After a
 * failure it may be there with other bytes. */
int object_store_put_verified(struct object_store *s, const char *name, struct str data,
                              enum read_style style, struct err *err) MUSTCHECK;
/* Reads exactly `len` bytes, at least one, from `offset` on. */
int object_store_read(struct object_store *s, const char *name, uint64_t offset, uint32_t len,
                      struct buf **out, struct err *err) MUSTCHECK;
/* Reads a whole object. */
int object_store_get(struct object_store *s, const char *name, uint32_t max_bytes, struct buf **out,
                     struct err *err) MUSTCHECK;
/* Makes the request of object_store_get, or that of object_store_read from the offset 0, and compares the bytes as they
 * arrive, without keeping them. `expected` has from 1 byte to 1 GiB. ERR_DAMAGED: they differ. */
int object_store_compare(struct object_store *s, const char *name, struct str expected, enum read_style style,
                         struct err *err) MUSTCHECK;
/* To delete an object that does not exist is no error. */
int object_store_delete(struct object_store *s, const char *name, struct err *err) MUSTCHECK;

/* Lists a folder, whose name is empty or ends with a slash, in ascending order and without descending. A folder that
 * does not exist is empty. `each` may call the store. Names with other characters than those above are left out. */
int object_store_list(struct object_store *s, const char *folder, object_list_fn each, void *arg,
                      struct err *err) MUSTCHECK;

/* Writes, reads, lists and deletes a small object in the folder. The error says which of these has failed. */
int object_store_probe(struct object_store *s, const char *folder, struct err *err) MUSTCHECK;

#endif
