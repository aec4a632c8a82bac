/*
 * transactions.h - what the leader does about transactions that are not decided: it asks their producers (39). Follows
 * RocketMQ's TransactionalMessageServiceImpl.check.
 *
 *   half is due --> its group has a member ......... counted, asked, due again after transactionCheckInterval
 *               --> nobody of the group is there ... due again, not counted; later and later, up to 10 minutes, or
 *                                                    when one comes (hasten.h)
 *               --> asked transactionCheckMax times . given up: to TRANS_CHECK_MAX_TIME_TOPIC, for people to look at
 *
 * By default transactionCheckMax is 0. Then the pauses grow after CHECKS_STEADY check-backs, up to 10 minutes, and to
 * an hour after three days. They never end, unless the topic was deleted: then the transaction is given up after three
 * days and at least CHECKS_STEADY check-backs. Near a limit of undecided transactions, some are given up (surplus.h).
 *
 * What is counted and when it is due again is in the log before anybody is asked, so the next leader goes on from
 * there. recipients.h chooses the member; one at another replica is asked through it (elsewhere.h). The answer is
 * an ordinary END_TRANSACTION (handle_end.c). Used by deliver.c, which looks at the agenda. Loop thread.
 */
#ifndef BROKER_FRONT_TRANSACTIONS_H
#define BROKER_FRONT_TRANSACTIONS_H

#include "broker/messaging/transaction/producers.h"
#include "broker/pipeline/request/propose.h"
#include "common/protocol/known_properties.h"

/* The module that makes check-backs. */
struct transactions {
    const struct front *f;
    const struct delay_levels *check_pauses;
    struct elsewhere *elsewhere;
    struct questions *questions;
    struct recipients *recipients;
    struct pushes *pushes;
};

#define CHECKS_AT_ONCE 512u /* as many as deliver.c looks at */
#define CHECKS_STEADY  15u  /* So many check-backs keep RocketMQ's pace. It is RocketMQ's default maximum. */

/* Of a message that was given up: how often its sender was asked, and its place in the queue of half messages. */
#define PROPERTY_CHECKS      "TRANSACTION_CHECK_TIMES"
#define PROPERTY_HALF_OFFSET "TRAN_PREPARED_QUEUE_OFFSET"
/* The same for people: why ("asked 15 times, never decided"), and what its sender answered last: unknown, commit or
 * none, as far as the leader knows. */
#define PROPERTY_REASON      "TRANSACTION_GIVEN_UP"
#define PROPERTY_LAST_ANSWER "TRANSACTION_LAST_ANSWER"
/* It marks a copy from LEVEL_OWED on, whose resumption is always recorded (broker/state/tables/given_up.h). */
#define PROPERTY_TRACKED "TRANSACTION_TRACKED"
/* All of these names, and then NULL. */
extern const char *const given_up_properties[];

struct front;

struct checks {
    const struct front *f;
    const struct transactions *transactions;
    dl_term_t term;
    uint64_t term_began_ms; /* wall clock */
    uint32_t count;
    struct check {
        uint64_t position, queue_offset, next_ms;
        struct producer whom; /* It counts if `is_asked` is set. */
        const uint8_t *bytes; /* the half message, lent until it was asked */
        uint32_t size, class_index;
        bool is_asked;
        bool busy; /* somebody is there, but has too much to answer, or the sender is awaited */
    } items[CHECKS_AT_ONCE];
};

/* "true" in TRAN_MSG. One that a consumer gives back still says so, and is no new one. */
static inline bool is_half(const struct known_properties *properties, int32_t reconsume_times)
{
    return str_is(known_value(properties, KNOWN_HALF), "true") &&
           (reconsume_times == 0 || !known_has(properties, KNOWN_DELAY));
}
/* A decision as an entry of kind CMD_HALF_END, with the message as it goes to its queue; `m` NULL: rolled back. */
struct buf *half_end_pack(const struct front *f, const struct half *h, enum half_outcome outcome,
                          const struct message *m, uint64_t due_ms);

/* When a new half is looked at for the first time. `properties`: the sender may want it later than usual. */
uint64_t check_first_ms(const struct front *f, struct str properties, uint64_t now_ms);

/* A new leader does not know the producers yet: they come within a minute. Until then it looks for them more often. */
void checks_follow_term(struct checks *c, dl_term_t term, uint64_t now_ms);
/* Returns true if this half message was checked before, and its next check is beyond the longest check interval. */
bool check_is_too_far(const struct transactions *transactions, const struct half *h, uint64_t now_ms);
/* The message is needed to go on with this half: somebody can be asked, or it may be given up. */
bool check_needs_message(const struct transactions *transactions, const struct half *h);
/* Note that this half is due, and who is asked. `bytes` NULL: nobody. */
void checks_add(struct checks *c, const struct half *h, const uint8_t *bytes, uint64_t now_ms);
/* Put it into the log; when that is done, checks_ask. */
void checks_propose(struct checks *c, struct proposals *proposals, proposed_fn done, void *ctx);
void checks_ask(const struct checks *c);

/* It was asked for long enough, and there is a place for it. `half` is its message, in the stored form. */
bool half_is_hopeless(const struct front *f, const struct half *h, const struct message *half);
/* Put it away: `m` is the half message. */
void half_give_up(const struct transactions *transactions, const struct half *h, struct message *m,
                  proposed_fn done, void *ctx);
/* Returns true if this message of TOPIC_GIVEN_UP has PROPERTY_TRACKED. */
bool copy_is_tracked(const struct message *copy);
/* Returns true if the transaction of such a message is given up now. `copy` needs its position and queue offset. */
bool copy_is_given_up(const struct state *state, const struct message *copy);

#endif
