/*
 * posix.h - the file system as the product sees it in the simulator: /n0, /n1 ... are the fake disks of the replicas,
 * and there is nothing else. What makes, sends and installs snapshots calls the C library, not struct disk; posix.c
 * stands in for those functions, as far as the product uses them.
 */
#ifndef TESTS_SIM_POSIX_H
#define TESTS_SIM_POSIX_H

#include "tests/lib/fakedisk.h"
#include "tests/sim/world/world.h"

/* For a process that starts on machine `id` (replica_machine): this is its disk, whose root is set, and it has no
 * open files. `renamed` is called after each rename(2). */
void posix_mount(dl_peer_t id, struct fakedisk *disk, void (*renamed)(void *arg), void *arg);

#endif
