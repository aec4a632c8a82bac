/*
 * catch_up.h - a replica that lacks what the leader has forgotten fetches a snapshot from another one. Loop thread.
 *
 *   wait       the log is followed as usual; the core says when only a snapshot helps (dl_core_view.forgotten)
 *   ask        another replica, a follower if there is one, makes a snapshot and gives its manifest
 *   fetch      file by file, a piece at a time, into the directory `incoming` of the store; each file is compared with
 *              its checksum and synced
 *   ready      install_accept: the next start puts it into the place of log and state (install.h). The owner restarts
 *
 * A snapshot that does not fit on the disk is not fetched, and `damage` says why. If it would fit without this
 * replica's log, repair.h gives that log up, with the leader's permission and after its vote.
 *
 * The manifest is kept in `incoming` as well, as manifest.fetched. So whatever is lost meanwhile, a connection or this
 * process, it goes on where it was, as long as the other replica still has that snapshot.
 */
#ifndef BROKER_CATCH_UP_H
#define BROKER_CATCH_UP_H

#include "broker/pipeline/replica/damage.h"
#include "dledger/node.h"
#include "dledger/snapshot/snapshot.h"

struct catch_up;
struct catch_up_opts {
    struct loop *loop;
    const char *group, *store_dir;
    const struct dl_transport *transport;
    struct worker *worker;
    struct dl_node *node;
    const struct dl_members *members; /* the list in force */
    dl_peer_t self;
    uint64_t bytes_per_s, segment_bytes;
    uint64_t far_bytes_per_s; /* a further limit for a standby that fetches from a voter, or 0 */
    struct damage *damage;    /* Its no_room and log_is_in_the_way are written here. */
    void (*ready)(void *arg); /* called once: restart */
    void (*on_damaged)(void *arg, const char *what); /* a file is fetched again; may be NULL */
    void *arg;
};

struct catch_up *catch_up_new(const struct catch_up_opts *opts);
/* Returns true if this replica needs a snapshot, and has no room for it or keeps failing to fetch it. */
bool catch_up_is_stuck(const struct catch_up *c);
/* Before node, transport and worker go. What is under way comes to nothing. */
void catch_up_stop(struct catch_up *c);
void catch_up_free(struct catch_up *c); /* when the loop has turned after that */

#endif
