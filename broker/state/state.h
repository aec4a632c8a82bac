/*
 * state.h - the broker's replicated state: topics, groups, consumer offsets, queue locks, and the index of
 * every queue.
 *
 * The same entries give the same state on every replica, whatever the time or the machine. Only state_apply changes
 * it; the front reads through the functions below. This room knows nothing of connections, Raft roles or clocks, and
 * of dledger only core/types.h.
 *
 * The tables are in memory. The checkpoint (checkpoint.h) is their durable copy, and says up to which entry it goes.
 * Apply remembers what it changed; state_flush has the state thread write that. After a crash state_open loads the
 * checkpoint, and the owner applies the log from state_applied() + 1 on.
 *
 * Index rows (24 bytes, little-endian): position of the message u64, size u32, tag hash u32, store time ms
 * u64. RocketMQ's ConsumeQueue row has 20 bytes; ours carries the store time so that searches by time never
 * touch the log. 170 rows make a 4 KiB block. A queue's tail block lives in memory (and in its checkpoint
 * record); full blocks go once, to shared files index/00000000.qx (many queues in one file), found through
 * (queue uid, block number) -> slot in the checkpoint. Derived data: never synced on the way to an ack.
 *
 * All functions: loop thread. Pointers they return are lent until the next state_apply.
 */
#ifndef BROKER_STATE_STATE_H
#define BROKER_STATE_STATE_H

#include "broker/state/base/command.h"
#include "broker/state/base/levels.h"
#include "broker/state/base/names.h"
#include "common/base/err.h"
#include "common/base/walk.h"
#include "common/protocol/durability.h"
#include "common/protocol/message.h"
#include "common/protocol/reserve_time.h"
#include "common/runtime/worker.h"

#define QUEUES_MAX         65536u /* queues in one topic */
#define REPEATS_WINDOW     2000000u /* messages that are known by name, unless a leader wants more or fewer ... */
#define REPEATS_WINDOW_MAX 16000000u /* ... of about 15 bytes of memory each */

#define OUTCOMES_KEPT     1000000u /* decided transactions that are known, unless a leader wants otherwise */
#define OUTCOMES_KEPT_MAX 16000000u

struct state;
struct queue; /* one queue of one topic; see queue_* below */
struct checkpoint;

struct topic {
    char name[TOPIC_NAME_MAX + 1]; /* first, see sorted.h */
    uint32_t name_len;
    uint32_t uid; /* never reused */
    uint32_t read_queues, write_queues, perm, sys_flag;
    bool order;
    bool keeps_place; /* It takes no sends, but see common/protocol/queue_places.h. */
    char filter_type[16];
    char *attributes;           /* JSON object text or NULL */
    bool once;                  /* attribute deduplicate=true: all messages are sent with MESSAGE_ONCE */
    enum durability durability; /* attribute durability: of messages that name none */
    int32_t trace_percent;      /* attribute trace: of its messages clients trace; -1: as the broker says */
    bool is_compacted;          /* attribute cleanup.policy=COMPACTION */
    bool is_paused;             /* attribute paused.for: it takes no sends */
    int64_t reserve_minutes;    /* attribute reserve.time; see topic_reserve_minutes */
    uint32_t queue_count;       /* queues that exist: max ever of read and write */
    struct resize *resize;      /* the last change of its queues (resizes.h), or NULL */
    struct static_topic *static_topic; /* It is NULL for an ordinary topic (static/static.h). */
};

/* What a value of the attribute trace means: "true", "false", or "0%" to "100%". -1: anything else. */
int32_t topic_trace_percent(struct str value);

/* How many queues the topic has for those who read or write. */
static inline uint32_t topic_queues(const struct topic *t)
{
    return t->read_queues > t->write_queues ? t->read_queues : t->write_queues;
}

struct group {
    char name[GROUP_NAME_MAX + 1]; /* first, see sorted.h */
    char *config_json;             /* complete SubscriptionGroupConfig text, unknown fields kept */
    bool consume_enable, consume_broadcast_enable, notify_ids_changed;
    int32_t retry_queues, retry_max_times;
    uint32_t broker_when_slow; /* whichBrokerWhenConsumeSlowly */
};

/* A full block of a queue's index, as all replicas call it. */
struct block_name {
    uint32_t topic_uid, queue_id, number; /* uid 0: a bucket of the key index (keys.h) */
};

struct state_opts {
    struct checkpoint *checkpoint; /* opened by the owner; must outlive */
    struct worker *worker;         /* the state thread */
    uint64_t cache_blocks;         /* full index blocks kept in memory, 1024 */
    /* The last entry that is on the disk of this replica's own log NOW; it falls when the log is cut. Asked
     * whenever a flush is about to begin. NULL: there is no log to wait for. */
    dl_index_t (*log_durable)(void *arg);
    void *log_arg;
};

/* Load everything from the checkpoint (blocking; at start). ERR_DAMAGED when a checksum does not match: the
 * owner may wipe the checkpoint and replay the whole log. ERR_VERSION: a newer program wrote it, and this one must
 * not touch it. */
int state_open(const struct state_opts *opts, struct state **out, struct err *err) MUSTCHECK;
/* Who is told when a block cannot be read, or (NULL) the checkpoint's pairs are damaged. */
void state_on_suspect(struct state *s, void (*fn)(void *arg, const struct block_name *block), void *arg);
/* Before the worker goes: it gets no more jobs. Those it has still report, and the tables can be read. */
void state_stop(struct state *s);
void state_close(struct state *s); /* waits for nothing; flush first if wanted */

/* ---- writing: by the node's apply hook only ---- */

/* Whether stored messages follow a command of this kind (command.h). */
bool state_command_carries(uint32_t kind);

/* What became of an entry, for who proposed it. */
struct state_result {
    int32_t code;       /* 0, or why it was refused: one of RocketMQ's response codes (codes.h) ... */
    const char *remark; /* ... and the reason in words. With code 0: why there was nothing to do, or "" */
    /* CMD_MESSAGES. All messages of a send go to one queue, and have offsets one after the other. */
    uint32_t queue_id;
    uint64_t queue_offset; /* of the first */
    uint64_t position;     /* of the first in the log */
    uint32_t message_count;
    /* They were stored before, and are not again: this is where they lie.
     * CMD_TOPIC_PUT and CMD_GROUP_PUT with create_only: it was there already. */
    bool repeated;
    /* CMD_QUEUES_LOCK: bit i is set when the client now holds the lock of queues[i].
     * CMD_OFFSETS_COMMIT: bit i is set when commits[i] was refused. */
    uint64_t mask[16];
    /* CMD_SHARED, unless it was refused as a whole: what became of each send (messages.h). */
    const struct shared_results *shared;
};
/* Apply the next committed entry: `place` is the one behind it, and its body ends there. The result is lent until the
 * next call. Ends the process when the entry is from a newer program (levels.h). */
const struct state_result *state_apply(struct state *s, struct dl_place place, uint32_t kind,
                                       const uint8_t *body, uint32_t len);
/* Returns the leader's time when it proposed an entry, or 0 if the entry does not tell. */
uint64_t state_entry_time(uint32_t kind, const uint8_t *body, uint32_t len);
/* Messages before this position are not there any more. */
void state_trim(struct state *s, dl_pos_t log_begin);
/* All replicas keep the log from here on, by the newest CMD_LOG_FORGET. 0: from its beginning. */
dl_pos_t state_log_begin(const struct state *s);
/* All messages before this position were stored before store_ms; there may be more of them, up to ten minutes' worth.
 * 0: there are none. now_ms: the same clock as store_ms; what it says is compared with what others said (age.c). */
dl_pos_t state_older_than(const struct state *s, uint64_t store_ms, uint64_t now_ms);
/* Returns the position of a message that is at most ten minutes older than the newest, or 0. */
dl_pos_t state_last_messages(const struct state *s);
/* When the oldest message in the log was stored. That is exact until the log forgets something. Afterwards it is up to
 * ten minutes late, so that no deleted message is newer, and may lie in the future. 0: there never was one. */
uint64_t state_earliest_ms(const struct state *s);
/* Clear away a piece of the index of messages that the log has forgotten. True: there is more to do. */
bool state_tidy(struct state *s);
/* Hand the deltas gathered so far to the state thread (one commit with full sync). At most one flush is under
 * way; others wait and merge. `done` may be NULL; it is also called when the disk is full, while what was to be written
 * waits in memory for the next call. */
void state_flush(struct state *s, void (*done)(void *arg), void *arg);
/* More of the log has reached the disk: a flush that waits for it (state_opts.log_durable) looks again. */
void state_log_moved(struct state *s);
bool state_waits_for_log(const struct state *s); /* a flush does */
uint64_t state_dirty_bytes(const struct state *s);
bool state_flushing(const struct state *s); /* a flush is under way, and not waiting for room on the disk */
dl_index_t state_applied(const struct state *s);      /* in memory */
struct dl_place state_place(const struct state *s);   /* in the log, behind the newest entry applied */
dl_index_t state_checkpointed(const struct state *s); /* durable */
/* A number over all tables and indexes: replicas that have applied the same entries have the same one. */
uint64_t state_digest(struct state *s);

/* What changed since the last call (for registration, wake-ups). Cleared by reading. */
struct state_changes {
    bool topics; /* topic table or data version changed */
    bool groups;
    bool overrides;
    bool migration; /* It has entered another phase. */
    bool quota_deleted;
    bool catalogue; /* or the level that allows it */
};
struct state_changes state_take_changes(struct state *s);
/* Called by apply for each queue that got messages, once per applied entry (wakes pulls that wait). Set once at
 * start. */
void state_on_arrival(struct state *s,
                      void (*fn)(void *arg, const struct topic *t, uint32_t queue_id, uint64_t max_offset),
                      void *arg);

#define TRAFFIC_SIZES 6u
extern const uint32_t
    traffic_sizes[TRAFFIC_SIZES]; /* bytes, ascending: the bounds of rocketmq_message_size */

/* A topic whose messages, offsets or settings have changed since it was last taken (traffic.c). */
struct traffic {
    uint32_t topic_uid;
    uint64_t messages, bytes;
    uint32_t larger[TRAFFIC_SIZES]; /* how many of them were larger than each of traffic_sizes */
};
/* Begin to note it. Messages stored before from_ms do not count: they come from replaying the log. */
void state_watch_traffic(struct state *s, uint64_t from_ms);
/* False: none is left. */
bool state_take_traffic(struct state *s, struct traffic *out);

/* A change that no topic can stand for. They are numbered from 0 on, by each replica for itself. */
#define NOTICES_KEPT 4096u
struct notice {
    enum notice_kind { NOTICE_TOPIC_DELETED, NOTICE_GROUP /* made, changed or deleted */ } kind;
    char name[TOPIC_NAME_MAX + 1];
};
uint64_t state_notice_count(const struct state *s);
/* One of the last NOTICES_KEPT. */
const struct notice *state_notice(const struct state *s, uint64_t number);

/* ---- reading ---- */

/* A message that waits for its time (agenda.c): where it lies in the log. */
struct due {
    uint64_t due_ms; /* wall clock */
    uint64_t position;
    uint32_t size;
    bool half;           /* a transaction that is not decided: its sender is asked then */
    uint8_t level;       /* of its delay; 0: it has a time of its own */
    uint16_t topic_hint; /* It is state_topic_hint of a delayed message's topic, or 0 if that is unknown. */
};
/* Returns a hash of the name that is never 0. Checkpoints store it. */
uint16_t state_topic_hint(struct str topic);
/* The first `max` of the agenda, earliest first; returns how many. */
uint32_t state_agenda(const struct state *s, struct due *items, uint32_t max);
/* The same from this time and position on, of `from`. */
uint32_t state_agenda_from(const struct state *s, const struct due *from, struct due *items, uint32_t max);
uint32_t state_agenda_count(const struct state *s);
/* The message that waited at this position was taken back, and not too long ago (recalls.c). */
bool state_recalled(const struct state *s, uint64_t position);
/* How many messages wait with this delay level, 0 to PARKING_LEVELS_MAX; 0: those with a time of their own. */
uint32_t state_waiting(const struct state *s, uint32_t level);

/* The log may forget what lies before this position: no message in it waits any more, and none ever will (needed.c).
 * Each replica may ask for itself, since what is applied is on the disks of a majority. 0: nothing may go yet, as the
 * group is at a level without MESSAGES_MOVE. */
dl_pos_t state_needed_from(const struct state *s);
/* Where a message lies now that waits for its time or for a decision. `position`: where it was stored first; by that it
 * is known in all tables and to its sender, though the leader may have stored it again since (needed.c). */
dl_pos_t state_lies_at(const struct state *s, uint64_t position);

/* A transaction message whose sender has not decided yet (halves.c). */
struct half {
    uint64_t position, queue_offset; /* in the log; in the queue of half messages. Senders name it by both */
    uint64_t due_ms;                 /* when it is looked at next: its row in the agenda */
    uint64_t since_ms;               /* it is undecided */
    uint64_t missed_ms;    /* since then nobody of its group was there to be asked; 0: somebody was */
    uint32_t size, checks; /* checks: how often its sender was asked */
    const char *group;     /* of producers */
};
enum half_outcome { HALF_UNKNOWN, HALF_COMMITTED, HALF_ROLLED_BACK, HALF_GIVEN_UP };
/* NULL: none at this position is undecided. */
const struct half *state_half(const struct state *s, uint64_t position);
uint32_t state_half_count(const struct state *s);
uint32_t state_half_count_of(const struct state *s, struct str group);
/* Returns how many producer groups have undecided transactions. */
uint32_t state_half_group_count(const struct state *s);
/* The producer group that has the most undecided transactions (place 0), the second most, and so on. NULL: no more. */
const char *state_half_group(const struct state *s, uint32_t place, uint32_t *halves);
/* The first `max` that are undecided, from this position in the log on, the oldest first; returns how many. */
uint32_t state_halves(const struct state *s, uint64_t from, const struct half **halves, uint32_t max);
#define HALVES_AT_ONCE 256u /* the greatest `max` */
/* HALF_UNKNOWN: undecided, or decided long ago (outcomes.c). */
enum half_outcome state_outcome(const struct state *s, uint64_t queue_offset);
/* Of so many of the newest decisions the outcome is known. */
uint32_t state_outcomes_kept(const struct state *s);
/* What somebody is told who decides a transaction that is not undecided: 0, it was decided so before. Or a code, and
 * why: the first decision counts. */
int32_t state_decided(const struct state *s, uint64_t queue_offset, enum half_outcome outcome,
                      const char **why);

/* So many messages are known by name, to find those that are sent twice (repeats.c). */
uint32_t state_repeats_window(const struct state *s);
/* Returns true, and the place in *first, if this send was stored before. Its messages must be well formed. */
bool state_find_repeat(const struct state *s, const struct topic *t, struct str messages,
                       struct state_result *first);

/* Returns a member of the cluster whose static topic forbids an ordinary one of this name here, or NULL. */
const char *state_static_holder(const struct state *s, struct str topic);

/* What has happened since the group began (totals.c). New ones go to the end: the checkpoint has them in this order. */
enum state_total {
    TOTAL_COMMITTED, /* transactions */
    TOTAL_ROLLED_BACK,
    TOTAL_GIVEN_UP, /* put into TRANS_CHECK_MAX_TIME_TOPIC */
    TOTAL_CHECKS,   /* questions to producers */
    TOTAL_REFUSED,  /* half messages: too many were undecided */
    TOTAL_REPEATS,  /* messages that were stored before, and were not again */
    TOTALS
};
uint64_t state_total(const struct state *s, enum state_total what);

struct data_version {
    uint64_t state_version, timestamp_ms, counter;
}; /* state_version = term of the last change */
struct data_version state_topics_version(const struct state *s);
struct data_version state_groups_version(const struct state *s);

/* The level whose rules hold for the log (levels.h). */
uint32_t state_level(const struct state *s);
/* Returns the limits that apply enforces at that level. */
const struct limits *state_limits(const struct state *s);
/* The greatest time that a command carried, ms since 1970; 0 before the first. */
uint64_t state_clock_ms(const struct state *s);

const struct topic *state_topic(const struct state *s, struct str name);
/* Uids count from 1 to the last one, in the order in which topics were made. NULL: it was deleted. */
const struct topic *state_topic_by_uid(const struct state *s, uint32_t uid);
uint32_t state_last_topic_uid(const struct state *s);
const struct group *state_group(const struct state *s, struct str name);
uint32_t state_topic_count(const struct state *s);
uint32_t state_group_count(const struct state *s);
/* The one whose name comes next in ascending order ("" = the first), NULL behind the last. So a table can be walked in
 * pieces: what comes or goes between two of them does no harm. */
const struct topic *state_topic_after(const struct state *s, struct str name);
/* The next `max` at once, which saves a search for each; returns how many there are. */
uint32_t state_topics_after(const struct state *s, struct str name, const struct topic **topics,
                            uint32_t max);
const struct group *state_group_after(const struct state *s, struct str name);
/* The same order by place, counted from 0: the name in a place below the count, and the place of what comes after a
 * name. */
const char *state_topic_name_at(const struct state *s, uint32_t place);
const char *state_group_name_at(const struct state *s, uint32_t place);
uint32_t state_topic_place_after(const struct state *s, struct str name);
uint32_t state_group_place_after(const struct state *s, struct str name);

/* An operator has forbidden the group to read the topic (bans.c). */
bool state_banned(const struct state *s, struct str group, const struct topic *t);
/* Topic and group of each ban, from place 0 on; those of a group follow each other. NULL: no more. */
const struct topic *state_ban(const struct state *s, uint32_t place, struct str *group);

/* A setting that an operator has changed for all replicas (overrides.c). */
#define OVERRIDES_MAX     256u
#define OVERRIDE_TEXT_MAX 127u
struct override {
    char key[OVERRIDE_TEXT_MAX + 1]; /* first, see sorted.h */
    char value[OVERRIDE_TEXT_MAX + 1];
};
const struct override *state_override(const struct state *s, struct str key); /* NULL: none */

/* Committed consumer offset; ERR_NOT_FOUND. */
int state_offset(const struct state *s, struct str group, struct str topic, uint32_t queue_id,
                 uint64_t *offset) MUSTCHECK;
/* Returns true if the group has committed an offset on some queue of the topic. */
bool state_has_offsets(const struct state *s, struct str group, const struct topic *t);
/* Another number after each change of any offset. Replicas do not have the same. */
uint64_t state_offsets_edition(const struct state *s);
/* The same, but only when offsets have been removed. */
uint64_t state_offset_removals(const struct state *s);

/* What an operator's reset leaves at an offset, so that consumers who have not noticed it cannot undo it
 * (broker/messaging/consume/guard.h). */
struct reset_mark {
    dl_index_t entry;  /* of the reset */
    uint64_t offset;   /* that it has set */
    uint64_t until_ms; /* RESET_GUARD_MS after a consumer began there, wall clock; 0: none has yet */
};
#define RESET_GUARD_MS \
    60000u /* longer than a relayed request lives, and than clients take to share out queues */
#define RESET_QUEUES_MAX 16384u /* in one reset: it is applied in one turn of the loop */
/* NULL: the offset has none. A mark goes with the first commit of another offset after its time. */
const struct reset_mark *state_reset_mark(const struct state *s, struct str group, struct str topic,
                                          uint32_t queue_id);

/* Returns true if the group's offset on this piece of a static topic is that of the logical queue. */
bool state_passed_earlier_pieces(const struct state *s, struct str group, const struct topic *t,
                                 uint32_t queue_id);

/* How far one group has read one topic. */
struct progress {
    const struct topic *topic;
    struct str group;
    const struct progress_row {
        uint64_t offset;
        uint32_t queue_id;
        /* In a static topic, offset 0 does not mean that the group is still in an earlier piece. Any other commit or a
         * reset clears it. */
        bool passed_earlier_pieces;
    } *rows; /* of the queues that have an offset, ascending; at least one */
    uint32_t count;
};
/* The group has consumed all of this queue, which the topic must have. Searches no table. */
bool state_progress_at_end(const struct progress *p, uint32_t queue_id, uint64_t *end);
/* Go through the progress of all groups on all topics, or of one group on all topics, or of all groups on one topic:
 * walk_next gives a const struct progress *. */
void state_walk_progress(struct state *s, struct walk *w);
void state_walk_progress_of_group(struct state *s, struct str group, struct walk *w);
void state_walk_progress_on_topic(struct state *s, struct str topic, struct walk *w);

/* An offset from low to high, both included. If they differ, state_load_rows at state_offset_to_load makes the next
 * answer exact. For a position that the log still has, that is `low`. */
struct offset_range {
    uint64_t low, high;
};
/* Returns the offset of the first message that is kept and lies at `position` or behind it, or the queue's end. The
 * topic must have this queue. */
struct offset_range state_offset_at(const struct state *s, const struct topic *t, uint32_t queue_id,
                                    dl_pos_t position);
uint64_t state_offset_to_load(const struct state *s, const struct topic *t, uint32_t queue_id,
                              dl_pos_t position);
/* Returns true if this message is read from the archive. It can be false until its local index block is loaded. */
bool state_is_archived(const struct state *s, struct str topic, uint32_t queue_id, uint64_t offset);
/* Bounds of a queue: its messages have offsets min..max-1. `min` is the `low` of state_offset_at for position 0: right
 * after a deletion or a start it can be up to 169 too low, until its block is loaded
 * (broker/storage/retention/index/min_offsets.h). ERR_NOT_FOUND: no such topic or queue. */
int state_queue_bounds(const struct state *s, struct str topic, uint32_t queue_id, uint64_t *min,
                       uint64_t *max) MUSTCHECK;
/* Returns the mean size of the topic's newest messages, as far as their rows are in memory, or 0. */
uint64_t state_mean_bytes(const struct state *s, const struct topic *t);
/* Returns the sum of the end offsets of the read queues from this one on. */
uint64_t state_offset_sum(const struct state *s, const struct topic *t, uint32_t from_queue);

/* A client of the group has the lock on a queue of the topic: the group consumes it in order. */
bool state_locked(const struct state *s, struct str topic, struct str group);
/* A client of the group has locked this queue and not unlocked it. The lock may have expired. */
bool state_was_locked(const struct state *s, struct str topic, uint32_t queue_id, struct str group);
/* A client of the group has locked this queue, and may have unlocked it since. */
bool state_was_ever_locked(const struct state *s, struct str topic, uint32_t queue_id, struct str group);
/* The client of the group that has the lock on this queue; NULL: none. */
const char *state_lock_holder(const struct state *s, struct str topic, uint32_t queue_id, struct str group);
/* Calls `visit` for each lock on a queue of the topic that has not expired. */
typedef void (*lock_visit_fn)(void *arg, uint32_t queue_id, struct str group, const char *client_id);
void state_visit_locks(const struct state *s, const struct topic *t, lock_visit_fn visit, void *arg);

struct index_row {
    uint64_t position;
    uint32_t size; /* 0: the log has forgotten the message, or compaction has removed it */
    int32_t tag_hash;
    uint64_t store_ms;
};
/* Rows from..from+n-1, n <= max, as many as lie in one block. 0 with *n > 0; ERR_AGAIN when the block must be
 * loaded (call state_load_rows); ERR_NOT_FOUND outside the bounds. */
int state_rows(struct state *s, struct str topic, uint32_t queue_id, uint64_t from, uint32_t max,
               struct index_row *rows, uint32_t *n) MUSTCHECK;
/* When the message was stored, without waiting for a disk: if its row is not in memory, the time of the last row of
 * its block, which is at most 169 messages later. 0 outside the bounds. */
uint64_t state_store_time(struct state *s, struct str topic, uint32_t queue_id, uint64_t offset);
/* The same time or a later one. It sends no request to the archive, so it may be asked of every queue. */
uint64_t state_stored_by(struct state *s, struct str topic, uint32_t queue_id, uint64_t offset);
/* Read the block that holds `offset` on the state worker's reader; done on the loop thread, then state_rows
 * gives it. ERR_BUSY when 256 loads wait. */
int state_load_rows(struct state *s, struct str topic, uint32_t queue_id, uint64_t offset,
                    void (*done)(void *arg, int err), void *arg) MUSTCHECK;
/* RocketMQ's boundaryType. Whatever the leaders' clocks were, no message of a range of time lies outside the two. */
enum seek_boundary {
    SEEK_LOWER, /* the first message stored at that time or later; the queue's max when all are older */
    SEEK_UPPER, /* the last one stored at that time or earlier; the queue's first when all are newer */
};
/* The offset of a message by its time. 0, ERR_AGAIN (load at *offset, and ask again), ERR_NOT_FOUND: no such queue. */
int state_seek_time(struct state *s, struct str topic, uint32_t queue_id, enum seek_boundary boundary,
                    uint64_t store_ms, uint64_t *offset) MUSTCHECK;
/* The row whose message begins at `position`, proving that a message begins there (view by id). Topic and
 * queue come from the message's bytes. 0, ERR_AGAIN (load at *offset), ERR_NOT_FOUND. */
int state_find_position(struct state *s, struct str topic, uint32_t queue_id, uint64_t position,
                        uint64_t *offset) MUSTCHECK;

#endif
