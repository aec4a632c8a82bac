/*
 * checks.c - a broker asks what became of a transaction (39), because it has heard of no decision.
 *
 *   broker --> checks_take --> the program's callback, on the producer's thread --> broker (37)
 *
 * Callbacks look into databases: that is why they have a thread, where they run one after the other.
 */
#include <stdatomic.h>
#include <stdlib.h>

#include "client/base/handover.h"
#include "client/inbound/checks.h"
#include "client/message/message.h"
#include "client/telemetry/trace.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/runtime/worker.h"

#define CHECKS_MAX 1024u /* that wait for a producer's callback; the broker asks again for what is beyond */

struct checker {
    lmq_check_callback callback;
    void *arg;
    struct worker *worker;
    uint32_t waiting; /* [loop] */
    atomic_bool stopped;
};

void decision_write(struct remoting_out *out, const struct lmq_producer *p, const struct half *h,
                    lmq_decision decision, bool was_asked)
{
    int32_t flag = decision == LMQ_COMMIT ? SYS_COMMIT : decision == LMQ_ROLLBACK ? SYS_ROLLBACK : 0;
    remoting_request(out, REMOTING_BINARY, END_TRANSACTION, 0, decision == LMQ_UNDECIDED);
    remoting_put_str(out, "producerGroup", str_of(p->group));
    remoting_put_str(out, "topic", str_of(h->topic));
    remoting_put_i64(out, "tranStateTableOffset", h->queue_offset);
    remoting_put_i64(out, "commitLogOffset", h->position);
    remoting_put_i64(out, "commitOrRollback", flag);
    remoting_put_bool(out, "fromTransactionCheck", was_asked);
    remoting_put_str(out, "msgId", str_of(h->id));
    remoting_put_str(out, "transactionId", str_of(h->id));
}

struct check {
    struct job job; /* first */
    struct lmq_producer *producer;
    struct group *group;
    lmq_message *message;
    int64_t position, queue_offset;
    lmq_decision decision;
};

/* The producer whose callback runs on this thread, or NULL. */
static _Thread_local const struct lmq_producer *producer_inside;

static void run_check(struct job *job)
{
    struct check *k = (struct check *)job;
    const struct checker *checker = atomic_load(&k->producer->checker);
    if (atomic_load(&checker->stopped))
        return; /* another member of the group will be asked */
    producer_inside = k->producer;
    k->decision = checker->callback(checker->arg, k->message);
    producer_inside = NULL;
}

struct telling {
    struct call call; /* first */
    struct lmq_client *client;
    char id[64];
};

static void on_told(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct telling *t = (struct telling *)call;
    char why[LMQ_ERROR_TEXT_MAX - 160];
    if (err != ERR_CLOSED && (err != 0 || answer->code != RC_SUCCESS)) {
        call_explain(call, err, answer, why, sizeof why);
        client_trouble(t->client, client_status_of(err, answer), "decision about message %s: %s", t->id, why);
    }
    free(t);
}

static void tell(const struct check *k, const struct half *h, struct buf *frame)
{
    struct lmq_client *c = k->producer->client;
    struct telling *t = mem_new(1, sizeof *t);
    t->client = c;
    (void)str_copy(str_of(h->id), t->id, sizeof t->id);
    t->call.frame = frame;
    t->call.deadline_ms = loop_now_ms(c->loop) + c->options.send_timeout_ms;
    t->call.answer_ms = c->options.answer_ms;
    t->call.done = on_told;
    line_send(k->group->line, &t->call);
}

/* Who does not know says so as well: our brokers ask a producer no more than 1,000 questions ahead of its answers. */
static void on_checked(struct job *job)
{
    struct check *k = (struct check *)job;
    struct half h = {k->position, k->queue_offset, lmq_message_topic(k->message), lmq_message_id(k->message)};
    struct remoting_out out;
    struct buf *frame;
    atomic_load(&k->producer->checker)->waiting--;
    trace_decided(k->producer, &h, k->decision, true);
    decision_write(&out, k->producer, &h, k->decision, true);
    if (remoting_encode(&out, NULL, 0, &frame) == 0) {
        if (k->decision == LMQ_UNDECIDED)
            line_oneway(k->group->line, frame);
        else
            tell(k, &h, frame);
    }
    lmq_message_free(k->message);
    free(k);
}

/* The half message in a question, with its real topic. NULL: there is none. */
static lmq_message *read_half(struct group *g, struct str body)
{
    struct buf *bytes = buf_copy(body.p, body.len);
    struct rd left = rd_of(bytes->data, bytes->len);
    struct stored stored;
    struct err err;
    lmq_message *m = NULL;
    if (stored_next(&left, &stored, &err) == 0)
        m = message_from_stored(bytes, &stored, g->name);
    else
        client_trouble(g->client, LMQ_IO, "broker %.60s asks about a damaged message: %s", g->name, err.text);
    buf_unref(bytes);
    return m;
}

/* The member of that group in this client that can be asked. */
static struct lmq_producer *find_producer(struct lmq_client *c, const char *group)
{
    struct lmq_producer *p;
    TAILQ_FOREACH(p, &c->producers, link)
        if (strcmp(p->group, group) == 0 && atomic_load(&p->checker))
            return p;
    client_trouble(c, LMQ_INVALID,
                   "a broker asks producer group %.100s about a transaction: no check callback", group);
    return NULL;
}

void checks_take(struct group *g, const struct remoting_cmd *cmd)
{
    lmq_message *m = read_half(g, cmd->body);
    struct lmq_producer *p =
        m ? find_producer(g->client, lmq_message_property(m, PROP_PRODUCER_GROUP)) : NULL;
    struct checker *checker = p ? atomic_load(&p->checker) : NULL;
    if (!checker || checker->waiting == CHECKS_MAX) {
        lmq_message_free(m);
        return;
    }
    struct check *k = mem_new(1, sizeof *k);
    *k = (struct check){
        .job = {run_check, on_checked, NULL},
        .producer = p,
        .group = g,
        .message = m,
        .position = remoting_i64_or(cmd, "commitLogOffset", -1),
        .queue_offset = remoting_i64_or(cmd, "tranStateTableOffset", -1),
    };
    checker->waiting++;
    ENSURE(worker_submit(checker->worker, &k->job) == 0); /* CHECKS_MAX is less than its queue takes */
}

/* ---- the callback's life ---- */

lmq_status lmq_producer_on_check(lmq_producer *p, lmq_check_callback callback, void *arg)
{
    struct checker *none = NULL, *checker;
    if (!callback)
        return LMQ_INVALID;
    checker = mem_new(1, sizeof *checker);
    checker->callback = callback;
    checker->arg = arg;
    checker->worker = worker_new(p->client->loop, "lmq-check", 1);
    if (atomic_compare_exchange_strong(&p->checker, &none, checker))
        return LMQ_OK;
    worker_free(checker->worker);
    free(checker);
    return LMQ_INVALID;
}

bool checks_run_here(const struct lmq_producer *p)
{
    return producer_inside == p;
}

static void nothing(void *unused)
{
    (void)unused;
}

void checks_stop(struct lmq_producer *p)
{
    struct checker *checker = atomic_load(&p->checker);
    if (!checker)
        return;
    atomic_store(&checker->stopped, true);
    worker_free(checker->worker);
    client_run(p->client, nothing, NULL); /* behind all on_checked */
    free(checker);
}
