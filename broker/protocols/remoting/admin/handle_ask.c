/*
 * handle_ask.c - an operator's request that is passed on to one consumer: tell what you are doing (307), consume this
 * message now (309). The client's answer goes back as it is. Follows RocketMQ's AdminBrokerProcessor.
 *
 *   operator --> leader --> client
 *                   '--> the replica to which the client is connected (around.h) --> client
 *
 * The leader's own requests 220 and 221 take the lower way, too (remote_members.h).
 */
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/clients/around.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/clients/running_info.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/message/fetch.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define ASKINGS_MAX            64u /* at once: each may keep a whole message until its client answers */
#define ASK_CLIENT_MS          10000u
#define ASK_REPLICA_MS         (ASK_CLIENT_MS + 2000u)
#define OLDEST_ASKABLE_VERSION 62 /* V3_1_8_SNAPSHOT */

struct asking {
    const struct front *f;
    const struct client_handlers *handlers;
    struct pending *request; /* NULL: the leader asks us */
    struct reply_to reply;
    struct buf *frame;
    struct remoting_cmd cmd; /* in `frame` */
};

static struct asking *asking_new(const struct client_handlers *handlers, const struct request *req,
                                 struct pending *kept)
{
    struct asking *a = mem_new(1, sizeof *a);
    struct err err;
    a->f = req->context;
    a->handlers = handlers;
    a->f->counters->askings++;
    a->request = kept;
    a->reply = req->reply;
    a->frame = request_copy_frame(req);
    ENSURE(remoting_decode(a->frame->data, a->frame->len, &a->cmd, &err) == 0); /* it was read before */
    return a;
}

static void end(struct asking *a)
{
    if (a->request)
        gate_end(a->request);
    a->f->counters->askings--;
    remoting_release(&a->cmd);
    buf_unref(a->frame);
    free(a);
}

static void pass_back(struct asking *a, const struct remoting_cmd *answer)
{
    struct remoting_out out;
    reply_begin(&a->reply, &out, answer->code, answer->remark);
    reply_out(&a->reply, &out, answer->body.len > 0 ? buf_copy(answer->body.p, answer->body.len) : NULL);
    end(a);
}

static void say_offline(struct asking *a, int32_t code)
{
    struct str group = remoting_str(&a->cmd, "consumerGroup"), id = remoting_str(&a->cmd, "clientId");
    reply_code(&a->reply, code, "The Consumer <%.*s> <%.*s> not online", (int)group.len, group.p, (int)id.len,
               id.p);
    end(a);
}

static void on_client_answer(const struct front *f, void *ctx, int err, const struct remoting_cmd *answer)
{
    struct asking *a = ctx;
    (void)f;
    if (err) {
        reply_code(&a->reply, err == ERR_TIMEOUT ? RC_CONSUME_MSG_TIMEOUT : RC_SYSTEM_ERROR,
                   "the client did not answer: %s", err_text(err));
        end(a);
    } else {
        pass_back(a, answer);
    }
}

static bool on_replica_answer(void *ctx, const struct remoting_cmd *answer)
{
    if (answer && answer->code == RC_CONSUMER_NOT_ONLINE)
        return true;
    if (answer)
        pass_back(ctx, answer);
    else
        say_offline(ctx, RC_SYSTEM_ERROR);
    return false;
}

/* As it came, with our name: the client tells its listener from which broker the message is. And without the operator's
 * signature, with which the client could send the same values as a request of its own choice. */
static void make_request(const struct asking *a, struct remoting_out *out)
{
    remoting_request(out, REMOTING_JSON, a->cmd.code, 0, false);
    remoting_put_str(out, "brokerName", str_of(a->f->settings->broker_name));
    for (uint32_t i = 0; i < a->cmd.field_count && out->field_count < REMOTING_FIELDS_MAX; i++) {
        struct str key = a->cmd.fields[i].key;
        if (!str_is(key, "brokerName") && !str_is(key, "AccessKey") && !str_is(key, "Signature") &&
            !str_is(key, "SecurityToken"))
            out->fields[out->field_count++] = a->cmd.fields[i];
    }
}

/* A gRPC client has no such requests. Its status is what its heartbeats tell, which a follower copies to the leader. */
static void answer_for_grpc_client(struct asking *a, const struct client_group *g, const struct client *c)
{
    if (a->cmd.code == GET_CONSUMER_RUNNING_INFO) {
        struct bld body = bld_of(FRONT_BODY_MAX);
        struct jw w = jw_of(&body);
        running_info_write(&w, a->f, g, c);
        reply_body(&a->reply, &body);
    } else {
        reply_code(&a->reply, RC_NOT_SUPPORTED, "the client uses gRPC, which has no such request");
    }
    end(a);
}

static void ask(struct asking *a, struct str body)
{
    const struct client_group *g =
        clients_group(a->f->clients, CLIENT_CONSUMER, remoting_str(&a->cmd, "consumerGroup"));
    const struct client *c = g ? clients_member(g, remoting_str(&a->cmd, "clientId")) : NULL;
    struct remoting_out out;
    make_request(a, &out);
    if (!c && a->request) {
        around_ask(a->f, &out, body, ASK_REPLICA_MS, on_replica_answer, a);
    } else if (!c) {
        say_offline(a, RC_CONSUMER_NOT_ONLINE);
    } else if (!a->request && a->cmd.code == RESET_CONSUMER_CLIENT_OFFSET) {
        push_oneway(a->handlers->pushes, &c->handle, &out, body);
        reply_ok(&a->reply);
        end(a);
    } else if (c->grpc) {
        answer_for_grpc_client(a, g, c);
    } else if (c->version < OLDEST_ASKABLE_VERSION) {
        reply_code(&a->reply, RC_SYSTEM_ERROR, "client %s is too old to be asked (version %d)", c->id,
                   c->version);
        end(a);
    } else {
        push_call(a->handlers->pushes, &c->handle, &out, body, ASK_CLIENT_MS, on_client_answer, a);
    }
}

void handle_ask_for_leader(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    struct asking *a = asking_new(handlers, req, NULL);
    ask(a, a->cmd.body);
}

/* False: the request was answered. */
static bool has_room(const struct request *req)
{
    const struct front *f = req->context;
    if (f->counters->askings < ASKINGS_MAX)
        return true;
    reply_code(&req->reply, RC_SYSTEM_BUSY, "%u requests wait for consumers already", ASKINGS_MAX);
    return false;
}

void handle_running_info(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    if (has_room(req))
        ask(asking_new(handlers, req, gate_keep(req)), (struct str){NULL, 0});
}

static void on_fetched(void *arg, int err, struct buf *bytes, const struct message *m)
{
    struct asking *a = arg;
    if (err) {
        reply_code(&a->reply, err == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR,
                   "no message with that id: %s", err_text(err));
        end(a);
    } else if (!admission_allows_message(a->f->admission, a->request, m)) {
        end(a);
    } else if (str_is(m->topic, TOPIC_HALVES) || str_is(m->topic, TOPIC_GIVEN_UP)) {
        reply_code(&a->reply, RC_NO_PERMISSION,
                   "that id is of a half message: its transaction may be rolled back");
        end(a);
    } else {
        ask(a, (struct str){(const char *)bytes->data, bytes->len});
    }
}

void handle_consume_directly(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    struct sockaddr_in host;
    uint64_t position;
    if (message_id_parse(remoting_str(req->cmd, "msgId"), &host, &position) != 0)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "msgId is missing or no offset message id");
    else if (has_room(req))
        fetch_for_client(handlers->f->state, handlers->f->store, position, on_fetched,
                         asking_new(handlers, req, gate_keep(req)));
}
