/* report.h - the sentences that several commands of mqrecover print, to standard output. */
#ifndef BROKER_RECOVERY_REPORT_H
#define BROKER_RECOVERY_REPORT_H

#include "tools/mqrecover/stopped_store.h"

/* Which replica this is, and where its log ends. */
void report_store(const struct stopped_store *t);
/* "LABEL 2026-03-01T17:05:09.042Z, 3 h 5 min ago." Nothing if the time is 0, which means unknown. */
void report_time(const char *label, uint64_t wall_ms);
/* A list in the syntax of dLegerPeers, without a line end. */
void report_members(const struct dl_members *members);
/* That syntax cannot mark a standby. This names those of the store's or the backup's list (or NULL) that will vote. */
void report_promoted_standbys(const struct dl_members *named, const struct dl_members *stored,
                              const struct dl_members *backed_up, dl_peer_t self);
/* Says for how long a restored group expires nothing in its archive. */
void report_grace(void);

#endif
