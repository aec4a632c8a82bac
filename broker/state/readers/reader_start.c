/* reader_start.c - turns a reader's start into offsets; see reader_start.h. */
#include "broker/state/readers/reader_start.h"

#include <sys/param.h>

#include "broker/state/readers/peer_groups.h"
#include "common/protocol/codes.h"

bool reader_start_applies(const struct state *s, const struct reader_id *id)
{
    if (state_level(s) < LEVEL_OWED || id->light_queue.len > 0 || id->group.len == 0)
        return false;
    const struct topic *t = state_topic_by_uid(s, id->topic_uid);
    return t && !str_starts(str_of(t->name), RETRY_PREFIX);
}

int reader_start_find(struct state *s, const struct known_reader *row, uint32_t queue_id, uint64_t *offset)
{
    const struct topic *t = state_topic_by_uid(s, row->id.topic_uid);
    ENSURE(t && queue_id < t->queue_count);
    /* Both searches may need a block of their own, and the cache keeps the first while the second is loaded. */
    struct offset_range by_position = state_offset_at(s, t, queue_id, row->number);
    if (by_position.low < by_position.high) {
        *offset = state_offset_to_load(s, t, queue_id, row->number);
        return ERR_AGAIN;
    }
    *offset = by_position.low;
    if (row->earlier_ms != 0 &&
        state_seek_time(s, str_of(t->name), queue_id, SEEK_LOWER, row->earlier_ms, offset) == ERR_AGAIN)
        return ERR_AGAIN;
    *offset = MIN(*offset, by_position.low);
    return 0;
}

uint64_t reader_start_time_ms(const struct known_reader *row)
{
    return row->earlier_ms != 0 ? row->earlier_ms : row->subscribed_ms;
}

bool reader_start_is_unshared(const struct state *s, const struct known_reader *row)
{
    return state_peer_groups(s)->count > 0 && !row->is_shared && !row->members &&
           reader_start_applies(s, &row->id);
}

bool reader_start_is_needed(const struct state *s, const struct known_reader *row)
{
    if (!reader_start_applies(s, &row->id))
        return false;
    const struct topic *t = state_topic_by_uid(s, row->id.topic_uid);
    uint64_t offset;
    for (uint32_t id = 0; id < t->read_queues; id++)
        if (state_offset(s, row->id.group, str_of(t->name), id, &offset) != 0)
            return true;
    return reader_start_is_unshared(s, row);
}
