#include "broker/pipeline/responses/queue_ref.h"

#include "broker/pipeline/request/gate.h"
#include "broker/state/archive/source.h"
#include "common/protocol/codes.h"

bool queue_ref_read(const struct request *req, struct queue_ref *q)
{
    const struct front *f = req->context;
    *q = (struct queue_ref){.topic = remoting_str(req->cmd, "topic")};
    if (q->topic.len == 0 || remoting_i32(req->cmd, "queueId", &q->queue_id) != 0) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "topic or queueId is missing or no number");
        return false;
    }
    const struct pending *p = req->kept;
    if (p && p->logical.is_set)
        q->queue_id = p->logical.physical_id;
    q->exists = q->queue_id >= 0 &&
                state_queue_bounds(f->state, q->topic, (uint32_t)q->queue_id, &q->min, &q->max) == 0;
    return true;
}

uint64_t queue_ref_delta(const struct request *req)
{
    const struct pending *p = req->kept;
    return p->logical.is_set ? p->logical.first_offset : 0;
}

static void on_loaded(void *arg, int err)
{
    struct pending *p = arg;
    if (err) {
        reply_code(&p->reply, err == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR,
                   "the index cannot be read: %s",
                   state_load_failure(((const struct front *)p->context)->state, err));
        gate_end(p);
    } else {
        gate_again(p);
    }
}

void queue_ref_load(const struct request *req, const struct queue_ref *q, uint64_t offset)
{
    const struct front *f = req->context;
    struct pending *p = gate_keep(req);
    int rc = state_load_rows(f->state, q->topic, (uint32_t)q->queue_id, offset, on_loaded, p);
    if (rc)
        on_loaded(p, rc);
}

void reply_field(const struct reply_to *to, const char *key, int64_t value)
{
    struct remoting_out out;
    reply_begin(to, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_i64(&out, key, value);
    reply_out(to, &out, NULL);
}
