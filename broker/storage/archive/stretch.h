/*
 * stretch.h - collects from the queue index which messages begin in a stretch of the log, and sorts them into series.
 * Only the index knows their offsets, and which sends were refused or repeated. It works in pieces. Loop thread.
 */
#ifndef BROKER_ARCHIVE_STRETCH_H
#define BROKER_ARCHIVE_STRETCH_H

#include "broker/storage/archive/publisher.h"
#include "dledger/archive/object.h"

struct stretch {
    struct change_contents contents; /* It has no objects yet. */
    struct stretch_part {
        uint64_t series;
        struct object_draft draft; /* The `at` of a message counts from contents.from. */
    } *parts;
    uint32_t part_count, part_cap;
    uint32_t bytes; /* from contents.from to the end of the last message; 0 if there is none. */
};

/* The stretch is handed over. It is NULL after a failure. */
typedef void (*stretch_fn)(void *arg, struct stretch *stretch, const struct err *err);

/* Calls `done` once, perhaps before it returns. */
void stretch_collect(const struct archive_context *a, dl_pos_t from, dl_pos_t to, stretch_fn done, void *arg);
/* The same for what a published object should have now. The stretch has one part. `o` must stay until `done`. */
void stretch_collect_again(const struct archive_context *a, const struct archive_object *o, stretch_fn done,
                           void *arg);
/* Returns the position from which the topic's messages are read from this object, or o->to if none are. */
dl_pos_t stretch_topic_begin(const struct topic *t, const struct archive_object *o);
void stretch_free(struct stretch *stretch);

#endif
