/* replay.c - see replay.h. */
#include "tools/mqrecover/replay.h"

#include <inttypes.h>

#include "broker/state/state.h"
#include "dledger/store/store.h"

#define FLUSH_BYTES (32u << 20)

static int flush(const struct replay *r, struct err *err)
{
    while (state_tidy(r->state))
        continue;
    state_flush(r->state, NULL, NULL);
    while (worker_run_one(r->worker))
        continue;
    if (state_checkpointed(r->state) == state_applied(r->state))
        return 0;
    return err_set(err, ERR_NO_SPACE, "the state cannot be written: the disk is full");
}

static void on_submit(void *arg)
{
    (void)arg; /* flush() runs the jobs. */
}

int replay_open(struct replay *r, const char *dir, const char *group, dl_peer_t self, struct err *err)
{
    char state_dir[FILES_PATH_MAX];
    path_join(state_dir, dir, "state");
    *r = (struct replay){0};
    int rc = checkpoint_lmdb_open(state_dir, group, self, &r->checkpoint, err);
    if (rc != 0)
        return rc;
    r->worker = worker_new_manual(on_submit, NULL);
    return state_open(&(struct state_opts){.checkpoint = &r->checkpoint, .worker = r->worker}, &r->state,
                      err);
}

void replay_close(struct replay *r)
{
    if (!r->worker)
        return;
    while (worker_run_one(r->worker))
        continue;
    state_close(r->state);
    worker_free(r->worker);
    r->checkpoint.close(r->checkpoint.impl);
    *r = (struct replay){0};
}

dl_index_t replay_applied(const struct replay *r)
{
    return state_applied(r->state);
}

bool replay_has_topic(const struct replay *r, const char *topic)
{
    return state_topic(r->state, str_of(topic)) != NULL;
}

uint32_t replay_topic_uid(const struct replay *r, const char *topic)
{
    const struct topic *t = state_topic(r->state, str_of(topic));
    return t ? t->uid : UINT32_MAX;
}

bool replay_has_expired(const struct replay *r, const char *topic)
{
    const struct topic *t = state_topic(r->state, str_of(topic));
    uint64_t min, max;
    for (uint32_t id = 0; t && id < topic_queues(t); id++)
        if (state_queue_bounds(r->state, str_of(topic), id, &min, &max) == 0 && min > 0)
            return true;
    return false;
}

int replay_entry(struct replay *r, const struct chunk_entry *entry, struct err *err)
{
    const struct record_head *head = &entry->head;
    struct dl_place place = {head->index, head->term, head->pos + head->len, head->crc};
    if (head->prev_crc != state_place(r->state).crc)
        return err_set(err, ERR_DAMAGED, "entry %" PRIu64 " does not continue the snapshot", head->index);
    state_apply(r->state, place, head->kind, entry->record + DL_RECORD_HEAD, head->len - DL_RECORD_HEAD);
    return state_dirty_bytes(r->state) < FLUSH_BYTES ? 0 : flush(r, err);
}

void replay_out_of_turn(struct replay *r, const struct chunk_entry *entry)
{
    const struct record_head *head = &entry->head;
    struct dl_place place = {state_applied(r->state) + 1, head->term, state_place(r->state).end + head->len,
                             0};
    state_apply(r->state, place, head->kind, entry->record + DL_RECORD_HEAD, head->len - DL_RECORD_HEAD);
}

int replay_local_log(struct replay *r, struct dl_store *store, struct err *err)
{
    struct state *state = r->state;
    struct dl_core_start log;
    dl_store_start(store, &log);
    if (state_applied(state) + 1 < log.begin_index)
        return err_set(err, ERR_DAMAGED, "the log does not continue it");
    while (state_applied(state) < log.end_index) {
        struct dl_entry e;
        int rc = dl_store_entry_blocking(store, state_applied(state) + 1, &e, err);
        if (rc != 0)
            return rc;
        state_apply(state, (struct dl_place){e.index, e.term, e.pos + e.len, 0}, e.kind, dl_entry_body(&e),
                    dl_entry_body_len(&e));
        ENSURE(state_applied(state) == e.index);
        buf_unref(e.buf);
    }
    return 0;
}

struct replaying {
    struct replay *replay;
    struct snapshot *backup;
    snapshot_progress_fn show;
    void *arg;
    dl_pos_t from;
};

static int apply(void *arg, const struct chunk_entry *entry, struct err *err)
{
    struct replaying *r = arg;
    const struct record_head *head = &entry->head;
    if (head->kind == DL_KIND_MEMBERSHIP && !record_members(entry->record, head, &r->backup->members))
        return err_set(err, ERR_DAMAGED, "entry %" PRIu64 " is no list of members", head->index);
    r->show(r->arg, head->pos + head->len - r->from, r->backup->place.end - r->from);
    return replay_entry(r->replay, entry, err);
}

int replay_to(struct replay *r, const struct shipped_log *log, struct snapshot *backup,
              snapshot_progress_fn show, void *arg, struct err *err)
{
    struct replaying run = {r, backup, show, arg, state_place(r->state).end};
    int rc = shipped_log_read(log, state_applied(r->state) + 1, backup->place.index, apply, &run, err);
    return rc != 0 ? rc : flush(r, err);
}
