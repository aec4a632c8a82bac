/* marker.h - an origin's marker shows that a replica looks at its group's store. Any thread; it blocks. */
#ifndef DLEDGER_ARCHIVE_MARKER_H
#define DLEDGER_ARCHIVE_MARKER_H

#include "dledger/archive/vault.h"

/* Writes the marker, and reads it back. */
int marker_put(const struct layout *l, uint64_t origin, struct err *err) MUSTCHECK;
/* Reads the marker. ERR_DAMAGED: it is missing, or has other bytes. */
int marker_read(const struct layout *l, uint64_t origin, struct err *err) MUSTCHECK;
/* Checks that this is the origin's store. If the marker is lost, a sound chunk that reaches the entry `shipped` shows
 * that too. ERR_FOREIGN: it has neither. */
int marker_check_store(struct vault *v, uint64_t origin, dl_index_t shipped, struct err *err) MUSTCHECK;

/* Programs before 0.8.0 skip names with a writer, and would take the others for the whole backup. If the group has a
 * snapshot that they can see, this writes the version guard: to them the origin's newest manifest, in a newer
 * format. */
int marker_put_guard(const struct layout *l, uint64_t origin, struct err *err) MUSTCHECK;

#endif
