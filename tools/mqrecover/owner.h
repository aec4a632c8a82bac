/*
 * owner.h - when root runs mqrecover, the store's files must still belong to the user of the broker.
 *
 * The process uses files as the owner of the store, so even an interrupted run leaves nothing that the broker cannot
 * open. It is root only to read a backup or a key, and to delete. For other users these functions do nothing.
 */
#ifndef BROKER_RECOVERY_OWNER_H
#define BROKER_RECOVERY_OWNER_H

#include <stdbool.h>
#include <sys/stat.h>

#include "common/base/err.h"

/* `dir` describes the store, or its nearest parent if it does not exist yet. Fails if the caller is neither root nor
 * the owner of an existing store. Ends with owner_resume. */
int owner_adopt(const char *store_dir, const struct stat *dir, bool exists, struct err *err) MUSTCHECK;
/* Use files as the caller, and as the owner again. */
void owner_suspend(void);
void owner_resume(void);
/* Durably gives the owner a directory that root has made, with all that is in it. Call it while suspended. */
int owner_give(const char *dir, struct err *err) MUSTCHECK;

#endif
