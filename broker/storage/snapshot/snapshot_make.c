/* snapshot_make.c - see snapshot_make.h. */
#include "broker/storage/snapshot/snapshot_make.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/state/checkpoint/checkpoint.h"
#include "broker/storage/snapshot/snapshot_segment.h"
#include "common/base/log.h"
#include "common/base/mem.h"

struct maker {
    struct maker_opts opts;
    struct job job;
    atomic_bool stop, cancelled, has_place;
    bool busy, without_log;
    dl_index_t min_index;
    char dir[FILES_PATH_MAX];
    maker_fn done;
    void *arg;
    /* Between the loop and the worker, by turns. */
    struct snapshot snapshot;
    struct dl_segment_file *segments;
    uint32_t segment_count;
    uint32_t first; /* the snapshot's log begins with this one: those before it were forgotten */
    const struct dl_segment_file *damaged; /* one of `segments` */
    struct pace pace;
    int rc;
    struct err err;
};

/* ---- the worker: state ---- */

/* The number of the newest index file, to which blocks are still added; -1: there is none. */
static int64_t newest_index(const char *dir)
{
    int64_t newest = -1;
    unsigned number;
    DIR *d = opendir(dir);
    for (struct dirent *e; d && (e = readdir(d));)
        if (sscanf(e->d_name, "%8u.qx", &number) == 1 && (int64_t)number > newest)
            newest = number;
    if (d)
        closedir(d);
    return newest;
}

static int take_index_file(struct maker *m, const char *name, bool grows)
{
    char from[FILES_PATH_MAX], path[FILES_PATH_MAX], to[FILES_PATH_MAX];
    path_join(path, "state/index", name);
    path_join(to, m->dir, path);
    path_join(path, "index", name);
    path_join(from, m->opts.state_dir, path);
    int rc =
        grows ? file_copy(from, to, UINT64_MAX, &m->pace, &m->err) : file_link(from, to, &m->pace, &m->err);
    return rc == ERR_NOT_FOUND ? 0 : rc; /* its messages were forgotten just now */
}

static int take_index_files(struct maker *m)
{
    char dir[FILES_PATH_MAX];
    unsigned number;
    int rc = 0;
    path_join(dir, m->opts.state_dir, "index");
    int64_t newest = newest_index(dir);
    DIR *d = opendir(dir);
    if (!d)
        return err_set(&m->err, ERR_IO, "%s: %s", dir, strerror(errno));
    for (struct dirent *e; rc == 0 && (e = readdir(d));)
        if (sscanf(e->d_name, "%8u.qx", &number) == 1)
            rc = take_index_file(m, e->d_name, (int64_t)number >= newest);
    closedir(d);
    return rc;
}

static void on_fixed(void *arg)
{
    struct maker *m = arg;
    atomic_store(&m->has_place, true);
}

static void state_run(struct job *job)
{
    struct maker *m = (struct maker *)(void *)((char *)job - offsetof(struct maker, job));
    char dir[FILES_PATH_MAX];
    path_join(dir, m->dir, "state");
    m->rc = m->opts.checkpoint->copy(m->opts.checkpoint->impl, dir, on_fixed, m, &m->snapshot.place, &m->err);
    if (m->rc == 0)
        m->rc = take_index_files(m);
}

/* ---- the worker: log, checksums, manifest ---- */

/* Before the state is copied. What the log forgets while we are at it, the state does not need any more. */
static void sealed_run(struct job *job)
{
    struct maker *m = (struct maker *)(void *)((char *)job - offsetof(struct maker, job));
    char from[FILES_PATH_MAX], to[FILES_PATH_MAX];
    m->rc = dir_remove(m->dir, &m->err);
    if (m->rc == 0)
        m->rc = snapshot_make_dirs(m->dir, &m->err);
    for (uint32_t i = 0; i < m->segment_count && m->segments[i].complete && m->rc == 0; i++) {
        path_join(from, m->opts.store_dir, m->segments[i].path);
        path_join(to, m->dir, m->segments[i].path);
        m->rc = file_link(from, to, &m->pace, &m->err);
        if (m->rc != ERR_NOT_FOUND)
            continue;
        m->rc = 0;
        for (; m->first <= i; m->first++) {
            path_join(to, m->dir, m->segments[m->first].path);
            (void)unlink(to);
        }
    }
}

/* Those that have been sealed since, and the newest. Never write to one that is there: it is the log's own file. */
static int name_segments(struct maker *m)
{
    char from[FILES_PATH_MAX], to[FILES_PATH_MAX];
    int rc = 0;
    for (uint32_t i = m->first; i < m->segment_count && rc == 0; i++) {
        const struct dl_segment_file *file = &m->segments[i];
        path_join(from, m->opts.store_dir, file->path);
        path_join(to, m->dir, file->path);
        if (!file_exists(to))
            rc = file->complete ? file_link(from, to, &m->pace, &m->err)
                                : file_copy(from, to, file->bytes, &m->pace, &m->err);
    }
    return rc;
}

static int check_segments(struct maker *m)
{
    char from[FILES_PATH_MAX], to[FILES_PATH_MAX];
    struct disk disk;
    int rc = disk_posix_init(&disk, m->dir);
    if (rc != 0)
        return err_set(&m->err, ERR_IO, "%s: %s", m->dir, strerror(-rc));
    for (uint32_t i = m->first; i < m->segment_count && rc == 0; i++) {
        const struct dl_segment_file *file = &m->segments[i];
        path_join(from, m->opts.store_dir, file->index_path);
        path_join(to, m->dir, file->index_path);
        rc = file->complete ? file_copy(from, to, UINT64_MAX, &m->pace, &m->err) : 0;
        if (rc == 0 || rc == ERR_NOT_FOUND)
            rc = snapshot_add_segment(&m->snapshot, &disk, file, &m->snapshot.newest_message_ms, &m->pace,
                                      &m->err);
        if (rc == ERR_DAMAGED || rc == ERR_IO)
            m->damaged = file;
        if (rc == 0 && file_exists(to) && file->complete)
            rc = snapshot_add(&m->snapshot, m->dir, file->index_path, &m->pace, &m->err);
    }
    return rc;
}

static int add_dir(struct maker *m, const char *name)
{
    char dir[FILES_PATH_MAX], path[FILES_PATH_MAX];
    int rc = 0;
    path_join(dir, m->dir, name);
    DIR *d = opendir(dir);
    if (!d)
        return err_set(&m->err, ERR_IO, "%s: %s", dir, strerror(errno));
    for (struct dirent *e; rc == 0 && (e = readdir(d));) {
        path_join(path, name, e->d_name);
        if (e->d_name[0] != '.' && strcmp(path, "state/index") != 0)
            rc = snapshot_add(&m->snapshot, m->dir, path, &m->pace, &m->err);
    }
    closedir(d);
    return rc;
}

static void log_run(struct job *job)
{
    struct maker *m = (struct maker *)(void *)((char *)job - offsetof(struct maker, job));
    m->rc = name_segments(m);
    m->rc = m->rc != 0 ? m->rc : check_segments(m);
    m->rc = m->rc != 0 ? m->rc : add_dir(m, "state");
    m->rc = m->rc != 0 ? m->rc : add_dir(m, "state/index");
    m->rc = m->rc != 0 ? m->rc : snapshot_save(&m->snapshot, m->dir, &m->err);
}

static void remove_run(struct job *job)
{
    struct maker *m = (struct maker *)(void *)((char *)job - offsetof(struct maker, job));
    struct err err;
    if (dir_remove(m->dir, &err) != 0)
        LOG_WARN("what is left of a snapshot cannot be removed", "why=\"%s\"", err.text);
}

/* ---- the loop ---- */

static void submit(struct maker *m, void (*run)(struct job *job), void (*done)(struct job *job))
{
    m->job = (struct job){.run = run, .done = done};
    int rc = worker_submit(m->opts.worker, &m->job);
    ENSURE(rc == 0); /* its other jobs are few */
}

static void finish(struct maker *m)
{
    m->busy = false;
    if (m->damaged && !atomic_load(&m->stop))
        dl_store_suspect(m->opts.store, m->damaged->begin);
    m->damaged = NULL;
    struct snapshot made = m->snapshot;
    m->snapshot = (struct snapshot){0};
    free(m->segments);
    m->segments = NULL;
    if (!atomic_load(&m->stop))
        m->done(m->arg, m->rc == 0 ? &made : NULL, &m->err);
    snapshot_release(&made);
}

static void on_removed(struct job *job)
{
    finish((struct maker *)(void *)((char *)job - offsetof(struct maker, job)));
}

static void on_log(struct job *job)
{
    struct maker *m = (struct maker *)(void *)((char *)job - offsetof(struct maker, job));
    if (m->rc != 0 && !atomic_load(&m->stop))
        submit(m, remove_run, on_removed);
    else
        finish(m);
}

/* The segments up to the state's place, and before them those that the log has forgotten since the snapshot got them.
 * False: the log has forgotten more than that; or the state's place is before segments that the snapshot has already,
 * because a full disk has kept the checkpoint back. Then the newest would be the log's own file, and not a copy. */
static bool add_segments(struct maker *m)
{
    uint32_t count, known = 0;
    struct dl_segment_file *now = dl_store_segments(m->opts.store, &m->snapshot.place, &count);
    while (now && known < m->segment_count && strcmp(m->segments[known].path, now[0].path) != 0)
        known++;
    if (!now || (known == m->segment_count && known > 0) || known + count < m->segment_count) {
        free(now);
        return false;
    }
    struct dl_segment_file *all = mem_new(known + count, sizeof *all);
    if (known > 0)
        memcpy(all, m->segments, known * sizeof *all);
    memcpy(all + known, now, count * sizeof *all);
    free(now);
    free(m->segments);
    m->segments = all;
    m->segment_count = known + count;
    return true;
}

static void on_state(struct job *job)
{
    struct maker *m = (struct maker *)(void *)((char *)job - offsetof(struct maker, job));
    if (m->rc == 0 && m->snapshot.place.index < m->min_index)
        m->rc = err_set(&m->err, ERR_AGAIN,
                        "the state on disk ends at entry %" PRIu64 ", but %" PRIu64
                        " is acknowledged: the disk is full, or the state is being repaired",
                        m->snapshot.place.index, m->min_index);
    if (m->rc == 0 && !atomic_load(&m->stop)) {
        const struct dl_members *members = dl_store_members_at(m->opts.store, m->snapshot.place.index);
        if (members && (m->without_log || add_segments(m))) {
            m->snapshot.members = *members;
            submit(m, log_run, on_log);
            return;
        }
        m->rc =
            err_set(&m->err, ERR_AGAIN,
                    "there is nothing in the log yet, or it was forgotten meanwhile, or the disk is full");
    }
    on_log(job);
}

static void on_flushed(void *arg)
{
    struct maker *m = arg;
    if (!atomic_load(&m->stop))
        submit(m, state_run, on_state);
}

static void on_sealed(struct job *job)
{
    struct maker *m = (struct maker *)(void *)((char *)job - offsetof(struct maker, job));
    if (m->rc == 0 && !atomic_load(&m->stop))
        state_flush(m->opts.state, on_flushed, m);
    else
        on_log(job);
}

/* Segments up to what is committed and on our disk: the sealed ones among them do not change any more. */
static void find_sealed(struct maker *m)
{
    struct dl_store_view log;
    dl_store_view(m->opts.store, &log);
    struct dl_place place = state_place(m->opts.state);
    /* Its end is that of another entry then, so the newest segment's size is wrong. Nobody looks at that. */
    if (place.index > log.persisted)
        place.index = log.persisted;
    m->first = m->segment_count = 0;
    if (!m->without_log)
        m->segments = dl_store_segments(m->opts.store, &place, &m->segment_count);
}

int maker_start_backup(struct maker *m, const char *dir, const struct maker_backup *backup, maker_fn done,
                       void *arg)
{
    if (m->busy || atomic_load(&m->stop))
        return ERR_BUSY;
    m->busy = true;
    m->done = done;
    m->arg = arg;
    m->rc = 0;
    m->min_index = backup->min_index;
    m->without_log = backup->without_log;
    m->snapshot.made_ms = backup->made_ms;
    atomic_store(&m->cancelled, false);
    atomic_store(&m->has_place, false);
    m->pace = (struct pace){
        .bytes_per_s = backup->bytes_per_s, .stop = &m->cancelled, .temporary = backup->temporary};
    snprintf(m->dir, sizeof m->dir, "%s", dir);
    snprintf(m->snapshot.group, sizeof m->snapshot.group, "%s", m->opts.group);
    find_sealed(m);
    submit(m, sealed_run, on_sealed);
    return 0;
}

/* Without times: a replica of an earlier release writes the manifest anew, and must arrive at the same id. */
int maker_start(struct maker *m, const char *dir, maker_fn done, void *arg)
{
    return maker_start_backup(m, dir, &(struct maker_backup){.bytes_per_s = m->opts.bytes_per_s}, done, arg);
}

bool maker_is_busy(const struct maker *m)
{
    return m->busy;
}

bool maker_has_place(struct maker *m)
{
    return atomic_load(&m->has_place);
}

void maker_cancel(struct maker *m)
{
    atomic_store(&m->cancelled, true);
}

struct maker *maker_new(const struct maker_opts *opts)
{
    struct maker *m = mem_new(1, sizeof *m);
    m->opts = *opts;
    return m;
}

void maker_stop(struct maker *m)
{
    atomic_store(&m->stop, true);
    maker_cancel(m);
}

void maker_free(struct maker *m)
{
    if (!m)
        return;
    snapshot_release(&m->snapshot);
    free(m->segments);
    free(m);
}
