/*
 * fake_source.h - a RocketMQ broker in memory: its settings, tables, consume queues and commit log.
 *
 * The log begins at position 1000, and each record takes 100 bytes. Queues are listed as those of a store are.
 */
#ifndef TESTS_UNIT_MQMIGRATE_IMPORT_FAKE_SOURCE_H
#define TESTS_UNIT_MQMIGRATE_IMPORT_FAKE_SOURCE_H

#include <check.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/lite.h"
#include "tests/lib/paused_clock.h"
#include "tools/mqmigrate/import/importer.h"
#include "tools/mqmigrate/source/system_names.h"

#define LOG_BEGIN    1000u
#define RECORD_BYTES 100u
#define ROWS_MAX     1024u /* This limits the records, the queues, and the rows of a table. */
#define STORED_MS    5000u /* A record is stored at this time, unless it says otherwise. */

#define COUNT(array) (sizeof(array) / sizeof *(array))

struct table {
    uint32_t count;
    const char *keys[ROWS_MAX], *values[ROWS_MAX];
};

struct queue {
    const char *topic;
    uint32_t id;
    uint64_t min, max;
    uint64_t *positions; /* These are the rows, from `min` on. */
    bool has_first_row, is_unlisted;
};

static struct {
    struct source source;
    struct table settings, topics, groups, forbidden, offsets, light_offsets, modes, delay_offsets;
    struct queue queues[ROWS_MAX];
    struct source_record log[ROWS_MAX]; /* One without bytes is a filler. */
    int64_t tag_codes[ROWS_MAX];        /* By record. */
    uint32_t queue_count, record_count, version;
    uint64_t begin, timer_ms, acknowledged;
    /* Unless these are 0, the records from there on do not arrive, cannot be read, or are in no queue yet. */
    uint64_t silent_from, damaged_from, unindexed_from;
    uint32_t read_ms; /* Each record takes so long. */
    uint32_t listings, tables_read, rows_found, tag_reads;
    void (*before_listing)(void);
} rocketmq;

/* Calls of both sides are counted. The one with the number `fails_at` fails with `code`. */
static struct {
    uint32_t count, fails_at;
    int code;
} calls;

static struct {
    void **pieces;
    uint32_t count, cap;
} kept;

/* Returns zeroed memory that lasts until the test ends. */
static inline void *keep(size_t bytes)
{
    kept.pieces = (void **)mem_grow((void *)kept.pieces, kept.count, &kept.cap, sizeof *kept.pieces);
    return kept.pieces[kept.count++] = mem_new(1, bytes);
}

/* Returns formatted text, in which each ' has become a ". */
static inline char *quoted(const char *format, ...) PRINTF_LIKE(1, 2);
static inline char *quoted(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    size_t size = (size_t)vsnprintf(NULL, 0, format, args) + 1;
    va_end(args);
    char *text = keep(size);
    va_start(args, format);
    vsnprintf(text, size, format, args);
    va_end(args);
    for (char *at = text; (at = strchr(at, '\''));)
        *at = '"';
    return text;
}

static inline char *text_of(struct str text)
{
    return text.len > 0 ? memcpy(keep(text.len + 1), text.p, text.len) : "";
}

static inline char *letters(size_t count)
{
    return memset(keep(count + 1), 'a', count);
}

static inline void pass_time(uint32_t ms)
{
    add_milliseconds(&paused_clock.wall, ms);
    add_milliseconds(&paused_clock.monotonic, ms);
}

static inline int count_call(struct err *err)
{
    ENSURE(calls.fails_at == 0 || calls.count < calls.fails_at); /* Nothing follows a failure. */
    return ++calls.count == calls.fails_at ? err_set(err, calls.code, "call %u fails", calls.count) : 0;
}

/* ---- tables ---- */

static inline const char *get_row(const struct table *table, const char *key)
{
    for (uint32_t i = 0; i < table->count; i++)
        if (!strcmp(table->keys[i], key))
            return table->values[i];
    return NULL;
}

/* A value of NULL removes the row. */
static inline void set_row(struct table *table, const char *key, const char *value)
{
    uint32_t i = 0;
    while (i < table->count && strcmp(table->keys[i], key) != 0)
        i++;
    ENSURE(i < ROWS_MAX);
    table->count = MAX(table->count, i + 1);
    table->keys[i] = key;
    table->values[i] = value ? quoted("%s", value) : NULL;
}

static inline void write_table(struct jw *w, const char *name, const struct table *table)
{
    jw_put_object(w, name);
    for (uint32_t i = 0; i < table->count; i++) {
        if (table->values[i]) {
            jw_key(w, table->keys[i]);
            jw_raw(w, str_of(table->values[i]));
        }
    }
    jw_end_object(w);
}

static inline void define_topic(const char *name, int queues)
{
    set_row(&rocketmq.topics, name,
            quoted("{topicName:'%s',readQueueNums:%d,writeQueueNums:%d,perm:6}", name, queues, queues));
    rocketmq.version++;
}

static inline void define_group(const char *name)
{
    set_row(&rocketmq.groups, name, quoted("{groupName:'%s'}", name));
}

/* ---- queues and records ---- */

static inline uint64_t log_end(void)
{
    return LOG_BEGIN + (uint64_t)rocketmq.record_count * RECORD_BYTES;
}

static inline struct queue *find_queue(struct str topic, uint32_t id)
{
    for (struct queue *q = rocketmq.queues; q < rocketmq.queues + rocketmq.queue_count; q++)
        if (q->topic && q->id == id && str_is(topic, q->topic))
            return q;
    return NULL;
}

static inline struct queue *queue_of(const char *topic, uint32_t id)
{
    struct queue *q = find_queue(str_of(topic), id);
    if (!q) {
        ENSURE(rocketmq.queue_count < ROWS_MAX);
        q = &rocketmq.queues[rocketmq.queue_count++];
        *q = (struct queue){.topic = topic, .id = id};
    }
    return q;
}

/* The queue's messages before this offset have expired. */
static inline void start_queue(const char *topic, uint32_t id, uint64_t offset)
{
    struct queue *q = queue_of(topic, id);
    q->min = q->max = offset;
}

static inline void delete_queues(const char *topic)
{
    for (struct queue *q = rocketmq.queues; q < rocketmq.queues + rocketmq.queue_count; q++)
        if (q->topic && !strcmp(q->topic, topic))
            q->topic = NULL;
}

static inline void delete_topic(const char *name)
{
    delete_queues(name);
    set_row(&rocketmq.topics, name, NULL);
    rocketmq.version++;
}

/* Indexes the log's next record, and returns its offset. */
static inline uint64_t add_row(const char *topic, uint32_t id)
{
    struct queue *q = queue_of(topic, id);
    q->positions = mem_resize(q->positions, q->max - q->min + 1, sizeof *q->positions);
    q->positions[q->max - q->min] = log_end();
    return q->max++;
}

/* Appends a message and returns its position. Its properties are written as "key=value ". */
#define put(topic, ...) put_message(topic, (struct message){.flag = 0, __VA_ARGS__})
#define WITH(text)      .properties = str_of(text)
static inline uint64_t put_message(const char *topic, struct message m)
{
    char *properties = text_of(m.properties);
    for (char *at = properties; (at = strpbrk(at, "= "));)
        *at = *at == '=' ? '\1' : '\2';
    m.topic = str_of(topic);
    m.properties = str_of(properties);
    m.body = m.body.len > 0 ? m.body : STR("body");
    m.store_ms = m.store_ms > 0 ? m.store_ms : STORED_MS;
    m.position = log_end();
    m.queue_offset = m.sys_flag & SYS_HALF ? 0 : add_row(topic, (uint32_t)m.queue_id);
    ENSURE(rocketmq.record_count < ROWS_MAX);
    struct source_record *record = &rocketmq.log[rocketmq.record_count++];
    uint8_t *bytes = keep(message_size(&m));
    message_encode(&m, bytes);
    record->bytes = (struct str){(const char *)bytes, message_size(&m)};
    ENSURE(message_decode(bytes, record->bytes.len, false, &record->message) == 0);
    return m.position;
}

static inline void put_several(const char *topic, uint32_t count)
{
    while (count-- > 0)
        put(topic, WITH(quoted("UNIQ_KEY=%s%" PRIu64 " ", topic, queue_of(topic, 0)->max)));
}

static inline struct message *record_at(uint64_t position)
{
    return &rocketmq.log[(position - LOG_BEGIN) / RECORD_BYTES].message;
}

/* ---- source_ops ---- */

static const char *get_setting(struct source *s, const char *key)
{
    (void)s;
    return get_row(&rocketmq.settings, key);
}

static int read_table(struct source *s, enum source_table which, struct json_doc **out, struct err *err)
{
    (void)s;
    *out = NULL;
    if (count_call(err) != 0)
        return err->code;
    struct bld text = bld_of(8 << 20);
    struct jw w = jw_of(&text);
    jw_object(&w);
    if (which == SOURCE_TOPICS) {
        rocketmq.tables_read++;
        jw_put_i64(&w, "dataVersion", rocketmq.version);
        write_table(&w, "topicConfigTable", &rocketmq.topics);
    } else if (which == SOURCE_GROUPS) {
        write_table(&w, "subscriptionGroupTable", &rocketmq.groups);
        write_table(&w, "forbiddenTable", &rocketmq.forbidden);
    } else if (which == SOURCE_OFFSETS) {
        write_table(&w, "offsetTable", &rocketmq.offsets);
        write_table(&w, "lmqOffsetTable", &rocketmq.light_offsets);
    } else if (which == SOURCE_DELAY_OFFSETS) {
        write_table(&w, "offsetTable", &rocketmq.delay_offsets);
    } else {
        write_table(&w, "messageRequestModeMap", &rocketmq.modes);
    }
    jw_end_object(&w);
    ENSURE(json_parse(buf_str(text.b), 1000000, out, err) == 0);
    bld_drop(&text);
    return 0;
}

static int read_timer_progress(struct source *s, uint64_t *ms, struct err *err)
{
    (void)s;
    *ms = rocketmq.timer_ms;
    return count_call(err);
}

/* Fills in a queue as if the log began at `position`. */
static inline void describe_queue(struct source_queue *out, uint64_t position)
{
    const struct queue *q = find_queue(out->topic, out->id);
    *out = (struct source_queue){.topic = out->topic, .id = out->id};
    out->first_position = rocketmq.unindexed_from ? rocketmq.unindexed_from : log_end();
    if (!q)
        return;
    out->min = q->min;
    out->max = q->max;
    while (out->min < q->max && q->positions[out->min - q->min] < position)
        out->min++;
    out->has_first_row = q->has_first_row;
    if (out->min < out->max)
        out->first_position = q->positions[out->min - q->min];
}

static int list_queues(struct source *s, struct str topic, source_queue_fn *fn, void *arg, struct err *err)
{
    rocketmq.listings++;
    if (rocketmq.before_listing)
        rocketmq.before_listing();
    int rc = count_call(err);
    for (const struct queue *q = rocketmq.queues; rc == 0 && q < rocketmq.queues + rocketmq.queue_count;
         q++) {
        if (!q->topic || q->is_unlisted || (topic.len > 0 && !str_is(topic, q->topic)) ||
            (s->is_running && str_starts(str_of(q->topic), LIGHT_PREFIX)))
            continue;
        struct source_queue queue = {.topic = str_of(q->topic), .id = q->id};
        describe_queue(&queue, rocketmq.begin);
        if (queue.max > 0 && queue.min == queue.max)
            queue.first_position = 0;
        rc = fn(arg, &queue, err);
    }
    return rc;
}

static int probe_queue(struct source *s, struct source_queue *queue, struct err *err)
{
    (void)s;
    describe_queue(queue, rocketmq.begin);
    return count_call(err);
}

static int find_rows(struct source *s, uint64_t position, struct source_queue *queues, uint32_t count,
                     struct err *err)
{
    (void)s;
    ENSURE(count > 0);
    rocketmq.rows_found += count;
    for (uint32_t i = 0; i < count; i++)
        describe_queue(&queues[i], MAX(position, rocketmq.begin));
    return count_call(err);
}

/* A record without a tag code is not indexed yet. */
static int read_tag_codes(struct source *s, const struct source_queue *rows, int64_t *codes, uint32_t *count,
                          struct err *err)
{
    (void)s;
    rocketmq.tag_reads++;
    const struct queue *q = find_queue(rows->topic, rows->id);
    *count = 0;
    for (uint64_t offset = rows->min; q && offset < MIN(rows->max, q->max); offset++) {
        int64_t code = rocketmq.tag_codes[(q->positions[offset - q->min] - LOG_BEGIN) / RECORD_BYTES];
        if (code == 0)
            break;
        codes[(*count)++] = code;
    }
    return count_call(err);
}

static int read_range(struct source *s, uint64_t *begin, uint64_t *end, struct err *err)
{
    (void)s;
    *begin = rocketmq.begin;
    *end = log_end();
    return count_call(err);
}

static int seek(struct source *s, uint64_t position, struct err *err)
{
    ENSURE(position >= rocketmq.begin && position <= log_end());
    s->position = position;
    return count_call(err);
}

static int read_next(struct source *s, uint32_t wait_ms, struct source_record *out, struct err *err)
{
    if (count_call(err) != 0)
        return err->code;
    ENSURE(s->position >= LOG_BEGIN);
    if (rocketmq.damaged_from && s->position >= rocketmq.damaged_from)
        return err_set(err, ERR_DAMAGED, "no record begins here");
    while (s->position < (rocketmq.silent_from ? rocketmq.silent_from : log_end())) {
        *out = rocketmq.log[(s->position - LOG_BEGIN) / RECORD_BYTES];
        s->position += RECORD_BYTES;
        pass_time(rocketmq.read_ms);
        if (out->bytes.len > 0)
            return 0;
    }
    pass_time(s->is_running ? wait_ms : 0);
    return err_set(err, ERR_AGAIN, "the log ends");
}

static void acknowledge(struct source *s, uint64_t position)
{
    (void)s;
    rocketmq.acknowledged = position;
}

/* The broker has the topic T with one queue, and is stopped. */
static inline void open_source(void)
{
    static const struct source_ops ops = {.setting = get_setting,
                                          .table = read_table,
                                          .timer_progress = read_timer_progress,
                                          .queues = list_queues,
                                          .probe_queue = probe_queue,
                                          .find_rows = find_rows,
                                          .tag_codes = read_tag_codes,
                                          .range = read_range,
                                          .seek = seek,
                                          .next = read_next,
                                          .acknowledge = acknowledge};
    rocketmq.source.ops = &ops;
    rocketmq.begin = LOG_BEGIN;
    set_row(&rocketmq.settings, "brokerClusterName", "shop");
    set_row(&rocketmq.settings, "brokerName", "broker-a");
    define_topic("T", 1);
}

static inline void close_source(void)
{
    for (uint32_t i = 0; i < rocketmq.queue_count; i++)
        free(rocketmq.queues[i].positions);
    memset(&rocketmq, 0, sizeof rocketmq);
}

#endif
