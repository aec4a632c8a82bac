/* can_stop.c - asks whether the quorum holds without this replica; see can_stop.h. */
#include "broker/protocols/remoting/admin/can_stop.h"

#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/admin/raft_status.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/status/quorum.h"

#define ASK_MS           2000u
#define STATUS_NODES_MAX 2000u
#define NO_ANSWER        "the leader does not answer, so the state of the other replicas is unknown"

struct question {
    dl_peer_t self;
    can_stop_fn *done;
    void *arg;
};

static void decide(const struct question *q, struct str leader_status)
{
    char self[16], why[QUORUM_TEXT_MAX] = NO_ANSWER;
    struct json_doc *doc;
    struct err err;
    snprintf(self, sizeof self, "n%u", q->self - 1);
    struct replica_status leader;
    replica_status_read(json_parse(leader_status, STATUS_NODES_MAX, &doc, &err) == 0 ? doc : NULL, &leader);
    bool yes = leader.serving && quorum_can_stop(&leader, self, why);
    json_free(doc);
    q->done(q->arg, yes ? NULL : why);
}

static void decide_as_leader(const struct raft_status *raft_status, const struct question *q)
{
    struct bld text = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&text);
    jw_object(&w);
    raft_status_put(raft_status, &w, 0);
    jw_end_object(&w);
    struct buf *status = bld_take(&text);
    decide(q, (struct str){(const char *)status->data, status->len});
    buf_unref(status);
}

static void on_answer(void *arg, int err, const uint8_t *frame, uint32_t len)
{
    struct question *q = arg;
    struct remoting_cmd answer = {0};
    struct err why;
    if (err == 0 && remoting_decode(frame, len, &answer, &why) == 0 && answer.code == RC_SUCCESS)
        decide(q, answer.body);
    else
        q->done(q->arg, NO_ANSWER);
    remoting_release(&answer);
    free(q);
}

static void ask_leader(const struct front *f, const struct gate_role *role, struct question *q)
{
    struct remoting_out out;
    struct buf *frame;
    remoting_request(&out, REMOTING_JSON, RAFT_STATUS, 0, false);
    ENSURE(remoting_encode(&out, NULL, 0, &frame) == 0);
    struct dl_relay relay = {
        .term = role->term, .left_ms = ASK_MS, .frame = {(const char *)frame->data, frame->len}};
    int rc = f->transport->relay(f->transport->impl, role->leader, &relay, ASK_MS, on_answer, q);
    buf_unref(frame);
    if (rc != 0)
        on_answer(q, rc, NULL, 0);
}

void can_stop_ask(const struct raft_status *raft_status, can_stop_fn *done, void *arg)
{
    const struct front *f = raft_status->f;
    const struct gate_role *role = gate_role(f->gate);
    struct question q = {f->self, done, arg};
    if (role->serving)
        decide_as_leader(raft_status, &q);
    else if (dl_node_is_passive(f->node))
        done(arg, NULL);
    else if (role->leader == DL_NOBODY || role->leader == f->self)
        done(arg, "the group has no leader");
    else
        ask_leader(f, role, mem_copy(&q, sizeof q));
}
