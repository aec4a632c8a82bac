/* inventory.h - what each broker group holds, by its answer to RETIREMENT_STATUS (docs/internals/formats/stats.md). */
#ifndef ADMIN_SCALING_INVENTORY_H
#define ADMIN_SCALING_INVENTORY_H

#include "admin/plans/member_index.h"
#include "admin/site.h"
#include "common/protocol/retirement.h"

struct inventory {
    const struct route_broker *group; /* lent */
    struct json_doc *doc;             /* It is NULL for RocketMQ and for earlier releases. */
    const struct json *status;
    struct member_index topics;
    enum retirement_phase phase;
};

/* They have the order of the route from which they were made. */
struct inventories {
    struct inventory *of;
    uint32_t count;
};

enum inventory_scope {
    INVENTORY_STATIC, /* static and paused topics, and the outbox */
    INVENTORY_ALL,
};

/* Release `out` in any case. */
int inventory_load(struct site site, const struct route_broker *group, enum inventory_scope scope,
                   struct inventory *out, struct err *err) MUSTCHECK;
void inventory_release(struct inventory *inventory);
/* The same for all groups. It fails if one is down, because that may hold anything. */
int inventories_load(struct site site, const struct route *groups, enum inventory_scope scope,
                     struct inventories *out, struct err *err) MUSTCHECK;
/* The same without that check. */
int inventories_load_running(struct site site, const struct route *groups, enum inventory_scope scope,
                             struct inventories *out, struct err *err) MUSTCHECK;
void inventories_release(struct inventories *all);
/* Returns true if an earlier group of the list has this static topic, too. */
bool inventories_list_earlier(const struct inventories *all, uint32_t group, struct str topic);
/* Returns true if any group says that the topic is ordered, or is consumed in order. */
bool inventories_have_ordered(const struct inventories *all, struct str topic);
/* Returns how many messages the topic's queues have ever got, on all groups. */
int64_t inventories_count_stored(const struct inventories *all, struct str topic);

/* Returns true for a topic that is not static, and is neither the system's nor one for retries or dead letters. */
bool inventory_is_ordinary(const struct json *topic);
/* Returns NULL if the group lacks the topic. The member's key is its name. */
const struct json *inventory_topic(const struct inventory *inventory, struct str name);
/* Returns the group whose retirement has paused this topic, or an empty text. */
struct str inventory_paused_for(const struct json *topic);
bool inventory_is_paused_for(const struct inventory *at, struct str topic, const char *group);
/* Returns true if the topic takes sends there, apart from a pause. */
bool inventory_is_writable(const struct inventory *inventory, const struct json *topic);
/* Returns how many messages wait to be forwarded to other groups. */
int64_t inventory_outbox(const struct inventory *inventory);
/* ERR_INVALID says why the group can take no static queue. */
int inventory_check_target(const struct inventory *inventory, struct err *err) MUSTCHECK;

#endif
