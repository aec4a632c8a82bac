/* large_responses.c - the responses that wait, and the one that is under way; see large_responses.h. */
#include "broker/protocols/grpc/consume/large_responses.h"

#include "broker/pipeline/context/counters.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/runtime/pieces.h"

#define QUEUED_WAIT_MS 100u /* A response waits at most so long for network threads that others keep busy. */

struct response {
    struct call *call;
    const struct receipt *source;
    bool is_lite;
    struct bridge_result result; /* The response has a reference to its memory. */
    void (*done)(struct call *call, bool is_delivered);
    STAILQ_ENTRY(response) link;
};

/* The waiting responses of one topic, of which there is at least one. */
struct topic_responses {
    STAILQ_HEAD(, response) responses;
    STAILQ_ENTRY(topic_responses) link;
    UT_hash_handle hh;
    char name[];
};

struct large_responses {
    const struct front *f;
    struct topic_responses *topics;
    STAILQ_HEAD(, topic_responses) rotation;
    struct response *current; /* It may be NULL. Otherwise `stream` is its stream. */
    struct stream *stream;
    uint64_t began_ms;
    struct piecework work;
    struct timer resume; /* While there is a response, either this or `work` is pending. */
};

static void begin_next(struct large_responses *all)
{
    struct topic_responses *topic = STAILQ_FIRST(&all->rotation);
    struct response *r = STAILQ_FIRST(&topic->responses);
    STAILQ_REMOVE_HEAD(&all->rotation, link);
    STAILQ_REMOVE_HEAD(&topic->responses, link);
    if (STAILQ_EMPTY(&topic->responses)) {
        HASH_DEL(all->topics, topic);
        free(topic);
    } else {
        STAILQ_INSERT_TAIL(&all->rotation, topic, link);
    }
    all->current = r;
    all->stream = stream_begin(r->call, r->source, r->is_lite, &r->result);
    all->began_ms = loop_now_ms(all->f->loop);
}

static void end_current(struct large_responses *all)
{
    struct response *r = all->current;
    all->current = NULL;
    all->f->counters->cold_read_bytes -= r->result.memory->cap;
    r->done(r->call, stream_end(all->stream));
    buf_unref(r->result.memory);
    free(r);
}

/* A network thread encodes responses in their order, so all its other clients would wait behind a pile of them. */
static bool waits_for_network(const struct large_responses *all)
{
    return call_all_queued_bytes(all->current->call) >= LARGE_RESPONSES_QUEUED_MAX &&
           loop_now_ms(all->f->loop) < all->began_ms + QUEUED_WAIT_MS;
}

static bool inflate_piece(void *arg)
{
    struct large_responses *all = arg;
    if (!stream_advance(all->stream))
        return true;
    timer_start(&all->resume, 0);
    return false;
}

/* A piece may run inside a handler, where no request may be sent. So responses are written here, one in a turn. */
static void on_resume(void *arg)
{
    struct large_responses *all = arg;
    if (all->current && waits_for_network(all)) {
        timer_start(&all->resume, 1);
        return;
    }
    if (all->current) {
        (void)stream_advance(all->stream); /* Its call may have been cancelled meanwhile. */
        end_current(all);
    }
    if (all->topics) {
        begin_next(all);
        pieces_start(all->f->pieces, &all->work);
    }
}

static struct topic_responses *get_topic(struct large_responses *all, struct str name)
{
    struct topic_responses *topic;
    HASH_FIND(hh, all->topics, name.p, name.len, topic);
    if (topic)
        return topic;
    topic = mem_new(1, sizeof *topic + name.len);
    memcpy(topic->name, name.p, name.len);
    STAILQ_INIT(&topic->responses);
    STAILQ_INSERT_TAIL(&all->rotation, topic, link);
    HASH_ADD_KEYPTR(hh, all->topics, topic->name, name.len, topic);
    return topic;
}

void large_responses_add(struct large_responses *all, struct call *call, const struct receipt *source,
                         bool is_lite, const struct bridge_result *result,
                         void (*done)(struct call *call, bool is_delivered))
{
    struct response *r = mem_new(1, sizeof *r);
    *r = (struct response){
        .call = call, .source = source, .is_lite = is_lite, .result = *result, .done = done};
    all->f->counters->cold_read_bytes += buf_ref(result->memory)->cap;
    if (!all->current && !all->topics)
        timer_start(&all->resume, 0);
    struct topic_responses *topic = get_topic(all, source->topic);
    STAILQ_INSERT_TAIL(&topic->responses, r, link);
}

void large_responses_flush(struct large_responses *all)
{
    while (all->current || all->topics) {
        if (!all->current)
            begin_next(all);
        if (stream_advance(all->stream))
            end_current(all);
    }
    pieces_stop(all->f->pieces, &all->work);
    timer_stop(&all->resume);
}

struct large_responses *large_responses_new(const struct front *f)
{
    struct large_responses *all = mem_new(1, sizeof *all);
    all->f = f;
    all->work = (struct piecework){.next = inflate_piece, .arg = all};
    STAILQ_INIT(&all->rotation);
    timer_init(&all->resume, f->loop, on_resume, all);
    return all;
}

void large_responses_free(struct large_responses *all)
{
    ENSURE(!all->current && !all->topics);
    timer_release(&all->resume);
    free(all);
}
