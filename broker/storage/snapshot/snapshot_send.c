/* snapshot_send.c - see snapshot_send.h. */
#include "broker/storage/snapshot/snapshot_send.h"

#include <stdio.h>

#include "broker/storage/snapshot/catch_up.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/compress.h"

#define DIR_NAME  "snapshot"
#define LOOK_MS   10000u
#define UNUSED_MS 120000u /* removed when nobody has asked for so long */
#define READS_MAX 16u     /* pieces being read at a time */

struct sender {
    struct sender_opts opts;
    char dir[FILES_PATH_MAX];
    struct snapshot snapshot; /* id 0: there is none */
    struct buf *manifest;
    bool making, removing, stopped;
    bool failed; /* the newest could not be made, and nobody has been told yet */
    uint32_t reads;
    uint64_t used_ms;
    struct timer look;
    struct job removal;
};

/* ---- pieces ---- */

struct piece {
    struct job job;
    struct sender *s;
    uint32_t snapshot; /* its id */
    uint64_t ticket, offset;
    char path[FILES_PATH_MAX];
    struct buf *data;
    bool packs;
    int rc;
};

static void piece_run(struct job *job)
{
    struct piece *p = (struct piece *)job;
    p->rc = file_read_at(p->path, p->offset, p->data->data, p->data->len, NULL);
    if (p->rc != 0 || !p->packs)
        return;
    struct buf *plain = p->data;
    p->data = lz4_pack(buf_str(plain), 0);
    buf_unref(plain);
}

static void remove_it(struct sender *s);

static void piece_done(struct job *job)
{
    struct piece *p = (struct piece *)job;
    struct sender *s = p->s;
    s->reads--;
    /* A file is missing or unreadable, say because we were killed while we removed the snapshot. If it stayed, the
     * other replica would be offered the same one for ever. */
    if (p->rc != 0 && !s->stopped && p->snapshot == s->snapshot.id)
        remove_it(s);
    if (p->rc != 0 || s->stopped) {
        buf_unref(p->data);
        p->data = NULL;
    }
    if (!s->stopped)
        s->opts.transport->fetch_reply(s->opts.transport->impl, p->ticket, p->rc, p->data);
    free(p);
}

static int read_piece(struct sender *s, uint64_t ticket, const struct dl_fetch *fetch)
{
    if (s->snapshot.id == 0 || fetch->snapshot != s->snapshot.id || fetch->file >= s->snapshot.count)
        return ERR_NOT_FOUND;
    const struct snapshot_file *file = &s->snapshot.files[fetch->file];
    if (fetch->bytes > SNAPSHOT_PIECE_BYTES || fetch->offset >= file->size)
        return ERR_INVALID;
    if (s->reads >= READS_MAX)
        return ERR_BUSY;
    uint64_t left = file->size - fetch->offset;
    struct piece *p = mem_new(1, sizeof *p);
    *p = (struct piece){.job = {.run = piece_run, .done = piece_done},
                        .s = s,
                        .snapshot = fetch->snapshot,
                        .ticket = ticket,
                        .offset = fetch->offset,
                        .packs = fetch->what == DL_FETCH_SNAPSHOT_PACKED};
    path_join(p->path, s->dir, file->path);
    p->data = buf_new(SNAPSHOT_PIECE_BYTES);
    p->data->len = left < fetch->bytes ? (uint32_t)left : fetch->bytes;
    s->reads++;
    int rc = worker_submit(s->opts.worker, &p->job);
    ENSURE(rc == 0);
    return 0;
}

/* ---- making and removing ---- */

static void forget(struct sender *s)
{
    snapshot_release(&s->snapshot);
    buf_unref(s->manifest);
    s->manifest = NULL;
}

static int load(struct sender *s, struct err *err)
{
    int rc = snapshot_read(s->dir, SNAPSHOT_MANIFEST, &s->manifest, err);
    if (rc == 0)
        rc = snapshot_parse((struct str){(const char *)s->manifest->data, s->manifest->len}, &s->snapshot,
                            err);
    if (rc != 0)
        forget(s);
    return rc;
}

static void on_made(void *arg, const struct snapshot *made, const struct err *err)
{
    struct sender *s = arg;
    struct err why;
    s->making = false;
    s->used_ms = loop_now_ms(s->opts.loop);
    /* Reads one small file that was written just now. */
    s->failed = !made || load(s, &why) != 0;
    if (s->failed)
        LOG_WARN("no snapshot for another replica", "why=\"%s\"", made ? why.text : err->text);
    else
        LOG_INFO("snapshot made for another replica", "entry=%llu bytes=%llu",
                 (unsigned long long)made->place.index, (unsigned long long)snapshot_bytes(made));
}

static void removal_run(struct job *job)
{
    struct sender *s = (struct sender *)(void *)((char *)job - offsetof(struct sender, removal));
    struct err err;
    if (dir_remove(s->dir, &err) != 0)
        LOG_WARN("a snapshot cannot be removed", "why=\"%s\"", err.text);
}

static void removal_done(struct job *job)
{
    struct sender *s = (struct sender *)(void *)((char *)job - offsetof(struct sender, removal));
    s->removing = false;
}

static void remove_it(struct sender *s)
{
    forget(s);
    s->removing = true;
    s->removal = (struct job){.run = removal_run, .done = removal_done};
    int rc = worker_submit(s->opts.worker, &s->removal);
    ENSURE(rc == 0);
}

/* Its links keep deleted segments on the disk. A log that carries owed messages soon has those a second time. */
static bool is_in_the_way(const struct sender *s)
{
    struct dl_space space;
    dl_store_space(s->opts.store, &space);
    return space.available < snapshot_bytes(&s->snapshot);
}

static void on_look(void *arg)
{
    struct sender *s = arg;
    uint64_t unused_ms = loop_now_ms(s->opts.loop) - s->used_ms;
    if (s->snapshot.id != 0 && unused_ms >= LOOK_MS && (unused_ms > UNUSED_MS || is_in_the_way(s)))
        remove_it(s);
    timer_start(&s->look, LOOK_MS);
}

/* 0: the manifest is there. ERR_AGAIN: it will be. ERR_NOT_FOUND: this replica lacks the entry itself.
 * ERR_IO: it can neither make nor fetch a snapshot, so nobody should wait for it. */
static int want(struct sender *s, dl_index_t entry)
{
    if (s->making || s->removing)
        return ERR_AGAIN;
    if (s->snapshot.id != 0 && s->snapshot.place.index >= entry)
        return 0;
    if (s->failed || catch_up_is_stuck(s->opts.catch_up)) {
        s->failed = false;
        return ERR_IO;
    }
    if (state_applied(s->opts.state) < entry || entry == 0)
        return ERR_NOT_FOUND;
    forget(s);
    /* While a backup is being made it is refused, and the other replica asks again. */
    s->making = maker_start(s->opts.maker, s->dir, on_made, s) == 0;
    return ERR_AGAIN;
}

/* ---- the door ---- */

void sender_on_fetch(struct sender *s, uint64_t ticket, const struct dl_fetch *fetch)
{
    const struct dl_transport *t = s->opts.transport;
    s->used_ms = loop_now_ms(s->opts.loop);
    int rc = fetch->snapshot == 0 ? want(s, fetch->entry) : 0;
    if (rc == 0 && fetch->snapshot == 0) {
        t->fetch_reply(t->impl, ticket, 0, buf_ref(s->manifest));
        return;
    }
    if (rc == 0 && fetch->bytes == 0) {
        if (fetch->snapshot == s->snapshot.id && !s->making && !s->removing)
            remove_it(s);
        rc = ERR_NOT_FOUND;
    }
    if (rc == 0)
        rc = read_piece(s, ticket, fetch);
    if (rc != 0)
        t->fetch_reply(t->impl, ticket, rc, NULL);
}

struct sender *sender_new(const struct sender_opts *opts)
{
    struct sender *s = mem_new(1, sizeof *s);
    struct err err;
    s->opts = *opts;
    path_join(s->dir, opts->store_dir, DIR_NAME);
    s->used_ms = loop_now_ms(opts->loop);
    timer_init(&s->look, opts->loop, on_look, s);
    timer_start(&s->look, LOOK_MS);
    if (load(s, &err) != 0 && file_exists(s->dir))
        remove_it(s); /* half of one */
    return s;
}

void sender_stop(struct sender *s)
{
    s->stopped = true;
    timer_release(&s->look);
}

void sender_free(struct sender *s)
{
    if (!s)
        return;
    forget(s);
    free(s);
}
