/* start_check.h - finds out, before a store is replaced, whether the broker would start on the new one. It blocks. */
#ifndef BROKER_RECOVERY_START_CHECK_H
#define BROKER_RECOVERY_START_CHECK_H

#include "dledger/archive/vault.h"
#include "tools/mqrecover/stopped_store.h"

/* Checks the archive's settings, and that the key file opens the data keys of these origins, if any are given. */
int start_check_settings(const struct stopped_store *t, const struct lineage *lineage,
                         struct err *err) MUSTCHECK;
/* Checks the state of the backup in `dir` against this program and the settings. Prints which of its settings the
 * restored group will drop. */
int start_check_state(const struct stopped_store *t, const char *dir, struct err *err) MUSTCHECK;

#endif
