/* quota.h - the names that brokers and tools use for quotas (docs/internals/formats/remoting.md). */
#ifndef COMMON_PROTOCOL_QUOTA_H
#define COMMON_PROTOCOL_QUOTA_H

#include <stdint.h>

/* A quota's subject is one of these prefixes and a name, as in ACL rules. */
#define QUOTA_TOPIC "Topic:"
#define QUOTA_USER  "User:"

#define QUOTA_LIMIT_MAX INT64_C(1000000000000) /* This is the greatest value of each limit. */
#define REMARK_QUOTA    "quota exceeded: "     /* The remark of each refusal by a quota begins so. */

/* The checkpoint stores the limits in this order. The rates come first. */
enum quota_limit { QUOTA_MESSAGES, QUOTA_BYTES, QUOTA_CONNECTIONS, QUOTA_LIMITS };
#define QUOTA_RATES QUOTA_CONNECTIONS

#endif
