/*
 * readers.h - those who look at queues on all replicas: how far they go, and which message is at an offset.
 */
#ifndef TESTS_SIM_READERS_H
#define TESTS_SIM_READERS_H

#include "tests/sim/world/world.h"

struct readers;

struct readers *readers_new(struct world *w);
void readers_free(struct readers *r);
void readers_start(struct readers *r);

#endif
