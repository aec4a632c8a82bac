/*
 * command.h - kinds of log entries of the broker and their bodies.
 *
 * What each does is in the table that it changes (tables.h). Numbers are on disk: never reused, never renumbered.
 *
 *   16    MESSAGES, one or more stored messages back to back (message.h, compact.h)
 *   17..  commands, a protobuf message of proto/command.proto each. Those that carry messages (struct command) have
 *         its length before it, u32 little-endian, and stored messages behind it
 *   528   SHARED, stored messages back to back, each of which is a send of its own
 */
#ifndef BROKER_STATE_COMMAND_H
#define BROKER_STATE_COMMAND_H

#include <stddef.h>

#include "common/base/buf.h"
#include "dledger/core/types.h"

#define CMD_SHARED_BIT 512u

enum cmd_kind {
    CMD_MESSAGES = DL_KIND_FIRST_APP,
    CMD_TOPIC_PUT = 17,
    CMD_TOPIC_DELETE = 18,
    CMD_GROUP_PUT = 19,
    CMD_GROUP_DELETE = 20,
    CMD_OFFSETS_COMMIT = 21,
    CMD_QUEUES_LOCK = 22,
    CMD_QUEUES_UNLOCK = 23,
    CMD_LEVEL = 24,
    CMD_MESSAGE_LATER = 25,
    CMD_MESSAGES_DUE = 26,
    CMD_MESSAGE_RECALL = 27,
    CMD_HALF_PUT = 28,
    CMD_HALVES_CHECK = 29,
    CMD_HALF_END = 30,
    CMD_HALF_RESUME = 31,
    CMD_REPEATS_WINDOW = 32,
    CMD_MESSAGES_MOVE = 33,
    CMD_HALF_RESTORE = 34,
    CMD_LOG_FORGET = 35,
    CMD_OUTCOMES_KEPT = 36,
    CMD_SETTINGS_PUT = 37,
    CMD_BAN_PUT = 38,
    CMD_OFFSETS_RESET = 39,
    CMD_DRAIN_CHANGE = 40,
    CMD_DRAIN_COPY = 41,
    CMD_TOPIC_RESIZE = 42,
    CMD_RESIZE_STEP = 43,
    CMD_USER_PUT = 44,
    CMD_USER_DELETE = 45,
    CMD_RULES_PUT = 46,
    CMD_RULES_DELETE = 47,
    CMD_LEASE_STEPS = 48,
    CMD_LEASE_DEAD_LETTER = 49,
    CMD_REQUEST_MODE_PUT = 50,
    CMD_LITE_POP = 51,
    CMD_LITE_ACK = 52,
    CMD_LIGHT_OFFSET = 53,
    CMD_LIGHT_SWEEP = 54,
    CMD_LITE_SUBSCRIBE = 55,
    CMD_MIGRATION_CHANGE = 56,
    CMD_MIGRATION_APPEND =
        57, /* It carries operations (common/protocol/migration.h) instead of bare messages. */
    CMD_QUOTA_PUT = 58,
    CMD_HISTORY_CHANGE = 59,
    CMD_READERS_CHANGE = 60,
    CMD_POP_FILTERS_PUT = 61,
    CMD_PEER_GROUP_PUT = 62,
    CMD_ARCHIVE_BEGIN = 63,
    CMD_ARCHIVE_PROGRESS = 64,
    CMD_ARCHIVE_APPEND = 65,
    CMD_ARCHIVE_REWRITE = 66,
    CMD_STATIC_PUT = 67,
    CMD_RETENTION_TICK = 68,
    CMD_CATALOGUE_START = 69,
    CMD_CATALOGUE_MERGE = 70,
    CMD_CATALOGUE_SHARE = 71,
    CMD_CATALOGUE_INHERIT = 72,
    CMD_CATALOGUE_PRUNE = 73,
    CMD_OUTBOX_RECEIPT = 74,
    CMD_CATALOGUE_CONTACT = 75,
    CMD_CLUSTER_ID_PUT = 76,
    CMD_HISTORY_CONFIRM = 77,
    CMD_NAMESERVERS_ADD = 78,
    CMD_TOPICS_TRIM = 79,
    CMD_LOG_CARRY = 80,
    CMD_DISPOSITIONS_TRIM = 81,
    CMD_FILTER_USE = 82,
    CMD_MESSAGE_SKIP = 83,
    CMD_LITE_SKIP = 84,
    CMD_REDELIVERY = 85,
    CMD_LETTERS_SETTLE = 86,
    CMD_UNKNOWN, /* the first number that is free */
    /* MESSAGES that a replica with ASYNC_FLUSH may acknowledge before it has synced them. From LEVEL_MEMBERS on. */
    CMD_MESSAGES_LAZY = 256 + CMD_MESSAGES,
    /* Each message is applied as if it were an entry of the kind without CMD_SHARED_BIT. From LEVEL_SHARED on. */
    CMD_SHARED = CMD_SHARED_BIT + CMD_MESSAGES,
    CMD_SHARED_LAZY = CMD_SHARED_BIT + CMD_MESSAGES_LAZY,
};

static inline bool command_is_messages(uint32_t kind)
{
    return kind == CMD_MESSAGES || kind == CMD_MESSAGES_LAZY;
}

static inline bool command_is_shared(uint32_t kind)
{
    return kind == CMD_SHARED || kind == CMD_SHARED_LAZY;
}

/* Returns true if the body is nothing but stored messages, of one send or of many. */
static inline bool command_has_only_messages(uint32_t kind)
{
    return command_is_messages(kind & ~CMD_SHARED_BIT);
}

/* Returns true if a producer has brought these messages, for now or for later. */
static inline bool command_is_send(uint32_t kind)
{
    return command_has_only_messages(kind) || kind == CMD_MESSAGE_LATER || kind == CMD_HALF_PUT;
}

/* What ASYNC_FLUSH syncs later. A consumer offset that is lost only makes messages come again. Topics, locks,
 * transactions and timers are synced first in every group. */
static inline bool command_is_lazy(uint32_t kind)
{
    return kind == CMD_MESSAGES_LAZY || kind == CMD_SHARED_LAZY || kind == CMD_OFFSETS_COMMIT;
}

struct ProtobufCMessage;

/* Before a command that carries messages: its length. */
#define CARRYING_HEAD 4u

/* A command as an entry's body, in a new buffer behind `head` free bytes. */
struct buf *command_pack(const struct ProtobufCMessage *command, uint32_t head);
/* The same for one that carries messages: *messages is the room for `len` bytes of them, behind it. */
struct buf *command_pack_carrying(const struct ProtobufCMessage *command, uint32_t head, size_t len,
                                  uint8_t **messages);
/* Where the command carries its time, the field now_ms; NULL when it has none. Lent. */
uint64_t *command_time(struct ProtobufCMessage *command);
/* False when the command has a field that this program does not know: a newer one wrote it. */
bool command_known(const struct ProtobufCMessage *command);
/* The command as one line of text for the log; cut when it does not fit. */
void command_text(const struct ProtobufCMessage *command, char *out, size_t out_size);

#endif
