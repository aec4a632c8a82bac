/* object_index.h - checks the messages of an object, and makes its tables of positions and keys. Any thread. */
#ifndef BROKER_RETENTION_OBJECT_INDEX_H
#define BROKER_RETENTION_OBJECT_INDEX_H

#include "dledger/archive/object.h"

/* The draft has its queues and messages, and `o` its positions in the log. It gets those of imported messages.
 * ERR_MALFORMED: the message at *damaged is corrupt. */
int object_index(struct object_draft *draft, struct archive_object *o, dl_pos_t *damaged,
                 struct err *err) MUSTCHECK;

#endif
