/*
 * modules.h - starts and ends the modules of modules.def, and passes the news from below on to them. Only this folder,
 * the simulator and tests include it. Loop thread.
 */
#ifndef BROKER_PROCESS_MODULES_H
#define BROKER_PROCESS_MODULES_H

#include "broker/pipeline/context/context.h"
#include "dledger/node.h"

enum module_id {
#define MODULE_OF(tag, name, ...) MODULE_##name,
#include "broker/process/modules.def"
    MODULE_COUNT
};

/* The owner zeroes it, and fills in the first part of `f` and what the rows that it starts take from `m`. */
struct modules {
    struct front f; /* It must be the first member. */
    struct conf *conf;
    struct damage *damage;
    struct audit *audit;                        /* It may be NULL. */
    const struct account_source *more_accounts; /* the files of ACL 1.0; may be NULL */
    struct in_addr own_ip;
    uint64_t seed;
    const char *group; /* the name of the Raft group */
    struct checkpoint *checkpoint;
    struct copies *copies;
    void (*restart)(void *arg); /* builds the broker anew */
    void *restart_arg;
    const struct health_ports *ports;
    bool is_stopping; /* The graceful shutdown has begun. */

    /* The instances. Each is NULL before its start, and if it has nothing to do here. */
#define MODULE_OF(tag, name, ...) struct tag *name;
#include "broker/process/modules.def"

    bool has_started[MODULE_COUNT];
    int rc; /* of the first start that has failed */
    struct err *err;
};

/* Starts one module, after those that it needs. After an error, end the modules as usual. */
int modules_start(struct modules *m, enum module_id id, struct err *err) MUSTCHECK;
/* Starts all modules above this row that have not started yet. */
int modules_start_before(struct modules *m, enum module_id end, struct err *err) MUSTCHECK;

/* The end has three steps. They accept a table of which little or nothing has started. */
/* Call it before the worker of `copies` goes. */
void modules_detach(struct modules *m);
/* From here on nothing is served. Call it before node and transport go; their last news may still come. */
void modules_stop(struct modules *m);
/* Call it when node, store and workers have called back for the last time. */
void modules_free(struct modules *m);

void modules_on_changed(struct modules *m, const struct dl_node_status *status); /* role, leader, serving */
void modules_on_applied(struct modules *m); /* once per turn in which entries were applied */
/* The connection to another replica is up, or lost. */
void modules_on_peer(struct modules *m, dl_peer_t peer, bool is_up);
/* Raises EVENT_REFUSES_PULL. It is front_ask without the search for subscribers. */
bool modules_refuse_pull(struct modules *m, const struct request *req);

/* Returns the instance at this offset of the struct. */
static inline void *modules_at(const struct modules *m, size_t offset)
{
    void *instance;
    memcpy(&instance, (const char *)m + offset, sizeof instance);
    return instance;
}

/* Returns the table of a context that one has started. */
static inline struct modules *modules_of(const struct front *f)
{
    return (struct modules *)(uintptr_t)f;
}

#endif
