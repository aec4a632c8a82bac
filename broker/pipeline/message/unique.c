/*
 * unique.c - see unique.h.
 */
#include "broker/pipeline/message/unique.h"

#include <stdio.h>

#include "common/base/clock.h"

#include "common/base/crc.h"
#include "common/base/mem.h"

void unique_next(struct unique *u, char *text)
{
    uint64_t n = u->count++, now_ms = clock_wall_ms();
    snprintf(text, UNIQUE_CHARS + 1, "%08X%04X%08X%08X%04X", u->address, (unsigned)(u->started_ms & 0xFFFF),
             (unsigned)(u->started_ms >> 16), (unsigned)(now_ms - clock_month_start_ms(now_ms, 0, true)),
             (unsigned)(n & 0xFFFF));
}

struct unique *unique_new(struct in_addr own_ip, const char *address, uint64_t started_ms)
{
    uint32_t host = own_ip.s_addr ? ntohl(own_ip.s_addr) : crc32c(0, address, strlen(address));
    return mem_copy(&(struct unique){host, started_ms, 0}, sizeof(struct unique));
}
