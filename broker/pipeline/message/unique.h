/*
 * unique.h - names for messages whose sender gave them none: RocketMQ's unique message id, property UNIQ_KEY.
 *
 * Form (MessageClientIDSetter.java): address, process, start of the process, time since the month began (by UTC),
 * counter, as hexadecimal digits. Two brokers differ in their addresses, two lives of one broker in their start, two
 * messages of one life in time or counter. Loop thread.
 */
#ifndef BROKER_FRONT_UNIQUE_H
#define BROKER_FRONT_UNIQUE_H

#include <netinet/in.h>
#include <stdint.h>

#define UNIQUE_CHARS 32u

struct unique {
    uint32_t address;    /* IPv4, as a number: 127.0.0.1 is 0x7F000001 */
    uint64_t started_ms; /* wall clock */
    uint64_t count;      /* names given so far */
};

/* Write the next name and a NUL to `text`, which has UNIQUE_CHARS + 1 bytes. */
void unique_next(struct unique *u, char *text);
/* Returns the source of this process, for free. Without an IPv4 address, a checksum of `address` names the host. */
struct unique *unique_new(struct in_addr own_ip, const char *address, uint64_t started_ms);

#endif
