/* reserve_time.c - parses the topic attribute reserve.time into minutes. */
#include "common/protocol/reserve_time.h"

#include "common/json/json.h"
#include "common/protocol/attribute_names.h"

int64_t topic_reserve_minutes(struct str value)
{
    if (str_is(value, "-1") || str_is(value, "forever"))
        return value.p[0] == '-' ? RESERVE_DEFAULT : RESERVE_FOREVER;
    int unit = value.len > 0 ? value.p[value.len - 1] : '\0';
    int64_t count, minutes = unit == 'm' ? 1 : unit == 'd' ? 24 * 60 : 60;
    if (unit == 'm' || unit == 'h' || unit == 'd')
        value.len--;
    if (!str_to_i64(value, &count) || count < 1)
        return RESERVE_INVALID;
    return count < RESERVE_FOREVER / minutes ? count * minutes : RESERVE_FOREVER;
}

int64_t reserve_kept_minutes_of(const struct json *attributes)
{
    return reserve_kept_minutes(topic_reserve_minutes(json_get_str(attributes, ATTR_RESERVE_TIME)),
                                str_is(json_get_str(attributes, ATTR_CLEANUP_POLICY), "COMPACTION"));
}
