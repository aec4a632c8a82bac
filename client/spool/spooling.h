/*
 * spooling.h - what the files of the local spool share. From the lowest:
 *
 *   spool/          the files
 *   spool_rounds    slots and lanes as the client's thread sees them; a worker goes to the disk for them
 *   spool_lookup    is the topic there, new, unknown, or is nobody there to say?
 *   spool_pins      in which lane the records of a static topic's queue wait
 *   spool_layouts   the queues of each topic, which stay while broker groups come and go
 *   spool_retired   which broker groups are retired, and where records go then
 *   spool_epochs    which sends of mqspool's clients may have chosen their queues by different routes
 *   spool_barrier   when the queues of a topic change, new messages wait until the replayed ones are consumed
 *   spool_intake    which sends go into the spool, and which of them wait for it to drain
 *   spool_routing   sends that have no queue yet
 *   spool_replay    out of the spool
 *   spooler         beginning and end, adopting slots, the program's calls
 *
 *   send without a route --> lane of its topic --queue chosen--+
 *                                                              v
 *   send that has failed, or must not overtake --------> lane of its broker group --> line --> broker
 *                                                              +--refused for good--> set aside
 *
 * A slot is a folder that one client owns. A lane has the records of a slot that wait for one broker group, or for the
 * route of one topic. A round is one job of the worker, with all that a slot has to write and read just then.
 *
 * Brokers recognize a repetition only within their group. So a record leaves only from the lane of a group, and never
 * changes to another one; only a static topic's record follows its queue, and a retirement moves keys.
 *
 * Everything is [loop], except where it says otherwise.
 */
#ifndef CLIENT_SPOOLING_H
#define CLIENT_SPOOLING_H

#include "client/spool/spooler.h"
#include "client/spool/store/note.h"
#include "client/spool/store/store.h"
#include "common/protocol/codes.h"
#include "common/protocol/full_topic.h"
#include "common/runtime/worker.h"

#define SPOOL_WINDOW 1024u /* records of one lane in flight */

TAILQ_HEAD(sending_list, sending);

/* Records on their way to the disk. Each piece is one write. */
struct pile {
    struct bld *pieces;
    uint32_t count, cap;
};

/* A record that has been read, until it and all before it have left. */
struct replayed {
    struct call call; /* first */
    struct lane *lane;
    struct buf *run; /* of which the record is a part; NULL: junk, which is passed over */
    struct spool_record record;
    uint64_t segment;
    uint32_t end;
    int32_t queue_id; /* to which it is sent: the record's, unless a group is retired */
    enum { REPLAY_WAITS, REPLAY_FLIES, REPLAY_DONE } state;
    TAILQ_ENTRY(replayed) link;
};

/* What one round does for a lane. */
struct chores {
    struct pile records;
    uint64_t messages, bytes;    /* of those */
    struct sending_list senders; /* who wait for them to be on the disk */
    uint64_t done_segment;       /* 0: nothing more is done */
    uint32_t done_offset;
    bool handed_on;  /* some that are done were put into another lane or aside, in this same round */
    uint32_t wanted; /* records to read */
};

struct lane {
    struct slot *slot;
    struct spool_lane *files; /* the worker's, but for name and `unrouted` */
    uint64_t messages, bytes;
    uint64_t oldest_ms; /* when its first record was spooled; 0: not known */
    bool given_up;      /* localSpoolGiveUp names it */
    bool halted;        /* the store is broken, and the next record would have to be written again */
    TAILQ_ENTRY(lane) link;

    /* spool_rounds.c */
    struct chores next, now; /* `now` is the worker's while in_round */
    bool in_round, unread;
    struct {
        int append_rc, read_rc;
        bool unread;
        struct spool_run run;
        struct err err;
    } outcome; /* the worker's while in_round */

    /* spool_intake.c; only in lanes of the own slot */
    struct sending_list held; /* newer sends that wait in memory for the lane to drain */
    uint64_t moved_ms;        /* when a record has left it last; 0: the last attempt has failed */
    uint64_t credit;          /* messages that have left, and for which none has come in */
    bool awaits_full_topic; /* The group is up, but has refused the last attempt because its topic is full. */

    struct barrier *barrier; /* spool_barrier.c; NULL unless the lane waits there */

    /* spool_replay.c */
    TAILQ_HEAD(, replayed) window;
    struct replayed *unsent; /* all before it fly or are done */
    struct group *via;       /* All records in flight were sent there. */
    uint32_t window_count, flying, errors;
    uint32_t move_waits; /* See MOVE_WAITS_MAX. */
    uint64_t window_bytes, paused_until_ms, asked_ms;
    bool proven;               /* the last answer was good, or a refusal for good, so many may fly */
    bool asking;               /* for the route of its topic */
    uint32_t retirements_seen; /* the spooler's count when nothing was in flight last */
};

struct slot {
    struct job job; /* first */
    struct spooler *spooler;
    struct spool_store *store; /* the worker's while `working`, but for its path */
    TAILQ_HEAD(, lane) lanes;
    uint32_t lane_count;
    struct layout *layouts; /* by topic */
    struct pin *pins;       /* by queue */
    bool layouts_changed;   /* either of them, since they were last given to the store */
    /* As the store was after the last round; but also broken while a round is overdue. */
    struct err broken;
    uint64_t kept_bytes, damages;
    uint64_t free_bytes; /* of the disk after the last round, less the records that are not written yet */
    /* spool_rounds.c */
    struct slot_chores {
        struct buf *note;
        struct pile aside;
        bool count_kept;
        uint64_t bytes;      /* of the new records of all lanes */
        uint64_t free_bytes; /* what the worker finds at the end */
    } next, now;
    struct lane **round; /* the lanes that are in it */
    uint32_t round_count, round_cap;
    bool working, wanted, lost; /* lost: a write of this round has failed */
    bool repeat;                /* it has failed with ERR_AGAIN, and must be run again */
    struct timer soon, overdue;
    TAILQ_ENTRY(slot) link;
};

struct spooler {
    struct lmq_client *client;
    const struct spooler_ops *ops;
    struct spool_disk *disk;
    struct worker *worker;
    TAILQ_HEAD(, slot) slots; /* from the newest records to the oldest */
    struct slot *own; /* the first of them, which takes new messages; the others are adopted and only drain */
    void (*on_run)(struct lane *l, const struct spool_run *run); /* a round has read it; lent */
    void (*on_round)(struct slot *slot);                         /* a round is over */
    struct sending_list out;                                     /* the sends that lines have, oldest first */
    struct route_queue *route_queues;                            /* by topic */
    lmq_spool_counters counters;                                 /* those that count since the start */
    int64_t allowance; /* thousandths of messages that may be replayed */
    uint64_t allowance_ms;
    struct timer tick, look;
    LIST_HEAD(, drain_wait) drain_waits;
    struct adoption *adoption; /* under way, or NULL */
    bool ticking, stopped;
    uint64_t replayed_ms;  /* when a PIN_LAYOUT or PIN_SHOWN was last set or read */
    struct epochs *epochs; /* by topic */

    /* spool_retired.c */
    LIST_HEAD(, inquiry) inquiries;
    /* It is retired_is_known, for the layouts, on which spool_retired.c depends. */
    bool (*is_retired)(const struct spooler *sp, const char *group);
    uint32_t retired_count; /* groups that are known to be retired */
    uint32_t awaited_count; /* inquiries for whose answers messages wait */
    uint32_t retirements;   /* learned since the start */
};

static inline uint64_t spooler_now_ms(const struct spooler *sp)
{
    return loop_now_ms(sp->client->loop);
}

/* Answers after which the same request may succeed later, and which are not about its topic alone. */
static inline bool spool_answer_passes(const struct remoting_cmd *answer)
{
    return answer->code == RC_SYSTEM_ERROR || answer->code == RC_SYSTEM_BUSY ||
           (answer->code == RC_SERVICE_NOT_AVAILABLE && !says_topic_is_full(answer));
}

/* ---- spool_rounds.c ---- */

/* Takes over the store and its lanes. The first slot becomes sp->own. */
struct slot *slot_new(struct spooler *sp, struct spool_store *store);
/* It has no lanes any more, and does not work. */
void slot_free(struct slot *slot);
/* There is something in `next` of the slot or of one of its lanes. */
void slot_work_soon(struct slot *slot);
/* The worker has ended: do what is left, on this thread. */
void slot_finish(struct slot *slot);
struct lane *lane_find(const struct slot *slot, struct str name, bool unrouted); /* NULL: none */
/* Made if need be. A lane of an adopted slot has a twin in the own one, where newer messages wait for it. */
struct lane *lane_get(struct slot *slot, struct str name, bool unrouted);
void lane_free(struct lane *l);
/* Every record has left it. */
bool lane_is_empty(const struct lane *l);
/* Put the record at the end of its lane with the next round. Returns the lane. */
struct lane *slot_append(struct slot *slot, const struct spool_record *r);
void slot_set_aside(struct slot *slot, const struct spool_record *r);
/* Does localSpoolGiveUp name this broker group or topic? */
bool spooler_has_given_up(const struct spooler *sp, struct str name);

/* ---- spool_lookup.c ---- */

enum lookup_outcome {
    LOOKUP_FOUND,    /* `route` is the topic's */
    LOOKUP_NEW,      /* `route` is the template's */
    LOOKUP_NO_TOPIC, /* brokers are up, and none has the topic or would create it */
    LOOKUP_NOBODY,   /* nobody answers, or no broker is up */
};
typedef void (*lookup_fn)(void *arg, enum lookup_outcome outcome, const struct route *route, const char *why);
/* As directory_want. When the client is being closed, the outcome is LOOKUP_NOBODY. */
void spool_lookup(struct lmq_client *c, const char *topic, uint64_t deadline_ms, lookup_fn fn, void *arg);

/* ---- spool_pins.c ---- */

/* Messages of this logical queue wait in the lane of `group`. */
void pin_set(struct slot *slot, struct str topic, int32_t queue_id, struct str group);
/* Returns that group while its lane has messages, else NULL. */
const char *pin_find(const struct slot *slot, struct str topic, int32_t queue_id);
/* Returns the value of the topic's pin of this kind (note.h), or NULL. */
const char *pin_value(const struct slot *slot, const char *topic, int32_t kind);
/* Removes that pin, if there is one. */
void pin_drop(struct slot *slot, const char *topic, int32_t kind);
/* Drops the pins to this group's lane, or all for NULL. */
void pins_drop(struct slot *slot, const char *group);
void pins_write(const struct slot *slot, struct bld *note);
void pins_read(struct slot *slot, struct rd *note);

/* ---- spool_layouts.c ---- */

#define DIGEST_SIZE     9
#define SEVERAL_LAYOUTS "*" /* This equals no digest. */
/* Writes a text that differs between routes or layouts in which a key has different queues. */
void layout_digest(const struct spooler *sp, const struct route *route, char digest[DIGEST_SIZE]);

/* The queues among which sharding keys and selectors choose; NULL: not known. Lent until the next call here.
 * *borrowed: some of its groups may still have to create the topic. */
const struct route *layout_of(const struct slot *slot, const char *topic, bool *borrowed);
/* This is the topic's route now, or, when `borrowed`, that of the template. */
void layout_learn(struct slot *slot, const char *topic, const struct route *route, bool borrowed);
/* A topic that only groups that are down have gets their queues from the route cache, and is not taken for new. */
void layout_take_lookup(struct slot *slot, const char *topic, enum lookup_outcome outcome,
                        const struct route *route);
/* A slot that has none for the topic takes that of another slot, so that a key has the same queue in both. */
void layout_inherit(struct slot *slot, const char *topic);
/* An older slot has records for the same group or topic, or will have when it has chosen their queues. */
bool lane_is_behind(const struct lane *l);
/* The group itself says that it does not have the topic. */
void layout_drop(struct slot *slot, const char *topic, const char *broker);
/* Does a layout give keys to this broker group? An empty topic stands for any. With a lane, only the layouts that it
 * uses count. */
bool layouts_have_group(const struct slot *slot, const char *broker, const char *topic,
                        const struct lane *user);
/* The group is retired: drops it from all layouts that are not in use. */
void layouts_drop(struct slot *slot, const char *broker);
/* Records wait whose order depends on it, so it does not change. */
bool layout_is_in_use(const struct slot *slot, const char *topic);
/* Call it with slot_append: the next owner of the slot needs the layouts that its records were written with. */
void layouts_save(struct slot *slot);
/* Sets the topic's pin of this kind, or removes it for NULL, and has the note written if that changes it. */
void layouts_save_pin(struct slot *slot, const char *topic, int32_t kind, const char *value);
void layouts_load(struct slot *slot);
void layouts_free(struct slot *slot);

/* ---- spool_retired.c ---- */

/* A lane waits for this group. Finds out, at most once a second, whether that is retired. */
void retired_ask(struct spooler *sp, const char *group);
/* The same for the groups of a topic's layout that its route does not offer. Returns true if a message with a sharding
 * key must wait for the answers. */
bool retired_check_topic(const struct slot *slot, const char *topic);
bool retired_is_known(const struct spooler *sp, const char *group);
/* Returns true if the topic's layout gives keys to a retired group. */
bool retired_moves_keys(const struct slot *slot, const char *topic);
/* Returns true if the lane is a retired group's, or uses a layout that has one. */
bool retired_concerns(const struct lane *l);
/* Returns true if the record's sharding key alone has chosen its queue, so that it can choose again. */
bool retired_follows_key(const struct spooler *sp, uint32_t record_flags);
/* Returns the queue for an ordinary topic's record without the retired groups. No broker: none is known. */
struct queue_at retired_successor(const struct lane *l, const struct spool_record *r, const char *topic);
/* Drops the retired groups from the own layouts, where these are not in use. */
void retired_leave_layouts(struct spooler *sp);
/* Forgets the answers that nothing needs any more; all of them if the spooler has stopped. */
void retired_forget(struct spooler *sp);

/* ---- spool_epochs.c ---- */

/* mqspool gives a client this route, or for NULL the queues that stand in for an unknown topic's. */
void epochs_note_shown(struct spooler *sp, const char *topic, const struct route *route);
/* mqspool writes or replays a record of the topic. Returns the current epoch. */
int32_t epochs_note_record(struct spooler *sp, const char *topic);
/* Returns for how long mqspool must still withhold its answer to a spooled send. */
uint32_t epochs_settling_ms(struct spooler *sp, const char *topic);
/* Returns true if a new send must go through the topic's lane. */
bool epochs_must_spool(struct spooler *sp, const char *topic);
/* Returns true if the record has no epoch, or the one that was opened last. */
bool epochs_is_open(struct spooler *sp, const char *topic, const struct spool_record *r);
/* Lets the record's epoch go to the brokers. Unless the topic `is_ordered`, this change begins no further ones. */
void epochs_open(struct spooler *sp, const char *topic, const struct spool_record *r, bool is_ordered);
/* Returns the route that mqspool would show now, which the caller frees, or NULL. */
struct route *epochs_route(const struct spooler *sp, const char *topic);
void epochs_free(struct spooler *sp);

/* ---- spool_barrier.c ---- */

/* Call this when a broker has stored a record of the lane. */
void barrier_note_replay(const struct lane *l, const struct spool_record *r);
/* Returns true if the send, which has its queue, could overtake replayed messages. */
bool barrier_is_needed(struct spooler *sp, const struct sending *s);
/* Returns true while the next record in this lane of a topic must wait, and asks the brokers as needed. */
bool barrier_holds(struct lane *l, const struct route *layout);
/* Withdraws the lane's questions, and forgets the answers. */
void barrier_release(struct lane *l);

/* ---- spool_intake.c ---- */

/* Into the lane of its topic, without a queue. `why` it has none. */
void intake_unrouted(struct sending *s, const char *why);
/* So many messages have left this lane, of whatever slot. 0: an attempt has failed. */
void intake_note_moved(const struct lane *l, uint32_t messages);
/* An attempt has failed, and only because the record's topic is full. */
void intake_note_full_topic(const struct lane *l);
/* Let go the held sends whose turn or time has come. */
void intake_review(struct lane *l);
/* Returns true if all held sends of the lane can choose their queues anew. */
bool intake_can_choose_again(const struct lane *l);
/* Notes it if the group has refused this call because a topic is paused for a retirement. */
void intake_note_pause(struct group *g, const struct call *call);
/* Its first record is older than localSpoolMaxAgeSeconds. */
bool lane_is_too_old(const struct lane *l);

/* ---- spool_replay.c ---- */

void replay_take_run(struct lane *l, const struct spool_run *run);
/* Do for the lane whatever can be done now. */
void replay_advance(struct lane *l);
/* Forget all that was read; none of it flies afterwards. */
void replay_drop(struct lane *l);

#endif
