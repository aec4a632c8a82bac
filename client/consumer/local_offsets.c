/*
 * local_offsets.c - how far a broadcasting consumer has come, in a file of its own:
 *
 *   <offsetStoreDir>/<client id, or ip@DEFAULT>/<group>/offsets.json
 *   {"formatVersion":1,"offsetTable":{"<topic>@<broker>@<queue id>":<offset>, ...}}
 *
 * Written beside and renamed over, so that it is always whole. The table belongs to the client's thread; writing
 * waits for the disk and is the worker's.
 */
#include <stdio.h>
#include <stdlib.h>

#include "client/consumer/consuming.h"
#include "client/route/logical.h"
#include "common/base/mem.h"
#include "common/files/folders.h"
#include "common/files/format_version.h"
#include "common/files/whole_file.h"
#include "common/json/json_put.h"

#define OFFSETS_FORMAT   1u
#define OFFSETS_FILE_MAX (16u << 20)
#define OFFSETS_MAX      65536u

struct row {
    char key[420];
    int64_t offset;
};

struct local_offsets {
    char path[1400];
    uint32_t count, cap;
    struct row *rows;
};

static struct row *find(const struct local_offsets *o, const char *key)
{
    for (uint32_t i = 0; i < o->count; i++)
        if (strcmp(o->rows[i].key, key) == 0)
            return &o->rows[i];
    return NULL;
}

static void make_key(char *key, size_t size, const char *topic, const char *broker, uint32_t id)
{
    snprintf(key, size, "%.255s@%.127s@%u", topic, broker, id);
}

static void put(struct local_offsets *o, const char *key, int64_t offset)
{
    struct row *r = find(o, key);
    if (!r && o->count < OFFSETS_MAX) {
        if (o->count == o->cap) {
            o->cap = o->cap == 0 ? 64 : o->cap * 2;
            o->rows = realloc(o->rows, o->cap * sizeof o->rows[0]);
            ENSURE(o->rows);
        }
        r = &o->rows[o->count++];
        snprintf(r->key, sizeof r->key, "%s", key);
    }
    if (r)
        r->offset = offset;
}

static int load(struct local_offsets *o, struct err *err)
{
    struct buf *b;
    int rc = whole_file_read(o->path, OFFSETS_FILE_MAX, &b, err);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : err_set(err, rc, "cannot read %.200s: %s", o->path, err->text);
    struct json_doc *doc;
    rc = json_parse(buf_str(b), 2 * OFFSETS_MAX, &doc, err);
    if (rc == 0) {
        rc = format_version_check_json(json_root(doc), OFFSETS_FORMAT, err);
        const struct json *rows = rc == 0 ? json_get(json_root(doc), "offsetTable") : NULL;
        for (const struct json *r = rows ? rows->first : NULL; r; r = r->next) {
            char key[420];
            if (str_starts(r->key, "{")) { /* Java's keys are objects. */
                rc = err_set(err, ERR_FOREIGN,
                             "belongs to RocketMQ's Java client; choose another offsetStoreDir");
                break;
            }
            if (str_copy(r->key, key, sizeof key) && json_i64(r, -1) >= 0)
                put(o, key, json_i64(r, -1));
        }
        json_free(doc);
    }
    buf_unref(b);
    return rc == 0 ? 0 : err_set(err, rc, "%.180s: %s", o->path, err->text);
}

struct local_offsets *local_offsets_open(const char *dir, const char *client_id, const char *group,
                                         struct err *err)
{
    struct local_offsets *o = calloc(1, sizeof *o);
    const char *home = getenv("HOME");
    ENSURE(o);
    if (dir[0] != '\0')
        snprintf(o->path, sizeof o->path, "%s/%s/%s/offsets.json", dir, client_id, group);
    else
        snprintf(o->path, sizeof o->path, "%.500s/.ledgermq_offsets/%s/%s/offsets.json", home ? home : ".",
                 client_id, group);
    if (folders_make(o->path, err) != 0 || load(o, err) != 0) {
        local_offsets_close(o);
        return NULL;
    }
    return o;
}

/* A topic that becomes static has one group, and its queues keep their ids and offsets. */
static const struct row *find_at_any_broker(const struct local_offsets *o, const char *topic, uint32_t id)
{
    char tail[16];
    size_t len = strlen(topic);
    snprintf(tail, sizeof tail, "@%u", id);
    for (const struct row *r = o->rows; o->count > 0 && r < o->rows + o->count; r++)
        if (strncmp(r->key, topic, len) == 0 && r->key[len] == '@' && strcmp(strrchr(r->key, '@'), tail) == 0)
            return r;
    return NULL;
}

int64_t local_offsets_get(const struct local_offsets *o, const char *topic, const char *broker, uint32_t id)
{
    char key[420];
    make_key(key, sizeof key, topic, broker, id);
    const struct row *r = find(o, key);
    if (!r && logical_is_name(broker))
        r = find_at_any_broker(o, topic, id);
    return r ? r->offset : -1;
}

void local_offsets_put(struct local_offsets *o, const char *topic, const char *broker, uint32_t id,
                       int64_t offset)
{
    char key[420];
    make_key(key, sizeof key, topic, broker, id);
    put(o, key, offset);
}

struct offsets_file {
    char path[1400];
    struct buf *text; /* NULL: too long */
};

struct offsets_file *local_offsets_file(const struct local_offsets *o)
{
    struct offsets_file *f = mem_new(1, sizeof *f);
    struct bld text = bld_of(OFFSETS_FILE_MAX);
    struct jw w = jw_of(&text);
    jw_object(&w);
    jw_put_i64(&w, FORMAT_VERSION_KEY, OFFSETS_FORMAT);
    jw_put_object(&w, "offsetTable");
    for (uint32_t i = 0; i < o->count; i++)
        jw_put_i64(&w, o->rows[i].key, o->rows[i].offset);
    jw_end_object(&w);
    jw_end_object(&w);
    memcpy(f->path, o->path, sizeof f->path);
    f->text = bld_take(&text);
    return f;
}

int offsets_file_write(const struct offsets_file *f, struct err *err)
{
    int rc =
        f->text ? whole_file_replace(f->path, f->text, 0666, err) : err_set(err, ERR_IO, "too many offsets");
    return rc == 0 ? 0 : err_set(err, rc, "cannot write %.250s: %s", f->path, err->text);
}

void offsets_file_free(struct offsets_file *f)
{
    buf_unref(f->text);
    free(f);
}

void local_offsets_close(struct local_offsets *o)
{
    if (!o)
        return;
    free(o->rows);
    free(o);
}
