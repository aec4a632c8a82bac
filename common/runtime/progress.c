/* progress.c - shows the progress of a long copy; see progress.h. */
#include "common/runtime/progress.h"

#include <stdio.h>
#include <unistd.h>

#include "common/base/clock.h"

#define FIRST_MS    500u
#define TERMINAL_MS 250u
#define LOG_MS      5000u
#define MIB         1048576.0

struct progress progress_of(const char *doing)
{
    uint64_t now_ms = clock_mono_ms();
    return (struct progress){.doing = doing,
                             .begun_ms = now_ms,
                             .next_ms = now_ms + FIRST_MS,
                             .on_terminal = isatty(STDERR_FILENO)};
}

static void print(struct progress *p, uint64_t now_ms, bool last)
{
    double done = (double)p->done_bytes / MIB, total = (double)p->total_bytes / MIB;
    fprintf(stderr, "%s%s: %.1f of %.1f MiB (%d %%), %.1f MiB/s%s%s", p->on_terminal ? "\r" : "", p->doing,
            done, total, total > 0 ? (int)(100 * done / total) : 0,
            1000 * done / (double)(now_ms - p->begun_ms), p->on_terminal ? "\033[K" : "",
            p->on_terminal && !last ? "" : "\n");
    p->shown = !last;
    p->next_ms = now_ms + (p->on_terminal ? TERMINAL_MS : LOG_MS);
}

void progress_show(void *arg, uint64_t done_bytes, uint64_t total_bytes)
{
    struct progress *p = arg;
    uint64_t now_ms = clock_mono_ms();
    p->done_bytes = done_bytes;
    p->total_bytes = total_bytes;
    if (now_ms >= p->next_ms)
        print(p, now_ms, false);
}

void progress_end(struct progress *p)
{
    if (p->shown)
        print(p, clock_mono_ms(), true);
}
