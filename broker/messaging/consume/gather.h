/*
 * gather.h - consumer offsets on their way into the log.
 *
 * Consumers tell their offsets every few seconds for each queue, mostly without wanting an answer, and on their pulls.
 * A log entry for each would cost more than the messages. So they are gathered for offsetsGatherMs, the newest of each
 * queue only, and proposed as one entry. As soon as somebody waits for one of them, they are proposed at the end of the
 * turn. Loop thread.
 */
#ifndef BROKER_FRONT_GATHER_H
#define BROKER_FRONT_GATHER_H

#include "broker/pipeline/context/context.h"
#include "broker/state/state.h"

struct pulls;

/* A group without an offset reads a queue from its beginning while the first message is no older than this. Clients
 * learn of new topics and queues every 30 s, and later when no nameserver answers. */
#define YOUNG_MS 600000u

struct gather *gather_new(const struct front *f, struct pulls *pulls);

/* What became of an offset. err 0: it is stored, or `refused` says why apply has not taken it (lent). ERR_*: as in
 * propose.h. */
typedef void (*gather_fn)(void *arg, int err, const struct state_result *refused);

/* Commit an offset. Names are copied; `group` is a possible name (names.h). `done` is called once, not inside this
 * call; NULL: nobody waits. With an error it is not called:
 *   ERR_BUSY       too many wait, or the group is on standby
 *   ERR_NOT_FOUND  the queue does not exist
 *   ERR_INVALID    the offset is behind the queue's end. It is that of another queue: the topic was deleted and made
 *                  again, and the consumer has not noticed. Stored, it would hide messages from the group */
int gather_commit(struct gather *g, struct str group, struct str topic, uint32_t queue_id, uint64_t offset,
                  gather_fn done, void *arg);
/* The offset that was just given came from a tool, so no verdict may take it for a consumption. */
void gather_note_tool(struct gather *g, struct str group, struct str topic, uint32_t queue_id);
/* The offset that was just given is where the group begins. It is void if a pop begins the queue first. */
void gather_note_start(struct gather *g, struct str group, struct str topic, uint32_t queue_id);
/* What the offset will be when everything gathered is applied, else what the state has: a consumer reads what it has
 * told. ERR_NOT_FOUND: the group has none. */
int gather_offset(const struct gather *g, struct str group, struct str topic, uint32_t queue_id,
                  uint64_t *offset) MUSTCHECK;
/* Calls `done` like gather_commit, for the offset that gather_offset returns, which must differ from the stored one.
 * It commits nothing a second time. ERR_BUSY: too many wait, and `done` is not called. */
int gather_await(struct gather *g, struct str group, struct str topic, uint32_t queue_id, gather_fn done,
                 void *arg) MUSTCHECK;

extern const struct module gather_module;

#endif
