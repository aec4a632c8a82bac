/*
 * types.h - the words of the replicated log: terms, indexes, roles, messages between replicas.
 *
 * Everything here is plain data: copied by assignment, owning nothing. The words are those of DLedger (group,
 * peer, push APPEND / COMPARE / COMMIT), so that its users can read our logs; the rules are those of Raft.
 * "Paper" is Ongaro and Ousterhout, In Search of an Understandable Consensus Algorithm (extended version,
 * 2014); "dissertation" is Ongaro, Consensus: Bridging Theory and Practice (2014).
 */
#ifndef DLEDGER_CORE_TYPES_H
#define DLEDGER_CORE_TYPES_H

#include <stdbool.h>
#include <stdint.h>

#define DL_ZONE_MAX  63u /* bytes of a zone's name */
#define DL_PEERS_MAX 9   /* voters, learners and standbys of one group */
#define DL_NOBODY    0u  /* no peer: peer ids start at 1 */

typedef uint64_t dl_term_t;  /* 0 = before the first election */
typedef uint64_t dl_index_t; /* 0 = before the first entry; the first entry has index 1 */
/* Byte offset in the endless log, identical on all replicas: RocketMQ's physical offset. */
typedef uint64_t dl_pos_t;
/* A replica: the number in dLegerSelfId plus 1 ("n0" is peer 1). A number is never given to another replica. */
typedef uint32_t dl_peer_t;

enum dl_role {
    DL_FOLLOWER = 0,
    DL_PRECANDIDATE = 1, /* asks whether an election could be won; its term is not raised */
    DL_CANDIDATE = 2,
    DL_LEADER = 3,
};

/* Kinds of log entries. Numbers are on disk and on the wire: never reused. Those below DL_KIND_FIRST_APP are
 * the log's own. */
enum dl_kind {
    DL_KIND_NOOP = 1,       /* committed by each new leader at the start of its term; no body */
    DL_KIND_MEMBERSHIP = 2, /* the whole list of members from here on: dledger/store/members_record.h */
    DL_KIND_FIRST_APP = 16, /* application kinds start here: see broker/state/base/command.h */
};

/* False for an entry that a newer version has made for the log itself. Whoever skipped it would go on
 * by rules that the others no longer follow: the process stops before it acknowledges
 * the entry. */
static inline bool dl_kind_is_known(uint32_t kind)
{
    return kind == DL_KIND_NOOP || kind == DL_KIND_MEMBERSHIP || kind >= DL_KIND_FIRST_APP;
}

/* The last entry of a log. */
struct dl_log_end {
    dl_term_t term;
    dl_index_t index;
};

/* Is the first log more up to date than the second (paper 5.4.1)? */
static inline bool dl_log_is_ahead(struct dl_log_end a, struct dl_log_end b)
{
    return a.term != b.term ? a.term > b.term : a.index > b.index;
}

#define DL_INDEX_UNKNOWN UINT64_MAX

/* Term and vote: durable before this replica speaks for them (paper, figure 2: "persistent state"). */
struct dl_hard {
    dl_term_t term;
    dl_peer_t vote; /* DL_NOBODY = none in this term */
    bool joined;    /* this replica counts in majorities; one with a new store does not yet, see join.c */
    bool fenced;    /* not joined, because a power cut may have taken the end of its log, see fenced.c */
    bool restored;  /* An operator has chosen the log, and nothing was appended since; see vote.c. */
    /* Recovery has cut off a last batch that may have been acknowledged, and that ended here at the latest;
     * see doubt.c. Term 0: there is no doubt. */
    struct dl_log_end doubt;
};

static inline bool dl_hard_equal(struct dl_hard a, struct dl_hard b)
{
    return a.term == b.term && a.vote == b.vote && a.joined == b.joined && a.fenced == b.fenced &&
           a.restored == b.restored && a.doubt.term == b.doubt.term && a.doubt.index == b.doubt.index;
}

/* A place in the log: behind one entry. Two logs that agree about a place agree about all that is before it,
 * since the checksum of each record covers that of the record before. Index 0, all zero: the beginning. */
struct dl_place {
    dl_index_t index; /* of the last entry before the place */
    dl_term_t term;   /* of that entry */
    dl_pos_t end;     /* where its record ends, and the next one begins */
    uint32_t crc;     /* checksum of its record */
};

static inline bool dl_place_equal(const struct dl_place *a, const struct dl_place *b)
{
    return a->index == b->index && a->term == b->term && a->end == b->end && a->crc == b->crc;
}

#define DL_HOST_MAX 255u /* bytes */

/* Where a replica listens for the others. The core only carries it along. */
struct dl_address {
    char host[DL_HOST_MAX + 1]; /* a name, or an address of IPv4 or IPv6 without brackets; zeros behind it */
    uint16_t port;
};

/* Some members of a group, in any order. The unused places are DL_NOBODY. */
struct dl_site {
    dl_peer_t id[DL_PEERS_MAX];
};

/* An operator has given the vote to a site without the consent of the former voters (promotion.c). */
struct dl_promotion {
    dl_term_t term;         /* The site's first leader had this term. It is 0 if there was no promotion. */
    struct dl_log_end base; /* The history goes on after this entry. */
    struct dl_site site;
    /* The same of the promotion before it, for a replica that has missed both. */
    dl_term_t previous_term;
    struct dl_log_end previous_base;
};

/* Says how much a replica wants to lead (transfer.c). The numbers are on the wire. */
enum dl_rank { DL_RANK_BARRED = -1, DL_RANK_NORMAL = 0, DL_RANK_PREFERRED = 1 };

/* Who belongs to the group. The first list is given at the start; each later one is a log entry (change.c). */
struct dl_members {
    uint32_t count;
    dl_peer_t id[DL_PEERS_MAX]; /* ascending, distinct, all > 0 */
    bool voter[DL_PEERS_MAX];   /* false = learner: receives the log, counts in no majority */
    bool standby[DL_PEERS_MAX]; /* It is never made a voter. A voter with this flag is about to be demoted. */
    dl_index_t index;           /* the entry from which on it holds; 0: the first list */
    dl_peer_t leaving;          /* a voter that is removed as soon as there is no learner; or DL_NOBODY */
    dl_peer_t highest;          /* id of earlier lists; read it with members_highest */
    uint32_t origin;            /* hash of the first list's ids; read it with members_origin */
    uint32_t mark;              /* by which nameservers know the group; the core only copies it */
    struct dl_promotion promotion; /* the latest one */
    struct dl_address address[DL_PEERS_MAX];
};

/* What an operator wants: to add a replica, to remove one, or both, which replaces the one by the other. */
struct dl_change {
    dl_peer_t add, remove;     /* DL_NOBODY: none */
    struct dl_address address; /* of `add` */
    bool as_standby;           /* `add` gets no vote. */
};

/* ---- Messages between replicas ---- */

enum dl_msg_type {
    DL_MSG_VOTE_REQ = 1,
    DL_MSG_VOTE_RSP = 2,
    DL_MSG_PUSH_REQ = 3, /* the paper's AppendEntries */
    DL_MSG_PUSH_RSP = 4,
    DL_MSG_TIMEOUT_NOW = 5, /* hand-over: "stand for election at once" */
    DL_MSG_HAVE_REQ = 6,    /* a replica without a vote: "what do you have?" */
    DL_MSG_HAVE_RSP = 7,
    DL_MSG_PROMOTION = 8, /* The latest promotion that the sender knows. */
};

struct dl_vote_req {
    bool pre;              /* a pre-vote: only a question, nobody's term or vote changes */
    dl_index_t last_index; /* end of the candidate's log */
    dl_term_t last_term;
    bool transfer; /* the leader asked for this election, so loyalty to it does not stand against it ... */
    uint64_t handover_ends_ms; /* ... until the hand-over ends, by that leader's clock */
    bool forced;               /* An operator promotes the candidate's site. */
};

struct dl_vote_rsp {
    bool pre; /* as asked */
    bool granted;
};

enum dl_push {
    DL_PUSH_COMMIT = 1,  /* no entries: heartbeat and/or news of the commit index */
    DL_PUSH_COMPARE = 2, /* no entries: where do our logs agree? */
    DL_PUSH_APPEND = 3,  /* the entries first..last follow the one at prev_index */
};

/* The replica from which a standby fetches committed entries (standby.c). */
struct dl_source {
    dl_peer_t peer; /* DL_NOBODY: the receiver is no standby, and gets pushes. */
    bool is_standby;
};

struct dl_push_req {
    enum dl_push push;
    dl_index_t prev_index;   /* an entry of the leader that the follower must have, too ... */
    dl_term_t prev_term;     /* ... with this term */
    dl_index_t first, last;  /* APPEND; the bytes travel beside the message */
    dl_index_t commit;       /* leader's commit index */
    dl_index_t begin;        /* COMMIT, COMPARE: the first entry that the leader still has; 0: not told */
    dl_index_t end;          /* COMMIT, COMPARE: the leader's last entry; 0: an older program */
    bool admit;              /* COMMIT: "you have joined, if you have all up to prev_index on disk" */
    uint64_t sent_ms;        /* leader's monotonic clock at sending; its lease is counted from there */
    struct dl_source source; /* COMMIT, COMPARE */
};

struct dl_push_rsp {
    enum dl_push push; /* as asked */
    uint64_t sent_ms;  /* of the newest push that this answers */
    bool joined;       /* the follower counts in majorities */
    /* While it does not: a random number that its process took at its start. Another number than last time
     * tells the leader that the follower has restarted, and that its disk may be empty once more. 0 after it
     * has joined. */
    uint64_t life;
    bool disk_full;  /* if it led, it would take no messages */
    bool lacks_room; /* Its log cannot get another file (dl_space.room). The host sets this. */
    enum dl_rank rank;
    dl_index_t agreed;     /* its log is known to equal the leader's up to here; maybe not on disk */
    dl_term_t agreed_term; /* of that entry; 0: not known, or an older program */
    bool success;
    dl_index_t match; /* success: up to here the logs are equal AND the follower has it on disk; <= agreed */
    dl_index_t hint_index; /* no success: our last entry that could be the leader's as well ... */
    dl_term_t hint_term;   /* ... and its term */
};

struct dl_timeout_now {
    /* By the leader's clock. Whoever has got a push that the leader sent after this moment knows that the
     * hand-over has failed. */
    uint64_t handover_ends_ms;
};

struct dl_have_req {
    uint64_t life; /* of the one that asks, as in dl_push_rsp: answers to its former process do not count */
    bool has_entries; /* so it begins no group, whatever the answer */
};

struct dl_have_rsp {
    uint64_t life;         /* as asked */
    dl_index_t last_index; /* end of the log */
    dl_term_t last_term;   /* of that entry; 0 from older programs */
    bool joined;           /* who answers has a vote, and by its list there is a majority without who asks */
    bool in_doubt;         /* It would be `joined` but for its doubt (doubt.c). */
    bool fenced;           /* see dl_hard */
    bool blank;            /* it is being filled or repaired, and cannot lead whatever its log holds */
    /* Its log is empty, and an operator has given it a vote because a majority of the disks is gone. */
    bool trusted;
};

struct dl_msg {
    enum dl_msg_type type;
    dl_peer_t from, to;
    /* The sender's current term; 0 only in HAVE_*. In a pre-vote request, and in its granted answer, the term
     * for which the asking replica would stand. */
    dl_term_t term;
    dl_term_t promoted; /* In vote requests and pushes, the term of the promotion in the sender's list. */
    union {             /* by type */
        struct dl_vote_req vote_req;
        struct dl_vote_rsp vote_rsp;
        struct dl_push_req push_req;
        struct dl_push_rsp push_rsp;
        struct dl_timeout_now timeout_now;
        struct dl_have_req have_req;
        struct dl_have_rsp have_rsp;
        struct dl_promotion promotion;
    };
};

#endif
