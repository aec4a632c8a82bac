/* sdk_placement.c - hashes a message group as its SDK does, over the queues in the order of query_route.c. */
#include "broker/protocols/grpc/sdk_placement.h"

#include <sys/param.h>

#include "broker/state/catalogue/table.h"
#include "broker/state/tables/resizes.h"
#include "common/auth/siphash.h"
#include "common/protocol/codes.h"

bool sdk_placement_knows(const struct session *session)
{
    return session->language == LANG_JAVA || session->language == LANG_GO || session->language == LANG_RUST;
}

bool sdk_placement_applies(const struct call *call, struct str topic)
{
    if (!sdk_placement_knows(call->session))
        return false;
    const struct state *state = call->gateway->front->state;
    const struct topic *t = state_topic(state, topic);
    return t && !t->static_topic && topic_keeps_keys(t) && state_catalogue(state) &&
           catalogue_holder(state_catalogue(state), topic, false);
}

/* Java and Go use another key than Rust, and take the hash for a signed number. */
static uint32_t index_of(const struct session *session, struct str message_group, uint32_t count)
{
    static const uint8_t rust_key[SIPHASH_KEY_BYTES] = {0};
    static const uint8_t key[SIPHASH_KEY_BYTES] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15};
    if (session->language == LANG_RUST)
        return (uint32_t)(siphash(rust_key, message_group) % count);
    return (uint32_t)(((int64_t)siphash(key, message_group) % count + count) % count);
}

static uint32_t listed_write_queues(const struct route_group *group)
{
    return group->writable ? MIN(group->write_queues, ROUTE_LISTED_QUEUES_MAX) : 0;
}

const struct route_group *sdk_placement_choose(const struct call *call, const struct route *route,
                                               struct str message_group)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < route->count; i++)
        count += listed_write_queues(&route->groups[i]);
    if (count == 0)
        return NULL;
    uint32_t index = index_of(call->session, message_group, count);
    for (uint32_t id = 0;; id++)
        for (uint32_t i = 0; i < route->count; i++) {
            if (id >= listed_write_queues(&route->groups[i]))
                continue;
            if (index == 0)
                return &route->groups[i];
            index--;
        }
}
