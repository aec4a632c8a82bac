/*
 * object.h - an object with messages, sorted by topic, queue and offset (docs/internals/formats/archive.md).
 *
 *   message blocks | position pages | key pages | run pages | run root | position root | key root
 *
 * Each of the three tables is sorted by its first two columns and cut into pages, and its root has a row for each page.
 * The runs are the object's directory. They list every queue of its topics, also one without a message here, so that
 * any object tells on which side of it an offset lies. Any thread.
 */
#ifndef DLEDGER_ARCHIVE_OBJECT_H
#define DLEDGER_ARCHIVE_OBJECT_H

#include "dledger/archive/vault.h"

/* The offsets first..end-1 of a queue. Compaction may have removed any of them. */
struct run_row {
    uint64_t queue, end, first;
    uint64_t last_position, oldest_ms, newest_ms, bytes;
    struct extent block; /* Its length is 0 if the run has no message. Small runs of a topic share a block. */
};
/* A message block has these rows, and then the messages as the log had them. */
struct message_row {
    uint64_t queue, offset, position, store_ms, tag_hash;
    uint64_t at, size;
};
struct position_row {
    uint64_t position, queue, offset;
};
struct key_row {
    uint64_t hash;
    uint64_t distance; /* from the message's position to the object's `to`, so that the newest comes first */
};
struct root_row {
    uint64_t last[2]; /* the first two columns of the page's last row */
    struct extent page;
};

uint64_t object_key_hash(uint32_t topic_uid, struct str key);

/* ---- object_write.c ---- */

struct queue_range {
    uint64_t queue, first, end;
};

/* What is to be written. All rows are sorted, and each message lies in one of the ranges. */
struct object_draft {
    const uint8_t *bytes; /* The `at` of a message counts from here, unless there are parts. */
    const struct str *parts;
    struct rows queues, messages, positions, keys;
    /* Optional. object_write builds the object in *reused if that is large enough, and stores a reference to its result
     * there. *reused is NULL, or has no other reference. */
    struct buf **reused;
};

struct object_draft object_draft_new(void);
void object_draft_release(struct object_draft *d);
/* Takes the messages from lent parts. Each must lie within one, and its `at` must count through all of them. The call
 * changes `at`, so make it once. */
void object_draft_set_parts(struct object_draft *d, const struct str *parts, uint32_t count);
/* Returns the bytes of one of the draft's messages. */
const uint8_t *object_draft_message(const struct object_draft *d, const struct message_row *m);
/* Returns the object, and fills in the times and places of its descriptor. */
struct buf *object_write(const struct object_draft *d, const struct block_key *key, const char *name,
                         struct archive_object *o);

/* ---- object_read.c ---- */

#define OBJECT_PIECE_BYTES (8u << 20) /* of a whole object, in one request */

enum page_kind { PAGE_RUNS = TABLE_RUNS, PAGE_POSITIONS, PAGE_KEYS, PAGE_ROOT, PAGE_MESSAGES };

/* A decoded block. */
struct page {
    struct rows rows;
    const uint8_t *messages; /* It points into the contents. Each message_row lies within them. */
};

struct extent object_root(const struct archive_object *o, enum object_table table);
/* ERR_DAMAGED. Release page->rows in any case. */
int page_decode(enum page_kind kind, struct str contents, const char *name, struct page *page,
                struct err *err) MUSTCHECK;

/* An object that the log carries is never encrypted, and its blocks are checksummed with this name. */
#define OBJECT_CARRIED_NAME "a carried object"

/* Checks and decodes one block of a carried object, which lies at `data`. ERR_DAMAGED. */
int object_decode_carried_page(uint8_t *data, enum page_kind kind, struct extent where, struct page *page,
                               struct err *err) MUSTCHECK;
/* Appends the runs and the messages of a carried object, which lies at `data`. Their `at` counts from `base`. */
int object_decode_carried(const struct archive_object *o, uint8_t *data, const uint8_t *base,
                          struct rows *runs, struct rows *messages, struct err *err) MUSTCHECK;

/* Fetches only the object's runs. Release them in any case. */
int object_fetch_runs(struct vault *v, const struct archive_object *o, struct rows *runs,
                      struct err *err) MUSTCHECK;
/* Appends the whole object to `bytes`, which has room for it, and the rows of its messages to `messages`. Their `at`
 * counts from bytes->data. Every block is checked. */
int object_fetch_messages(struct vault *v, const struct archive_object *o, struct buf *bytes,
                          struct rows *messages, struct err *err) MUSTCHECK;
/* Reads a range from the middle of the object, as a consumer does first, and then checks all its blocks. */
int object_check(struct vault *v, const struct archive_object *o, uint64_t *message_count,
                 struct err *err) MUSTCHECK;

#endif
