/* allocation.c - see allocation.h. */
#include "broker/pipeline/clients/allocation.h"

#include <stdbool.h>

#include "common/base/mem.h"

struct share {
    uint32_t has, due;
};

/* When the queues cannot be divided, some members are due one more: first those who have it already. */
static void set_dues(struct share *shares, uint32_t queues, uint32_t members)
{
    uint32_t base = queues / members, rest = queues % members;
    for (uint32_t m = 0; m < members; m++) {
        bool one_more = rest > 0 && shares[m].has > base;
        shares[m].due = base + one_more;
        rest -= one_more;
    }
    for (uint32_t m = 0; rest > 0; m++) {
        if (shares[m].due == base) {
            shares[m].due++;
            rest--;
        }
    }
}

void allocation_even_out(uint32_t *owners, uint32_t queues, uint32_t members)
{
    struct share *shares = mem_new(members, sizeof *shares);
    for (uint32_t q = 0; q < queues; q++)
        if (owners[q] != NO_MEMBER)
            shares[owners[q]].has++;
    set_dues(shares, queues, members);
    for (uint32_t q = queues; q-- > 0;) {
        if (owners[q] != NO_MEMBER && shares[owners[q]].has > shares[owners[q]].due) {
            shares[owners[q]].has--;
            owners[q] = NO_MEMBER;
        }
    }
    for (uint32_t q = 0, m = 0; q < queues; q++) {
        if (owners[q] != NO_MEMBER)
            continue;
        while (shares[m].has == shares[m].due)
            m++;
        owners[q] = m;
        shares[m].has++;
    }
    free(shares);
}
