/* consumers.h - keeps the group's consumer groups, forbidden topics, request modes, offsets and leases equal to the
 * source's. It remembers what it has sent, and sends only changes. */
#ifndef MQMIGRATE_CONSUMERS_H
#define MQMIGRATE_CONSUMERS_H

#include "tools/mqmigrate/import/catalog.h"
#include "tools/mqmigrate/import/checkpoints.h"
#include "tools/mqmigrate/import/holders.h"
#include "tools/mqmigrate/import/retry_rehearsal.h"
#include "tools/mqmigrate/import/tracker.h"

struct consumers;
/* All three are lent. */
struct consumers *consumers_new(struct catalog *catalog, const struct checkpoints *checkpoints,
                                const struct tracker *tracker, struct retry_rehearsal *rehearsal);
void consumers_free(struct consumers *c);

/* Learns what an earlier importer has sent, so that it can be removed if the source no longer has it. */
int consumers_load(struct consumers *c, struct err *err) MUSTCHECK;
/* Call it when the log has been read to an end that is newer than the tables. */
int consumers_update(struct consumers *c, const struct tables *tables, struct err *err) MUSTCHECK;
/* Adds each group's unread messages, and the dead letters that no group reads. Call it after consumers_update. */
void consumers_list_holders(const struct consumers *c, struct holders *out);

#endif
