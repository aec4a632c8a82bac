/* drain_batch.c - see drain_batch.h. */
#include "broker/messaging/scaling/drain_batch.h"

#include <sys/param.h>

#include "broker/state/archive/source.h"
#include "broker/state/base/compact.h"
#include "broker/state/tables/dispositions.h"
#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define GAP_MAX  1024u      /* bytes between two messages that are read together */
#define FINISHED UINT64_MAX /* as the position of a queue's next message */

void drain_batch_begin(struct drain_batch *b, const struct drain *d, const uint64_t *from)
{
    b->queues = drain_queues(d);
    memcpy(b->from, from, sizeof b->from);
    memcpy(b->to, from, sizeof b->to);
    memset(b->heads, 0, sizeof b->heads);
    b->looked = b->count = b->range_count = b->bytes = 0;
    b->archived = bld_of(DRAIN_BATCH_BYTES + DL_RECORD_MAX);
}

void drain_batch_end(struct drain_batch *b)
{
    buf_unref(b->read);
    b->read = NULL;
    bld_drop(&b->archived);
}

/* ---- which messages ---- */

/* Skips the rows that the index has forgotten. Returns false at the end of the queue. */
static bool has_next(struct drain_batch *b, struct state *s, struct str source, uint32_t queue_id)
{
    uint64_t min, max;
    ENSURE(state_queue_bounds(s, source, queue_id, &min, &max) == 0);
    b->to[queue_id] = MAX(b->to[queue_id], min);
    return b->to[queue_id] < max;
}

/* Finds the position of a queue's next row. The archive remembers it, so not every batch loads every queue. */
static int find_head(struct drain_batch *b, struct state *s, struct str source, uint32_t queue_id)
{
    b->heads[queue_id] = FINISHED;
    if (!has_next(b, s, source, queue_id))
        return 0;
    return state_row_position(s, source, queue_id, b->to[queue_id], &b->heads[queue_id]);
}

static int next_row(struct drain_batch *b, struct state *s, struct str source, uint32_t queue_id,
                    struct index_row *row)
{
    uint32_t n;
    *row = (struct index_row){.position = FINISHED};
    return has_next(b, s, source, queue_id) ? state_rows(s, source, queue_id, b->to[queue_id], 1, row, &n)
                                            : 0;
}

static bool is_in_archive(const struct state *s, const struct drain *d, dl_pos_t position)
{
    return position > 0 && position < state_local_begin(s, d->source);
}

/* The group has it among its dead letters. */
static bool is_skipped(const struct state *s, const struct drain *d, uint32_t queue_id, uint64_t offset)
{
    const struct disposition_queue q = {str_of(d->group), d->source, queue_id};
    return state_disposition_count(s, &q, DISPOSITION_SKIPPED, offset, offset + 1) > 0;
}

static uint32_t oldest(const dl_pos_t *heads, uint32_t count)
{
    uint32_t found = 0;
    for (uint32_t i = 1; i < count; i++)
        if (heads[i] < heads[found])
            found = i;
    return found;
}

static void take(struct drain_batch *b, const struct index_row *row)
{
    struct dl_range *range = &b->ranges[b->range_count > 0 ? b->range_count - 1 : 0];
    if (b->range_count == 0 || row->position - (range->pos + range->len) > GAP_MAX) {
        range = &b->ranges[b->range_count++];
        *range = (struct dl_range){.pos = row->position};
    }
    uint32_t more = (uint32_t)(row->position - range->pos) + row->size - range->len;
    range->len += more;
    b->bytes += more;
    b->rows[b->count++] = (struct drain_row){row->position, b->bytes - row->size, row->size};
}

/* Archived messages are the oldest, so they begin a batch. They are copied now, while the archive's cache has them. */
static void take_archived(struct drain_batch *b, const struct index_row *row, const uint8_t *bytes)
{
    bld_bytes(&b->archived, bytes, row->size);
    b->rows[b->count++] = (struct drain_row){row->position, b->bytes, row->size};
    b->bytes += row->size;
}

static void make_room(struct drain_batch *b)
{
    struct str archived = buf_str(b->archived.b);
    b->read = buf_new(b->bytes);
    copy_to(b->read->data, archived);
    for (uint32_t i = 0, at = (uint32_t)archived.len; i < b->range_count; at += b->ranges[i++].len)
        b->ranges[i].dst = b->read->data + at;
}

int drain_batch_choose(struct drain_batch *b, struct state *s, const struct drain *d, uint32_t most,
                       uint32_t *queue_id)
{
    struct str source = {d->source->name, d->source->name_len};
    /* Other readers can make the archive forget a position, so the batch keeps those that it has. */
    for (*queue_id = 0; *queue_id < b->queues; ++*queue_id)
        if (!is_in_archive(s, d, b->heads[*queue_id]) && find_head(b, s, source, *queue_id) != 0)
            return ERR_AGAIN;
    while (b->looked < MIN(most, DRAIN_BATCH_ROWS) && b->bytes < DRAIN_BATCH_BYTES) {
        *queue_id = oldest(b->heads, b->queues);
        if (b->heads[*queue_id] == FINISHED)
            break;
        struct index_row row;
        if (next_row(b, s, source, *queue_id, &row) != 0)
            return ERR_AGAIN;
        if (row.position != b->heads[*queue_id]) { /* It has expired, or been compacted. */
            b->heads[*queue_id] = row.position;
            continue;
        }
        bool is_wanted = row.size > 0 && !is_skipped(s, d, *queue_id, b->to[*queue_id]);
        bool is_archived = is_wanted && is_in_archive(s, d, row.position);
        if (is_archived && b->range_count > 0) /* The log was trimmed while rows were loaded. */
            break;
        if (is_archived)
            take_archived(b, &row, state_archived_bytes(s, d->source, *queue_id, b->to[*queue_id]));
        else if (is_wanted)
            take(b, &row);
        b->looked++;
        b->to[*queue_id]++;
        if (find_head(b, s, source, *queue_id) != 0)
            return ERR_AGAIN;
    }
    if (memcmp(b->from, b->to, sizeof b->to) == 0)
        return ERR_NOT_FOUND;
    make_room(b);
    return 0;
}

/* ---- their copies ---- */

static struct str key_of(const struct drain *d, const struct message *m)
{
    struct str key = message_property(m->properties, d->key[0] ? d->key : PROP_SHARDING_KEY);
    if (key.len == 0 && !d->key[0]) {
        struct str keys = message_property(m->properties, "KEYS");
        (void)message_next_key(&keys, &key);
    }
    return key;
}

/* Not the hash of the clients: by that the keys were shared out among the broker groups, so that those of one group
 * would fill only some of its queues. It must never change, or a leader with another version would move the keys. */
static uint32_t queue_of_key(struct str key, uint32_t width)
{
    /* 2^32 / golden ratio: mixes into the high bits */
    uint32_t hash = crc32c(0, key.p, key.len) * 0x9E3779B1u;
    return (uint32_t)((uint64_t)hash * width >> 32);
}

/* `number`: counts the messages of the source. False: it has no key, though it should. */
static bool choose_queue(const struct drain *d, struct message *m, uint64_t number)
{
    if (strcmp(d->key, "none") == 0) {
        m->queue_id = (int32_t)(number % d->width);
        return true;
    }
    struct str key = key_of(d, m);
    m->queue_id = (int32_t)(key.len > 0 ? queue_of_key(key, d->width) : (uint32_t)m->queue_id % d->width);
    return key.len > 0;
}

static struct buf *pack_copies(struct drain_batch *b, const struct topic *target, const struct drain *d,
                               struct message *copies)
{
    Ledgermq__Command__DrainCopy cmd = LEDGERMQ__COMMAND__DRAIN_COPY__INIT;
    cmd.target_uid = target->uid;
    cmd.n_from = cmd.n_to = b->queues;
    cmd.from = b->from;
    cmd.to = b->to;
    cmd.count = b->count;
    uint64_t number = 0;
    for (uint32_t i = 0; i < b->queues; i++)
        number += b->from[i];
    size_t bytes = 0;
    for (struct message *m = copies; m < copies + b->count; m++) {
        m->topic = (struct str){target->name, target->name_len};
        m->sys_flag &= ~SYS_COUNTED; /* no producer has counted a send to this topic */
        cmd.keyless += !choose_queue(d, m, number++);
        bytes += message_size(m);
    }
    uint8_t *room;
    struct buf *entry = command_pack_carrying(&cmd.base, DL_RECORD_HEAD, bytes, &room);
    for (const struct message *m = copies; m < copies + b->count; room += message_size(m++))
        message_encode(m, room);
    return entry;
}

/* A compact message is expanded at the end of `expanded`. Returns false if the message is damaged. */
static bool read_row(const struct drain_batch *b, const struct drain_row *row, struct buf *expanded,
                     struct message *m)
{
    const uint8_t *data = b->read->data + row->at;
    if (!compact_is(data))
        return message_decode(data, row->size, true, m) == 0 && m->total_size == row->size;
    if (compact_expand(data, row->size, expanded->data + expanded->len, m) != 0)
        return false;
    expanded->len += m->total_size;
    return message_body_is_intact(m);
}

struct buf *drain_batch_pack(struct drain_batch *b, const struct state *s, const struct drain *d,
                             const struct sockaddr_in *store_host, uint64_t now_ms, dl_pos_t *damaged)
{
    struct message *copies = mem_resize(NULL, b->count + 1, sizeof *copies);
    struct buf *expanded = buf_new(b->bytes + b->count * COMPACT_GROWTH_MAX);
    for (uint32_t i = 0; i < b->count; i++) {
        const struct drain_row *row = &b->rows[i];
        struct message *m = &copies[i];
        if (!read_row(b, row, expanded, m)) {
            *damaged = row->position;
            buf_unref(expanded);
            free(copies);
            return NULL;
        }
        m->position = 0;
        m->store_ms = now_ms;
        m->store = *store_host;
    }
    struct buf *entry = pack_copies(b, state_topic(s, str_of(d->target)), d, copies);
    buf_unref(expanded);
    free(copies);
    return entry;
}
