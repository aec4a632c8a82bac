/* descriptor.h - all that a reader must know of an object with messages before it reads any of it. */
#ifndef DLEDGER_ARCHIVE_DESCRIPTOR_H
#define DLEDGER_ARCHIVE_DESCRIPTOR_H

#include <string.h>

#include "dledger/core/types.h"

#define ARCHIVE_ANCESTORS_MAX 64u
#define ARCHIVE_WRITERS_MAX   64u

/* The kinds of log entries that name new objects. */
#define ARCHIVE_KIND_APPEND  65u
#define ARCHIVE_KIND_REWRITE 66u

/* All compacted topics share this series. The id of any other is its topics' reserve_minutes. */
#define SERIES_COMPACTED (UINT64_C(1) << 32)
/* The objects of this series lie in the log itself. Their origin is 0, and their serial is their position. */
#define SERIES_CARRIED (UINT64_C(1) << 33)

enum object_table { TABLE_RUNS, TABLE_POSITIONS, TABLE_KEYS, OBJECT_TABLES };

/* Log entries, checkpoint records and snapshots store this struct byte for byte. */
struct archive_object {
    uint64_t origin;       /* It names the history of the group that wrote it. */
    uint64_t series;       /* The objects of a series follow each other in the log, and have one retention. */
    uint64_t term, serial; /* of the change that published it */
    dl_pos_t from, to;     /* Its messages began in this part of the log. */
    uint64_t oldest_ms, newest_ms;
    uint64_t imported_from, imported_to; /* the table positions of its imported messages, or 0 */
    uint32_t directory_at;               /* The pages of TABLE_RUNS begin here. */
    uint32_t root_at[OBJECT_TABLES]; /* Each root ends where the next begins, and the last one at `size`. */
    uint32_t size;
    uint32_t writer; /* It is 0 before LEVEL_IDENTITY. */
};
_Static_assert(sizeof(struct archive_object) == 104, "it is stored, and has no padding");

static inline bool object_is_carried(const struct archive_object *o)
{
    return o->series == SERIES_CARRIED;
}

/* Changes are published in ascending order, so an object at or before the last one can never be published later. */
struct archive_fence {
    uint64_t term, serial;
};

static inline bool fence_covers(struct archive_fence fence, uint64_t term, uint64_t serial)
{
    return term < fence.term || (term == fence.term && serial <= fence.serial);
}

/* The last leaderships that have written under one origin, the oldest first. The checkpoint stores it byte for byte. */
struct archive_writers {
    uint64_t count;
    uint64_t has_forgotten; /* There were earlier ones. */
    struct archive_writer {
        uint64_t id; /* It is random, not 0, and has 32 bits. */
        dl_term_t term;
        dl_index_t since; /* No earlier writer of this history has uploaded this entry. */
    } rows[ARCHIVE_WRITERS_MAX];
};

/* Appends a writer. A full table forgets its oldest one. */
static inline void archive_writers_add(struct archive_writers *writers, struct archive_writer writer)
{
    if (writers->count == ARCHIVE_WRITERS_MAX) {
        memmove(writers->rows, writers->rows + 1, --writers->count * sizeof writer);
        writers->has_forgotten = true;
    }
    writers->rows[writers->count++] = writer;
}

/* Returns the newest writer, or zeros. */
static inline struct archive_writer archive_writers_last(const struct archive_writers *writers)
{
    return writers->count > 0 ? writers->rows[writers->count - 1] : (struct archive_writer){0};
}

/* A queue in one number. Objects are sorted by it. */
static inline uint64_t archive_queue(uint32_t topic_uid, uint32_t queue_id)
{
    return (uint64_t)topic_uid << 16 | queue_id;
}

static inline uint32_t archive_topic_uid(uint64_t queue)
{
    return (uint32_t)(queue >> 16);
}

static inline uint32_t archive_queue_id(uint64_t queue)
{
    return (uint16_t)queue;
}

#endif
