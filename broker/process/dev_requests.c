/* dev_requests.c - wraps the handlers whose requests imply a topic's type or a group's binding. */
#include "broker/process/dev_requests.h"

#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/dev/first_use.h"
#include "broker/process/intake.h"
#include "broker/protocols/remoting/handle_send.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/protocol/grpc_fields.h"

static void prepare_send(struct request *req)
{
    struct send_request in;
    if (!send_decode(req, &in))
        return;
    struct str type = in.queue_id < 0 ? remoting_str(req->cmd, FIELD_MESSAGE_TYPE) : STR("");
    if (first_use_prepare_send(req, in.topic, type, in.properties))
        handle_send(req);
}

/* The handler creates a group that is missing, and the request then starts again here. */
static void prepare_group(struct request *req)
{
    const struct front *f = req->context;
    struct str name = remoting_str(req->cmd, "group");
    if (state_group(f->state, name)) {
        const struct group *group = front_find_group(f, req, name);
        if (!group || !first_use_bind_group(req, group))
            return;
    }
    handle_group_get(req);
}

void dev_requests_attach(struct dispatch *d)
{
    intake_wrap_handler(d, handle_send, prepare_send);
    intake_wrap_handler(d, handle_group_get, prepare_group);
}
