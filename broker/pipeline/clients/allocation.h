/*
 * allocation.h - which member of a consumer group gets which queue of a topic, so that as few queues as possible change
 * their owner. Pure. Queues and members are numbers from 0 on.
 *
 *   - Every queue gets an owner, and the shares differ by one at most.
 *   - A member loses only what is beyond its share. So one who joins an even group gets queues / members, rounded down,
 *     and nothing else moves; of one who leaves, only its own queues move.
 *   - The shares stay the same while the members carry the result out, in whatever order: no queue moves twice.
 *   - When nobody has anything, the result is that of RocketMQ's AllocateMessageQueueAveragely.
 */
#ifndef BROKER_FRONT_ALLOCATION_H
#define BROKER_FRONT_ALLOCATION_H

#include <stdint.h>

#define NO_MEMBER UINT32_MAX

/* owners[queue] is who has it now, or NO_MEMBER; afterwards, who is to have it. There is at least one member. */
void allocation_even_out(uint32_t *owners, uint32_t queues, uint32_t members);

#endif
