/* resolve.c - decides whether a request names a logical queue, and finds its chain; see private.h. */
#include "broker/cluster/static/private.h"

bool knows_static_topics(struct client_library client)
{
    return client.language == LANG_JAVA && client.version >= VERSION_5_0_0;
}

bool is_logical(const struct request *req)
{
    return remoting_bool_or(req->cmd, FIELD_LOGICAL, knows_static_topics(req->reply.library));
}

/* Such a client takes the physical queues in the route for the topic's. It would lose the order of keys. */
void refuse_old_client(const struct request *req, const struct topic *t)
{
    reply_code(
        &req->reply, RC_NOT_SUPPORTED,
        "topic %s is static, which this client does not support: use RocketMQ's Java client 5, a gRPC SDK or "
        "a current libledgermq",
        t->name);
}

void adopt_reader(const struct request *req)
{
    struct pending *p = req->kept;
    struct str reader = remoting_str(req->cmd, FIELD_READER);
    if (!(req->cmd->flag & REMOTING_FORWARDED))
        return;
    p->origin = (uint64_t)remoting_i64_or(req->cmd, FIELD_ORIGIN, 0);
    if (!p->client_id && reader.len > 0 && reader.len <= CLIENT_ID_MAX)
        p->client_id = mem_copy(reader.p, reader.len);
}

static enum resolved wait_for_handover(struct statics *statics, const struct request *req)
{
    const struct pending *p = req->kept;
    if (p->on_follower)
        gate_again(gate_keep(req));
    else
        forward_wait(statics, req, "this queue of a static topic has not been handed over to it");
    return RESOLVED_TAKEN_OVER;
}

enum resolved resolve_queue(struct statics *statics, const struct request *req, const struct topic *t,
                            int64_t id, struct logical_queue *out)
{
    bool is_forwarded = req->cmd->flag & REMOTING_FORWARDED;
    int64_t generation = is_forwarded ? remoting_i64_or(req->cmd, FIELD_GENERATION, -1) : -1;
    adopt_reader(req);
    if (!t || !t->static_topic)
        return generation >= 0 ? wait_for_handover(statics, req) : RESOLVED_PHYSICAL;
    const struct static_mapping *m = &t->static_topic->mapping;
    if (req->cmd->field_count > FORWARD_FIELDS_MAX) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "a request for a static topic may have %u fields",
                   FORWARD_FIELDS_MAX);
        return RESOLVED_TAKEN_OVER;
    }
    if (id < 0 || (id >= m->queue_count && generation < 0)) {
        reply_code(&req->reply, RC_NOT_LEADER_FOR_QUEUE, "static topic %s has no queue %lld (%u queues)",
                   t->name, (long long)id, m->queue_count);
        return RESOLVED_TAKEN_OVER;
    }
    const struct static_piece *last = id < m->queue_count ? static_queue_last(&m->queues[id]) : NULL;
    if (!last || last->generation < generation)
        return wait_for_handover(statics, req);
    *out = (struct logical_queue){t, &m->queues[id], (uint32_t)id, generation > 0 ? (uint32_t)generation : 0};
    return RESOLVED_LOGICAL;
}

bool is_served_here(struct statics *statics, const struct request *req, const struct logical_queue *q)
{
    const struct static_piece *last = static_queue_last(q->chain);
    struct remoting_out out;
    if (static_queue_is_owned(q->chain))
        return true;
    if (last->is_local) {
        (void)wait_for_handover(statics, req);
        return false;
    }
    forward_begin(&out, req->cmd);
    if (request_code_effect(req->cmd->code) == EFFECT_SENDS) /* The broker may have chosen the queue. */
        forward_set_i64(&out, send_has_long_names(req->cmd) ? "queueId" : "e", q->id);
    forward_request(statics, req, last, &out);
    return false;
}

void use_piece(const struct request *req, const struct logical_queue *q, const struct static_piece *piece)
{
    struct pending *p = req->kept;
    p->logical = (struct logical_place){.is_set = true,
                                        .queue_id = (uint16_t)q->id,
                                        .physical_id = (uint16_t)piece->queue_id,
                                        .first_offset = (uint64_t)piece->first_offset};
}

int64_t sealed_length(const struct front *f, const struct topic *t, const struct static_piece *piece)
{
    uint64_t min, max;
    if (piece->length != STATIC_UNKNOWN)
        return piece->length;
    if (piece->is_local && state_queue_bounds(f->state, str_of(t->name), piece->queue_id, &min, &max) == 0)
        return (int64_t)max;
    return piece[1].first_offset != STATIC_UNKNOWN ? piece[1].first_offset - piece->first_offset : INT32_MAX;
}
