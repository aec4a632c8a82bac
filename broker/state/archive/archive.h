/*
 * archive.h - what the archive holds, as replicated state (docs/internals/design/archive.md).
 *
 * The log up to `end` has been rewritten into objects. Topics with the same retention share a series of objects; a
 * topic whose retention changes goes on in another one. The state has a row for each object and topic, and the first
 * offset of each queue. All else about a message is in its object.
 *
 * Without an archive, the same tables describe the objects that the log itself carries (carried.c). Loop thread.
 */
#ifndef BROKER_STATE_ARCHIVE_H
#define BROKER_STATE_ARCHIVE_H

#include "broker/state/state.h"
#include "common/base/table.h"
#include "dledger/archive/descriptor.h"

#define ARCHIVE_OBJECTS_MAX 1000000u
#define ARCHIVE_SPANS_MAX   32u /* of one topic */

struct archive_series {
    uint64_t id;
    dl_pos_t purge_from, purge_to; /* Objects in this range may have messages of deleted topics. */
    dl_pos_t compacted_to;
    struct archive_object **objects; /* They are in the order of the log, and there is at least one. */
    uint32_t count, cap;
    UT_hash_handle hh;
};

struct archive_state {
    struct archive_head {       /* It is all zero without an archive. */
        uint64_t origin, epoch; /* A leader of another epoch begins a new origin. */
        struct archive_fence fence;
        dl_pos_t end;
        struct dl_place shipped; /* This origin has the log up to here, at least. Its `crc` is not set. */
        uint64_t clock_ms;       /* Retention goes by this clock, which cannot jump. */
        uint64_t ancestor_count, ancestors[ARCHIVE_ANCESTORS_MAX];
    } head;
    struct archive_writer_state { /* It is about the present origin, and all zero below LEVEL_IDENTITY. */
        uint64_t second_writer; /* The origin began because this writer had written into its parent; or 0. */
        struct archive_writers writers;
    } writer_state;
    struct archive_series *series; /* a hash table */
    uint32_t object_count;
    uint64_t bytes, carried_bytes; /* of the objects in the store, and of those in the log */
    uint64_t removals;       /* It changes whenever objects leave the table. It differs between replicas. */
    dl_pos_t local_from_max; /* of all topics */
};

struct archived_topic {
    dl_pos_t begin;      /* Its messages before this position have expired. */
    dl_pos_t local_from; /* Those before this one are not read from the log, even if it still has them. */
    uint64_t bytes;
    struct archive_span { /* From this position on, the topic is in this series. */
        dl_pos_t from;
        uint64_t series;
    } *spans;
    uint64_t *mins; /* the first offset of each queue; 0 for queues beyond min_count */
    uint32_t span_count, min_count;
    uint64_t carried_count;    /* of its messages in carried objects */
    bool is_light_parent;      /* Held rows of plain light queues may point at its messages. */
    bool continues_in_archive; /* An archive has the successors of its carried messages. */
};

const struct archive_state *state_archive(const struct state *s);
/* Returns NULL if the archive has nothing of the topic yet. */
const struct archived_topic *state_archived_topic(const struct topic *t);
/* Returns false for the topics in which delayed and half messages wait. Those are carried forward in the log. */
bool archive_takes_topic(const struct topic *t);
/* Returns the position before which the archive allows the log to be deleted. */
dl_pos_t state_archive_limit(const struct state *s);

/* ---- carried.c ---- */

/* Returns true if the log carries the topic's oldest messages, or is to when it deletes them. */
bool state_is_carried(const struct topic *t);
/* Returns the carried object that lies first in the log, or NULL. The log cannot be deleted beyond its serial. */
const struct archive_object *state_first_carried(const struct state *s);
/* Returns a number that changes when an operator resets offsets, or changes a setting or a topic's retention. A planned
 * deletion then may take too much. It differs between replicas. */
uint64_t state_rewinds(const struct state *s);

/* ---- objects.c ---- */

const struct archive_series *state_archive_series(const struct state *s, uint64_t id);
/* Returns the index of the first object that ends behind the position, or the count. */
uint32_t archive_series_find(const struct archive_series *series, dl_pos_t position);

/* The objects that may have messages of one topic, in the order of the log. It is valid until the next apply. */
struct archive_view {
    uint32_t count, part_count;
    struct {
        struct archive_object *const *objects;
        uint32_t count;
    } parts[ARCHIVE_SPANS_MAX];
};
void state_archive_view(const struct state *s, const struct topic *t, struct archive_view *view);
const struct archive_object *archive_view_at(const struct archive_view *view, uint32_t index);
/* As archive_series_find. */
uint32_t archive_view_find(const struct archive_view *view, dl_pos_t position);

#endif
