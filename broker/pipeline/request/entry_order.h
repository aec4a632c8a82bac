/* entry_order.h - which kinds of entries may pass the sends that wait outside the log. */
#ifndef BROKER_PIPELINE_REQUEST_ENTRY_ORDER_H
#define BROKER_PIPELINE_REQUEST_ENTRY_ORDER_H

#include "broker/state/base/command.h"

/* Returns true if a consumer waits for such an entry before it gets its next messages. */
static inline bool entry_order_is_lease(uint32_t kind)
{
    return kind == CMD_LEASE_STEPS || kind == CMD_LITE_POP;
}

/* Returns true for the work that empties the broker, and for the records that come with it. To such an entry it makes
 * no difference whether a send is uncommitted before it, or has not arrived yet. Any other kind, such as a change of a
 * topic, stays behind all sends that were proposed before it. */
static inline bool entry_order_passes_sends(uint32_t kind)
{
    switch (kind) {
    case CMD_LEASE_STEPS:
    case CMD_LEASE_DEAD_LETTER:
    case CMD_LITE_POP:
    case CMD_LITE_ACK:
    case CMD_POP_FILTERS_PUT:
    case CMD_FILTER_USE:
    case CMD_OFFSETS_COMMIT:
    case CMD_LIGHT_OFFSET:
    case CMD_QUEUES_LOCK:
    case CMD_QUEUES_UNLOCK:
    case CMD_HALF_END:
    case CMD_HALVES_CHECK:
    case CMD_MESSAGES_DUE:
    case CMD_RETENTION_TICK:
    case CMD_TOPICS_TRIM:
    case CMD_MESSAGES_MOVE:
    case CMD_LOG_CARRY:
    case CMD_LOG_FORGET:
    case CMD_ARCHIVE_PROGRESS:
    case CMD_CATALOGUE_CONTACT:
        return true;
    default:
        return false;
    }
}

#endif
