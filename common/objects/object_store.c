/* object_store.c - what all stores share: the choice by URL, the checks of a call, paging, and the probe. */
#include "common/objects/object_store.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/rng.h"
#include "common/objects/backend.h"
#include "common/objects/names.h"

/* A bucket answers with empty pages while it skips deleted versions, but not for ever. */
#define EMPTY_PAGES_MAX 10000u
/* A listing may begin again so often, as when the name at which it was to go on has been deleted. */
#define REPEATS_MAX 16u

int object_store_open(const struct object_store_options *options, struct object_store **out, struct err *err)
{
    *out = NULL;
    struct str url = str_of(options->url ? options->url : "");
    if (str_starts(url, "file:///"))
        return directory_store_open(url.p + strlen("file://"), out, err);
    if (str_starts(url, "s3://"))
        return s3_store_open(options, out, err);
    return err_set(err, ERR_INVALID, "the URL of an object store is s3://bucket[/prefix] or file:///path");
}

int object_store_check(struct object_store *s, struct err *err)
{
    return s->backend->check ? s->backend->check(s, err) : 0;
}

void object_store_cancel(struct object_store *s)
{
    atomic_store(&s->cancelled, true);
}

void object_store_close(struct object_store *s)
{
    if (s)
        s->backend->close(s);
}

struct object_store_stats *object_store_stats(struct object_store *s)
{
    return &s->stats;
}

static int check_open(struct object_store *s, struct err *cause)
{
    return atomic_load(&s->cancelled) ? err_set(cause, ERR_CLOSED, "cancelled") : 0;
}

static int check_call(struct object_store *s, const char *name, struct err *cause)
{
    if (!object_name_is_valid(str_of(name)))
        return err_set(cause, ERR_INVALID, "not a valid name for an object");
    return check_open(s, cause);
}

/* A long name is shown by its end, so that there is room for the cause. */
static int finish_call(int rc, const char *verb, const char *name, const struct err *cause, struct err *err)
{
    enum { SHOWN_MAX = 120 };
    if (rc == 0)
        return 0;
    size_t len = strlen(name), hidden = len > SHOWN_MAX ? len - SHOWN_MAX : 0;
    return err_set(err, rc, "cannot %s %s%s: %s", verb, hidden ? "..." : "", name + hidden, cause->text);
}

static int put(struct object_store *s, const char *name, struct str data, bool is_read_back, struct err *err)
{
    struct err cause;
    int rc = check_call(s, name, &cause);
    if (rc == 0)
        rc = s->backend->put(s, name, data.len ? data : STR(""), is_read_back, &cause);
    return finish_call(rc, "write", name, &cause, err);
}

int object_store_put(struct object_store *s, const char *name, struct str data, struct err *err)
{
    return put(s, name, data, false, err);
}

int object_store_put_verified(struct object_store *s, const char *name, struct str data,
                              enum read_style style, struct err *err)
{
    int rc = put(s, name, data, true, err);
    if (rc != 0)
        return rc;
    rc = object_store_compare(s, name, data, style, err);
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED || rc == ERR_TOO_LARGE)
        rc = err_set(err, ERR_IO, "the store does not return what it has just acknowledged: %s", name);
    return rc;
}

int object_store_read(struct object_store *s, const char *name, uint64_t offset, uint32_t len,
                      struct buf **out, struct err *err)
{
    ENSURE(len > 0);
    *out = NULL;
    struct err cause;
    int rc = check_call(s, name, &cause);
    if (rc == 0 && len > OBJECT_READ_MAX)
        rc = err_set(&cause, ERR_TOO_LARGE, "one read takes at most %u bytes", OBJECT_READ_MAX);
    if (rc == 0 && offset > (uint64_t)INT64_MAX - len)
        rc = err_set(&cause, ERR_DAMAGED, "no object reaches the offset %" PRIu64, offset);
    if (rc == 0)
        rc = s->backend->read(s, name, offset, len, out, &cause);
    return finish_call(rc, "read", name, &cause, err);
}

int object_store_get(struct object_store *s, const char *name, uint32_t max_bytes, struct buf **out,
                     struct err *err)
{
    *out = NULL;
    struct err cause;
    int rc = check_call(s, name, &cause);
    if (rc == 0)
        rc = s->backend->get(s, name, max_bytes < OBJECT_READ_MAX ? max_bytes : OBJECT_READ_MAX, out, &cause);
    return finish_call(rc, "read", name, &cause, err);
}

int object_store_compare(struct object_store *s, const char *name, struct str expected, enum read_style style,
                         struct err *err)
{
    ENSURE(expected.len > 0 && expected.len <= OBJECT_READ_MAX);
    struct err cause;
    int rc = check_call(s, name, &cause);
    if (rc == 0)
        rc = s->backend->compare(s, name, expected, style, &cause);
    return finish_call(rc, "read", name, &cause, err);
}

int object_store_delete(struct object_store *s, const char *name, struct err *err)
{
    struct err cause;
    int rc = check_call(s, name, &cause);
    if (rc == 0)
        rc = s->backend->remove(s, name, &cause);
    return finish_call(rc, "delete", name, &cause, err);
}

/* ---- Listing ---- */

/* Pages may overlap, and need not be in the order of names: rclone's are not. */
static int read_pages(struct object_store *s, const char *folder, struct object_listing *all,
                      struct err *cause)
{
    struct object_listing page = {0};
    uint32_t empty_pages = 0, repeats = 0, distinct = 0;
    int rc;
    do {
        rc = check_open(s, cause);
        rc = rc != 0 ? rc : s->backend->list(s, folder, &page, cause);
        empty_pages = page.count > 0 ? 0 : empty_pages + 1;
        object_listing_append(all, &page);
        if (!page.token[0] || all->count / 2 > distinct) {
            object_listing_sort(all);
            repeats += all->count == distinct;
            distinct = all->count;
        }
        if (rc == 0 && (empty_pages > EMPTY_PAGES_MAX || repeats > REPEATS_MAX))
            rc = err_set(cause, ERR_IO, "the store's listing does not end");
    } while (rc == 0 && page.token[0]);
    object_listing_clear(&page);
    return rc;
}

int object_store_list(struct object_store *s, const char *folder, object_list_fn each, void *arg,
                      struct err *err)
{
    struct err cause;
    const char *shown = *folder ? folder : "the top folder";
    if (!object_folder_is_valid(str_of(folder)))
        return finish_call(err_set(&cause, ERR_INVALID, "not a valid name for a folder"), "list", shown,
                           &cause, err);
    struct object_listing all = {0};
    int rc = finish_call(read_pages(s, folder, &all, &cause), "list", shown, &cause, err);
    for (uint32_t i = 0; i < all.count && rc == 0; i++)
        rc = each(arg, all.entries[i].name, all.entries[i].size);
    object_listing_clear(&all);
    return rc;
}

/* ---- The probe ---- */

enum { FOUND = 1 };

static int find_name(void *wanted, const char *name, uint64_t size)
{
    (void)size;
    return strcmp(name, wanted) == 0 ? FOUND : 0;
}

/* The probe's object holds its own name. */
static int probe_read(struct object_store *s, const char *name, struct err *err)
{
    struct str wanted = str_of(name + 1);
    struct buf *got;
    int rc = object_store_read(s, name, 1, (uint32_t)wanted.len, &got, err);
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED || (rc == 0 && !str_eq(buf_str(got), wanted)))
        rc = err_set(err, ERR_IO, "cannot read %s: the store does not return what was just written", name);
    buf_unref(got);
    return rc;
}

static int probe_list(struct object_store *s, const char *folder, char *name, struct err *err)
{
    int rc = object_store_list(s, folder, find_name, name + strlen(folder), err);
    if (rc == 0)
        return err_set(err, ERR_IO, "cannot list %s: the store leaves out what was just written", name);
    return rc == FOUND ? 0 : rc;
}

int object_store_probe(struct object_store *s, const char *folder, struct err *err)
{
    char name[OBJECT_NAME_MAX + 2]; /* a name that is cut here is still too long */
    if (!object_folder_is_valid(str_of(folder)))
        return err_set(err, ERR_INVALID, "cannot probe %s: not a valid name for a folder", folder);
    snprintf(name, sizeof name, "%sprobe-%016" PRIx64, folder, rng_entropy());
    int rc = object_store_put(s, name, str_of(name), err);
    if (rc != 0)
        return rc;
    rc = probe_read(s, name, err);
    if (rc == 0)
        rc = probe_list(s, folder, name, err);
    int deleted = object_store_delete(s, name, rc == 0 ? err : NULL);
    return rc != 0 ? rc : deleted;
}
