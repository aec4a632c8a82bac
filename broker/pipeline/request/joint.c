/*
 * joint.c - see joint.h.
 */
#include "broker/pipeline/request/joint.h"

#include "common/base/mem.h"

struct joint {
    struct pending *request;
    uint32_t left;
    bool answered;
    void (*respond)(struct pending *request); /* It may be NULL. */
};

struct joint *joint_new(const struct request *req, uint32_t count)
{
    ENSURE(count > 0);
    struct joint *j = mem_new(1, sizeof *j);
    j->request = gate_keep(req);
    j->left = count;
    return j;
}

void joint_on_success(struct joint *j, void (*respond)(struct pending *request))
{
    j->respond = respond;
}

void joint_done(void *joint, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct joint *j = joint;
    (void)e;
    if (!j->answered)
        j->answered = gate_reply_if_failed(&j->request->reply, err, r);
    if (--j->left > 0)
        return;
    if (j->answered) {
        gate_end(j->request);
    } else if (j->respond) {
        j->respond(j->request);
    } else {
        reply_ok(&j->request->reply);
        gate_end(j->request);
    }
    free(j);
}
