/* large_responses.c - the responses that wait, and the one that is under way; see large_responses.h. */
#include "broker/protocols/grpc/consume/large_responses.h"

#include "broker/pipeline/context/counters.h"
#include "broker/state/base/hash.h"
#include "common/base/mem.h"
#include "common/runtime/pieces.h"

struct response {
    struct large_responses *all;
    struct call *call;
    const struct receipt *source;
    bool is_lite;
    struct bridge_result result; /* The response has a reference to its memory. */
    void (*done)(struct call *call, bool is_delivered);
    struct piecework work;
    LIST_ENTRY(response) link;
};

struct large_responses {
    const struct front *f;
    LIST_HEAD(, response) responses;
    struct response *current; /* It may be NULL. Otherwise `stream` is its stream. */
    struct stream *stream;
};

static void end_current(struct large_responses *all)
{
    struct response *r = all->current;
    bool is_delivered = stream_end(all->stream);
    all->current = NULL;
    all->f->counters->cold_read_bytes -= r->result.memory->cap;
    pieces_stop(all->f->pieces, &r->work);
    LIST_REMOVE(r, link);
    r->done(r->call, is_delivered);
    buf_unref(r->result.memory);
    free(r);
}

/* The piece goes to the response that is under way, or else begins this one. Returns false if this one has ended. */
static bool write_piece(void *arg)
{
    const struct response *r = arg;
    struct large_responses *all = r->all;
    if (!all->current) {
        all->current = arg;
        all->stream = stream_begin(r->call, r->source, r->is_lite, &r->result);
    }
    if (!stream_advance(all->stream))
        return true;
    bool is_other = all->current != r;
    end_current(all);
    return is_other;
}

void large_responses_add(struct large_responses *all, struct call *call, const struct receipt *source,
                         bool is_lite, const struct bridge_result *result,
                         void (*done)(struct call *call, bool is_delivered))
{
    struct response *r = mem_new(1, sizeof *r);
    uint64_t topic = digest_bytes(DIGEST_SEED, source->topic.p, source->topic.len) | 1;
    *r = (struct response){.all = all,
                           .call = call,
                           .source = source,
                           .is_lite = is_lite,
                           .result = *result,
                           .done = done,
                           .work = {.next = write_piece, .arg = r, .client = topic}};
    all->f->counters->cold_read_bytes += buf_ref(result->memory)->cap;
    LIST_INSERT_HEAD(&all->responses, r, link);
    pieces_start(all->f->pieces, &r->work);
}

void large_responses_flush(struct large_responses *all)
{
    while (!LIST_EMPTY(&all->responses))
        (void)write_piece(LIST_FIRST(&all->responses));
}

struct large_responses *large_responses_new(const struct front *f)
{
    struct large_responses *all = mem_new(1, sizeof *all);
    all->f = f;
    return all;
}

void large_responses_free(struct large_responses *all)
{
    ENSURE(LIST_EMPTY(&all->responses));
    free(all);
}
