/*
 * audit_files.c - see audit_files.h.
 *
 * `mutex` guards all that changes. The thread holds it only to take a batch and to report on it, never while it writes.
 */
#include "common/audit/audit_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/thread.h"
#include "common/files/folders.h"
#include "common/files/line_file.h"

#define PAUSE_MS      20u /* between two rounds, so that a busy broker's lines are written in batches */
#define WARN_EVERY_MS 10000u
#define NAME_SIZE     32u

static const char *const names[AUDIT_FILES] = {"changes", "refusals", "traffic"};

struct lines {
    struct bld fresh;
    struct buf *batch; /* older than `fresh`: the thread writes them, or has failed to */
    size_t bytes;      /* of both */
    bool fails;
};

struct audit_files {
    char dir[PATH_MAX];  /* with a slash at its end */
    bool dir_is_durable; /* only the thread uses it */
    uint64_t file_max_bytes;
    uint32_t files_max;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t wake;
    bool started, idle, stopping;
    struct lines lines[AUDIT_FILES];
};

/* ---- the disk ---- */

static void file_name(enum audit_file file, uint32_t age, char name[NAME_SIZE])
{
    if (age == 0)
        snprintf(name, NAME_SIZE, "%s.jsonl", names[file]);
    else
        snprintf(name, NAME_SIZE, "%s.%u.jsonl", names[file], age);
}

/* Only the files before the first gap move. So a rotation that fails half-way and is tried again loses no more. */
static int rotate(const struct audit_files *fs, int dir, enum audit_file file, struct err *err)
{
    char from[NAME_SIZE], to[NAME_SIZE];
    uint32_t age = 1;
    for (; age < fs->files_max - 1; age++) {
        file_name(file, age, to);
        if (faccessat(dir, to, F_OK, 0) != 0)
            break;
    }
    for (; age > 0; age--) {
        file_name(file, age - 1, from);
        file_name(file, age, to);
        if (renameat(dir, from, dir, to) != 0)
            return err_set(err, ERR_IO, "cannot rename %s: %s", from, strerror(errno));
    }
    return 0;
}

/* Opens everything anew each time: an operator may have moved the files away, or mounted another disk. */
static int write_batch(struct audit_files *fs, enum audit_file file, const struct buf *batch, struct err *err)
{
    int rc = fs->dir_is_durable && access(fs->dir, F_OK) == 0 ? 0 : folders_make(fs->dir, err);
    fs->dir_is_durable = rc == 0;
    if (rc != 0)
        return rc;
    int dir = open(fs->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return err_set(err, ERR_IO, "%s", strerror(errno));
    char name[NAME_SIZE];
    file_name(file, 0, name);
    struct stat st;
    if (fstatat(dir, name, &st, 0) == 0 && (uint64_t)st.st_size >= fs->file_max_bytes)
        rc = rotate(fs, dir, file, err);
    struct str text = {(const char *)batch->data, batch->len};
    off_t size;
    rc = rc != 0 ? rc : line_file_append(dir, name, text, file == AUDIT_CHANGES, &size, err);
    close(dir);
    return rc;
}

/* ---- the thread; its functions are called with the mutex held ---- */

static void write_lines(struct audit_files *fs, enum audit_file file)
{
    struct lines *l = &fs->lines[file];
    if (l->bytes == 0)
        return;
    if (!l->batch)
        l->batch = bld_take(&l->fresh);
    pthread_mutex_unlock(&fs->mutex);
    struct err err;
    int rc = write_batch(fs, file, l->batch, &err);
    if (rc != 0)
        LOG_WARN_EVERY(WARN_EVERY_MS, "the audit trail cannot be written", "dir=%s cause=\"%s\"", fs->dir,
                       err.text);
    pthread_mutex_lock(&fs->mutex);
    l->fails = rc != 0;
    if (l->fails)
        return;
    l->bytes -= l->batch->len;
    buf_unref(l->batch);
    l->batch = NULL;
}

static void write_round(struct audit_files *fs)
{
    for (enum audit_file file = 0; file < AUDIT_FILES; file++)
        write_lines(fs, file);
}

static bool any_fails(const struct audit_files *fs)
{
    return fs->lines[AUDIT_CHANGES].fails || fs->lines[AUDIT_REFUSALS].fails ||
           fs->lines[AUDIT_TRAFFIC].fails;
}

static void wait_for_lines(struct audit_files *fs)
{
    uint64_t end_ms = clock_mono_ms() + (any_fails(fs) ? AUDIT_RETRY_MS : PAUSE_MS);
    while (!fs->stopping && thread_wait(&fs->wake, &fs->mutex, end_ms))
        continue;
    fs->idle =
        fs->lines[AUDIT_CHANGES].bytes + fs->lines[AUDIT_REFUSALS].bytes + fs->lines[AUDIT_TRAFFIC].bytes ==
        0;
    while (fs->idle && !fs->stopping)
        (void)thread_wait(&fs->wake, &fs->mutex, UINT64_MAX);
}

static void *thread_main(void *arg)
{
    struct audit_files *fs = arg;
    pthread_mutex_lock(&fs->mutex);
    for (; !fs->stopping; wait_for_lines(fs))
        write_round(fs);
    write_round(fs); /* a batch that has failed before */
    write_round(fs); /* and the lines behind it */
    pthread_mutex_unlock(&fs->mutex);
    return NULL;
}

static void wake_thread(struct audit_files *fs)
{
    if (!fs->started) {
        int rc = thread_start(&fs->thread, thread_main, fs);
        if (rc != 0)
            fatal("cannot start thread audit: %s", strerror(rc));
        pthread_setname_np(fs->thread, "audit");
        fs->started = true;
    } else if (fs->idle) {
        fs->idle = false;
        pthread_cond_signal(&fs->wake);
    }
}

/* ---- for the loop ---- */

bool audit_files_add(struct audit_files *fs, enum audit_file file, struct str line)
{
    struct lines *l = &fs->lines[file];
    pthread_mutex_lock(&fs->mutex);
    bool fits = line.len <= AUDIT_BUFFER_BYTES - l->bytes;
    if (fits) {
        bld_str(&l->fresh, line);
        l->bytes += line.len;
        wake_thread(fs);
    }
    pthread_mutex_unlock(&fs->mutex);
    return fits;
}

bool audit_files_fail(struct audit_files *fs)
{
    pthread_mutex_lock(&fs->mutex);
    bool fails = any_fails(fs);
    pthread_mutex_unlock(&fs->mutex);
    return fails;
}

struct audit_files *audit_files_new(const char *dir, uint64_t file_max_bytes, uint32_t files_max)
{
    ENSURE(files_max >= 2);
    struct audit_files *fs = mem_new(1, sizeof *fs);
    snprintf(fs->dir, sizeof fs->dir, "%s/", dir);
    fs->file_max_bytes = file_max_bytes;
    fs->files_max = files_max;
    pthread_mutex_init(&fs->mutex, NULL);
    thread_cond_init(&fs->wake);
    for (enum audit_file file = 0; file < AUDIT_FILES; file++)
        fs->lines[file].fresh = bld_of(AUDIT_BUFFER_BYTES);
    return fs;
}

void audit_files_free(struct audit_files *fs)
{
    pthread_mutex_lock(&fs->mutex);
    fs->stopping = true;
    pthread_cond_signal(&fs->wake);
    pthread_mutex_unlock(&fs->mutex);
    if (fs->started)
        pthread_join(fs->thread, NULL);
    for (enum audit_file file = 0; file < AUDIT_FILES; file++) {
        struct lines *l = &fs->lines[file];
        if (l->bytes > 0)
            LOG_ERROR("lines of the audit trail are lost", "file=%s%s.jsonl bytes=%zu", fs->dir, names[file],
                      l->bytes);
        bld_drop(&l->fresh);
        buf_unref(l->batch);
    }
    pthread_cond_destroy(&fs->wake);
    pthread_mutex_destroy(&fs->mutex);
    free(fs);
}
