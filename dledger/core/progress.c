/* progress.c - see progress.h. */
#include "dledger/core/progress.h"

#include "common/base/ensure.h"

static void forget_pushes(struct progress *progress)
{
    progress->head = 0;
    progress->count = 0;
    progress->inflight_bytes = 0;
}

void progress_start(struct progress *progress, dl_index_t last, uint64_t now_ms)
{
    *progress = (struct progress){
        .match_ms = now_ms,
        .moved_ms = now_ms,
        .last_ack_ms = now_ms, /* a peer has time to answer before its silence counts; it gives no lease */
        .joined = true,
    };
    progress_compare(progress, last, 0);
}

void progress_compare(struct progress *progress, dl_index_t probe, dl_index_t floor)
{
    ENSURE(floor >= progress->match);
    forget_pushes(progress);
    progress->state = PROGRESS_PROBE_DUE;
    progress->next = (probe > floor ? probe : floor) + 1;
}

void progress_asked(struct progress *progress, uint64_t now_ms)
{
    ENSURE(progress->state != PROGRESS_STREAM);
    if (progress->state != PROGRESS_PROBE_ASKED)
        progress->state_ms = now_ms;
    progress->state = PROGRESS_PROBE_ASKED;
}

void progress_stream(struct progress *progress, dl_index_t agreed, uint64_t now_ms)
{
    ENSURE(agreed >= progress->match);
    progress->state = PROGRESS_STREAM;
    progress->state_ms = now_ms;
    progress->next = agreed + 1;
    progress->moved_ms = now_ms;
}

void progress_sent(struct progress *progress, dl_index_t last, uint32_t bytes, uint64_t now_ms)
{
    ENSURE(progress->state == PROGRESS_STREAM);
    ENSURE(last >= progress->next);
    ENSURE(progress->count < PROGRESS_PUSHES_MAX);
    uint32_t at = (progress->head + progress->count++) % PROGRESS_PUSHES_MAX;
    progress->ring[at].last = last;
    progress->ring[at].bytes = bytes;
    progress->inflight_bytes += bytes;
    progress->next = last + 1;
    progress->moved_ms = now_ms;
}

void progress_acked(struct progress *progress, dl_index_t match, dl_index_t seen, uint64_t now_ms)
{
    if (match > progress->match) {
        progress->match = match;
        progress->match_ms = now_ms;
        progress->moved_ms = now_ms;
    }
    if (seen > progress->seen) {
        progress->seen = seen;
        progress->moved_ms = now_ms;
    }
    if (progress->next <= progress->match)
        progress->next = progress->match + 1;
    while (progress->count > 0 && progress->ring[progress->head].last <= progress->match) {
        progress->inflight_bytes -= progress->ring[progress->head].bytes;
        progress->head = (progress->head + 1) % PROGRESS_PUSHES_MAX;
        progress->count--;
    }
}

uint64_t progress_inflight(const struct progress *progress)
{
    return progress->state == PROGRESS_STREAM ? progress->next - 1 - progress->match : 0;
}

bool progress_has_room(const struct progress *progress, uint32_t window_entries, uint32_t window_bytes)
{
    return progress->state == PROGRESS_STREAM && progress->count < PROGRESS_PUSHES_MAX &&
           progress_inflight(progress) < window_entries && progress->inflight_bytes < window_bytes;
}

void progress_check(const struct progress *progress, dl_index_t last)
{
    ENSURE(progress->match <= progress->seen);
    ENSURE(progress->match < progress->next);
    ENSURE(progress->next <= last + 1);
    ENSURE(progress->moved_ms >= progress->match_ms);
    ENSURE(progress->lease_ms == 0 || progress->lease_ms > progress->lost_ms);
    ENSURE(progress->joined || progress->blank.barrier > 0);
    ENSURE(progress->count <= PROGRESS_PUSHES_MAX);
    ENSURE(progress->state == PROGRESS_STREAM || progress->count == 0);
    ENSURE(progress->count > 0 || progress->inflight_bytes == 0);
    if (progress->count > 0) {
        uint32_t newest = (progress->head + progress->count - 1) % PROGRESS_PUSHES_MAX;
        ENSURE(progress->ring[progress->head].last > progress->match);
        ENSURE(progress->ring[newest].last < progress->next);
    }
}
