/* cgroup.h - the memory and the processors that this process may use. It reads files, so call it at the start. */
#ifndef COMMON_CGROUP_H
#define COMMON_CGROUP_H

#include <stdint.h>

#define CGROUP_UNLIMITED INT64_MAX

struct cgroup_limits {
    int64_t memory_bytes;
    int64_t cpus; /* The CPU quota is rounded up to whole processors. */
};

/* Returns the lowest limits of this process's cgroup and its ancestors, in cgroup v1 or v2. A limit that is not set or
 * cannot be read is CGROUP_UNLIMITED. Any thread. */
struct cgroup_limits cgroup_limits(void);
/* Returns the same for the process whose files `cgroup` and `mountinfo` are in `proc_dir`. */
struct cgroup_limits cgroup_limits_at(const char *proc_dir);
/* Returns how many processors both the quota and the affinity mask allow; at least 1. Any thread. */
uint32_t cgroup_usable_cpus(void);

#endif
