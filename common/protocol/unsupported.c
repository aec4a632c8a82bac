/* unsupported.c - see unsupported.h. The numbers are those of RequestCode.java in 4.9.8 and 5.5.0. */
#include "common/protocol/unsupported.h"

#include <stddef.h>

#include "common/protocol/codes.h"

#define NO_HANDLER "RocketMQ's brokers and nameservers do not answer it either"
#define NO_MASTERS "it is for masters and slaves: the replicas of a group have their own protocol"

static const struct {
    int32_t first, last;
    const char *reason;
} reasons[] = {
    {13, 13, NO_HANDLER},
    {22, 23, NO_HANDLER},
    {27, 27, NO_HANDLER},
    {47, 47, NO_HANDLER},
    {50, 54,
     "brokers do not change plain_acl.yml: edit it, or use mqadmin user create, user allow and user "
     "describe"},
    {60, 61, NO_MASTERS},
    {209, 214, NO_HANDLER},
    {301, 302, "there are no filter servers: filter by tags or by SQL92"},
    {308, 308, "there are no correction offsets: see mqadmin cloneGroupOffset and group reset"},
    {354, 355, "there is no RocksDB: see mqadmin exportMetadata"},
    {902, 903, "there are no broker containers: a process is one replica, see mqadmin addReplica"},
    {905, 906, NO_MASTERS},
    {908, 908, "there is no flush offset to reset: a replica that lacks committed entries is never elected"},
    {1001, 1018,
     "there is no controller but each group itself: see mqadmin raftStatus --history, transferLeader and "
     "getBrokerConfig"},
    {2001, 2004, "cold reads have no settings: they have their own threads, see also slaveReadEnable"},
    {5001, 5001, "there is one timer engine, in the replicated log"},
    {200056, 200056, "there is one POP store, in the replicated log, so there is nothing to roll back"},
    {200072, 200073, NO_HANDLER},
};

const char *unsupported_reason(int32_t request_code)
{
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++)
        if (request_code >= reasons[i].first && request_code <= reasons[i].last)
            return reasons[i].reason;
    return NULL;
}

const char *unsupported_field(const struct remoting_cmd *cmd)
{
    switch (cmd->code) {
    case QUERY_MESSAGE: {
        struct str index = remoting_str(cmd, "indexType");
        if (index.len > 0 && !str_is(index, "K") && !str_is(index, "U"))
            return "field indexType must be K or U: there is no index of tags";
        return remoting_str(cmd, "lastKey").len > 0
                   ? "field lastKey is not supported: it is a cursor in RocksDB"
                   : NULL;
    }
    default:
        return NULL;
    }
}

const char *unsupported_property(struct str topic, const struct known_properties *properties)
{
    const char *reason = NULL;
    if (known_has(properties, KNOWN_BATCH_QUEUE))
        reason = "property INNER_NUM is not supported: send an ordinary batch, which every topic takes";
    else if (known_has(properties, KNOWN_TIMER_CANCEL))
        reason = "property TIMER_DEL_UNIQKEY is not supported: cancel a timer with its recall handle";
    return reason && !str_starts(topic, RETRY_PREFIX) ? reason : NULL;
}
