/* backup_pull.c - see backup_pull.h. Several pieces are under way at a time, so that disks and network work at once. */
#include "tools/mqadmin/backup/backup_pull.h"

#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/runtime/progress.h"
#include "tools/mqadmin/cli/report.h"

#define POLL_MIN_MS       2u
#define POLL_MAX_MS       200u
#define FIRST_NOTE_MS     1000u
#define NOTE_MS           5000u
#define ANSWER_TIMEOUT_MS 60000u /* The broker's disk may be slow, and ours may keep us from reading. */
#define WINDOW_MAX        16

/* ---- until the backup is ready ---- */

static int refusal(const char *address, int32_t code, struct str remark, struct err *err)
{
    if (code == RC_NOT_SUPPORTED)
        return err_set(
            err, ERR_UNSUPPORTED,
            "%s cannot send a backup: it is no LedgerMQ broker, or of an earlier release. Upgrade it, "
            "or make the backup on its machine with -d NAME",
            address);
    return err_set(err, code == RC_SYSTEM_BUSY ? ERR_BUSY : ERR_IO, "%s answered %d: %.*s", address, code,
                   (int)remark.len, remark.len > 0 ? remark.p : "");
}

static int call(struct admin *a, const char *address, struct remoting_out *q, struct answer *r,
                struct err *err)
{
    int rc = ask(a->site.asker, address, q, NULL, 0, r, err);
    if (rc != 0 || r->code == RC_SUCCESS)
        return rc;
    rc = refusal(address, r->code, r->remark, err);
    answer_release(r);
    return rc;
}

/* 0: it is ready. ERR_AGAIN: not yet, and `err` says why. */
static int read_status(const char *address, const struct json *status, struct err *err)
{
    struct str error = json_get_str(status, "error"), awaited = json_get_str(status, "waitsFor");
    if (json_get_bool(status, "ready", false))
        return 0;
    if (error.len > 0)
        return err_set(err, ERR_IO, "%s: %.*s", address, (int)error.len, error.p);
    if (!json_get(status, "ready"))
        return err_set(err, ERR_MALFORMED, "%s does not say whether the backup is ready", address);
    if (awaited.len > 0)
        return err_set(err, ERR_AGAIN, "%s: %.*s", address, (int)awaited.len, awaited.p);
    return err_set(err, ERR_AGAIN, "%s is checking its log", address);
}

int backup_await(struct admin *a, const char *address, struct remoting_out *begin,
                 struct remoting_out *status, uint32_t wait_ms, struct json_doc **out, struct err *err)
{
    uint64_t begun_ms = clock_mono_ms(), note_ms = begun_ms + FIRST_NOTE_MS;
    *out = NULL;
    for (struct remoting_out *q = begin;;) {
        struct answer r;
        int rc = call(a, address, q, &r, err);
        if (rc == 0) {
            q = status;
            rc = site_parse(&r, out, err);
        }
        if (rc == 0 && !a->dry_run && (rc = read_status(address, json_root(*out), err)) == 0)
            return 0;
        json_free(*out);
        *out = NULL;
        uint64_t now_ms = clock_mono_ms(), pause_ms = POLL_MIN_MS + (now_ms - begun_ms) / 32;
        if (rc != ERR_AGAIN && (rc != ERR_BUSY || now_ms >= begun_ms + wait_ms))
            return rc;
        if (now_ms >= note_ms) {
            escape_fprintf(stderr, "waiting: %s\n", err->text);
            note_ms = now_ms + NOTE_MS;
        }
        /* Each refused beginning is a line in the audit trail. */
        asker_pause(a->site.asker,
                    pause_ms < POLL_MAX_MS && rc != ERR_BUSY ? (uint32_t)pause_ms : POLL_MAX_MS);
    }
}

/* ---- the files ---- */

struct piece {
    struct transfer *transfer;
    uint32_t len;
    struct buf *early; /* Its bytes, if it came before an earlier piece. */
};

struct position {
    uint32_t file;
    uint64_t offset;
};

struct transfer {
    const char *address;
    struct caller *caller;
    const struct snapshot *snapshot;
    struct snapshot_writer *writer;
    uint32_t piece_bytes, window;
    uint64_t bytes_per_s;
    struct piece pieces[WINDOW_MAX];
    uint64_t asked, written; /* pieces */
    struct position ask_at, write_at;
    uint64_t asked_bytes, done_bytes, total_bytes;
    struct progress progress;
    int rc;
    struct err *err;
};

/* Closes the file if it is complete, and opens the next. That one may be empty, and so complete too. */
static int next_file_if_complete(struct transfer *t)
{
    int rc = 0;
    const struct snapshot *s = t->snapshot;
    while (rc == 0 && t->write_at.file < s->count && t->write_at.offset == s->files[t->write_at.file].size) {
        rc = snapshot_writer_close_file(t->writer, t->err);
        t->write_at = (struct position){t->write_at.file + 1, 0};
        if (rc == 0 && t->write_at.file < s->count)
            rc = snapshot_writer_open_file(t->writer, t->write_at.file, t->err);
    }
    return rc;
}

static void write_piece(struct transfer *t, const void *data, uint32_t len)
{
    t->rc = snapshot_writer_put(t->writer, data, len, t->err);
    t->written++;
    t->write_at.offset += len;
    t->done_bytes += len;
    t->rc = t->rc != 0 ? t->rc : next_file_if_complete(t);
    progress_show(&t->progress, t->done_bytes, t->total_bytes);
}

static struct piece *next_to_write(struct transfer *t)
{
    return t->written < t->asked ? &t->pieces[t->written % WINDOW_MAX] : NULL;
}

static void on_piece(void *arg, int err, const struct remoting_cmd *cmd)
{
    struct piece *p = arg;
    struct transfer *t = p->transfer;
    if (t->rc != 0)
        return;
    if (err != 0)
        t->rc = err_set(t->err, err, "lost %s during the backup: %s", t->address,
                        err == ERR_CLOSED ? caller_why(t->caller) : err_text(err));
    else if (cmd->code != RC_SUCCESS)
        t->rc = refusal(t->address, cmd->code, cmd->remark, t->err);
    else if (cmd->body.len != p->len)
        t->rc = err_set(t->err, ERR_MALFORMED, "%s sent %zu bytes instead of %u", t->address, cmd->body.len,
                        p->len);
    else if (p != next_to_write(t))
        p->early = buf_copy(cmd->body.p, cmd->body.len);
    else
        write_piece(t, cmd->body.p, p->len);
    while (t->rc == 0 && (p = next_to_write(t)) && p->early) {
        write_piece(t, p->early->data, p->len);
        buf_unref(p->early);
        p->early = NULL;
    }
}

static bool may_ask(const struct transfer *t)
{
    double due_ms = t->bytes_per_s > 0 ? 1000 * (double)t->asked_bytes / (double)t->bytes_per_s : 0;
    return t->rc == 0 && t->asked_bytes < t->total_bytes && t->asked - t->written < t->window &&
           (double)(clock_mono_ms() - t->progress.begun_ms) >= due_ms;
}

static void ask_piece(struct transfer *t)
{
    while (t->ask_at.offset == t->snapshot->files[t->ask_at.file].size)
        t->ask_at = (struct position){t->ask_at.file + 1, 0};
    uint64_t left = t->snapshot->files[t->ask_at.file].size - t->ask_at.offset;
    struct piece *p = &t->pieces[t->asked++ % WINDOW_MAX];
    *p = (struct piece){.transfer = t, .len = left < t->piece_bytes ? (uint32_t)left : t->piece_bytes};
    struct remoting_out q = request_with(BACKUP_EXPORT, "step", STR("read"));
    remoting_put_i64(&q, "file", t->ask_at.file);
    remoting_put_i64(&q, "offset", (int64_t)t->ask_at.offset);
    t->ask_at.offset += p->len;
    t->asked_bytes += p->len;
    caller_send(t->caller, &q, NULL, 0, ANSWER_TIMEOUT_MS, on_piece, p);
}

static int copy_files(struct admin *a, struct transfer *t)
{
    t->caller = asker_caller(a->site.asker, t->address, t->err);
    t->total_bytes = snapshot_bytes(t->snapshot);
    t->progress = progress_of("copying");
    t->rc = snapshot_writer_open_file(t->writer, 0, t->err);
    t->rc = t->rc != 0 ? t->rc : next_file_if_complete(t);
    while (t->rc == 0 && t->done_bytes < t->total_bytes) {
        uint64_t asked = t->asked;
        while (may_ask(t))
            ask_piece(t);
        /* Requests are written at the end of a turn, so that turn must not wait. */
        loop_turn(asker_loop(a->site.asker), t->asked > asked ? 0 : POLL_MIN_MS);
    }
    progress_end(&t->progress);
    if (t->rc != 0)
        asker_close(a->site.asker, t->address); /* This ends the requests that are under way. */
    for (size_t i = 0; i < WINDOW_MAX; i++)
        buf_unref(t->pieces[i].early);
    return t->rc;
}

static int take_limits(struct transfer *t, const struct json *status)
{
    int64_t piece_bytes = json_get_i64(status, "pieceBytes", 0),
            window = json_get_i64(status, "piecesAtOnce", 0);
    if (piece_bytes < 1 || piece_bytes > UINT32_MAX || window < 1)
        return err_set(t->err, ERR_MALFORMED, "%s does not say how the backup is to be read", t->address);
    t->piece_bytes = (uint32_t)piece_bytes;
    t->window = (uint32_t)(window < WINDOW_MAX ? window : WINDOW_MAX);
    t->bytes_per_s = (uint64_t)json_get_i64(status, "bytesPerSecond", 0);
    return 0;
}

/* The backup is complete whatever the broker says to this. */
static void tell_done(struct admin *a, const char *address)
{
    struct answer r;
    struct err err;
    struct remoting_out q = request_with(BACKUP_EXPORT, "step", STR("done"));
    if (call(a, address, &q, &r, &err) == 0)
        answer_release(&r);
    else
        report_notice("backup: the backup is complete, but the broker has not noted it: %s", err.text);
}

static int pull(struct admin *a, const char *address, struct remoting_out *begin, uint32_t wait_ms,
                struct snapshot_writer *w, struct snapshot *s, struct err *err)
{
    struct transfer t = {.address = address, .snapshot = s, .writer = w, .err = err};
    struct json_doc *status;
    struct answer manifest = {0};
    *s = (struct snapshot){0};
    struct remoting_out q = request_with(BACKUP_EXPORT, "step", STR("status"));
    int rc = backup_await(a, address, begin, &q, wait_ms, &status, err);
    if (rc != 0 || !status)
        return rc;
    rc = take_limits(&t, json_root(status));
    json_free(status);
    asker_wait_for(a->site.asker, ANSWER_TIMEOUT_MS);
    q = request_with(BACKUP_EXPORT, "step", STR("manifest"));
    rc = rc != 0 ? rc : call(a, address, &q, &manifest, err);
    rc = rc != 0 ? rc : snapshot_parse(answer_body(&manifest), s, err);
    if (rc == 0 && s->count == 0)
        rc = err_set(err, ERR_MALFORMED, "%s sent a manifest without files", address);
    rc = rc != 0 ? rc : snapshot_writer_begin(w, s, answer_body(&manifest), err);
    rc = rc != 0 ? rc : copy_files(a, &t);
    rc = rc != 0 ? rc : snapshot_writer_finish(w, err);
    answer_release(&manifest);
    if (rc == 0)
        tell_done(a, address);
    return rc;
}

int backup_pull(struct admin *a, const char *address, uint32_t wait_ms, struct snapshot_writer *w,
                struct snapshot *s, struct err *err)
{
    struct remoting_out begin = request_with(BACKUP_EXPORT, "step", STR("begin"));
    remoting_put_i64(&begin, "waitMs", wait_ms);
    return pull(a, address, &begin, wait_ms, w, s, err);
}

int backup_pull_begun(struct admin *a, const char *address, struct snapshot_writer *w, struct snapshot *s,
                      struct err *err)
{
    struct remoting_out status = request_with(BACKUP_EXPORT, "step", STR("status"));
    return pull(a, address, &status, 0, w, s, err);
}

int backup_step(struct admin *a, const char *address, struct remoting_out *q, struct json_doc **status,
                struct err *err)
{
    struct answer r;
    *status = NULL;
    int rc = call(a, address, q, &r, err);
    return rc != 0 ? rc : site_parse(&r, status, err);
}
