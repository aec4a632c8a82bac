/* unsupported.c - see unsupported.h. The numbers are those of RequestCode.java in 4.9.8 and 5.5.0. */
#include "common/unsupported.h"

#include <stddef.h>

#define NO_POP "this version has no POP consumption: consumers pull"

static const struct {
    int32_t first, last;
    const char *reason;
} reasons[] = {
    {50, 54,
     "brokers do not change plain_acl.yml: edit it, or use mqadmin createUser, createAcl and listAcl"},
    {354, 355, "there is no RocksDB: see mqadmin exportMetadata"},
    {402, 402, NO_POP},
    {513, 513, "there are no static topics: a group moves with its queues, see mqadmin replaceReplica"},
    {902, 903, "there are no broker containers: a process is one replica, see mqadmin addReplica"},
    {908, 908, "there is no flush offset to reset: a replica that lacks committed entries is never elected"},
    {1001, 1013,
     "there is no controller but each group itself: see mqadmin raftStatus --history, transferLeader and "
     "getBrokerConfig"},
    {2001, 2004, "cold reads have no settings: they have their own threads, see also slaveReadEnable"},
    {5001, 5001, "there is one timer engine, in the replicated log"},
    {200050, 200056, NO_POP},
    {200070, 200079, "this version has no lite topics"},
    {200151, 200151, NO_POP},
};

const char *unsupported_reason(int32_t request_code)
{
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++)
        if (request_code >= reasons[i].first && request_code <= reasons[i].last)
            return reasons[i].reason;
    return NULL;
}
