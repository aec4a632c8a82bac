/* logged.h - reads a message as the log has it, in either form, and checks its checksums. */
#ifndef TESTS_SIM_LOGGED_H
#define TESTS_SIM_LOGGED_H

#include "broker/state/base/compact.h"

/* The total size is the one in the log. A compact message lacks the properties that the broker has added. */
static inline int logged_read(const uint8_t *data, size_t len, struct message *m)
{
    if (len < COMPACT_FIXED_BYTES || !compact_is(data))
        return message_decode(data, len, true, m);
    uint8_t expanded[COMPACT_MAX_BYTES + COMPACT_GROWTH_MAX];
    struct message full;
    bool is_intact = compact_decode_either(data, len, m) == 0 &&
                     compact_expand(data, m->total_size, expanded, &full) == 0 &&
                     message_body_is_intact(&full);
    return is_intact ? 0 : ERR_MALFORMED;
}

#endif
