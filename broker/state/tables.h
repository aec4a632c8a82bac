/*
 * tables.h - THE list of replicated tables, and what each of them can do, so that the rest of the state need not know
 * which there are. Private to broker/state; loop thread.
 *
 * A table is one file, modelled on groups.c, and its name in TABLES. The file ends with the table's row: the commands
 * that change it, the letter of its checkpoint records, and its functions. Applying, loading, digest, closing, and the
 * deletion of topics and groups then include it.
 *
 * A table with data of its own has a member in struct state (internal.h). Each of its commands is a message in
 * proto/command.proto with a number in command.h, and belongs to a new level (levels.h). What the front may read of the
 * table is declared in state.h; docs/internals/formats/state.md describes its records.
 */
#ifndef BROKER_STATE_TABLES_H
#define BROKER_STATE_TABLES_H

#include "broker/state/base/command.h"
#include "broker/state/base/record.h"
#include "proto/command.pb-c.h"

struct state;
struct entry;
struct topic_rec;
struct light_queue;
struct message;
struct topic;

/* A kind of log entries. */
struct command {
    enum cmd_kind kind; /* 0: none */
    uint32_t level;     /* the first one that allows it */
    const ProtobufCMessageDescriptor *body;
    bool carries; /* stored messages follow the body: struct entry, `messages` */
    /* Change the table, or refuse(). Must depend on nothing but the state and the entry (apply.c). */
    void (*apply)(struct state *s, const struct entry *e, const ProtobufCMessage *msg);
};
#define COMMAND(type) &ledgermq__command__##type##__descriptor

#define COMMANDS_MAX 6u /* of one table */

/* A change of a group's committed offset that POP consumption has not caused. */
struct offset_move {
    enum offset_move_kind {
        OFFSET_ADVANCED, /* A consumer has committed the same offset or a greater one. */
        OFFSET_RESET,    /* An operator has set it, or a consumer has moved it backwards. */
        OFFSET_REMOVED,
    } kind;
    struct topic_rec *topic;
    struct str group;
    uint32_t queue_id;
    uint64_t offset;
    bool is_by_operator; /* of OFFSET_RESET */
};

/* An operator's reset of one group on one topic. */
struct group_reset {
    struct str group;
    uint32_t topic_uid;
    Ledgermq__Command__OffsetReset *const *queues;
    size_t count; /* 0: all the topic's lite topics are reset. */
};

/* What a table does not need is left out. */
struct table {
    char letter;      /* first byte of its checkpoint keys */
    const char *name; /* for messages to people */
    struct command commands[COMMANDS_MAX];
    /* Sizes of the numbers behind the letter: "42" is a u32, then a u16. The first is the uid of the topic to which the
     * record belongs; when the topic is deleted, such records go by themselves (remains.h). */
    char numbers[4];
    /* Take one record of the checkpoint: the rest of the key behind the letter, and the fields. ERR_DAMAGED. */
    int (*load)(struct state *s, struct rd *key, struct rd *value);
    /* A number that is equal on all replicas, and differs when anything in the table does. */
    uint64_t (*digest)(const struct state *s);
    /* A flush begins: put the records of what has changed, unless that was done when it did. */
    void (*flush)(struct state *s);
    /* Free the table; the checkpoint keeps it. */
    void (*release)(struct state *s);
    /* The topic is being deleted: forget what belongs to it. Its records in the checkpoint are not your business. */
    void (*drop_topic)(struct state *s, struct topic_rec *t);
    /* A message that has waited is now stored in its topic, and may name light queues. */
    void (*dispatch)(struct state *s, const struct topic *t, const struct message *m, uint64_t position);
    /* The light queue is being deleted, at this time of the leader's clock. */
    void (*drop_light_queue)(struct state *s, const struct light_queue *q, uint64_t now_ms);
    /* A migration from a running RocketMQ is committed at this log position. */
    void (*end_live_migration)(struct state *s, dl_pos_t position, uint64_t now_ms);
    /* A static piece opens after a change of history at this time, and may have the offsets of a lost one. */
    void (*replace_piece)(struct state *s, const struct topic *t, uint32_t queue_id, uint64_t changed_ms);
    /* TOPIC_PUT gives the topic other numbers of queues. */
    void (*recount_topic)(struct state *s, struct topic_rec *t);
    /* The group is being deleted; `clean_offsets`: what it has consumed is to be forgotten as well. */
    void (*drop_group)(struct state *s, struct str group, bool clean_offsets);
    /* A committed offset is about to change. OFFSET_ADVANCED comes only for a topic that has lease queues. */
    void (*move_offset)(struct state *s, const struct offset_move *move);
    /* The group has been created or changed; `is_automatic`: it was created by its first use. */
    void (*put_group)(struct state *s, struct str group, bool is_automatic);
    /* An operator is resetting a group. */
    void (*reset_group)(struct state *s, const struct group_reset *reset);
    /* The offsets so far come from a level below LEVEL_OWED, or from an import. */
    void (*adopt_offsets)(struct state *s);
};

/* Loaded in this order, since later records name what earlier ones made; released in the opposite order. */
#define TABLES(row)                                                                                         \
    row(meta) row(migration) row(remains) row(topics) row(groups) row(blocks) row(queues) row(journal)      \
        row(tombstones) row(offsets) row(dispositions) row(filter_history) row(locks) row(agenda)           \
            row(recalls) row(halves) row(needed) row(outcomes) row(repeats) row(age) row(range) row(totals) \
                row(overrides) row(bans) row(drains) row(resizes) row(accounts) row(request_modes)          \
                    row(lease_queues) row(lease_pages) row(light) row(lite_subscriptions) row(quotas)       \
                        row(readers) row(history_change) row(pop_filters) row(peer_groups) row(archive)     \
                            row(archive_objects) row(archived_topics) row(static_topics)                    \
                                row(deleted_static_topics) row(retention) row(catalogue) row(receipts)      \
                                    row(identity) row(claim_marks) row(carried) row(last_due)               \
                                        row(redeliveries)

#define TABLE_DECLARE(name) extern const struct table name##_table;
TABLES(TABLE_DECLARE)
#define TABLES_MAX 56u
extern const struct table *const tables_all[]; /* NULL at the end */

/* Whose kind it is; NULL: this program does not know it. */
const struct command *tables_command(uint32_t kind);

/* Load all tables from the checkpoint. ERR_DAMAGED names the record. */
int tables_load(struct state *s, struct err *err) MUSTCHECK;
void tables_flush(struct state *s);
uint64_t tables_digest(const struct state *s);
void tables_release(struct state *s);
/* A checkpoint key for people: "l/12/3/group", unprintable bytes as \xNN. Cut when it does not fit. */
void tables_key_text(struct str key, char *out, size_t out_size);

/* ---- tables_drop.c ---- */
void tables_drop_topic(struct state *s, struct topic_rec *t);
void tables_dispatch(struct state *s, const struct topic *t, const struct message *m, uint64_t position);
void tables_drop_light_queue(struct state *s, const struct light_queue *q, uint64_t now_ms);
void tables_end_live_migration(struct state *s, dl_pos_t position, uint64_t now_ms);
void tables_replace_piece(struct state *s, const struct topic *t, uint32_t queue_id, uint64_t changed_ms);
void tables_recount_topic(struct state *s, struct topic_rec *t);
void tables_drop_group(struct state *s, struct str group, bool clean_offsets);
void tables_move_offset(struct state *s, const struct offset_move *move);
void tables_put_group(struct state *s, struct str group, bool is_automatic);
void tables_reset_group(struct state *s, const struct group_reset *reset);
void tables_adopt_offsets(struct state *s);

#endif
