/* streams.c - see streams.h. The streams are a set-associative table, in which the least recently used is replaced. */
#include "broker/storage/archive/streams.h"

#include <sys/param.h>

#include "common/base/mem.h"

#define SETS            256u
#define WAYS            8u
#define AHEAD_RUNS_MAX  32u
#define AHEAD_BYTES_MAX (16u << 20)
#define FETCHES_PER_RUN 3u     /* a root, a page and a block */
#define WAITING_MAX     16u    /* So many streams get another try after one fetch. */
#define IDLE_MS         60000u /* An unused stream keeps its share of the cache for at most so long. */

struct stream {
    struct located_run at; /* Its queue is 0 while the stream is unused. */
    uint64_t removals;     /* of the archive, when the run was found */
    uint64_t last_use;
    uint32_t ahead_runs;
    /* In a cache that is too small, prefetched pages would displace each other for ever. */
    int64_t fetches_left;
    bool is_waiting, is_at_end;
    TAILQ_ENTRY(stream) link;
    uint64_t weight;                 /* the bytes of its largest run; 0 unless it is active */
    uint64_t used_ms, used_at_bytes; /* the time and the cache's fetched_bytes at its last use */
    TAILQ_ENTRY(stream) active_link;
};

struct streams {
    const struct archive_context *a;
    struct stream table[SETS][WAYS];
    uint64_t uses;
    TAILQ_HEAD(, stream) waiting;
    uint32_t waiting_count;
    TAILQ_HEAD(, stream) active; /* The least recently used come first. */
    uint64_t total_weight;
};

struct streams *streams_new(const struct archive_context *a)
{
    struct streams *s = mem_new(1, sizeof *s);
    s->a = a;
    TAILQ_INIT(&s->active);
    TAILQ_INIT(&s->waiting);
    return s;
}

void streams_free(struct streams *s)
{
    free(s);
}

/* ---- shares of the cache ---- */

static void set_weight(struct streams *s, struct stream *stream, uint64_t weight)
{
    if (stream->weight > 0)
        TAILQ_REMOVE(&s->active, stream, active_link);
    if (weight > 0)
        TAILQ_INSERT_TAIL(&s->active, stream, active_link);
    s->total_weight = s->total_weight - stream->weight + weight;
    stream->weight = weight;
}

/* A stream is active until it reaches its queue's last archived run, idles, or sees the whole cache replaced. */
static void note_use(struct streams *s, struct stream *stream, const struct lookup *l)
{
    uint64_t now_ms = loop_now_ms(s->a->f->loop), fetched = page_cache_stats(l->cache)->fetched_bytes;
    stream->last_use = ++s->uses;
    stream->used_ms = now_ms;
    stream->used_at_bytes = fetched;
    set_weight(s, stream, stream->is_at_end ? 0 : MAX(stream->weight, stream->at.run.bytes + 1));
    for (struct stream *oldest; (oldest = TAILQ_FIRST(&s->active));) {
        if (now_ms - oldest->used_ms < IDLE_MS &&
            fetched - oldest->used_at_bytes < (uint64_t)s->a->settings->cache_bytes)
            break;
        set_weight(s, oldest, 0);
    }
}

/* Returns how many bytes the stream may prefetch. While each stream advances by a run, the cache has to hold the runs
 * that they leave, those that they enter, and all that is prefetched. An eighth is left for indexes. */
static uint64_t share_of(const struct streams *s, const struct stream *stream)
{
    uint64_t limit = (uint64_t)s->a->settings->cache_bytes, usable = limit - limit / 8;
    if (stream->weight == 0 || 2 * s->total_weight >= usable)
        return 0;
    double room = (double)MIN(limit / 2, usable - 2 * s->total_weight);
    return (uint64_t)(room * (double)stream->weight / (double)s->total_weight);
}

/* ---- prefetching ---- */

/* Returns false if there is more to do when a fetch has ended. */
static bool prefetch(const struct stream *stream, uint64_t share_bytes, struct lookup *l)
{
    uint64_t queue = stream->at.run.queue, offset = stream->at.run.end, bytes = 0;
    const struct topic *t = state_topic_by_uid(l->state, archive_topic_uid(queue));
    struct archive_view view;
    if (!t || share_bytes == 0)
        return true;
    state_archive_view(l->state, t, &view);
    bool is_complete = true;
    uint32_t index = archive_view_find(&view, stream->at.object.from);
    for (uint32_t steps = 0; steps < stream->ahead_runs && bytes < AHEAD_BYTES_MAX && index < view.count;
         steps++) {
        const struct archive_object *o = archive_view_at(&view, index);
        const struct run_row *run;
        if (o->from >= state_local_begin(l->state, t))
            break;
        int rc = lookup_run_in(l, o, queue, offset, &run);
        if (rc == ERR_AGAIN && !page_cache_prefetch(l->cache, &l->missing))
            return false;
        is_complete &= rc != ERR_AGAIN;
        if (rc != 0) {
            index++;
            continue;
        }
        if (run->bytes > share_bytes)
            break;
        share_bytes -= run->bytes;
        if (run->block.len > 0 &&
            !page_cache_prefetch(l->cache, &(struct page_request){*o, PAGE_MESSAGES, run->block}))
            return false;
        offset = run->end;
        bytes += run->block.len;
    }
    return is_complete;
}

static bool needs_more_prefetching(const struct streams *s, struct stream *stream, struct lookup *l)
{
    const struct cache_stats *stats = page_cache_stats(l->cache);
    uint64_t before = stats->fetching;
    bool is_complete = prefetch(stream, share_of(s, stream), l);
    stream->fetches_left -= (int64_t)(stats->fetching - before);
    return !is_complete && stream->fetches_left > 0;
}

static void set_waiting(struct streams *s, struct stream *stream, bool waits)
{
    if (stream->is_waiting)
        TAILQ_REMOVE(&s->waiting, stream, link);
    if (waits)
        TAILQ_INSERT_TAIL(&s->waiting, stream, link);
    s->waiting_count += (uint32_t)waits - stream->is_waiting;
    stream->is_waiting = waits;
}

void streams_prefetch(struct streams *s, struct lookup *l)
{
    for (uint32_t left = MIN(s->waiting_count, WAITING_MAX); left > 0; left--) {
        struct stream *stream = TAILQ_FIRST(&s->waiting);
        set_waiting(s, stream, needs_more_prefetching(s, stream, l));
    }
}

/* ---- finding ---- */

/* Returns the queue's stream that is nearest before the offset, or NULL. */
static struct stream *nearest(struct stream *set, uint64_t queue, uint64_t offset)
{
    struct stream *best = NULL;
    for (struct stream *stream = set; stream < set + WAYS; stream++)
        if (stream->at.run.queue == queue && stream->at.run.first <= offset &&
            (!best || stream->at.run.first > best->at.run.first))
            best = stream;
    return best;
}

static struct stream *least_used(struct stream *set)
{
    struct stream *best = set;
    for (struct stream *stream = set; stream < set + WAYS; stream++)
        best = stream->last_use < best->last_use ? stream : best;
    return best;
}

int streams_locate(struct streams *s, struct lookup *l, const struct topic *t, uint32_t queue_id,
                   uint64_t offset, const struct located_run **found)
{
    struct stream *set = s->table[(t->uid * 31 + queue_id) % SETS];
    struct stream *stream = nearest(set, archive_queue(t->uid, queue_id), offset);
    uint64_t removals = state_archive(l->state)->removals;
    bool moves = !stream || offset >= stream->at.run.end || stream->removals != removals;
    if (moves) {
        struct located_run at;
        int rc = lookup_run(l, t, queue_id, offset, stream ? &stream->at.object.from : NULL, &at);
        if (rc != 0)
            return rc;
        if (!stream || at.run.first > stream->at.run.end) {
            stream = least_used(set);
            stream->ahead_runs = 0;
            set_weight(s, stream, 0);
        } else if (offset >= stream->at.run.end) {
            stream->ahead_runs = MIN(2 * stream->ahead_runs + 4, AHEAD_RUNS_MAX);
        }
        stream->at = at;
        stream->removals = removals;
        stream->fetches_left = (int64_t)FETCHES_PER_RUN * stream->ahead_runs;
        stream->is_at_end = !state_is_archived(l->state, str_of(t->name), queue_id, at.run.end);
    }
    note_use(s, stream, l);
    if (moves)
        set_waiting(s, stream, needs_more_prefetching(s, stream, l));
    *found = &stream->at;
    return 0;
}
