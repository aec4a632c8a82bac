/*
 * writers.h - tells the objects that a group's log accounts for from those of a copy of its store.
 *
 * Each leadership commits a writer before its first upload, and uploads only entries from before the next writer's. So
 * even a deposed leader's late object is accounted for. Names from before LEVEL_IDENTITY have the writer 0. Pure.
 */
#ifndef DLEDGER_ARCHIVE_WRITERS_H
#define DLEDGER_ARCHIVE_WRITERS_H

#include "dledger/archive/layout.h"

/* Returns the id by which people know a writer. The writer 0 goes by the id of its origin. */
static inline uint64_t writer_public_id(uint64_t writer, uint64_t origin)
{
    return writer != 0 ? writer : origin;
}

/* Returns false if only another copy of the store can have written this name into the origin of these writers. */
bool writers_account_for(const struct archive_writers *writers, enum folder folder, const void *name);
/* Removes the other names from a listing of that origin. Returns the public id of the last one's writer, or 0. */
uint64_t writers_filter(const struct archive_writers *writers, uint64_t origin, enum folder folder,
                        struct rows *names);

/* Returns the name of a notice, by which a writer tells whoever stays in an origin that a copy reads from it too. It
 * is a part of no snapshot, so that the scrubber's listings show it, and no log accounts for it. */
static inline struct part_name writer_notice_name(uint64_t writer)
{
    return (struct part_name){.snapshot = {.writer = writer}};
}

#endif
