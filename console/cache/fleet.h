/*
 * fleet.h - the nameservers, and the broker groups that any of them has named. The groups go on being asked when the
 * nameservers forget them or are all down. Loop thread.
 */
#ifndef CONSOLE_MIRROR_FLEET_H
#define CONSOLE_MIRROR_FLEET_H

#include "common/rpc/namesrv_list.h"
#include "console/cache/broker.h"
#include "console/config/settings.h"

#define BROKERS_MAX 64u

struct nameserver {
    struct poll poll;
    uint32_t brokers;  /* in its last answer */
    uint32_t led;      /* of them, with a leader; only a leader registers topics */
    uint32_t left_out; /* of them, beyond BROKERS_MAX */
    bool lacks_absent; /* it does not know ABSENT_BROKERS */
    bool is_broker;    /* it stands in the list, but is no nameserver */
    bool refuses_stranger;
    struct fleet *fleet;
};

struct fleet {
    const struct settings *settings;
    struct feeds feeds;
    uint32_t nameserver_count, broker_count;
    struct namesrv_list *list;
    uint32_t list_edition;
    bool is_list_stale; /* one of its sources fails */
    struct nameserver *nameservers[ADDRESSES_MAX];
    struct broker *brokers[BROKERS_MAX]; /* by name */
    double log_bytes;                    /* of all leaders together */
};

void fleet_init(struct fleet *f, struct loop *loop, const struct settings *settings,
                struct namesrv_list *namesrv, struct census *census);
/* The loop must not turn afterwards. */
void fleet_release(struct fleet *f);
/* Asks whoever is due. */
void fleet_tick(struct fleet *f);
/* The alarm of common/rpc/namesrv_alarm.h. */
bool fleet_has_no_nameserver(const struct fleet *f);
/* NULL: there is none of this name. */
struct broker *fleet_broker(const struct fleet *f, const char *name);

#endif
