/*
 * bridge.c - dispatches the requests of gRPC clients, and queues what comes back; see bridge.h.
 *
 * The pipeline responds from inside its handlers, where no request may be dispatched. So responses and the broker's own
 * requests wait in one queue until the next turn. A locally stored send is answered at once. A response
 * names its request by a number, and may come too late.
 */
#include "broker/protocols/grpc/core/bridge.h"

#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/grpc/core/usage.h"
#include "common/auth/signature.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/pool.h"
#include "common/protocol/codes.h"
#include "common/protocol/pop.h"
#include "common/rpc/lines.h"
#include "common/runtime/pieces.h"

#define REMOTE_TIMEOUT_MS 2500u /* SDKs give a call 3 s. */
#define LEADER_WAIT_MS    3000u /* A new leader may keep a request waiting this long. */
#define REMOTE_IDLE_MS    60000u
#define REQUEST_BYTES     1024u /* A request's record and header count as so much memory. */
#define TOO_LARGE         "the call is too large for a remoting request"

/* A client's request with its response, or a request of the broker for a client. */
struct bridge_request {
    uint64_t id;
    struct session *session;             /* It is NULL once the request is answered. */
    const struct credential *credential; /* The session keeps it if it is accepted. It may be NULL. */
    struct client_handle handle;
    struct session_conn *charged; /* Its limits count charged_bytes. It is NULL without a call. */
    size_t charged_bytes;
    bridge_fn done;
    bridge_stored_fn on_stored; /* It may be NULL. */
    bridge_result_fn on_result; /* A typed request has this in place of `done`. */
    void *arg;
    struct buf
        *frame; /* The request's frame, or the memory of `typed`, while it waits for its paused session. */
    const struct typed_request *typed;
    struct buf *head, *body;     /* What has come for the client. */
    struct bridge_result result; /* It is the answer if there is no `head`. */
    bool is_notice;
    LIST_ENTRY(bridge_request) session_link;
    TAILQ_ENTRY(bridge_request) link; /* It is in `paused` or `ready`. */
    UT_hash_handle hh;
};

struct bridge {
    struct gateway *gateway;
    struct bridge_request *unanswered;
    struct pool records;
    TAILQ_HEAD(request_queue, bridge_request) paused, ready;
    bool has_resumed;
    uint64_t last_id;
    struct timer turn;
    struct lines lines;
    struct remoting_cmd scratch;
};

/* ---- responses ---- */

static void enqueue(struct bridge *bridge, struct bridge_request *request)
{
    if (TAILQ_EMPTY(&bridge->ready))
        timer_start(&bridge->turn, 0);
    TAILQ_INSERT_TAIL(&bridge->ready, request, link);
}

/* Removes a request from the queue of paused ones, and returns its frame. */
static struct buf *unpause(struct bridge *bridge, struct bridge_request *request)
{
    struct buf *frame = request->frame;
    if (frame) {
        TAILQ_REMOVE(&bridge->paused, request, link);
        request->session->queued_requests--;
    }
    request->frame = NULL;
    return frame;
}

/* Returns the request, which from now on counts as answered, or NULL if it was before. */
static struct bridge_request *take_unanswered(struct bridge *bridge, uint64_t id)
{
    struct bridge_request *request;
    HASH_FIND_BYHASHVALUE(hh, bridge->unanswered, &id, sizeof id, (unsigned)id, request);
    if (!request)
        return NULL;
    buf_unref(unpause(bridge, request));
    HASH_DEL(bridge->unanswered, request);
    LIST_REMOVE(request, session_link);
    request->session = NULL;
    return request;
}

static void on_response(void *arg, uint64_t id, struct buf *head, struct buf *body)
{
    struct bridge *bridge = arg;
    struct bridge_request *request = take_unanswered(bridge, id);
    if (!request) {
        buf_unref(head);
        buf_unref(body);
        return;
    }
    request->head = head;
    request->body = body;
    enqueue(bridge, request);
}

void bridge_answer(const struct reply_to *to, const struct bridge_result *result, struct buf *messages)
{
    struct bridge *bridge = to->arg;
    ENSURE(to->send == on_response);
    /* Whoever has made a request one-way has answered it. */
    struct bridge_request *request = to->oneway ? NULL : take_unanswered(bridge, to->conn_id);
    if (!request) {
        buf_unref(messages);
        return;
    }
    request->result = *result;
    request->result.remark = STR("");
    request->result.messages = buf_str(messages);
    request->body = messages;
    enqueue(bridge, request);
}

/* Does what follows from any response, before the caller gets it. */
static void settle(struct bridge *bridge, const struct bridge_request *request, int32_t code)
{
    if (request->credential && code != RC_NO_PERMISSION && code != RC_SERVICE_NOT_AVAILABLE) {
        struct session *session = request->handle.ops->find(request->handle.listener, request->handle.id);
        if (session)
            session->signer = *request->credential;
    }
    if (request->charged)
        (void)usage_resize(bridge->gateway->sessions, request->charged, request->charged_bytes, 0);
}

static void on_stored(const struct reply_to *to, const struct send_response *response)
{
    struct bridge *bridge = to->arg;
    struct bridge_request *request = take_unanswered(bridge, to->conn_id);
    if (!request)
        return;
    settle(bridge, request, RC_SUCCESS);
    request->on_stored(request->arg, response);
    pool_give(&bridge->records, request, sizeof *request);
}

static struct reply_to reply_for(struct bridge *bridge, uint64_t id)
{
    return (struct reply_to){.send = on_response,
                             .arg = bridge,
                             .conn_id = id,
                             .form = REMOTING_BINARY,
                             .library = {LANG_OTHER, REMOTING_VERSION}};
}

static void fail(struct bridge *bridge, uint64_t id, int32_t code, const char *why)
{
    struct reply_to reply = reply_for(bridge, id);
    reply_code(&reply, code, "%s", why);
}

/* Decodes a frame whose body may lie in a buffer of its own. The length in `head` then counts that body, too. */
static void decode(struct bridge *bridge, struct bridge_request *request)
{
    struct remoting_cmd *cmd = &bridge->scratch;
    if (request->body) {
        struct buf *head = buf_copy(request->head->data, request->head->len);
        put_be32(head->data, head->len - (uint32_t)sizeof(uint32_t));
        buf_unref(request->head);
        request->head = head;
    }
    struct err err;
    if (remoting_decode(request->head->data, request->head->len, cmd, &err) != 0) {
        cmd->code = RC_SYSTEM_ERROR;
        cmd->flag = REMOTING_FLAG_RESPONSE;
        cmd->field_count = 0;
        cmd->remark = STR("the response is malformed");
        cmd->body = STR("");
    } else if (request->body) {
        cmd->body = buf_str(request->body);
    }
}

/* Tells an operator's request, such as the one for a consumer's running state, that the client cannot answer it. */
static void decline(const struct session *session, const struct remoting_cmd *cmd)
{
    struct remoting_out out;
    struct buf *frame;
    remoting_response(&out, cmd, RC_NOT_SUPPORTED, STR("the client uses gRPC, which has no such request"));
    ENSURE(remoting_encode(&out, NULL, 0, &frame) == 0);
    struct request response = {.frame = buf_str(frame), .handle = session->handle, .client = session->peer};
    ENSURE(dispatch_request(session->gateway->dispatch, &response) == 0);
    buf_unref(frame);
}

static void deliver_notice(const struct gateway *gateway, struct session *session,
                           const struct remoting_cmd *cmd)
{
    if (!session || session->ended || gateway->front->stopped || gateway->on_producer_request(session, cmd))
        return;
    if (gateway->hooks.on_request && gateway->hooks.on_request(session, cmd))
        return;
    if (!(cmd->flag & (REMOTING_FLAG_ONEWAY | REMOTING_FLAG_RESPONSE)))
        decline(session, cmd);
}

static struct bridge_result result_of(const struct remoting_cmd *response)
{
    return (struct bridge_result){.code = response->code,
                                  .remark = response->remark,
                                  .pop_time_ms = (uint64_t)remoting_i64_or(response, "popTime", 0),
                                  .invisible_ms = (uint64_t)remoting_i64_or(response, "invisibleTime", 0),
                                  .fifo = remoting_i64_or(response, "reviveQid", 0) == POP_FIFO_REVIVE_QID,
                                  .messages = response->body};
}

static void deliver(struct bridge *bridge, struct bridge_request *request)
{
    const struct client_handle *handle = &request->handle;
    if (request->head)
        decode(bridge, request);
    if (request->head && request->on_result)
        request->result = result_of(&bridge->scratch);
    request->result.memory = request->body ? request->body : request->head;
    settle(bridge, request, request->head ? bridge->scratch.code : request->result.code);
    if (request->is_notice)
        deliver_notice(bridge->gateway, handle->ops->find(handle->listener, handle->id), &bridge->scratch);
    else if (request->on_result)
        request->on_result(request->arg, &request->result);
    else if (request->done)
        request->done(request->arg, &bridge->scratch);
    buf_unref(request->head);
    buf_unref(request->body);
    pool_give(&bridge->records, request, sizeof *request);
}

/* What the callbacks add to the queue waits for the next turn, and so does what this turn has no time for. */
static void deliver_ready(struct bridge *bridge)
{
    uint64_t until_us = clock_mono_us() + PIECES_TURN_US;
    const struct bridge_request *last = TAILQ_LAST(&bridge->ready, request_queue);
    for (bool goes_on = last != NULL; goes_on;) {
        struct bridge_request *request = TAILQ_FIRST(&bridge->ready);
        TAILQ_REMOVE(&bridge->ready, request, link);
        goes_on = request != last;
        deliver(bridge, request);
        goes_on = goes_on && clock_mono_us() < until_us;
    }
    if (!TAILQ_EMPTY(&bridge->ready))
        timer_start(&bridge->turn, 0);
}

/* ---- requests ---- */

/* Fills `req`. Returns false if it has failed the request instead. */
static bool prepare(const struct bridge_request *request, struct request *req)
{
    const struct session *session = request->session;
    struct bridge *bridge = session->gateway->bridge;
    *req = (struct request){
        .handle = session->handle, .client = session->peer, .reply = reply_for(bridge, request->id)};
    req->reply.stored = request->on_stored ? on_stored : NULL;
    if (bridge->gateway->front->stopped)
        fail(bridge, request->id, RC_SERVICE_NOT_AVAILABLE, "this broker is shutting down");
    return !bridge->gateway->front->stopped;
}

static void dispatch_now(struct bridge *bridge, const struct bridge_request *request,
                         const struct remoting_out *out, struct str body)
{
    struct request req;
    if (prepare(request, &req) && dispatch_unencoded(bridge->gateway->dispatch, &req, out, body) != 0)
        fail(bridge, request->id, RC_INVALID_PARAMETER, TOO_LARGE);
}

/* Dispatches a frame or the memory of a typed request, and drops the reference to it. */
static void dispatch_kept(struct bridge *bridge, const struct bridge_request *request, struct buf *frame)
{
    struct request req;
    if (prepare(request, &req)) {
        req.frame = buf_str(frame);
        req.typed = request->typed;
        if (dispatch_request(bridge->gateway->dispatch, &req) != 0)
            fail(bridge, request->id, RC_INVALID_PARAMETER, TOO_LARGE);
    }
    buf_unref(frame);
}

static void on_turn(void *arg)
{
    struct bridge *bridge = arg;
    struct bridge_request *request = bridge->has_resumed ? TAILQ_FIRST(&bridge->paused) : NULL;
    bridge->has_resumed = false;
    while (request) {
        struct bridge_request *next = TAILQ_NEXT(request, link);
        if (!request->session->paused)
            dispatch_kept(bridge, request, unpause(bridge, request));
        request = next;
    }
    deliver_ready(bridge);
}

static struct bridge_request *open_request(struct session *session, bridge_fn done, void *arg)
{
    struct bridge *bridge = session->gateway->bridge;
    struct bridge_request *request = pool_take(&bridge->records, sizeof *request);
    *request = (struct bridge_request){
        .id = ++bridge->last_id, .session = session, .handle = session->handle, .done = done, .arg = arg};
    /* Consecutive numbers need no hash function. */
    HASH_ADD_BYHASHVALUE(hh, bridge->unanswered, id, sizeof request->id, (unsigned)request->id, request);
    LIST_INSERT_HEAD(&session->requests, request, session_link);
    return request;
}

/* Returns the frame with the credential, and leaves `out` as it was. Returns NULL if it has failed the request. */
static struct buf *encode(const struct bridge_request *request, const struct credential *credential,
                          struct remoting_out *out, struct str body)
{
    struct bridge *bridge = request->session->gateway->bridge;
    if (request->session->closed) {
        fail(bridge, request->id, RC_SERVICE_NOT_AVAILABLE, "the client has gone");
        return NULL;
    }
    uint32_t field_count = out->field_count;
    struct buf *frame;
    if (bridge->gateway->front->admission)
        credential_put(credential, out);
    int rc = remoting_encode(out, body.p, body.len, &frame);
    out->field_count = field_count;
    if (rc == 0)
        return frame;
    fail(bridge, request->id, RC_INVALID_PARAMETER, TOO_LARGE);
    return NULL;
}

static bool must_wait(const struct session *session)
{
    return session->paused || session->queued_requests > 0;
}

/* Takes over the reference to `frame`. */
static void wait_for_session(struct bridge_request *request, struct buf *frame)
{
    request->frame = frame;
    request->session->queued_requests++;
    TAILQ_INSERT_TAIL(&request->session->gateway->bridge->paused, request, link);
}

static void submit(struct bridge_request *request, const struct credential *credential,
                   struct remoting_out *out, struct str body)
{
    struct session *session = request->session;
    struct bridge *bridge = session->gateway->bridge;
    if (!session->closed && !must_wait(session)) {
        uint32_t field_count = out->field_count;
        if (bridge->gateway->front->admission)
            credential_put(credential, out);
        dispatch_now(bridge, request, out, body);
        out->field_count = field_count;
        return;
    }
    struct buf *frame = encode(request, credential, out, body);
    if (frame)
        wait_for_session(request, frame);
}

void bridge_begin(struct remoting_out *request, int32_t code)
{
    remoting_request(request, REMOTING_BINARY, code, 0, false);
}

/* Counts a request against its call's limits, and notes the credential. Returns false if it has failed the request. */
static bool attach_to_call(struct call *call, struct bridge_request *record, struct str body)
{
    /* A small call can become thousands of requests, or one with a large body if that was compressed. */
    size_t bytes = REQUEST_BYTES + (body.len > call->held_bytes ? body.len - call->held_bytes : 0);
    if (!usage_resize(call->gateway->sessions, call->conn, 0, bytes)) {
        fail(call->gateway->bridge, record->id, RC_SYSTEM_BUSY,
             "this connection's unfinished calls use too much memory");
        return false;
    }
    record->charged = call->conn;
    record->charged_bytes = bytes;
    if (call->credential.user[0] != '\0') {
        record->credential = &call->credential;
        if (call->session->signer.user[0] == '\0') /* The session may end before its first response. */
            call->session->signer = call->credential;
    }
    return true;
}

static void submit_for_call(struct call *call, struct bridge_request *record, struct remoting_out *request,
                            struct str body)
{
    if (attach_to_call(call, record, body))
        submit(record, &call->credential, request, body);
}

void bridge_send(struct call *call, struct remoting_out *request, struct str body, bridge_fn done, void *arg)
{
    submit_for_call(call, open_request(call->session, done, arg), request, body);
}

void bridge_send_messages(struct call *call, struct remoting_out *request, struct str body,
                          bridge_stored_fn stored, bridge_fn done)
{
    struct bridge_request *record = open_request(call->session, done, call);
    record->on_stored = stored;
    submit_for_call(call, record, request, body);
}

void bridge_send_for(struct session *session, struct remoting_out *request, struct str body, bridge_fn done,
                     void *arg)
{
    submit(open_request(session, done, arg), &session->signer, request, body);
}

/* ---- this replica's own requests to its leader ---- */

/* `arg` is a reply_to to free, or NULL. */
static void on_leader_response(void *arg, int err, const uint8_t *frame, uint32_t len)
{
    struct reply_to *reply = arg;
    if (reply && err != 0)
        reply_code(reply, RC_SERVICE_NOT_AVAILABLE, "the leader did not respond: %s", err_text(err));
    else if (reply)
        on_response(reply->arg, reply->conn_id, buf_copy(frame, len), NULL);
    free(reply);
}

static int relay_to_leader(const struct session *session, const struct remoting_out *out, struct str body,
                           struct reply_to *reply)
{
    const struct front *front = session->gateway->front;
    const struct gate_role *role = gate_role(front->gate);
    if (front->stopped || role->leader == DL_NOBODY || role->leader == front->self)
        return ERR_NOT_LEADER;
    struct buf *frame;
    int rc = remoting_encode(out, body.p, body.len, &frame);
    if (rc != 0)
        return rc;
    struct dl_relay relay = {.term = role->term,
                             .client = session->peer,
                             .user = str_of(session->signer.user),
                             .connection = session->handle.id,
                             .left_ms = LEADER_WAIT_MS,
                             .frame = buf_str(frame)};
    const struct dl_transport *transport = front->transport;
    rc = transport->relay(transport->impl, role->leader, &relay, 2 * LEADER_WAIT_MS, on_leader_response,
                          reply);
    buf_unref(frame);
    return rc;
}

void bridge_tell_leader(const struct session *session, const struct remoting_out *request, struct str body)
{
    (void)relay_to_leader(session, request, body, NULL);
}

void bridge_ask_leader(struct session *session, const struct remoting_out *request, bridge_fn done, void *arg)
{
    struct reply_to *reply = mem_new(1, sizeof *reply);
    *reply = reply_for(session->gateway->bridge, open_request(session, done, arg)->id);
    int rc = session->closed ? ERR_CLOSED : relay_to_leader(session, request, STR(""), reply);
    if (rc != 0)
        on_leader_response(reply, rc, NULL, 0);
}

/* ---- requests to other groups ---- */

static void on_remote_response(void *arg, int err, const struct remoting_cmd *response)
{
    struct reply_to *reply = arg;
    if (err != 0) {
        reply_code(reply, RC_SERVICE_NOT_AVAILABLE, "the broker group of this call did not respond: %s",
                   err_text(err));
    } else {
        struct remoting_out out;
        reply_begin(reply, &out, response->code, response->remark);
        out.field_count = response->field_count;
        memcpy(out.fields, response->fields, response->field_count * sizeof *out.fields);
        reply_out(reply, &out,
                  response->body.len > 0 ? buf_copy(response->body.p, response->body.len) : NULL);
    }
    free(reply);
}

static void submit_remote(const struct bridge_request *record, const struct credential *credential,
                          const char *address, struct remoting_out *request, struct str body)
{
    struct session *session = record->session;
    struct bridge *bridge = session->gateway->bridge;
    const struct front *front = session->gateway->front;
    struct remoting_cmd cmd = {0};
    struct request req = {.cmd = &cmd,
                          .handle = session->handle,
                          .client = session->peer,
                          .reply = reply_for(bridge, record->id)};
    struct buf *frame = encode(record, credential, request, body);
    if (!frame)
        return;
    struct err err;
    char signature[SIGNATURE_CHARS + 1];
    uint32_t field_count = request->field_count;
    if (front->stopped) {
        reply_code(&req.reply, RC_SERVICE_NOT_AVAILABLE, "this broker is shutting down");
    } else if (remoting_decode(frame->data, frame->len, &cmd, &err) != 0) {
        reply_err(&req.reply, &err);
    } else if (admission_sign_for(front->admission, &req, request, signature)) {
        uint64_t now_ms = loop_now_ms(front->loop);
        lines_close_older(&bridge->lines, now_ms > REMOTE_IDLE_MS ? now_ms - REMOTE_IDLE_MS : 0);
        lines_send(&bridge->lines, str_of(address), request, body, REMOTE_TIMEOUT_MS, on_remote_response,
                   mem_copy(&req.reply, sizeof req.reply));
    }
    request->field_count = field_count; /* The signature was lent. */
    remoting_release(&cmd);
    buf_unref(frame);
}

void bridge_send_remote(struct call *call, const char *address, struct remoting_out *request, struct str body,
                        bridge_fn done, void *arg)
{
    submit_remote(open_request(call->session, done, arg), &call->credential, address, request, body);
}

/* ---- typed requests ---- */

static const struct credential *credential_of(struct bridge_path path)
{
    return path.call ? &path.call->credential : &path.session->signer;
}

struct typed_request *bridge_new_typed(struct bridge_path path, const struct typed_ops *ops, int32_t code,
                                       size_t size, size_t text_bytes)
{
    if (!path.session->gateway->front->admission || path.address) /* Another group gets a new signature. */
        return typed_request_new(ops, code, size, text_bytes);
    struct typed_request *request =
        typed_request_new(ops, code, size, text_bytes + sizeof(struct credential));
    struct remoting_out fields;
    bridge_begin(&fields, code);
    credential_put(credential_of(path), &fields);
    ENSURE(fields.field_count == TYPED_CREDENTIAL_FIELDS);
    for (; request->credential_count < fields.field_count; request->credential_count++) {
        request->credential[request->credential_count] = fields.fields[request->credential_count];
        typed_request_own(request, &request->credential[request->credential_count].value);
    }
    return request;
}

static void submit_typed_remote(const struct bridge_request *record, struct bridge_path path)
{
    struct remoting_out out;
    typed_request_write(record->typed, &out);
    submit_remote(record, credential_of(path), path.address, &out, STR(""));
}

static void submit_typed(struct bridge_request *record)
{
    struct session *session = record->session;
    struct bridge *bridge = session->gateway->bridge;
    struct buf *memory = record->typed->memory;
    if (session->closed)
        fail(bridge, record->id, RC_SERVICE_NOT_AVAILABLE, "the client has gone");
    else if (memory->len > TYPED_REQUEST_MAX_BYTES)
        fail(bridge, record->id, RC_INVALID_PARAMETER, TOO_LARGE);
    else if (must_wait(session))
        wait_for_session(record, buf_ref(memory));
    else
        dispatch_kept(bridge, record, buf_ref(memory));
}

void bridge_send_typed(struct bridge_path path, struct typed_request *request, bridge_result_fn done,
                       void *arg)
{
    struct bridge_request *record = open_request(path.session, NULL, arg);
    record->on_result = done;
    record->typed = request;
    if (path.address)
        submit_typed_remote(record, path);
    else if (!path.call || attach_to_call(path.call, record, STR("")))
        submit_typed(record);
    buf_unref(request->memory);
}

/* ---- sessions and life ---- */

void bridge_notify(struct session *session, struct buf *frame)
{
    struct bridge_request *notice = mem_new(1, sizeof *notice);
    notice->handle = session->handle;
    notice->head = frame;
    notice->is_notice = true;
    enqueue(session->gateway->bridge, notice);
}

void bridge_resume(struct session *session)
{
    session->gateway->bridge->has_resumed = true;
    timer_start(&session->gateway->bridge->turn, 0);
}

void bridge_abort(struct session *session)
{
    while (!LIST_EMPTY(&session->requests))
        fail(session->gateway->bridge, LIST_FIRST(&session->requests)->id, RC_SERVICE_NOT_AVAILABLE,
             "the client has gone");
}

struct bridge *bridge_new(struct gateway *gateway)
{
    struct bridge *bridge = mem_new(1, sizeof *bridge);
    bridge->gateway = gateway;
    bridge->lines.loop = gateway->front->loop;
    TAILQ_INIT(&bridge->paused);
    TAILQ_INIT(&bridge->ready);
    timer_init(&bridge->turn, gateway->front->loop, on_turn, bridge);
    return bridge;
}

void bridge_drain(struct bridge *bridge)
{
    lines_close_older(&bridge->lines, UINT64_MAX);
    while (!TAILQ_EMPTY(&bridge->ready))
        deliver_ready(bridge);
}

void bridge_free(struct bridge *bridge)
{
    ENSURE(!bridge->unanswered && TAILQ_EMPTY(&bridge->ready));
    timer_release(&bridge->turn);
    remoting_release(&bridge->scratch);
    pool_release(&bridge->records);
    free(bridge);
}
