/*
 * route_cache.c - see route_cache.h.
 *
 * A write takes the lock, reads the file as it is now, puts this process's changes before the other lines, writes all
 * beside the file and renames that over it. So readers need no lock, and no process undoes what another has added.
 */
#include "client/route/route_cache.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/base/crc.h"
#include "common/base/cut.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/files/folders.h"
#include "common/files/format_version.h"
#include "common/files/whole_file.h"
#include "common/runtime/worker.h"

#define HEAD_NAME     "ledgermq-routes "
#define HEAD_FORMAT   HEAD_NAME "1 %08x %08x\n" /* installation, checksum of the lines */
#define HEAD_BYTES    36u
#define ENTRIES_MAX   8192u /* in memory; more than a client has topics */
#define LOCK_TRIES    200u  /* a process that was stopped while it wrote must not keep others from ending */
#define LOCK_PAUSE_US 5000u
#define WARN_EVERY_MS 60000u

/* One line of the file. */
struct entry {
    char *topic;
    char *json; /* "": the topic does not exist, and its line has to go */
    enum { WRITTEN, CHANGED, WRITING } state;
    UT_hash_handle hh;
};

struct route_cache {
    struct job job; /* first */
    struct loop *loop;
    struct worker *worker; /* NULL until something is to be written */
    char path[PATH_MAX - sizeof ".lock"];
    uint32_t installation;
    struct entry *entries;
    bool changed, writing;
    /* The worker's while `writing`. */
    struct entry *changes;
    int rc;
    struct err err;
};

/* ---- tables of entries ---- */

static struct entry *find(struct entry *table, struct str topic)
{
    struct entry *e;
    HASH_FIND(hh, table, topic.p, topic.len, e);
    return e;
}

static struct entry *add(struct entry **table, struct str topic, struct str json)
{
    struct entry *e = mem_new(1, sizeof *e);
    e->topic = mem_copy(topic.p, topic.len);
    e->json = mem_copy(json.p, json.len);
    HASH_ADD_KEYPTR(hh, *table, e->topic, topic.len, e);
    return e;
}

static void drop(struct entry **table, struct entry *e)
{
    HASH_DEL(*table, e);
    free(e->topic);
    free(e->json);
    free(e);
}

static void drop_all(struct entry **table)
{
    while (*table)
        drop(table, *table);
}

/* ---- the file ---- */

static void make_head(const struct route_cache *c, struct str lines, char head[HEAD_BYTES + 1])
{
    snprintf(head, HEAD_BYTES + 1, HEAD_FORMAT, c->installation, crc32c(0, lines.p, lines.len));
}

/* Topics that the table has already keep their route. */
static int take_lines(const struct route_cache *c, struct str text, struct entry **table, struct err *err)
{
    struct str words = text;
    (void)str_cut(&words, ' ');
    if (str_starts(text, HEAD_NAME) && format_version_check(str_cut(&words, ' '), 1, err) == ERR_VERSION)
        return ERR_VERSION;
    if (text.len < HEAD_BYTES)
        return err_set(err, ERR_MALFORMED, "it is cut off");
    struct str lines = {text.p + HEAD_BYTES, text.len - HEAD_BYTES};
    char head[HEAD_BYTES + 1];
    make_head(c, lines, head);
    if (memcmp(head, text.p, HEAD_BYTES) != 0)
        return err_set(err, ERR_MALFORMED, "it is damaged, or of another installation");
    for (uint32_t n = 0; lines.len > 0 && n < ROUTE_CACHE_TOPICS_MAX; n++) {
        struct str line = str_cut(&lines, '\n'), topic = str_cut(&line, ' ');
        if (!find(*table, topic))
            add(table, topic, line);
    }
    return ERR_OK;
}

/* Add the file's lines to the table. No file is no error. */
static int read_file(const struct route_cache *c, struct entry **table, struct err *err)
{
    struct buf *text;
    int rc = whole_file_read(c->path, ROUTE_CACHE_MAX_BYTES, &text, err);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    rc = take_lines(c, buf_str(text), table, err);
    buf_unref(text);
    return rc;
}

/* The whole file, with as many of the table's first routes as it has room for. */
static struct buf *file_text(const struct route_cache *c, const struct entry *table)
{
    char head[HEAD_BYTES + 1] = "";
    struct bld text = bld_of(ROUTE_CACHE_MAX_BYTES);
    bld_bytes(&text, head, HEAD_BYTES);
    uint32_t count = 0;
    for (const struct entry *e = table; e && count < ROUTE_CACHE_TOPICS_MAX; e = e->hh.next) {
        struct str topic = str_of(e->topic), json = str_of(e->json);
        if (json.len == 0 || text.b->len + topic.len + json.len + 2 > ROUTE_CACHE_MAX_BYTES)
            continue;
        bld_bytes(&text, topic.p, topic.len);
        bld_bytes(&text, " ", 1);
        bld_bytes(&text, json.p, json.len);
        bld_bytes(&text, "\n", 1);
        count++;
    }
    struct buf *b = bld_take(&text);
    make_head(c, (struct str){(const char *)b->data + HEAD_BYTES, b->len - HEAD_BYTES}, head);
    memcpy(b->data, head, HEAD_BYTES);
    return b;
}

/* Closing *fd gives the lock back. */
static int take_lock(const struct route_cache *c, int *fd, struct err *err)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s.lock", c->path);
    if (folders_make(path, err) != 0)
        return ERR_IO;
    *fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (*fd < 0)
        return err_set(err, ERR_IO, "%s", strerror(errno));
    for (uint32_t i = 0; i < LOCK_TRIES; i++) {
        if (flock(*fd, LOCK_EX | LOCK_NB) == 0)
            return ERR_OK;
        usleep(LOCK_PAUSE_US);
    }
    close(*fd);
    return err_set(err, ERR_LOCKED, "another process keeps it locked");
}

/* Waits for the disk. */
static void write_changes(struct job *job)
{
    struct route_cache *c = (struct route_cache *)job;
    int lock;
    c->rc = take_lock(c, &lock, &c->err);
    if (c->rc == 0) {
        (void)read_file(c, &c->changes, &c->err); /* what cannot be read is replaced */
        struct buf *text = file_text(c, c->changes);
        c->rc = whole_file_replace(c->path, text, 0600, &c->err);
        buf_unref(text);
        close(lock);
    }
    drop_all(&c->changes);
}

/* ---- one write at a time ---- */

static void begin_write(struct route_cache *c)
{
    c->changed = false;
    c->writing = true;
    for (struct entry *e = c->entries; e; e = e->hh.next)
        if (e->state == CHANGED) {
            e->state = WRITING;
            add(&c->changes, str_of(e->topic), str_of(e->json));
        }
}

static void end_write(struct route_cache *c)
{
    c->writing = false;
    for (struct entry *e = c->entries; e; e = e->hh.next)
        if (e->state == WRITING)
            e->state = c->rc == 0 ? WRITTEN : CHANGED;
    if (c->rc == 0)
        return;
    c->changed = true;
    LOG_WARN_EVERY(WARN_EVERY_MS, "route cache not written", "file=%s cause=\"%s\"", c->path, c->err.text);
}

static void write_soon(struct route_cache *c)
{
    if (c->writing || !c->changed)
        return;
    if (!c->worker)
        c->worker = worker_new(c->loop, "lmq-routes", 1);
    begin_write(c);
    ENSURE(worker_submit(c->worker, &c->job) == 0);
}

/* After a failure the next try comes with the next route that is put, whether that has changed or not. */
static void on_written(struct job *job)
{
    struct route_cache *c = (struct route_cache *)job;
    end_write(c);
    if (c->rc == 0)
        write_soon(c);
}

/* ---- the door ---- */

struct route_cache *route_cache_open(struct loop *loop, const char *dir, const char *installation)
{
    struct route_cache *c = mem_new(1, sizeof *c);
    c->job = (struct job){.run = write_changes, .done = on_written};
    c->loop = loop;
    c->installation = crc32c(0, installation, strlen(installation));
    snprintf(c->path, sizeof c->path, "%s/routes-%08x", dir, c->installation);
    struct err err;
    if (read_file(c, &c->entries, &err) != 0)
        LOG_WARN("route cache ignored", "file=%s cause=\"%s\"", c->path, err.text);
    return c;
}

void route_cache_close(struct route_cache *c)
{
    if (!c)
        return;
    if (c->worker)
        worker_free(c->worker);
    if (c->writing)
        end_write(c);
    if (c->changed) {
        begin_write(c);
        write_changes(&c->job);
        end_write(c);
    }
    drop_all(&c->entries);
    free(c);
}

static struct route *route_of(const struct entry *e)
{
    struct route *r;
    struct err err;
    return e && route_parse(str_of(e->json), &r, &err) == 0 ? r : NULL;
}

struct route *route_cache_get(const struct route_cache *c, const char *topic)
{
    return c ? route_of(find(c->entries, str_of(topic))) : NULL;
}

static void note(struct route_cache *c, struct str topic, struct str json)
{
    struct entry *e = find(c->entries, topic);
    if (str_is(json, e ? e->json : ""))
        return;
    if (e || HASH_COUNT(c->entries) == ENTRIES_MAX)
        drop(&c->entries, e ? e : c->entries);
    add(&c->entries, topic, json)->state = CHANGED;
    c->changed = true;
}

void route_cache_put(struct route_cache *c, const char *topic, const struct route *route)
{
    if (!c || strpbrk(topic, " \n"))
        return;
    struct bld text = bld_of(ROUTE_CACHE_MAX_BYTES);
    if (route)
        route_write(route, &text);
    struct buf *json = route ? bld_take(&text) : NULL;
    note(c, str_of(topic), buf_str(json));
    buf_unref(json);
    write_soon(c);
}

void route_cache_each(const struct route_cache *c, bool (*fn)(void *arg, const struct route *route),
                      void *arg)
{
    bool more = true;
    for (const struct entry *e = c ? c->entries : NULL; e && more; e = e->hh.next) {
        struct route *r = route_of(e);
        more = !r || fn(arg, r);
        free(r);
    }
}
