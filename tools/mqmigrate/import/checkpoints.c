/* checkpoints.c - merges POP's checkpoints and acknowledgements, as RocketMQ's PopReviveService does. */
#include "tools/mqmigrate/import/checkpoints.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/base/mem.h"
#include "common/base/table.h"

#define BODY_NODES_MAX          100000u
#define CHECKPOINT_MESSAGES_MAX 127 /* The count is a Java byte. */
#define BITMAP_BITS             32
#define KEY_HEAD_BYTES          13u /* The offset, the queue and the topic's length precede both names. */
#define KEY_BYTES_MAX           (KEY_HEAD_BYTES + 2 * MIGRATION_NAME_MAX)
#define NOT_IN_REVIVE_TOPIC     UINT64_MAX

struct entry {
    struct unacknowledged message; /* It is first, so that the two pointers are equal. */
    UT_hash_handle hh;
    uint64_t start_offset; /* With the pop time, it identifies the checkpoint. */
    uint64_t revive_queue, revive_offset;
    /* A change of the invisible time appends a checkpoint and acknowledges the old one. Within one millisecond both
     * can have the same identity, so they are counted. */
    uint32_t open_count;
    char key[];
};

struct checkpoints {
    struct job *job;
    struct entry *entries; /* In the order of their positions. */
    struct revive_progress revived;
};

/* What a checkpoint or an acknowledgement says about one message. */
struct mention {
    struct unacknowledged message;
    uint64_t start_offset;
};

struct checkpoints *checkpoints_new(struct job *job)
{
    struct checkpoints *c = mem_new(1, sizeof *c);
    c->job = job;
    return c;
}

void checkpoints_free(struct checkpoints *c)
{
    FREE_TABLE(c->entries);
    free(c);
}

static size_t write_key(const struct unacknowledged *m, char *key)
{
    struct wr w = wr_of(key, KEY_HEAD_BYTES + m->topic.len + m->group.len);
    wr_le64(&w, m->offset);
    wr_le32(&w, m->queue_id);
    wr_u8(&w, (uint8_t)m->topic.len);
    wr_bytes(&w, m->topic.p, m->topic.len);
    wr_bytes(&w, m->group.p, m->group.len);
    return KEY_HEAD_BYTES + m->topic.len + m->group.len;
}

static struct entry *find(const struct checkpoints *c, const struct mention *mention)
{
    char key[KEY_BYTES_MAX] = {0};
    size_t len = write_key(&mention->message, key);
    struct entry *e;
    HASH_FIND(hh, c->entries, key, len, e);
    return e;
}

static bool is_same_checkpoint(const struct entry *e, const struct mention *mention)
{
    return e && e->message.pop_ms == mention->message.pop_ms && e->start_offset == mention->start_offset;
}

static void drop(struct checkpoints *c, struct entry *e)
{
    ENSURE((e == c->entries) == !e->hh.prev);
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc,clang-analyzer-core.NullDereference): HASH_DEL moves the head. */
    HASH_DEL(c->entries, e);
    free(e);
}

static void open_entry(struct checkpoints *c, const struct mention *mention)
{
    const struct unacknowledged *m = &mention->message;
    struct entry *e = find(c, mention);
    if (!is_same_checkpoint(e, mention)) {
        if (e)
            drop(c, e);
        e = mem_new(1, sizeof *e + KEY_HEAD_BYTES + m->topic.len + m->group.len);
        size_t len = write_key(m, e->key);
        e->message = *m;
        e->message.topic.p = e->key + KEY_HEAD_BYTES;
        e->message.group.p = e->message.topic.p + m->topic.len;
        e->start_offset = mention->start_offset;
        HASH_ADD_KEYPTR(hh, c->entries, e->key, len, e);
    }
    e->message.visible_ms = m->visible_ms;
    e->revive_offset = NOT_IN_REVIVE_TOPIC;
    e->open_count++;
}

static void drop_if_revived(struct checkpoints *c, struct entry *e)
{
    for (const struct revive_row *row = c->revived.rows; row < c->revived.rows + c->revived.count; row++) {
        if (row->queue == e->revive_queue && e->revive_offset < row->offset) {
            drop(c, e);
            return;
        }
    }
}

static void note_arrival(struct checkpoints *c, const struct mention *mention, const struct message *record)
{
    struct entry *e = find(c, mention);
    if (!is_same_checkpoint(e, mention) || e->message.visible_ms != mention->message.visible_ms)
        return;
    e->revive_queue = tables_revive_queue(record->topic, (uint32_t)record->queue_id);
    e->revive_offset = record->queue_offset;
    drop_if_revived(c, e);
}

/* RocketMQ's versions write either name. */
static const struct json *member(const struct json *body, const char *name, const char *long_name)
{
    const struct json *value = json_get(body, name);
    return value ? value : json_get(body, long_name);
}

static bool read_mention(const struct checkpoints *c, const struct json *body, struct mention *out)
{
    const struct json *group = member(body, "c", "consumerGroup");
    int64_t queue_id = json_i64(member(body, "q", "queueId"), -1),
            pop_ms = json_i64(member(body, "pt", "popTime"), -1);
    int64_t start = json_i64(member(body, "so", "startOffset"), -1);
    int64_t invisible_ms = json_i64(member(body, "it", "invisibleTime"), 0);
    struct unacknowledged m = {.topic = json_str(member(body, "t", "topic")),
                               .group = json_str(group ? group : member(body, "cid", "cId")),
                               .queue_id = (uint32_t)queue_id,
                               .deliveries = 1,
                               .pop_ms = (uint64_t)pop_ms,
                               .visible_ms = (uint64_t)pop_ms + (uint64_t)MAX(invisible_ms, 0),
                               .position = c->job->position};
    *out = (struct mention){m, (uint64_t)start};
    return queue_id >= 0 && queue_id <= INT32_MAX && pop_ms >= 0 && start >= 0 && m.topic.len > 0 &&
           m.topic.len <= MIGRATION_NAME_MAX && m.group.len > 0 && m.group.len <= MIGRATION_NAME_MAX;
}

static bool read_checkpoint(struct checkpoints *c, const struct message *record, const struct json *body,
                            bool is_copy)
{
    struct mention mention;
    int64_t count = json_i64(member(body, "n", "num"), -1);
    if (!read_mention(c, body, &mention) || count < 0 || count > CHECKPOINT_MESSAGES_MAX)
        return false;
    uint64_t acknowledged = (uint64_t)json_i64(member(body, "bm", "bitMap"), 0);
    const struct json *distances = member(body, "d", "queueOffsetDiff"),
                      *distance = distances ? distances->first : NULL;
    for (int64_t i = 0; i < count; i++, distance = distance ? distance->next : NULL) {
        if (i < BITMAP_BITS && (acknowledged >> i & 1))
            continue;
        mention.message.offset = mention.start_offset + (uint64_t)json_i64(distance, i);
        if (!is_copy)
            open_entry(c, &mention);
        if (!str_is(record->topic, TOPIC_TIMERS))
            note_arrival(c, &mention, record);
    }
    return true;
}

static void acknowledge(struct checkpoints *c, struct mention *mention, const struct json *offset)
{
    mention->message.offset = (uint64_t)json_i64(offset, -1);
    struct entry *e = find(c, mention);
    if (is_same_checkpoint(e, mention) && --e->open_count == 0)
        drop(c, e);
}

static void read_acknowledgement(struct checkpoints *c, const struct json *body)
{
    struct mention mention;
    if (!read_mention(c, body, &mention))
        return;
    const struct json *batch = member(body, "aol", "ackOffsetList");
    if (!batch)
        acknowledge(c, &mention, member(body, "ao", "ackOffset"));
    for (const struct json *offset = batch ? batch->first : NULL; offset; offset = offset->next)
        acknowledge(c, &mention, offset);
}

void checkpoints_read(struct checkpoints *c, const struct message *m)
{
    bool is_timer = str_is(m->topic, TOPIC_TIMERS);
    if (!str_starts(is_timer ? message_property(m->properties, PROP_REAL_TOPIC) : m->topic, REVIVE_PREFIX))
        return;
    /* Only the first appearance counts. If that has expired, so have the messages, which are older. */
    bool is_copy = message_property(m->properties, is_timer ? PROP_TIMER_ROLLS : PROP_TIMER_OUT).len > 0;
    struct str tag = message_property(m->properties, "TAGS");
    bool is_checkpoint = str_is(tag, "ck");
    if (!is_checkpoint && (is_copy || !(str_is(tag, "ack") || str_is(tag, "bAck"))))
        return;
    struct json_doc *doc;
    const struct json *body = json_parse(m->body, BODY_NODES_MAX, &doc, NULL) == 0 ? json_root(doc) : NULL;
    if (!is_checkpoint)
        read_acknowledgement(c, body);
    else if (!read_checkpoint(c, m, body, is_copy))
        problems_add(&c->job->problems, REFUSAL_OLD_MESSAGES,
                     "the POP checkpoint at position %" PRIu64 " has an unknown format", m->position);
    json_free(doc);
}

void checkpoints_apply_progress(struct checkpoints *c, const struct service_progress *progress)
{
    c->revived = progress->revived;
    for (struct entry *e = c->entries, *next; e; e = next) {
        next = e->hh.next;
        drop_if_revived(c, e);
    }
}

const struct unacknowledged *checkpoints_next(const struct checkpoints *c,
                                              const struct unacknowledged *previous)
{
    const struct entry *e = previous ? ((const struct entry *)previous)->hh.next : c->entries;
    return e ? &e->message : NULL;
}

uint64_t checkpoints_replay_from(const struct checkpoints *c)
{
    return c->entries ? c->entries->message.position : UINT64_MAX;
}
