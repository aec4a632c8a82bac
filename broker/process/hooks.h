/*
 * hooks.h - the parts of a running broker, and which of them is told when another one has news. No decision about
 * messages is made here. Only broker.c includes this. Loop thread.
 */
#ifndef BROKER_HOOKS_H
#define BROKER_HOOKS_H

#include "broker/cluster/registration/register.h"
#include "broker/cluster/routing/routing.h"
#include "broker/cluster/sites/sites.h"
#include "broker/messaging/stats/send_stages.h"
#include "broker/process/boot_line.h"
#include "broker/process/drained_stop.h"
#include "broker/process/modules.h"
#include "broker/process/startup/async_flush.h"
#include "broker/process/startup/identity.h"
#include "broker/process/startup/rejoining.h"
#include "broker/process/startup/supersession.h"
#include "broker/process/stop.h"
#include "broker/protocols/monitor/health.h"
#include "broker/storage/repair/repair.h"
#include "broker/storage/snapshot/copies.h"
#include "dledger/net/peers.h"
#include "dledger/store/scrub.h"

struct broker {
    struct settings *settings;
    struct loop *loop;
    struct worker *flush, *meta, *state_worker, *read;
    struct disk disk;
    struct dl_store_opts store_opts;
    struct dl_scrub bad_record;
    struct dl_store *store;
    struct async_flush async_flush;
    struct checkpoint checkpoint;
    struct state *state;
    dl_index_t prefetched_end; /* state_prefetch has seen the entries before this one */
    struct send_stages stages;
    struct dl_peers *peers;
    struct dl_transport transport;
    struct dl_node *node;
    struct modules modules;
    struct listener *clients, *vip;
    struct messaging *messaging;         /* NULL: grpcServerPort is not set */
    struct group_address *group_address; /* NULL: the group has none */
    struct tls *tls;                     /* of all ports for clients; NULL: disabled */
    struct credentials *credentials;     /* of our calls to nameservers and other groups; NULL: plain */
    struct timer wake, checkpoint_timer;
    struct rejoining rejoining;
    struct supersession supersession;
    bool rescuing; /* store or state cannot be opened: nothing above them is built */
    bool removed;  /* from its group */
    struct stop stop;
    struct drained_stop drained_stop;
    struct boot_line boot_line;
    struct copies copies;
    struct acl_files *acl_files; /* NULL: none are read */
    bool restarts, idles;        /* when the loop has stopped; neither: the process ends */
    struct identity id;
    char state_dir[SETTINGS_DIR_MAX + 8];
};

/* The timers and the end of a turn. Call it before any connection is made. */
void hooks_init(struct broker *b);

/* The callbacks of a part that is about to be built. */
void hooks_for_store(struct broker *b, struct dl_store_opts *opts);
void hooks_for_node(struct broker *b, struct dl_node_opts *opts);
struct dl_transport_hooks hooks_for_transport(struct broker *b);
extern const struct conn_ops hooks_for_clients; /* the user of such a connection is modules.f */
/* The same for ports behind a load balancer, whose connections a stop ends with disconnect_all. */
extern const struct conn_ops hooks_for_balanced_clients;

/* `arg` is the broker. After hooks_stop the process ends; after hooks_restart it builds a new broker. */
void hooks_stop(void *arg);
void hooks_drain_and_stop(void *arg);
void hooks_restart(void *arg);
void hooks_on_snapshot_damaged(void *arg, const char *what);

#endif
