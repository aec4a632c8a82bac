/*
 * handle_back.c - a consumer gives a message back (36): it could not handle it and wants it again later, or never.
 *
 *   message read from the log --> %RETRY%group, after a pause that grows --> delivered again to some member
 *                             --> %DLQ%group, when it has been tried often enough
 *
 * The message is stored again with one try more; the consumer's offset passes the first one. Follows RocketMQ's
 * SendMessageProcessor.consumerSendMsgBack.
 */
#include <stdio.h>
#include <sys/param.h>

#include "broker/messaging/produce/entry.h"
#include "broker/messaging/redelivery/redelivery.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/message/fetch.h"
#include "broker/pipeline/message/retry.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/tables/dispositions.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define FIRST_RETRY_LEVEL 3u /* 10 s */

/* A message on its way back. */
struct back {
    struct pending *request;
    char group[GROUP_NAME_MAX + 1];
    int64_t level, tries_max; /* as the consumer wants it; tries_max -1: as the group is configured */
    char topic[TOPIC_NAME_MAX + 1];
    struct delay delay; /* due_ms 0: to the dead letters, at once */
};

/* A sender may have written any number there. With a negative one the pause would have a level that does not exist. */
static int64_t tries_of(const struct message *m)
{
    return MAX(m->reconsume_times, 0);
}

/* Where it goes, and when. */
static void find_way(const struct group *g, const struct message *m, struct back *b)
{
    const struct send_handlers *handlers = b->request->user;
    int64_t tries = b->tries_max >= 0 ? b->tries_max : g->retry_max_times;
    int64_t level = b->level != 0 ? b->level : FIRST_RETRY_LEVEL + tries_of(m);
    bool dead = level < 0 || tries_of(m) >= tries;
    snprintf(b->topic, sizeof b->topic, "%s%s", dead ? DLQ_PREFIX : RETRY_PREFIX, g->name);
    if (!dead)
        b->delay = delay_of_level(handlers->delays,
                                  level < PARKING_LEVELS_MAX ? (uint32_t)level : PARKING_LEVELS_MAX,
                                  clock_wall_ms());
}

static void store_back(struct pending *p, const struct message *was, struct back *b)
{
    const struct send_handlers *handlers = p->user;
    const struct front *f = p->context;
    uint8_t properties[MESSAGE_PROPERTIES_MAX];
    struct message m = *was;
    m.topic = str_of(b->topic);
    m.queue_id = 0;
    m.reconsume_times = (int32_t)MIN(tries_of(was) + 1, INT32_MAX);
    m.sys_flag &= ~(MESSAGE_ONCE | MESSAGE_AGAIN); /* each retry has the id of the first delivery */
    m.store_ms = clock_wall_ms();
    m.store = f->store_host;
    bool is_delayed = b->delay.due_ms > 0;
    m.properties = retry_properties(&f->store_host, was, !is_delayed, properties);
    struct buf *entry = is_delayed ? entry_of_delayed(f, &m, &b->delay) : entry_of_message(&m);
    if (!entry) {
        /* An earlier version has accepted properties that leave no room for what a retry adds. A refusal would make
         * the consumer try for ever, so the message becomes a dead letter with the properties that it has. */
        snprintf(b->topic, sizeof b->topic, "%s%s", DLQ_PREFIX, b->group);
        if (!front_has_topic(f, p, b->topic))
            return;
        m.topic = str_of(b->topic);
        m.properties = was->properties;
        is_delayed = false;
        entry = entry_of_message(&m);
        ENSURE(entry);
    }
    if (is_delayed)
        redelivery_start_lag(f, handlers->gather, str_of(b->group), str_of(b->topic));
    gate_propose_kept(p, is_delayed ? CMD_MESSAGE_LATER : CMD_MESSAGES, entry, gate_reply_result);
}

/* A listener may fail after an operator has skipped its message, which is a dead letter already. */
static bool is_skipped(const struct state *state, const struct group *g, const struct message *m)
{
    struct disposition_queue q = {str_of(g->name), state_topic(state, m->topic), (uint32_t)m->queue_id};
    return q.topic &&
           state_disposition_count(state, &q, DISPOSITION_SKIPPED, m->queue_offset, m->queue_offset + 1) > 0;
}

static void on_fetched(void *arg, int err, struct buf *bytes, const struct message *m)
{
    struct back *b = arg;
    struct pending *p = b->request;
    const struct front *f = p->context;
    const struct group *g = state_group(f->state, str_of(b->group));
    (void)bytes;
    if (!gate_can_read(f->gate) || !gate_can_write(f->gate)) { /* not any more: the next leader does it */
        gate_again(p);
    } else if (err || !g) {
        reply_code(&p->reply, err == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR, REMARK_LOOKUP_FAILED ": %s",
                   err ? err_text(err) : "the group has been deleted");
        gate_end(p);
    } else if (!admission_allows_message(f->admission, p, m)) {
        gate_end(p);
    } else if (is_skipped(f->state, g, m)) {
        reply_ok(&p->reply);
        gate_end(p);
    } else {
        find_way(g, m, b);
        if (front_has_topic(f, p, b->topic))
            store_back(p, m, b);
    }
    free(b);
}

static struct back *back_new(const struct request *req, const struct group *g)
{
    struct back *b = mem_new(1, sizeof *b);
    b->request = gate_keep(req);
    b->level = remoting_i64_or(req->cmd, "delayLevel", 0);
    b->tries_max =
        req->cmd->version >= SENDS_TRIES_MAX ? remoting_i64_or(req->cmd, "maxReconsumeTimes", -1) : -1;
    snprintf(b->group, sizeof b->group, "%s", g->name);
    return b;
}

void handle_send_back(struct request *req)
{
    const struct front *f = req->context;
    int64_t position;
    const struct group *g = front_find_group(f, req, remoting_str(req->cmd, "group"));
    if (!g)
        return;
    if (remoting_i64(req->cmd, "offset", &position) != 0 || position < 0)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "offset is missing or no number");
    else if (g->retry_queues <= 0) /* this group wants nothing twice */
        reply_ok(&req->reply);
    else
        fetch_for_client(f->state, f->store, (uint64_t)position, on_fetched, back_new(req, g));
}
