/* gate_relay.c - requests that go to the leader, which is another replica (docs/internals/design/replication.md). */
#include "broker/pipeline/request/gate_private.h"
#include "common/protocol/codes.h"
#include "common/protocol/quota.h"

#define RELAY_SPARE_MS 3000u  /* longer than its client waits: for the leader's own answer */
#define RELAY_LONG_MS  40000u /* pulls: longer than the leader holds one */
#define LONG_RELAYS_MAX \
    60000u /* of the 65536 the transport takes: the rest is for what is answered at once */
/* In a frame whose header is binary: length 4, form 1, header length 3, code 2. */
#define FORM_AT 4u
#define CODE_AT 8u

/* A follower keeps each forwarded write until the leader answers, which takes no more than this at a time anyway. */
bool gate_must_hold_back(const struct gate *g, uint32_t flags)
{
    uint64_t reserve = flags & ROW_SEND ? 0 : PROPOSALS_RESERVE_BYTES;
    return flags & ROW_WRITE && g->forwarded_bytes >= (uint64_t)g->opts.settings->waiting_max_bytes + reserve;
}

static bool can_relay(const struct gate *g, uint32_t flags)
{
    const struct dl_transport *t = g->opts.transport;
    if (gate_must_hold_back(g, flags))
        return false;
    return g->role.leader != DL_NOBODY && g->role.leader != g->opts.self &&
           t->is_up(t->impl, g->role.leader) && (!(flags & ROW_LONG) || g->long_relays < LONG_RELAYS_MAX);
}

/* Whether the leader has refused, in words of the client's. Clients that number their sends write binary headers. */
static bool is_refusal(const uint8_t *frame, uint32_t len)
{
    bool binary = len >= CODE_AT + 4 && frame[FORM_AT] == REMOTING_BINARY;
    uint32_t code = binary ? get_be32(frame + CODE_AT) >> 16 : RC_SUCCESS; /* two bytes */
    return code == RC_SYSTEM_BUSY || code == RC_SERVICE_NOT_AVAILABLE;
}

/* As at the leader, a refusal counts as a fault unless a quota or an earlier refusal has caused it. */
static void note_refusal(struct pending *p, const uint8_t *frame, uint32_t len)
{
    struct remoting_cmd response = {0};
    struct err err;
    if (remoting_decode(frame, len, &response, &err) == 0 &&
        (str_starts(response.remark, REMARK_QUOTA) || str_is(response.remark, REMARK_CHAIN_REFUSED)))
        gate_throttled(p);
    else
        gate_refused(p);
    remoting_release(&response);
}

/* Only responses to the few requests whose refusals can be withheld are decoded. */
static bool is_withheld(const struct pending *p, const uint8_t *frame, uint32_t len)
{
    if (!refusal_is_withheld(p->reply.library, p->reply.code, RC_SERVICE_NOT_AVAILABLE))
        return false;
    struct remoting_cmd response = {0};
    struct err err;
    bool withheld = remoting_decode(frame, len, &response, &err) == 0 &&
                    reply_is_withheld(&p->reply, response.code, response.remark);
    remoting_release(&response);
    return withheld;
}

/* Searching is cheaper than decoding the response to every send, and a false match only delays a response. */
static void pass_on(const struct pending *p, const uint8_t *frame, uint32_t len)
{
    bool over_quota = p->flags & ROW_SEND && memmem(frame, len, REMARK_QUOTA, strlen(REMARK_QUOTA));
    struct reply_to to = over_quota ? gate_paced_reply(p) : p->reply;
    to.send(to.arg, to.conn_id, buf_copy(frame, len), NULL);
}

static void on_relay_answer(void *arg, int err, const uint8_t *frame, uint32_t len)
{
    struct pending *p = arg;
    struct gate *g = p->gate;
    g->relays--;
    if (p->flags & ROW_WRITE && p->term == g->role.term) {
        if (gate_must_hold_back(g, ROW_WRITE | ROW_SEND))
            gate_try_soon(g);
        g->forwarded_bytes -= p->frame_len;
    }
    if (p->flags & ROW_LONG) {
        g->long_relays--;
        TAILQ_REMOVE(&g->pulls, p, link);
    }
    if (err == 0) {
        bool is_passed_on = len > 0 && !p->reply.oneway && !is_withheld(p, frame, len) &&
                            (!(p->flags & ROW_LONG) || g->opts.may_pass_on(p));
        bool has_gone = p->flags & ROW_LONG && p->handle.id != 0 && !client_handle_is_open(&p->handle);
        if (is_passed_on)
            pass_on(p, frame, len);
        if (len > 0 && p->flags & ROW_LONG && (!is_passed_on || has_gone))
            g->opts.on_response_dropped(p, (struct str){(const char *)frame, len});
        if (is_refusal(frame, len))
            note_refusal(p, frame, len);
        gate_end(p);
    } else if (err == ERR_TOO_LARGE) {
        reply_code(&p->reply, RC_SYSTEM_ERROR, "the answer is too large to be relayed by a follower");
        gate_end(p);
    } else if (err == ERR_NOT_LEADER || !(p->flags & (ROW_WRITE | ROW_ONCE))) {
        gate_come_back(p);
    } else if (err == ERR_TIMEOUT) {
        gate_give_up(p, "the leader did not answer in time, the outcome is unknown");
    } else {
        gate_give_up(p, "the leader's answer was lost, the outcome is unknown");
    }
}

void gate_end_pulls(struct gate *g)
{
    struct pending *p;
    TAILQ_FOREACH(p, &g->pulls, link) {
        reply_code(&p->reply, RC_SERVICE_NOT_AVAILABLE, "this broker ends");
        p->reply.oneway = true; /* what the leader answers later goes nowhere */
    }
    g->ending = true;
    gate_try_soon(g);
}

/* The leader needs the client id for a pull, and for a half message, whose sender gets the check-backs. */
static bool needs_client_id(const struct pending *p)
{
    return p->flags & ROW_LONG || (p->flags & ROW_SEND && memmem(p->frame->data, p->frame_len - p->body_len,
                                                                 PROP_HALF, strlen(PROP_HALF)));
}

/* Send the frame to the leader. ERR_BUSY, ERR_CLOSED: not now. ERR_TOO_LARGE: never. */
static int relay(struct pending *p)
{
    struct gate *g = p->gate;
    struct dl_transport *t = g->opts.transport;
    uint64_t now_ms = loop_now_ms(g->opts.loop);
    if (p->typed && !p->frame)
        p->frame = typed_request_encode(p->typed);
    struct dl_relay r = {
        .term = g->role.term,
        .client = p->client,
        .user = p->identity.user,
        .connection = p->handle.id,
        .left_ms = p->deadline_ms > now_ms ? (uint32_t)(p->deadline_ms - now_ms) : 0,
        .repeated = p->repeated,
        .client_id = str_of(needs_client_id(p) ? g->opts.client_id(g->opts.clients, p->handle.id) : NULL),
        .frame = {(const char *)p->frame->data, p->frame->len},
    };
    uint32_t timeout_ms = p->flags & ROW_LONG ? RELAY_LONG_MS : r.left_ms + RELAY_SPARE_MS;
    int rc = t->relay(t->impl, g->role.leader, &r, timeout_ms, on_relay_answer, p);
    if (rc)
        return rc;
    gate_set_state(p, PENDING_RELAYED);
    p->repeated = true;
    p->term = r.term;
    if (p->connection)
        turns_leave(&p->turn, g->way);
    g->relays++;
    if (p->flags & ROW_WRITE)
        g->forwarded_bytes += p->frame_len;
    if (p->flags & ROW_LONG) {
        g->long_relays++;
        TAILQ_INSERT_TAIL(&g->pulls, p, link);
    }
    metric_add(&g->counters.relayed, 1);
    return 0;
}

bool gate_relayed(struct pending *p)
{
    if (p->relayed_here || !can_relay(p->gate, p->flags))
        return false;
    int rc = relay(p);
    if (rc != ERR_TOO_LARGE)
        return rc == 0;
    reply_code(&p->reply, RC_MESSAGE_ILLEGAL, "the request is too large to be relayed to the leader");
    gate_end(p);
    return true;
}
