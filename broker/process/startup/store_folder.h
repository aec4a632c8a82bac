/*
 * store_folder.h - decides whether storePathRootDir may be used, and warns if it may not be the folder that was meant.
 * These functions change nothing and wait for the disk: call them before the loop runs.
 */
#ifndef BROKER_STORE_FOLDER_H
#define BROKER_STORE_FOLDER_H

#include "common/base/err.h"

/* Accepts a folder that has a LedgerMQ store, whatever else it holds. Any other folder is ERR_FOREIGN if it has
 * RocketMQ's store, or a file that a store would replace or delete. The error begins with the setting's name. */
int store_folder_check(const char *dir, struct err *err) MUSTCHECK;
/* Logs the absolute path of a relative `dir`, and names another store in ~/store, which is RocketMQ's default. */
void store_folder_warn_if_relative(const char *dir);

#endif
