/*
 * handle_view.c - one message by its position (33). Follows RocketMQ's QueryMessageProcessor.viewMessageById.
 */
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/message/fetch.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/protocol/codes.h"

static void on_fetched(void *arg, int err, struct buf *bytes, const struct message *m)
{
    struct pending *p = arg;
    const struct front *f = p->context;
    if (!gate_can_read(f->gate)) { /* not any more: the next leader knows */
        gate_again(p);
        return;
    }
    if (err) {
        reply_code(&p->reply, err == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR,
                   "no message at that position: %s", err_text(err));
    } else if (admission_allows_message(f->admission, p, m)) {
        struct remoting_out out;
        reply_begin(&p->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
        reply_out(&p->reply, &out, buf_ref(bytes));
    }
    gate_end(p);
}

void handle_view_message(struct request *req)
{
    const struct front *f = req->context;
    int64_t position;
    if (remoting_i64(req->cmd, "offset", &position) != 0 || position < 0) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "offset is missing or no number");
        return;
    }
    fetch_for_client(f->state, f->store, (uint64_t)position, on_fetched, gate_keep(req));
}
