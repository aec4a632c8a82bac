/*
 * boot_line.h - prints RocketMQ's "boot success" line, for which scripts and test containers wait, when the broker is
 * first ready in the sense of /readyz. Loop thread.
 */
#ifndef BROKER_BOOT_LINE_H
#define BROKER_BOOT_LINE_H

#include "broker/pipeline/context/context.h"

struct boot_line {
    struct timer poll;
    const struct front *front;
};

/* `front` may still be empty, and must outlive `b`. */
void boot_line_init(struct boot_line *b, struct loop *loop, const struct front *front);
/* Begins to wait for readiness, after health_open. A process prints the line once, and with --dev never. */
void boot_line_start(struct boot_line *b);
void boot_line_release(struct boot_line *b);

#endif
