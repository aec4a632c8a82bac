/*
 * clients.h - producers of plain messages, which send to any replica; and the operator who creates the topics first,
 * and then asks again and again for retention to run.
 */
#ifndef TESTS_SIM_CLIENTS_H
#define TESTS_SIM_CLIENTS_H

#include "tests/sim/world/world.h"

#define SIM_PRODUCERS_MAX 8
#define SIM_WINDOW_MAX    16 /* messages of one producer that wait for their answers */
#define SIM_QUEUES_MAX    8
#define SIM_BODY_MAX      16384u

/* Given back with free(). */
struct clients *clients_start(struct world *w);
/* Acknowledged sends of each producer since clients_forget_acks, the smallest. */
uint64_t clients_least_acks(const struct clients *c);
void clients_forget_acks(struct clients *c);

#endif
