/* reserve_spelling.c - rewrites a duration with the largest of the units d, h and m that divides it. */
#include "admin/plans/reserve_spelling.h"

#include <stdio.h>

#include "common/protocol/reserve_time.h"
#include "common/text/spelling.h"

struct str reserve_time_spell(struct str value, char text[RESERVE_TEXT_SIZE])
{
    static const char *const units[] = {"days", "hours", "minutes"};
    if (topic_reserve_minutes(value) != RESERVE_INVALID)
        return value;
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        int64_t count;
        if (spelling_duration(value, units[i], &count) && count > 0) {
            snprintf(text, RESERVE_TEXT_SIZE, "%lld%c", (long long)count, units[i][0]);
            return str_of(text);
        }
    }
    return value;
}
