/* replay.h - applies the archived log to a downloaded state, or a store's own log to its state. It blocks. */
#ifndef BROKER_RECOVERY_REPLAY_H
#define BROKER_RECOVERY_REPLAY_H

#include "broker/state/checkpoint/checkpoint.h"
#include "dledger/archive/chunks.h"
#include "dledger/snapshot/reader.h"

struct dl_store;

/* It must not be moved while it is open. */
struct replay {
    struct state *state;
    struct worker *worker; /* It has no thread. */
    struct checkpoint checkpoint;
};

/* Opens the state of the snapshot in `dir`. Close it in any case. */
int replay_open(struct replay *r, const char *dir, const char *group, dl_peer_t self,
                struct err *err) MUSTCHECK;
void replay_close(struct replay *r); /* A zeroed one is allowed. */
/* These three are for files that cannot include state.h, whose `struct progress` is another than common/runtime's. */
dl_index_t replay_applied(const struct replay *r);
bool replay_has_topic(const struct replay *r, const char *topic);
/* Returns UINT32_MAX if there is no such topic. A later one of the same name has another uid. */
uint32_t replay_topic_uid(const struct replay *r, const char *topic);
/* Returns true if any queue of the topic no longer has its first message. */
bool replay_has_expired(const struct replay *r, const char *topic);
/* Applies the next entry. */
int replay_entry(struct replay *r, const struct chunk_entry *entry, struct err *err) MUSTCHECK;
/* Applies a later entry as if it were the next. No entry continues the state after that. */
void replay_out_of_turn(struct replay *r, const struct chunk_entry *entry);
/* Applies the rest of a store's log, only in memory: its last entries may never have been committed. */
int replay_local_log(struct replay *r, struct dl_store *store, struct err *err) MUSTCHECK;
/* Brings the state to backup->place, durably, and backup->members with it. */
int replay_to(struct replay *r, const struct shipped_log *log, struct snapshot *backup,
              snapshot_progress_fn show, void *arg, struct err *err) MUSTCHECK;

#endif
