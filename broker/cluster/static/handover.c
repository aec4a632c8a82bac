/* handover.c - collects what the next piece of a queue takes over; see handover.h. */
#include "broker/cluster/static/handover.h"

#include <sys/param.h>

#include "broker/pipeline/config/settings.h"
#include "broker/state/readers/history_change.h"
#include "broker/state/readers/tombstones.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "proto/command.pb-c.h"

/* These keep a request within a frame. Further handovers go with the next exchange. */
#define HANDOVERS_MAX    64u
#define CONFIG_BYTES_MAX (4u << 20)

typedef Ledgermq__Command__StaticHandover StaticHandover;
typedef Ledgermq__Command__StaticLock StaticLock;
typedef Ledgermq__Command__GroupPut GroupPut;

/* A StaticPut under construction. Its strings and parts are in `blocks`. */
struct builder {
    const struct topic *topic;
    Ledgermq__Command__StaticPut put;
    StaticHandover **by_physical_id;
    size_t config_bytes;
    void **blocks;
    uint32_t block_count, block_cap;
};

static void *keep(struct builder *b, const void *bytes, size_t size)
{
    b->blocks = mem_grow(b->blocks, b->block_count, &b->block_cap, sizeof *b->blocks);
    return b->blocks[b->block_count++] = mem_copy(bytes, size);
}

static char *keep_text(struct builder *b, struct str text)
{
    return keep(b, text.p, text.len);
}

#define APPEND(list, count, item)                                 \
    do {                                                          \
        (list) = mem_resize((list), (count) + 1, sizeof(void *)); \
        (list)[(count)++] = (item);                               \
    } while (0)

bool handover_is_due(const struct static_queue *q, const char *receiver)
{
    const struct static_piece *last = static_queue_last(q);
    return q->count > 1 && last->first_offset == STATIC_UNKNOWN && last[-1].is_local &&
           (!receiver || strcmp(last->broker, receiver) == 0);
}

static void add_lock(void *arg, uint32_t queue_id, struct str group, const char *client_id)
{
    struct builder *b = arg;
    StaticHandover *handover = b->by_physical_id[queue_id];
    StaticLock lock = LEDGERMQ__COMMAND__STATIC_LOCK__INIT;
    if (!handover)
        return;
    lock.group = keep_text(b, group);
    lock.client_id = keep_text(b, str_of(client_id));
    APPEND(handover->locks, handover->n_locks, keep(b, &lock, sizeof lock));
}

/* The group's settings go along, because the receiver may not create groups by itself. */
static void add_group(struct builder *b, const struct state *state, const struct progress *progress)
{
    char *name = keep_text(b, progress->group);
    for (uint32_t i = 0; i < progress->count; i++) {
        StaticHandover *handover = b->by_physical_id[progress->rows[i].queue_id];
        if (handover)
            APPEND(handover->groups, handover->n_groups, name);
    }
    const struct group *known = state_group(state, progress->group);
    GroupPut group = LEDGERMQ__COMMAND__GROUP_PUT__INIT;
    if (!known || b->config_bytes + strlen(known->config_json) > CONFIG_BYTES_MAX)
        return;
    b->config_bytes += strlen(known->config_json);
    group.name = name;
    group.config_json = known->config_json;
    APPEND(b->put.groups, b->put.n_groups, keep(b, &group, sizeof group));
}

static void add_topic(struct builder *b)
{
    const struct topic *t = b->topic;
    Ledgermq__Command__TopicConfig config = LEDGERMQ__COMMAND__TOPIC_CONFIG__INIT;
    config.name = keep_text(b, str_of(t->name));
    config.perm = t->perm;
    config.sys_flag = t->sys_flag;
    config.order = t->order;
    config.filter_type = keep_text(b, str_of(t->filter_type));
    config.attributes = t->attributes ? t->attributes : "";
    b->put.topic = keep(b, &config, sizeof config);
}

static void add_handovers(struct builder *b, const struct front *f, const char *receiver)
{
    const struct static_mapping *m = &b->topic->static_topic->mapping;
    for (uint32_t id = 0; id < m->queue_count && b->put.n_handovers < HANDOVERS_MAX; id++) {
        if (!handover_is_due(&m->queues[id], receiver))
            continue;
        const struct static_piece *next = static_queue_last(&m->queues[id]);
        StaticHandover handover = LEDGERMQ__COMMAND__STATIC_HANDOVER__INIT;
        handover.queue = id;
        handover.generation = next->generation;
        b->by_physical_id[next[-1].queue_id] = keep(b, &handover, sizeof handover);
        APPEND(b->put.handovers, b->put.n_handovers, b->by_physical_id[next[-1].queue_id]);
    }
    if (b->put.n_handovers == 0)
        return;
    state_visit_locks(f->state, b->topic, add_lock, b);
    struct walk groups;
    state_walk_progress_on_topic(f->state, str_of(b->topic->name), &groups);
    for (const struct progress *progress; (progress = walk_next(&groups));)
        add_group(b, f->state, progress);
    walk_end(&groups);
    b->put.lock_expire_ms = (uint64_t)f->settings->lock_expire_ms;
}

struct buf *handover_pack(const struct front *f, const struct topic *t, const char *receiver)
{
    struct builder b = {.topic = t,
                        .put = LEDGERMQ__COMMAND__STATIC_PUT__INIT,
                        .by_physical_id = (StaticHandover **)mem_new(t->queue_count, sizeof(void *))};
    struct buf *mapping = static_mapping_text(&t->static_topic->mapping);
    b.put.mapping = (ProtobufCBinaryData){mapping->len, mapping->data};
    add_topic(&b);
    add_handovers(&b, f, receiver);
    struct buf *packed = command_pack(&b.put.base, 0);
    for (size_t i = 0; i < b.put.n_handovers; i++) {
        free((void *)b.put.handovers[i]->groups);
        free((void *)b.put.handovers[i]->locks);
    }
    for (uint32_t i = 0; i < b.block_count; i++)
        free(b.blocks[i]);
    free((void *)b.put.handovers);
    free((void *)b.put.groups);
    free((void *)b.blocks);
    free((void *)b.by_physical_id);
    buf_unref(mapping);
    return packed;
}

uint64_t handover_history_changed_ms(const struct front *f, const struct topic *t)
{
    struct history_change change;
    uint64_t changed_ms = 0;
    if (state_history_change(f->state, &change))
        changed_ms = change.since_ms != 0 ? change.since_ms : clock_wall_ms();
    for (uint32_t i = 0; i < t->queue_count; i++) {
        const struct tombstone *lost = state_piece_tombstone(f->state, t, i);
        if (lost)
            changed_ms = MAX(changed_ms, lost->deleted_ms);
    }
    return changed_ms;
}
