/* pressure.c - compares the owed bytes with the log and the disk; see pressure.h. */
#include "broker/storage/retention/pressure.h"

#include <sys/param.h>

#include "broker/storage/retention/disk_space.h"
#include "common/base/clock.h"
#include "common/protocol/codes.h"

#define SHORT_SHARE         16u
#define HYSTERESIS_SEGMENTS 3u      /* Carrying and the log's spare file change the headroom by up to this. */
#define GROWTH_MIN_MS       600000u /* A shorter time says too little of the growth, */
#define GROWTH_MS           21600000u /* which is otherwise that of the last 6 to 12 hours. */
#define FORECAST_MS         3.2e11    /* Ten years from now is as good as never. */

static uint64_t most_of(uint64_t bytes)
{
    return bytes - bytes / 4;
}

struct fill {
    uint64_t log_bytes, owed_bytes, limit_bytes;
    uint64_t until_short, until_full; /* bytes that can be written first, if all of them are owed */
};

static struct fill measure_fill(const struct pressure *p, const struct front *f,
                                const struct disk_space_watch *disk_space, const struct owed *owed)
{
    const struct archive_state *archive = state_archive(f->state);
    struct dl_store_view log;
    dl_store_view(f->store, &log);
    struct fill fill = {.log_bytes = log.end_pos - MIN(state_log_begin(f->state), log.end_pos)};
    fill.owed_bytes = MIN(owed->bytes, archive->head.origin != 0 ? archive->carried_bytes : fill.log_bytes);
    uint64_t headroom = disk_space_headroom(disk_space);
    uint64_t capacity = log.end_pos - log.begin_pos + headroom;
    fill.until_short = headroom - MIN(headroom, capacity / SHORT_SHARE);
    if (archive->head.origin != 0 || settings_archives(f->settings)) {
        fill.until_full = UINT64_MAX;
        return fill;
    }
    fill.limit_bytes = MAX(most_of(capacity), 1);
    uint64_t margin = p->is_full ? HYSTERESIS_SEGMENTS * (uint64_t)f->settings->segment_bytes : 0;
    fill.until_full = MAX(fill.until_short - MIN(fill.until_short, margin),
                          fill.limit_bytes - MIN(fill.limit_bytes, fill.owed_bytes));
    struct dl_space space;
    dl_store_space(f->store, &space);
    if (headroom == 0 &&
        capacity < space.used / 2) /* Other files have filled the disk, and no holder is to blame. */
        fill.until_full = MAX(fill.until_full, 1);
    return fill;
}

bool pressure_would_be_full(const struct pressure *p, const struct front *f,
                            const struct disk_space_watch *disk_space, const struct owed *owed)
{
    return measure_fill(p, f, disk_space, owed).until_full == 0;
}

/* Returns the largest power of two for which the topics of at least that size hold most of what is owed. */
static uint64_t size_of_largest(const struct owed *owed)
{
    uint64_t by_bits[64] = {0}, sum = 0;
    by_bits[63 - __builtin_clzll(owed->plain_bytes | 1)] = owed->plain_bytes;
    for (const struct owed_topic *topic = owed->topics; topic; topic = topic->hh.next)
        by_bits[63 - __builtin_clzll(topic->bytes | 1)] += topic->bytes;
    uint32_t bits = 64;
    while (bits > 0 && sum < most_of(owed->bytes))
        sum += by_bits[--bits];
    return UINT64_C(1) << MIN(bits, 63);
}

static void forecast(struct pressure *p, uint64_t clock_ms)
{
    struct growth_sample now = {clock_ms, p->owed_bytes};
    if (p->older.clock_ms == 0 || now.bytes < p->older.bytes)
        p->older = p->newer = now;
    if (now.clock_ms >= p->newer.clock_ms + GROWTH_MS) {
        p->older = p->newer.bytes < now.bytes ? p->newer : now;
        p->newer = now;
    }
    p->full_ms = 0;
    if (p->limit_bytes == 0 || now.bytes <= p->older.bytes ||
        now.clock_ms < p->older.clock_ms + GROWTH_MIN_MS)
        return;
    double left_ms = (double)(p->limit_bytes - MIN(p->limit_bytes, now.bytes)) *
                     (double)(now.clock_ms - p->older.clock_ms) / (double)(now.bytes - p->older.bytes);
    p->full_ms = left_ms < FORECAST_MS ? clock_wall_ms() + (uint64_t)left_ms : 0;
}

void pressure_measure(struct pressure *p, const struct front *f, const struct disk_space_watch *disk_space,
                      const struct owed *owed)
{
    struct fill fill = measure_fill(p, f, disk_space, owed);
    p->owed_bytes = fill.owed_bytes;
    p->limit_bytes = fill.limit_bytes;
    p->is_full = fill.until_full == 0;
    p->refused_bytes = p->is_full ? size_of_largest(owed) : UINT64_MAX;
    p->rests = !p->is_full && fill.until_short > 0 && fill.owed_bytes >= most_of(fill.log_bytes);
    uint64_t step = MAX(fill.until_full / 2, (uint64_t)f->settings->segment_bytes / 4);
    p->measure_at = p->limit_bytes > 0 && !p->is_full ? state_place(f->state).end + step : 0;
    forecast(p, owed->expiry.clock_ms);
}

/* Dead letters and retries are never refused, so the topics that they come from are. */
static bool feeds(const struct state *s, const struct topic *t, const struct holder *holder)
{
    struct str topic = str_of(holder->reader.topic);
    if (str_starts(topic, DLQ_PREFIX))
        return state_has_offsets(s, str_of(holder->reader.topic + strlen(DLQ_PREFIX)), t);
    return str_starts(topic, RETRY_PREFIX) && state_has_offsets(s, str_of(holder->reader.group), t);
}

bool pressure_refuses(const struct pressure *p, const struct owed *owed, const struct topic *t,
                      struct holder *largest)
{
    const struct owed_topic *topic = owed_topic(owed, t->uid);
    const struct archived_topic *archived = state_archived_topic(t);
    if (topic && topic->largest.group && topic->bytes >= p->refused_bytes) {
        *largest = (struct holder){.kind = topic->largest.kind};
        memcpy(largest->reader.topic, t->name, t->name_len);
        ENSURE(str_copy(str_of(topic->largest.group), largest->reader.group, sizeof largest->reader.group));
        return true;
    }
    for (uint32_t i = 0; i < MIN(owed->holder_count, OWED_HOLDERS_MAX); i++) {
        if (owed->holders[i].sum.bytes >= p->refused_bytes &&
            feeds(owed->expiry.state, t, &owed->holders[i])) {
            *largest = owed->holders[i];
            return true;
        }
    }
    *largest = owed->largest_plain;
    return archived && archived->is_light_parent && owed->plain_bytes >= p->refused_bytes;
}
