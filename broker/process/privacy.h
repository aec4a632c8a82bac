/*
 * privacy.h - keeps a broker's files and memory from the other users of its machine. Log, state, snapshots and backups
 * hold all messages, and the secret of every user. Main thread, at start.
 */
#ifndef BROKER_PRIVACY_H
#define BROKER_PRIVACY_H

#include "broker/pipeline/config/settings.h"

/* Whatever the process makes from now on gives no rights to "others", and the folders already in the store lose
 * theirs. The group's rights stay the operator's choice, by umask. With access control there is no core dump. */
void privacy_begin(const struct settings *s);

#endif
