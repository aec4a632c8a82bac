/* decision.c - see decision.h. */
#include "broker/pipeline/access/decision.h"

#include "common/protocol/codes.h"

#define GROUPS_TRIED_MAX 32u /* Limits decision_allows_other_group, in which each try reads all rules. */

static bool fits_resource(const struct resource *r, const struct need *need)
{
    if (r->type != need->type)
        return r->type == RESOURCE_ANY;
    if (r->pattern == PATTERN_ANY)
        return true;
    bool fits_length =
        r->pattern == PATTERN_PREFIX ? need->name.len >= r->name_len : need->name.len == r->name_len;
    return fits_length && memcmp(need->name.p, r->name, r->name_len) == 0;
}

static bool fits_peer(const struct rule *r, const union addr *peer)
{
    if (r->source_count == 0)
        return true;
    if (!peer)
        return !r->allows;
    for (uint32_t i = 0; i < r->source_count; i++)
        if (source_has(&r->sources[i], peer))
            return true;
    return false;
}

/* The greater number wins. From the highest bits down it holds what decision.h lists, in that order. */
static uint32_t strength(const struct rule *r)
{
    _Static_assert(RESOURCE_NAME_MAX < 1u << 8 && PATTERN_LITERAL < 1u << 2, "each has its own bits");
    return (uint32_t)(r->policy == POLICY_CUSTOM) << 12 | (uint32_t)r->resource.pattern << 10 |
           r->resource.name_len << 2 | (uint32_t)(r->resource.type != RESOURCE_ANY) << 1 | !r->allows;
}

/* The strongest rule that fits and is at least as specific as `least`, or NULL. */
static const struct rule *strongest(const struct applicant *who, const struct need *need,
                                    enum resource_pattern least)
{
    const struct rule *best = NULL;
    for (uint32_t i = 0; i <= who->user->role_count; i++) {
        const struct account *a = i == 0 ? who->user : who->user->roles[i - 1];
        for (uint32_t n = 0; n < a->rule_count; n++) {
            const struct rule *r = &a->rules[n];
            if (r->actions & need->actions && r->resource.pattern >= least &&
                fits_resource(&r->resource, need) && fits_peer(r, who->peer) &&
                (!best || strength(r) > strength(best)))
                best = r;
        }
    }
    return best;
}

static bool rules_allow(const struct applicant *who, const struct need *need)
{
    const struct rule *r = strongest(who, need, PATTERN_ANY);
    return r && r->allows;
}

/* Of a retry or dead-letter topic; else its p is NULL. */
static struct str group_of_topic(struct str topic)
{
    size_t skip = str_starts(topic, RETRY_PREFIX) ? strlen(RETRY_PREFIX)
                  : str_starts(topic, DLQ_PREFIX) ? strlen(DLQ_PREFIX)
                                                  : 0;
    return skip > 0 ? (struct str){topic.p + skip, topic.len - skip} : (struct str){NULL, 0};
}

static bool name_allows(const struct applicant *who, const struct need *need)
{
    struct own_topics own = {.cluster = who->cluster, .trace = who->trace_topic};
    enum internal_access access = needs_internal_access(need, &own);
    if (access == OPEN_BY_RULES)
        return rules_allow(who, need);
    const struct rule *by_name = access == OPEN_TO_NOBODY ? NULL : strongest(who, need, PATTERN_LITERAL);
    return by_name ? by_name->allows : access == OPEN_TO_EVERYONE;
}

static bool topic_allows(const struct applicant *who, struct need *need)
{
    struct str group = group_of_topic(need->name);
    if (!group.p)
        return name_allows(who, need);
    const struct rule *by_name = strongest(who, need, PATTERN_LITERAL);
    if (by_name)
        return by_name->allows;
    *need =
        (struct need){RESOURCE_GROUP, group, need->actions == ACTION_PUB ? ACTION_SUB : need->actions, false};
    return name_allows(who, need);
}

bool decision_allows(const struct applicant *who, const struct need *need, struct need *judged)
{
    *judged = *need;
    if (need->type == RESOURCE_CLUSTER)
        judged->name = who->cluster;
    return need->type == RESOURCE_TOPIC ? topic_allows(who, judged) : name_allows(who, judged);
}

/* Each rule that allows groups is tried with its own name or prefix, since a stronger rule may deny that. */
bool decision_allows_other_group(const struct applicant *who, const struct need *need,
                                 bool (*is_usable)(const void *arg, struct str group), const void *arg)
{
    if (strongest(who, need, PATTERN_PREFIX))
        return false;
    uint32_t tried = 0;
    for (uint32_t i = 0; i <= who->user->role_count; i++) {
        const struct account *a = i == 0 ? who->user : who->user->roles[i - 1];
        for (uint32_t n = 0; n < a->rule_count && tried < GROUPS_TRIED_MAX; n++) {
            const struct rule *r = &a->rules[n];
            if (!r->allows || r->resource.type != RESOURCE_GROUP || r->resource.pattern == PATTERN_ANY ||
                !(r->actions & need->actions) || !fits_peer(r, who->peer))
                continue;
            struct need other = {
                RESOURCE_GROUP, {r->resource.name, r->resource.name_len}, need->actions, false};
            if (name_allows(who, &other) && is_usable(arg, other.name))
                return true;
            tried++;
        }
    }
    return false;
}
