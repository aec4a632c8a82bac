/* parts.c - see parts.h. */
#include "tests/sim/replica/parts.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "broker/cluster/sites/sites.h"
#include "broker/pipeline/replica/nameservers.h"
#include "broker/pipeline/request/gate.h"
#include "broker/process/peer_requests.h"
#include "broker/process/startup/start_state.h"
#include "broker/protocols/grpc/messaging.h"
#include "broker/storage/archive/archive.h"
#include "broker/storage/snapshot/install.h"
#include "common/base/clock.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/checks.h"
#include "tests/sim/checks/expiry.h"
#include "tests/sim/checks/forgetting.h"
#include "tests/sim/checks/later_history.h"
#include "tests/sim/clients/consumers.h"
#include "tests/sim/faults/operator.h"
#include "tests/sim/faults/rot.h"
#include "tests/sim/world/bucket.h"
#include "tests/sim/world/forwarding.h"
#include "tests/sim/world/nameserver.h"
#include "tests/sim/world/process.h"
#include "tests/sim/world/sockets.h"
#include "tests/sim/world/stand_in.h"
#include "tests/sim/world/state_file.h"

#define STORE_IP          0x0A000000u
#define STORE_PORT        10911
#define GRPC_PORT         8081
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

/* Checkpoints keep to their period, whenever the entries come. */
static void plan_checkpoint(struct replica *r)
{
    uint64_t period_ms = r->w->tune.checkpoint_us / MS;
    if (!r->awaits_checkpoint)
        timer_start(&r->checkpoint_timer, (uint32_t)(period_ms - replica_now_ms(r) % period_ms));
    r->awaits_checkpoint = true;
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
    if (r->modules.archive)
        archive_on_apply(r->modules.archive, e);
    const struct state_result *result =
        state_apply(r->state, dl_entry_place(e), e->kind, dl_entry_body(e), dl_entry_body_len(e));
    r->w->count.applied++;
    checks_on_apply(r->w->checks, r, e, result);
    if (e->kind == CMD_LOG_FORGET || e->kind == CMD_LOG_CARRY || e->kind == CMD_TOPICS_TRIM)
        note_forgotten(r, forgetting_on_apply(r->w->forgetting, r, e, result));
    return result;
}

static void on_applied(void *arg, dl_index_t index)
{
    struct replica *r = arg;
    (void)index;
    modules_on_applied(&r->modules);
    plan_checkpoint(r);
}

static void on_changed(void *arg, const struct dl_node_status *status)
{
    struct replica *r = arg;
    checks_on_changed(r->w->checks, r, status);
    if (status->core.leader == DL_NOBODY)
        r->w->leaderless_us[r->id - 1] = r->w->now_us;
    if (status->core.role == DL_LEADER && !status->serving) {
        operator_on_elected(r->w, r);
        if (r->w->consumers)
            consumers_on_elected(r->w->consumers, r->id);
    }
    world_note(r->w, "n%u role=%d term=%llu leader=%d serving=%d last=%llu commit=%llu", r->id - 1,
               status->core.role, (unsigned long long)status->core.term, (int)status->core.leader - 1,
               status->serving, (unsigned long long)status->core.last,
               (unsigned long long)status->core.commit);
    modules_on_changed(&r->modules, status);
}

static void on_suspect(void *arg, dl_pos_t pos)
{
    struct replica *r = arg;
    if (r->modules.repair)
        mender_suspect_log(r->modules.repair->mender, pos);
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
    if (dl_fetch_is_snapshot(fetch))
        sender_on_fetch(r->copies.sender, ticket, fetch);
    else if (dl_fetch_is_log(fetch))
        sites_on_fetch(r->modules.sites, ticket, fetch);
    else
        aid_on_fetch(&r->modules.repair->aid, ticket, fetch);
}

static void on_relay(void *arg, dl_peer_t from, uint64_t ticket, const struct dl_relay *relay)
{
    struct replica *r = arg;
    if (relay->term != 0)
        gate_on_relay(r->modules.f.gate, from, ticket, relay);
    else if (!messaging_on_relay(r->messaging, ticket, relay))
        peer_request_serve(&r->modules, from, ticket, relay);
}

void parts_turn_end(struct replica *r)
{
    dl_node_turn_end(r->node);
    gate_on_turn_end(r->modules.f.gate);
}

/* ---- timers -------------------------------------------------------------------------------------------- */

/* The timer rests while there is nothing to write. Its idle turns would be a quarter of all events. */
static void on_checkpoint_time(void *arg)
{
    struct replica *r = arg;
    r->awaits_checkpoint = false;
    if (state_applied(r->state) <= state_checkpointed(r->state))
        return;
    if (!state_flushing(r->state))
        state_flush(r->state, NULL, NULL);
    plan_checkpoint(r);
}

/* ---- starting ----------------------------------------------------------------------------------------- */

static int open_store(struct replica *r, struct err *err)
{
    struct dl_store_opts opts = {
        .disk = fakedisk_disk(r->disk),
        .group = r->w->broker,
        .self = r->id,
        .members = r->first,
        .seed = rng_next(&r->w->rng),
        .segment_bytes = r->w->tune.segment_bytes,
        .cache_bytes = r->w->tune.cache_bytes,
        .cache_max_bytes = 2 * r->w->tune.cache_bytes,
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
    return install_open_store(&opts, r->settings.trust_empty_store || (r->first.count == 1 && !r->newcomer),
                              &r->store, err);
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
    r->w->starts_in_doubt[r->id - 1] = log.hard.doubt.term != 0;
    r->w->has_unprovable_tail |= r->w->tune.replicas == 1 && log.hard.doubt.term != 0;
    struct start_state from = {.dir = r->state_dir,
                               .group = r->w->broker,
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
                .rank = r->rank,
                .started_wall_ms = clock_wall_ms(),
                .seed = rng_next(&r->w->rng),
                .heartbeat_ms = t->heartbeat_ms,
                .election_min_ms = t->election_min_ms,
                .election_max_ms = t->election_max_ms,
                .window_entries = t->window_entries,
                .window_bytes = t->window_bytes,
                .linger_ms = t->election_max_ms,
                .commit_notice_ms = DL_COMMIT_NOTICE_MS,
            },
        .group = r->w->broker,
        .store = r->store,
        .transport = &r->transport,
        .hooks = {.apply = on_apply, .applied = on_applied, .changed = on_changed, .arg = r},
        .applied = state_applied(r->state),
        .trust_empty = r->settings.trust_empty_store,
        .may_delay_notice = command_has_only_messages,
        .waiting_max_bytes = (4u << 20) + PROPOSALS_RESERVE_BYTES,
        .now_ms = now_ms,
        .wake_at = wake_at,
        .clock_arg = r,
    };
    return dl_node_new(&opts, &r->node, err);
}

static void open_copies(struct replica *r)
{
    struct copies_parts parts = {.settings = &r->settings,
                                 .conf = &r->conf,
                                 .group = r->w->broker,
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

/* In place of the registrar, it names the nameserver. That finds the replicas by itself. */
static void name_nameserver(struct nameservers *n)
{
    static const struct nameserver_status status = {.address = SIM_NAMESERVER,
                                                    .registered = true,
                                                    .heard = true,
                                                    .topics = UINT64_MAX,
                                                    .has_templates = true};
    n->own[0] = n->master[0] = &status;
    n->count = 1;
}

/* There is no registration, no HTTP port and no backup by request. */
static void start_modules(struct replica *r)
{
    struct modules *m = &r->modules;
    struct in_addr ip = {htonl(STORE_IP + replica_machine(r))};
    *m = (struct modules){
        .f = {.settings = &r->settings,
              .loop = r->loop,
              .node = r->node,
              .members = dl_node_members(r->node),
              .transport = &r->transport,
              .store = r->store,
              .state = r->state,
              .cluster_key = r->cluster_key,
              .self = r->id,
              .store_host = {.sin_family = AF_INET, .sin_port = htons(STORE_PORT), .sin_addr = ip},
              .started_ms = clock_wall_ms()},
        .conf = &r->conf,
        .damage = &r->damage,
        .own_ip = ip,
        .seed = rng_next(&r->w->rng),
        .group = r->w->broker,
        .checkpoint = &r->checkpoint,
        .copies = &r->copies,
        .restart = replica_rebuild,
        .restart_arg = r};
    struct err err;
    int rc = modules_start_before(m, MODULE_backup, &err);
    rc = rc != 0 ? rc
                 : messaging_open(&m->f, m->rng, m->dispatch, m->pops, m->lite, m->inflater, NULL,
                                  &r->messaging, &err);
    rc = rc != 0 ? rc : modules_start(m, MODULE_sites, &err);
    rc = rc != 0 ? rc : modules_start(m, MODULE_repair, &err);
    ENSURE(rc == 0);
    if (r->w->cluster)
        name_nameserver(m->f.nameservers);
    if (modules_start(m, MODULE_archive, &err) != 0)
        world_fail(r->w, "R8: n%u does not start because of its archive: %s", r->id - 1, err.text);
}

/* Numbers are not given to conf_set, whose bounds are meant for real machines. */
void parts_configure(struct replica *r)
{
    const struct tunables *t = &r->w->tune;
    struct settings *s = &r->settings;
    char root[16];
    snprintf(root, sizeof root, "/n%u", replica_machine(r) - 1);
    conf_init(&r->conf, settings_rows, settings_row_count, s);
    int rc = conf_set(&r->conf, SIM_BROKER, STR("brokerName"), str_of(r->w->broker), NULL);
    rc = rc != 0 ? rc : conf_set(&r->conf, SIM_BROKER, STR("storePathRootDir"), str_of(root), NULL);
    rc = rc != 0 ? rc : conf_set(&r->conf, SIM_BROKER, STR("messageDelayLevel"), STR(SIM_DELAY_LEVELS), NULL);
    if (t->expires) {
        rc = rc != 0 ? rc : conf_set(&r->conf, SIM_BROKER, STR("deleteWhen"), STR(EXPIRY_WHEN), NULL);
        s->reserved_hours = s->archive.reserved_hours = expiry_hours_of(r->w, r->id);
        s->clean_interval_ms = 1000;
    }
    if (t->archives) {
        rc = rc != 0 ? rc : conf_set(&r->conf, SIM_BROKER, STR("archiveUrl"), STR(SIM_ARCHIVE_URL), NULL);
        s->archive.object_bytes = (int64_t)t->segment_bytes / 2;
        /* The smallest real cache holds 8 blocks too. */
        s->archive.cache_bytes = s->archive.object_bytes * 8;
        s->archive.interval_ms = s->archive.backup_interval_ms = 1000;
        s->archive.scrub_requests = 200000;
        s->archive.scrub_interval_ms = 1500;
        s->archive.restore_window_ms = INT64_C(12000) * t->wall_speed;
        s->clean_interval_ms = 2000;
    }
    if (r->w->cluster)
        rc = rc != 0 ? rc : conf_set(&r->conf, SIM_BROKER, STR("namesrvAddr"), STR(SIM_NAMESERVER), NULL);
    if (t->has_access_control) {
        char key[] = "{\"accessKey\":\"cluster\",\"secretKey\":\"the secret of the cluster\"}";
        rc = rc != 0 ? rc
                     : cluster_key_new(&(struct cluster_key_settings){.text = key}, &r->cluster_key, NULL);
        s->authentication = s->authorization = true;
    }
    ENSURE(rc == 0);
    s->isolated = !r->w->cluster;
    s->http_port = 0; /* A replica that waits for help would open it. */
    s->grpc_port = t->renew_max_ms > 0 ? GRPC_PORT : 0;
    s->renew_max_ms = t->renew_max_ms;
    s->heartbeat_ms = t->heartbeat_ms;
    s->election_min_ms = t->election_min_ms;
    s->election_max_ms = t->election_max_ms;
    s->segment_bytes = (int64_t)t->segment_bytes;
    s->snapshot_bytes_per_s = INT64_MAX; /* whoever keeps to a limit sleeps by the real clock */
    s->scrub_bytes_per_s = t->rot ? SCRUB_BYTES_PER_S : 0;
    s->scrub_pause_ms = t->scrub_pause_ms;
    s->flush_disk_type = t->async_flush ? ASYNC_FLUSH : SYNC_FLUSH;
    s->flush_interval_ms = t->sync_ms;
    s->lock_expire_ms = SIM_LOCK_MS;
    s->repeats_window = t->repeats_window;
    s->follower_reads = t->follower_reads;
    s->clean_forcibly = t->trim;
    s->check_first_ms = t->check_first_ms;
    s->check_interval_ms = t->check_interval_ms;
    s->check_max = SIM_CHECKS_MAX;
}

static int64_t draw_log_max_bytes(struct world *w)
{
    if (!w->tune.trim)
        return 0;
    return rng_chance(&w->rng, w->tune.forget_all)
               ? 1
               : (int64_t)rng_between(&w->rng, 1, 2 * w->tune.segment_bytes);
}

int parts_open(struct replica *r, struct err *err)
{
    r->settings.log_max_bytes = draw_log_max_bytes(r->w);
    async_flush_init(&r->async_flush, r->loop);
    snprintf(r->async_flush.boot_id, sizeof r->async_flush.boot_id, "boot %u", r->boots);
    timer_init(&r->wake, r->loop, on_wake, r);
    int rc = open_store(r, err);
    rc = rc != 0 ? rc : repair_check_log(&r->damage, err);
    rc = rc != 0 ? rc : open_state(r, err);
    return rc != 0 ? rc : make_node(r, err);
}

void parts_run(struct replica *r)
{
    r->hooks = (struct dl_transport_hooks){.on_message = on_message,
                                           .on_up = on_up,
                                           .on_down = on_down,
                                           .on_relay = on_relay,
                                           .on_fetch = on_fetch,
                                           .arg = r};
    open_copies(r);
    start_modules(r);
    async_flush_start(&r->async_flush, &r->settings, r->store);
    timer_init(&r->checkpoint_timer, r->loop, on_checkpoint_time, r);
    r->awaits_checkpoint = false;
    plan_checkpoint(r);
    dl_node_tick(r->node);
}

/* In the order of broker_free, so that all memory comes back. But the disk is off, and nobody hears the process. */
void parts_close(struct replica *r)
{
    if (r->state)
        state_file_close(replica_machine(r));
    modules_detach(&r->modules);
    copies_stop(&r->copies);
    process_drain(r->loop, "copy");
    modules_stop(&r->modules);
    dl_node_free(r->node);
    r->node = NULL;
    forwarding_on_end(r->w->forwarding, r->id);
    messaging_close(r->messaging);
    sockets_on_end(r->w->sockets, r);
    if (r->state)
        state_stop(r->state);
    process_drain(r->loop, "state");
    if (r->store)
        dl_store_close(r->store);
    r->store = NULL;
    process_drain(r->loop, NULL);
    modules_free(&r->modules);
    messaging_free(r->messaging);
    r->messaging = NULL;
    r->modules = (struct modules){0};
    state_close(r->state);
    r->state = NULL;
    process_end(r->loop);
    copies_release(&r->copies);
}
