/*
 * publisher.h - proposes changes of the archive in the order in which they were begun, each when its objects are in the
 * store. Apply refuses any other order, which is what makes an unpublished object safe to delete. Loop thread.
 */
#ifndef BROKER_ARCHIVE_PUBLISHER_H
#define BROKER_ARCHIVE_PUBLISHER_H

#include <sys/queue.h>

#include "broker/storage/archive/base/context.h"
#include "proto/command.pb-c.h"

struct change {
    struct task task; /* first; its `rc` says whether the work has succeeded */
    struct publisher *publisher;
    uint64_t generation, origin, term, serial, writer;
    uint32_t kind;
    struct buf *entry; /* The work leaves it here, as propose() takes it. */
    void (*end)(struct change *change, bool is_published); /* It is called once, and may free the change. */
    bool (*is_outdated)(const struct change *change); /* It is asked just before the proposal; may be NULL. */
    const struct archive_object *unreadable;          /* The task has failed to read it; may be NULL. */
    bool is_ready;
    TAILQ_ENTRY(change) link;
};

struct publisher {
    struct archive_context *a;
    TAILQ_HEAD(, change) changes;
    uint64_t last_serial;
    bool is_proposing;
};

void publisher_init(struct publisher *p, struct archive_context *a);
/* Gives the change its origin, term, serial and writer, and its place in the order. */
void publisher_add(struct publisher *p, struct change *change, uint32_t kind,
                   void (*end)(struct change *change, bool is_published));
/* The change's work has ended. Pass it to task_start as `done`. */
void publisher_on_ready(struct task *task);

/* Returns the descriptor of an object of this change, as far as it is known before it is written. Any thread. */
struct archive_object change_object(const struct change *change, uint64_t series, dl_pos_t from, dl_pos_t to);

/* What a change does to its topics. All rows are in ascending order. */
struct topic_change {
    uint64_t uid, bytes, series;
};
struct queue_min {
    uint64_t queue, offset;
};
struct change_contents {
    dl_pos_t from, to;
    struct rows objects, topics, mins;
};

struct change_contents change_contents_new(dl_pos_t from, dl_pos_t to);
void change_contents_release(struct change_contents *contents);
/* Sets change->entry to the packed command. `field` points to its member `change`. Any thread. */
void change_pack(struct change *change, const struct change_contents *contents, ProtobufCMessage *command,
                 Ledgermq__Command__ArchiveChange **field);

#endif
