/*
 * record.h - keys and values of the checkpoint (docs/internals/formats/state.md).
 *
 * A key is one letter for its table, then numbers of fixed width, then a name if there is one. The numbers are
 * big-endian, so that the records of one queue lie beside each other, in order. A topic appears in keys by its uid.
 *
 * A value is the record's fields, little-endian, then the CRC32C of key and fields. LMDB's pages have no checksum of
 * their own; with the key in it, a record that was found under a wrong key is noticed as well.
 */
#ifndef BROKER_STATE_RECORD_H
#define BROKER_STATE_RECORD_H

#include "common/base/bytes.h"
#include "common/base/err.h"

#define RECORD_KEY_MAX   272u /* letter, uid, queue id and the longest name; LMDB allows 511 */
#define RECORD_CRC_BYTES 4u

struct key {
    uint32_t len;
    uint8_t bytes[RECORD_KEY_MAX];
};

/* `letter` is that of the table (tables.h). */
struct key key_named(char letter, struct str name); /* "": the letter alone */
/* With what all keys begin that the table keeps for the topic. */
struct key key_of_topic(char letter, uint32_t uid);
struct key key_of_queue(char letter, uint32_t uid, uint32_t queue_id);
struct key key_of_block(char letter, uint32_t uid, uint32_t queue_id, uint32_t block);
struct key key_of_group(char letter, uint32_t uid, uint32_t queue_id, struct str group);

struct key key_of_position(char letter, uint64_t position);
struct key key_of_due(char letter, uint64_t due_ms, uint64_t position);

uint32_t record_crc(const void *key, size_t key_len, const void *fields, size_t fields_len);
/* Check the CRC32C of a value, and set `fields` to read what is before it. ERR_DAMAGED. */
int record_open(struct str key, struct str value, struct rd *fields) MUSTCHECK;

#endif
