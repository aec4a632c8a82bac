/* roster_file.c - see roster_file.h. */
#include "broker/cluster/routing/roster_file.h"

#include <limits.h>
#include <stdio.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/files/whole_file.h"

#define RETRY_MS   10000u
#define REWRITE_MS 3600000u /* without a change: for how long replicas have been unheard is in it, too */

struct roster_file {
    struct job job;
    const struct roster *roster;
    struct worker *worker;
    char path[PATH_MAX];
    bool exists;
    uint64_t edition, written_ms; /* of the last write that was begun */
    struct buf *text;             /* the worker's; NULL: it is not writing */
    int rc;                       /* of the last write */
    struct err err;
};

static void run_writing(struct job *job)
{
    struct roster_file *file = (struct roster_file *)job;
    file->rc = whole_file_replace(file->path, file->text, 0666, &file->err);
}

static void on_written(struct job *job)
{
    struct roster_file *file = (struct roster_file *)job;
    buf_unref(file->text);
    file->text = NULL;
    if (file->rc != 0)
        LOG_WARN_EVERY(60000, "the list of other brokers stays as it was", "file=%s cause=\"%s\"", file->path,
                       file->err.text);
}

static bool is_due(const struct roster_file *file, uint64_t now_ms)
{
    if (file->text || !(file->exists || roster_needs_saving(file->roster)))
        return false;
    if (file->rc != 0)
        return now_ms >= file->written_ms + RETRY_MS;
    return file->edition != file->roster->edition || now_ms >= file->written_ms + REWRITE_MS;
}

void roster_file_update(struct roster_file *file, uint64_t now_ms)
{
    if (!is_due(file, now_ms))
        return;
    struct bld text = bld_of(ROSTER_BYTES_MAX);
    roster_save(file->roster, &text);
    ENSURE(!text.full); /* cards have a greatest size */
    file->text = bld_take(&text);
    file->exists = true;
    file->edition = file->roster->edition;
    file->written_ms = now_ms;
    int rc = worker_submit(file->worker, &file->job);
    ENSURE(rc == 0); /* its other users have a few jobs each */
}

static int read_into(const char *path, struct roster *roster, struct err *err)
{
    struct buf *text;
    int rc = whole_file_read(path, ROSTER_BYTES_MAX, &text, err);
    if (rc != 0)
        return rc;
    rc = roster_load(roster, (struct str){(const char *)text->data, text->len}, err);
    buf_unref(text);
    return rc;
}

struct roster_file *roster_file_open(const char *dir, struct roster *roster, struct worker *worker)
{
    struct roster_file *file = mem_new(1, sizeof *file);
    *file = (struct roster_file){
        .job = {.run = run_writing, .done = on_written}, .roster = roster, .worker = worker};
    snprintf(file->path, sizeof file->path, "%s/" ROSTER_FILE, dir);
    struct err err;
    int rc = read_into(file->path, roster, &err);
    file->exists = rc != ERR_NOT_FOUND;
    if (rc != 0 && file->exists)
        LOG_WARN("starts without its list of other brokers", "file=%s cause=\"%s\"", file->path, err.text);
    return file;
}

void roster_file_free(struct roster_file *file)
{
    buf_unref(file->text);
    free(file);
}
