/*
 * repeats.c - de-duplication: a message that its sender sent twice, because the answer to the first was lost with the
 * leader, is stored once.
 *
 * Senders ask for it with MESSAGE_ONCE. Such a message has a row here: its name (UNIQ_KEY and topic, as a number of
 * 96 bits), and where it was stored. The second one finds the row, is not stored, and is answered as the first one
 * would have been. The last 2,000,000 rows are known, or as many as deduplicationWindow of the leader says.
 *
 * A Java program may change a Message object and send it again under its old key. So with MESSAGE_BY_BODY, which
 * mqspool sets, the checksums of the bodies are part of the name. So is PROP_RESENT, which resendLost sets. With
 * MESSAGE_BY_CONTENT the properties count too (content.h). So does PROP_DEDUP_SCOPE (tools/mqspool/seen.h). A topic
 * with deduplicate=true ignores its random part, and below LEVEL_IDENTITY all of it.
 *
 * Where all may write everything, a quick hash makes the name. But a sender can find a key whose quick hash is that of
 * somebody else's next message, which would then be acknowledged and not stored. So a group that has a Super user makes
 * *safe* names, by SHA-256. It never goes back to quick ones, because the last Super user cannot be removed. Quick
 * names from before are still looked for until their rows are forgotten.
 *
 * Nearly all messages are new, and must not pay for the few that are not. So the rows are searched only when one of the
 * two messages says that it may be a repetition (MESSAGE_AGAIN). Mostly that is the second one to arrive. But a replica
 * that hangs for a while may pass on the first attempt after the second was stored. Therefore a Bloom filter knows the
 * names of all that came with MESSAGE_AGAIN.
 *
 * A client that replays its spool sends millions with MESSAGE_AGAIN, and nearly all of them are new as well. A second
 * Bloom filter, of all names, spares them the search. Plain sends must not pay for it, so it lags behind the rows: each
 * message with MESSAGE_AGAIN first adds up to CATCH_UP_ROWS of the missing names. While any is missing, the filter is
 * not asked, and the rows are searched.
 *
 * Rows lie in blocks, in the order of the log. They are found by a hash table: `newest` has the newest row of each
 * bucket, and each row knows how much older the next one of its bucket is. Rows enter it when their block is full, so
 * that the processor fetches the buckets of a whole block from memory together; the rows of the open block are searched
 * one by one. Rows that are forgotten are not taken out of their buckets: who follows a bucket stops at the first row
 * that is too old. The checkpoint has a record for each block, not for each row.
 *
 * A full block is packed. It keeps 64 bits of a name, and the bucket stands for 18 more. So with the default window,
 * one search in 2^61 takes a new message for a repetition.
 */
#include "broker/state/base/compact.h"
#include "broker/state/base/content.h"
#include "broker/state/base/packed_rows.h"
#include "broker/state/internal.h"
#include "common/auth/sha256.h"
#include "common/base/cut.h"
#include "common/protocol/added_properties.h"
#include "common/protocol/copies.h"

#define BUCKETS        (1u << 18) /* 1 MiB: more would push out of the processor's cache what all messages need */
#define NAME_ROW_BYTES 28u
#define BLOCK_ROWS     145u /* with key and checksum they fill one page of LMDB */
#define BLOCKS_MAX     (REPEATS_WINDOW_MAX / BLOCK_ROWS + 2)
#define FORGET_BLOCKS  2u                  /* at once, when there is a new one */
#define QUEUE_SHIFT    48                  /* in `place`: above the queue offset and ... */
#define PLACE_AGAIN    (UINT64_C(1) << 47) /* ... that it came with MESSAGE_AGAIN */
#define PLACE_SAFE     (UINT64_C(1) << 46) /* ... and that its name is a safe one */
#define PLACE_OFFSET   (PLACE_SAFE - 1)
#define CATCH_UP_ROWS  256u /* one message adds at most so many to the filter of all names */
#define BUCKET_ROWS    256u /* a search ends after so many: a sender may aim all names at one bucket */

struct name {
    uint32_t parts[3]; /* the first says which bucket */
};

struct repeat_row {
    struct name name;
    uint64_t position; /* of the message in the log */
    uint64_t place;    /* queue id << QUEUE_SHIFT | PLACE_AGAIN, or 0 | PLACE_SAFE, or 0 | queue offset */
};

/* Of a packed row. COLUMN_OLDER is 0 if its bucket has no older row that counts. */
enum column {
    COLUMN_NAME,
    COLUMN_OLDER,
    COLUMN_POSITION,
    COLUMN_QUEUE,
    COLUMN_FLAGS,
    COLUMN_OFFSET,
    COLUMNS
};

static uint64_t packed_name(const struct name *name)
{
    return (uint64_t)name->parts[2] << 32 | name->parts[1];
}

static bool is_open(const struct repeats *r, uint64_t number)
{
    return number >= r->end - r->end % BLOCK_ROWS;
}

static uint64_t column_at(const struct repeats *r, uint64_t number, enum column column)
{
    return packed_rows_get(r->blocks[number / BLOCK_ROWS % BLOCKS_MAX], number % BLOCK_ROWS, column);
}

/* Returns the part of a row's name that the Bloom filters use. */
static uint32_t filter_key_at(const struct repeats *r, uint64_t number)
{
    return is_open(r, number) ? r->open[number % BLOCK_ROWS].name.parts[1]
                              : (uint32_t)column_at(r, number, COLUMN_NAME);
}

static bool has_flag(const struct repeats *r, uint64_t number, uint64_t flag)
{
    return flag & (is_open(r, number) ? r->open[number % BLOCK_ROWS].place
                                      : column_at(r, number, COLUMN_FLAGS) * PLACE_SAFE);
}

/* How many of the newest rows count. */
static uint64_t known(const struct repeats *r)
{
    uint64_t there = r->end - (r->first > r->since ? r->first : r->since);
    return there < r->window ? there : r->window;
}

/* The UNIQ_KEYs of the messages of a send, one after the other. */
struct unique_keys {
    struct str rest;                     /* the messages that are still to come */
    const struct message_summary *ahead; /* their summaries, or NULL if the caller has none */
};

/* False: there are no more, or a message has none; then `rest` is not empty. */
static inline bool next_key(struct unique_keys *keys, struct str *key, uint32_t *body_crc)
{
    if (keys->rest.len == 0)
        return false;
    struct message_summary read;
    const struct message_summary *m = keys->ahead ? keys->ahead++ : &read;
    if (m == &read)
        ENSURE(compact_summarize_either((const uint8_t *)keys->rest.p, keys->rest.len, &read) == 0);
    if (m->labels.id.len == 0)
        return false;
    *key = m->labels.id;
    *body_crc = m->body_crc;
    keys->rest = (struct str){keys->rest.p + m->total_size, keys->rest.len - m->total_size};
    return true;
}

static inline struct name quick_name(struct unique_keys *keys, uint64_t where)
{
    uint64_t a = digest_u64(DIGEST_SEED, where), b = digest_u64(~DIGEST_SEED, where);
    uint32_t crc;
    for (struct str key; next_key(keys, &key, &crc);)
        digest_bytes_twice(&a, &b, key.p, key.len);
    return (struct name){{(uint32_t)a, (uint32_t)(a >> 32), (uint32_t)b}};
}

static struct name safe_name(struct unique_keys *keys, uint64_t where)
{
    struct sha256 sha;
    uint8_t bytes[SHA256_BYTES];
    sha256_begin(&sha);
    put_le64(bytes, where);
    sha256_add(&sha, bytes, 8);
    uint32_t crc;
    for (struct str key; next_key(keys, &key, &crc);) {
        put_le32(bytes, (uint32_t)key.len);
        sha256_add(&sha, bytes, 4);
        sha256_add(&sha, key.p, key.len);
    }
    sha256_end(&sha, bytes);
    return (struct name){{get_le32(bytes), get_le32(bytes + 4), get_le32(bytes + 8)}};
}

/* One name for all messages of the send together, so a batch repeats only the same batch: in another one the message
 * may be among others that are new and must be stored. False: a message has no UNIQ_KEY. */
static bool name_of(const struct unique_keys *all, uint64_t where, bool safe, struct name *name)
{
    struct unique_keys keys = *all;
    *name = safe ? safe_name(&keys, where) : quick_name(&keys, where);
    return keys.rest.len == 0;
}

/* Returns what the bodies add to the `where` of a name: bits that its topic and kind leave free, or 0. */
static uint64_t body_part(const struct state *s, const struct topic *t, const struct unique_keys *all,
                          const struct message *first)
{
    if (!(first->sys_flag & MESSAGE_BY_BODY) || s->level < LEVEL_READERS)
        return 0;
    struct unique_keys keys = *all;
    uint64_t digest = DIGEST_SEED;
    uint32_t crc;
    for (struct str key; next_key(&keys, &key, &crc);)
        digest = digest_u64(digest, crc);
    int64_t position;
    if (s->level >= LEVEL_SITES && str_to_i64(message_property(first->properties, PROP_RESENT), &position))
        digest = digest_u64(digest, (uint64_t)position);
    if (s->level >= LEVEL_RETENTION && first->sys_flag & MESSAGE_COPIED)
        digest = digest_u64(digest_u64(digest, first->prepared_offset), (uint32_t)first->queue_id);
    if (s->level >= LEVEL_CATALOGUE && first->sys_flag & MESSAGE_BY_CONTENT)
        digest = digest_u64(digest, content_digest(all->rest));
    if (s->level >= (t->once ? LEVEL_IDENTITY : LEVEL_CATALOGUE)) {
        struct str scope = message_property(first->properties, PROP_DEDUP_SCOPE);
        if (t->once && scope.len > 0)
            (void)str_cut(&scope, DEDUP_SCOPE_SEPARATOR);
        digest = scope.len > 0 ? digest_bytes(digest, scope.p, scope.len) : digest;
    }
    return (digest | 1) << 33;
}

static bool makes_safe_names(const struct state *s)
{
    return s->accounts.super_count > 0;
}

/* Names are safe now, but rows from before still count. */
static bool has_quick_names_left(const struct state *s)
{
    const struct repeats *r = &s->repeats;
    return makes_safe_names(s) && known(r) > 0 && !has_flag(r, r->end - known(r), PLACE_SAFE);
}

/* One of the two must say that it may be a repetition. The Bloom filter alone must not decide that: its wrong answers
 * depend on when a replica was started, so replicas would differ. */
static bool is_first(const struct repeats *r, uint64_t number, bool again)
{
    return again || has_flag(r, number, PLACE_AGAIN);
}

static bool find_linked(const struct repeats *r, const struct name *name, bool again, struct repeat_row *row)
{
    uint64_t age = (uint32_t)((uint32_t)r->end - r->newest[name->parts[0] % BUCKETS]);
    if (age <= r->end % BLOCK_ROWS) /* The bucket was never used, or not in the last 2^32 rows. */
        return false;
    for (uint32_t i = 0; i < BUCKET_ROWS && age <= known(r); i++) {
        uint64_t number = r->end - age;
        if (column_at(r, number, COLUMN_NAME) == packed_name(name) && is_first(r, number, again)) {
            row->position = column_at(r, number, COLUMN_POSITION);
            row->place =
                column_at(r, number, COLUMN_QUEUE) << QUEUE_SHIFT | column_at(r, number, COLUMN_OFFSET);
            return true;
        }
        uint64_t older = column_at(r, number, COLUMN_OLDER);
        if (older == 0)
            return false;
        age += older;
    }
    return false;
}

/* Returns true, and in *row the position, queue and offset of the first message with this name. */
static bool find(const struct repeats *r, const struct name *name, bool again, struct repeat_row *row)
{
    if (!r->newest)
        return false;
    uint64_t open = r->end % BLOCK_ROWS;
    for (uint64_t age = 1; age <= open && age <= known(r); age++) {
        if (memcmp(&r->open[open - age].name, name, sizeof *name) == 0 && is_first(r, r->end - age, again)) {
            *row = r->open[open - age];
            return true;
        }
    }
    return find_linked(r, name, again, row);
}

/* Add the oldest missing rows to the filter of all names. Rows that have left the window are skipped. */
static void catch_up(struct repeats *r)
{
    if (r->all_end < r->end - known(r))
        r->all_end = r->end - known(r);
    for (uint32_t i = 0; i < CATCH_UP_ROWS && r->all_end < r->end; i++)
        bloom_add(&r->all, filter_key_at(r, r->all_end++), r->window);
}

/* Asks the Bloom filters. False is certain: `find` would find nothing, so the caller need not search. */
static bool may_be_known(const struct repeats *r, const struct name *name, bool again)
{
    if (again)
        return r->all_end < r->end || bloom_maybe(&r->all, name->parts[1]);
    return bloom_maybe(&r->repeated, name->parts[1]);
}

/* Records the newest block, whose rows are still in `open`. */
static void block_put(struct state *s, uint64_t number, uint32_t rows)
{
    const struct repeats *r = &s->repeats;
    uint8_t fields[8 + BLOCK_ROWS * NAME_ROW_BYTES], *p = fields + 8;
    put_le64(fields, r->digest);
    for (uint32_t i = 0; i < rows; i++, p += NAME_ROW_BYTES) {
        const struct repeat_row *row = &r->open[i];
        for (uint32_t part = 0; part < 3; part++)
            put_le32(p + 4 * part, row->name.parts[part]);
        put_le64(p + 12, row->position);
        put_le64(p + 20, row->place);
    }
    struct key key = key_of_position(repeats_table.letter, number);
    delta_put(&s->delta, &key, fields, (size_t)(p - fields));
}

/* Blocks of which no row counts any more. One stays: the checkpoint must say how many rows there ever were. */
static void forget_blocks(struct state *s)
{
    struct repeats *r = &s->repeats;
    uint32_t keep = r->window > 0 ? r->window : 1;
    for (uint32_t i = 0; i < FORGET_BLOCKS && r->end - r->first >= keep + BLOCK_ROWS; i++) {
        uint64_t number = r->first / BLOCK_ROWS;
        struct key key = key_of_position(repeats_table.letter, number);
        delta_delete(&s->delta, &key);
        free(r->blocks[number % BLOCKS_MAX]);
        r->blocks[number % BLOCKS_MAX] = NULL;
        r->first = (number + 1) * BLOCK_ROWS;
    }
}

/* Enters the rows of the block that has just become full into their buckets, and packs them. */
static void close_block(const struct repeats *r)
{
    uint64_t values[BLOCK_ROWS * COLUMNS], number = r->end - BLOCK_ROWS;
    struct packed_rows **block = &r->blocks[number / BLOCK_ROWS % BLOCKS_MAX];
    for (uint32_t i = 0; i < BLOCK_ROWS; i++)
        __builtin_prefetch(&r->newest[r->open[i].name.parts[0] % BUCKETS], 1);
    for (uint32_t i = 0; i < BLOCK_ROWS; i++, number++) {
        const struct repeat_row *row = &r->open[i];
        uint32_t *newest = &r->newest[row->name.parts[0] % BUCKETS], older = (uint32_t)number - *newest;
        uint64_t *columns = &values[(size_t)i * COLUMNS];
        *newest = (uint32_t)number;
        columns[COLUMN_NAME] = packed_name(&row->name);
        columns[COLUMN_OLDER] = older <= number - r->first ? older : 0;
        columns[COLUMN_POSITION] = row->position;
        columns[COLUMN_QUEUE] = row->place >> QUEUE_SHIFT;
        columns[COLUMN_FLAGS] = (row->place & (PLACE_AGAIN | PLACE_SAFE)) / PLACE_SAFE;
        columns[COLUMN_OFFSET] = row->place & PLACE_OFFSET;
    }
    free(*block);
    *block = packed_rows_new(values, BLOCK_ROWS, COLUMNS);
}

static void append(struct repeats *r, const struct repeat_row *row)
{
    r->open[r->end++ % BLOCK_ROWS] = *row;
    if (row->place & PLACE_AGAIN)
        bloom_add(&r->repeated, row->name.parts[1], r->window);
    if (r->end % BLOCK_ROWS == 0)
        close_block(r);
}

static void make_tables(struct repeats *r)
{
    if (r->newest)
        return;
    r->newest = mem_new(BUCKETS, sizeof *r->newest);
    r->blocks = mem_new(BLOCKS_MAX, sizeof(struct packed_rows *));
    r->open = mem_new(BLOCK_ROWS, sizeof *r->open);
}

static void add(struct state *s, const struct repeat_row *row)
{
    struct repeats *r = &s->repeats;
    make_tables(r);
    append(r, row);
    r->digest =
        digest_u64(r->digest, row->position ^ (uint64_t)row->name.parts[1] << 32 ^ row->name.parts[2]);
    r->dirty = r->end % BLOCK_ROWS != 0;
    if (!r->dirty) {
        block_put(s, r->end / BLOCK_ROWS - 1, BLOCK_ROWS);
        forget_blocks(s);
    }
}

/* A transaction that came to nothing may be tried anew with the same message. */
static bool is_over(const struct state *s, const struct repeat_row *half)
{
    enum half_outcome outcome = state_outcome(s, half->place & PLACE_OFFSET);
    return outcome == HALF_ROLLED_BACK || outcome == HALF_GIVEN_UP;
}

/* Whether a restore has made the message from an archived one, which may be a timer or a transaction. */
static bool is_copy(const struct state *s, const struct message *m)
{
    return s->level >= LEVEL_RETENTION &&
           (m->sys_flag & MESSAGE_COPIED || copies_resent_from(m->properties).len > 0);
}

/* A producer may have repeated by itself a message that mqspool or resendLost now brings. */
static bool find_by_content(const struct state *s, const struct topic *t, const struct unique_keys *keys,
                            const struct message *m, uint64_t plain_where, struct repeat_row *row)
{
    static const struct message as_sent = {.sys_flag = MESSAGE_BY_BODY | MESSAGE_BY_CONTENT};
    struct name name;
    return s->level >= LEVEL_CATALOGUE && !(m->sys_flag & MESSAGE_BY_CONTENT) && !is_copy(s, m) &&
           name_of(keys, plain_where | body_part(s, t, keys, &as_sent), makes_safe_names(s), &name) &&
           find(&s->repeats, &name, true, row);
}

bool repeat_found(struct state *s, const struct entry *e, const struct message *m,
                  const struct message_summary *all, const struct topic_rec *t, bool half)
{
    struct state_result *result = &s->result;
    struct name name, other;
    if (!(m->sys_flag & MESSAGE_ONCE) || s->level < LEVEL_REPEATS)
        return false;
    if (s->repeats.window == 0) {
        forget_blocks(s); /* else nobody would, as no more rows come */
        return false;
    }
    const struct repeats *r = &s->repeats;
    const struct unique_keys keys = {e->messages, all};
    uint64_t plain_where = (uint64_t)half << 32 | t->t.uid,
             where = plain_where | body_part(s, &t->t, &keys, m);
    bool again = m->sys_flag & MESSAGE_AGAIN, safe = makes_safe_names(s);
    if (!name_of(&keys, where, safe, &name))
        return false;
    if (again)
        catch_up(&s->repeats);
    struct repeat_row row;
    bool found = may_be_known(r, &name, again) && find(r, &name, again, &row);
    if (!found && has_quick_names_left(s) && name_of(&keys, where, false, &other))
        found = may_be_known(r, &other, again) && find(r, &other, again, &row);
    /* The first attempt may have been stored by its id alone. For a copy, that row would be its original's. */
    if (!found && again && !is_copy(s, m) && where != plain_where &&
        name_of(&keys, plain_where, safe, &other))
        found = may_be_known(r, &other, again) && find(r, &other, again, &row);
    if (!found && again && t->t.once)
        found = find_by_content(s, &t->t, &keys, m, plain_where, &row);
    if (found && !(half && is_over(s, &row))) {
        result->repeated = true;
        total_add(s, TOTAL_REPEATS);
        result->position = row.position;
        result->queue_id = (uint32_t)(row.place >> QUEUE_SHIFT);
        result->queue_offset = row.place & PLACE_OFFSET;
        return true;
    }
    uint64_t place = (uint64_t)result->queue_id << QUEUE_SHIFT | (again ? PLACE_AGAIN : 0) |
                     (safe ? PLACE_SAFE : 0) | result->queue_offset;
    add(s, &(struct repeat_row){.name = name, .position = result->position, .place = place});
    return false;
}

bool repeat_is_possible(const struct state *s, const struct entry *e, const struct message *m,
                        const struct topic_rec *t)
{
    struct name name;
    const struct unique_keys keys = {e->messages, NULL};
    uint64_t where = t->t.uid | body_part(s, &t->t, &keys, m);
    if (!(m->sys_flag & MESSAGE_ONCE) || !name_of(&keys, where, makes_safe_names(s), &name))
        return false;
    /* The first attempt may be in an entry that is not applied yet. No filter knows it then. */
    if (m->sys_flag & MESSAGE_AGAIN)
        return true;
    return may_be_known(&s->repeats, &name, false) ||
           (has_quick_names_left(s) && name_of(&keys, where, false, &name) &&
            may_be_known(&s->repeats, &name, false));
}

bool state_find_repeat(const struct state *s, const struct topic *t, struct str messages,
                       struct state_result *first)
{
    struct message m;
    ENSURE(compact_decode_either((const uint8_t *)messages.p, messages.len, &m) == 0);
    const struct unique_keys keys = {messages, NULL};
    uint64_t where = t->uid | body_part(s, t, &keys, &m);
    struct name name;
    struct repeat_row row;
    bool found = name_of(&keys, where, makes_safe_names(s), &name) && find(&s->repeats, &name, true, &row);
    if (!found && has_quick_names_left(s))
        found = name_of(&keys, where, false, &name) && find(&s->repeats, &name, true, &row);
    if (!found && m.sys_flag & MESSAGE_BY_CONTENT) /* As in repeat_found. */
        found = name_of(&keys, t->uid, makes_safe_names(s), &name) && find(&s->repeats, &name, true, &row);
    if (found)
        *first = (struct state_result){.queue_id = (uint32_t)(row.place >> QUEUE_SHIFT),
                                       .queue_offset = row.place & PLACE_OFFSET,
                                       .position = row.position};
    return found;
}

/* ---- the table ---- */

static void window_put(struct state *s)
{
    uint8_t fields[12];
    put_le32(fields, s->repeats.window);
    put_le64(fields + 4, s->repeats.since);
    struct key key = key_named(repeats_table.letter, STR(""));
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static void apply_window(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__RepeatsWindow *cmd = (const Ledgermq__Command__RepeatsWindow *)msg;
    (void)e;
    s->repeats.since = s->repeats.end - known(&s->repeats);
    s->repeats.window = cmd->names < REPEATS_WINDOW_MAX ? cmd->names : REPEATS_WINDOW_MAX;
    window_put(s);
}

/* The newest block, as far as it is filled. */
static void flush(struct state *s)
{
    const struct repeats *r = &s->repeats;
    if (r->dirty)
        block_put(s, r->end / BLOCK_ROWS, r->end % BLOCK_ROWS);
    s->repeats.dirty = false;
}

static int load_block(struct repeats *r, uint64_t number, struct rd *value)
{
    r->digest = rd_le64(value);
    if (!r->newest) {
        make_tables(r);
        r->first = r->end = number * BLOCK_ROWS;
    }
    size_t rows = rd_left(value) / NAME_ROW_BYTES;
    if (r->end != number * BLOCK_ROWS || rows == 0 || rows > BLOCK_ROWS)
        return ERR_DAMAGED;
    for (size_t i = 0; i < rows; i++) {
        struct repeat_row row;
        for (uint32_t part = 0; part < 3; part++)
            row.name.parts[part] = rd_le32(value);
        row.position = rd_le64(value);
        row.place = rd_le64(value);
        append(r, &row);
    }
    return 0;
}

static void load_window(struct repeats *r, struct rd *value)
{
    r->window = rd_le32(value);
    r->since = rd_le64(value);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    int rc = 0;
    if (rd_left(key) == 0)
        load_window(&s->repeats, value);
    else
        rc = load_block(&s->repeats, rd_be64(key), value);
    return key->bad || rd_left(key) > 0 || value->bad || rd_left(value) > 0 ? ERR_DAMAGED : rc;
}

static uint64_t digest(const struct state *s)
{
    const struct repeats *r = &s->repeats;
    return digest_u64(digest_u64(digest_u64(r->digest, r->first), r->end), r->window);
}

static void release(struct state *s)
{
    struct repeats *r = &s->repeats;
    for (uint64_t number = r->first / BLOCK_ROWS; number * BLOCK_ROWS < r->end; number++)
        free(r->blocks[number % BLOCKS_MAX]);
    free(r->blocks);
    free(r->open);
    free(r->newest);
    bloom_release(&r->repeated);
    bloom_release(&r->all);
}

const struct table repeats_table = {
    .letter = 'n',
    .name = "names of messages",
    .commands = {{CMD_REPEATS_WINDOW, LEVEL_REPEATS, COMMAND(repeats_window), false, apply_window}},
    .load = load,
    .digest = digest,
    .flush = flush,
    .release = release,
};

uint32_t state_repeats_window(const struct state *s)
{
    return s->repeats.window;
}
