/* claims.c - the rules of who is owed; see claims.h. */
#include "broker/storage/retention/claims.h"

#include "broker/pipeline/config/settings.h"
#include "common/protocol/codes.h"
#include "common/protocol/internal_names.h"

/* The outbox's offsets say what the broker has yet to forward. The last two are RocketMQ's monitor and proxy. */
static bool is_system_group(struct str group)
{
    return (internal_group(group) && !str_is(group, TOPIC_OUTBOX)) || str_is(group, "__MONITOR_CONSUMER") ||
           str_is(group, "CID_DefaultHeartBeatSyncerTopic");
}

static bool holds_traces(const struct front *f, const struct topic *t)
{
    struct str name = {t->name, t->name_len};
    return str_is(name, TOPIC_TRACE) || str_is(name, f->settings->trace_topic_name) ||
           str_starts(name, INTERNAL_PREFIX "TRACE_DATA_");
}

enum claim claim_of(const struct front *f, struct str group, const struct topic *t)
{
    return is_system_group(group) || (t && holds_traces(f, t)) ? CLAIM_NONE : CLAIM_OWED;
}
