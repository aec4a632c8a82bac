/* fakespool.h - a fakedisk behind the door of the local spool (client/spool/store/disk.h). One slot is locked at a
 * time. */
#ifndef TESTS_LIB_FAKESPOOL_H
#define TESTS_LIB_FAKESPOOL_H

#include "client/spool/store/disk.h"
#include "tests/lib/fakedisk.h"

struct fakespool {
    struct spool_disk door; /* first */
    struct fakedisk *fake;  /* for faults, and for fakedisk_free */
};

/* An empty disk but for this directory, whose name is durable. */
struct fakespool fakespool_new(const char *slot);

#endif
