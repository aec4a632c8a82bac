/*
 * namesrv_alarm.h - the alarm "no nameserver answers": one name and one rule for brokers, clients, mqadmin and the
 * console. Each of them raises it within 5 s.
 *
 * Brokers may stand in a list of nameservers, since they tell routes too. They do not count: with them the cluster
 * works, but an operator must still hear that the nameservers are gone.
 */
#ifndef COMMON_NAMESRV_ALARM_H
#define COMMON_NAMESRV_ALARM_H

#include "common/protocol/codes.h"
#include "common/protocol/remoting.h"

#define NAMESRV_ALARM "NoNameserver"

/* Of the `listed` addresses, `brokers` are known to be brokers, and `answering` others answer. Who lists nothing but
 * brokers misses no nameserver. Nothing at all is listed when no source of addresses has ever answered. */
static inline bool namesrv_alarm_is_due(uint32_t listed, uint32_t brokers, uint32_t answering)
{
    return answering == 0 && (listed == 0 || brokers < listed);
}

/* The cheapest question that any nameserver knows, RocketMQ's too. The answer is "no such key". */
static inline void namesrv_ping(struct remoting_out *out)
{
    remoting_request(out, REMOTING_JSON, GET_KV_CONFIG, 0, false);
    remoting_put_str(out, "namespace", STR("LMQ"));
    remoting_put_str(out, "key", STR("ping"));
}

/* For an answer to something that all nameservers know. */
static inline bool namesrv_answer_is_brokers(const struct remoting_cmd *answer)
{
    return answer->code == RC_NOT_SUPPORTED || remoting_bool_or(answer, FIELD_FROM_BROKER, false);
}

#endif
