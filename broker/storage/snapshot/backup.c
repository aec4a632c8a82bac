/* backup.c - see backup.h. One timer moves a backup through its stages; all that needs the disk is a job. */
#include "broker/storage/snapshot/backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/clock.h"
#include "common/base/crc.h"
#include "common/base/log.h"
#include "common/files/whole_file.h"

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
#define EXPORT_DIR   ".backup-export"
#define LAST_FILE    "last-backup"
#define LAST_HEAD    "ledgermq-last-backup 1 "
#define LAST_BYTES   64u
#define POLL_MS      10u
#define WATCH_MS     200u
#define SILENT_MS    120000u /* after which an export's client is taken to be gone */

static void advance(void *arg);

static struct backup *of_job(struct job *job)
{
    return (struct backup *)(void *)((char *)job - offsetof(struct backup, work.job));
}

static struct backup_view *current_view(struct backup *b)
{
    return b->is_export ? &b->export.view : &b->named.view;
}

static const char *current_dir(const struct backup *b)
{
    return b->is_export ? b->export.dir : b->named.dir;
}

/* ---- the time of the last backup ---- */

static uint64_t load_time(const char *store_dir)
{
    char path[FILES_PATH_MAX];
    struct buf *text;
    struct err err;
    int64_t ms = 0;
    path_join(path, store_dir, LAST_FILE);
    if (whole_file_read(path, LAST_BYTES, &text, &err) != 0)
        return 0;
    struct str s = {(const char *)text->data, text->len};
    if (!str_starts(s, LAST_HEAD) ||
        !str_to_i64(str_trim((struct str){s.p + strlen(LAST_HEAD), s.len - strlen(LAST_HEAD)}), &ms) ||
        ms < 0)
        ms = 0;
    buf_unref(text);
    return (uint64_t)ms;
}

/* A backup is good without this note, so a failure is only logged. */
static void save_time(const struct backup *b)
{
    char path[FILES_PATH_MAX], line[LAST_BYTES];
    struct err err;
    path_join(path, b->opts.settings->store_dir, LAST_FILE);
    struct buf *text =
        buf_copy(line, (size_t)snprintf(line, sizeof line, LAST_HEAD "%" PRIu64 "\n", b->order.made_ms));
    if (whole_file_replace(path, text, 0640, &err) != 0)
        LOG_WARN("the time of the backup cannot be saved", "file=%s why=\"%s\"", path, err.text);
    buf_unref(text);
}

/* ---- the worker ---- */

static void remove_dir(const char *dir)
{
    struct err err;
    if (dir_remove(dir, &err) != 0)
        LOG_WARN("what is left of a backup cannot be removed", "why=\"%s\"", err.text);
}

static void remove_leftovers(struct job *job)
{
    const struct backup *b = of_job(job);
    remove_dir(b->export.dir);
    remove_dir(b->partial_dir);
}

static void check_name(struct job *job)
{
    struct backup *b = of_job(job);
    b->work.rc = dir_make(b->root, &b->work.err);
    if (b->work.rc == 0 && file_exists(b->named.dir))
        b->work.rc = err_set(&b->work.err, ERR_EXISTS, "%s is there already", b->named.dir);
}

static void give_name(struct job *job)
{
    struct backup *b = of_job(job);
    b->work.rc = rename(b->partial_dir, b->named.dir) != 0 ? file_failed(b->named.dir, "rename", &b->work.err)
                                                           : dir_sync(b->root, &b->work.err);
    if (b->work.rc == 0)
        save_time(b);
}

static void load_manifest(struct job *job)
{
    struct backup *b = of_job(job);
    b->work.rc = snapshot_read(b->export.dir, SNAPSHOT_MANIFEST, &b->export.manifest, &b->work.err);
    if (b->work.rc == 0)
        b->work.rc =
            snapshot_parse((struct str){(const char *)b->export.manifest->data, b->export.manifest->len},
                           &b->export.snapshot, &b->work.err);
}

static void record_export(struct job *job)
{
    const struct backup *b = of_job(job);
    remove_dir(b->export.dir);
    save_time(b);
}

/* ---- stages ---- */

static void enter(struct backup *b, enum backup_stage stage)
{
    b->stage = stage;
    if (!b->stopped)
        timer_start(&b->timer, 0);
}

static void forget_manifest(struct backup *b)
{
    buf_unref(b->export.manifest);
    b->export.manifest = NULL;
    snapshot_release(&b->export.snapshot);
}

static void resume(struct backup *b)
{
    if (b->paused && !b->stopped)
        gate_pause(b->paused, false);
    b->paused = NULL;
}

static void fail(struct backup *b, const struct err *err)
{
    resume(b);
    LOG_ERROR("backup failed", "dir=%s why=\"%s\"", current_dir(b), err->text);
    *current_view(b) = (struct backup_view){.failed = true, .why = *err};
    forget_manifest(b);
    b->has_leftovers = true;
    enter(b, BACKUP_IDLE);
}

static void complete(struct backup *b)
{
    const struct backup_view *view = current_view(b);
    LOG_INFO(b->is_export ? "backup exported" : "backup made", "dir=%s entry=%" PRIu64 " bytes=%" PRIu64,
             current_dir(b), view->last, view->bytes);
    b->last_ms = b->order.made_ms;
    forget_manifest(b);
    enter(b, BACKUP_IDLE);
}

static void on_removed(struct job *job)
{
    struct backup *b = of_job(job);
    b->work.running = false;
    enter(b, b->stage);
}

static void on_stage_done(struct job *job)
{
    struct backup *b = of_job(job);
    b->work.running = false;
    if (b->work.rc != 0) {
        fail(b, &b->work.err);
    } else if (b->stage == BACKUP_NEW) {
        enter(b, BACKUP_WAITING);
    } else if (b->stage == BACKUP_EXPORTED) {
        complete(b);
        b->export.client = (struct client_handle){0};
        reply_ok(&b->export.done_reply);
    } else if (b->is_export) {
        b->export.view.ready = true;
        enter(b, BACKUP_EXPORTING);
    } else {
        b->named.view.ready = true;
        complete(b);
    }
}

static void submit(struct backup *b, void (*run)(struct job *job), void (*done)(struct job *job))
{
    b->work.job = (struct job){.run = run, .done = done};
    b->work.running = true;
    b->work.rc = 0;
    int rc = worker_submit(b->opts.worker, &b->work.job);
    ENSURE(rc == 0); /* its other jobs are few */
}

static bool client_is_gone(const struct backup *b, struct err *err)
{
    if (!b->is_export || (client_handle_is_open(&b->export.client) &&
                          loop_now_ms(b->opts.loop) < b->export.used_ms + SILENT_MS))
        return false;
    err_set(err, ERR_CLOSED, "the client has gone, or has asked for nothing in %u s", SILENT_MS / 1000);
    return true;
}

/* Ends the pause when it is no longer needed, or cannot be kept. */
static void review_pause(struct backup *b)
{
    if (!b->paused)
        return;
    struct err why;
    if (!gate_can_write(b->paused) || gate_role(b->paused)->term != b->paused_term) {
        err_set(&why, ERR_NOT_LEADER, "the leader has changed during the pause; try again");
    } else if (b->stage == BACKUP_MAKING && maker_has_place(b->opts.maker)) {
        resume(b);
        return;
    } else if (loop_now_ms(b->opts.loop) >= b->deadline_ms) {
        err_set(&why, ERR_TIMEOUT, "the pause has ended before the copy could begin; raise --wait");
    } else if (!client_is_gone(b, &why)) {
        return;
    }
    if (b->stage != BACKUP_MAKING) {
        fail(b, &why);
        return;
    }
    resume(b);
    b->export.view = (struct backup_view){.failed = true, .why = why};
    maker_cancel(b->opts.maker);
}

static void on_made(void *arg, const struct snapshot *s, const struct err *err)
{
    struct backup *b = arg;
    struct err gone;
    review_pause(b);
    struct backup_view view = *current_view(b);
    if (view.failed) {
        fail(b, &view.why);
        return;
    }
    if (!s) {
        fail(b, client_is_gone(b, &gone) ? &gone : err);
        return;
    }
    *current_view(b) = (struct backup_view){.last = s->place.index, .bytes = snapshot_bytes(s)};
    enter(b, BACKUP_MADE);
}

static void try_to_make(struct backup *b)
{
    struct err why;
    int rc = read_index_poll(&b->read_index, &why);
    b->order.min_index = b->read_index.index;
    if (rc == 0 && maker_start_backup(b->opts.maker, b->is_export ? b->export.dir : b->partial_dir, &b->order,
                                      on_made, b) != 0)
        rc = err_set(&why, ERR_AGAIN, "a snapshot for another replica is being made; try again later");
    if (rc == 0) {
        *current_view(b) = (struct backup_view){0};
        enter(b, BACKUP_MAKING);
    } else if (loop_now_ms(b->opts.loop) >= b->deadline_ms || client_is_gone(b, &why)) {
        fail(b, &why);
    } else {
        current_view(b)->why = why;
        timer_start(&b->timer, POLL_MS);
    }
}

static void watch_client(struct backup *b)
{
    struct err gone;
    if (!client_is_gone(b, &gone))
        timer_start(&b->timer, b->paused ? POLL_MS : WATCH_MS);
    else if (b->stage == BACKUP_MAKING)
        maker_cancel(b->opts.maker);
    else
        fail(b, &gone);
}

static void advance(void *arg)
{
    struct backup *b = arg;
    if (b->work.running)
        return;
    review_pause(b);
    if (b->has_leftovers) {
        b->has_leftovers = false;
        submit(b, remove_leftovers, on_removed);
        return;
    }
    switch (b->stage) {
    case BACKUP_IDLE:
        break;
    case BACKUP_NEW:
        submit(b, check_name, on_stage_done);
        break;
    case BACKUP_WAITING:
        try_to_make(b);
        break;
    case BACKUP_PAUSED:
    case BACKUP_MAKING:
    case BACKUP_EXPORTING:
        watch_client(b);
        break;
    case BACKUP_MADE:
        submit(b, b->is_export ? load_manifest : give_name, on_stage_done);
        break;
    case BACKUP_EXPORTED:
        submit(b, record_export, on_stage_done);
        break;
    }
}

/* ---- for requests ---- */

static int begin(struct backup *b, const struct front *f, bool is_export, uint32_t wait_ms,
                 uint64_t bytes_per_s, struct err *err)
{
    if (b->stopped)
        return err_set(err, ERR_CLOSED, "this broker is stopping");
    if (b->stage != BACKUP_IDLE)
        return err_set(err, ERR_BUSY, "another backup of this replica is under way; try again later");
    b->is_export = is_export;
    b->order =
        (struct maker_backup){.made_ms = clock_wall_ms(), .bytes_per_s = bytes_per_s, .temporary = is_export};
    b->deadline_ms = loop_now_ms(b->opts.loop) + wait_ms;
    *current_view(b) = (struct backup_view){0};
    read_index_begin(&b->read_index, f);
    enter(b, is_export ? BACKUP_WAITING : BACKUP_NEW);
    return 0;
}

int backup_begin_named(struct backup *b, const struct front *f, struct str name, uint32_t wait_ms,
                       struct err *err)
{
    char text[sizeof b->named.name];
    snprintf(text, sizeof text, "%.*s", (int)name.len, name.p);
    if (name.len == 0 || name.len >= sizeof text || text[0] == '.' || strspn(text, NAME_LETTERS) != name.len)
        return err_set(err, ERR_INVALID, "a backup's name has 1..%zu letters, digits, \"-\", \"_\" or \".\"",
                       sizeof text - 1);
    int rc = begin(b, f, false, wait_ms, (uint64_t)b->opts.settings->snapshot_bytes_per_s, err);
    if (rc != 0)
        return rc;
    memcpy(b->named.name, text, sizeof text);
    path_join(b->named.dir, b->root, text);
    return 0;
}

int backup_begin_export(struct backup *b, const struct front *f, const struct client_handle *client,
                        uint32_t wait_ms, uint64_t bytes_per_s, struct err *err)
{
    int rc = begin(b, f, true, wait_ms, bytes_per_s, err);
    if (rc != 0)
        return rc;
    b->export.client = *client;
    b->export.used_ms = loop_now_ms(b->opts.loop);
    return 0;
}

int backup_begin_paused(struct backup *b, const struct front *f, const struct client_handle *client,
                        uint32_t wait_ms, uint64_t bytes_per_s, struct err *err)
{
    if (!gate_can_write(f->gate))
        return err_set(err, ERR_BUSY, "this replica does not lead its group");
    if (b->has_leftovers || b->work.running || maker_is_busy(b->opts.maker))
        return err_set(err, ERR_BUSY, "another snapshot is being made or removed; try again later");
    int rc = backup_begin_export(b, f, client, wait_ms, bytes_per_s, err);
    if (rc != 0)
        return rc;
    b->paused = f->gate;
    b->paused_term = gate_role(f->gate)->term;
    gate_pause(f->gate, true);
    enter(b, BACKUP_PAUSED);
    return 0;
}

void backup_proceed(struct backup *b)
{
    ENSURE(b->stage == BACKUP_PAUSED);
    enter(b, BACKUP_WAITING);
}

void backup_end_export(struct backup *b, const struct reply_to *reply)
{
    b->export.done_reply = *reply;
    enter(b, BACKUP_EXPORTED);
}

void backup_init(struct backup *b, const struct backup_opts *opts)
{
    const struct settings *s = opts->settings;
    char partial[64];
    *b = (struct backup){.opts = *opts, .last_ms = load_time(s->store_dir), .has_leftovers = true};
    if (s->backup_dir)
        snprintf(b->root, sizeof b->root, "%.*s", (int)SETTINGS_DIR_MAX, s->backup_dir);
    else
        path_join(b->root, s->store_dir, "backup");
    /* Several replicas, also of other groups, may have the same storePathBackup. */
    snprintf(partial, sizeof partial, ".partial-%08" PRIx32 "-n%u",
             crc32c(0, opts->group, strlen(opts->group)), opts->self - 1);
    path_join(b->partial_dir, b->root, partial);
    path_join(b->export.dir, s->store_dir, EXPORT_DIR);
    timer_init(&b->timer, opts->loop, advance, b);
    enter(b, BACKUP_IDLE);
}

void backup_stop(struct backup *b)
{
    b->stopped = true;
    timer_release(&b->timer);
}

void backup_release(struct backup *b)
{
    if (!b->stopped) /* It was never initialized. */
        return;
    forget_manifest(b);
    remove_leftovers(&b->work.job);
}
