/* parts.c - see parts.h. */
#include "tests/sim/parts.h"

#include <stdio.h>

#include "broker/retention/forget.h"
#include "broker/snapshot/install.h"
#include "broker/start_state.h"
#include "tests/sim/checks.h"
#include "tests/sim/forgetting.h"
#include "tests/sim/operator.h"
#include "tests/sim/process.h"
#include "tests/sim/rot.h"
#include "tests/sim/stand_in.h"

#define GROUP             "sim"
#define FORGET_MAX_MS     400u
#define CACHE_BLOCKS      16u
#define SCRUB_BYTES_PER_S (1 << 20)

/* ---- time --------------------------------------------------------------------------------------------- */

static uint64_t now_ms(void *arg)
{
    return replica_now_ms(arg);
}

static void on_wake(void *arg)
{
    dl_node_tick(replica_node(arg));
}

static void wake_at(void *arg, uint64_t ms)
{
    struct replica *r = arg;
    uint64_t now = replica_now_ms(r);
    timer_start(&r->wake, ms > now ? (uint32_t)(ms - now) : 0);
}

/* ---- news from below ---------------------------------------------------------------------------------- */

static void on_persisted(void *arg, dl_index_t index, dl_term_t term)
{
    struct replica *r = arg;
    if (!r->node || r->dying)
        return;
    checks_on_persisted(r->w->checks, r, index, term);
    state_log_moved(r->state);
    dl_node_on_persisted(r->node, index, term);
}

static void on_hard(void *arg, struct dl_hard hard)
{
    struct replica *r = arg;
    r->w->count.refilled += r->refills && hard.joined;
    r->refills = r->refills && !hard.joined;
    if (r->node && !r->dying)
        dl_node_on_hard(r->node, hard);
}

static void on_disk_failure(void *arg, const char *what)
{
    struct replica *r = arg;
    if (!fakedisk_is_off(r->disk) && !r->dying)
        world_fail(r->w, "n%u: the disk failed without being told to: %s", r->id - 1, what);
    r->dying = true; /* a real process has ended here; ours is taken down when the job has returned */
}

static const void *on_apply(void *arg, const struct dl_entry *e)
{
    struct replica *r = arg;
    const struct state_result *result =
        state_apply(r->state, dl_entry_place(e), e->kind, dl_entry_body(e), dl_entry_body_len(e));
    r->w->count.applied++;
    checks_on_apply(r->w->checks, r, e, result);
    if (e->kind == CMD_LOG_FORGET)
        note_forgotten(r, forgetting_on_apply(r->w->forgetting, r, e, result));
    return result;
}

static void on_changed(void *arg, const struct dl_node_status *status)
{
    struct replica *r = arg;
    checks_on_changed(r->w->checks, r, status);
    if (status->core.role == DL_LEADER && !status->serving)
        operator_on_elected(r->w, r);
    world_note(r->w, "n%u role=%d term=%llu leader=%d serving=%d last=%llu commit=%llu", r->id - 1,
               status->core.role, (unsigned long long)status->core.term, (int)status->core.leader - 1,
               status->serving, (unsigned long long)status->core.last,
               (unsigned long long)status->core.commit);
}

static void on_suspect(void *arg, dl_pos_t pos)
{
    struct replica *r = arg;
    if (r->repair.mender)
        mender_suspect_log(r->repair.mender, pos);
}

static void on_message(void *arg, const struct dl_msg *msg, struct buf *records, uint32_t offset,
                       uint32_t len)
{
    dl_node_on_message(replica_node(arg), msg, records, offset, len);
}

static void on_up(void *arg, dl_peer_t peer)
{
    dl_node_on_up(replica_node(arg), peer);
}

static void on_down(void *arg, dl_peer_t peer, bool reset)
{
    dl_node_on_down(replica_node(arg), peer, reset);
}

static void on_fetch(void *arg, uint64_t ticket, const struct dl_fetch *fetch)
{
    struct replica *r = arg;
    if (fetch->what == DL_FETCH_SNAPSHOT)
        sender_on_fetch(r->copies.sender, ticket, fetch);
    else
        aid_on_fetch(&r->repair.aid, ticket, fetch);
}

/* ---- timers -------------------------------------------------------------------------------------------- */

/* At any time, so that it falls between all other things: often CMD_LOG_FORGET is in no checkpoint yet when the files
 * go. A start then finds a state that does not know of it. */
static void on_forget_time(void *arg)
{
    struct replica *r = arg;
    struct dl_store_view before, after;
    struct dl_place place;
    dl_store_view(r->store, &before);
    forget_segments(r->node, r->store, r->state);
    (void)state_tidy(r->state);
    dl_store_view(r->store, &after);
    r->w->count.trimmed += after.begin > before.begin;
    int rc = r->checkpoint.place(r->checkpoint.impl, &place);
    ENSURE(rc == 0);
    if (place.index + 1 < after.begin)
        world_fail(r->w, "R11: n%u's log begins at %llu now, and its checkpoint goes up to %llu only",
                   r->id - 1, (unsigned long long)after.begin, (unsigned long long)place.index);
    timer_start(&r->forget_timer, (uint32_t)rng_below(&r->w->rng, FORGET_MAX_MS));
}

static void on_checkpoint_time(void *arg)
{
    struct replica *r = arg;
    if (!state_flushing(r->state) && state_applied(r->state) > state_checkpointed(r->state))
        state_flush(r->state, NULL, NULL);
    timer_start(&r->checkpoint_timer, (uint32_t)(r->w->tune.checkpoint_us / MS));
}

static void on_second(void *arg)
{
    struct replica *r = arg;
    struct dl_space space;
    dl_store_look(r->store);
    dl_store_space(r->store, &space);
    dl_node_set_disk_full(r->node, !space.room);
    timer_start(&r->second, 1000);
}

/* ---- starting ----------------------------------------------------------------------------------------- */

static int open_store(struct replica *r, struct err *err)
{
    struct dl_store_opts opts = {
        .disk = fakedisk_disk(r->disk),
        .group = GROUP,
        .self = r->id,
        .members = r->first,
        .seed = rng_next(&r->w->rng),
        .segment_bytes = r->w->tune.segment_bytes,
        .cache_bytes = r->w->tune.cache_bytes,
        .is_lazy = r->w->tune.async_flush ? command_is_lazy : NULL,
        .boot_id = r->async_flush.boot_id,
        .on_persisted = on_persisted,
        .on_hard = on_hard,
        .on_disk_failure = on_disk_failure,
        .on_suspect = on_suspect,
        .bad_record = &r->bad_record,
        .arg = r,
    };
    opts.flush = worker_new(r->loop, "flush", 1);
    opts.meta = worker_new(r->loop, "meta", 1);
    opts.read = worker_new(r->loop, "read", 1);
    r->store_opts = opts;
    r->bad_record = (struct dl_scrub){0};
    return install_open_store(&opts, r->first.count == 1 && !r->newcomer, &r->store, err);
}

/* With so small a cache, index blocks have to be read again within a short run. */
STAND_IN(state_open);
int __wrap_state_open(const struct state_opts *opts, struct state **out, struct err *err)
{
    struct state_opts small = *opts;
    small.cache_blocks = CACHE_BLOCKS;
    return __real_state_open(&small, out, err);
}

static int open_state(struct replica *r, struct err *err)
{
    struct err cause = {0};
    struct dl_core_start log;
    dl_store_start(r->store, &log);
    struct start_state from = {.dir = r->state_dir,
                               .group = GROUP,
                               .self = r->id,
                               .store = r->store,
                               .worker = worker_new(r->loop, "state", 1),
                               .known_damaged = r->damage.plan == PLAN_NEW_STATE,
                               .set_aside_for = &cause,
                               .others_rely_on_log =
                                   log.hard.joined && dl_store_members(r->store)->count > 1};
    int rc = start_state(&from, &r->checkpoint, &r->state, err);
    r->damage.plan = PLAN_NONE;
    r->w->count.states_set_aside += cause.code != 0;
    if (cause.code != 0 && !rot_may_have(r->w->rot, r))
        world_fail(r->w, "R11: n%u: the checkpoint does not fit the log, and nothing has damaged them",
                   r->id - 1);
    return rc;
}

static int make_node(struct replica *r, struct err *err)
{
    const struct tunables *t = &r->w->tune;
    struct dl_node_opts opts = {
        .core =
            {
                .self = r->id,
                .members = r->first,
                .newcomer = r->newcomer || repair_awaits_refill(&r->settings),
                .preferred = r->id <= t->replicas ? t->preferred : DL_NOBODY,
                .seed = rng_next(&r->w->rng),
                .heartbeat_ms = t->heartbeat_ms,
                .election_min_ms = t->election_min_ms,
                .election_max_ms = t->election_max_ms,
                .window_entries = t->window_entries,
                .window_bytes = t->window_bytes,
                .linger_ms = t->election_max_ms,
            },
        .group = GROUP,
        .store = r->store,
        .transport = &r->transport,
        .hooks = {.apply = on_apply, .changed = on_changed, .arg = r},
        .applied = state_applied(r->state),
        .waiting_max_bytes = 4u << 20,
        .now_ms = now_ms,
        .wake_at = wake_at,
        .clock_arg = r,
    };
    return dl_node_new(&opts, &r->node, err);
}

static void open_copies(struct replica *r)
{
    struct copies_parts parts = {.settings = &r->settings,
                                 .group = GROUP,
                                 .state_dir = r->state_dir,
                                 .loop = r->loop,
                                 .store = r->store,
                                 .state = r->state,
                                 .checkpoint = &r->checkpoint,
                                 .node = r->node,
                                 .transport = &r->transport,
                                 .self = r->id,
                                 .damage = &r->damage,
                                 .restart = replica_rebuild,
                                 .arg = r};
    copies_open(&r->copies, &parts);
}

static void open_repair(struct replica *r)
{
    r->front = (struct front){.settings = &r->settings,
                              .loop = r->loop,
                              .node = r->node,
                              .members = dl_node_members(r->node),
                              .transport = &r->transport,
                              .store = r->store,
                              .state = r->state,
                              .damage = &r->damage,
                              .self = r->id};
    repair_open(&r->repair,
                &(struct repair_parts){&r->front, &r->checkpoint, r->copies.worker, replica_rebuild, r});
}

int parts_open(struct replica *r, struct err *err)
{
    const struct tunables *t = &r->w->tune;
    r->settings = (struct settings){
        .store_dir = fakedisk_disk(r->disk)->root,
        .election_min_ms = t->election_min_ms,
        .election_max_ms = t->election_max_ms,
        .snapshot_bytes_per_s = INT64_MAX, /* whoever keeps to a limit sleeps by the real clock */
        .scrub_bytes_per_s = t->rot ? SCRUB_BYTES_PER_S : 0,
        .scrub_pause_ms = t->scrub_pause_ms,
        .flush_disk_type = t->async_flush ? ASYNC_FLUSH : SYNC_FLUSH,
        .flush_interval_ms = t->sync_ms,
    };
    async_flush_init(&r->async_flush, r->loop);
    snprintf(r->async_flush.boot_id, sizeof r->async_flush.boot_id, "boot %u", r->boots);
    timer_init(&r->wake, r->loop, on_wake, r);
    int rc = open_store(r, err);
    rc = rc != 0 ? rc : repair_check_log(&r->damage, err);
    rc = rc != 0 ? rc : open_state(r, err);
    return rc != 0 ? rc : make_node(r, err);
}

static void start_timer(struct replica *r, struct timer *t, void (*fn)(void *arg), uint64_t after_ms)
{
    timer_init(t, r->loop, fn, r);
    timer_start(t, (uint32_t)after_ms);
}

void parts_run(struct replica *r)
{
    r->hooks = (struct dl_transport_hooks){
        .on_message = on_message, .on_up = on_up, .on_down = on_down, .on_fetch = on_fetch, .arg = r};
    open_copies(r);
    open_repair(r);
    async_flush_start(&r->async_flush, &r->settings, r->store);
    start_timer(r, &r->checkpoint_timer, on_checkpoint_time, r->w->tune.checkpoint_us / MS);
    start_timer(r, &r->forget_timer, on_forget_time, rng_below(&r->w->rng, FORGET_MAX_MS));
    start_timer(r, &r->second, on_second, 1000);
    dl_node_tick(r->node);
}

void parts_close(struct replica *r)
{
    repair_stop(&r->repair);
    copies_stop(&r->copies);
    process_drain(r->loop, "copy");
    dl_node_free(r->node);
    r->node = NULL;
    state_close(r->state);
    r->state = NULL;
    if (r->store)
        dl_store_close(r->store);
    r->store = NULL;
    process_end(r->loop);
    copies_release(&r->copies);
    repair_release(&r->repair);
    r->repair = (struct repair){0};
}
