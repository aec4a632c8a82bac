/* kv_store.c - see kv_store.h. */
#include "nameserver/kv_store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/files/folders.h"
#include "common/files/format_version.h"
#include "common/files/whole_file.h"
#include "common/text/user_file.h"

struct change {
    struct change *next;
    struct str ns, key, value; /* in text[] */
    bool deletes;
    kv_store_fn fn;
    void *arg;
    struct err err;
    char text[];
};

struct kv_store {
    struct job job; /* first */
    struct worker *worker;
    char *path, *side_path; /* The second is used if the first is not ours. */
    int lock_fd;            /* worker's; -1 until the first change */
    struct kv *table;
    struct change *first, **last; /* not yet in a write */
    uint32_t waiting;
    bool stopping;
    /* the write under way */
    struct change *writing; /* NULL: none */
    struct kv *next_table;
    struct buf *text;
    struct err err; /* how it ended */
};
/* ---- the file (worker thread, and before the loop runs) ---- */

static char *with_suffix(const char *path, const char *suffix)
{
    size_t size = strlen(path) + strlen(suffix) + 1;
    char *name = mem_resize(NULL, size, 1);
    snprintf(name, size, "%s%s", path, suffix);
    return name;
}

/* Only our files state a format version. One that cannot be read counts as another's. */
static bool is_own_file(const char *path)
{
    static const char key[] = "\"" FORMAT_VERSION_KEY "\"";
    struct buf *text;
    if (whole_file_read(path, KV_FILE_MAX_BYTES, &text, NULL) != 0)
        return false;
    bool is_own = memmem(text->data, text->len, key, strlen(key)) != NULL;
    buf_unref(text);
    return is_own;
}

/* This is decided for each write, because RocketMQ's nameserver may create or rewrite its file at any time. */
static const char *file_to_write(const struct kv_store *s)
{
    struct stat st;
    bool has_table = stat(s->path, &st) == 0 && S_ISREG(st.st_mode);
    return (has_table ? is_own_file(s->path) : access(s->side_path, F_OK) != 0) ? s->path : s->side_path;
}

/* Make the directories that lead to the file: before the first change, and again if the file has been removed. */
static int make_directories(struct kv_store *s, struct err *err)
{
    if (s->lock_fd >= 0 && access(s->path, F_OK) == 0)
        return 0;
    char *copy = mem_copy(s->path, strlen(s->path));
    int rc = folders_make_with_mode(copy, 0777, err);
    free(copy);
    return rc == 0 ? 0 : err_set(err, rc, "kvConfigPath: %s", err->text);
}

static int take_lock(struct kv_store *s, struct err *err)
{
    if (s->lock_fd >= 0)
        return 0;
    char *name = with_suffix(s->path, ".lock");
    s->lock_fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0666);
    if (s->lock_fd < 0) {
        err_set(err, ERR_IO, "%s: %s", name, strerror(errno));
    } else if (flock(s->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        err_set(err, ERR_LOCKED, "%s is in use by another name server", s->path);
        close(s->lock_fd);
        s->lock_fd = -1;
    }
    free(name);
    return s->lock_fd >= 0 ? 0 : err->code;
}

static int replace_file(const char *path, const struct buf *text, struct err *err)
{
    if (whole_file_swap(path, text, 0666, err) != 0)
        return err_set(err, ERR_IO, "%s: %s", path, err->text);
    /* The old file has gone, and whether the new one would survive a power cut is unknown:
     * there is no true answer to give. */
    if (whole_file_sync_name(path, err) != 0)
        fatal("%s was replaced but its directory cannot be synced: %s", path, err->text);
    return 0;
}

static void run_write(struct job *job)
{
    struct kv_store *s = (struct kv_store *)job;
    int rc = make_directories(s, &s->err);
    rc = rc != 0 ? rc : take_lock(s, &s->err);
    rc = rc != 0 ? rc : replace_file(file_to_write(s), s->text, &s->err);
    s->err.code = rc;
}

/* ---- changes ---- */

static void end_change(struct change *c)
{
    c->fn(c->arg, &c->err);
    free(c);
}

static void begin_write(struct kv_store *s);

static void on_written(struct job *job)
{
    struct kv_store *s = (struct kv_store *)job;
    struct change *c = s->writing;
    if (s->err.code == 0) {
        kv_free(s->table);
        s->table = s->next_table;
    } else {
        LOG_ERROR("key-value table not written", "cause=\"%s\"", s->err.text);
        kv_free(s->next_table);
    }
    s->next_table = NULL;
    buf_unref(s->text);
    s->text = NULL;
    while (c) {
        struct change *next = c->next;
        if (c->err.code == 0)
            c->err = s->err;
        end_change(c);
        c = next;
    }
    s->writing = NULL;
    if (s->first)
        begin_write(s);
}

static void begin_write(struct kv_store *s)
{
    struct bld text = bld_of(KV_FILE_MAX_BYTES);
    s->writing = s->first;
    s->first = NULL;
    s->last = &s->first;
    s->waiting = 0;
    s->next_table = kv_copy(s->table);
    for (struct change *c = s->writing; c; c = c->next) {
        if (c->deletes)
            kv_delete(s->next_table, c->ns, c->key);
        else if (kv_put(s->next_table, c->ns, c->key, c->value, &c->err) == 0)
            c->err.code = 0;
    }
    kv_json(s->next_table, &text);
    ENSURE(!text.full); /* there is room for the longest table with every byte escaped */
    s->text = bld_take(&text);
    s->err = (struct err){0};
    s->job = (struct job){.run = run_write, .done = on_written};
    if (worker_submit(s->worker, &s->job) != 0)
        fatal("the key-value table's worker has no room for its only job");
}

static void refuse(kv_store_fn fn, void *arg, int code, const char *why)
{
    struct err err;
    err_set(&err, code, "%s", why);
    fn(arg, &err);
}

static struct change *change_of(struct str ns, struct str key, struct str value)
{
    struct change *c = mem_new(1, sizeof *c + ns.len + key.len + value.len);
    char *at = c->text;
    c->ns = (struct str){at, ns.len};
    c->key = (struct str){at + ns.len, key.len};
    c->value = (struct str){at + ns.len + key.len, value.len};
    c->deletes = !value.p;
    if (ns.len > 0)
        memcpy(at, ns.p, ns.len);
    if (key.len > 0)
        memcpy(at + ns.len, key.p, key.len);
    if (value.len > 0)
        memcpy(at + ns.len + key.len, value.p, value.len);
    return c;
}

void kv_store_change(struct kv_store *s, struct str ns, struct str key, struct str value, kv_store_fn fn,
                     void *arg)
{
    if (s->stopping) {
        refuse(fn, arg, ERR_CLOSED, "the name server is stopping");
        return;
    }
    if (s->waiting == KV_WAITING_MAX) {
        refuse(fn, arg, ERR_BUSY, "too many changes of the key-value table wait for the disk");
        return;
    }
    struct change *c = change_of(ns, key, value);
    c->fn = fn;
    c->arg = arg;
    *s->last = c;
    s->last = &c->next;
    s->waiting++;
    if (!s->writing)
        begin_write(s);
}

const struct kv *kv_store_table(const struct kv_store *s)
{
    return s->table;
}

/* ---- open and close ---- */

static int read_table(const char *path, struct kv **out, struct err *err)
{
    if (access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR)) {
        *out = kv_new();
        return 0;
    }
    struct str text;
    struct err cause;
    int rc = user_file_read_once(path, KV_FILE_MAX_BYTES, &text, &cause);
    if (rc != 0 && rc != ERR_MALFORMED)
        return err_set(err, rc, "kvConfigPath: %s: %s", path, cause.text);
    if (rc != 0 || kv_parse(text, out, &cause) != 0)
        rc = cause.code == ERR_VERSION
                 ? err_set(err, ERR_VERSION, "kvConfigPath: %s: %s", path, cause.text)
                 : err_set(err, ERR_DAMAGED, "kvConfigPath: %s is not a key-value table: %s", path,
                           cause.text);
    user_file_free(text);
    return rc;
}

/* The main file has become ours, as by a restore. The side file is outdated, and must not be read again. */
static int retire_side_file(const struct kv_store *s, struct err *err)
{
    if (access(s->side_path, F_OK) != 0)
        return 0;
    char *old = with_suffix(s->side_path, ".old");
    int rc = rename(s->side_path, old) == 0 ? whole_file_sync_name(old, err)
                                            : err_set(err, ERR_IO, "%s: %s", s->side_path, strerror(errno));
    free(old);
    return rc;
}

int kv_store_open(const char *path, struct worker *worker, struct kv_store **out, struct err *err)
{
    struct kv_store *s = mem_new(1, sizeof *s);
    s->path = mem_copy(path, strlen(path));
    s->worker = worker;
    s->lock_fd = -1;
    s->last = &s->first;
    s->side_path = with_suffix(path, KV_SIDE_SUFFIX);
    const char *own = file_to_write(s);
    int rc = read_table(access(own, F_OK) == 0 ? own : path, &s->table, err);
    if (rc != 0) {
        kv_store_close(s);
        return rc;
    }
    struct err why;
    if (own == s->path && retire_side_file(s, &why) != 0)
        LOG_WARN("an outdated key-value table cannot be set aside", "cause=\"%s\"", why.text);
    LOG_INFO("key-value table opened", "file=%s", own);
    *out = s;
    return 0;
}

void kv_store_stop(struct kv_store *s)
{
    s->stopping = true;
    while (s->first) {
        struct change *c = s->first;
        s->first = c->next;
        refuse(c->fn, c->arg, ERR_CLOSED, "the name server is stopping");
        free(c);
    }
    s->last = &s->first;
}

void kv_store_close(struct kv_store *s)
{
    ENSURE(!s->writing);
    ENSURE(!s->first);
    if (s->lock_fd >= 0)
        close(s->lock_fd);
    kv_free(s->table);
    free(s->path);
    free(s->side_path);
    free(s);
}
