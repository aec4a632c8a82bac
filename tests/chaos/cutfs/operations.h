/* operations.h - the requests of FUSE that cutfs answers. It has files, directories and hard links, and no owners. */
#ifndef TESTS_CHAOS_CUTFS_OPERATIONS_H
#define TESTS_CHAOS_CUTFS_OPERATIONS_H

#include "tests/chaos/cutfs/device.h"

extern const struct fuse_lowlevel_ops operations;

#endif
