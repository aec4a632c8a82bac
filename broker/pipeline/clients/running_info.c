/* running_info.c - writes a gRPC consumer's status from its registration; see running_info.h. */
#include "broker/pipeline/clients/running_info.h"

#include <sys/param.h>

#include "broker/pipeline/clients/forms.h"
#include "common/base/clock.h"
#include "common/json/json_put.h"
#include "common/protocol/release.h"

/* Returns the loop time of the group's oldest subscription. */
static uint64_t write_subscriptions(struct jw *w, const struct front *f, const struct client_group *group)
{
    uint64_t since_ms = loop_now_ms(f->loop);
    struct walk walk;
    clients_walk_subscriptions(f->clients, group, &walk);
    jw_put_array(w, "subscriptionSet");
    for (const struct subscription *s = walk_next(&walk); s; s = walk_next(&walk)) {
        front_subscription_json(w, s);
        since_ms = MIN(since_ms, s->since_ms);
    }
    jw_end_array(w);
    walk_end(&walk);
    return since_ms;
}

void running_info_write(struct jw *w, const struct front *f, const struct client_group *group,
                        const struct client *member)
{
    uint64_t loop_start_ms = clock_wall_ms() - loop_now_ms(f->loop);
    char address[ADDR_TEXT_MAX];
    addr_text(&member->addr, address);
    jw_object(w);
    uint64_t since_ms = write_subscriptions(w, f, group);
    jw_put_object(w, "properties");
    /* RocketMQ's mqadmin fails without the first two. */
    jw_put_cstr(w, "PROP_CONSUME_TYPE", group->model.consume_type);
    jw_put_u64_text(w, "PROP_CONSUMER_START_TIMESTAMP", loop_start_ms + since_ms);
    jw_put_cstr(w, "protocol", "grpc");
    jw_put_cstr(w, "language", release_language(member->language));
    jw_put_cstr(w, "clientAddr", address);
    jw_put_u64_text(w, "lastHeartbeatTimestamp", loop_start_ms + member->seen_ms);
    jw_end_object(w);
    jw_put_object(w, "mqTable");
    jw_end_object(w);
    jw_put_object(w, "statusTable");
    jw_end_object(w);
    jw_put_cstr(w, "jstack", "The client uses gRPC, and is not asked for its threads.\n");
    jw_end_object(w);
}
