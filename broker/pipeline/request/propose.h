/*
 * propose.h - entries on their way into the log, and who waits for them.
 *
 *   proposed --applied----------------------> done(0)
 *            --another leader's entry instead-> done(ERR_LOST)
 *            --refused by the node------------> done(ERR_NOT_LEADER, ERR_BUSY, ERR_TOO_LARGE)
 *            --undecided for too long---------> done(ERR_TIMEOUT)
 *            --this process ends--------------> done(ERR_CLOSED)
 *
 * After ERR_TIMEOUT and ERR_CLOSED the entry may still be applied one day; after the other errors it surely never
 * is. `done` is called exactly once, and never inside the call that proposes. Loop thread.
 *
 * Entries reach the log in the order of their proposals, with one exception. While consumers pop, sends wait here for
 * room in their window (send_window.h), and the kinds of entry_order_passes_sends pass them. Those kinds also wait for
 * room in the log, where others get ERR_BUSY; so their callers must limit how many they propose.
 */
#ifndef BROKER_FRONT_PROPOSE_H
#define BROKER_FRONT_PROPOSE_H

#include <sys/queue.h>

#include <protobuf-c/protobuf-c.h>

#include "broker/pipeline/request/new_message.h"
#include "broker/state/state.h"
#include "dledger/node.h"

#define PROPOSAL_TIMEOUT_MS 5000u
/* The node must take so much more than proposalsMaxBytes. Sends cannot use this room. */
#define PROPOSALS_RESERVE_BYTES (UINT64_C(2) * 1024 * 1024)

struct proposals;

/* e and r only with err 0, lent. */
typedef void (*proposed_fn)(void *ctx, int err, const struct dl_entry *e, const struct state_result *r);

enum proposal_place : uint8_t {
    PROPOSAL_OUTSIDE,
    PROPOSAL_HELD, /* A send waits for room in the window. */
    PROPOSAL_DUE,  /* It waits for room in the log. */
    PROPOSAL_IN_LOG,
};

struct proposal {
    struct dl_waiter waiter; /* first: the node gives it back */
    TAILQ_ENTRY(proposal) link;
    STAILQ_ENTRY(proposal) queue_link; /* HELD, DUE */
    struct proposals *of;
    uint64_t deadline_ms;
    int refused;       /* why the node did not take it */
    uint32_t weight;   /* Its sends weigh so much in the window. It is 0 for other kinds. */
    struct buf *entry; /* Of those that share an entry, only the first has this and the members above. */
    proposed_fn done;
    void *ctx;
    struct proposal *next; /* It shares the entry, and its message follows this one's. */
    uint32_t kind;         /* It is never a shared kind. */
    enum proposal_place place;
    struct str body; /* What was proposed. It is set for the call of `done`, if that gets an error. */
};

struct proposals *proposals_new(struct loop *loop, struct dl_node *node, const struct state *state);

/* Returns true if the log and the queues before it have room for an entry of this kind and length. */
bool proposals_have_room(const struct proposals *ps, uint32_t kind, size_t len);
/* Returns the size of the entries that have been proposed, and are not in the log yet. */
uint64_t proposals_queued_bytes(const struct proposals *ps);
/* Call this after dl_node_turn_end. */
void proposals_on_turn_end(struct proposals *ps);

/* `buf` holds DL_RECORD_HEAD free bytes and then the entry's body; one reference is handed over. `p` is the
 * caller's memory and must stay until done. */
void propose(struct proposals *ps, struct proposal *p, uint32_t kind, struct buf *buf, proposed_fn done,
             void *ctx);
/* Proposes one message, in an entry of a kind for which command_is_messages holds. Consecutive
 * calls of one turn and kind share an entry while it has room; `done` sees only its own message. The caller has asked
 * proposals_have_room. */
void propose_message(struct proposals *ps, struct proposal *p, uint32_t kind,
                     const struct new_message *message, proposed_fn done, void *ctx);
/* The same as `propose`, without any memory of the caller's. Here and below, `done` may be NULL. */
void propose_buf(struct proposals *ps, uint32_t kind, struct buf *buf, proposed_fn done, void *ctx);
/* The same for a message of proto/command.proto. Its time is filled in. */
void propose_command(struct proposals *ps, uint32_t kind, ProtobufCMessage *m, proposed_fn done, void *ctx);
/* The same for a command that carries messages, which are copied. */
void propose_carrying(struct proposals *ps, uint32_t kind, ProtobufCMessage *m, struct str messages,
                      proposed_fn done, void *ctx);
/* A command as an entry's buffer, with room for `len` bytes of messages behind it: *messages. */
struct buf *propose_pack_carrying(struct proposals *ps, ProtobufCMessage *m, size_t len, uint8_t **messages);
/* A command as an entry's buffer, with the time filled in (stamp.h). */
struct buf *propose_pack(struct proposals *ps, ProtobufCMessage *m);

extern const struct module proposals_module;

#endif
