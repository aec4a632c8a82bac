/*
 * branches.h - separates the histories that copies of one store have written into one origin.
 *
 * A chunk's name has its writer and the entry with which that writer's part of the log begins. Where an earlier writer
 * has uploaded that entry too, the origin has two branches. A branch has the public id (writers.h) of its last writer.
 * The rows of `chunks` begin with a struct chunk_name, and are a listing of the origin's log. Pure.
 */
#ifndef DLEDGER_ARCHIVE_BRANCHES_H
#define DLEDGER_ARCHIVE_BRANCHES_H

#include "dledger/archive/layout.h"

/* Returns the ids of the origin's branches, as rows of one column. If it has only one history, that is the id 0. */
struct rows branches_find(const struct rows *chunks, uint64_t origin);
/* Removes the names of other branches from a listing of the origin's chunks or manifests, which may be `chunks`. */
void branches_filter(const struct rows *chunks, uint64_t origin, uint64_t branch, enum folder folder,
                     struct rows *names);

#endif
