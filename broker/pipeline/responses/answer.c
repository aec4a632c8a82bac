#include "broker/pipeline/responses/answer.h"

#include <sys/param.h>

#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

static void answer_free(struct answer *a)
{
    if (a->walk.behind)
        walk_end(&a->walk);
    if (a->release)
        a->release(a);
    a->f->counters->answer_bytes -= a->counted_bytes;
    gate_end(a->request);
    free(a);
}

/* False: there is no room for what the answer takes by now. A lone answer always fits, since no retry would help it. */
static bool count_bytes(struct answer *a)
{
    size_t bytes = sizeof *a + a->request->frame_len + (a->body.b ? a->body.b->cap : 0);
    a->f->counters->answer_bytes += bytes - a->counted_bytes;
    a->counted_bytes = bytes;
    uint64_t total = a->f->counters->answer_bytes;
    return total == bytes || total <= MIN(ANSWERS_BYTES_MAX, (uint64_t)a->f->settings->reads_max_bytes);
}

static bool write_piece(void *arg)
{
    struct answer *a = arg;
    if (!count_bytes(a)) {
        answer_refuse(a, RC_SYSTEM_BUSY, "too many long answers are being written");
        return false;
    }
    if (a->needs_rows && a->load_err) {
        answer_refuse(a, a->load_err == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR,
                      "the index cannot be read now");
        return false;
    }
    if (!a->body.full && a->next(a))
        return !a->loading;
    reply_body(&a->request->reply, &a->body); /* says so when it is too long */
    answer_free(a);
    return false;
}

/* This process ends. */
static void drop(void *arg)
{
    struct answer *a = arg;
    bld_drop(&a->body);
    answer_free(a);
}

void *answer_new(const struct request *req, size_t size, bool (*next)(struct answer *a))
{
    struct answer *a = mem_new(1, size);
    a->f = req->context;
    a->user = req->user;
    a->next = next;
    a->body = bld_of(FRONT_BODY_MAX);
    a->w = jw_of(&a->body);
    a->request = gate_keep(req);
    a->work =
        (struct piecework){.next = write_piece, .drop = drop, .arg = a, .client = pending_client(a->request)};
    return a;
}

void answer_start(struct answer *a)
{
    pieces_start(a->f->pieces, &a->work);
}

void answer_refuse(struct answer *a, int32_t code, const char *remark)
{
    reply_code(&a->request->reply, code, "%s", remark);
    drop(a);
}

struct walk *answer_new_walk(struct answer *a)
{
    if (a->walk.behind)
        walk_end(&a->walk);
    return &a->walk;
}

static void on_loaded(void *arg, int err)
{
    struct answer *a = arg;
    a->load_err = err;
    a->loading = false;
    answer_start(a);
}

void answer_load_row(struct answer *a, struct str topic, uint32_t queue_id, uint64_t offset)
{
    a->load_err = state_load_rows(a->f->state, topic, queue_id, offset, on_loaded, a);
    a->loading = a->load_err == 0;
}

int answer_row(struct answer *a, struct str topic, uint32_t queue_id, uint64_t offset, struct index_row *row)
{
    uint32_t n;
    int rc = state_rows(a->f->state, topic, queue_id, offset, 1, row, &n);
    a->needs_rows = true;
    if (rc == ERR_AGAIN)
        answer_load_row(a, topic, queue_id, offset);
    return rc;
}
