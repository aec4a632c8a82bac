/* rig_client.h - the part of rig.h that plays a client: requests, and their answers by opaque. */
#ifndef TESTS_UNIT_FRONT_RIG_CLIENT_H
#define TESTS_UNIT_FRONT_RIG_CLIENT_H

#include "tests/unit/broker/process/rig_group.h"

static inline void rig_capture(void *arg, uint64_t conn_id, struct buf *head, struct buf *body)
{
    struct remoting_cmd cmd = {0};
    struct bld whole = bld_of(REMOTING_FRAME_MAX_BYTES);
    struct err err;
    (void)arg;
    (void)conn_id;
    bld_bytes(&whole, head->data, head->len);
    if (body)
        bld_bytes(&whole, body->data, body->len);
    buf_unref(head);
    buf_unref(body);
    head = bld_take(&whole);
    ck_assert_int_eq(remoting_decode(head->data, head->len, &cmd, &err), 0);
    ck_assert_int_lt(cmd.opaque, ANSWERS_MAX);
    rig.answer_count[cmd.opaque]++;
    buf_unref(rig.answers[cmd.opaque]);
    rig.answers[cmd.opaque] = head;
    remoting_release(&cmd);
}

static inline void rig_put_fields(struct remoting_out *out, va_list fields)
{
    const char *key;
    while ((key = va_arg(fields, const char *)))
        remoting_put_str(out, key, str_of(va_arg(fields, const char *)));
}

static inline void rig_send(struct reply_to reply, struct remoting_out *out, struct str body)
{
    uint16_t port = (uint16_t)(4321 + (rig.client_ops ? rig.conn_id : 0));
    const union addr client = {
        .v4 = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(RIG_CLIENT)}};
    struct buf *frame;
    out->language = rig.language;
    out->flag |= (int32_t)(rig.chain << REMOTING_CHAIN_SHIFT);
    ck_assert_int_eq(rig.signer ? signature_encode(rig.signer, out, body, &frame)
                                : remoting_encode(out, body.p, body.len, &frame),
                     0);
    if (reply.send) {
        struct request req = {.frame = {(const char *)frame->data, frame->len},
                              .handle = client_handle_of_conn(rig.f.loop, reply.conn_id),
                              .client = client,
                              .reply = reply};
        if (rig.client_ops)
            req.handle.ops = rig.client_ops;
        ck_assert_int_eq(dispatch_request(rig.m.dispatch, &req), 0);
    } else { /* as another replica's */
        struct dl_relay relay = {.term = gate_role(rig.f.gate)->term,
                                 .client = client,
                                 .client_id = str_of(rig.relayed_client),
                                 .left_ms = rig.left_ms ? rig.left_ms : 2500,
                                 .frame = {(const char *)frame->data, frame->len}};
        gate_on_relay(rig.f.gate, OTHER, reply.conn_id, &relay);
    }
    buf_unref(frame);
}

static inline struct reply_to rig_client(void)
{
    return (struct reply_to){.send = rig_capture, .conn_id = rig.conn_id};
}

/* Ask with fields "key", "value", ..., NULL. */
static inline void rig_ask_body(int32_t opaque, int32_t code, struct str body, ...)
{
    struct remoting_out out;
    va_list fields;
    remoting_request(&out, REMOTING_JSON, code, opaque, false);
    va_start(fields, body);
    rig_put_fields(&out, fields);
    va_end(fields);
    rig_send(rig_client(), &out, body);
}
#define rig_ask(opaque, code, ...) rig_ask_body(opaque, code, STR("body"), __VA_ARGS__, NULL)

static inline void rig_ask_oneway(int32_t code, ...)
{
    struct remoting_out out;
    va_list fields;
    remoting_request(&out, REMOTING_JSON, code, 0, true);
    va_start(fields, code);
    rig_put_fields(&out, fields);
    va_end(fields);
    rig_send(rig_client(), &out, STR("body"));
}

static inline void rig_ask_relayed(uint64_t ticket, bool oneway, int32_t code, ...)
{
    struct remoting_out out;
    va_list fields;
    rig.ticket_err[ticket] = 1;
    rig.ticket_replies[ticket] = 0;
    remoting_request(&out, REMOTING_JSON, code, 0, oneway);
    va_start(fields, code);
    rig_put_fields(&out, fields);
    va_end(fields);
    rig_send((struct reply_to){.conn_id = ticket}, &out, STR("body"));
}

static inline bool rig_answered(int32_t opaque)
{
    return rig.answers[opaque] != NULL;
}

/* The opaque is used again: its answer is forgotten. */
static inline void rig_again(int32_t opaque)
{
    buf_unref(rig.answers[opaque]);
    rig.answers[opaque] = NULL;
    rig.answer_count[opaque] = 0;
}

/* The one answer; lent until the next call. */
static inline const struct remoting_cmd *rig_answer(int32_t opaque)
{
    struct err err;
    while (!rig_answered(opaque) && rig_pieces_wait())
        loop_turn(rig.f.loop, 0);
    ck_assert_msg(rig.answer_count[opaque] == 1, "%u answers to %d", rig.answer_count[opaque], opaque);
    ck_assert_int_eq(remoting_decode(rig.answers[opaque]->data, rig.answers[opaque]->len, &rig.cmd, &err), 0);
    return &rig.cmd;
}

static inline void rig_expect(int32_t opaque, int32_t code)
{
    const struct remoting_cmd *cmd = rig_answer(opaque);
    ck_assert_msg(cmd->code == code, "request %d: code %d, not %d: %.*s", opaque, cmd->code, code,
                  (int)cmd->remark.len, cmd->remark.p);
}

static inline int64_t rig_number(int32_t opaque, const char *key)
{
    int64_t value = INT64_MIN;
    ck_assert_msg(remoting_i64(rig_answer(opaque), key, &value) == 0, "answer %d has no %s", opaque, key);
    return value;
}

static inline int64_t rig_ticket_number(uint64_t ticket, const char *key)
{
    struct err err;
    int64_t value = INT64_MIN;
    struct buf *head = rig.ticket_answer[ticket];
    ck_assert_msg(head, "ticket %llu has no answer", (unsigned long long)ticket);
    ck_assert_int_eq(remoting_decode(head->data, head->len, &rig.cmd, &err), 0);
    ck_assert_msg(remoting_i64(&rig.cmd, key, &value) == 0, "the answer has no %s", key);
    return value;
}

#endif
