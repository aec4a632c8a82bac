/*
 * internal.h - what the files of broker/state share, and no other room sees.
 *
 * apply.c takes entries to the table whose commands they are. Each table has a file (tables.h), which reports what it
 * changes to the delta (delta.h) as checkpoint records (record.h). Nobody else writes the table.
 *
 * Order never matters: no result, record or digest depends on the order in which a hash table is walked.
 */
#ifndef BROKER_STATE_INTERNAL_H
#define BROKER_STATE_INTERNAL_H

#include "broker/state/archive/archive.h"
#include "broker/state/base/bloom.h"
#include "broker/state/base/compact.h"
#include "broker/state/base/hash.h"
#include "broker/state/base/ranking.h"
#include "broker/state/base/sorted.h"
#include "broker/state/base/timeline.h"
#include "broker/state/catalogue/identity.h"
#include "broker/state/checkpoint/delta.h"
#include "broker/state/index/block_cache.h"
#include "broker/state/index/qindex.h"
#include "broker/state/light/store.h"
#include "broker/state/migration/migration.h"
#include "broker/state/readers/history_change.h"
#include "broker/state/readers/peer_groups.h"
#include "broker/state/readers/tombstones.h"
#include "broker/state/retention/retention.h"
#include "broker/state/state.h"
#include "broker/state/static/static.h"
#include "broker/state/tables.h"
#include "broker/state/tables/dispositions.h"
#include "broker/state/tables/remains.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"

#define QUEUES_PER_COMMAND 1024u /* bits of state_result.mask */
#define LOADS_MAX          256u  /* index blocks being read */

/* Each is known to its table's file only. */
struct group_rec;
struct group_cursors;
struct cursors;
struct lock;
struct lease_queue_rec;
struct half_rec;
struct half_group;
struct outcome_block;
struct packed_rows;
struct repeat_row;

#define HALF_TABLES    64u
#define OUTCOME_BLOCKS 16384u
#define RECALLS_MAX    65536u

/* See needed.c. Both timelines serve as sorted tables, so the fields of their items mean something else here. */
struct needed {
    /* position: where a stretch of the log begins; size: how many messages in it are needed */
    struct timeline stretches;
    /* due_ms: the position that the message had first; position: where it lies now */
    struct timeline moved;
};

/* See outcomes.c. */
struct outcomes {
    struct outcome_block *blocks[OUTCOME_BLOCKS]; /* the one of number n at n % OUTCOME_BLOCKS, or NULL */
    uint64_t end;                                 /* behind the newest one */
    uint64_t decided;                             /* decisions so far */
    uint32_t kept;                                /* so many of the newest decisions are known at least */
};

/* See recalls.c. */
struct recalls {
    uint64_t *positions; /* the one of number n at n % RECALLS_MAX; NULL: there was never one */
    uint64_t end;        /* behind the newest one */
};

/* See repeats.c. Rows first..end-1 are in the full `blocks`, and then in `open`. */
struct repeats {
    uint32_t *newest; /* NULL: there was never a row */
    struct packed_rows **blocks;
    struct repeat_row *open;
    uint64_t first, end;
    uint64_t since;        /* rows before it do not count, however large the window has become */
    uint64_t digest;       /* of all rows there ever were */
    uint32_t window;       /* so many of the newest rows count */
    struct bloom repeated; /* names of rows that came as repetitions */
    struct bloom all;      /* names of the rows before `all_end`, repetitions or not */
    uint64_t all_end;      /* `all` lacks the rows from this number on */
    bool dirty;            /* the newest block has rows that are not in the delta */
};

struct totals {
    uint64_t now[TOTALS], written[TOTALS]; /* written: to the checkpoint */
};

/* See accounts.c. */
struct accounts {
    struct sorted subjects; /* owns its items */
    uint32_t rule_count, super_count;
    uint64_t edition;
};

/* See traffic.c. */
struct traffic_list {
    bool watched;
    uint64_t from_ms;
    struct traffic *rows; /* at most one for each topic */
    uint32_t count, cap;
    struct notice *notices; /* a ring of NOTICES_KEPT; NULL before the first */
    uint64_t notice_count;
};

/* See broker/state/leases. */
#define LEASE_OUTCOMES 4096u
struct lease_table {
    struct lease_queue_rec *queues;  /* A hash table. */
    struct lease_queue_rec *dirty;   /* The list of those that have changed since the last flush. */
    uint32_t count;                  /* Leases in all queues. */
    uint32_t budget;                 /* See state_lease_set_budget; 0 means none. Apply never reads it. */
    uint64_t time_ms, saved_time_ms; /* The greatest lease time of an entry, and the one last flushed. */
    /* This replica's estimate of the lease time: it was applied_ms at mono_ms. Apply never reads it. */
    struct lease_clock {
        uint64_t applied_ms, mono_ms;
        dl_term_t leader_term;
        bool has_news; /* An entry has stated the time since, even if the same as before. */
    } clock;
    uint8_t outcomes[LEASE_OUTCOMES]; /* Of the steps of the last entry. */
};

/* See dispositions.c. */
struct dispositions {
    struct disposition_rec *queues; /* a hash table */
    uint32_t count;                 /* of their ranges */
};

/* See filter_history.c. */
struct filter_histories {
    struct filter_history *rows; /* a hash table */
    uint64_t bytes;
    bool overflowed;
};

/* See readers.c. */
struct known_readers {
    struct known_reader *rows;               /* a hash table */
    struct light_reader_count *light_counts; /* a hash table, derived from the rows */
    uint32_t mark_count;
};

struct topic_rec {
    struct topic t; /* first: the public view */
    struct queue *queues;
    uint32_t traffic_at; /* its row in state.traffic, counted from 1; 0: none */
    struct last_send {   /* It is kept only by a group that has a catalogue. */
        dl_index_t index;
        uint64_t store_ms;
        bool is_unsaved;
    } last_send;
    uint64_t last_due_ms;                 /* See agenda.c. */
    struct cursors *cursors;              /* of all groups on this topic */
    struct cursors *found_cursors;        /* the last of them that was searched for, or NULL */
    struct lock *locks;                   /* of its queues: a hash table */
    struct lease_queue_rec *leases;       /* of all groups on this topic: a list */
    uint32_t fifo_lease_queues;           /* So many of them are consumed in order. */
    struct disposition_rec *dispositions; /* of all groups on this topic: a list */
    uint32_t filter_history_count;        /* of all groups on this topic */
    struct archived_topic *archived;      /* It is NULL until the archive has some of it. */
    struct sorted bans, modes;            /* its rows in state.bans and state.request_modes */
    UT_hash_handle by_uid;
    struct topic_rec *orderly_prev, *orderly_next; /* They link state.orderly_topics, or are NULL. */
};

/* See topics_find.c. Zeroed memory is empty; free(slots). */
struct topic_index {
    struct topic_slot *slots;
    uint32_t count, cap;
};

struct notify {
    void (*fn)(void *arg);
    void *arg;
};
struct notify_list {
    struct notify *items;
    uint32_t count, cap;
};

/* See age.c. */
struct age {
    struct timeline marks; /* a sorted table. due_ms: position of a message; position: when it was stored */
    uint64_t marked_ms;    /* time of the last of them */
};

/* See journal.c. */
struct journal {
    struct journal_page *oldest, *newest;
    uint64_t next_number;
    uint32_t page_count;
    bool full; /* takes no rows until pages have gone */
};

/* See tidy.c. */
struct tidy {
    bool busy;
    dl_pos_t upto, done; /* where the log began when this round, and the last one that is over, did */
    uint32_t first_slot; /* the least of the queues visited */
    uint32_t queue_id;   /* visited next, */
    char topic[TOPIC_NAME_MAX + 1]; /* of this topic */
};

/* Rows on their way into the key index, see keys.c. */
#define NEW_KEYS_MAX 4096u
struct new_keys {
    uint32_t count;
    uint8_t buckets[NEW_KEYS_MAX];
    struct index_row rows[NEW_KEYS_MAX];
};

struct archive_source;
struct flush;
struct remains;
struct piece;
struct load;

/* Of the sends in the shared entry that was applied last (messages.c). */
struct shared_results {
    struct shared_result *list;
    uint32_t count, cap;
    char *remarks; /* Those of refused sends, each with its NUL. */
    uint32_t remark_bytes;
};

struct state {
    struct checkpoint *checkpoint;
    struct worker *worker;             /* NULL after state_stop */
    const struct table *const *tables; /* tables_all */

    struct topic_index topics_by_name;
    struct topic_rec *topics_by_uid;
    struct topic_rec *orderly_topics; /* It lists all with orderly consumers, and some that had them. */
    struct topic_rec *keys; /* its queues are the key index; in no table of topics. NULL below LEVEL_SEARCH */
    struct group_rec *groups;
    struct sorted topic_names, group_names;
    struct sorted overrides, bans, drains; /* these own their items */
    struct sorted resizing;                /* topics whose resize is not done */
    struct sorted static_topics, deleted_static_topics;
    struct cursors *cursors;
    struct group_cursors *group_cursors;
    uint32_t topic_count, group_count, queue_count, cursor_count, offset_count, lock_count;
    uint64_t locks_expire_ms; /* no lock expires before: saves looking for some, and changes nothing else */
    uint32_t level;           /* whose rules hold from here on */
    const struct limits *limits; /* of that level */
    uint32_t next_uid;
    struct walks walks; /* of those who go through a table */
    uint64_t clock_ms;  /* see meta.c */
    struct data_version topics_version, groups_version;
    struct state_changes changes;
    uint64_t offsets_edition; /* see state_offsets_edition */
    uint64_t offset_removals;

    struct block_cache *cache;
    uint32_t next_slot; /* local to this replica: not part of the digest */

    struct dl_place place;   /* in the log, behind the newest entry applied */
    dl_index_t checkpointed; /* the newest entry in the checkpoint */
    dl_pos_t checkpointed_end;
    dl_pos_t log_begin; /* messages before it are gone */
    dl_pos_t kept_from; /* see range.c; the files may go later */
    struct age age;
    struct tidy tidy;
    struct delta delta;
    struct journal journal;
    uint64_t *dirty_queues; /* uid << 16 | queue id, each once */
    uint32_t dirty_count, dirty_cap;
    uint64_t dirty_bytes;   /* of the records of dirty queues, about */
    struct flush *flushing; /* NULL = none under way */
    bool flush_needs_room;  /* flushing found the disk full: the next state_flush tries again */
    bool flush_again;
    bool flush_submitted;                 /* flushing has been given to the worker */
    dl_index_t (*log_durable)(void *arg); /* state_opts.log_durable */
    void *log_arg;
    struct notify_list flush_waiters; /* of the next flush */
    struct remains *remains;          /* of deleted topics, the one deleted first at the head */
    struct timeline agenda;
    uint32_t waiting[PARKING_LEVELS_MAX + 1]; /* rows of the agenda by delay level, without transactions */
    struct half_rec *halves[HALF_TABLES];     /* undecided transactions */
    struct timeline half_order;               /* the same by position, at time 0 */
    struct half_group *half_groups;
    struct ranking half_ranking; /* of these groups */
    uint32_t half_count, halves_fresh_count;
    uint64_t half_bytes;
    TAILQ_HEAD(half_list, half_rec) halves_fresh; /* oldest first */
    struct needed needed;
    struct outcomes outcomes;
    struct recalls recalls;
    struct repeats repeats;
    struct new_keys new_keys;
    struct totals totals;
    struct accounts accounts;
    struct sorted request_modes; /* owns its items */
    struct sorted quotas;        /* owns its items */
    struct history_table history;
    struct tombstone_table tombstones;
    struct lease_table leases;
    struct pop_filters_rec *pop_filters; /* a hash table */
    uint64_t pop_filters_bytes;
    uint32_t pop_filters_differing; /* So many records have several filters. */
    struct light_store light;
    struct known_readers readers;
    struct claim_mark *claim_marks; /* a hash table */
    struct dispositions dispositions;
    struct filter_histories filter_histories;
    struct replay_rec *replays; /* a hash table */
    struct peer_groups peer_groups;
    struct retention_state retention;
    struct receipt_row *receipts;                  /* a hash table */
    struct catalogue_table *catalogue;             /* It is NULL until this group has met another. */
    const struct catalogue_hooks *catalogue_hooks; /* So is this. */
    struct cluster_identity identity;
    struct archive_state archive;
    /* A sorted table of carried objects. due_ms: its serial; position: its `from`. */
    struct timeline carried_places;
    uint64_t rewinds;                            /* see state_rewinds */
    const struct archive_source *archive_source; /* It may be NULL. */
    struct migration_state migration;
    /* A sorted table for agenda_settle, until the commit. due_ms: a table position; position: when it is due. */
    struct timeline imported_delays;
    struct traffic_list traffic;
    struct piece *clearing; /* what is being removed of them; NULL = nothing */
    struct load *loads;
    uint32_t load_count;

    struct state_result result;
    struct shared_results shared;
    char remark[512];
    void (*on_arrival)(void *arg, const struct topic *t, uint32_t queue_id, uint64_t max_offset);
    void *on_arrival_arg;
    void (*on_suspect)(void *arg, const struct block_name *block);
    void *on_suspect_arg;
};

/* One entry on its way through apply. */
struct entry {
    dl_index_t index;
    dl_term_t term;
    uint32_t kind, len;
    const uint8_t *body;
    dl_pos_t body_pos;
    /* Of CMD_MESSAGES, and of commands that carry some: */
    struct str messages;
    dl_pos_t messages_pos;
};

/* ---- append.c ---- */
/* Set the result to a refusal. The state must be as if the command had not come, except where the command
 * says it applies in part. */
void refuse(struct state *s, int32_t code, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Append the message, which begins `at` bytes behind the first of the entry, to its queue. The queue exists. */
void append_message(struct state *s, const struct entry *e, uint32_t at, const struct message *m,
                    struct topic_rec *t);
/* The same for a message at this position of which the caller has a summary. */
void append_summarized(struct state *s, dl_pos_t position, const struct message_summary *m,
                       struct topic_rec *t);
/* Wake who waits for messages of the queue: after the last one of a send. */
void tell_arrival(struct state *s, const struct topic_rec *t, uint32_t queue_id);

/* ---- agenda.c ---- */
/* Store the one message of the entry, in the queue of a topic that nobody consumes, and note when it is due. `d` comes
 * with due_ms and half, and gets position and size. False: refused; or it was stored before (repeat_found). */
bool agenda_park(struct state *s, const struct entry *e, struct due *d);
/* Store the one message of the entry in its queue; or park it, when due_ms is not 0. False: refused. */
bool agenda_deliver(struct state *s, const struct entry *e, uint64_t due_ms);
/* Takes a waiting message back, so that it is never delivered. Returns false if its row, which may be NULL, is gone. */
bool agenda_recall(struct state *s, const Ledgermq__Command__DueRef *row);
/* Adds the row of an imported delayed message, for which there must be room. needed_move must follow. */
void agenda_import(struct state *s, const struct message *m, uint64_t position, uint64_t due_ms);
/* Removes that row, if it exists. */
void agenda_settle(struct state *s, uint64_t position);

/* A message for each row of the command, and nothing else; false: refused. */
bool rows_have_messages(struct state *s, const struct entry *e, size_t rows);

/* ---- range.c ---- */
/* Returns true if the entry may delete the log before this position. False: refused. */
bool range_may_forget(struct state *s, const struct entry *e, dl_pos_t before);
/* Deletes it. The position must lie behind the log's start. */
void range_forget(struct state *s, dl_pos_t before);

/* ---- halves.c ---- */
/* Returns true if `count` more undecided transactions fit, be they of this producer group or of new ones. */
bool halves_have_room(const struct state *s, struct str group, uint32_t count);
/* Adds an imported transaction, for which there must be room. needed_move must follow. */
void half_import(struct state *s, const struct half *h, struct str group);
/* Removes the transaction, if it exists, without recording an outcome. */
void half_settle(struct state *s, uint64_t position);

/* ---- needed.c ---- */
/* The log must keep the message at this position from now on. */
void needed_add(struct state *s, uint64_t position);
/* It need not any more: the message was delivered, decided or recalled. `position`: its first one, if it was moved. */
void needed_drop(struct state *s, uint64_t position);
/* The leader has stored the message once more, at `to`. */
void needed_move(struct state *s, uint64_t position, uint64_t to);

/* ---- age.c ---- */
/* A message was stored at this time, at this position. */
void age_note(struct state *s, uint64_t store_ms, dl_pos_t position);
void age_forget(struct state *s, dl_pos_t before);

/* ---- recalls.c ---- */
/* The message at this position was taken back. */
void recall_add(struct state *s, uint64_t position);
/* Was it? False also when RECALLS_MAX others were taken back since. */
bool recalls_forgotten(const struct state *s); /* any */

/* ---- outcomes.c ---- */
/* HALF_UNKNOWN: it is undecided again. */
void outcome_set(struct state *s, uint64_t queue_offset, enum half_outcome outcome);

/* ---- repeats.c ---- */
/* To be called before messages are stored: did the same ones come before? True: they must not be stored again, and the
 * result now says where they lie. Else they are remembered, if their sender wants that, at the place that the result
 * names. `m`: the first message of the entry; `all`: a summary of each, or NULL. `t`: the topic to which they were
 * sent, though they may wait in another one. `half`: of a transaction. */
bool repeat_found(struct state *s, const struct entry *e, const struct message *m,
                  const struct message_summary *all, const struct topic_rec *t, bool half);
/* False: repeat_found will not find these messages, nor will they make it find later ones. That holds as long as it is
 * false for all that are applied before them, too. */
bool repeat_is_possible(const struct state *s, const struct entry *e, const struct message *m,
                        const struct topic_rec *t);

/* ---- totals.c ---- */
void total_add(struct state *s, enum state_total what);

/* ---- traffic.c ---- */
/* The topic has got this message; or (NULL) something else about it has changed. */
void traffic_note(struct state *s, struct topic_rec *t, const struct message_summary *m);
void traffic_note_deleted(struct state *s, struct str topic);
void traffic_note_group(struct state *s, struct str group);

/* ---- meta.c ---- */
void level_set(struct state *s, uint32_t level);
/* A change to topics or groups: raise the data version. */
void version_bump(struct state *s, struct data_version *v, const struct entry *e);
/* Take over the time that a command carries (its field now_ms), when it is later than the state's. */
void clock_advance(struct state *s, ProtobufCMessage *command);

/* ---- topics.c ---- */
/* Make or change a topic. NULL: refused. */
struct topic_rec *topics_put(struct state *s, const struct entry *e, const Ledgermq__Command__TopicPut *put);
/* The same, but another member may have a static topic of this name. */
struct topic_rec *topics_put_any(struct state *s, const struct entry *e,
                                 const Ledgermq__Command__TopicPut *put);
/* Lets a static topic have at least `count` physical queues; topics_changed must follow. False: refused. */
bool topics_add_queues(struct state *s, struct topic_rec *t, uint32_t count);
/* After a change of its fields: for checkpoint and nameservers. */
void topics_changed(struct state *s, const struct entry *e, struct topic_rec *t);
void topics_delete(struct state *s, const struct entry *e, const Ledgermq__Command__TopicDelete *del);

/* ---- groups.c ---- */
void groups_put(struct state *s, const struct entry *e, const Ledgermq__Command__GroupPut *put);
void groups_delete(struct state *s, const struct entry *e, const Ledgermq__Command__GroupDelete *del);

/* ---- resizes.c, accounts.c and quotas.c ---- */
struct account;
void resizes_begin(struct state *s, const struct entry *e, const Ledgermq__Command__TopicResize *cmd);
/* Takes over the account's rules. Neither of these two checks anything. */
void accounts_put(struct state *s, const struct account *a);
void accounts_drop(struct state *s, struct str subject);
/* Limits that are all 0 remove the quota. */
void quotas_put(struct state *s, struct str subject, const uint64_t *limits);

/* ---- overrides.c ---- An empty value removes the setting. Both texts must fit struct override. */
void overrides_put(struct state *s, struct str name, struct str value);

/* ---- bans.c and request_mode_table.c ---- The consumer group need not exist. */
struct request_mode;
void bans_put(struct state *s, const struct entry *e, struct str group, const struct topic *t, bool banned);
void request_modes_put(struct state *s, const struct request_mode *mode);
void request_modes_drop(struct state *s, struct str group, const struct topic *t);

/* ---- catalogue/table.c ---- */
/* The tables below the catalogue reach it through these. */
struct catalogue_hooks {
    void (*note)(struct state *s, const char *prefix, struct str name);
    void (*note_member)(struct state *s);
    const char *(*static_holder)(const struct state *s, struct str topic);
    void (*save_send)(struct state *s, const struct entry *e, struct topic_rec *t);
};
/* The present entry changes this object, or the group's own state as a member. */
static inline void catalogue_note(struct state *s, const char *prefix, struct str name)
{
    if (s->catalogue_hooks)
        s->catalogue_hooks->note(s, prefix, name);
}
static inline void catalogue_note_member(struct state *s)
{
    if (s->catalogue_hooks)
        s->catalogue_hooks->note_member(s);
}
/* The present entry accepts a message for this topic, to be delivered now or later. */
static inline void catalogue_note_send(struct state *s, const struct entry *e, struct topic_rec *t,
                                       uint64_t store_ms)
{
    if (!s->catalogue_hooks)
        return;
    if (!t->last_send.is_unsaved)
        s->catalogue_hooks->save_send(s, e, t);
    t->last_send.index = e->index;
    if (store_ms > t->last_send.store_ms)
        t->last_send.store_ms = store_ms;
}
/* Call this before the first entry of a term is applied. */
void catalogue_on_term(struct state *s, dl_term_t term);
/* Records the noted changes, at the end of the entry. */
void catalogue_publish_changes(struct state *s, const struct entry *e);

/* ---- offsets.c ---- The queues exist. */
/* So many more offsets of one group on one topic fit. False: refused. */
bool offsets_have_room(struct state *s, uint32_t count);
/* In memory and in the checkpoint. The group has acknowledged the messages that it passes. */
void offset_put(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id, uint64_t offset,
                struct reset_mark mark);
/* The same, but nobody has acknowledged the messages that it passes: they get the disposition `kind`. */
void offset_pass(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id, uint64_t offset,
                 struct reset_mark mark, enum disposition_kind kind);
/* Returns true if every message below the offset that the group has not acknowledged has a disposition. */
bool offset_is_accounted(const struct state *s, const struct topic_rec *t, struct str group,
                         uint32_t queue_id);
/* Commits the offset that POP consumption has reached. Returns false if it is a new one and does not fit. */
bool offset_follow(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id,
                   uint64_t offset);
/* The group's offset, at most the queue's end. */
uint64_t offset_or_zero(const struct state *s, const struct topic_rec *t, struct str group,
                        uint32_t queue_id);
/* The same, and at least the queue's beginning. Not for apply: that may differ between replicas. */
uint64_t offset_in_queue(const struct state *s, const struct topic_rec *t, struct str group,
                         uint32_t queue_id);

/* ---- topics_find.c ---- */
struct topic_rec *topics_find(const struct state *s, struct str name);
struct topic_rec *topics_find_uid(const struct state *s, uint32_t uid);
void topic_index_add(struct topic_index *index, struct topic_rec *t);
void topic_index_remove(struct topic_index *index, const struct topic_rec *t);
uint64_t topic_index_hash(struct str name);
/* The first topic with that hash, or NULL; its name is not compared. */
const struct topic_rec *topic_index_guess(const struct topic_index *index, uint64_t hash);
/* The same for those who look after all queues: "" and uid 0, which no topic has, find the key index. */
struct topic_rec *owner_find(const struct state *s, struct str name);
struct topic_rec *owner_find_uid(const struct state *s, uint32_t uid);

/* ---- keys.c ---- */
void keys_open(struct state *s); /* unless it is */
/* Index a message of the topic by its UNIQ_KEY and its KEYS; `row` is the one that it has in its queue. */
void keys_add(struct state *s, const struct topic *t, const struct message_labels *labels,
              struct index_row row, uint32_t full_size);
/* Put all rows into their buckets: before these are searched, flushed or compared. */
void keys_settle(struct state *s);

/* ---- load.c ---- */
/* Read `count` blocks of a queue, from place `block` of its directory backwards, until `stops_at` (state thread) wants
 * one; NULL wants the first. Only that block goes into the cache. */
struct load_order {
    uint32_t block, count;
    bool (*stops_at)(void *arg, const uint8_t *block);
    void *stops_arg;
    void (*done)(void *arg, int err);
    void *arg;
};
#define LOAD_BLOCKS_MAX 128u /* the greatest `count`: pulls and flushes wait for the same thread */
int load_blocks(struct state *s, const struct topic_rec *t, uint32_t queue_id,
                const struct load_order *order) MUSTCHECK;

/* ---- locks.c ---- */
/* Grants a lock as CMD_QUEUES_LOCK does, and returns false if another client has it or the table is full. */
bool lock_grant(struct state *s, const Ledgermq__Command__QueuesLock *cmd,
                const Ledgermq__Command__QueueRef *ref);
void locks_drop_queue(struct state *s, struct topic_rec *t, uint32_t queue_id);
/* For remains_free: free at most *left locks of the topic. */
void locks_free(struct topic_rec *t, uint32_t *left);

/* ---- flush.c, load.c ---- Jobs of the state thread. A job belongs to the worker until its `done` is called on the
 * loop thread, so when the state is closed it can only be told so: if it has not begun it does nothing, nobody hears
 * of it, and `done` frees it. */
void flush_abandon(struct state *s);
void loads_abandon(struct state *s);

#endif
