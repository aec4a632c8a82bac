/*
 * core.h - the consensus core: a pure function of its inputs.
 *
 * No I/O, no clock, no randomness (a seed is given once), no threads; no allocation after dl_core_new, except
 * that the table of terms may grow at the very start of a step. The host (dledger/node.c, or a test) hands in
 * events and carries out the returned update in this order:
 *
 *   1. hard state, if `hard_changed`   - start making it durable; report with DL_EV_HARD_PERSISTED
 *   2. truncate, then append           - start making entries durable; report with DL_EV_LOG_PERSISTED
 *   3. messages                        - may leave only when the newest hard state of the replica is durable:
 *                                        the host's gate, nothing is said in a term that could be forgotten
 *   4. pushes                          - for each peer in `push_mask` run the push loop below
 *   5. apply up to `commit`            - committed entries in order; also followers
 *   6. sleep until `wake_ms`           - or the next event
 *
 * The core knows index -> term, never payloads. The leader's own disk counts like a follower's: an entry is
 * committed when a majority has it on disk and it is of the leader's own term (paper 5.4.2); each leader starts
 * with a NOOP entry.
 *
 * Push loop (pipelining). The window per peer is in entries and in bytes; only the host knows sizes, so it
 * asks:
 *
 *     while (dl_core_push_begin(core, peer, now_ms, &msg))
 *         - msg is an APPEND with prev_*, first, and last = the furthest entry allowed now
 *         - take entries first.. from the store: at most to `last`, at most the host's bytes per push
 *         - nothing in memory? start reading, break, and run this loop again when it is there
 *         - set `last` to the last one taken; send
 *         dl_core_push_done(core, peer, last, bytes)
 *
 * Reports of the disk may be late. They carry the term of their entry, so that a report about an entry that was
 * removed and replaced meanwhile is told from one about its successor at the same index.
 */
#ifndef DLEDGER_CORE_CORE_H
#define DLEDGER_CORE_CORE_H

#include "common/base/ensure.h"
#include "dledger/core/types.h"

struct dl_core; /* opaque; one per group; all calls from one thread */

#define DL_COMMIT_NOTICE_MS 5u /* The usual dl_core_opts.commit_notice_ms. */

struct dl_core_opts {
    dl_peer_t self;
    struct dl_members members; /* the first list; contains self */
    /* The group exists: with an empty store this replica waits for its leader, and never begins one. */
    bool newcomer;
    bool founded_before;      /* A group that begins with an empty log replaces an earlier one (epoch.h). */
    uint64_t started_wall_ms; /* since 1970; it numbers a new epoch */
    /* Who should lead if it can, DL_NOBODY for none. Another leader hands over to it, but only while it answers
     * and its log is complete. */
    dl_peer_t preferred;
    enum dl_rank rank;
    uint64_t seed;            /* of the random part of election time-outs */
    uint32_t heartbeat_ms;    /* 50; 1..election_min_ms/2 */
    uint32_t election_min_ms; /* 300 */
    uint32_t election_max_ms; /* 600; > election_min_ms */
    uint32_t window_entries;  /* 4096: most entries in flight to one peer */
    uint32_t window_bytes;    /* 8 MiB: most bytes in flight to one peer; one push may overshoot */
    uint32_t linger_ms;       /* a leader removes a voter that answers only when it has led for so long */
    /* The least time between two pushes to a peer that only announce a commit, if that may be delayed. */
    uint32_t commit_notice_ms;
};

/* A run of entries of one term: [first, next run's first). The log's term history, as the store
 * recovered it. */
struct dl_term_run {
    dl_index_t first;
    dl_term_t term;
};

/* What recovery found. Copied. */
struct dl_core_start {
    struct dl_hard hard;
    bool trust_empty;          /* joined from the start on, whatever `hard` says: an operator wants it */
    dl_index_t begin_index;    /* index of the first entry kept (1 when nothing was removed) */
    dl_term_t begin_prev_term; /* term of the entry before it, 0 for begin_index 1 */
    dl_index_t end_index;      /* index of the last entry, begin_index-1 when empty; all durable */
    dl_index_t commit; /* known to be committed (the applied index of the state checkpoint), <= end_index */
    const struct dl_term_run *runs; /* ascending, covering begin..end */
    uint32_t run_count;
    const struct dl_members *members; /* the newest list of the log; NULL: the first list holds */
    /* The promotion that superseded this replica, as the host stored it (dl_core_view.superseded); term 0: none. */
    struct dl_promotion superseded_by;
    uint64_t now_ms;
};

enum dl_event_type {
    /* It is wake_ms, or any other time. Only at a tick the core decides that others have been silent for too
     * long, so the host first hands in all messages that have arrived. */
    DL_EV_TICK = 1,
    /* `msg`. For an APPEND the host has checked that the entry bytes match first..last, and gives `terms`. */
    DL_EV_MESSAGE = 2,
    /* `count` new entries are offered; the update tells whether they were taken. Only a leader takes any. */
    DL_EV_SUBMIT = 3,
    /* The entry `index` of `term`, and all before it, are on disk. */
    DL_EV_LOG_PERSISTED = 4,
    /* `hard` is on disk. */
    DL_EV_HARD_PERSISTED = 5,
    /* The kernel of `peer` has reset its connections: its process has probably died. If it led, the core asks
     * the others at once whether they would vote; by this event alone no term is ever raised. */
    DL_EV_PEER_RESET = 6,
    /* Leader: hand over to `peer`; DL_NOBODY is the most advanced voter that answers. */
    DL_EV_TRANSFER = 7,
    /* The connection to `peer` was lost, and pushes with it: the leader compares the logs again. */
    DL_EV_PUSH_UNSENT = 8,
    /* `peer` can be reached. */
    DL_EV_PEER_UP = 9,
    /* `disk_full` has changed: as a leader this replica takes no more messages, or takes them again. */
    DL_EV_DISK_FULL = 10,
    /* Leader: begin `change`, or say how far it is. The update has the verdict. */
    DL_EV_CHANGE = 11,
    /* Leader: make `site` the voters and all others standbys, or say how far that is. The update has the verdict. */
    DL_EV_SWITCH = 12,
    /* Stand for election once, with `site` as the voters, because the former ones are gone. It has a verdict too. */
    DL_EV_PROMOTE = 13,
    /* A nameserver knows of `promotion`. */
    DL_EV_PROMOTION = 14,
    /* A standby has fetched committed entries. `msg` and `terms` are those of an APPEND in the source's term. */
    DL_EV_FETCHED = 15,
    /* `rank` replaces that of the options. */
    DL_EV_RANK = 16,
};

/* What the core says to a change of members. From DL_CHANGE_NOT_LEADER on, nothing was begun. */
enum dl_verdict {
    DL_CHANGE_DONE,      /* the group is as wanted, and that is committed */
    DL_CHANGE_UNDER_WAY, /* begun, now or earlier */
    DL_CHANGE_NOT_LEADER,
    DL_CHANGE_NOT_NOW, /* the leader's first entry or the last list is not committed, or it is handing over */
    DL_CHANGE_ANOTHER, /* another change is under way */
    DL_CHANGE_NO_MAJORITY, /* of the voters that would be left, no majority is healthy */
    DL_CHANGE_UNKNOWN,     /* `remove` never was a member, or is the same as `add` */
    DL_CHANGE_ID_USED,     /* `add` is not above all ids so far, or that replica answers at another address */
    DL_CHANGE_ADDRESS_USED, /* by another member */
    DL_CHANGE_FULL,         /* DL_PEERS_MAX */
    DL_CHANGE_OTHER_KIND,   /* `add` is a standby and is wanted as a voter, or the reverse. */
    DL_CHANGE_BAD_SITE,     /* The site names a stranger or nobody, or a promotion leaves out this replica. */
    DL_CHANGE_HAS_LEADER,   /* A promotion is refused while a leader is heard. */
    DL_CHANGE_UNFIT,        /* This replica is blank or superseded, and cannot be promoted. */
};

struct dl_event {
    enum dl_event_type type;
    uint64_t now_ms;          /* monotonic; never falls; valid in every event */
    const struct dl_msg *msg; /* MESSAGE; lent for the call */
    const dl_term_t *terms;   /* MESSAGE with APPEND: term of each entry first..last; lent for the call */
    uint32_t count;           /* SUBMIT: 1..DL_SUBMIT_MAX */
    bool may_delay_notice;    /* SUBMIT: Followers may learn of the commit late; see commit_notice_ms. */
    dl_index_t index;         /* LOG_PERSISTED */
    dl_term_t term;           /* LOG_PERSISTED */
    struct dl_hard hard;      /* HARD_PERSISTED */
    dl_peer_t peer;           /* PEER_RESET, TRANSFER, PUSH_UNSENT, PEER_UP */
    bool disk_full;           /* DISK_FULL */
    enum dl_rank rank;        /* RANK */
    const struct dl_change *change;       /* CHANGE; lent for the call */
    const struct dl_site *site;           /* SWITCH, PROMOTE; lent for the call */
    uint64_t wall_ms;                     /* PROMOTE: the time since 1970, which numbers the new epoch */
    const struct dl_promotion *promotion; /* PROMOTION; lent for the call */
};

#define DL_SUBMIT_MAX      65536u /* entries in one SUBMIT */
#define DL_UPDATE_MSGS_MAX (2 * DL_PEERS_MAX + 2)

struct dl_update {
    bool hard_changed;
    struct dl_hard hard;

    /* Nonzero: remove entries from this index on, before appending. Never <= commit. */
    dl_index_t truncate_from;
    /* Nonzero: append entries append_first..append_last. Leader: the submitted ones, in append_term, or with
     * append_noop its NOOP, one entry made by the host. Follower: those of the message, of which the leading
     * ones may be present already: start at append_first. */
    dl_index_t append_first;
    dl_index_t append_last;
    dl_term_t append_term;
    bool append_noop;
    /* Leader: the one entry is this list, which is in force already. Lent until the next step. */
    const struct dl_members *append_members;
    enum dl_verdict verdict; /* CHANGE, SWITCH, PROMOTE */
    /* SUBMIT: nothing was appended (this replica does not lead, or is handing over). TRANSFER: not begun (it
     * does not lead, there is no such voter, or another hand-over is under way). */
    bool refused;

    bool tail_in_doubt; /* this replica goes on although committed entries may be lost (fenced.c) */
    dl_peer_t foreign;  /* Leader: this peer has committed entries of another history, and is left alone. */
    bool disk_hangs;    /* this leader begins to hand over because its own disk finishes nothing */
    uint64_t slept_ms;  /* so much later than wake_ms was this step: the process was not run (silence.c) */

    struct dl_msg msgs[DL_UPDATE_MSGS_MAX];
    uint32_t msg_count;
    uint32_t push_mask; /* bit i: id[i] of the newest list may be sent entries now */

    dl_index_t commit; /* always the current commit index */
    bool role_changed; /* Role, term, leader or `superseded` has changed, or whether it has a source. */
    enum dl_role role;
    dl_term_t term;
    dl_peer_t leader; /* DL_NOBODY while unknown */
    uint64_t wake_ms; /* call again with TICK at this time at the latest */
};

/* Make a core from options and what recovery found; both are copied. Returns 0, or ERR_INVALID when they
 * contradict each other (`*out` untouched); out of memory stops the process. Free with dl_core_free. */
int dl_core_new(const struct dl_core_opts *opts, const struct dl_core_start *start,
                struct dl_core **out) MUSTCHECK;
void dl_core_free(struct dl_core *core);

/* Take one event and fill `update`, which is wholly overwritten and belongs to the caller. Any event may come in
 * any state. */
void dl_core_step(struct dl_core *core, const struct dl_event *event, struct dl_update *update);

/* A list holds from the moment it is in the log, committed or not, and no longer when it is cut off. The core sees no
 * payloads, so when a follower's update has changed which list is the newest of the log, the host says so before the
 * next step. Copied; it need not contain this replica. */
void dl_core_set_members(struct dl_core *core, const struct dl_members *members);

/* Push loop, see the head of this file. `begin` returns false when the peer's window is full, it is being
 * compared, has everything, or this replica does not lead. `done` must follow a true `begin` whose entries
 * were handed to the transport. */
bool dl_core_push_begin(struct dl_core *core, dl_peer_t peer, uint64_t now_ms, struct dl_msg *msg);
void dl_core_push_done(struct dl_core *core, dl_peer_t peer, dl_index_t last, uint32_t bytes);

/* Facts for the host. */
struct dl_core_view {
    enum dl_role role;
    dl_term_t term;
    dl_peer_t leader;
    dl_peer_t vote;
    dl_index_t begin, last, persisted, commit; /* `persisted`: own log durable up to here */
    dl_term_t last_term;
    dl_index_t term_start; /* leader: index of its NOOP; it may serve once that is applied. else 0 */
    /* Follower: the leader has forgotten this entry and all before it, and our log lacks it. Only a snapshot helps. 0:
     * that is not so, or not known. */
    dl_index_t forgotten;
    /* Follower: the first entry that the leader still has, or 0 if that is not known. */
    dl_index_t leader_begin;
    bool joined;       /* counts in majorities */
    bool fenced;       /* see dl_hard */
    bool in_doubt;     /* see dl_hard */
    dl_peer_t unheard; /* fenced or in doubt: a voter that has not said where its log ends, or DL_NOBODY */
    bool transferring;
    struct dl_source source; /* of a standby, as its last leader said */
    dl_term_t promoted;      /* the term of the latest promotion that it knows, or 0 */
    /* That of the leader that spoke last. A blank replica knows only this one. */
    dl_term_t leader_promoted;
    /* That promotion has left this replica out, and its log may have what the new site lacks. It takes no further part.
     * The host stores dl_core_promotion, and keeps the log for the operator. */
    bool superseded;
    uint64_t elections; /* times this replica became candidate */
};
bool dl_core_is_transferring(const struct dl_core *core); /* as in the view */
void dl_core_view(const struct dl_core *core, struct dl_core_view *view);
/* Returns the latest promotion that this replica knows. It is lent until the next step. */
const struct dl_promotion *dl_core_promotion(const struct dl_core *core);
/* Returns true if this replica is a standby or superseded, and so must serve no reads from its own state. */
bool dl_core_is_passive(const struct dl_core *core);

/* Term of entry `index`; 0 when it is not in begin-1..last. */
dl_term_t dl_core_term_at(const struct dl_core *core, dl_index_t index);

/* True while no other replica can have been elected: this one leads, its NOOP is committed, and a majority has
 * answered a push that it sent less than election_min_ms ago (minus a margin for clocks that drift). Then what is
 * committed here is the newest there is, and may be read without asking anybody (dissertation 6.4.1). */
bool dl_core_lease_valid(const struct dl_core *core, uint64_t now_ms);

/* How far a peer is, as the leader sees it, for operators. Returns false when this replica does
 * not lead, or there is no such peer. */
struct dl_peer_view {
    dl_index_t match;     /* on the peer's disk up to here, equal to ours */
    dl_index_t next;      /* the next entry to be sent */
    uint64_t last_ack_ms; /* when its newest answer arrived */
    uint32_t inflight_entries, inflight_bytes;
    bool comparing; /* it is not known yet where the logs agree */
    bool joined;    /* it counts in majorities */
    bool is_barred;
    bool lacks_room; /* see dl_push_rsp; false for the leader itself */
    bool foreign;    /* Its store is of another history. */
    bool caught_up;  /* it has stored what was committed a second ago; only dl_node_peer_view sets this */
};
bool dl_core_peer_view(const struct dl_core *core, dl_peer_t peer, struct dl_peer_view *view);

/* The entry at `index` and all before it were removed by retention: forget their terms. */
void dl_core_trim(struct dl_core *core, dl_index_t index);

#endif
