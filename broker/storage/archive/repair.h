/* repair.h - writes lost chunks and objects again from the local log. Loop thread. */
#ifndef BROKER_ARCHIVE_REPAIR_H
#define BROKER_ARCHIVE_REPAIR_H

#include "broker/storage/archive/publisher.h"

enum repair_result {
    REPAIR_DONE,
    REPAIR_FAILED,
    REPAIR_NEEDS_LOG /* It has failed too, and the local log has the only sound copy of the messages. */
};

/* It is called once, perhaps before the repair's function returns. A failure has been logged. */
typedef void (*repair_done_fn)(void *arg, enum repair_result result);

/* `wanted` is a row of restorable_repairs. */
void repair_chunk(struct archive_context *a, const struct chunk_name *wanted, repair_done_fn done, void *arg);
/* Returns true if the state still names the object, and all its messages are read from the local log. */
bool repair_can_rebuild(const struct state *s, const struct archive_object *lost);
/* An object that comes out as it was keeps its name, which also repairs the snapshots that name it. Otherwise a
 * rewrite publishes a new one in its place. */
void repair_object(struct publisher *p, const struct archive_object *lost, repair_done_fn done, void *arg);

#endif
