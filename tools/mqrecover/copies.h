/*
 * copies.h - says which history to restore after a group's store was cloned or set back, where the logs show it.
 *
 * A history is made obsolete by another one of the same store and epoch in three cases:
 *
 *   - The other one has all its entries.
 *   - It is a copy that was started while the other one's leader went on, and it has had no send.
 *   - It had ended before the other one parted from it, and that one has had sends since: the disks were set back.
 *
 * Anything else is for the operator to decide. It only reads the store, and blocks.
 */
#ifndef BROKER_RECOVERY_COPIES_H
#define BROKER_RECOVERY_COPIES_H

#include "dledger/archive/origins.h"

/* Removes the obsolete ones from these rows of struct origin_row, and prints why. An error is one of the store. */
int copies_drop_obsolete(struct vault *v, const char *group, struct rows *histories,
                         struct err *err) MUSTCHECK;

#endif
