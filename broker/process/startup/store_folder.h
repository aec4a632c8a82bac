/*
 * store_folder.h - decides whether storePathRootDir may be used, and warns if it may not be the folder that was meant.
 * These functions wait for the disk: call them before the loop runs.
 */
#ifndef BROKER_STORE_FOLDER_H
#define BROKER_STORE_FOLDER_H

#include "common/base/err.h"

struct settings;

/* Accepts a folder that has a LedgerMQ store, whatever else it holds. Any other folder is ERR_FOREIGN if it has
 * RocketMQ's store, or a file that a store would replace or delete. The error begins with the setting's name. */
int store_folder_check(const char *dir, struct err *err) MUSTCHECK;
/* These two are for a relative storePathRootDir, which names another folder after a start from elsewhere. The first
 * notes the absolute path in the user's home. The second is ERR_INVALID if the noted folder is another, and still has a
 * store. */
void store_folder_remember(const struct settings *s);
int store_folder_check_same(const struct settings *s, struct err *err) MUSTCHECK;
/* Logs the absolute path of a relative `dir`, and names another store in ~/store, which is RocketMQ's default. */
void store_folder_warn_if_relative(const char *dir);

#endif
