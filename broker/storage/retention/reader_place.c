/* reader_place.c - confirms a consumer's marks after a delay; see reader_place.h. */
#include "broker/storage/retention/reader_place.h"

#include <sys/param.h>

void reader_place_move(struct reader_place *p, uint64_t mark, uint64_t stored, uint64_t now_ms,
                       uint64_t confirm_ms)
{
    if (p->latest == 0) {
        *p = (struct reader_place){stored > 0 ? stored : mark, mark, mark, now_ms, now_ms, 0};
    } else if (now_ms - p->candidate_ms >= confirm_ms) {
        p->confirmed = now_ms - p->latest_ms >= confirm_ms ? p->latest : p->candidate;
        p->candidate = mark;
        p->candidate_ms = now_ms;
    }
    if (mark != p->latest)
        p->latest_ms = now_ms;
    p->latest = mark;
    p->candidate = MIN(p->candidate, mark);
    p->confirmed = MIN(p->confirmed, mark);
}
