/* claims.c - the rules of who is owed; see claims.h. */
#include "broker/storage/retention/claims.h"

#include "broker/pipeline/config/settings.h"
#include "broker/state/light/light.h"
#include "broker/state/readers/claim_marks.h"
#include "common/protocol/codes.h"
#include "common/protocol/internal_names.h"

static const struct {
    enum claim claim;
    const char *name, *text;
} reasons[] = {
    [CLAIM_SUBSCRIBED] = {CLAIM_OWED, "subscribed", "the group reads this topic"},
    [CLAIM_TRIED] = {CLAIM_TRIAL, "trial",
                     "the group was created by its first use, ran under an hour, and is absent"},
    [CLAIM_SYSTEM_GROUP] = {CLAIM_NONE, "systemGroup", "it is a system group"},
    [CLAIM_TRACES] = {CLAIM_NONE, "traces", "nobody is owed traces"},
    [CLAIM_DELETED] = {CLAIM_NONE, "deleted", "the group was deleted"},
    [CLAIM_RELEASED] = {CLAIM_NONE, "released", "an operator has released it"},
    [CLAIM_LEFT] = {CLAIM_NONE, "left", "the group has run without this topic for readerExpiryMs"},
    [CLAIM_BEHIND] = {CLAIM_NONE, "behind",
                      "the group was absent, and behind the oldest message, at an upgrade or import"},
    [CLAIM_INHERITED] = {CLAIM_NONE, "inherited",
                         "it was not owed at the broker group that had the topic first"},
};

static const enum claim_reason reason_of_mark[] = {
    [CLAIM_MARK_LEFT] = CLAIM_LEFT,
    [CLAIM_MARK_BEHIND] = CLAIM_BEHIND,
    [CLAIM_MARK_RELEASED] = CLAIM_RELEASED,
    [CLAIM_MARK_INHERITED] = CLAIM_INHERITED,
};

/* The outbox's offsets say what the broker has yet to forward. The names are RocketMQ's monitor and proxy, and
 * our load generator, which commits nothing. */
static bool is_system_group(struct str group)
{
    return (internal_group(group) && !str_is(group, TOPIC_OUTBOX)) || str_is(group, "__MONITOR_CONSUMER") ||
           str_is(group, "CID_DefaultHeartBeatSyncerTopic") || str_is(group, "mqperf_consumer");
}

static bool holds_traces(const struct front *f, const struct topic *t)
{
    struct str name = {t->name, t->name_len};
    return str_is(name, TOPIC_TRACE) || str_is(name, f->settings->trace_topic_name) ||
           str_starts(name, INTERNAL_PREFIX "TRACE_DATA_");
}

/* A cursor on a lite topic needs a group's definition, so one without it was left behind. */
static bool is_deleted(const struct state *s, struct str group, const struct topic *t,
                       const struct claim_mark *of_group)
{
    return (of_group && of_group->kind == CLAIM_MARK_DELETED) ||
           (t && light_group_find(s, t->uid, group) && !state_group(s, group));
}

enum claim_reason claim_reason_of(const struct front *f, struct str group, const struct topic *t)
{
    if (is_system_group(group))
        return CLAIM_SYSTEM_GROUP;
    if (t && holds_traces(f, t))
        return CLAIM_TRACES;
    if (str_is(group, TOPIC_OUTBOX) || state_level(f->state) < LEVEL_OWED)
        return CLAIM_SUBSCRIBED;
    const struct claim_mark *of_group = state_claim_mark(f->state, 0, group);
    if (is_deleted(f->state, group, t, of_group))
        return CLAIM_DELETED;
    const struct claim_mark *of_pair = t ? state_claim_mark(f->state, t->uid, group) : NULL;
    if (of_pair && of_pair->kind != CLAIM_MARK_IDLE)
        return reason_of_mark[of_pair->kind];
    return of_group && of_group->kind == CLAIM_MARK_TRIAL ? CLAIM_TRIED : CLAIM_SUBSCRIBED;
}

enum claim claim_of(const struct front *f, struct str group, const struct topic *t)
{
    return reasons[claim_reason_of(f, group, t)].claim;
}

const char *claim_name(enum claim claim)
{
    return claim == CLAIM_OWED ? "owed" : claim == CLAIM_TRIAL ? "trial" : "not owed";
}

const char *claim_reason_name(enum claim_reason reason)
{
    return reasons[reason].name;
}

const char *claim_reason_text(enum claim_reason reason)
{
    return reasons[reason].text;
}
