/* trace.c - makes the trace records of producers and consumers. See trace.h. */
#include "client/telemetry/trace.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/message/message.h"
#include "client/state/consumer.h"
#include "client/telemetry/trace_queue.h"
#include "common/base/clock.h"
#include "common/base/crc.h"
#include "common/protocol/codes.h"

/* The id decides about sampling, so that a message's producer and all its consumers decide alike. */
static void add(const struct lmq_client *c, struct trace_record *r)
{
    if (!c->traces || str_is(r->topic, c->options.trace_topic) ||
        crc32c(0, r->id.p, r->id.len) % 100 >= c->options.trace_percent)
        return;
    r->client = str_of(c->id);
    r->time_ms = (int64_t)clock_wall_ms() - (r->kind == TRACE_PUB ? r->cost_ms : 0);
    if (r->region.len == 0)
        r->region = STR("DefaultRegion");
    trace_queue_add(c->traces, r);
}

/* ---- producers ---- */

static void add_sent(const struct lmq_client *c, struct trace_record *r, struct str properties,
                     struct str body)
{
    r->id = message_property(properties, PROP_UNIQ_KEY);
    r->tags = message_property(properties, "TAGS");
    r->keys = message_property(properties, "KEYS");
    r->body_bytes = (int64_t)body.len;
    add(c, r);
}

void trace_sent(const struct lmq_client *c, const struct traced_send *s, const struct remoting_cmd *answer,
                const lmq_send_result *result)
{
    if (!c->traces || (answer && !remoting_bool_or(answer, PROP_TRACE_ON, true)))
        return;
    struct trace_record r = {
        .kind = TRACE_PUB,
        .cost_ms = (int64_t)(clock_mono_ms() - s->begun_ms),
        .group = s->fields->group,
        .topic = s->fields->topic,
        .type = s->fields->sys_flag & SYS_HALF ? TRACE_HALF
                : s->delayed                   ? TRACE_DELAYED
                                               : TRACE_NORMAL,
        .attempts = s->attempts,
    };
    char address[ADDRESS_MAX];
    uint64_t position;
    if (answer) {
        r.success = result->status == LMQ_SEND_OK;
        r.region = remoting_str(answer, PROP_REGION);
        r.durability = remoting_str(answer, FIELD_DURABILITY);
        r.offset_id = str_of(result->offset_id);
        if (offset_id_parse(r.offset_id, address, sizeof address, &position) == 0)
            r.store_host = str_of(address);
    }
    if (!s->fields->batch) {
        add_sent(c, &r, s->fields->properties, s->body);
        return;
    }
    struct str properties, body;
    for (struct rd left = rd_of(s->body.p, s->body.len); batch_next(&left, &properties, &body);) {
        add_sent(c, &r, properties, body);
        r.offset_id = STR(""); /* the result has only the first */
    }
}

void trace_decided(const struct lmq_producer *p, const struct half *h, lmq_decision decision, bool was_asked)
{
    struct trace_record r = {
        .kind = TRACE_END_TRANSACTION,
        .group = str_of(p->group),
        .topic = str_of(h->topic),
        .id = str_of(h->id),
        .type = TRACE_COMMIT,
        .transaction_id = str_of(h->id),
        /* As Java's LocalTransactionState spells them. */
        .decision = str_of(decision == LMQ_COMMIT     ? "COMMIT_MESSAGE"
                           : decision == LMQ_ROLLBACK ? "ROLLBACK_MESSAGE"
                                                      : "UNKNOW"),
        .was_asked = was_asked,
    };
    add(p->client, &r);
}

void trace_recalled(const struct lmq_producer *p, const char *topic, const char *id, bool success)
{
    struct trace_record r = {.kind = TRACE_RECALL,
                             .group = str_of(p->group),
                             .topic = str_of(topic),
                             .id = str_of(id),
                             .success = success};
    add(p->client, &r);
}

/* ---- consumers ---- */

void trace_delivered(const struct lmq_consumer *c, const struct item *i, uint64_t out_ms)
{
    const struct lmq_message *m = i->message;
    if (!c->client->traces || str_is(message_property(m->props, PROP_TRACE_ON), "false"))
        return;
    char request_id[33];
    snprintf(request_id, sizeof request_id, "%016" PRIX64 "%016" PRIX64, c->trace_mark, m->token);
    struct trace_record r = {
        .kind = TRACE_SUB_BEFORE,
        .region = message_property(m->props, PROP_REGION),
        .group = str_of(c->group),
        .topic = str_of(m->topic),
        .id = str_of(lmq_message_id(m)),
        .keys = message_property(m->props, "KEYS"),
        .request_id = str_of(request_id),
        .retries = m->reconsume_times,
    };
    if (i->state == ITEM_FINISHED) {
        r.kind = TRACE_SUB_AFTER;
        r.cost_ms = (int64_t)out_ms;
        r.success = i->outcome == LMQ_CONSUMED;
        r.result = r.success                                         ? TRACE_SUCCESS
                   : out_ms >= c->client->options.consume_timeout_ms ? TRACE_TIME_OUT
                                                                     : TRACE_FAILED;
    }
    add(c->client, &r);
}
