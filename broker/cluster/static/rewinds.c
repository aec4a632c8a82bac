/*
 * rewinds.c - keeps a consumer from passing a restored piece with an offset of the lost history.
 *
 * A restored group may store new messages in its piece, and seal it before a consumer has returned:
 *
 *   lost history      0 ........ 900      10000 ... 10005
 *   new history       0 .. 811, 812       10000 ...           812 is new
 *
 * The offsets 900 and 10005 both lead to the second piece, whose own check (broker/messaging/consume/rewind.h) goes
 * back only to 10000. So when a pull enters a piece, the piece before it first judges the consumer as if it stood at
 * its end. That piece's group need not be the restored one, because each move passes the check on (handover.h).
 */
#include "broker/cluster/static/private.h"
#include "broker/messaging/consume/rewind.h"

struct question {
    struct pending *request;
    char broker[STATIC_NAME_MAX + 1];
};

/* Returns true if this local piece checks its readers, and has not confirmed the sender. */
static bool is_unconfirmed(struct statics *statics, const struct request *req, const struct pull_order *o,
                           const struct static_piece *piece, struct rewind_reader *reader)
{
    const struct front *f = req->context;
    ENSURE(piece->is_local);
    return rewind_find_reader(f, statics->gather, req->kept,
                              &(struct offset_name){o->group, o->topic, piece->queue_id}, reader) &&
           !rewind_has_followed(statics->rewind, reader);
}

/* A consumer that waits at the beginning of a piece must not need another group for each pull. */
static bool enters(struct statics *statics, const struct request *req, const struct pull_order *o,
                   const struct logical_queue *q, const struct static_piece *piece)
{
    const struct front *f = req->context;
    struct rewind_reader reader;
    if (o->offset != piece->first_offset)
        return o->offset < piece->first_offset || piece->first_offset == STATIC_UNKNOWN;
    return !piece->is_local || (is_unconfirmed(statics, req, o, piece, &reader) &&
                                !state_passed_earlier_pieces(f->state, o->group, q->topic, piece->queue_id));
}

static bool has_passed(struct statics *statics, const struct request *req, const struct pull_order *o,
                       const struct static_piece *piece)
{
    struct rewind_reader reader;
    uint64_t end = (uint64_t)piece->length;
    return !is_unconfirmed(statics, req, o, piece, &reader) || reader.safe.low >= end ||
           rewind_is_confirmed(statics->rewind, &reader, end);
}

const struct static_piece *rewinds_find_piece(struct statics *statics, const struct request *req,
                                              const struct pull_order *o, const struct logical_queue *q,
                                              const struct static_piece *next)
{
    const struct pending *p = req->kept;
    if (o->is_browsing || o->offset < 0 || p->asked_earlier ||
        q->topic->static_topic->mapping.history_count == 0)
        return NULL;
    for (const struct static_piece *piece = next;
         piece > q->chain->pieces && piece[-1].generation >= q->generation;) {
        piece--;
        if (piece->is_gone || piece->length <= 0)
            continue;
        return enters(statics, req, o, q, next) && !(piece->is_local && has_passed(statics, req, o, piece))
                   ? piece
                   : NULL;
    }
    return NULL;
}

/* Success has no messages, because the pull was for the piece's end. */
static void on_verdict(void *arg, int err, const struct remoting_cmd *response)
{
    struct question *question = arg;
    struct pending *p = question->request;
    if (err == 0 && response->code == RC_SUCCESS) {
        p->asked_earlier = true;
        gate_again(p);
    } else {
        forward_reply(p, question->broker, err, response);
        gate_end(p);
    }
    free(question);
}

void rewinds_ask(struct statics *statics, const struct request *req, const struct static_piece *piece,
                 struct remoting_out *pull)
{
    const struct front *f = req->context;
    if (gate_is_full(f->gate, req->frame.len)) {
        gate_refuse_full(req->kept);
        return;
    }
    struct question *question = mem_new(1, sizeof *question);
    question->request = gate_keep(req);
    memcpy(question->broker, piece->broker, sizeof question->broker);
    forward_set(pull, FIELD_LOGICAL, STR("true"));
    forward_set(pull, FIELD_LEAVES, STR("true"));
    forward_set_i64(pull, FIELD_GENERATION, piece->generation);
    forward_set_i64(pull, "queueOffset", piece->first_offset + piece->length);
    gate_let_next_pass(question->request);
    forward_call(statics, question->request, piece->broker, pull, STR(""), CALL_MS, on_verdict, question);
}
