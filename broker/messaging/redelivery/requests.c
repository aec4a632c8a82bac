/*
 * requests.c - an operator delivers messages to one group again, settles dead letters, or asks about either.
 * common/protocol/redelivery.h describes the requests.
 */
#include <stdio.h>
#include <sys/param.h>

#include "broker/messaging/redelivery/redelivery.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/request/gate.h"
#include "broker/pipeline/responses/queue_ref.h"
#include "broker/state/base/names.h"
#include "broker/state/readers/filter_history.h"
#include "broker/storage/retention/disk_space.h"
#include "broker/storage/retention/retention.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"

/* ---- reading a request ---- Each of these answers it if it returns false or NULL. */

static bool check_level(const struct request *req)
{
    const struct front *f = req->context;
    if (state_level(f->state) < LEVEL_OWED)
        reply_code(&req->reply, RC_NOT_SUPPORTED,
                   "this needs feature level %u, and the broker group is at level %u: finish its upgrade",
                   LEVEL_OWED, state_level(f->state));
    return state_level(f->state) >= LEVEL_OWED;
}

static bool read_group(const struct request *req, struct str *group)
{
    *group = remoting_str(req->cmd, "consumerGroup");
    if (!group_name_ok(*group))
        reply_code(&req->reply, RC_INVALID_PARAMETER, "consumerGroup is missing or no name of a group");
    return group_name_ok(*group);
}

static const struct topic *read_topic(const struct request *req)
{
    const struct front *f = req->context;
    struct str name = remoting_str(req->cmd, "topic");
    const struct topic *t = state_topic(f->state, name);
    if (!t)
        reply_code(&req->reply, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)name.len, name.p);
    return t;
}

static const struct topic *read_letters_topic(const struct request *req)
{
    struct str group;
    const struct topic *t = read_group(req, &group) ? read_topic(req) : NULL;
    if (!t || topic_has_letters_of(t, group))
        return t;
    reply_code(&req->reply, RC_INVALID_PARAMETER, "topic %s is not the group's dead-letter topic", t->name);
    return NULL;
}

/* The messages of the other topics would reach the consumer under a topic to which it has not subscribed. */
static bool may_be_source(const struct front *f, const struct topic *t, struct str group)
{
    struct str name = str_of(t->name);
    return topic_has_letters_of(t, group) ||
           !(str_starts(name, RETRY_PREFIX) || str_starts(name, DLQ_PREFIX) ||
             front_is_unsendable_topic(f, name));
}

static bool check_group(const struct request *req, struct str group, const struct topic *source)
{
    struct err err;
    int rc = redelivery_check_group(req->context, group, source, &err);
    if (rc != 0)
        reply_code(&req->reply, RC_ILLEGAL_OPERATION, "%s", err.text);
    return rc == 0;
}

static bool read_run(const struct request *req, struct redelivery_run *run)
{
    int64_t id = remoting_i64_or(req->cmd, FIELD_REPLAY_ID, -1),
            round = remoting_i64_or(req->cmd, FIELD_ROUND, 0);
    *run = (struct redelivery_run){.id = (uint64_t)id,
                                   .round = (uint32_t)round,
                                   .is_again = remoting_bool_or(req->cmd, FIELD_AGAIN, false)};
    if (!check_level(req) || !read_group(req, &run->group))
        return false;
    run->source = read_topic(req);
    if (!run->source)
        return false;
    if (id < 0 || round < 0 || round > UINT32_MAX)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "replayId or round is missing or out of range");
    else if (!may_be_source(req->context, run->source, run->group))
        reply_code(&req->reply, RC_INVALID_PARAMETER,
                   "topic %s is a retry, dead-letter or system topic, whose messages cannot be replayed",
                   run->source->name);
    else
        return check_group(req, run->group, run->source);
    return false;
}

static bool are_places_of(const struct state *s, const struct topic *t, struct str places)
{
    uint64_t *next = mem_new(t->queue_count + 1, sizeof *next);
    bool are_valid = true;
    for (const char *p = places.p; are_valid && p < places.p + places.len; p += PLACE_BYTES) {
        uint32_t queue_id = get_be32(p);
        uint64_t offset = get_be64(p + 4), min, max;
        are_valid = queue_id < t->queue_count &&
                    state_queue_bounds(s, str_of(t->name), queue_id, &min, &max) == 0 &&
                    offset >= next[queue_id] && offset < max;
        if (are_valid)
            next[queue_id] = offset + 1;
    }
    free(next);
    return are_valid;
}

/* With `may_have_body`, a message's new body may follow a single place. */
static bool read_places(const struct request *req, const struct topic *t, bool may_have_body,
                        struct str *places)
{
    const struct front *f = req->context;
    struct str body = req->cmd->body;
    int64_t count = remoting_i64_or(req->cmd, FIELD_PLACE_COUNT, 0);
    *places = (struct str){body.p, (size_t)count * PLACE_BYTES};
    size_t spare_bytes = may_have_body && count == 1 ? (size_t)f->settings->max_message_bytes : 0;
    if (count < 1 || count > PLACES_MAX || body.len < places->len || body.len - places->len > spare_bytes)
        reply_code(&req->reply, RC_INVALID_PARAMETER,
                   "the body must have `count` places, 1 to %u; a new body must fit maxMessageSize",
                   PLACES_MAX);
    else if (!are_places_of(f->state, t, *places))
        reply_code(&req->reply, RC_INVALID_PARAMETER,
                   "the offsets must exist in topic %s, and ascend within each queue", t->name);
    else
        return true;
    return false;
}

/* ---- delivering ---- */

/* A replay adds to what is owed, as a send to its topic would. A resent dead letter takes the place of another. */
static bool check_room(const struct request *req, const struct redelivery_run *run)
{
    const struct redeliveries *all = req->user;
    const char *why = retention_holders(all->retention, str_of(run->source->name), &req->client, 0);
    if (why)
        reply_code(&req->reply, RC_ILLEGAL_OPERATION, "the log is full of unread messages, held by %s", why);
    else if (disk_space_is_short(all->disk_space, &why))
        reply_code(&req->reply, RC_ILLEGAL_OPERATION, "the broker's disk is full: %s", why);
    else if (all->under_way == REDELIVERIES_MAX)
        reply_code(&req->reply, RC_SYSTEM_BUSY, "%u other resends or replays are under way",
                   REDELIVERIES_MAX);
    else
        return true;
    return false;
}

void handle_redeliver(struct request *req)
{
    const struct front *f = req->context;
    struct redelivery_run run;
    struct str places, body = req->cmd->body;
    if (!read_run(req, &run) || !read_places(req, run.source, true, &places) || !check_room(req, &run) ||
        !front_find_group(f, req, run.group))
        return;
    char retry_topic[TOPIC_NAME_MAX + 1];
    snprintf(retry_topic, sizeof retry_topic, "%s%.*s", RETRY_PREFIX, (int)run.group.len, run.group.p);
    struct pending *p = gate_keep(req);
    if (front_has_topic(f, p, retry_topic))
        redelivery_start(req->user, p, &run, places,
                         (struct str){body.p + places.len, body.len - places.len});
}

static void put_filter(struct jw *w, const char *type, struct str expression)
{
    jw_object(w);
    jw_put_cstr(w, "type", type);
    jw_put_str(w, "expression", expression);
    jw_end_object(w);
}

/* Those of the running members, or else those with which the group has last read the topic. */
static void put_filters(struct jw *w, const struct front *f, const struct redelivery_run *run)
{
    const struct client_group *members = clients_group(f->clients, CLIENT_CONSUMER, run->group);
    const struct subscription *of_group =
        members ? clients_subscription(members, str_of(run->source->name)) : NULL;
    jw_put_array(w, "filters");
    for (const struct subscription *s = NULL; of_group && (s = clients_next_filter(of_group, s));)
        put_filter(w, s->type, str_of(s->expression));
    const struct filter_history *history =
        of_group ? NULL : state_filter_history(f->state, run->group, run->source);
    for (uint32_t i = 0; history && i < history->count; i++)
        if (history->filters[i].until == FILTER_IN_USE)
            put_filter(w, history->filters[i].is_sql ? "SQL92" : "TAG", history->filters[i].expression);
    jw_end_array(w);
}

void handle_redelivery_check(struct request *req)
{
    const struct front *f = req->context;
    struct redelivery_run run;
    if (remoting_str(req->cmd, "topic").len == 0) {
        if (read_group(req, &run.group) && check_group(req, run.group, NULL))
            reply_ok(&req->reply);
        return;
    }
    if (!read_run(req, &run))
        return;
    const struct replay *replay = state_replay(f->state, &run);
    struct bld body = bld_of(SIZE_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_u64(&w, FIELD_ROUND, replay ? replay->round : 0);
    jw_put_array(&w, "next");
    for (uint32_t i = 0; replay && i < replay->queue_count; i++)
        jw_i64(&w, (int64_t)replay->next[i]);
    jw_end_array(&w);
    put_filters(&w, f, &run);
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}

/* ---- dead letters ---- */

static void on_settled(struct pending *p, int err, const struct dl_entry *, const struct state_result *r)
{
    if (!gate_reply_if_failed(&p->reply, err, r))
        reply_field(&p->reply, FIELD_PLACE_COUNT, (int64_t)r->mask[0]);
}

void handle_letters_settle(struct request *req)
{
    const struct front *f = req->context;
    const struct topic *t = check_level(req) ? read_letters_topic(req) : NULL;
    struct str places;
    if (!t || !read_places(req, t, false, &places))
        return;
    uint32_t queues[PLACES_MAX];
    uint64_t offsets[PLACES_MAX];
    Ledgermq__Command__LettersSettle command = LEDGERMQ__COMMAND__LETTERS_SETTLE__INIT;
    command.topic_uid = t->uid;
    command.discards = req->cmd->code == LETTERS_DISCARD;
    command.queues = queues;
    command.offsets = offsets;
    for (const char *p = places.p; p < places.p + places.len; p += PLACE_BYTES) {
        queues[command.n_queues++] = get_be32(p);
        offsets[command.n_offsets++] = get_be64(p + 4);
    }
    gate_propose(req, CMD_LETTERS_SETTLE, propose_pack(f->proposals, &command.base), on_settled);
}

void handle_letter_states(struct request *req)
{
    const struct front *f = req->context;
    const struct topic *t = read_letters_topic(req);
    if (!t)
        return;
    int64_t queue_id = remoting_i64_or(req->cmd, "queueId", -1),
            from = remoting_i64_or(req->cmd, "offset", 0);
    if (queue_id < 0 || queue_id >= t->queue_count || from < 0) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "topic %s has no such queue or offset", t->name);
        return;
    }
    struct buf *ranges = buf_new((size_t)LETTER_RANGES_MAX * LETTER_RANGE_BYTES);
    for (uint64_t at = (uint64_t)from;
         at < INT64_MAX && ranges->len < LETTER_RANGES_MAX * LETTER_RANGE_BYTES;) {
        struct letter_span span = state_letter_span(f->state, t, (uint32_t)queue_id, at);
        uint8_t *range = ranges->data + ranges->len;
        at = MIN(span.end, INT64_MAX);
        put_be64(range, at);
        put_be64(range + 8, span.at_ms);
        range[16] = (uint8_t)span.state;
        ranges->len += LETTER_RANGE_BYTES;
    }
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_i64(&out, FIELD_WAITING, (int64_t)state_letters_waiting(f->state, t, (uint32_t)queue_id));
    remoting_put_i64(&out, "level", state_level(f->state));
    reply_out(&req->reply, &out, ranges);
}
