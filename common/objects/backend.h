/* backend.h - what object_store.c asks of a directory and of a bucket. The caller checks names, and adds the name to
 * the text of an error. */
#ifndef COMMON_OBJECTS_BACKEND_H
#define COMMON_OBJECTS_BACKEND_H

#include "common/objects/types.h"

#define OBJECT_READ_MAX (1u << 30) /* the largest buffer */

struct object_listing;

struct object_backend {
    int (*put)(struct object_store *s, const char *name, struct str data, bool is_read_back, struct err *err);
    int (*read)(struct object_store *s, const char *name, uint64_t offset, uint32_t len, struct buf **out,
                struct err *err);
    int (*get)(struct object_store *s, const char *name, uint32_t max_bytes, struct buf **out,
               struct err *err);
    int (*compare)(struct object_store *s, const char *name, struct str expected, enum read_style style,
                   struct err *err);
    int (*remove)(struct object_store *s, const char *name, struct err *err);
    /* Adds the page that follows page->token, and sets the token of the next one. */
    int (*list)(struct object_store *s, const char *folder, struct object_listing *page, struct err *err);
    void (*close)(struct object_store *s);
    int (*check)(struct object_store *s, struct err *err); /* NULL if there is nothing to check */
};

/* The first member of a backend's own structure. */
struct object_store {
    const struct object_backend *backend;
    struct object_store_stats stats;
    atomic_bool cancelled;
};

static inline bool option_is_set(const char *text)
{
    return text && *text;
}

int directory_store_open(const char *path, struct object_store **out, struct err *err) MUSTCHECK;
int s3_store_open(const struct object_store_options *options, struct object_store **out,
                  struct err *err) MUSTCHECK;

#endif
