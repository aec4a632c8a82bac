/*
 * waiting_spool.c - a file has the waiting records, and a heap in memory has their ages.
 *
 * The heap is no mapped file, because a write to one raises SIGBUS on a full Btrfs, even without copy-on-write.
 */
#include "tools/mqmigrate/export/waiting_spool.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/auth/sha256.h"
#include "common/base/age_heap.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "tools/mqmigrate/store/store_path.h"

#define LEVEL_SKEW_MS 1000u /* A delayed message's two times come from separate readings of the clock. */

struct settled {
    UT_hash_handle hh;
    uint8_t identity[SHA256_BYTES];
    uint32_t count;
};

struct waiting_spool {
    const char *directory;
    FILE *records;
    uint64_t records_bytes, heap_capacity, log_end;
    struct age_heap heap;
    struct settled *settled;
    uint8_t *record;
    const struct level_table *levels;
    uint64_t level_offsets[DELAY_LEVELS_MAX], timer_offset, half_offset;
};

/* ---- Messages that stopped waiting during the listing ---- */

static void hash_text(struct sha256 *sha, struct str text)
{
    sha256_add(sha, &text.len, sizeof text.len);
    if (text.len > 0)
        sha256_add(sha, text.p, text.len);
}

/* Hashes what a waiting message has in common with its delivered copy. One without an id could be taken for another, so
 * it has no identity: to deliver it twice is the lesser harm. */
static bool identify(const struct message *m, bool as_half, uint8_t identity[SHA256_BYTES])
{
    struct str id = message_property(m->properties, PROP_UNIQ_KEY);
    bool waits = group_reader_is_waiting_topic(m->topic);
    uint64_t half_position = str_is(m->topic, TOPIC_HALVES) ? m->position : m->prepared_offset;
    uint64_t numbers[] = {as_half, as_half ? half_position : 0, m->born_ms, m->body_crc,
                          (uint64_t)m->reconsume_times};
    struct sha256 sha;
    sha256_begin(&sha);
    sha256_add(&sha, numbers, sizeof numbers);
    hash_text(&sha, id);
    hash_text(&sha, waits ? message_property(m->properties, PROP_REAL_TOPIC) : m->topic);
    if (!as_half) {
        hash_text(&sha, message_property(m->properties, PROP_REAL_QUEUE));
        hash_text(&sha, message_property(m->properties, PROP_DELAY));
        hash_text(&sha, message_property(m->properties, PROP_TIMER_OUT));
    }
    sha256_end(&sha, identity);
    return id.len > 0;
}

static struct settled *find_settled(const struct waiting_spool *spool, const uint8_t *identity)
{
    struct settled *settled;
    HASH_FIND(hh, spool->settled, identity, SHA256_BYTES, settled);
    return settled;
}

static void add_settled(struct waiting_spool *spool, const struct message *copy, bool as_half)
{
    uint8_t identity[SHA256_BYTES];
    if (!identify(copy, as_half, identity))
        return;
    struct settled *settled = find_settled(spool, identity);
    if (!settled) {
        settled = mem_new(1, sizeof *settled);
        memcpy(settled->identity, identity, sizeof identity);
        HASH_ADD(hh, spool->settled, identity, sizeof identity, settled);
    }
    settled->count++;
}

static bool is_committed(const struct message *m)
{
    return (m->sys_flag & SYS_TRANSACTION) == SYS_COMMIT;
}

void waiting_spool_settle(struct waiting_spool *spool, const struct message *delivered)
{
    add_settled(spool, delivered, false);
    if (is_committed(delivered))
        add_settled(spool, delivered, true);
}

static bool take_settled(const struct waiting_spool *spool, const struct message *m)
{
    uint8_t identity[SHA256_BYTES];
    if (!spool->settled || !identify(m, str_is(m->topic, TOPIC_HALVES), identity))
        return false;
    struct settled *settled = find_settled(spool, identity);
    if (!settled || settled->count == 0)
        return false;
    settled->count--;
    return true;
}

/* ---- Listing ---- */

/* RocketMQ delivers at the store time plus the level's delay, and at once if the store time lies ahead. */
static int fit_to_level(const struct waiting_spool *spool, struct message *m, uint64_t due_ms,
                        struct err *err)
{
    uint64_t level_ms =
        (uint32_t)m->queue_id < spool->levels->count ? spool->levels->delays_ms[m->queue_id] : 0;
    uint64_t store_ms = due_ms - level_ms;
    if (level_ms == 0 || (store_ms > m->store_ms + LEVEL_SKEW_MS && store_ms > clock_wall_ms()))
        return err_set(
            err, ERR_INVALID,
            "a message of delay level %d waits for %" PRIu64 " s, but RocketMQ's messageDelayLevel would "
            "have no such level, or a shorter one; give --brokerConf with the levels that it was sent with",
            m->queue_id + 1, (due_ms - m->store_ms + 500) / 1000);
    m->store_ms = store_ms;
    return 0;
}

static int add_waiting(void *arg, const struct migration_op *op, struct err *err)
{
    struct waiting_spool *spool = arg;
    struct message m;
    if (message_decode((const uint8_t *)op->record.p, op->record.len, true, &m) != 0 ||
        !group_reader_is_waiting_topic(m.topic))
        return err_set(err, ERR_DAMAGED, "the group has listed a waiting message that is damaged");
    int rc = str_is(m.topic, TOPIC_DELAYED) ? fit_to_level(spool, &m, op->time_ms, err) : 0;
    if (rc != 0)
        return rc;
    /* A half message can name an earlier offset of its queue, which must not come to mean another one. */
    if (op->kind == MIGRATION_HALF && m.queue_offset >= spool->half_offset)
        spool->half_offset = m.queue_offset + 1;
    if (op->kind == MIGRATION_DELAYED && is_committed(&m) && m.position >= spool->log_end)
        add_settled(spool, &m, true);
    if (fwrite(op->record.p, m.total_size, 1, spool->records) != 1)
        return store_path_error(spool->directory, err);
    if (spool->heap.count == spool->heap_capacity) {
        spool->heap_capacity = 2 * spool->heap_capacity + 1;
        spool->heap.items = mem_resize(spool->heap.items, spool->heap_capacity, sizeof *spool->heap.items);
    }
    spool->heap.items[spool->heap.count++] = (struct aged){m.store_ms, m.position, spool->records_bytes};
    spool->records_bytes += m.total_size;
    return 0;
}

static int open_unnamed(const char *directory, FILE **out, struct err *err)
{
    struct store_path path = store_path("%s/spool", directory);
    *out = fopen(path.text, "w+xe");
    return *out && unlink(path.text) == 0 ? 0 : store_path_error(path.text, err);
}

int waiting_spool_load(struct target *t, const char *directory, const struct level_table *levels,
                       uint64_t log_end, struct waiting_spool **out, struct err *err)
{
    struct waiting_spool *spool = *out = mem_new(1, sizeof *spool);
    spool->directory = directory;
    spool->log_end = log_end;
    spool->levels = levels;
    int rc = open_unnamed(directory, &spool->records, err);
    rc = rc != 0 ? rc : target_pending(t, add_waiting, spool, err);
    if (rc != 0)
        return rc;
    age_heap_build(&spool->heap);
    return fflush(spool->records) == 0 ? 0 : store_path_error(directory, err);
}

/* ---- Draining ---- */

static bool read_back(struct waiting_spool *spool, uint64_t at, struct source_record *out)
{
    uint8_t head[4];
    if (pread(fileno(spool->records), head, sizeof head, (off_t)at) != (ssize_t)sizeof head)
        return false;
    uint32_t size = get_be32(head);
    spool->record = mem_resize(spool->record, size, 1);
    out->bytes = (struct str){(const char *)spool->record, size};
    return pread(fileno(spool->records), spool->record, size, (off_t)at) == (ssize_t)size &&
           message_decode(spool->record, size, true, &out->message) == 0;
}

static uint64_t take_offset(struct waiting_spool *spool, const struct message *m)
{
    if (str_is(m->topic, TOPIC_DELAYED))
        return spool->level_offsets[m->queue_id]++;
    return str_is(m->topic, TOPIC_TIMERS) ? spool->timer_offset++ : spool->half_offset++;
}

int waiting_spool_drain(struct waiting_spool *spool, const struct message *next, export_record_fn *fn,
                        void *arg, struct err *err)
{
    int rc = 0;
    while (rc == 0 && spool->heap.count > 0) {
        struct aged oldest = spool->heap.items[0];
        if (next && !age_heap_is_older(&oldest, &(struct aged){next->store_ms, next->position, 0}))
            break;
        age_heap_remove_first(&spool->heap);
        struct source_record record;
        if (!read_back(spool, oldest.reference, &record))
            return err_set(err, ERR_IO, "%s: a waiting message cannot be read back", spool->directory);
        if (take_settled(spool, &record.message))
            continue;
        record.message.store_ms = oldest.store_ms;
        record.message.queue_offset = take_offset(spool, &record.message);
        rc = fn(arg, &record, err);
    }
    return rc;
}

void waiting_spool_free(struct waiting_spool *spool)
{
    if (!spool)
        return;
    struct settled *settled = spool->settled;
    HASH_CLEAR(hh, spool->settled);
    while (settled) {
        struct settled *next = settled->hh.next;
        free(settled);
        settled = next;
    }
    free(spool->heap.items);
    if (spool->records)
        fclose(spool->records);
    free(spool->record);
    free(spool);
}
