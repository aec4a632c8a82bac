/* grpc_route.c - lists each group's topic configuration and the gRPC addresses of its replicas; see grpc_route.h. */
#include "broker/cluster/routing/grpc_route.h"

#include "common/json/json_put.h"
#include "common/protocol/topic_config.h"

static bool comes_next(const struct card *card, struct str broker, uint32_t after_id, const struct card *best)
{
    return card->grpc.len > 0 && card->id > after_id && (!best || card->id < best->id) &&
           str_eq(card->broker, broker);
}

/* Returns the group's replica with the next id that serves gRPC, or NULL. The roster also has those that are down. */
static const struct card *next_replica(const struct view *view, struct str broker, uint32_t after_id)
{
    const struct card *best = NULL;
    for (uint32_t i = 0; i < view->count; i++)
        if (comes_next(&view->reports[i].card, broker, after_id, best))
            best = &view->reports[i].card;
    for (uint32_t i = 0; i < view->roster->count; i++)
        if (comes_next(&view->roster->at[i]->card, broker, after_id, best))
            best = &view->roster->at[i]->card;
    return best;
}

static bool is_standby(const struct report *speaker, uint32_t id)
{
    for (const struct json *standby = speaker->standbys; standby; standby = standby->next)
        if (json_i64(standby, 0) == id)
            return true;
    return false;
}

/* Standbys are left out: an SDK may choose any address, and would then depend on the link between the sites. */
static void write_group(struct jw *w, const struct view *view, const struct report *speaker)
{
    struct str broker = speaker->card.broker;
    jw_object(w);
    jw_put_str(w, "brokerName", broker);
    jw_put_str(w, "address", speaker->card.address);
    jw_put_str(w, "grpcAddress", speaker->card.grpc);
    jw_put_array(w, "grpcAddresses");
    for (const struct card *card = next_replica(view, broker, 0); card;
         card = next_replica(view, broker, card->id))
        if (!is_standby(speaker, card->id))
            jw_str(w, card->grpc);
    jw_end_array(w);
    jw_key(w, "topic");
    jw_node(w, speaker->queues);
    if (speaker->mapping) {
        jw_key(w, "mapping");
        jw_node(w, speaker->mapping);
    }
    jw_end_object(w);
}

/* Returns true if the roster shows that the group serves no gRPC, so that SDKs have never counted its queues. */
static bool lacks_grpc(const struct view *view, struct str broker)
{
    for (uint32_t i = 0; i < view->roster->count; i++)
        if (str_eq(view->roster->at[i]->card.broker, broker) && view->roster->at[i]->card.id != 0)
            return !next_replica(view, broker, 0);
    return false;
}

static void write_absent(struct jw *w, const struct view *view, const struct absent_member *m)
{
    struct str broker = str_of(m->broker);
    if (m->ordered_queues == 0 || lacks_grpc(view, broker))
        return;
    jw_object(w);
    jw_put_str(w, "brokerName", broker);
    jw_put_u64(w, FIELD_WRITE_QUEUES, m->ordered_queues);
    jw_put_array(w, "grpcAddresses");
    for (const struct card *card = next_replica(view, broker, 0); card;
         card = next_replica(view, broker, card->id))
        jw_str(w, card->grpc);
    jw_end_array(w);
    jw_end_object(w);
}

static bool has_topic(const struct view *view, uint32_t i)
{
    return view_is_speaker(view, i) && view->reports[i].queues;
}

/* A member of our own group has an entry, but no address until it has spoken. */
static bool has_unknown_replicas(const struct roster *roster, const struct report *speaker)
{
    for (uint32_t i = 0; i < roster->count; i++) {
        const struct card *card = &roster->at[i]->card;
        if (str_eq(card->broker, speaker->card.broker) && card->address.len == 0 &&
            !is_standby(speaker, card->id))
            return true;
    }
    return false;
}

bool grpc_route_write(const struct view *view, struct bld *out)
{
    uint32_t i = 0;
    while (i < view->count && !has_topic(view, i))
        i++;
    if (i == view->count)
        return false;
    struct jw w = jw_of(out);
    jw_object(&w);
    jw_put_bool(&w, "hasOtherGroups", roster_has_other_groups(view->roster));
    jw_put_bool(&w, "hasUnknownReplicas", has_unknown_replicas(view->roster, &view->reports[i]));
    jw_put_str(&w, "ownGrpcAddress", view->roster->self.grpc);
    jw_put_array(&w, "groups");
    for (; i < view->count; i++)
        if (has_topic(view, i))
            write_group(&w, view, &view->reports[i]);
    jw_end_array(&w);
    jw_put_array(&w, "absent");
    for (uint32_t k = 0; k < view->members.count; k++)
        write_absent(&w, view, &view->members.at[k]);
    jw_end_array(&w);
    jw_end_object(&w);
    return true;
}
