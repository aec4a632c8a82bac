/*
 * request_modes.h - whether a group's push consumers pull a topic or POP it (CMD_REQUEST_MODE_PUT). Loop thread.
 */
#ifndef BROKER_STATE_TABLES_REQUEST_MODES_H
#define BROKER_STATE_TABLES_REQUEST_MODES_H

#include "broker/state/state.h"

#define REQUEST_MODES_MAX 100000u /* Pairs of group and topic that have a mode. */

struct request_mode {
    const struct topic *topic;
    struct str group;
    bool pop;
    int32_t share_queues; /* RocketMQ's popShareQueueNum. */
};

/* Returns the mode that an operator has set, or NULL. It is lent until the next state_apply. */
const struct request_mode *state_request_mode(const struct state *s, struct str group, const struct topic *t);
/* Returns the modes one by one from place 0 on, and NULL behind the last. Those of one group are adjacent. */
const struct request_mode *state_request_mode_at(const struct state *s, uint32_t place);

#endif
