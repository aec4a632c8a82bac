/*
 * handle_recall.c - take back a message that is not delivered yet (370). Follows RocketMQ's RecallMessageProcessor, but
 * until the message is really delivered, and a request that is repeated is answered like the first.
 *
 * TIMER_CANCEL is the same for an operator: it needs another right, is always audited, and ignores recallMessageEnable.
 */
#include "broker/cluster/static/static.h"
#include "broker/messaging/delay/recall.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/message/fetch.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"

static void on_recalled(struct pending *p, int err, const struct dl_entry *e, const struct state_result *r)
{
    if (!gate_reply_if_failed(&p->reply, err, r)) {
        const struct front *f = p->context;
        struct remoting_out out;
        Ledgermq__Command__MessageRecall *recall =
            ledgermq__command__message_recall__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
        ENSURE(recall); /* we made it */
        reply_begin(&p->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
        remoting_put_str(&out, "msgId", str_of(recall->message_id));
        remoting_put_str(&out, PROP_REGION, str_of(f->settings->region_id));
        reply_out(&p->reply, &out, NULL);
        ledgermq__command__message_recall__free_unpacked(recall, NULL);
    }
}

/* A recall on its way into the log. */
struct recalling {
    struct pending *request;
    struct buf *entry;
};

/* Anybody can write a handle with his own topic and the position of another's message. Only the message says whose it
 * is. */
static void on_fetched(void *arg, int err, struct buf *bytes, const struct message *m)
{
    struct recalling *r = arg;
    struct pending *p = r->request;
    const struct front *f = p->context;
    (void)bytes;
    if (!gate_can_read(f->gate) || !gate_can_write(f->gate)) { /* not any more: the next leader does it */
        gate_again(p);
    } else if (err) {
        reply_code(&p->reply, err == ERR_NOT_FOUND ? RC_ILLEGAL_OPERATION : RC_SYSTEM_BUSY,
                   "the message of this recallHandle cannot be read: %s", err_text(err));
        gate_end(p);
    } else if (!admission_allows_message(f->admission, p, m)) {
        gate_end(p);
    } else {
        gate_propose_kept(p, CMD_MESSAGE_RECALL, buf_ref(r->entry), on_recalled);
    }
    buf_unref(r->entry);
    free(r);
}

static void propose_recall(struct request *req, const struct recall_handle *h)
{
    const struct front *f = req->context;
    Ledgermq__Command__DueRef row = LEDGERMQ__COMMAND__DUE_REF__INIT;
    Ledgermq__Command__MessageRecall recall = LEDGERMQ__COMMAND__MESSAGE_RECALL__INIT;
    char id[RECALL_ID_MAX + 1];
    row.due_ms = h->row.due_ms;
    row.position = h->row.position;
    recall.row = &row;
    if (str_copy(h->id, id, sizeof id))
        recall.message_id = id;
    struct buf *entry = propose_pack(f->proposals, &recall.base);
    if (!f->admission) {
        gate_propose(req, CMD_MESSAGE_RECALL, entry, on_recalled);
        return;
    }
    struct recalling *r = mem_new(1, sizeof *r);
    *r = (struct recalling){gate_keep(req), entry};
    fetch_message(f->state, f->store, h->row.position, on_fetched, r);
}

void handle_recall(struct request *req)
{
    const struct send_handlers *handlers = req->user;
    const struct front *f = handlers->f;
    struct str topic = remoting_str(req->cmd, "topic");
    struct recall_handle h;
    char text[RECALL_TEXT_MAX];
    int rc = recall_handle_read(remoting_str(req->cmd, "recallHandle"), text, &h);
    if (req->cmd->code == RECALL_MESSAGE && !f->settings->recall)
        reply_code(&req->reply, RC_NO_PERMISSION, "recallMessageEnable is false");
    else if (!state_topic(f->state, topic))
        reply_code(&req->reply, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)topic.len, topic.p);
    else if (rc == ERR_UNSUPPORTED)
        reply_code(&req->reply, RC_ILLEGAL_OPERATION,
                   "recallHandle was issued by a RocketMQ broker: it cannot recall a message here");
    else if (rc != 0)
        reply_code(&req->reply, RC_ILLEGAL_OPERATION, "recallHandle is missing or damaged");
    else if (str_eq(h.topic, topic) && static_forwards_recall(handlers->statics, req, topic, h.broker))
        return;
    else if (!str_eq(h.topic, topic) || !str_is(h.broker, f->settings->broker_name))
        reply_code(&req->reply, RC_ILLEGAL_OPERATION, "recallHandle is of topic %.*s on broker %.*s",
                   (int)h.topic.len, h.topic.p, (int)h.broker.len, h.broker.p);
    else
        propose_recall(req, &h);
}
