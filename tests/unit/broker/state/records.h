/*
 * records.h - opens the checkpoint of commands.h with one record altered. The record gets a right checksum, so only its
 * table can tell that it is impossible. docs/internals/formats has the layouts.
 */
#ifndef TESTS_UNIT_STATE_RECORDS_H
#define TESTS_UNIT_STATE_RECORDS_H

#include "tests/unit/broker/state/checks.h"

#define TEST_RECORD_MAX 9000u

#define EXPECT_DAMAGED(record) expect_code_at(open_with(record), ERR_DAMAGED, __FILE__, __LINE__)
#define EXPECT_SOUND(record)   EXPECT_OK(open_with(record))

struct record {
    struct key key, stored_key; /* The record replaces the one with stored_key. */
    size_t len;
    bool is_missing;
    uint8_t fields[TEST_RECORD_MAX + RECORD_CRC_BYTES]; /* Zeros follow the fields. */
};

static uint64_t opened_digest; /* of the last state that open_with could open */
static struct err open_error;

static inline struct str key_str(const struct key *key)
{
    return (struct str){(const char *)key->bytes, key->len};
}

/* Returns the record as the checkpoint has it after a flush, or a missing one. */
static inline struct record record_at(struct key key)
{
    rig_flush(&rig);
    struct record r = {.key = key, .stored_key = key};
    const uint8_t *value = memory_checkpoint_value(store, key_str(&key), &r.len);
    r.is_missing = !value;
    if (value) {
        r.len -= RECORD_CRC_BYTES;
        ENSURE(r.len <= TEST_RECORD_MAX);
        memcpy(r.fields, value, r.len);
    }
    return r;
}

static inline int take_key(void *arg, struct str key, struct str value)
{
    struct key *out = arg;
    (void)value;
    out->len = (uint32_t)key.len;
    memcpy(out->bytes, key.p, key.len);
    return 0;
}

/* Returns the last record of the table with this letter. */
static inline struct record last_record(char letter)
{
    rig_flush(&rig);
    struct key key = {0};
    EXPECT_OK(rig.checkpoint.scan(rig.checkpoint.impl, (struct str){&letter, 1}, take_key, &key));
    if (key.len == 0)
        ck_abort_msg("table %c has no record", letter);
    return record_at(key);
}

/* Sets the little-endian field of `size` bytes that begins at byte `at`. */
static inline struct record with_field(struct record r, size_t at, size_t size, uint64_t value)
{
    for (size_t i = 0; i < size; i++, value >>= 8)
        r.fields[at + i] = (uint8_t)value;
    return r;
}

static inline struct record with_length(struct record r, size_t len)
{
    r.len = len;
    return r;
}

/* Replaces everything from byte `at` on. */
static inline struct record with_text(struct record r, size_t at, const char *text)
{
    r.len = at + strlen(text);
    memcpy(r.fields + at, text, r.len - at);
    return r;
}

static inline struct record with_key(struct record r, struct key key)
{
    r.key = key;
    return r;
}

/* A longer key gets zeros. */
static inline struct record with_key_length(struct record r, uint32_t len)
{
    while (r.key.len < len)
        r.key.bytes[r.key.len++] = 0;
    r.key.len = len;
    return r;
}

/* Returns a copy under another key, beside which the original stays. */
static inline struct record copied_to(struct record r, struct key key)
{
    r.key = r.stored_key = key;
    return r;
}

static inline struct record missing(struct record r)
{
    r.is_missing = true;
    return r;
}

static inline void write_record(struct record r)
{
    put_le32(r.fields + r.len, record_crc(r.key.bytes, r.key.len, r.fields, r.len));
    struct str value = {r.is_missing ? NULL : (const char *)r.fields, r.len + RECORD_CRC_BYTES};
    struct checkpoint_put puts[] = {{.key = key_str(&r.stored_key)}, {key_str(&r.key), value}};
    struct checkpoint_batch both = {.puts = puts, .put_count = 2, .place = state_place(rig.state)};
    EXPECT_OK(rig.checkpoint.write(rig.checkpoint.impl, &both));
}

/* Returns what state_open says of the checkpoint with this record. The checkpoint is then restored. */
static inline int open_with(struct record r)
{
    struct record replaced = record_at(r.stored_key), overwritten = record_at(r.key);
    write_record(r);
    struct state *s;
    int rc =
        state_open(&(struct state_opts){.checkpoint = &rig.checkpoint, .cache_blocks = 4}, &s, &open_error);
    opened_digest = rc == 0 ? state_digest(s) : 0;
    state_close(s);
    write_record(overwritten);
    write_record(replaced);
    return rc;
}

#endif
