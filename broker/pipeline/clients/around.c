/* around.c - see around.h. */
#include "broker/pipeline/clients/around.h"

#include "broker/pipeline/request/gate.h"
#include "common/base/mem.h"

struct round {
    const struct front *f;
    struct buf *frame;
    uint32_t timeout_ms;
    dl_peer_t only; /* DL_NOBODY: all */
    uint32_t next;  /* It runs over the members twice: first the others, then the distant standbys. */
    around_fn fn;
    void *ctx;
};

static void ask_next(struct round *r);

static void round_free(struct round *r)
{
    buf_unref(r->frame);
    free(r);
}

static void on_answer(void *arg, int err, const uint8_t *frame, uint32_t len)
{
    struct round *r = arg;
    struct remoting_cmd answer = {0};
    struct err why;
    if (err || remoting_decode(frame, len, &answer, &why) != 0 || r->fn(r->ctx, &answer))
        ask_next(r);
    else
        round_free(r);
    remoting_release(&answer);
}

static void ask_next(struct round *r)
{
    const struct front *f = r->f;
    /* After modules_stop we do not serve, and transport and members may be gone. */
    while (r->frame && gate_role(f->gate)->serving && r->next < 2 * f->members->count) {
        uint32_t slot = r->next % f->members->count;
        bool is_second_pass = r->next++ >= f->members->count;
        if (f->members->standby[slot] != is_second_pass)
            continue;
        dl_peer_t id = f->members->id[slot];
        struct dl_relay relay = {.left_ms = r->timeout_ms,
                                 .frame = {(const char *)r->frame->data, r->frame->len}};
        if (id != f->self && (r->only == DL_NOBODY || r->only == id) &&
            f->transport->relay(f->transport->impl, id, &relay, r->timeout_ms, on_answer, r) == 0)
            return;
    }
    (void)r->fn(r->ctx, NULL);
    round_free(r);
}

void around_ask_one(const struct front *f, dl_peer_t replica, const struct remoting_out *out, struct str body,
                    uint32_t timeout_ms, around_fn fn, void *ctx)
{
    struct round *r = mem_new(1, sizeof *r);
    *r = (struct round){.f = f, .only = replica, .timeout_ms = timeout_ms, .fn = fn, .ctx = ctx};
    if (remoting_encode(out, body.p, body.len, &r->frame) != 0)
        r->frame = NULL;
    ask_next(r);
}

void around_ask(const struct front *f, const struct remoting_out *out, struct str body, uint32_t timeout_ms,
                around_fn fn, void *ctx)
{
    around_ask_one(f, DL_NOBODY, out, body, timeout_ms, fn, ctx);
}

static void send_back(void *arg, uint64_t ticket, struct buf *head, struct buf *body)
{
    const struct front *f = arg;
    if (gate_role(f->gate)->leader != DL_NOBODY) {
        f->transport->relay_reply(f->transport->impl, ticket, 0, head, body);
    } else { /* who asked has gone; or this process ends, and has no transport any more */
        buf_unref(head);
        buf_unref(body);
    }
}

struct reply_to around_reply_to(const struct front *f, uint64_t ticket)
{
    return (struct reply_to){.send = send_back, .arg = (void *)(uintptr_t)f, .conn_id = ticket};
}
