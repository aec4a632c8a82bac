/*
 * handle_reset.c - which offsets an operator wants to move, and where to: to a time, to the end or to an offset (222),
 * to those of another group (314). reset.c does the rest.
 *
 * MOVE_OFFSETS (docs/internals/formats/remoting.md) does all of that, takes a list of offsets as well, has a dry run,
 * and answers with the offsets before and after. It has a code of its own because RocketMQ would take a 222 with an
 * unknown field "dryRun" for a real one.
 */
#include <sys/param.h>

#include "broker/cluster/static/static.h"
#include "broker/messaging/consume/gather.h"
#include "broker/messaging/consume/reset.h"
#include "broker/messaging/consume/reset_notice.h"
#include "broker/messaging/consume/retired.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/leases/leases.h"
#include "broker/state/tables/dispositions.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/queue_key.h"

/* ---- which queues, and where to ---- */

static bool has_field(const struct remoting_cmd *cmd, const char *key)
{
    return remoting_str(cmd, key).len > 0;
}

/* `as_it_was`: also OFFSET_NONE, and an offset that the log has forgotten. An undo sets such ones again. */
static int add_offset(struct reset *r, const struct topic *t, int64_t queue_id, int64_t offset,
                      bool as_it_was, struct err *err)
{
    uint64_t min, max;
    if (queue_id < 0 || queue_id >= t->queue_count ||
        state_queue_bounds(r->f->state, str_of(t->name), (uint32_t)queue_id, &min, &max) != 0)
        return err_set(err, ERR_INVALID, "topic %s has no queue %lld", t->name, (long long)queue_id);
    if (offset < (as_it_was ? OFFSET_NONE : (int64_t)min) || offset > (int64_t)max)
        return err_set(err, ERR_INVALID, "offset %lld is outside queue %lld of topic %s, %llu to %llu",
                       (long long)offset, (long long)queue_id, t->name, (unsigned long long)min,
                       (unsigned long long)max);
    return reset_add(r, t, (uint32_t)queue_id, offset, err);
}

/* Java's tool first commits the offset that it resets a queue to, so both requests must mean the logical queue. */
static int find_piece(const struct topic *t, int64_t *queue_id, int64_t *offset, struct err *err)
{
    const struct static_mapping *m = &t->static_topic->mapping;
    const struct static_queue *q = *queue_id < m->queue_count ? &m->queues[*queue_id] : NULL;
    const struct static_piece *last = q && static_queue_is_owned(q) ? static_queue_last(q) : NULL;
    if (!last || (*offset < last->first_offset + (q->count > 1) && (q->count > 1 || *offset != -1)))
        return err_set(
            err, ERR_INVALID,
            "static topic %s: one queue can be reset only within its open piece, at the group that has that; "
            "reset the whole topic by time",
            t->name);
    *queue_id = last->queue_id;
    *offset -= *offset != -1 ? last->first_offset : 0;
    return 0;
}

/* The fields of 222. */
static int add_by_fields(struct reset *r, const struct topic *t, const struct remoting_cmd *cmd,
                         struct err *err)
{
    int64_t queue_id = -1, offset = -1;
    if ((has_field(cmd, "queueId") && remoting_i64(cmd, "queueId", &queue_id) != 0) ||
        (has_field(cmd, "offset") && remoting_i64(cmd, "offset", &offset) != 0))
        return err_set(err, ERR_INVALID, "queueId or offset is no number");
    if (t->static_topic && queue_id >= 0 &&
        knows_static_topics((struct client_library){cmd->language, cmd->version}) &&
        find_piece(t, &queue_id, &offset, err) != 0)
        return ERR_INVALID;
    /* With an offset RocketMQ's brokers do not look at isForce, so a 222 may have any value there. */
    if (offset == -1 || cmd->code == MOVE_OFFSETS)
        r->only_back = !remoting_bool_or(cmd, "isForce", true);
    if (offset != -1)
        return add_offset(r, t, queue_id, offset, false, err);
    if (remoting_i64(cmd, "timestamp", &r->time_ms) != 0)
        return err_set(err, ERR_INVALID, "timestamp is missing or no number");
    if (queue_id < -1 || queue_id >= t->queue_count)
        return err_set(err, ERR_INVALID, "topic %s has no queue %lld", t->name, (long long)queue_id);
    if (queue_id >= 0)
        return reset_add(r, t, (uint32_t)queue_id, OFFSET_BY_TIME, err);
    int rc = t->read_queues > 0 ? 0 : err_set(err, ERR_INVALID, "topic %s has no readable queue", t->name);
    uint32_t count = retired_queues_to_count(r->f->state, str_of(r->group), t);
    for (uint32_t id = 0; id < count && rc == 0; id++)
        rc = reset_add(r, t, id, OFFSET_BY_TIME, err);
    return rc;
}

/* [{"queueId":0,"offset":17,"onlyForward":true}, ...] */
static int add_listed(struct reset *r, const struct topic *t, struct str body, struct err *err)
{
    struct json_doc *doc;
    int rc = json_parse(body, 4 * RESET_QUEUES_MAX + 1, &doc, err);
    if (rc)
        return rc;
    int64_t last = -1;
    for (const struct json *q = json_root(doc)->first; q && rc == 0; q = q->next) {
        int64_t queue_id = json_get_i64(q, "queueId", -1), offset = json_get_i64(q, "offset", INT64_MIN);
        if (queue_id <= last || offset == INT64_MIN)
            rc = err_set(err, ERR_INVALID, "each queue needs queueId and offset, and the ids must ascend");
        else
            rc = add_offset(r, t, queue_id, offset, true, err);
        if (rc == 0)
            r->queues[r->count - 1].only_forward = json_get_bool(q, "onlyForward", false);
        last = queue_id;
    }
    json_free(doc);
    return rc;
}

/* A queue on which the source has no offset is left as it is. */
static int add_cloned(const struct admin_handlers *handlers, struct reset *r, const struct topic *t,
                      struct str source, struct err *err)
{
    int rc = 0;
    for (uint32_t id = 0; id < t->queue_count && rc == 0; id++) {
        uint64_t offset;
        if (gather_offset(handlers->gather, source, str_of(t->name), id, &offset) == 0)
            rc = reset_add(r, t, id, (int64_t)offset, err);
    }
    return rc;
}

/* All topics but those for retries, which no other group reads. */
static int add_all_cloned(const struct admin_handlers *handlers, struct reset *r, struct str source,
                          struct err *err)
{
    int rc = 0;
    struct walk walk;
    state_walk_progress_of_group(r->f->state, source, &walk);
    for (const struct progress *p; rc == 0 && (p = walk_next(&walk));) {
        if (!str_starts(str_of(p->topic->name), RETRY_PREFIX))
            rc = add_cloned(handlers, r, p->topic, source, err);
    }
    walk_end(&walk);
    return rc;
}

static int add_queues(const struct admin_handlers *handlers, struct reset *r, const struct remoting_cmd *cmd,
                      struct err *err)
{
    const struct topic *t = state_topic(r->f->state, remoting_str(cmd, "topic"));
    struct str source = remoting_str(cmd, "srcGroup");
    if (source.len > 0)
        return t ? add_cloned(handlers, r, t, source, err) : add_all_cloned(handlers, r, source, err);
    if (!t)
        return err_set(err, ERR_INVALID, "topic is missing");
    if (cmd->code == MOVE_OFFSETS && cmd->body.len > 0)
        return add_listed(r, t, cmd->body, err);
    return add_by_fields(r, t, cmd, err);
}

/* ---- requests ---- */

static bool is_known_group(const struct front *f, struct str group)
{
    struct walk walk;
    state_walk_progress_of_group(f->state, group, &walk);
    bool has_offsets = walk_peek(&walk);
    walk_end(&walk);
    return has_offsets || state_group(f->state, group);
}

/* False: the request was answered. The group that gets the offsets of another one may be new. */
static bool may_reset(const struct request *req, struct str group)
{
    const struct front *f = req->context;
    struct str topic = remoting_str(req->cmd, "topic"), source = remoting_str(req->cmd, "srcGroup");
    struct str known = source.len > 0 ? source : group;
    if (!group_name_ok(group) || !group_name_ok(known))
        reply_code(&req->reply, RC_INVALID_PARAMETER, "the name of a group is missing or not allowed");
    else if (topic.len > 0 && !state_topic(f->state, topic))
        reply_code(&req->reply, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)topic.len, topic.p);
    else if (!is_known_group(f, known) && !remoting_bool_or(req->cmd, "mayBeNew", false))
        reply_code(&req->reply, RC_SUBSCRIPTION_GROUP_NOT_EXIST, "group %.*s does not exist", (int)known.len,
                   known.p);
    else
        return true;
    return false;
}

static void start(const struct admin_handlers *handlers, struct request *req, struct str group,
                  void (*write_answer)(const struct reset *r, struct jw *w))
{
    if (!may_reset(req, group))
        return;
    struct reset *r = reset_new(req->context, handlers->resetting);
    memcpy(r->group, group.p, group.len);
    r->dry_run = remoting_bool_or(req->cmd, "dryRun", false);
    r->write_answer = write_answer;
    struct err err;
    if (add_queues(handlers, r, req->cmd, &err) == 0) {
        reset_start(r, req);
    } else {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "%s", err.text);
        reset_free(r);
    }
}

/* A reset ends the queue's leases, so the finished messages above the old offset are passed or come again. */
static void put_finished(const struct reset *r, const struct reset_queue *q, struct jw *w)
{
    const struct state *state = r->f->state;
    const struct topic *t = state_topic_by_uid(state, q->topic_uid);
    const struct lease_queue *leases = t ? state_lease_queue(state, str_of(r->group), t, q->queue_id) : NULL;
    if (!leases || q->before < 0 || q->after < 0)
        return;
    uint64_t before = MAX((uint64_t)q->before, q->min), after = MAX((uint64_t)q->after, before);
    uint64_t above = state_lease_settled(leases, after);
    uint64_t stay_skipped =
        state_disposition_count(state, &(struct disposition_queue){str_of(r->group), t, q->queue_id},
                                DISPOSITION_SKIPPED, after, MAX(after, leases->cursor));
    jw_put_u64(w, "finishedPassed", state_lease_settled(leases, before) - above);
    jw_put_u64(w, "finishedRepeated", above - MIN(above, stay_skipped));
}

static void write_plan(const struct reset *r, struct jw *w)
{
    jw_object(w);
    jw_key(w, "online");
    jw_bool(w,
            clients_group(r->f->clients, CLIENT_CONSUMER, str_of(r->group)) || clients_count(r->remote) > 0);
    jw_put_array(w, "queues");
    for (uint32_t i = 0; i < r->count; i++) {
        const struct reset_queue *q = &r->queues[i];
        jw_object(w);
        queue_key_members(w, str_of(q->topic), str_of(r->f->settings->broker_name), q->queue_id);
        jw_put_i64(w, "before", q->before);
        jw_put_i64(w, "after", q->after);
        jw_put_i64(w, "minOffset", (int64_t)q->min);
        jw_put_i64(w, "maxOffset", (int64_t)q->max);
        if (r->dry_run)
            put_finished(r, q, w);
        jw_end_object(w);
    }
    jw_end_array(w);
    jw_end_object(w);
}

void ordinary_reset(struct request *req, struct str group)
{
    if (req->cmd->code == INVOKE_BROKER_TO_RESET_OFFSET)
        start(req->user, req, group, reset_notice_write_table);
    else if (req->cmd->code != CLONE_GROUP_OFFSET)
        start(req->user, req, group, write_plan);
    else if (has_field(req->cmd, "srcGroup"))
        start(req->user, req, group, NULL);
    else
        reply_code(&req->reply, RC_INVALID_PARAMETER, "srcGroup is missing");
}
