/*
 * progress.h - shows on standard error how far a long copy has come. A terminal gets one line that is rewritten;
 * a log gets a line every few seconds. Nothing is shown for a copy that ends at once.
 */
#ifndef COMMON_PROGRESS_H
#define COMMON_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

struct progress {
    const char *doing; /* lent, such as "copying" */
    uint64_t begun_ms, next_ms, done_bytes, total_bytes;
    bool on_terminal, shown;
};

struct progress progress_of(const char *doing);
/* `arg` is a struct progress, so that this is a snapshot_progress_fn. It may be called as often as one likes. */
void progress_show(void *arg, uint64_t done_bytes, uint64_t total_bytes);
/* Shows the last state and ends the line, after success or failure. */
void progress_end(struct progress *p);

#endif
