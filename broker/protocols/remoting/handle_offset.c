/*
 * handle_offset.c - how far consumer groups have read: one queue (14), committing (15), all (43). Where a group
 * begins is decided here. Follows RocketMQ's ConsumerManageProcessor.
 */
#include "broker/cluster/static/static.h"
#include "broker/messaging/consume/deferral.h"
#include "broker/messaging/consume/finished.h"
#include "broker/messaging/consume/gather.h"
#include "broker/messaging/consume/group_start.h"
#include "broker/messaging/consume/guard.h"
#include "broker/messaging/consume/pop_progress.h"
#include "broker/messaging/consume/rewind.h"
#include "broker/messaging/consume/young.h"
#include "broker/messaging/pull/pull.h"
#include "broker/messaging/pull/unmatched.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/remote_members.h"
#include "broker/pipeline/clients/start_tracker.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/request/gate.h"
#include "broker/pipeline/responses/answer.h"
#include "broker/pipeline/responses/offset_table.h"
#include "broker/pipeline/responses/queue_ref.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/archive/archive.h"
#include "broker/state/leases/leases.h"
#include "broker/storage/retention/reader_tracker.h"
#include "broker/storage/retention/retention.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

/* Returns true if this client searches by its start time when it hears that the group has no offset. The C++ client
 * does not search, and would never start. Go's takes its local time for UTC, and could start hours late. */
static bool searches_by_time(const struct remoting_cmd *cmd)
{
    return cmd->language != LANG_CPP && cmd->language != LANG_GO;
}

static bool starts_at_a_time(const struct clients *table, struct str group)
{
    const struct client_group *members = clients_group(table, CLIENT_CONSUMER, group);
    return members && strcmp(members->model.from_where, "CONSUME_FROM_TIMESTAMP") == 0;
}

/* Returns true if the sender is a member whose heartbeat does not tell where it wants to begin. */
static bool may_ask_for_the_end(const struct front *f, const struct pending *request, struct str group)
{
    const struct client_group *members = clients_group(f->clients, CLIENT_CONSUMER, group);
    char client[CLIENT_ID_MAX + 1];
    clients_name(f->clients, request, client);
    return members && strcmp(members->model.from_where, "CONSUME_FROM_LAST_OFFSET") == 0 &&
           clients_member(members, str_of(client));
}

/* As first_offset, for a queue with messages that a group which asks for the end passes over. */
static int first_offset_in_old_queue(const struct consume_handlers *handlers, const struct request *req,
                                     const struct offset_name *q, uint64_t *offset)
{
    const struct front *f = handlers->f;
    const struct topic *t = state_topic(f->state, q->topic);
    bool wants_end = group_starts_at_the_end(f->clients, q->group);
    bool may_want_end = wants_end || may_ask_for_the_end(f, req->kept, q->group);
    if (may_want_end && start_tracker_holds(reader_tracker_starts(handlers->pulling->reader_tracker), req,
                                            &(struct reader_id){t->uid, STR(""), q->group, STR("")}))
        return ERR_BUSY;
    if (wants_end)
        return rewind_group_start(f, handlers->gather, q, offset);
    uint64_t end_at_change;
    if (rewind_start_offset(f, handlers->gather, q, &end_at_change) != ERR_NOT_FOUND)
        return 0; /* Such a group may want the older messages, too. */
    int rc = may_want_end ? group_start_find(f, q, offset) : ERR_NOT_FOUND;
    if (rc == 0)
        group_start_offer(handlers->offered_starts, req->kept, t, q->queue_id, *offset);
    return rc == ERR_AGAIN ? rc : ERR_NOT_FOUND;
}

/* Where a group begins that has no offset on the queue. Returns 0; ERR_AGAIN when row *offset has to be loaded first;
 * ERR_BUSY when the request has been taken over; or ERR_NOT_FOUND: the client decides, by its consumeFromWhere.
 *
 * A client that decides asks a second question, mostly for the end of the queue (30), and begins there. So the client
 * may decide only where the group passes over old messages anyway; not when the queue is empty or not made yet, when
 * its first message is young, when all its messages are meant for this group, or when the history has changed. */
static int first_offset(const struct consume_handlers *handlers, const struct request *req,
                        const struct queue_ref *q, struct str group, uint64_t *offset)
{
    const struct front *f = handlers->f;
    const struct remoting_cmd *cmd = req->cmd;
    if (!remoting_bool_or(cmd, "setZeroIfNotFound", true) || q->queue_id < 0)
        return ERR_NOT_FOUND;
    *offset = q->min;
    if (group_reads_whole_queue(f, q->topic, group))
        return 0;
    if (q->exists && searches_by_time(cmd) && starts_at_a_time(f->clients, group))
        return ERR_NOT_FOUND;
    if (q->min == q->max)
        return 0;
    int rc = q->min > 0 ? ERR_NOT_FOUND : young_check_queue(f, q->topic, (uint32_t)q->queue_id);
    if (rc != ERR_NOT_FOUND)
        return rc;
    return first_offset_in_old_queue(handlers, req,
                                     &(struct offset_name){group, q->topic, (uint32_t)q->queue_id}, offset);
}

/* The field `leases` is our own: it asks a POP group's cursor, when it last made progress, and for a body with the
 * offsets of its open leases. */
static struct buf *put_leases(const struct front *f, const struct offset_name *name, struct remoting_out *out)
{
    const struct topic *t = state_topic(f->state, name->topic);
    const struct lease_queue *q = t ? state_lease_queue(f->state, name->group, t, name->queue_id) : NULL;
    if (!q)
        return NULL;
    remoting_put_i64(out, "cursor", (int64_t)q->cursor);
    remoting_put_i64(out, "movedAt", (int64_t)(clock_wall_ms() + q->moved_ms - pop_progress_time(f)));
    if (q->count == 0)
        return NULL;
    struct buf *body = buf_new(q->count * sizeof(uint64_t));
    for (const struct lease *l = state_lease_from(q, 0); l; l = state_lease_from(q, l->offset + 1)) {
        put_le64(body->data + body->len, l->offset);
        body->len += sizeof(uint64_t);
    }
    return body;
}

static void reply_offset(const struct consume_handlers *handlers, const struct request *req,
                         const struct offset_name *q, uint64_t offset)
{
    const struct front *f = req->context;
    struct str finished = finished_get(handlers->finished, q, offset);
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_i64(&out, "offset", (int64_t)(offset + queue_ref_delta(req)));
    struct rewind_reader reader;
    if (rewind_find_reader(f, handlers->gather, req->kept, q, &reader))
        remoting_put_i64(&out, FIELD_HISTORY, rewind_history_id(handlers->rewind, &reader));
    if (finished.len > 0)
        remoting_put_str(&out, FIELD_FINISHED, finished);
    struct buf *leases = remoting_bool_or(req->cmd, "leases", false) ? put_leases(f, q, &out) : NULL;
    reply_out(&req->reply, &out, leases);
}

/* An offset query that waits until the other replicas have said how its group starts. */
struct start_query {
    struct pending *request;
    char group[GROUP_NAME_MAX + 1];
};

static void on_remote_members(void *arg, struct clients *remote)
{
    struct start_query *query = arg;
    struct pending *p = query->request;
    if (gate_can_read(p->gate) && starts_at_a_time(remote, str_of(query->group))) {
        reply_code(&p->reply, RC_QUERY_NOT_FOUND, "group %s has no offset on this queue", query->group);
        gate_end(p);
    } else {
        p->repeated = true; /* The others are asked only once. */
        gate_again(p);
    }
    clients_free(remote);
    free(query);
}

/* A new consumer's heartbeat may have reached only a follower so far. Returns true if the request was taken over. */
static bool asks_other_replicas(const struct consume_handlers *handlers, const struct request *req,
                                const struct queue_ref *q, struct str group)
{
    const struct front *f = req->context;
    if (req->repeated || req->cmd->language != LANG_JAVA || f->members->count < 2 || q->min == q->max ||
        !group_name_ok(group) || group_reads_whole_queue(f, q->topic, group) ||
        clients_group(f->clients, CLIENT_CONSUMER, group) || gate_is_full(f->gate, req->frame.len))
        return false;
    struct start_query *query = mem_new(1, sizeof *query);
    ENSURE(str_copy(group, query->group, sizeof query->group));
    query->request = gate_keep(req);
    remote_members_find(handlers->remote_members, group, on_remote_members, query);
    return true;
}

static void on_flushed(void *arg, int err, const struct state_result *refused)
{
    struct pending *p = arg;
    p->flushed = err == 0 && !refused;
    gate_again(p);
}

/* A query returns only a stored offset, which no failover takes back. It first waits for the commits that came before
 * it, because a client does not wait for its one-way commits. Returns true if the request was taken over. */
static bool waits_for_commits(const struct consume_handlers *handlers, const struct request *req,
                              const struct queue_ref *q, struct str group)
{
    const struct front *f = req->context;
    const struct pending *kept = req->kept;
    uint32_t id = (uint32_t)q->queue_id;
    uint64_t newest, stored;
    struct offset_name name = {group, q->topic, id};
    if (!kept->flushed && deferral_is_busy(handlers->pulling->deferrals, &name)) {
        deferral_await(handlers->pulling->deferrals, &name, on_flushed, gate_keep(req));
        return true;
    }
    if (kept->flushed || gather_offset(handlers->gather, group, q->topic, id, &newest) != 0 ||
        (state_offset(f->state, group, q->topic, id, &stored) == 0 && stored == newest))
        return false;
    struct pending *p = gate_keep(req);
    if (gather_await(handlers->gather, group, q->topic, id, on_flushed, p) != 0) {
        reply_code(&p->reply, RC_SYSTEM_BUSY, "too many offsets are being committed");
        gate_end(p);
    }
    return true;
}

static bool is_java_4(const struct remoting_cmd *cmd)
{
    return cmd->language == LANG_JAVA && cmd->version < VERSION_5_0_0;
}

static void on_start_loaded(void *arg, int err)
{
    struct pending *p = arg;
    p->load_failed = err != 0;
    gate_again(p);
}

/* Java 4 takes an error for "no offset", and would skip to the queue's end. It gets the beginning instead. */
static void load_start(const struct consume_handlers *handlers, const struct request *req,
                       const struct queue_ref *q, const struct offset_name *name, uint64_t offset)
{
    const struct front *f = req->context;
    const struct pending *kept = req->kept;
    if (!is_java_4(req->cmd)) {
        queue_ref_load(req, q, offset);
    } else if (kept->load_failed) {
        reply_offset(handlers, req, name, q->min);
    } else {
        struct pending *p = gate_keep(req);
        int rc = state_load_rows(f->state, q->topic, name->queue_id, offset, on_start_loaded, p);
        if (rc)
            on_start_loaded(p, rc);
    }
}

/* After a pull, Java 4 needs up to 30 s to move to the queue's beginning. Retention may have moved that by then. */
static uint64_t skip_expired(const struct request *req, const struct queue_ref *q, uint64_t offset)
{
    const struct front *f = req->context;
    if (offset >= q->min || !is_java_4(req->cmd) || !state_archived_topic(state_topic(f->state, q->topic)))
        return offset;
    metric_add(&f->counters->pulls_too_late, 1);
    return q->min;
}

void ordinary_query_offset(struct request *req)
{
    const struct consume_handlers *handlers = req->user;
    struct str group = remoting_str(req->cmd, "consumerGroup");
    struct queue_ref q;
    uint64_t offset;
    if (!queue_ref_read(req, &q) || (q.queue_id >= 0 && waits_for_commits(handlers, req, &q, group)))
        return;
    int rc = q.queue_id < 0 ? ERR_NOT_FOUND
                            : state_offset(handlers->f->state, group, q.topic, (uint32_t)q.queue_id, &offset);
    struct offset_name name = {group, q.topic, (uint32_t)q.queue_id};
    struct rewind_reader reader;
    if (rewind_find_reader(handlers->f, handlers->gather, req->kept, &name, &reader))
        rewind_on_offset_query(handlers->rewind, &reader, rc == 0);
    if (rc) {
        rc = first_offset(handlers, req, &q, group, &offset);
        if (rc == ERR_BUSY || (rc == 0 && asks_other_replicas(handlers, req, &q, group)))
            return;
    }
    if (rc == ERR_AGAIN)
        load_start(handlers, req, &q, &name, offset);
    else if (rc == 0)
        reply_offset(handlers, req, &name, skip_expired(req, &q, offset));
    else
        reply_code(&req->reply, RC_QUERY_NOT_FOUND, "group %.*s has no offset on queue %d of %.*s",
                   (int)group.len, group.p, q.queue_id, (int)q.topic.len, q.topic.p);
}

/* ---- commit ---- */

static void on_committed(void *arg, int err, const struct state_result *refused)
{
    struct pending *p = arg;
    if (!gate_reply_if_failed(&p->reply, err, refused))
        reply_ok(&p->reply);
    gate_end(p);
}

/* Why gather.c did not take an offset. */
static void refuse(const struct reply_to *to, const struct queue_ref *q, int64_t offset, int err)
{
    if (err == ERR_NOT_FOUND)
        reply_code(to, RC_TOPIC_NOT_EXIST, "no queue %d of topic %.*s", q->queue_id, (int)q->topic.len,
                   q->topic.p);
    else if (err == ERR_INVALID)
        reply_code(to, RC_INVALID_PARAMETER, "offset %lld is behind the end of the queue, %llu",
                   (long long)offset, (unsigned long long)q->max);
    else
        reply_code(to, RC_SYSTEM_BUSY, "too many offsets are being committed");
}

/* `onlyForward`, a field of our own: the client never means to go back. A commit can be late, when the follower that
 * relays it was stopped for a while; it must not take back a newer one. What is further already is committed once more,
 * so that the answer comes when that is safe. RocketMQ's clients, who may set an offset back, do not send the field. */
static int64_t only_forward(const struct consume_handlers *handlers, const struct queue_ref *q,
                            struct str group, int64_t offset)
{
    uint64_t known;
    int rc = gather_offset(handlers->gather, group, q->topic, (uint32_t)q->queue_id, &known);
    return rc == 0 && known > (uint64_t)offset ? (int64_t)known : offset;
}

/* Java's mqadmin 5 commits before it resets one queue (222), and gives up on an error. That commit is the only one of
 * Java 5 that does not name the broker. */
static bool precedes_reset(const struct remoting_cmd *cmd)
{
    return cmd->language == LANG_JAVA && cmd->version >= VERSION_5_0_0 && !remoting_has(cmd, "bname") &&
           !remoting_has(cmd, "onlyForward");
}

/* The commit would undo a reset. Whoever waits for an answer gets an error, unless the offset is the group's anyway. */
static void reply_guarded(const struct request *req, const struct queue_ref *q, struct str group,
                          int64_t offset)
{
    const struct front *f = req->context;
    uint64_t stored;
    if (state_offset(f->state, group, q->topic, (uint32_t)q->queue_id, &stored) == 0 &&
        stored == (uint64_t)offset)
        reply_ok(&req->reply);
    else
        reply_code(&req->reply, precedes_reset(req->cmd) ? RC_SUCCESS : RC_PULL_OFFSET_MOVED,
                   "not stored: an operator has reset the offset; only reading or another reset moves it");
}

/* Returns true if the commit was refused, because its offset may be that of an earlier history. The part of it that is
 * safe is stored all the same. */
static bool was_rewound(const struct consume_handlers *handlers, const struct request *req,
                        const struct offset_name *q, uint64_t offset)
{
    const struct front *f = req->context;
    struct rewind_reader reader;
    if (!rewind_find_reader(f, handlers->gather, req->kept, q, &reader))
        return false;
    uint64_t safe = rewind_limit_commit(handlers->rewind, &reader, req, offset);
    if (safe == offset)
        return false;
    if (safe != REWIND_NO_COMMIT && guard_admits_commit(handlers->guard, q, safe))
        (void)deferral_commit(handlers->pulling->deferrals, req->kept, q, safe, NULL, NULL);
    reply_code(&req->reply, precedes_reset(req->cmd) ? RC_SUCCESS : RC_PULL_OFFSET_MOVED, REWIND_REFUSAL);
    return true;
}

/* Reads the offset to commit as a physical one. */
static bool read_commit(const struct request *req, int64_t *offset)
{
    int64_t delta = (int64_t)queue_ref_delta(req);
    if (remoting_i64(req->cmd, "commitOffset", offset) != 0)
        return false;
    if (*offset >= 0)
        *offset = *offset > delta ? *offset - delta : 0;
    return true;
}

void ordinary_commit_offset(struct request *req)
{
    const struct consume_handlers *handlers = req->user;
    struct str group = remoting_str(req->cmd, "consumerGroup");
    struct queue_ref q;
    int64_t offset;
    if (!queue_ref_read(req, &q))
        return;
    if (!read_commit(req, &offset)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "commitOffset is missing or no number");
    } else if (!q.exists) {
        refuse(&req->reply, &q, offset, ERR_NOT_FOUND);
    } else if (!group_name_ok(group)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "consumerGroup: %s", GROUP_NAME_RULE);
    } else if (offset < 0) { /* ali-ons sends -1 for "do not know" */
        reply_ok(&req->reply);
    } else if (was_rewound(handlers, req, &(struct offset_name){group, q.topic, (uint32_t)q.queue_id},
                           (uint64_t)offset)) {
        return;
    } else if (!guard_admits_commit(handlers->guard,
                                    &(struct offset_name){group, q.topic, (uint32_t)q.queue_id},
                                    (uint64_t)offset)) {
        reply_guarded(req, &q, group, offset);
    } else {
        retention_note_consumer(handlers->retention, group, &req->client);
        reader_tracker_on_commit(handlers->pulling->reader_tracker, group,
                                 state_topic(handlers->f->state, q.topic));
        struct offset_name name = {group, q.topic, (uint32_t)q.queue_id};
        struct rewind_reader reader;
        bool is_current = !rewind_find_reader(handlers->f, handlers->gather, req->kept, &name, &reader) ||
                          rewind_has_followed(handlers->rewind, &reader);
        finished_put(handlers->finished, &name, (uint64_t)offset,
                     is_current ? remoting_str(req->cmd, FIELD_FINISHED) : STR(""));
        if (remoting_bool_or(req->cmd, "onlyForward", false))
            offset = only_forward(handlers, &q, group, offset);
        offset = (int64_t)unmatched_skip(handlers->pulling, &name, (uint64_t)offset);
        bool waits = !req->reply.oneway;
        struct pending *p = waits ? gate_keep(req) : NULL;
        int rc = deferral_commit(handlers->pulling->deferrals, req->kept, &name, (uint64_t)offset,
                                 waits ? on_committed : NULL, p);
        if (rc == 0 && waits && precedes_reset(req->cmd))
            gather_note_tool(handlers->gather, group, q.topic, name.queue_id);
        if (rc == ERR_NO_PERMISSION && waits) {
            reply_code(&p->reply, precedes_reset(req->cmd) ? RC_SUCCESS : RC_SUBSCRIPTION_NOT_EXIST,
                       "not stored: the members of the group have different filters, and the sender's is not "
                       "known; send a heartbeat and pull first, or reset the offset");
            gate_end(p);
        } else if (rc && waits) {
            refuse(&p->reply, &q, offset, rc);
            gate_end(p);
        }
    }
}

/* ---- all ---- */

struct all_offsets {
    struct answer answer; /* first */
    struct offset_table table;
};

static bool write_progress(struct answer *answer)
{
    return offset_table_next(&((struct all_offsets *)answer)->table);
}

void handle_offsets_all(struct request *req)
{
    const struct front *f = req->context;
    struct all_offsets *a = answer_new(req, sizeof *a, write_progress);
    a->table = (struct offset_table){.w = &a->answer.w, .walk = &a->answer.walk};
    offset_table_begin(&a->table, f->state);
    answer_start(&a->answer);
}
