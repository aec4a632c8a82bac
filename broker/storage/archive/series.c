/* series.c - see series.h. */
#include "broker/storage/archive/series.h"

/* A topic with so many spans stays in its series, which only costs a rewrite when its messages expire. The rest of
 * ARCHIVE_SPANS_MAX is for the uploads that are under way. */
#define SPANS_USUAL_MAX (ARCHIVE_SPANS_MAX / 2)

uint64_t series_of(const struct topic *t)
{
    const struct archived_topic *archived = state_archived_topic(t);
    uint64_t last = archived ? archived->spans[archived->span_count - 1].series : 0;
    if (t->is_compacted)
        return SERIES_COMPACTED;
    bool stays = archived && archived->span_count >= SPANS_USUAL_MAX && last != SERIES_COMPACTED;
    return stays ? last : (uint64_t)t->reserve_minutes;
}
