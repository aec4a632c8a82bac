/*
 * broker.c - builds the parts in this order, and takes them apart again. hooks.c passes on what they report.
 *
 *   disk -> store -> checkpoint -> state -> replicas' transport -> node -> the table of modules (modules.def) ->
 *   client listeners -> group address -> HTTP
 *
 * Threads (docs/internals/architecture.md): the loop, and workers that own one thing each: flush (records), meta (term
 * and vote), state (LMDB and index files), read (cold bytes, preparing segments), copy (snapshots, see copies.c).
 * With TLS or more than two cores, network threads (common/net/net_threads.h).
 */
#include "broker/process/broker.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/cluster/registration/founding.h"
#include "broker/cluster/registration/ready.h"
#include "broker/pipeline/config/exposed.h"
#include "broker/pipeline/config/zones.h"
#include "broker/pipeline/replica/detachment.h"
#include "broker/process/dev.h"
#include "broker/process/hooks.h"
#include "broker/process/rescue.h"
#include "broker/process/startup/acl_files.h"
#include "broker/process/startup/alone.h"
#include "broker/process/startup/recovery_notes.h"
#include "broker/process/startup/replicas.h"
#include "broker/process/startup/start_state.h"
#include "broker/process/startup/store_folder.h"
#include "broker/storage/retention/retention.h"
#include "broker/storage/snapshot/install.h"
#include "common/auth/credentials.h"
#include "common/base/clock.h"
#include "common/base/libc.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/net/listen.h"
#include "common/net/net_threads.h"
#include "common/runtime/loop_meters.h"
#include "common/systemd.h"

#define CLIENT_FRAME_MIN 8u

static const char *group_name(const struct broker *b)
{
    return b->settings->group ? b->settings->group : b->settings->broker_name;
}

/* With a new store this replica counts at once, without a leader's word. */
static bool founds_group(const struct broker *b)
{
    return b->settings->trust_empty_store || (b->id.first.count == 1 && !b->settings->join);
}

/* An operator has copied a backup into the store, and a new group is to begin with it. */
static int prepare_restore(const struct broker *b, struct err *err)
{
    /* Replicas that were added name only themselves in dLegerPeers: each would lead a group of its own. */
    if (b->settings->join && b->id.first.count == 1)
        return err_set(err, ERR_INVALID,
                       "dLegerJoin: a backup with trustEmptyStore begins a new group: name all replicas in "
                       "dLegerPeers, or take dLegerJoin away for a group of one");
    dl_pos_t end;
    int rc = install_backup_end(&b->store_opts, &end, err);
    return rc != 0 ? rc : restored_note_write(b->settings->store_dir, end, err);
}

static int open_store(struct broker *b, struct err *err)
{
    struct dl_store_opts opts = {
        .disk = &b->disk,
        .group = group_name(b),
        .self = b->id.self,
        .members = b->id.first,
        .seed = rng_entropy(), /* its own: what is drawn from the broker's seed can be seen by clients */
        .segment_bytes = (uint64_t)b->settings->segment_bytes,
        .cache_bytes = (uint64_t)b->settings->cache_bytes,
        .cache_max_bytes = (uint64_t)b->settings->cache_max_bytes,
        .flush = b->flush,
        .meta = b->meta,
        .read = b->read,
        .is_lazy = b->settings->flush_disk_type == ASYNC_FLUSH ? command_is_lazy : NULL,
        .boot_id = b->async_flush.boot_id,
        .bad_record = &b->bad_record,
    };
    hooks_for_store(b, &opts);
    b->store_opts = opts;
    int rc = disk_posix_init(&b->disk, b->settings->store_dir);
    if (rc != 0)
        return err_set(err, ERR_IO, "storePathRootDir: %s: %s", b->settings->store_dir, strerror(-rc));
    async_flush_identify_mount(&b->async_flush, b->settings->store_dir);
    if (founds_group(b) && install_source(b->settings->store_dir) == INSTALL_BACKUP)
        rc = prepare_restore(b, err);
    return rc != 0 ? rc : install_open_store(&opts, founds_group(b), &b->store, err);
}

/* A new machine whose operator forgot dLegerJoin would lead a second group under the name of the real one. A nameserver
 * that hears of it first would send producers there. */
static int refuse_unmeant_group(const struct broker *b, struct err *err)
{
    const struct settings *s = b->settings;
    struct dl_core_start log;
    dl_store_start(b->store, &log);
    bool looks_added = b->id.first.count == 1 && b->id.first.address[0].port != 0 && b->id.self > 1;
    if (!looks_added || log.hard.term > 0 || s->join || s->trust_empty_store || repair_awaits_refill(s))
        return 0;
    return err_set(err, ERR_INVALID,
                   "dLegerPeers names only n%u, whose store is empty: set dLegerJoin=true to join a group, "
                   "or trustEmptyStore=true to begin one",
                   b->id.self - 1);
}

/* Sets the options that decide whether an empty log may begin a group, and in which epoch. */
static int decide_founding(const struct broker *b, struct dl_core_opts *core, struct err *err)
{
    const struct settings *s = b->settings;
    struct dl_core_start log;
    dl_store_start(b->store, &log);
    core->newcomer = s->join || repair_awaits_refill(s);
    /* A migration continues RocketMQ's history. */
    if (log.end_index > 0 || core->newcomer || s->await_migration)
        return 0;
    int rc = founding_ask(s, &core->founded_before, err);
    core->newcomer = core->founded_before && s->found_once && !s->trust_empty_store;
    if (core->newcomer)
        LOG_WARN(
            "the store is empty, but the group has existed: waits for its leader. If all stores are lost, "
            "restore a backup, or start once with dLegerFoundOnce=false",
            "self=n%u group=%s", b->id.self - 1, s->broker_name);
    return rc;
}

static int open_state(struct broker *b, struct err *err)
{
    struct damage *damage = b->modules.damage;
    struct err cause = {0};
    struct dl_core_start log;
    dl_store_start(b->store, &log);
    struct start_state from = {.dir = b->state_dir,
                               .group = group_name(b),
                               .self = b->id.self,
                               .store = b->store,
                               .worker = b->state_worker,
                               .known_damaged = damage->plan == PLAN_NEW_STATE,
                               .set_aside_for = &cause,
                               .accept_lost_segments = b->settings->accept_lost_segments,
                               .others_rely_on_log =
                                   log.hard.joined && dl_store_members(b->store)->count > 1};
    int rc = start_state(&from, &b->checkpoint, &b->state, err);
    if (rc == 0 && cause.code != 0)
        repair_note_new_state(damage, cause.text);
    damage->plan = PLAN_NONE;
    return rc;
}

static int open_peers(struct broker *b, struct err *err)
{
    struct dl_transport_hooks hooks = hooks_for_transport(b);
    if (b->id.first.address[0].port != 0)
        return replicas_connect(b->loop, b->settings, &b->store_opts, dl_store_members(b->store), b->state,
                                &hooks, &b->peers, &b->transport, err);
    if (b->settings->join || dl_store_members(b->store)->count > 1)
        return err_set(err, ERR_INVALID, "dLegerPeers: not set, but n%u needs a port for the other replicas",
                       b->id.self - 1);
    alone_fill_transport(&b->transport);
    return 0;
}

static int make_node(struct broker *b, uint64_t seed, struct err *err)
{
    const struct settings *s = b->settings;
    struct dl_node_opts opts = {
        .core =
            {
                .self = b->id.self,
                .members = b->id.first,
                .started_wall_ms = clock_wall_ms(),
                .preferred = b->id.preferred,
                .rank = zones_rank(s),
                .seed = seed,
                .heartbeat_ms = (uint32_t)s->heartbeat_ms,
                .election_min_ms = (uint32_t)s->election_min_ms,
                .election_max_ms = (uint32_t)s->election_max_ms,
                .window_entries = 4096,
                .window_bytes = 8u << 20,
                .linger_ms = (uint32_t)s->linger_ms,
                .commit_notice_ms = DL_COMMIT_NOTICE_MS,
            },
        .group = group_name(b),
        .store = b->store,
        .transport = &b->transport,
        .applied = state_applied(b->state),
        .trust_empty = s->trust_empty_store && !repair_awaits_refill(s),
        .waiting_max_bytes = (uint64_t)s->waiting_max_bytes + PROPOSALS_RESERVE_BYTES,
        .may_delay_notice = command_has_only_messages, /* Followers must learn of other changes at once. */
        .catch_up_bytes_per_s = (uint64_t)s->snapshot_bytes_per_s,
    };
    hooks_for_node(b, &opts);
    int rc = supersession_open(&b->supersession, s->store_dir, &opts.superseded_by, err);
    rc = rc != 0 ? rc : decide_founding(b, &opts.core, err);
    return rc != 0 ? rc : dl_node_new(&opts, &b->node, err);
}

static void open_copies(struct broker *b)
{
    struct copies_parts parts = {.settings = b->settings,
                                 .conf = b->modules.conf,
                                 .group = group_name(b),
                                 .state_dir = b->state_dir,
                                 .loop = b->loop,
                                 .store = b->store,
                                 .state = b->state,
                                 .checkpoint = &b->checkpoint,
                                 .node = b->node,
                                 .transport = &b->transport,
                                 .self = b->id.self,
                                 .restart = hooks_restart,
                                 .damage = b->modules.damage,
                                 .on_damaged = hooks_on_snapshot_damaged,
                                 .arg = b};
    copies_open(&b->copies, &parts);
}

/* An external group address leads to this port. Its connections then end with a reset, like those of the other modes:
 * a Kubernetes Service passes an orderly close on, after which Java 4.9 waits for its requests to time out. */
static int open_client_port(struct broker *b, uint16_t port, const struct conn_limits *limits,
                            struct listener **out, struct err *err)
{
    bool is_balanced = b->settings->group_address_mode == GROUP_ADDRESS_EXTERNAL;
    const struct conn_ops *ops = is_balanced ? &hooks_for_balanced_clients : &hooks_for_clients;
    int fd;
    int rc = listen_bind(b->settings->listen_host, port, is_balanced ? LISTEN_RESETS : 0, &fd, err);
    if (rc != 0)
        return rc;
    rc = listener_adopt(b->loop, fd, port, ops, limits, &b->modules.f, out, err);
    if (rc != 0)
        close(fd);
    return rc;
}

static int listen_for_clients(struct broker *b, struct err *err)
{
    const struct settings *s = b->settings;
    struct conn_limits limits = {
        .frame_max_bytes = REMOTING_FRAME_MAX_BYTES,
        .frame_min_bytes = CLIENT_FRAME_MIN,
        .out_max_bytes = (uint32_t)s->conn_out_max_bytes,
        .idle_ms = (uint32_t)s->conn_idle_s * 1000,
        .conns_max = (uint32_t)s->conns_max,
        .all_max_bytes = (uint64_t)s->conns_max_bytes,
        .proxy_senders = s->proxy_senders,
        .tls = b->tls,
        .answer_plain = dispatch_answer_plain,
        .threads = net_threads_for_remoting(b->loop, (int32_t)s->net_threads),
    };
    int rc = open_client_port(b, (uint16_t)s->listen_port, &limits, &b->clients, err);
    if (rc == 0 && s->fast_port && s->listen_port > VIP_PORT_DISTANCE)
        rc = open_client_port(b, (uint16_t)(s->listen_port - VIP_PORT_DISTANCE), &limits, &b->vip, err);
    if (rc != 0)
        return err_set(err, rc, "listenHost, listenPort: %s", err->text);
    rc = group_address_open(&b->modules.f, b->modules.address_clients, b->modules.go_polls,
                            &hooks_for_clients, &limits, &b->group_address, err);
    b->modules.readiness->group_address = b->group_address;
    rc = rc != 0 ? rc
                 : messaging_open(&b->modules.f, b->modules.rng, b->modules.dispatch, b->modules.pops,
                                  b->modules.lite, b->modules.inflater, limits.threads, &b->messaging, err);
    return rc != 0 ? rc : routing_listen(b->modules.routing, &limits, err);
}

static int open_health(struct broker *b, struct err *err)
{
    struct health_ports ports = {b->peers, b->clients, b->vip, b->group_address, b->messaging, &b->stages};
    b->modules.ports = &ports;
    int rc = modules_start(&b->modules, MODULE_health, err);
    b->modules.ports = NULL;
    return rc;
}

static struct audit *open_audit(const struct broker *b)
{
    char dir[SETTINGS_DIR_MAX + sizeof "/audit"], server[256];
    snprintf(dir, sizeof dir, "%s/audit", b->settings->store_dir);
    snprintf(server, sizeof server, "%s/n%u", b->settings->broker_name, b->id.self - 1);
    return audit_new(b->loop, &b->settings->audit, dir, server);
}

static void prepare_modules(struct broker *b, uint64_t seed)
{
    struct modules *m = &b->modules;
    struct front *f = &m->f;
    f->loop = b->loop;
    f->node = b->node;
    f->members = dl_node_members(b->node);
    f->transport = &b->transport;
    f->store = b->store;
    f->state = b->state;
    f->self = b->id.self;
    f->started_ms = clock_wall_ms();
    m->more_accounts = acl_files_source(b->acl_files);
    m->own_ip = b->id.own_ip;
    m->seed = seed;
    m->group = group_name(b);
    m->checkpoint = &b->checkpoint;
    m->copies = &b->copies;
    m->restart = hooks_restart;
    m->restart_arg = b;
}

static int protect_restored(struct broker *b, struct err *err)
{
    struct restored_note note;
    int rc = restored_note_read(b->settings->store_dir, &note, err);
    if (rc == 0)
        retention_protect_restored(b->modules.retention, note.end, note.time_ms);
    else if (rc != ERR_NOT_FOUND)
        return err_set(err, rc, "%s; without this file, restored messages expire by their own age",
                       err->text);
    return 0;
}

static int detach_restored(struct broker *b, struct err *err)
{
    int rc = detached_note_read(b->settings->store_dir, &b->modules.detachment->detached_at, err);
    detachment_update(b->modules.detachment);
    return rc;
}

static int build(struct broker *b, uint64_t seed, struct err *err)
{
    int rc = identity_read(&b->modules.f, b->modules.conf, &b->id, err);
    rc = rc != 0 ? rc : rejoining_open(&b->rejoining, b->settings, err);
    rc = rc != 0 ? rc : tls_server_new(&b->settings->tls, &b->tls, err);
    rc = rc != 0 ? rc : credentials_for_daemon(&b->settings->tls, b->loop, &b->credentials, err);
    rc = rc != 0 ? rc : cluster_key_new(&b->settings->cluster_key, &b->modules.f.cluster_key, err);
    if (rc != 0)
        return rc;
    rc = open_store(b, err);
    rc = rc != 0 ? rc : repair_check_log(b->modules.damage, err);
    rc = rc != 0 ? rc : open_state(b, err);
    if (rc != 0) {
        b->rescuing =
            rescue_can_help(&b->store_opts, b->settings->join, &b->store, b->modules.damage, rc, err);
        return b->rescuing ? 0 : rc;
    }
    identity_keep_name(b->modules.conf, b->state);
    b->modules.audit = open_audit(b);
    rc = refuse_unmeant_group(b, err);
    rc = rc != 0 ? rc : acl_files_open(b->loop, b->settings, b->modules.audit, &b->acl_files, err);
    rc = rc != 0 ? rc : open_peers(b, err);
    rc = rc != 0 ? rc : make_node(b, seed, err);
    if (rc != 0)
        return rc;
    open_copies(b);
    prepare_modules(b, seed);
    rejoining_watch(&b->rejoining, b->loop, b->node, b->copies.worker);
    /* The notes of a restore must count before the archive and the nameservers hear of this broker. */
    rc = modules_start_before(&b->modules, MODULE_archive, err);
    rc = rc != 0 ? rc : protect_restored(b, err);
    rc = rc != 0 ? rc : detach_restored(b, err);
    rc = rc != 0 ? rc : modules_start_before(&b->modules, MODULE_health, err);
    return rc != 0 ? rc : listen_for_clients(b, err);
}

int broker_new(struct conf *conf, struct damage *damage, uint64_t seed, struct broker **out, struct err *err)
{
    struct settings *settings = conf->settings;
    struct broker *b = mem_new(1, sizeof *b);
    /* Threads hand memory to each other: more arenas only cost resident memory. But handshakes allocate all the time,
     * and the loop must not wait for a lock that they hold. */
    if (tls_server_mode(&settings->tls) == TLS_DISABLED)
        (void)mallopt(M_ARENA_MAX, 2);
    b->modules.damage = damage;
    b->settings = settings;
    b->modules.conf = conf;
    b->modules.f.settings = settings;
    b->loop = loop_new();
    loop_measure_threads(b->loop);
    b->flush = worker_new(b->loop, "flush", 1);
    b->meta = worker_new(b->loop, "meta", 1);
    b->state_worker = worker_new(b->loop, "state", 1);
    b->read = worker_new(b->loop, "read", 2);
    async_flush_init(&b->async_flush, b->loop);
    stop_init(&b->stop, b->loop);
    drained_stop_init(&b->drained_stop, b->loop, hooks_stop, b);
    boot_line_init(&b->boot_line, b->loop, &b->modules.f);
    hooks_init(b);
    snprintf(b->state_dir, sizeof b->state_dir, "%s/state", settings->store_dir);
    int rc = build(b, seed, err);
    if (rc) {
        broker_free(b);
        return rc;
    }
    loop_on_signal(b->loop, SIGTERM, hooks_stop, b);
    loop_on_signal(b->loop, SIGINT, hooks_stop, b);
    loop_on_signal(b->loop, SIGUSR1, hooks_drain_and_stop, b);
    *out = b;
    return 0;
}

void broker_attach_dev(struct broker *b, struct dev *dev)
{
    dev_attach(dev, &b->modules.f, b->loop, hooks_stop, b);
}

int broker_run(struct broker *b, struct err *err)
{
    if (b->rescuing) {
        b->restarts = true;
        return rescue_run(
            &(struct rescue_opts){b->loop, b->settings, b->modules.damage, &b->store_opts, b->bad_record},
            err);
    }
    int rc = open_health(b, err);
    if (rc != 0)
        return rc;
    timer_start(&b->checkpoint_timer, (uint32_t)b->settings->checkpoint_ms);
    async_flush_start(&b->async_flush, b->settings, b->store);
    dl_node_tick(b->node);
    LOG_INFO("broker started", "name=%s self=n%u address=%s store=%s applied=%llu", b->settings->broker_name,
             b->id.self - 1, b->modules.f.address, b->settings->store_dir,
             (unsigned long long)state_applied(b->state));
    exposed_warn(b->settings, exposed_facts(&b->modules.f));
    store_folder_remember(b->settings);
    if (!b->settings->dev)
        store_folder_warn_if_relative(b->settings->store_dir);
    boot_line_start(&b->boot_line);
    systemd_ready("running"); /* It does not wait for a leader: the other replicas may start later. */
    loop_run(b->loop);
    LOG_INFO("broker stopped", "name=%s self=n%u", b->settings->broker_name, b->id.self - 1);
    return 0;
}

enum broker_next broker_next(const struct broker *b)
{
    return b->restarts ? BROKER_RESTART : b->idles ? BROKER_IDLE : BROKER_EXIT;
}

bool broker_free(struct broker *b)
{
    modules_detach(&b->modules);
    rejoining_close(&b->rejoining);
    acl_files_stop(b->acl_files);
    copies_stop(&b->copies);
    boot_line_release(&b->boot_line);
    if (b->clients)
        listener_pause(b->clients);
    if (b->vip)
        listener_pause(b->vip);
    group_address_close(b->group_address);
    timer_release(&b->wake);
    timer_release(&b->checkpoint_timer);
    async_flush_release(&b->async_flush);
    stop_release(&b->stop);
    drained_stop_release(&b->drained_stop);
    modules_stop(&b->modules);
    if (b->node)
        dl_node_free(b->node); /* relayed requests that waited for it go back where they came from */
    b->node = NULL;
    dl_peers_close(b->peers);
    alone_fill_transport(&b->transport);
    loop_turn(b->loop, 0); /* those who still waited have been told what is known: write it */
    if (b->clients)
        listener_close(b->clients);
    if (b->vip)
        listener_close(b->vip);
    messaging_close(b->messaging);
    loop_turn(b->loop, 0); /* let go of the connections */
    if (b->state)
        state_stop(b->state);
    worker_free(b->state_worker);
    loop_turn(b->loop, 0); /* what was loaded for the front, which may read the log for it */
    if (b->store)
        dl_store_close(b->store);
    worker_free(b->read);
    worker_free(b->flush);
    worker_free(b->meta);
    loop_turn(b->loop, 0); /* their last reports */
    group_address_free(b->group_address);
    modules_free(&b->modules);
    messaging_free(b->messaging);
    copies_release(&b->copies);
    if (b->state) {
        state_close(b->state);
        b->checkpoint.close(b->checkpoint.impl);
    }
    cluster_key_free(b->modules.f.cluster_key);
    acl_files_free(b->acl_files);
    audit_free(b->modules.audit);
    loop_free(b->loop);
    credentials_free(b->credentials);
    tls_unref(b->tls);
    bool goes_on = broker_next(b) != BROKER_EXIT;
    free(b);
    return goes_on;
}
