/* trial_groups.c - asks the catalogue whether a new group is an experiment on the other broker groups too. */
#include "broker/state/catalogue/trial_groups.h"

#include <sys/param.h>

#include "broker/state/catalogue/table.h"
#include "broker/state/readers/claim_marks.h"

/* An experiment is created on all broker groups at about the same time, and with the same settings. Any other record
 * in the catalogue comes from an operator, or from a group that has run for longer. */
bool state_is_ordinary_elsewhere(const struct state *s, struct str group)
{
    const struct catalogue *catalogue = state_catalogue(s);
    if (!catalogue)
        return false;
    char text[OBJECT_NAME_SIZE];
    struct str object = object_of(KIND_GROUP, group, text);
    struct record_span records =
        shard_field(&catalogue->shards[object_shard(object)], object, STR(FIELD_DEFINITION));
    const struct group *own = state_group(s, group);
    uint64_t first_ms = UINT64_MAX, last_ms = 0;
    for (uint32_t i = 0; i < records.count; i++) {
        const struct catalogue_record *r = records.at[i];
        if (!r->is_set)
            continue;
        if (r->member.len == 0 || !own || !str_is(r->value, own->config_json))
            return true;
        first_ms = MIN(first_ms, r->time_ms);
        last_ms = MAX(last_ms, r->time_ms);
    }
    return last_ms > first_ms && last_ms - first_ms >= CLAIM_TRIAL_MS;
}
