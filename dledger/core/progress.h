/*
 * progress.h - what a leader knows about one peer, and the window of pushes under way to it.
 *
 *             match            next-1           last
 *     ..........|................|................|      the leader's log
 *     persisted      in flight     not yet sent
 *
 *   state          where do the logs agree?                        next state
 *   PROBE_DUE      asked at the end of this step                   PROBE_ASKED
 *   PROBE_LATER    asked with the next heartbeat                   PROBE_ASKED
 *   PROBE_ASKED    asked again with each heartbeat                 agreed: STREAM; not: PROBE_DUE, further back
 *   STREAM         known; pushes leave without waiting for answers refused, lost or nothing moves: PROBE_DUE
 *   all            the connection is lost                          PROBE_LATER
 *
 * A probe names the entry at next-1 and asks whether the peer has it, too; no entries are sent meanwhile.
 *
 * Invariants, looked at by progress_check after every step:
 *   - match <= seen, match < next <= last + 1
 *   - the ring holds the pushes under way, oldest first: their last entries strictly ascend, all are > match
 *     and < next
 *   - the ring is empty unless STREAM; inflight_bytes is the sum over it
 */
#ifndef DLEDGER_CORE_PROGRESS_H
#define DLEDGER_CORE_PROGRESS_H

#include "dledger/core/types.h"

#define PROGRESS_PUSHES_MAX 256u /* pushes under way to one peer, whatever their size */

enum progress_state {
    PROGRESS_PROBE_DUE,   /* the probe at next-1 leaves at the end of this step */
    PROGRESS_PROBE_LATER, /* it leaves with the next heartbeat: the connection is gone, there is no hurry */
    PROGRESS_PROBE_ASKED, /* it has left, and is repeated with each heartbeat until an answer comes */
    PROGRESS_STREAM,
};

struct progress {
    enum progress_state state;
    /* PROBE_ASKED: when the probe at next-1 first left. STREAM: when it began. Invariant: an answer to
     * something sent earlier says nothing about where we are now. (A repeated probe counts from its first
     * sending: a round trip may take longer than a heartbeat.) */
    uint64_t state_ms;

    dl_index_t match;       /* on the peer's disk, equal to ours. Invariant: never falls within a term */
    dl_index_t next;        /* the next entry to be sent */
    dl_index_t seen;        /* how far its log followed ours by its newest word, on disk or not */
    dl_index_t told_commit; /* commit index that it was last sent */

    uint64_t next_notice_ms; /* Before this time, only urgent commit notices are sent. */

    uint64_t match_ms;    /* when match last rose; the start of the term if it has not */
    uint64_t moved_ms;    /* when something was last sent, or seen or match rose. Invariant: >= match_ms */
    uint64_t last_ack_ms; /* when its newest answer arrived; the start of the term if none has */
    uint64_t lease_ms;    /* our clock at sending the newest push that it has answered; 0: none counts */
    uint64_t lost_ms;     /* when its connection was last lost; 0: not yet. Invariant: lease_ms > it, or 0 */

    enum dl_rank rank;
    bool disk_full, lacks_room; /* by its newest word */
    bool foreign; /* Its store is of another history, so it gets no pushes on this connection. */

    /* False: its store is new, or it has lost it (join.c), and it counts in no majority. Known from its first
     * word in this term on; before that nothing of it counts anyway, as match and lease_ms are 0. */
    bool joined;
    struct {
        uint64_t since_ms;  /* when we learned that it has not joined; 0 = not in this term */
        uint64_t life;      /* which life of its process said so */
        dl_index_t barrier; /* the first entry that our log did not hold then. Invariant: > 0 */
    } blank;

    /* A learner catches up in rounds (change.c): this one is over when it has the entry `end`. */
    struct {
        uint64_t since_ms; /* 0: none has begun */
        dl_index_t end;
    } round;

    struct {
        dl_index_t last;
        uint32_t bytes;
    } ring[PROGRESS_PUSHES_MAX];
    uint32_t head, count;
    uint64_t inflight_bytes;
};

/* A new leader knows nothing about a peer. Its own log's end, `last`, is the first guess. */
void progress_start(struct progress *progress, dl_index_t last, uint64_t now_ms);

/* PROBE_DUE at `probe`, or at `floor` (>= match) when that is higher. Forgets what is under way. */
void progress_compare(struct progress *progress, dl_index_t probe, dl_index_t floor);

/* The probe leaves now, for the first time or again. */
void progress_asked(struct progress *progress, uint64_t now_ms);

/* STREAM: the logs are equal up to `agreed`. */
void progress_stream(struct progress *progress, dl_index_t agreed, uint64_t now_ms);

/* A push up to `last` of `bytes` was handed to the transport. */
void progress_sent(struct progress *progress, dl_index_t last, uint32_t bytes, uint64_t now_ms);

/* The peer has everything up to `match` on disk and everything up to `seen` (>= match) at least in memory. */
void progress_acked(struct progress *progress, dl_index_t match, dl_index_t seen, uint64_t now_ms);

/* Entries under way. */
uint64_t progress_inflight(const struct progress *progress);

/* True when another push may be sent (whether there is something to send is the caller's question). */
bool progress_has_room(const struct progress *progress, uint32_t window_entries, uint32_t window_bytes);

/* Stop the process when an invariant does not hold; `last` is the end of the leader's log. */
void progress_check(const struct progress *progress, dl_index_t last);

#endif
