/* catch_up.c - see catch_up.h. */
#include "broker/storage/snapshot/catch_up.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/storage/snapshot/install.h"
#include "broker/storage/snapshot/snapshot_room.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/compress.h"
#include "dledger/snapshot/snapshot.h"

#define LOOK_MS   500u
#define ANSWER_MS 10000u
#define LOOKS     3u      /* so many looks in a row must find that only a snapshot helps */
#define UNNEEDED  10u     /* so many looks in a row must find that the log goes on without one */
#define FAILURES  60u     /* in a row, half a second each: then another replica is asked */
#define STUCK     20u     /* After so many failures without a new piece, no standby should wait for us. */
#define DAMAGED   2u      /* so many times the same file: then, too */
#define ROOM_MS   2000u   /* without room, the disk is measured this often */
#define RENEW_MS  300000u /* and a new manifest is asked for this often: the log may have shrunk */
#define RELAY_MS  10000u  /* A relay has this long to restart with its snapshot. */
#define TELL_MS   10000u

enum step {
    WAIT,    /* nothing is needed, or not for long enough */
    ASK,     /* for a manifest */
    FETCH,   /* for a piece */
    NO_ROOM, /* the snapshot does not fit */
    WORKING, /* a job of ours runs */
    READY,   /* the owner restarts */
};

struct catch_up {
    struct catch_up_opts opts;
    char dir[FILES_PATH_MAX];
    enum step step;
    bool asked, stopped; /* asked: an answer is under way */
    uint32_t looks, unneeded, failures, damaged, turn;
    dl_peer_t peer;
    bool is_far;             /* We are a standby, and `peer` is a voter. */
    uint64_t relay_until_ms; /* If `peer` was chosen as our relay, we wait for it until then. Otherwise 0. */
    dl_peer_t failed_relay;  /* It has said that it cannot provide a snapshot. */
    uint32_t voter_failures; /* since the last piece, whichever voters were asked */
    struct snapshot snapshot;
    uint32_t file; /* being fetched; files before it are there and checked */
    uint64_t offset, done_bytes;
    uint64_t manifest_ms, measured_ms; /* when the manifest came, and when the disk had no room for it */
    bool fits_without_log;
    struct timer look, next;
    uint64_t pace_ms, pace_bytes, told_ms;
    struct job job; /* for which `data` and `rc` are */
    struct buf *data;
    int rc;
    struct err err;
};

static struct catch_up *of(struct job *job)
{
    return (struct catch_up *)(void *)((char *)job - offsetof(struct catch_up, job));
}

static void work(struct catch_up *c, void (*run)(struct job *job), void (*done)(struct job *job))
{
    c->step = WORKING;
    c->job = (struct job){.run = run, .done = done};
    int rc = worker_submit(c->opts.worker, &c->job);
    ENSURE(rc == 0);
}

static void ask_piece(void *arg);

static void set_step(struct catch_up *c, enum step step)
{
    c->step = step;
    if (step == FETCH)
        ask_piece(c);
}

/* The next look tries again; after many failures with another replica, whose snapshot is another one. */
static void failed(struct catch_up *c, const char *why)
{
    c->failures++;
    c->voter_failures += c->relay_until_ms == 0;
    LOG_WARN_EVERY(TELL_MS, "snapshot is not coming", "self=n%u from=n%u file=%u why=\"%s\"",
                   c->opts.self - 1, c->peer - 1, c->file, why);
}

/* ---- the end ---- */

static void accept_run(struct job *job)
{
    struct catch_up *c = of(job);
    c->rc = snapshot_save(&c->snapshot, c->dir, &c->err);
    if (c->rc == 0)
        c->rc = install_accept(c->opts.store_dir, &c->err);
}

/* The other replica need not keep it until nobody has asked for long. */
static void thank(struct catch_up *c)
{
    const struct dl_transport *t = c->opts.transport;
    struct dl_fetch fetch = {.snapshot = c->snapshot.id};
    if (t->fetch(t->impl, c->peer, &fetch, ANSWER_MS, dl_ignore_answer, NULL) != 0)
        LOG_DEBUG("snapshot stays where it was made", "peer=n%u", c->peer - 1);
}

static void accept_done(struct job *job)
{
    struct catch_up *c = of(job);
    if (c->stopped)
        return;
    if (c->rc != 0) {
        failed(c, c->err.text);
        c->step = WAIT;
        return;
    }
    LOG_INFO("snapshot is complete: starting with it", "self=n%u entry=%" PRIu64 " bytes=%" PRIu64,
             c->opts.self - 1, c->snapshot.place.index, snapshot_bytes(&c->snapshot));
    thank(c);
    c->step = READY;
    c->opts.ready(c->opts.arg);
}

/* ---- a file is there ---- */

static void check_run(struct job *job)
{
    struct catch_up *c = of(job);
    struct pace pace = {0};
    char path[FILES_PATH_MAX];
    path_join(path, c->dir, c->snapshot.files[c->file].path);
    if (c->snapshot.files[c->file].size == 0) { /* no piece has made it */
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        if (fd >= 0)
            close(fd);
    }
    c->rc = snapshot_check_file(c->dir, &c->snapshot.files[c->file], &pace, &c->err);
    if (c->rc == ERR_DAMAGED)
        (void)unlink(path);
}

static void next_file(struct catch_up *c);

static void check_done(struct job *job)
{
    struct catch_up *c = of(job);
    if (c->stopped)
        return;
    c->offset = 0;
    c->damaged = c->rc == ERR_DAMAGED ? c->damaged + 1 : 0;
    if (c->rc == 0) {
        c->done_bytes += c->snapshot.files[c->file].size;
        c->file++;
        next_file(c);
        return;
    }
    failed(c, c->err.text);
    if (c->rc == ERR_DAMAGED && c->opts.on_damaged)
        c->opts.on_damaged(c->opts.arg, c->err.text);
    if (c->damaged >= DAMAGED) { /* on the other replica's disk, and not on the way */
        thank(c);                /* it makes a new one for the next who asks */
        c->damaged = 0;
        c->failures = FAILURES;
        c->step = ASK;
        return;
    }
    set_step(c, FETCH); /* this file once more */
}

static void next_file(struct catch_up *c)
{
    if (c->file == c->snapshot.count)
        work(c, accept_run, accept_done);
    else if (c->offset >= c->snapshot.files[c->file].size)
        work(c, check_run, check_done);
    else
        set_step(c, FETCH);
}

/* ---- pieces ---- */

static void write_run(struct job *job)
{
    struct catch_up *c = of(job);
    char path[FILES_PATH_MAX];
    path_join(path, c->dir, c->snapshot.files[c->file].path);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    ssize_t n = fd < 0 ? -1 : pwrite(fd, c->data->data, c->data->len, (off_t)c->offset);
    c->rc = n == (ssize_t)c->data->len ? 0
                                       : err_set(&c->err, ERR_IO, "%s: cannot be written: %s", path,
                                                 n < 0 ? strerror(errno) : "disk full");
    /* To the disk now: a whole segment at once, when the file is synced, would hold up all others that write there. */
    if (c->rc == 0)
        (void)sync_file_range(fd, (off_t)c->offset, n, SYNC_FILE_RANGE_WRITE);
    if (fd >= 0)
        close(fd);
}

static void write_done(struct job *job)
{
    struct catch_up *c = of(job);
    if (c->rc == 0)
        c->offset += c->data->len;
    buf_unref(c->data);
    c->data = NULL;
    if (c->stopped)
        return;
    if (c->rc != 0) {
        failed(c, c->err.text);
        c->step = FETCH; /* the next look tries again */
        return;
    }
    c->failures = c->voter_failures = 0;
    uint64_t now_ms = loop_now_ms(c->opts.loop);
    if (now_ms > c->told_ms + TELL_MS) {
        LOG_INFO("fetching a snapshot", "self=n%u from=n%u bytes=%" PRIu64 " of=%" PRIu64, c->opts.self - 1,
                 c->peer - 1, c->done_bytes + c->offset, snapshot_bytes(&c->snapshot));
        c->told_ms = now_ms;
    }
    next_file(c);
}

static void on_piece(void *arg, int err, const uint8_t *data, uint32_t len)
{
    struct catch_up *c = arg;
    c->asked = false;
    if (c->stopped || c->step != FETCH)
        return;
    if (err == 0)
        c->data = c->is_far ? lz4_unpack((struct str){(const char *)data, len}, SNAPSHOT_PIECE_BYTES)
                            : buf_copy(data, len);
    if (err == 0 && c->data && c->data->len <= c->snapshot.files[c->file].size - c->offset) {
        work(c, write_run, write_done);
        return;
    }
    buf_unref(c->data);
    c->data = NULL;
    failed(c, err ? err_text(err) : "a piece is too long, or damaged");
    if (err == ERR_NOT_FOUND) /* that snapshot is gone */
        c->step = ASK;
}

/* Not faster than the setting says. */
static uint32_t wait_ms(struct catch_up *c, uint32_t bytes)
{
    uint64_t now_ms = loop_now_ms(c->opts.loop);
    uint64_t rate = c->opts.bytes_per_s, far_rate = c->is_far ? c->opts.far_bytes_per_s : 0;
    uint64_t due_ms = c->pace_ms + c->pace_bytes * 1000 / (far_rate > 0 && far_rate < rate ? far_rate : rate);
    if (due_ms + 1000 < now_ms) { /* it was slower: do not make up for it */
        c->pace_ms = due_ms = now_ms;
        c->pace_bytes = 0;
    }
    if (due_ms > now_ms)
        return (uint32_t)(due_ms - now_ms);
    c->pace_bytes += bytes;
    return 0;
}

static void ask_piece(void *arg)
{
    struct catch_up *c = arg;
    const struct dl_transport *t = c->opts.transport;
    if (c->step != FETCH || c->asked)
        return;
    uint32_t wait = wait_ms(c, SNAPSHOT_PIECE_BYTES);
    if (wait > 0) {
        timer_start(&c->next, wait);
        return;
    }
    struct dl_fetch fetch = {.what = c->is_far ? DL_FETCH_SNAPSHOT_PACKED : DL_FETCH_SNAPSHOT,
                             .snapshot = c->snapshot.id,
                             .file = c->file,
                             .offset = c->offset,
                             .bytes = SNAPSHOT_PIECE_BYTES};
    int rc = t->fetch(t->impl, c->peer, &fetch, ANSWER_MS, on_piece, c);
    c->asked = rc == 0;
    if (rc != 0)
        failed(c, err_text(rc));
}

/* ---- the manifest ---- */

/* Go on with what an earlier process has fetched of the same snapshot: all files but the last one were checked. */
static void find_place(struct catch_up *c)
{
    char path[FILES_PATH_MAX];
    struct stat st;
    for (c->file = 0; c->file < c->snapshot.count; c->file++) {
        path_join(path, c->dir, c->snapshot.files[c->file].path);
        uint64_t size = c->snapshot.files[c->file].size;
        c->offset = stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
        c->offset = c->offset < size ? c->offset : size;
        if (c->offset < size)
            break;
    }
    if (c->file > 0 && (c->file == c->snapshot.count || c->offset == 0)) {
        do /* an empty file is always whole, and says nothing about the one before it */
            c->file--;
        while (c->file > 0 && c->snapshot.files[c->file].size == 0);
        c->offset = c->snapshot.files[c->file].size;
    }
    c->done_bytes = 0;
    for (uint32_t i = 0; i < c->file; i++)
        c->done_bytes += c->snapshot.files[i].size;
}

static bool is_same(struct catch_up *c)
{
    struct buf *old;
    struct err err;
    if (snapshot_read(c->dir, SNAPSHOT_FETCHED, &old, &err) != 0)
        return false;
    bool same = old->len == c->data->len && memcmp(old->data, c->data->data, old->len) == 0;
    buf_unref(old);
    return same;
}

static int write_manifest(struct catch_up *c)
{
    char path[FILES_PATH_MAX];
    path_join(path, c->dir, SNAPSHOT_FETCHED);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    bool good = fd >= 0 && write(fd, c->data->data, c->data->len) == (ssize_t)c->data->len && fsync(fd) == 0;
    if (fd >= 0)
        close(fd);
    return good ? dir_sync(c->dir, &c->err)
                : err_set(&c->err, ERR_IO, "%s: cannot be written: %s", path, strerror(errno));
}

static int check_room(struct catch_up *c)
{
    c->fits_without_log = false;
    return snapshot_room_check(c->opts.store_dir, snapshot_bytes(&c->snapshot) - c->done_bytes - c->offset,
                               c->opts.segment_bytes, &c->fits_without_log, &c->err);
}

static void note_room(struct catch_up *c)
{
    c->opts.damage->no_room[0] = '\0';
    c->opts.damage->log_is_in_the_way = false;
}

/* Asking again would make the other replica keep its snapshot, whose hard links keep its disk full. */
static void wait_for_room(struct catch_up *c)
{
    struct damage *d = c->opts.damage;
    snprintf(d->no_room, sizeof d->no_room, "%s", c->err.text);
    d->log_is_in_the_way = c->fits_without_log;
    LOG_WARN_EVERY(60000, "cannot catch up: no room for a snapshot", "self=n%u why=\"%s\"", c->opts.self - 1,
                   d->no_room);
    c->measured_ms = loop_now_ms(c->opts.loop);
    c->step = NO_ROOM;
}

static void room_run(struct job *job)
{
    struct catch_up *c = of(job);
    c->rc = check_room(c);
}

static void room_done(struct job *job)
{
    struct catch_up *c = of(job);
    if (c->stopped)
        return;
    if (c->rc == ERR_NO_SPACE && loop_now_ms(c->opts.loop) < c->manifest_ms + RENEW_MS)
        wait_for_room(c);
    else
        c->step = ASK;
}

/* SNAPSHOT_FETCHED goes last. Files without it would look like a backup that an operator has copied in part, and a
 * replica with an empty log refuses to start with that (install.c). */
static int remove_content(struct catch_up *c)
{
    static const char *const names[] = {SNAPSHOT_MANIFEST, "log", "state"};
    char path[FILES_PATH_MAX];
    int rc = 0;
    for (size_t i = 0; i < sizeof names / sizeof names[0] && rc == 0; i++) {
        path_join(path, c->dir, names[i]);
        rc = dir_remove(path, &c->err);
    }
    return rc == 0 && file_exists(c->dir) ? dir_sync(c->dir, &c->err) : rc;
}

/* Synced: a power cut must not bring back a fetch that was given up, perhaps because its files were damaged. */
static int remove_fetched(struct catch_up *c)
{
    int rc = remove_content(c);
    rc = rc != 0 ? rc : dir_remove(c->dir, &c->err);
    return rc == 0 ? dir_sync(c->opts.store_dir, &c->err) : rc;
}

static void prepare_run(struct job *job)
{
    struct catch_up *c = of(job);
    bool same = is_same(c);
    c->rc = same ? 0 : remove_fetched(c);
    if (c->rc == 0) { /* Before anything is written, so that a disk without a free byte is judged, too. */
        find_place(c);
        c->rc = check_room(c);
    }
    /* Also when we go on: directories are synced at the end only, so a power cut may have taken one. */
    c->rc = c->rc != 0 ? c->rc : snapshot_make_dirs(c->dir, &c->err);
    c->rc = c->rc != 0 || same ? c->rc : write_manifest(c);
}

static void prepare_done(struct job *job)
{
    struct catch_up *c = of(job);
    buf_unref(c->data);
    c->data = NULL;
    if (c->stopped)
        return;
    c->manifest_ms = loop_now_ms(c->opts.loop);
    if (c->rc == ERR_NO_SPACE) {
        if (!c->fits_without_log)
            thank(c);
        wait_for_room(c);
        return;
    }
    if (c->rc != 0) {
        failed(c, c->err.text);
        c->step = ASK;
        return;
    }
    note_room(c);
    LOG_INFO("fetching a snapshot, because the leader has forgotten what is missing here",
             "self=n%u from=n%u entry=%" PRIu64 " bytes=%" PRIu64 " here=%" PRIu64, c->opts.self - 1,
             c->peer - 1, c->snapshot.place.index, snapshot_bytes(&c->snapshot), c->done_bytes + c->offset);
    c->told_ms = loop_now_ms(c->opts.loop);
    next_file(c);
}

/* Our list may name replicas of a site that a promotion has left out, and their snapshots have its lost entries. */
static bool is_of_leaders_history(const struct catch_up *c)
{
    struct dl_node_status status;
    dl_node_status(c->opts.node, &status);
    return c->snapshot.members.promotion.term == status.core.leader_promoted;
}

static void on_manifest(void *arg, int err, const uint8_t *data, uint32_t len)
{
    struct catch_up *c = arg;
    c->asked = false;
    if (c->stopped || c->step != ASK)
        return;
    if (err == ERR_AGAIN) /* it is being made */
        return;
    if (err == ERR_IO && c->relay_until_ms != 0)
        c->failed_relay = c->peer;
    snapshot_release(&c->snapshot);
    if (err == 0)
        err = snapshot_parse((struct str){(const char *)data, len}, &c->snapshot, &c->err);
    if (err == 0 && strcmp(c->snapshot.group, c->opts.group) != 0)
        err = ERR_FOREIGN;
    if (err == 0 && !is_of_leaders_history(c)) {
        thank(c); /* A source that has merely kept it since before the promotion then makes a new one. */
        err = ERR_FOREIGN;
    }
    if (err != 0) {
        failed(c, err_text(err));
        c->failures += FAILURES; /* this one cannot help */
        return;
    }
    c->data = buf_copy(data, len);
    work(c, prepare_run, prepare_done);
}

/* Followers first: the leader has enough to do. Each call gives the next one. */
static dl_peer_t choose(struct catch_up *c, dl_peer_t leader)
{
    const struct dl_transport *t = c->opts.transport;
    dl_peer_t from[DL_PEERS_MAX + 1];
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->opts.members->count; i++) {
        dl_peer_t peer = c->opts.members->id[i];
        if (peer != c->opts.self && peer != leader && t->is_up(t->impl, peer) &&
            !members_is_standby(c->opts.members, peer))
            from[count++] = peer;
    }
    from[count++] = leader;
    return from[c->turn++ % count];
}

/* A standby waits for the snapshot of its relay, so that only one crosses the distance. */
static bool has_relay(const struct catch_up *c, const struct dl_core_view *view)
{
    return view->source.is_standby && view->source.peer != c->failed_relay &&
           c->opts.transport->is_up(c->opts.transport->impl, view->source.peer);
}

static void ask_manifest(struct catch_up *c, const struct dl_core_view *view)
{
    const struct dl_transport *t = c->opts.transport;
    uint64_t now_ms = loop_now_ms(c->opts.loop);
    bool is_standby = view->source.peer != DL_NOBODY;
    if (has_relay(c, view)) {
        c->peer = view->source.peer;
        c->relay_until_ms = now_ms + RELAY_MS;
        c->failures = 0;
    } else if (is_standby && now_ms < c->relay_until_ms && !t->is_up(t->impl, c->peer)) {
        c->failures = 0; /* It is asked once more, even if the leader replaces it meanwhile. */
        return;
    } else if (c->peer == DL_NOBODY || c->failures >= FAILURES) {
        if (c->relay_until_ms == 0) /* A voter has failed too, so the relay gets another chance. */
            c->failed_relay = DL_NOBODY;
        c->peer = choose(c, view->leader);
        c->relay_until_ms = 0;
        c->failures = 0;
    }
    c->is_far = is_standby && c->relay_until_ms == 0;
    struct dl_fetch fetch = {.entry = view->forgotten};
    int rc = t->fetch(t->impl, c->peer, &fetch, ANSWER_MS, on_manifest, c);
    c->asked = rc == 0;
    if (rc != 0) {
        failed(c, err_text(rc));
        c->failures += FAILURES;
    }
}

/* ---- time ---- */

static void drop_run(struct job *job)
{
    struct catch_up *c = of(job);
    c->rc = remove_fetched(c);
}

static void drop_done(struct job *job)
{
    struct catch_up *c = of(job);
    c->step = WAIT;
    c->voter_failures = 0;
    c->failed_relay = DL_NOBODY;
    note_room(c);
    if (c->rc != 0)
        LOG_WARN("what was fetched of a snapshot cannot be removed", "why=\"%s\"", c->err.text);
}

/* Another leader, which has kept more of the log, can do without. */
static void look_whether_needed(struct catch_up *c, const struct dl_core_view *view)
{
    bool can_drop = (c->step == ASK || c->step == FETCH || c->step == NO_ROOM) && !c->asked;
    bool follows = view->leader != DL_NOBODY && view->forgotten == 0;
    c->unneeded = can_drop && follows ? c->unneeded + 1 : 0;
    if (c->unneeded < UNNEEDED)
        return;
    c->unneeded = 0;
    work(c, drop_run, drop_done);
}

static void on_look(void *arg)
{
    struct catch_up *c = arg;
    struct dl_node_status status;
    timer_start(&c->look, LOOK_MS);
    dl_node_status(c->opts.node, &status);
    c->looks = status.core.forgotten > 0 ? c->looks + 1 : 0;
    if (c->step == WAIT && c->looks >= LOOKS)
        c->step = ASK;
    /* Even the end of this snapshot has been forgotten, or this source is of no use. */
    if (c->step == FETCH && !c->asked &&
        (c->snapshot.place.index < status.core.forgotten || c->failures >= FAILURES))
        c->step = ASK;
    look_whether_needed(c, &status.core);
    if (c->asked || status.core.forgotten == 0) /* no leader, perhaps: wait for one */
        return;
    if (c->step == ASK)
        ask_manifest(c, &status.core);
    else if (c->step == FETCH)
        ask_piece(c);
    else if (c->step == NO_ROOM && loop_now_ms(c->opts.loop) >= c->measured_ms + ROOM_MS)
        work(c, room_run, room_done);
}

struct catch_up *catch_up_new(const struct catch_up_opts *opts)
{
    struct catch_up *c = mem_new(1, sizeof *c);
    char fetched[FILES_PATH_MAX];
    c->opts = *opts;
    note_room(c);
    path_join(c->dir, opts->store_dir, "incoming");
    path_join(fetched, c->dir, SNAPSHOT_FETCHED);
    timer_init(&c->look, opts->loop, on_look, c);
    timer_init(&c->next, opts->loop, ask_piece, c);
    timer_start(&c->look, LOOK_MS);
    c->step = file_exists(fetched) ? ASK : WAIT; /* go on, or remove it */
    return c;
}

bool catch_up_is_stuck(const struct catch_up *c)
{
    return c->step != WAIT && (c->opts.damage->no_room[0] || c->voter_failures >= STUCK);
}

void catch_up_stop(struct catch_up *c)
{
    c->stopped = true;
    timer_release(&c->look);
    timer_release(&c->next);
}

void catch_up_free(struct catch_up *c)
{
    if (!c)
        return;
    snapshot_release(&c->snapshot);
    free(c);
}
