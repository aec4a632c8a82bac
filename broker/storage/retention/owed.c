/* owed.c - gathers what the holders of messages are owed; see owed.h. */
#include "broker/storage/retention/owed.h"

#include <sys/param.h>

#include "broker/state/archive/source.h"
#include "common/base/mem.h"

void owed_release(struct owed *o)
{
    for (struct owed_topic *topic = o->topics; topic; topic = topic->hh.next) {
        free(topic->from);
        free(topic->largest.group);
    }
    HASH_FREE_ALL(o->topics);
    for (uint32_t i = 0; i < o->hold_count; i++)
        free(o->holds[i].name);
    free(o->holds);
    rows_release(&o->positions);
    memset(o, 0, sizeof *o);
}

void owed_begin(struct owed *o, struct expiry expiry, bool keeps_unread, dl_pos_t before)
{
    owed_release(o);
    o->expiry = expiry;
    o->keeps_unread = keeps_unread;
    o->before = before;
    o->plain_from = o->plain_local_from = OWED_NONE;
    o->positions = ROWS_OF(dl_pos_t);
}

static struct owed_topic *find(const struct owed *o, uint32_t uid)
{
    struct owed_topic *topic;
    HASH_FIND(hh, o->topics, &uid, sizeof uid, topic);
    return topic;
}

const struct owed_topic *owed_topic(const struct owed *o, uint32_t uid)
{
    return find(o, uid);
}

dl_pos_t owed_light_from(const struct owed *o, const struct topic *t)
{
    const struct owed_topic *topic = find(o, t->uid);
    const struct archived_topic *archived = state_archived_topic(t);
    dl_pos_t plain_from = archived && archived->is_light_parent ? o->plain_from : OWED_NONE;
    return topic ? MIN(topic->lite_from, plain_from) : plain_from;
}

static struct owed_topic *find_or_add(struct owed *o, const struct topic *t)
{
    struct owed_topic *topic = find(o, t->uid);
    if (topic)
        return topic;
    topic = mem_new(1, sizeof *topic);
    topic->uid = t->uid;
    topic->lite_from = OWED_NONE;
    topic->mean_bytes = state_mean_bytes(o->expiry.state, t);
    HASH_ADD(hh, o->topics, uid, sizeof topic->uid, topic);
    return topic;
}

/* ---- queues ---- */

/* Estimates the size of the messages first..end-1. The mean size of the carried ones is known. */
static uint64_t bytes_between(const struct owed *o, const struct topic *t, const struct owed_topic *topic,
                              uint32_t queue_id, uint64_t first, uint64_t end)
{
    const struct state *s = o->expiry.state;
    const struct archived_topic *archived = state_archived_topic(t);
    if (!archived || archived->carried_count == 0 || state_archive(s)->head.origin != 0)
        return (end - first) * topic->mean_bytes;
    uint64_t local = MIN(MAX(state_offset_at(s, t, queue_id, state_local_begin(s, t)).low, first), end);
    return (local - first) * (archived->bytes / archived->carried_count) + (end - local) * topic->mean_bytes;
}

void owed_add_queue(struct owed *o, const struct topic *t, uint32_t queue_id, uint64_t offset,
                    struct owed_sum *sum)
{
    uint64_t min, max;
    ENSURE(state_queue_bounds(o->expiry.state, (struct str){t->name, t->name_len}, queue_id, &min, &max) ==
           0);
    offset = MAX(offset, min);
    sum->progress += MIN(offset, max);
    if (offset >= max)
        return;
    struct owed_topic *topic = find_or_add(o, t);
    if (queue_id >= topic->queue_count) {
        topic->from = mem_resize(topic->from, t->queue_count, sizeof *topic->from);
        for (; topic->queue_count < t->queue_count; topic->queue_count++)
            topic->from[topic->queue_count] = OWED_NONE;
    }
    sum->messages += max - offset;
    sum->bytes += bytes_between(o, t, topic, queue_id, offset, max);
    if (offset >= topic->from[queue_id])
        return;
    uint64_t more = bytes_between(o, t, topic, queue_id, offset, MIN(topic->from[queue_id], max));
    topic->bytes += more;
    o->bytes += more;
    topic->from[queue_id] = offset;
}

/* ---- light queues ---- */

void owed_count_light(const struct light_queue *q, uint64_t offset, struct owed_sum *sum)
{
    uint64_t end = light_end(q);
    sum->progress += MIN(offset, end);
    if (offset >= end)
        return;
    sum->messages += end - offset;
    sum->bytes += (end - offset) * (light_row_at(q, offset).size + light_row_at(q, end - 1).size) / 2;
}

static void hold_rows(struct owed *o, const struct light_queue *q, uint64_t offset)
{
    const struct state *s = o->expiry.state;
    uint64_t end = light_offset_at(s, q, o->before), held = offset < end ? offset : LIGHT_NOT_HELD;
    if (held != light_held_from(q)) {
        o->holds = mem_grow(o->holds, o->hold_count, &o->hold_cap, sizeof *o->holds);
        o->holds[o->hold_count++] =
            (struct owed_hold){q->topic_uid, q->id, held, mem_copy(q->name, q->name_len)};
    }
    for (; offset < end; offset++) {
        dl_pos_t position = light_row_at(q, offset).position;
        rows_add(&o->positions, &position);
        o->has_new_plain |= q->topic_uid == 0 && position >= state_log_begin(s);
    }
}

void owed_add_light(struct owed *o, const struct light_queue *q, uint64_t offset)
{
    const struct state *s = o->expiry.state;
    const struct topic *parent = state_topic_by_uid(s, q->topic_uid);
    const struct archived_topic *archived = parent ? state_archived_topic(parent) : NULL;
    offset = MAX(offset, light_offset_at(s, q, archived ? archived->begin : 0));
    if (o->before > 0)
        hold_rows(o, q, offset);
    struct owed_sum sum = {0};
    owed_count_light(q, offset, &sum);
    if (sum.messages == 0)
        return;
    dl_pos_t position = light_row_at(q, offset).position;
    if (q->topic_uid == 0) {
        uint64_t local = MAX(offset, light_offset_at(s, q, state_log_begin(s)));
        if (local < light_end(q))
            o->plain_local_from = MIN(o->plain_local_from, light_row_at(q, local).position);
        o->plain_from = MIN(o->plain_from, position);
        o->plain_bytes += sum.bytes;
        o->bytes += sum.bytes;
    } else if (parent && !expiry_has_own_time(parent)) {
        struct owed_topic *topic = find_or_add(o, parent);
        topic->lite_from = MIN(topic->lite_from, position);
        topic->bytes += sum.bytes;
        o->bytes += sum.bytes;
    }
}

/* ---- holders ---- */

int unread_claim(const struct front *f, const struct unread_query *q, struct str group, const struct topic *t)
{
    enum claim claim = claim_of(f, group, t);
    return claim >= q->least_claim && (!q->owed || q->owed->keeps_unread) ? (int)claim : -1;
}

void owed_add_holder(struct owed *o, const struct topic *t, const struct holder *holder)
{
    if (holder->sum.messages == 0)
        return;
    o->has_trials |= holder->kind == HOLDER_TRIAL;
    struct owed_topic *topic = t ? find_or_add(o, t) : NULL;
    if (topic && holder->sum.bytes >= topic->largest.bytes) {
        free(topic->largest.group);
        topic->largest.kind = holder->kind;
        topic->largest.bytes = holder->sum.bytes;
        topic->largest.group = mem_copy(holder->reader.group, strlen(holder->reader.group));
    }
    if (!t && holder->sum.bytes >= o->largest_plain.sum.bytes)
        o->largest_plain = *holder;
    uint32_t place = MIN(o->holder_count, OWED_HOLDERS_MAX);
    for (; place > 0 && o->holders[place - 1].sum.bytes < holder->sum.bytes; place--)
        if (place < OWED_HOLDERS_MAX)
            o->holders[place] = o->holders[place - 1];
    if (place < OWED_HOLDERS_MAX)
        o->holders[place] = *holder;
    o->holder_count++;
}
