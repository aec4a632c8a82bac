/*
 * pending.c - see pending.h.
 */
#include "broker/request/pending.h"

#include "common/base/clock.h"
#include "common/base/crc.h"
#include "common/base/mem.h"

struct pending *pending_new(struct gate *gate, const struct request *req, uint32_t flags)
{
    struct str user = req->identity.user;
    struct pending *p = mem_new(1, sizeof *p + user.len); /* The user's name follows the record. */
    if (user.len > 0)
        p->identity.user = (struct str){memcpy(p + 1, user.p, user.len), user.len};
    p->identity.admitted = req->identity.admitted;
    p->handle = req->handle;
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

uint64_t pending_client(const struct pending *p)
{
    const union addr *a = &p->client;
    uint32_t host = a->any.sa_family == AF_INET6 ? crc32c(0, &a->v6.sin6_addr, sizeof a->v6.sin6_addr)
                                                 : a->v4.sin_addr.s_addr;
    return (uint64_t)host << 16 | addr_port(a);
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
