/* passage.c - see passage.h. */
#include "tools/mqspool/passage.h"

#include "client/route/groups.h"
#include "client/route/sources.h"
#include "client/rpc/scout.h"
#include "client/state/soon.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define ANSWER_MS         2700u /* clients wait 3 s; a broker without a leader gives its own reason after 2.5 s */
#define HURRIED_MS        800u
#define HELD_MAX_MS       60000
#define AWAY_MS           200u   /* so long after a failure some connection stands, or the requests fail */
#define LINGER_MS         200u   /* for what a client writes just before it closes: Go's last offsets */
#define GREET_MS          1000u  /* between looks for replicas that do not know the client */
#define HEARTBEAT_GOOD_MS 60000u /* an older one is not repeated: its client hangs, and brokers must notice */
#define QUESTIONS_MAX \
    256u /* of brokers, that the application has not answered yet; then the oldest is dropped */

/* A request on its way. */
struct passing {
    struct call call; /* first */
    struct passage *passage;
    struct reply_to reply;
    size_t bytes;
    TAILQ_ENTRY(passing) link;
};

struct question {
    struct reply_to reply; /* to the broker; `send` NULL: none */
    int32_t opaque;        /* as the application got it: those of two replicas could be the same */
};

struct passage {
    struct mqspool *m;
    struct guest *guest; /* NULL: it has left */
    struct group *group; /* NULL: to the nameservers */
    struct line *line;
    char followed[ADDRESS_MAX]; /* where the library sent its own requests when we looked last */
    enum remoting_form form;    /* which the application speaks */
    TAILQ_HEAD(, passing) passings;
    struct buf *heartbeat; /* the body of the last one, for replicas that have restarted; or NULL */
    int32_t language, version;
    uint64_t heartbeat_ms;
    struct question questions[QUESTIONS_MAX];
    uint32_t asked;
    struct timer away, greet, linger;
    bool away_set;
    bool to_greet; /* some replica may not know the client */
    TAILQ_ENTRY(passage) link;
};

/* The same command with another form and opaque. Its texts are lent until `out` is encoded. */
static void copy_head(struct remoting_out *out, const struct remoting_cmd *cmd, enum remoting_form form,
                      int32_t opaque)
{
    remoting_request(out, form, cmd->code, opaque, false);
    out->flag = cmd->flag & (REMOTING_FLAG_RESPONSE | REMOTING_FLAG_ONEWAY);
    out->language = cmd->language;
    out->version = cmd->version;
    out->remark = cmd->remark;
    out->with_fields = true;
    out->field_count = cmd->field_count;
    memcpy(out->fields, cmd->fields, cmd->field_count * sizeof cmd->fields[0]);
}

static void reply_with(const struct reply_to *to, const struct remoting_cmd *answer)
{
    struct remoting_out out;
    copy_head(&out, answer, to->form, to->opaque);
    for (uint32_t i = 0; i < out.field_count; i++)
        if (str_is(out.fields[i].key, "suggestWhichBrokerId")) /* our routes have no followers */
            out.fields[i].value = STR("0");
    reply_out(to, &out, answer->body.len > 0 ? buf_copy(answer->body.p, answer->body.len) : NULL);
}

/* ---- the end of a request ---- */

static void on_done(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct passing *r = (struct passing *)call;
    struct passage *p = r->passage;
    if (answer) {
        reply_with(&r->reply, answer);
    } else if (err != 0) {
        char why[LMQ_ERROR_TEXT_MAX];
        call_explain(call, err, NULL, why, sizeof why);
        reply_code(
            &r->reply, RC_SERVICE_NOT_AVAILABLE, "mqspool: %s%s is away, and request %d is not spooled: %s",
            p->group ? "broker " : "every nameserver", p->group ? p->group->name : "", r->reply.code, why);
        p->m->counters.unanswered++;
    }
    p->m->passing_bytes -= r->bytes;
    TAILQ_REMOVE(&p->passings, r, link);
    free(r);
}

static void on_away(void *arg)
{
    struct passage *p = arg;
    p->away_set = false;
    struct passing *r;
    while (!line_is_connected(p->line) && (r = TAILQ_FIRST(&p->passings))) {
        line_cancel(p->line, &r->call);
        on_done(&r->call, ERR_IO, NULL);
    }
}

/* ---- the client's identity ---- */

/* NULL: there is none to repeat. */
static struct buf *heartbeat_frame(const struct passage *p)
{
    if (!p->guest || !p->heartbeat || loop_now_ms(p->m->client->loop) - p->heartbeat_ms > HEARTBEAT_GOOD_MS)
        return NULL;
    struct remoting_out out;
    remoting_request(&out, REMOTING_BINARY, HEART_BEAT, 0, true);
    out.language = p->language;
    out.version = p->version;
    struct buf *frame;
    return remoting_encode(&out, p->heartbeat->data, p->heartbeat->len, &frame) == 0 ? frame : NULL;
}

/* The last heartbeat also names a group that the client has left since. Repeated, it would give queues to a consumer
 * that is no more. */
static void note_identity(struct passage *p, const struct remoting_cmd *cmd)
{
    buf_unref(p->heartbeat);
    p->heartbeat = cmd->code == HEART_BEAT ? buf_copy(cmd->body.p, cmd->body.len) : NULL;
    p->heartbeat_ms = loop_now_ms(p->m->client->loop);
    p->language = cmd->language;
    p->version = cmd->version;
}

/* The application has not seen that a replica was away, so it does not introduce itself again. */
static void on_up(void *user, const char *address)
{
    struct passage *p = user;
    struct buf *frame = heartbeat_frame(p);
    if (frame)
        line_tell(p->line, address, frame);
}

/* Copy the replicas' addresses from the library's line. Until a replica tells us that it leads, we also go where that
 * line goes, but only at the moment when it changes: a line that sends nothing may stay with a replica that we have
 * found dead. */
static void follow_group(struct passage *p)
{
    const struct line *theirs = p->group->line;
    const char *addresses[LINE_REPLICAS_MAX];
    uint32_t count = line_replica_count(theirs);
    for (uint32_t i = 0; i < count; i++) {
        addresses[i] = line_replica(theirs, i);
        p->to_greet |=
            i >= line_replica_count(p->line) || strcmp(addresses[i], line_replica(p->line, i)) != 0;
    }
    line_set_replicas(p->line, addresses, count, -1);
    if (line_knows_leader(p->line) || strcmp(p->followed, line_current(theirs)) == 0)
        return;
    snprintf(p->followed, sizeof p->followed, "%s", line_current(theirs));
    line_prefer(p->line, p->followed);
}

/* Connect to replicas that have failed or are new in the route, also for a client that asks nothing: a transaction
 * producer only waits to be asked. */
static void on_greet(void *arg)
{
    struct passage *p = arg;
    timer_start(&p->greet, GREET_MS);
    follow_group(p);
    struct buf *frame = p->to_greet ? heartbeat_frame(p) : NULL;
    p->to_greet = false;
    if (frame)
        line_broadcast(p->line, frame);
}

static void on_trouble(void *user)
{
    struct passage *p = user;
    if (p->group && !line_is_told(p->line))
        scout_search(p->group->scout);
    if (p->group)
        directory_trouble(p->group);
    if (!p->away_set)
        timer_start(&p->away, AWAY_MS);
    p->away_set = p->to_greet = true;
}

static void on_leader(void *user, const char *address)
{
    const struct passage *p = user;
    line_prefer(p->line, address);
}

/* ---- requests of brokers ---- */

static void on_request(void *user, const struct remoting_cmd *cmd)
{
    struct passage *p = user;
    if (!p->guest)
        return;
    int32_t opaque = 0;
    if (!(cmd->flag & REMOTING_FLAG_ONEWAY)) {
        opaque = (int32_t)(++p->asked & INT32_MAX);
        p->questions[p->asked % QUESTIONS_MAX] = (struct question){line_reply_to(p->line), opaque};
    }
    struct remoting_out out;
    copy_head(&out, cmd, p->form, opaque);
    struct buf *frame;
    if (remoting_encode(&out, cmd->body.p, cmd->body.len, &frame) == 0)
        conn_write_buf(p->guest->conn, frame);
}

void passage_take_answer(struct passage *p, const struct remoting_cmd *answer)
{
    struct question *q = &p->questions[(uint32_t)answer->opaque % QUESTIONS_MAX];
    if (!q->reply.send || q->opaque != answer->opaque)
        return;
    reply_with(&q->reply, answer);
    q->reply.send = NULL;
}

/* ---- life ---- */

static void passage_free(void *arg)
{
    struct passage *p = arg;
    line_free(p->line);
    timer_release(&p->away);
    timer_release(&p->greet);
    timer_release(&p->linger);
    if (p->guest)
        p->guest->passage = NULL;
    TAILQ_REMOVE(&p->m->passages, p, link);
    buf_unref(p->heartbeat);
    free(p);
}

static struct passage *passage_new(struct guest *g, struct group *group)
{
    static const struct line_ops to_group = {on_trouble, on_request, on_up, on_leader},
                                 to_nameservers = {.on_trouble = on_trouble};
    struct lmq_client *c = g->m->client;
    struct passage *p = mem_new(1, sizeof *p);
    *p = (struct passage){.m = g->m, .guest = g, .group = group};
    p->line = line_new(c->loop, c->options.connect_ms, group ? &to_group : &to_nameservers, p);
    if (group)
        line_expect_group(p->line, group->name);
    TAILQ_INIT(&p->passings);
    timer_init(&p->away, c->loop, on_away, p);
    timer_init(&p->greet, c->loop, on_greet, p);
    if (group)
        timer_start(&p->greet, GREET_MS);
    timer_init(&p->linger, c->loop, passage_free, p);
    TAILQ_INSERT_TAIL(&g->m->passages, p, link);
    return p;
}

void passage_leave(struct passage *p)
{
    p->guest = NULL;
    timer_start(&p->linger, LINGER_MS);
}

void passages_end(struct mqspool *m)
{
    while (!TAILQ_EMPTY(&m->passages))
        passage_free(TAILQ_FIRST(&m->passages));
}

/* ---- requests of the application ---- */

static void follow_nameservers(struct passage *p)
{
    const char *addresses[LINE_REPLICAS_MAX];
    uint32_t count = 0;
    struct source_round round = {0};
    const struct source *s;
    while (count < LINE_REPLICAS_MAX && (s = sources_next(p->m->client, &round)) && s->namesrv)
        addresses[count++] = s->address;
    line_set_replicas(p->line, addresses, count, -1);
}

static void send_on(struct passage *p, const struct request *req, uint32_t flags, struct buf *frame)
{
    const char *wait_field = remoting_has(req->cmd, "pollTime") ? "pollTime" : "suspendTimeoutMillis";
    int64_t wish_ms = flags & PASS_HELD ? remoting_i64_or(req->cmd, wait_field, 0) : 0;
    uint32_t held_ms = wish_ms < 0 ? 0 : wish_ms > HELD_MAX_MS ? HELD_MAX_MS : (uint32_t)wish_ms;
    const struct lmq_client *c = p->m->client;
    struct passing *r = mem_new(1, sizeof *r);
    *r = (struct passing){.passage = p, .reply = req->reply, .bytes = sizeof *r + frame->len};
    r->call.frame = frame;
    r->call.deadline_ms = loop_now_ms(c->loop) + held_ms + (flags & PASS_HURRIED ? HURRIED_MS : ANSWER_MS);
    r->call.answer_ms = flags & PASS_REPEATABLE ? held_ms + c->options.answer_ms : 0;
    r->call.flags = req->reply.oneway ? CALL_ONEWAY : flags & PASS_REPEATABLE ? CALL_KEEP_BUSY : CALL_ONCE;
    r->call.done = on_done;
    p->m->passing_bytes += r->bytes;
    TAILQ_INSERT_TAIL(&p->passings, r, link);
    p->m->counters.passed++;
    line_send(p->line, &r->call);
}

void passage_take(struct guest *g, const struct request *req, uint32_t flags)
{
    struct mqspool *m = g->m;
    struct group *group = g->broker ? group_find(m->client, g->broker) : NULL;
    if (g->broker && !group) {
        reply_code(&req->reply, RC_SERVICE_NOT_AVAILABLE, "mqspool: no address of broker %s is known",
                   g->broker);
        return;
    }
    size_t max_bytes = (size_t)m->settings->conns_max_bytes / 2;
    if (m->passing_bytes + req->frame.len > max_bytes) {
        reply_code(&req->reply, RC_SYSTEM_BUSY, "mqspool: %zu bytes of requests wait for the cluster",
                   max_bytes);
        return;
    }
    struct remoting_out out;
    copy_head(&out, req->cmd, REMOTING_BINARY, 0);
    struct buf *frame;
    if (remoting_encode(&out, req->cmd->body.p, req->cmd->body.len, &frame) != 0) {
        reply_code(&req->reply, RC_NOT_SUPPORTED,
                   "mqspool: request %d has an unknown code above 32767, or is too long", req->cmd->code);
        return;
    }
    if (!g->passage)
        g->passage = passage_new(g, group);
    struct passage *p = g->passage;
    p->form = req->cmd->form;
    if (group)
        follow_group(p);
    else
        follow_nameservers(p);
    if (flags & PASS_TO_ALL) {
        note_identity(p, req->cmd);
        line_broadcast(p->line, buf_copy(frame->data, frame->len));
    }
    send_on(p, req, flags, frame);
}
