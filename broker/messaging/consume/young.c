/* young.c - see young.h. */
#include "broker/messaging/consume/young.h"

#include <unistd.h>

#include "broker/messaging/consume/gather.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/state/readers/peer_groups.h"
#include "common/base/clock.h"
#include "dledger/node.h"

/* RocketMQ calls a message young while it is "still in memory": within 40 % of RAM of the log's end. */
static bool is_young(const struct front *f, const struct index_row *row)
{
    uint64_t memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    struct dl_store_view log;
    dl_store_view(f->store, &log);
    return log.end_pos - row->position <= memory_bytes / 10 * 4 || clock_wall_ms() < row->store_ms + YOUNG_MS;
}

int young_check_queue(const struct front *f, struct str topic, uint32_t queue_id)
{
    struct index_row first;
    uint32_t count;
    const struct topic *t = state_topic(f->state, topic);
    if (t && t->is_compacted)
        return 0;
    if (state_is_archived(f->state, topic, queue_id, 0))
        return ERR_NOT_FOUND;
    int rc = state_rows(f->state, topic, queue_id, 0, 1, &first, &count);
    if (rc != 0)
        return rc;
    return is_young(f, &first) ? 0 : ERR_NOT_FOUND;
}

static bool is_retry_topic_of(struct str topic, struct str group)
{
    struct str prefix = STR(RETRY_PREFIX);
    return topic.len == prefix.len + group.len && str_starts(topic, RETRY_PREFIX) &&
           memcmp(topic.p + prefix.len, group.p, group.len) == 0;
}

bool group_reads_whole_queue(const struct front *f, struct str topic, struct str group)
{
    return is_retry_topic_of(topic, group) || state_awaits_peer_group(f->state, state_topic(f->state, topic));
}

bool group_starts_at_the_end(const struct clients *table, struct str group)
{
    const struct client_group *members = clients_group(table, CLIENT_CONSUMER, group);
    return members && strcmp(members->model.consume_type, "CONSUME_PASSIVELY") == 0 &&
           strcmp(members->model.from_where, "CONSUME_FROM_LAST_OFFSET") == 0;
}
