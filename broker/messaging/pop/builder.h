/*
 * builder.h - a round while it is built: its steps and messages so far, and the reads that it waits for.
 * round.c decides what to look at. It is private to this folder. Loop thread.
 */
#ifndef BROKER_POP_BUILDER_H
#define BROKER_POP_BUILDER_H

#include "broker/messaging/groups/matching.h"
#include "broker/messaging/pop/dispatcher.h"
#include "broker/messaging/pop/round_result.h"
#include "broker/messaging/pop/view.h"

#define PASSES_MAX 3u

/* What a pass looks for in each queue. Every pass also starts the group there, and drops what was deleted. */
enum { FIND_REPEATED = 1, FIND_DUE = 2, FIND_NEW = 4 };

struct builder {
    struct round round; /* It comes first, because round_free gets it. */
    const struct front *f;
    struct pops *pops;
    struct dispatcher *d;
    void (*run)(struct builder *b); /* Goes on until the round waits or is complete. */
    void (*done)(struct round *round);
    uint8_t passes[PASSES_MAX];
    struct queue_list queues;
    uint32_t pass_count, rotation;
    uint32_t visits, scans, step_cap, claimed_steps;
    bool by_priority, is_full, is_running, is_waiting, reads_ahead, is_repetition;
    struct matching *matching; /* It is set while the group's filters differ. Then every message is read. */
    void (*on_read)(void *arg, const struct crop *crop);

    /* These describe the visit to one queue. */
    uint32_t queue_id;
    uint8_t finds;
    uint32_t lease_count, leases_read;
    uint32_t earlier_messages;         /* The round had so many messages before this visit. */
    bool has_left_lease, is_searching; /* See search_due in round.c. */
    bool has_claimed;                  /* The visit has planned a step or begun a dead letter. */
    uint64_t scan_from;
    struct lease leases[]; /* These are to be delivered again, in ascending order. */
};

/* Adds a step for the queue that is being visited. */
void builder_add_step(struct builder *b, struct lease_step step);
/* Adds a TAKE, DEFER or SKIP at the cursor, or lengthens the last step if that is the same. */
void builder_add_run(struct builder *b, uint8_t kind, uint64_t from, uint64_t end, uint64_t key);
/* Claims the steps that were added since the last call. */
void builder_claim_steps(struct builder *b);
/* Returns the stored message at this place of a read, with the key 0 and no step. */
struct round_message builder_message_at(const struct builder *b, const struct buf *body, uint32_t at);
/* Returns the fields of a message, which point into its read. */
struct message builder_decode(const struct round_message *message);
/* Returns true if the message fits into the response, as the first always does. Otherwise the round is over. */
bool builder_fits(struct builder *b, const struct round_message *message);
/* Adds a message to the response. It belongs to the step that was added last. */
void builder_add_message(struct builder *b, struct buf *body, struct round_message message);
/* Returns whether the pop's filter accepts a message, or only another filter of its group, or none. */
enum filter_verdict builder_judge(const struct builder *b, const struct round_message *message);
/* Returns how many more messages the pop takes. */
uint32_t builder_wanted(const struct builder *b);
/* Ends the visit, and makes the same queue the next to be visited. It counts as a scan. */
void builder_visit_again(struct builder *b);
/* Loads an index block. The round goes on afterwards. */
void builder_load_rows(struct builder *b, struct row_name row);
/* Loads the index blocks behind the one of this offset. A dispatcher builds one round at a time, so in a backlog all
 * its pops would otherwise wait for each block, and each would need a commit of its own. */
void builder_read_ahead(struct builder *b, const struct topic *t, uint64_t offset);
/* Reads up to `count` messages from `from` to before `end`. `done` gets the builder, and must call builder_end_read. */
void builder_start_read(struct builder *b, uint64_t from, uint64_t end, uint32_t count,
                        void (*done)(void *arg, const struct crop *crop));
/* Claims the steps of a read, and lets the round go on. */
void builder_end_read(struct builder *b, const struct crop *crop);

#endif
