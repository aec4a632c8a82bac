/*
 * reloader.h - a thread that calls one function at an interval. tls.c and credentials.c read their files again with it,
 * since they belong to no loop and so have neither timer nor worker. Any thread but the reloader's own.
 */
#ifndef COMMON_RELOADER_H
#define COMMON_RELOADER_H

#include <stdint.h>

#include "common/base/err.h"

struct reloader;

/* Calls reload(arg) after each pause of every_ms. `name` is the thread's, at most 15 characters. ERR_IO: no thread can
 * be started, and *out is NULL. */
int reloader_start(const char *name, uint32_t every_ms, void (*reload)(void *arg), void *arg,
                   struct reloader **out, struct err *err) MUSTCHECK;
/* Waits for a call that is under way, but not for the end of a pause. NULL is allowed. */
void reloader_free(struct reloader *r);

#endif
