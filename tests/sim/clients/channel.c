/* channel.c - see channel.h. */
#include "tests/sim/clients/channel.h"

#include <sys/param.h>
#include <sys/queue.h>

#include "broker/process/hooks.h"
#include "common/auth/signature.h"
#include "common/base/mem.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/roster.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/grpc_transport.h"
#include "tests/sim/world/sockets.h"

#define STAY_US   (8 * SECOND) /* mean time with one replica */
#define TO_LEADER 0.6 /* chance that it looks for a replica that thinks it leads, as a route would say */

struct question {
    TAILQ_ENTRY(question) link;
    int32_t opaque;
    uint64_t deadline_us, tag;
    answer_fn fn;
};

struct channel {
    struct world *w;
    struct channel *next; /* of the world */
    struct channel_opts opts;
    struct conn *conn; /* NULL: there is none. */
    struct replica *replica;
    uint64_t connections;
    uint64_t leave_us; /* From then on it only waits for its answers, and then connects anew. */
    int32_t opaque;
    TAILQ_HEAD(, question) waiting; /* The oldest is first. */
    bool is_watched;
    struct remoting_cmd scratch;
};

void channel_close(struct channel *c)
{
    if (c->conn)
        socket_close(c->conn);
    c->conn = NULL;
    struct question *q = TAILQ_FIRST(&c->waiting);
    TAILQ_INIT(&c->waiting);
    for (struct question *next; q; q = next) {
        next = TAILQ_NEXT(q, link);
        q->fn(c->opts.arg, q->tag, NULL);
        free(q);
    }
}

static void on_answer(struct channel *c, const struct remoting_cmd *cmd)
{
    struct question *q = TAILQ_FIRST(&c->waiting);
    while (q && q->opaque != cmd->opaque)
        q = TAILQ_NEXT(q, link);
    if (!q) {
        world_fail(c->w, "B19: a client gets an answer (code %d) that it does not wait for", cmd->code);
        return;
    }
    if (c->opts.is_grpc ? cmd->code != 0 : answer_is_failure(cmd)) {
        world_note(c->w, "a client hears %d: %.*s", cmd->code, (int)cmd->remark.len, cmd->remark.p);
        c->leave_us = 0;
    }
    TAILQ_REMOVE(&c->waiting, q, link);
    q->fn(c->opts.arg, q->tag, cmd);
    free(q);
}

static void on_frame(void *arg, const struct buf *frame)
{
    struct channel *c = arg;
    struct err err;
    if (!frame) {
        c->conn = NULL;
        channel_close(c);
    } else if (remoting_decode(frame->data, frame->len, &c->scratch, &err) != 0) {
        world_fail(c->w, "B19: a client gets a frame that it cannot read: %s", err.text);
    } else if (c->scratch.flag & REMOTING_FLAG_RESPONSE) {
        on_answer(c, &c->scratch);
    } else if (c->opts.on_request) {
        c->opts.on_request(c->opts.arg, &c->scratch);
    }
}

static void on_watch(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct channel *c = arg;
    const struct question *oldest = TAILQ_FIRST(&c->waiting);
    (void)unused, (void)unused_too;
    c->is_watched = oldest && oldest->deadline_us > c->w->now_us;
    if (c->is_watched)
        world_after(c->w, oldest->deadline_us - c->w->now_us, on_watch, c, 0, 0);
    else if (oldest)
        channel_close(c);
}

/* ---- connecting ---- */

/* Replicas that were removed, or never added, are not in the routes once the faults are over. */
static struct replica *choose_replica(struct world *w)
{
    uint32_t first = (uint32_t)rng_below(&w->rng, w->replicas);
    bool to_leader = rng_chance(&w->rng, TO_LEADER);
    for (uint32_t i = 0; to_leader && i < w->replicas; i++)
        if (replica_leads(w->replica[(first + i) % w->replicas]))
            return w->replica[(first + i) % w->replicas];
    bool is_member = roster_has(w->roster, first + 1);
    return is_member || (!w->healing && replica_leads(w->replica[first])) ? w->replica[first] : NULL;
}

static void ignore(void *arg, uint64_t tag, const struct remoting_cmd *answer)
{
    (void)arg, (void)tag, (void)answer;
}

uint64_t channel_connect(struct channel *c)
{
    struct world *w = c->w;
    if (c->conn && w->now_us < c->leave_us)
        return c->connections;
    if (!TAILQ_EMPTY(&c->waiting))
        return 0;
    struct replica *r = c->opts.only ? w->replica[c->opts.only - 1] : choose_replica(w);
    if (!r || !replica_alive(r))
        return 0;
    channel_close(c);
    c->conn =
        socket_open(w->sockets, r, c->opts.is_grpc ? &grpc_transport_ops : &hooks_for_clients, on_frame, c);
    c->replica = r;
    c->leave_us = w->now_us + rng_below(&w->rng, 2 * STAY_US);
    const char *heartbeat = c->opts.heartbeat ? c->opts.heartbeat(c->opts.arg) : NULL;
    if (heartbeat) {
        struct remoting_out out;
        request_begin(&out, HEART_BEAT);
        channel_send(c, &out, str_of(heartbeat), ignore, 0);
    }
    return ++c->connections;
}

struct replica *channel_replica(const struct channel *c)
{
    return c->replica;
}

/* The longest that a leader may need for its uncommitted entries. With a window of one entry and a slow network, the
 * clients keep it busy for longer than their timeout. After the faults they wait for that, so that each is served. */
static uint64_t backlog_us(struct world *w)
{
    uint64_t entries = 0;
    for (uint32_t i = 0; w->healing && i < w->replicas; i++) {
        struct dl_node_status status;
        if (!replica_leads(w->replica[i]))
            continue;
        dl_node_status(replica_node(w->replica[i]), &status);
        entries = MAX(entries, status.core.last - status.core.commit);
    }
    return entries / w->tune.window_entries * world_window_us(w);
}

static int encode(const struct world *w, const struct remoting_out *out, struct str body, struct buf **frame)
{
    if (!w->tune.has_access_control)
        return remoting_encode(out, body.p, body.len, frame);
    struct signer admin = {.access_key = STR(SIM_ADMIN)};
    signature_key_init(&admin.key, STR(SIM_ADMIN_SECRET));
    return signature_encode(&admin, out, body, frame);
}

void channel_send(struct channel *c, struct remoting_out *out, struct str body, answer_fn fn, uint64_t tag)
{
    struct world *w = c->w;
    struct buf *frame;
    out->opaque = c->opaque = (c->opaque + 1) % (1 << 30);
    out->flag |= fn ? 0 : REMOTING_FLAG_ONEWAY;
    int rc = encode(w, out, body, &frame);
    ENSURE(rc == 0);
    socket_send(c->conn, frame);
    w->count.requests++;
    if (!fn)
        return;
    uint64_t timeout_us = SIM_TIMEOUT_US + c->opts.held_us + backlog_us(w);
    struct question *q = mem_new(1, sizeof *q);
    *q =
        (struct question){.opaque = out->opaque, .deadline_us = w->now_us + timeout_us, .tag = tag, .fn = fn};
    TAILQ_INSERT_TAIL(&c->waiting, q, link);
    if (!c->is_watched)
        world_after(w, timeout_us, on_watch, c, 0, 0);
    c->is_watched = true;
}

/* ---- requests and answers ---- */

void request_begin_send(struct remoting_out *out, struct str topic, uint32_t queue, int32_t sys_flag,
                        struct str properties)
{
    request_begin(out, SEND_MESSAGE_V2);
    remoting_put_str(out, "a", STR(SIM_PRODUCER_GROUP));
    remoting_put_str(out, "b", topic);
    remoting_put_i64(out, "e", queue);
    remoting_put_i64(out, "f", sys_flag);
    remoting_put_str(out, "i", properties);
}

void request_begin_queue(struct remoting_out *out, int32_t code, const char *group, const char *topic,
                         int64_t queue)
{
    request_begin(out, code);
    remoting_put_str(out, "consumerGroup", str_of(group));
    remoting_put_str(out, "topic", str_of(topic));
    remoting_put_i64(out, "queueId", queue);
}

void request_begin_pull(struct remoting_out *out, const char *group, const char *topic, uint32_t queue,
                        uint64_t offset, uint32_t hold_ms)
{
    request_begin_queue(out, PULL_MESSAGE, group, topic, queue);
    remoting_put_i64(out, "queueOffset", (int64_t)offset);
    remoting_put_i64(out, "maxMsgNums", SIM_PULL_MESSAGES);
    remoting_put_i64(out, "sysFlag", SIM_PULL_SUBSCRIPTION | (hold_ms > 0 ? SIM_PULL_SUSPEND : 0));
    remoting_put_i64(out, "suspendTimeoutMillis", hold_ms);
    remoting_put_str(out, "subscription", STR("*"));
}

void request_begin_commit(struct remoting_out *out, const char *group, const char *topic, uint32_t queue,
                          uint64_t offset)
{
    request_begin_queue(out, UPDATE_CONSUMER_OFFSET, group, topic, queue);
    remoting_put_i64(out, "commitOffset", (int64_t)offset);
    remoting_put_bool(out, "onlyForward", true);
}

bool answer_is_failure(const struct remoting_cmd *answer)
{
    return !answer || answer->code == RC_SYSTEM_BUSY || answer->code == RC_SERVICE_NOT_AVAILABLE;
}

bool answer_is_success(struct world *w, const char *request, const struct remoting_cmd *answer)
{
    if (!answer_is_failure(answer) && answer->code != RC_SUCCESS)
        answer_unexpected(w, request, answer);
    return answer && answer->code == RC_SUCCESS;
}

bool answer_is_pulled(struct world *w, const struct remoting_cmd *answer, bool may_lack_queue)
{
    if (answer_is_failure(answer) || (answer->code == RC_SYSTEM_ERROR && world_reads_may_fail(w)) ||
        (answer->code == RC_INVALID_PARAMETER && may_lack_queue))
        return false;
    return answer->code == RC_PULL_NOT_FOUND || answer->code == RC_PULL_RETRY_IMMEDIATELY ||
           answer->code == RC_PULL_OFFSET_MOVED || answer_is_success(w, "a pull", answer);
}

bool answer_says(const struct remoting_cmd *answer, const char *words)
{
    return answer->remark.p && memmem(answer->remark.p, answer->remark.len, words, strlen(words));
}

/* A replica that waits for others to form a group says only that, whatever has become of the request. */
bool answer_is_refusal(const struct remoting_cmd *answer)
{
    return answer && answer_is_failure(answer) && !answer_says(answer, "unknown") &&
           !answer_says(answer, "and waits for");
}

bool answer_sends_back(struct world *w, const struct remoting_cmd *answer)
{
    bool does = answer_says(answer, "HISTORY_CHANGED") || answer_says(answer, "history has changed");
    if (does && w->count.majorities_fenced == 0 && !w->has_unprovable_tail)
        world_fail(w, "B27: a consumer is sent back, although the history has never changed");
    return does;
}

void answer_unexpected(struct world *w, const char *request, const struct remoting_cmd *answer)
{
    world_fail(w, "B19: %s is answered with %d: %.*s", request, answer->code, (int)answer->remark.len,
               answer->remark.p ? answer->remark.p : "");
}

uint64_t answer_number(struct world *w, const struct remoting_cmd *answer, const char *field)
{
    int64_t number = remoting_i64_or(answer, field, -1);
    if (number < 0)
        world_fail(w, "B19: an answer with code %d lacks the field %s", answer->code, field);
    return number < 0 ? 0 : (uint64_t)number;
}

/* ---- life ---- */

struct channel *channel_new(struct world *w, const struct channel_opts *opts)
{
    struct channel *c = mem_new(1, sizeof *c);
    c->w = w;
    c->opts = *opts;
    TAILQ_INIT(&c->waiting);
    c->next = w->channels;
    w->channels = c;
    return c;
}

void channels_free(struct world *w)
{
    for (struct channel *c; (c = w->channels);) {
        w->channels = c->next;
        for (struct question *q = TAILQ_FIRST(&c->waiting), *next; q; q = next) {
            next = TAILQ_NEXT(q, link);
            free(q);
        }
        remoting_release(&c->scratch);
        free(c);
    }
}
