/* owed.c - parses the list of holders, and decides when owed messages deserve a warning; see owed.h. */
#include "admin/owed.h"

#include "common/base/cut.h"

#define WARNING_MS (7 * INT64_C(86400000)) /* deploy/prometheus/make_rules.py has the same thresholds. */

/* A row is "kind,group,topic,messages,bytes". */
static bool parse_holder(struct str row, struct holder *out)
{
    struct str kind = str_cut(&row, ',');
    out->kind = HOLDER_GROUP;
    while (out->kind < HOLDER_KINDS && !str_is(kind, holder_kind_name(out->kind)))
        out->kind++;
    out->group = str_cut(&row, ',');
    out->topic = str_cut(&row, ',');
    return out->kind < HOLDER_KINDS && out->topic.len > 0 && str_to_i64(str_cut(&row, ','), &out->messages) &&
           str_to_i64(str_cut(&row, ','), &out->bytes) && out->messages >= 0 && out->bytes >= 0;
}

bool owed_next_holder(struct str *list, struct holder *out)
{
    while (list->len > 0)
        if (parse_holder(str_cut(list, ';'), out))
            return true;
    return false;
}

bool owed_is_near_limit(const struct runtime_info *info, int64_t now_ms)
{
    if (info->owed_bytes <= 0 || info->owed_limit_bytes <= 0)
        return false;
    return info->owed_bytes >= info->owed_limit_bytes - info->owed_bytes ||
           (info->owed_full_ms > 0 && info->owed_full_ms - WARNING_MS < now_ms);
}

bool owed_is_supported(struct site site, const struct route_broker *group)
{
    struct replica_status status;
    struct err ignored;
    if (status_ask_group(site, group, &status, &ignored) != 0)
        return false;
    json_free(status.doc);
    return status.level >= OWED_LEVEL;
}
