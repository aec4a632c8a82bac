/* backup_requests.c - answers the requests BACKUP and BACKUP_EXPORT; see backup_requests.h. */
#include "broker/storage/snapshot/backup_requests.h"

#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/config/settings.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define WAIT_DEFAULT_MS 10000
#define WAIT_MAX_MS     86400000
#define PIECE_MAX_BYTES (UINT32_C(512) * 1024)
#define READS_MAX       8u /* pieces that a client may ask for at a time */

static int read_wait(const struct remoting_cmd *cmd, uint32_t *wait_ms, struct err *err)
{
    int64_t ms = WAIT_DEFAULT_MS;
    if (remoting_str(cmd, "waitMs").p &&
        (remoting_i64(cmd, "waitMs", &ms) != 0 || ms < 1 || ms > WAIT_MAX_MS))
        return err_set(err, ERR_INVALID, "waitMs is a number from 1 to %d", WAIT_MAX_MS);
    *wait_ms = (uint32_t)ms;
    return 0;
}

static void put_view(struct jw *w, const struct backup_view *view)
{
    jw_put_bool(w, "ready", view->ready);
    jw_put_cstr(w, "error", view->failed ? view->why.text : "");
    if (!view->failed && view->why.code != 0)
        jw_put_cstr(w, "waitsFor", view->why.text);
    jw_put_u64(w, "lastIndex", view->last);
    jw_put_u64(w, "bytes", view->bytes);
}

/* ---- BACKUP ---- */

static int answer_named(struct backup *b, struct request *req, struct err *err)
{
    struct str name = remoting_str(req->cmd, "name");
    if (remoting_bool_or(req->cmd, "begin", false)) {
        uint32_t wait_ms = 0;
        int rc = read_wait(req->cmd, &wait_ms, err);
        rc = rc != 0 ? rc : backup_begin_named(b, req->context, name, wait_ms, err);
        if (rc != 0)
            return rc;
    }
    if (b->named.name[0] == '\0' || !str_is(name, b->named.name))
        return err_set(err, ERR_NOT_FOUND, "no backup with this name has been made since the broker's start");
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    put_view(&w, &b->named.view);
    jw_put_cstr(&w, "dir", b->named.dir);
    jw_end_object(&w);
    reply_body(&req->reply, &body);
    return 0;
}

/* ---- BACKUP_EXPORT ---- */

/* The default of snapshotBytesPerSecond does not slow an export down. A value that the operator has set does. */
static uint64_t export_rate(const struct backup *b)
{
    bool is_set = conf_given(b->opts.conf, "snapshotBytesPerSecond").len > 0;
    return is_set ? (uint64_t)b->opts.settings->snapshot_bytes_per_s : 0;
}

/* All pieces that are under way take at most half of what a connection may have unread. */
static uint32_t piece_bytes(const struct backup *b)
{
    uint64_t bytes = settings_backlog_max(b->opts.settings) / 2 / READS_MAX;
    return bytes < PIECE_MAX_BYTES ? (uint32_t)bytes : PIECE_MAX_BYTES;
}

static void reply_bytes(const struct reply_to *to, struct buf *bytes)
{
    struct remoting_out out;
    reply_begin(to, &out, RC_SUCCESS, (struct str){NULL, 0});
    reply_out(to, &out, bytes);
}

static void reply_status(const struct backup *b, const struct reply_to *to)
{
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    put_view(&w, &b->export.view);
    jw_put_bool(&w, "paused", b->paused != NULL);
    jw_put_u64(&w, "pieceBytes", piece_bytes(b));
    jw_put_u64(&w, "piecesAtOnce", READS_MAX);
    jw_put_u64(&w, "bytesPerSecond", b->order.bytes_per_s);
    jw_end_object(&w);
    reply_body(to, &body);
}

struct piece {
    struct job job; /* first */
    struct backup *backup;
    struct reply_to reply;
    char path[FILES_PATH_MAX];
    uint64_t offset;
    struct buf *data;
    int rc;
    struct err err;
};

static void piece_run(struct job *job)
{
    struct piece *p = (struct piece *)job;
    p->rc = file_read_at(p->path, p->offset, p->data->data, p->data->len, &p->err);
}

static void piece_done(struct job *job)
{
    struct piece *p = (struct piece *)job;
    p->backup->export.reads--;
    if (p->rc == 0)
        reply_bytes(&p->reply, buf_ref(p->data));
    else
        reply_err(&p->reply, &p->err);
    buf_unref(p->data);
    free(p);
}

static int read_piece(struct backup *b, const struct request *req, struct err *err)
{
    const struct snapshot *s = &b->export.snapshot;
    int64_t file = remoting_i64_or(req->cmd, "file", -1), offset = remoting_i64_or(req->cmd, "offset", -1);
    if (file < 0 || file >= s->count || offset < 0 || (uint64_t)offset >= s->files[file].size)
        return err_set(err, ERR_INVALID, "file and offset name no byte of this backup");
    if (b->export.reads >= READS_MAX)
        return err_set(err, ERR_BUSY, "%u pieces are being read already", READS_MAX);
    uint64_t left = s->files[file].size - (uint64_t)offset;
    struct piece *p = mem_new(1, sizeof *p);
    *p = (struct piece){.job = {.run = piece_run, .done = piece_done},
                        .backup = b,
                        .reply = req->reply,
                        .offset = (uint64_t)offset,
                        .data = buf_new(piece_bytes(b))};
    p->data->len = left < piece_bytes(b) ? (uint32_t)left : piece_bytes(b);
    path_join(p->path, b->export.dir, s->files[file].path);
    b->export.reads++;
    int rc = worker_submit(b->opts.worker, &p->job);
    ENSURE(rc == 0);
    return 0;
}

static int answer_export(struct backup *b, struct request *req, struct err *err)
{
    struct str step = remoting_str(req->cmd, "step");
    if (str_is(step, "begin")) {
        uint32_t wait_ms = 0;
        int rc = read_wait(req->cmd, &wait_ms, err);
        if (rc == 0 && remoting_bool_or(req->cmd, "pause", false))
            rc = backup_begin_paused(b, req->context, &req->handle, wait_ms, export_rate(b), err);
        else if (rc == 0)
            rc = backup_begin_export(b, req->context, &req->handle, wait_ms, export_rate(b), err);
        if (rc != 0)
            return rc;
    }
    /* Only the request that begins an export is audited, so only its connection may read the export. */
    if (b->export.client.id != req->handle.id || b->stopped)
        return err_set(err, ERR_NOT_FOUND, "this connection has no backup under way");
    b->export.used_ms = loop_now_ms(b->opts.loop);
    if (str_is(step, "proceed") && b->stage == BACKUP_PAUSED)
        backup_proceed(b);
    if (str_is(step, "begin") || str_is(step, "proceed") || str_is(step, "status"))
        reply_status(b, &req->reply);
    else if (b->export.view.failed)
        return err_set(err, ERR_NOT_FOUND, "%s", b->export.view.why.text);
    else if (b->stage != BACKUP_EXPORTING)
        return err_set(err, ERR_INVALID, "the backup is not ready to be read");
    else if (str_is(step, "manifest"))
        reply_bytes(&req->reply, buf_ref(b->export.manifest));
    else if (str_is(step, "read"))
        return read_piece(b, req, err);
    else if (str_is(step, "done"))
        backup_end_export(b, &req->reply);
    else
        return err_set(err, ERR_INVALID, "step is begin, proceed, status, manifest, read or done");
    return 0;
}

void handle_backup(struct request *req)
{
    struct backup *b = req->user;
    struct err err;
    if ((req->cmd->code == BACKUP ? answer_named(b, req, &err) : answer_export(b, req, &err)) != 0)
        reply_err(&req->reply, &err);
}
