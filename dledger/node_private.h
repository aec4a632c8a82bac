/*
 * node_private.h - the node's parts and which file does what. Private to dledger/.
 *
 *   node.c          start, inputs, carrying out in the fixed order, the hard-state gate
 *   node_status.c   facts for the owner
 *   node_propose.c  gathering proposals, waiters
 *   node_members.c  who is told when the list of members changes
 *   node_sites.c    switches, promotions, and the records that standbys fetch
 *   node_samples.c  when entries were applied, for the lag of standbys
 *   node_apply.c    committed entries in order to the owner
 *   node_lag.c      whether this replica, or a follower of it, has caught up
 *   node_push.c     the push loop, and cold loads for it and for apply
 *
 * Invariants:
 *   - core steps never nest: while `busy`, inputs are queued and taken when the current one is carried out
 *   - messages and pushes leave only while `hard_durable` equals `hard_wanted`: the gate, see node.c
 *   - applied <= core's commit <= core's last; entries are applied once, ascending
 *   - a waiter is either in `gathering` (index 0), or in the list, which ascends by (term, index), or nobody's
 */
#ifndef DLEDGER_NODE_PRIVATE_H
#define DLEDGER_NODE_PRIVATE_H

#include "dledger/node.h"

#define NODE_HELD_MAX          256u  /* messages that wait at the gate; then the oldest is dropped */
#define NODE_APPLY_ENTRIES_MAX 4096u /* per turn; then the loop gets its turn */
#define NODE_APPLY_BYTES_MAX   (4u * 1024 * 1024) /* per turn */
#define NODE_APPLY_MAX_MS      10u /* A run of entries that has taken so long is the last of its turn. */
#define NODE_LOAD_BYTES        (1u * 1024 * 1024) /* one cold load: as much as one push carries */
#define NODE_LOAD_AGAIN_MS     1000u              /* from one that failed to the next try */
#define NODE_STORE_IDLE_MS     5u   /* The store is idle after this long without a finished write. */
#define NODE_TELL_SLEPT_MS     200u /* when the process was not run for so long, a warning says so */

/* A proposal of this turn. */
struct gathered {
    uint32_t kind;
    struct buf *buf;
    struct dl_waiter *waiter; /* NULL: none or forgotten; waiter->prevp points here */
};

struct gathering {
    struct gathered *items;
    uint32_t count, cap;
};

/* Records read from disk: whole, verified, of ascending indexes; at `at` the record of index `first`. */
struct cold {
    struct buf *buf; /* NULL: nothing */
    uint32_t at;
    dl_index_t first, last;
};

/* What may be read from the disk for a peer that is far behind: a token bucket, see node_push.c. */
struct allowance {
    int64_t bytes;        /* below 0: the next load waits */
    uint64_t filled_ms;   /* when it was filled last, */
    dl_pos_t applied_pos; /* and how far the group was then */
    uint64_t moved_ms;    /* when the group was last seen to get further */
};

struct node_load;
struct node_peer {
    dl_peer_t id;
    struct cold cold;
    struct allowance allowance;
    struct node_load *load; /* under way; NULL: none */
    uint64_t load_from_ms;  /* the last one failed: no other before this moment */
    bool told_too_far;      /* an error in the log has said that the entries which it needs are gone */
};

/* An input while another one is being carried out. */
struct queued {
    struct queued *next;
    struct dl_event event;
    struct dl_msg msg; /* event.msg points here for MESSAGE */
    struct buf *records;
    uint32_t offset, len;
};

/* Record bytes of the message that is being stepped. */
struct incoming {
    struct buf *buf;
    uint32_t offset, len;
};

/* A leader's commit index, and when we heard of it. */
struct commit_mark {
    dl_index_t index;
    uint64_t ms;
    bool is_set;
};

struct node_lag {
    struct commit_mark told, round; /* the newest; the one that ends the present round */
    uint64_t current_ms;            /* all that was committed by then is stored and applied here */
    uint64_t updated_ms;
    bool caught_up;
    dl_index_t older_commit, newer_commit; /* two samples of our own commit index */
    uint64_t sampled_ms;
};

#define NODE_SAMPLES 96u

/* Samples of the applied log, oldest first; the older they are, the further apart. */
struct lag_samples {
    struct lag_sample {
        uint64_t ms;
        dl_index_t index;
        dl_pos_t end;
    } at[NODE_SAMPLES];
    uint32_t count;
};

struct dl_node {
    struct dl_core *core;
    struct dl_store *store;
    struct dl_transport *transport;
    struct dl_node_hooks hooks;
    char *group;
    dl_peer_t self;
    struct dl_members members;
    uint64_t (*now_ms)(void *arg);
    void (*wake_at)(void *arg, uint64_t ms);
    void *clock_arg;
    bool (*may_delay_notice)(uint32_t kind);
    uint64_t waiting_max_bytes, catch_up_bytes_per_s;

    void (*resume)(struct dl_node *n); /* steps the node when a cold load, which a step began, has ended */
    bool busy;
    struct queued *queue, **queue_end;

    struct dl_hard hard_wanted, hard_durable;
    struct dl_msg take_over;           /* a TIMEOUT_NOW that waits for the disk, see node.c ... */
    bool take_over_waits;              /* ... if this is set */
    struct dl_msg held[NODE_HELD_MAX]; /* ring */
    uint32_t held_first, held_count;

    bool serving;
    bool disk_full;       /* as the owner said last */
    uint64_t wake_ms;     /* when the core wants the next tick */
    uint64_t idle_due_ms; /* When dl_store_on_idle is due, or UINT64_MAX. */
    uint64_t asked_ms;    /* for when the owner was asked for one; UINT64_MAX: for none */

    /* node_propose.c */
    struct gathering gathering;  /* of this turn */
    struct gathering submitting; /* being offered to the core */
    uint64_t gathered_bytes;     /* of gathering */
    struct dl_batch appended;    /* in this turn */
    dl_pos_t end_pos;            /* behind our newest entry as leader */
    dl_pos_t applied_pos;        /* behind the newest applied entry */
    dl_pos_t persisted_pos;      /* behind the newest entry on our own disk */
    struct dl_waiter *waiters;
    struct dl_waiter **waiters_end; /* where the list ends: &waiters or &last->next */
    uint64_t waiter_count;

    /* node_members.c */
    bool trust_empty;
    bool began_empty;          /* the log had no entry at our start */
    dl_term_t first_term;      /* the first that we had since our start; 0: none yet */
    bool transport_told;       /* of `members`, and of the committed list ... */
    dl_index_t told_committed; /* ... with this index */
    enum dl_verdict verdict;   /* on the last change that was asked for */

    /* node_apply.c */
    dl_index_t applied;
    dl_index_t first_told_commit; /* by a leader, since our start; 0: none yet */
    dl_index_t commit;
    uint32_t apply_entries_left, apply_bytes_left; /* of this turn */
    struct cold apply_cold;
    struct node_load *apply_load;
    uint64_t apply_load_from_ms; /* the last one failed: no other before this moment */
    bool apply_more;

    struct node_lag lag;
    struct lag_samples samples;

    /* node_push.c */
    uint32_t push_wanted;                 /* peers to look at when the gate opens or a load ends */
    struct node_peer peers[DL_PEERS_MAX]; /* as members.id */
    struct dl_slice slices[DL_PUSH_ENTRIES_MAX];

    dl_term_t terms[DL_PUSH_ENTRIES_MAX];
    struct dl_update update;
    struct dl_node_counters counters;
};

static inline bool node_gate_open(const struct dl_node *n)
{
    return dl_hard_equal(n->hard_wanted, n->hard_durable);
}

/* node.c */
struct dl_event node_event(struct dl_node *n, enum dl_event_type type);
/* Hands the event to the core, and carries out what it says. From inside a hook, the event is queued. */
void node_step(struct dl_node *n, const struct dl_event *event, const struct incoming *in);
/* Steps an event that has a verdict, and turns a refusal into an error. */
int node_decide(struct dl_node *n, const struct dl_event *event, bool *done, struct err *err) MUSTCHECK;

/* node_samples.c */
void node_sample(struct dl_node *n, uint64_t now_ms);

/* node_status.c */
/* Note a change of `serving`; calls hooks.changed when it or the role changed. */
void node_look_serving(struct dl_node *n, bool role_changed);

/* node_propose.c */
/* The leader appends what it is submitting as first..first+count-1. */
void node_propose_append(struct dl_node *n, dl_index_t first, dl_index_t last, dl_term_t term);
/* The core did not take what is being submitted. */
void node_propose_refused(struct dl_node *n);
/* Entry e was applied with this result: settle its waiters. */
void node_propose_settle(struct dl_node *n, const struct dl_entry *e, const void *result);
uint64_t node_propose_waiting_bytes(const struct dl_node *n);
void node_propose_release(struct dl_node *n);

/* node_members.c */
/* The log has grown or was cut: go by its newest list. */
void node_members_follow(struct dl_node *n, bool cut);
/* Keep the transport up to date; costs nothing when it is. */
void node_members_tell(struct dl_node *n);

/* node_apply.c */
void node_apply_run(struct dl_node *n);
void node_apply_release(struct dl_node *n);

/* node_lag.c */
void node_lag_on_push(struct dl_node *n, const struct dl_msg *push, uint64_t now_ms);
void node_lag_update(struct dl_node *n, uint64_t now_ms); /* at the end of each step */
bool node_lag_is_caught_up(const struct dl_node *n, const struct dl_core_view *core);
bool node_lag_peer_is_caught_up(const struct dl_node *n, const struct dl_peer_view *peer);

/* node_push.c */
void node_push_run(struct dl_node *n, uint32_t mask);
void node_push_release(struct dl_node *n);
/* Cold loads for both: `done` gets the records, or an error and none; it is not called when the load was
 * dropped meanwhile. NULL: too many are under way, try again with the next input. */
typedef void (*node_loaded_fn)(struct dl_node *n, uint32_t peer, int err, struct cold cold);
struct node_load *node_load_start(struct dl_node *n, dl_index_t first, node_loaded_fn done, uint32_t peer);
/* When to try again after a load that ended with `err`. */
uint64_t node_load_again_ms(const struct dl_node *n, int err);
void node_load_drop(struct node_load *load);
/* Head fields of the record at c->at, which must be there; e->buf is lent. */
void node_cold_entry(const struct cold *c, struct dl_entry *e);
/* Step over it; the buffer is let go behind the last one. */
void node_cold_advance(struct cold *c, uint32_t len);
void node_cold_drop(struct cold *c);

#endif
