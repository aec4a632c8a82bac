/* handle_reply.c - stores the reply of request-reply (324, 325), and then pushes it to the requester. */
#include "broker/messaging/produce/reply_push.h"
#include "broker/protocols/remoting/handle_send.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/protocol/send_header.h"

static void on_stored(struct pending *p, const struct send_result *r)
{
    const struct send_handlers *handlers = p->user;
    struct remoting_cmd cmd = {0};
    struct err why;
    ENSURE(remoting_decode(p->frame->data, p->frame->len, &cmd, &why) == 0);
    struct send_header header;
    (void)send_header_read(&cmd, &header);
    reply_push(p->context, handlers->pushes, &p->reply, header.group, r);
    remoting_release(&cmd);
}

void handle_send_reply(struct request *req)
{
    const struct send_handlers *handlers = req->user;
    struct send_request in;
    if (!send_decode(req, &in))
        return;
    in.is_reply = true;
    in.done = on_stored;
    send_start(handlers->sending, req, &in);
}
