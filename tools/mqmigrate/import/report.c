/* report.c - formats sizes and durations, and prints the line of progress. */
#include "tools/mqmigrate/import/report.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/clock.h"

#define PROGRESS_INTERVAL_MS 5000u
#define CLOSE_BYTES          (1u << 20)

struct quantity report_size(uint64_t bytes)
{
    static const char *const units[] = {"bytes", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    unsigned unit = 0;
    for (uint64_t left = bytes; left >= 1024; left /= 1024)
        unit++;
    struct quantity q;
    snprintf(q.text, sizeof q.text, "%.*f %s", unit > 0, (double)bytes / (double)(UINT64_C(1) << 10 * unit),
             units[unit]);
    return q;
}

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
               100.0 * (double)(position - begin) / (double)(end - begin), report_size(end - begin).text,
               report_size((uint64_t)(bytes_per_ms * 1000)).text,
               report_duration((uint64_t)((double)(end - position) / bytes_per_ms)).text);
    }
    *report = (struct progress_report){now_ms, position};
}
