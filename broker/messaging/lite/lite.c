/* lite.c - creates the module, and passes the state's changes on to waiting consumers. */
#include "broker/messaging/lite/lag.h"
#include "broker/messaging/lite/private.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/push.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

static void on_change(void *arg, struct light_name name, struct str group)
{
    struct lite *l = arg;
    const struct front *f = l->f;
    if (group.len == 0) {
        hold_on_arrival(l->hold, name.name, name.topic_uid); /* See pull.c. */
    } else if (name.name.len > 0) {
        /* This starts the invisible time on followers, too, so that a failover does not prolong it. */
        struct light_progress p = light_progress(f->state, light_find(f->state, name), group);
        (void)lite_blocked_until(&p, loop_now_ms(f->loop));
    }
    readers_on_change(l->readers, name, group);
}

/* A client that misses the notice gets it again when it repeats its subscriptions. */
static void on_displaced(void *arg, const struct lite_client *c, struct str lite_topic)
{
    const struct lite *l = arg;
    const struct front *f = l->f;
    struct str group = str_of(c->group->name), client = str_of(c->name);
    struct dl_node_status status;
    if (f->stopped)
        return;
    dl_node_status(f->node, &status);
    const struct client_group *members = clients_group(f->clients, CLIENT_CONSUMER, group);
    const struct client *member = members ? clients_member(members, client) : NULL;
    const struct client_handle *to =
        member ? &member->handle : readers_handle(l->readers, c->group->topic_uid, group, client);
    /* The client may have subscribed again since a replayed entry. */
    if (!to || (status.replaying && !status.serving))
        return;
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, NOTIFY_UNSUBSCRIBE_LITE, 0, true);
    remoting_put_str(&out, FIELD_LITE_TOPIC, lite_topic);
    remoting_put_str(&out, "consumerGroup", group);
    remoting_put_str(&out, "clientId", member ? member->full_id : client);
    push_oneway(l->pushes, to, &out, STR(""));
}

struct lite *lite_new(const struct front *f, struct flows *flows, struct hold *hold, struct pushes *pushes,
                      struct rewind *rewind, struct retention *retention,
                      const struct group_progress *group_progress, struct reader_tracker *reader_tracker,
                      const struct pulling *pulling, struct stuck *stuck)
{
    struct lite *l = mem_new(1, sizeof *l);
    l->f = f;
    l->flows = flows;
    l->hold = hold;
    l->pushes = pushes;
    l->rewind = rewind;
    l->retention = retention;
    l->group_progress = group_progress;
    l->reader_tracker = reader_tracker;
    l->pulling = pulling;
    l->stuck = stuck;
    l->readers = lite_readers_new(f, l);
    l->sweeper = sweeper_new(f, l, l->readers);
    l->lag_counter = lag_counter_new(f, l);
    light_watch(f->state, (struct light_watcher){on_change, on_displaced, l});
    return l;
}

/* Its proposals and its held requests have ended. */
static void lite_free(void *self, const struct front_event *)
{
    struct lite *l = self;
    light_watch(l->f->state, (struct light_watcher){0});
    lag_counter_free(l->lag_counter);
    sweeper_free(l->sweeper);
    lite_readers_free(l->readers);
    free(l);
}

const struct module lite_module = {{
    [EVENT_FREE] = lite_free,
}};
