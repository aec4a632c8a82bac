/*
 * internal.h - the core's state and what its files ask of each other. Nobody outside dledger/core includes
 * it.
 *
 *   core.c      the door: events in, timers, update out
 *   vote.c      pre-votes and votes, asking and answering
 *   push.c      the leader's side of replication: compare, push, acknowledgements, commit, heartbeats,
 *               check-quorum, lease
 *   follow.c    the follower's side: what a push does to the log, what is acknowledged
 *   transfer.c  leadership hand-over and the preferred leader
 *   silence.c   how long the others may be silent before we act on it
 *   join.c      who counts in majorities: a replica with a new store, or a lost one, does not yet
 *   change.c    adding and removing replicas
 *   standby.c   where standbys fetch the log
 *   promotion.c forced elections, and the fencing of the site that they leave out
 *   fenced.c    replicas that may have lost the end of their log in a power cut (ASYNC_FLUSH)
 *   doubt.c     replicas that have cut off a last batch which they may have acknowledged
 *   check.c     the invariants, looked at after each step
 *   state.c     what all of them do: stepping down, appending, adding a message
 *   trail, members, progress   small tables with no idea of Raft
 */
#ifndef DLEDGER_CORE_INTERNAL_H
#define DLEDGER_CORE_INTERNAL_H

#include "dledger/core/core.h"
#include "dledger/core/epoch.h"
#include "dledger/core/members.h"
#include "dledger/core/progress.h"
#include "dledger/core/trail.h"

/* Numbers above these come from damage or malice; staying below them keeps all sums free of overflow. */
#define CORE_TERM_MAX         (UINT64_C(1) << 62)
#define CORE_INDEX_MAX        (UINT64_C(1) << 62)
#define CORE_PUSH_ENTRIES_MAX (1u << 20) /* entries in one APPEND */

/* Leader: handing the office over, see transfer.c. */
struct handover {
    dl_peer_t target;     /* DL_NOBODY: none under way */
    uint64_t deadline_ms; /* then it has failed and submits are taken again */
    bool asked;           /* TIMEOUT_NOW was sent in this attempt */
    /* Deadline of the newest attempt in which TIMEOUT_NOW was sent. The target may act on it long after the
     * attempt has failed, and the others vote for it although they hear us. Therefore the lease is void until
     * a majority has answered a push that we sent after the deadline: whoever has heard such a push knows
     * that the attempt is over, and is loyal again (transfer_is_over). */
    uint64_t void_until_ms;
    /* Does our own disk hang? How far our log was on it when it last finished something, or had nothing to
     * do, and when that was. */
    dl_index_t persisted;
    uint64_t persisted_ms;
    /* Handing over to somebody who would lead better: since when one has been fit without a break, and how long he must
     * have been. The wait for the preferred leader outlives our term, because it may take over and fail then. */
    uint64_t fit_since_ms, room_wait_ms, barred_wait_ms, preferred_wait_ms;
    uint64_t preferred_asked_ms; /* 0: never */
};

/* How long those on whom we depend (our leader; as leader a majority) have been silent, although they lived: they
 * spoke again. See silence.c. Kept for two periods, so that an old silence is forgotten. */
struct silences {
    uint64_t longest_ms; /* in this period */
    uint64_t before_ms;  /* in the one before */
    uint64_t turn_ms;    /* when this period began */
};

/* A replica that has not joined: what it knows of the others, see join.c. */
struct blank {
    uint64_t life; /* drawn at random at our start; our questions carry it, and so do their answers */
    struct told {
        dl_peer_t peer; /* who had this slot when it answered, since our start ... */
        bool joined;    /* ... and this is its newest answer, see dl_have_rsp */
        bool trusted, in_doubt, fenced;
        dl_index_t last_index;
        dl_term_t last_term;
    } told[DL_PEERS_MAX];
    dl_term_t heard_term; /* the highest that came with these answers */
};

/* A replica in doubt: the answers to its newest round of questions, see doubt.c. */
struct doubt_round {
    uint64_t number;                  /* drawn at random; questions and answers carry it */
    dl_peer_t answered[DL_PEERS_MAX]; /* who had this slot when it answered */
    struct dl_log_end best;
    bool may_have_lost[DL_PEERS_MAX]; /* It is in doubt too, or blank, or fenced. */
    bool one_has_lost;                /* One of them is blank or fenced. */
    bool majority_is_lost;            /* An operator says so; see dl_have_rsp.trusted. */
};

struct dl_core {
    struct dl_core_opts opts;
    struct dl_members members; /* the newest list of our log */
    int self_slot;             /* MEMBERS_NO_SLOT while our log does not reach the entry that added us */
    bool is_voter;
    bool trusted;    /* dl_core_start.trust_empty */
    uint64_t random; /* state of the generator for election jitter */
    uint64_t now_ms;
    uint64_t wake_ms; /* what the host was told last */

    /* What the host keeps on disk for us. */
    struct dl_hard hard;         /* in force; messages in its name wait at the host until it is on disk */
    struct dl_hard hard_durable; /* the newest that is known to be on disk */
    struct trail trail;
    dl_index_t persisted; /* own log is on disk up to here */
    bool disk_full;       /* the host says so; see transfer.c */
    dl_index_t commit;

    enum dl_role role;
    dl_peer_t leader;
    struct silences silences;

    /* Every role but leader. */
    uint64_t election_due_ms; /* stand for election then */
    uint64_t loyal_until_ms;  /* we heard a leader, or may have before a restart: no vote until then */

    /* (Pre-)candidate. */
    bool granted[DL_PEERS_MAX]; /* who is for us; ourselves once our vote is on disk */
    uint64_t round_ms;          /* precandidate: when it asked */
    dl_term_t round_term;       /* precandidate: the term for which it would stand */
    bool forced;                /* The election is a promotion of `forced_site`. */
    struct dl_site forced_site;

    struct dl_promotion learned; /* from others; our list may lack it */
    bool superseded;

    /* Follower. */
    uint64_t heard_ms;   /* when the leader of our term last spoke; 0: not yet */
    uint64_t echo_ms;    /* newest sent_ms of our leader */
    dl_index_t verified; /* our log equals the leader's up to here; no more is acknowledged or committed */
    dl_index_t acked;    /* newest match that the leader was told */
    dl_index_t forgotten, leader_begin; /* see dl_core_view */
    dl_term_t leader_promoted;
    bool conflict_waits; /* entries that the leader lacks go once our disk has caught up with them */
    struct dl_source source;
    struct blank blank;
    struct doubt_round round;

    /* Leader. */
    dl_index_t term_start;  /* our NOOP; 0 when not leading */
    dl_index_t last_urgent; /* Commits up to this entry of ours are announced at once. */
    uint64_t elected_ms;
    uint64_t heartbeat_due_ms;
    uint64_t push_due_ms; /* The time of the next heartbeat or deferred commit notice. */
    bool heartbeat_now;   /* heartbeats leave in this step */
    struct progress progress[DL_PEERS_MAX];
    struct handover handover;
    dl_peer_t relay;        /* This standby fetches from a voter, and the others fetch from it. */
    uint64_t relay_fine_ms; /* when it last had everything, or got further */

    uint64_t elections;
    struct dl_update *out; /* during a step */
    struct {               /* what the last update said; the next one tells the differences */
        struct dl_hard hard;
        enum dl_role role;
        dl_term_t term;
        dl_peer_t leader;
        dl_term_t superseded_by;
        bool has_source;
    } told;
};

/* ---- state.c ---- */
uint64_t core_random(struct dl_core *core);
/* A random election time-out from now. */
uint64_t core_election_due(struct dl_core *core);
/* Follow `leader` (DL_NOBODY: wait for one) in `term` >= the current one. Gives up leadership or candidacy. */
void core_become_follower(struct dl_core *core, dl_term_t term, dl_peer_t leader);
/* Entries committed after one of `last_term` may be lost: go on in a later epoch, unless our term is in one already. */
void core_begin_epoch(struct dl_core *core, dl_term_t last_term, bool by_crash);
/* Add a message of `type` to `to` in our term; the caller fills in the rest. */
struct dl_msg *core_say(struct dl_core *core, enum dl_msg_type type, dl_peer_t to);
/* Append `count` entries of our term as leader. */
void core_append_own(struct dl_core *core, uint64_t count, bool may_delay_notice);
static inline dl_peer_t core_peer(const struct dl_core *core, uint32_t slot)
{
    return core->members.id[slot];
}

/* ---- vote.c ---- */
void vote_stand(struct dl_core *core); /* begin a pre-vote round */
/* The same for a promotion of `site`, in a term of a new epoch. */
void vote_stand_forced(struct dl_core *core, const struct dl_site *site, dl_term_t term);
void vote_on_timeout_now(struct dl_core *core, const struct dl_event *event);
void vote_on_request(struct dl_core *core, const struct dl_event *event);
void vote_on_reply(struct dl_core *core, const struct dl_event *event);
void vote_on_hard_persisted(struct dl_core *core);

/* ---- push.c ---- */
void push_start(struct dl_core *core);
void push_on_reply(struct dl_core *core, const struct dl_event *event);
void push_on_unsent(struct dl_core *core, dl_peer_t peer);
void push_on_trim(struct dl_core *core);
void push_advance_commit(struct dl_core *core);
bool push_quorum_alive(const struct dl_core *core);
/* The peer has answered within an election time-out, and since its connection was last lost. */
static inline bool push_is_answered(const struct dl_core *core, int slot)
{
    const struct progress *progress = &core->progress[slot];
    return progress->lease_ms > 0 && progress->last_ack_ms + core->opts.election_min_ms > core->now_ms;
}
/* End of a leader's step: probes, heartbeats, news of the commit index, push mask. */
void push_flush(struct dl_core *core);

/* ---- follow.c ---- */
void follow_on_push(struct dl_core *core, const struct dl_event *event);
void follow_on_fetched(struct dl_core *core, const struct dl_event *event);
void follow_on_persisted(struct dl_core *core);

/* ---- transfer.c ---- */
void transfer_reset(struct dl_core *core); /* we begin to lead: forget the hand-overs of an earlier term */
void transfer_on_request(struct dl_core *core, dl_peer_t peer);
/* At the end of a leader's step: begin a hand-over if another would lead better, ask a target that is ready to
 * stand, end an attempt that took too long. */
void transfer_advance(struct dl_core *core);

/* ---- silence.c ---- */
/* In heartbeats: a follower asks to be called at least so often. A call that comes later shows that this process was
 * not run. */
#define SILENCE_LOOK 2u
/* At the start of a step. If the host comes late, the time that this process was not run is held against nobody. */
void silence_forgive_sleep(struct dl_core *core);
/* Our leader, or as leader a majority, has spoken again after so long. */
void silence_ended(struct dl_core *core, uint64_t lasted_ms);
/* How long they may be silent before we take them for dead: at least election_min_ms. */
uint64_t silence_patience_ms(const struct dl_core *core);

/* ---- join.c ---- */
/* We may stand for election. */
bool join_has_vote(const struct dl_core *core);
/* We are the only voter. */
bool join_is_alone(const struct dl_core *core);
/* Not joined and no leader in sight: ask the others what they have. */
void join_ask(struct dl_core *core);
/* A connection to the peer has come into being. */
void join_on_up(struct dl_core *core, dl_peer_t peer);
void join_on_question(struct dl_core *core, const struct dl_event *event);
void join_on_answer(struct dl_core *core, const struct dl_event *event);
/* Leader: the peer's answer to a push says whether it has joined. */
void join_on_word(struct dl_core *core, struct progress *progress, const struct dl_push_rsp *rsp);
/* Leader: somebody who began with an empty store waits for an entry that is not in our log yet. */
bool join_needs_barrier(const struct dl_core *core);
/* A leader's step: append the entry that an admission waits for, when nobody else does. */
void join_advance(struct dl_core *core);
/* Leader: the replica in this slot, which has not joined, may be told that it has. */
bool join_may_admit(const struct dl_core *core, uint32_t slot);
/* Follower: a push of our leader has been taken in. */
void join_on_admission(struct dl_core *core, const struct dl_msg *msg);

/* ---- change.c ---- */
void change_on_request(struct dl_core *core, const struct dl_event *event);
/* Leader: append this list, and go by it. */
void change_append(struct dl_core *core, struct dl_members *next);
void change_on_switch(struct dl_core *core, const struct dl_event *event);
/* A leader's step: take the next step of a change that is under way. */
void change_advance(struct dl_core *core);

/* ---- standby.c ---- */
/* A leader's step: choose the relay anew if it has failed. */
void standby_advance(struct dl_core *core);
struct dl_source standby_source(const struct dl_core *core, uint32_t slot);

/* ---- promotion.c ---- */
/* If we may stand for election, it returns DL_CHANGE_UNDER_WAY and the term. */
enum dl_verdict promotion_check(const struct dl_core *core, const struct dl_event *event, dl_term_t *term);
void promotion_on_notice(struct dl_core *core, const struct dl_event *event);
void promotion_learn(struct dl_core *core, const struct dl_promotion *promotion);
void promotion_on_up(struct dl_core *core, dl_peer_t peer);
/* Returns true if the sender's log has the latest promotion that we know, and no later one. */
bool promotion_agrees(const struct dl_core *core, const struct dl_msg *msg);
/* Returns false if the message must be ignored. Its sender is then told what we know, if that helps. */
bool promotion_admits(struct dl_core *core, const struct dl_msg *msg);
/* Returns true if our own log lacks a promotion that we know. */
static inline bool promotion_is_missing(const struct dl_core *core)
{
    return core->learned.term > core->members.promotion.term;
}
/* We vote in a forced election: whatever our log may have lost is given up with the old site. */
void promotion_accept_log(struct dl_core *core);
/* We have won a forced election: append the list that makes our site the voters. */
void promotion_append_list(struct dl_core *core);

/* ---- fenced.c ---- */
/* May a fenced replica back a log with this last entry? Only if the joined voters are no majority, and every other
 * voter has reported a log that is no better. */
bool fenced_accepts(const struct dl_core *core, dl_term_t last_term, dl_index_t last_index);
/* Returns true if this blank replica has a better log than any that is not blank, and no leader can admit it. */
bool fenced_need_our_log(const struct dl_core *core);
/* A fenced replica's step: join, if no leader can admit us and our log is as good as any. */
void fenced_advance(struct dl_core *core);
dl_peer_t fenced_unheard(const struct dl_core *core); /* see dl_core_view */

/* ---- doubt.c ---- */
bool doubt_holds(const struct dl_core *core);
/* May this candidate lack entries that we have acknowledged and lost? */
bool doubt_refuses(const struct dl_core *core, struct dl_log_end candidate);
/* A push of our leader has arrived. */
void doubt_on_push(struct dl_core *core, const struct dl_msg *msg);
/* The rest is for a replica in doubt. Begins a round of questions to the other voters. */
void doubt_ask(struct dl_core *core);
void doubt_on_answer(struct dl_core *core, const struct dl_msg *msg);
/* A voter that has not answered in this round, or DL_NOBODY. */
dl_peer_t doubt_unheard(const struct dl_core *core);
/* Ends the doubt if our log is as good as any that we can have acknowledged. */
void doubt_advance(struct dl_core *core);

/* ---- check.c ---- */
struct core_before {
    dl_term_t term;
    dl_index_t commit;
};
void core_check(const struct dl_core *core, const struct core_before *before);

#endif
