/*
 * pending.c - see pending.h.
 */
#include "broker/request/pending.h"

#include "common/base/clock.h"
#include "common/base/mem.h"

struct pending *pending_new(struct gate *gate, const struct request *req, uint32_t flags)
{
    struct pending *p = mem_new(1, sizeof *p);
    p->gate = gate;
    p->user = req->user;
    p->reply = req->reply;
    p->client = req->client;
    p->began_us = clock_mono_us();
    p->flags = flags;
    p->repeated = req->repeated;
    p->frame_len = (uint32_t)req->frame.len;
    p->body_len = (uint32_t)req->cmd->body.len;
    return p;
}

void pending_free(struct pending *p)
{
    buf_unref(p->frame);
    buf_unref(p->entry);
    free(p->client_id);
    free(p);
}

void pending_keep_frame(struct pending *p, const struct request *req)
{
    if (!p->frame && !p->entry)
        p->frame = buf_copy(req->frame.p, req->frame.len);
}

void pending_remake_frame(struct pending *p)
{
    if (!p->entry) /* there is a frame; or its handler still runs, and gate.c keeps the frame when it returns */
        return;
    p->frame = p->remake(p);
    p->frame_len = p->frame->len;
    buf_unref(p->entry);
    p->entry = NULL;
}
