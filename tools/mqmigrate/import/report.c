/* report.c - formats durations, and prints the line of progress. */
#include "tools/mqmigrate/import/report.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/clock.h"
#include "common/text/size_text.h"

#define PROGRESS_INTERVAL_MS 5000u
#define CLOSE_BYTES          (1u << 20)

struct quantity report_duration(uint64_t ms)
{
    uint64_t seconds = (ms + 999) / 1000;
    struct quantity q;
    if (seconds < 120)
        snprintf(q.text, sizeof q.text, "%" PRIu64 " s", seconds);
    else if (seconds < 3600)
        snprintf(q.text, sizeof q.text, "%" PRIu64 " min", seconds / 60);
    else
        snprintf(q.text, sizeof q.text, "%" PRIu64 " h %" PRIu64 " min", seconds / 3600, seconds / 60 % 60);
    return q;
}

void report_progress(struct progress_report *report, uint64_t begin, uint64_t position, uint64_t end)
{
    uint64_t now_ms = clock_mono_ms();
    if (now_ms < report->printed_ms + PROGRESS_INTERVAL_MS)
        return;
    if (report->printed_ms > 0 && position > report->printed_position && position >= begin &&
        position + CLOSE_BYTES < end) {
        double bytes_per_ms =
            (double)(position - report->printed_position) / (double)(now_ms - report->printed_ms);
        printf("%.1f %% of %s at %s/s, about %s left\n",
               100.0 * (double)(position - begin) / (double)(end - begin), size_text(end - begin).text,
               size_text((uint64_t)(bytes_per_ms * 1000)).text,
               report_duration((uint64_t)((double)(end - position) / bytes_per_ms)).text);
    }
    *report = (struct progress_report){now_ms, position};
}
