/* streams.c - see streams.h. */
#include "console/http/streams.h"

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "console/http/difference.h"

#define VIEWS_MAX        16u
#define ANSWER_MAX_BYTES (2u * 1024 * 1024)
#define EVENT_MAX_BYTES  (ANSWER_MAX_BYTES + 128)
#define KEPT_MAX_BYTES   (16u * 1024 * 1024) /* the last answers of all views */
#define TICK_MS          100u
#define FROM_MIRROR_MS   500u  /* between two runs of a path that the loop answers */
#define FROM_BROKERS_MS  1500u /* and of one that needs a worker */
#define REST_FACTOR      8u
#define REST_MAX_MS      10000u
#define ALIVE_MS         4000u

/* One path of one stream. */
struct view {
    struct stream *stream;
    char *target;
    struct buf *sent; /* the answer that the client has; NULL at first */
    int sent_status;
    uint64_t due_ms;
    bool running;
};

struct stream {
    struct streams *all;
    struct http_exchange *exchange; /* NULL: it has ended, and waits for its running views */
    struct timer timer;
    uint64_t written_ms;
    struct view views[VIEWS_MAX];
    uint32_t view_count;
    struct stream *next;
};

struct streams {
    struct loop *loop;
    const struct endpoint *endpoints;
    struct steps *steps;
    struct logins *logins;
    struct stream *first;
    uint32_t count;
    size_t kept_bytes;
};

/* ---- events ---- */

static void write_text(struct stream *s, struct str text)
{
    http_stream_write(s->exchange, text);
    s->written_ms = loop_now_ms(s->all->loop);
}

static struct jw begin_event(struct bld *event, const char *name, const struct view *v)
{
    bld_fmt(event, "event: %s\ndata: ", name);
    struct jw w = jw_of(event);
    jw_object(&w);
    jw_put_i64(&w, "see", v - v->stream->views);
    return w;
}

/* False: the whole answer is the shorter way to say it, or the only one. */
static bool send_rows(struct view *v, struct str answer)
{
    struct bld event = bld_of(answer.len);
    struct jw w = begin_event(&event, "rows", v);
    jw_key(&w, "changes");
    bool comparable = difference_write(&w, buf_str(v->sent), answer);
    bld_str(&event, STR("}\n\n"));
    bool worth_it = comparable && !event.full;
    if (worth_it)
        write_text(v->stream, buf_str(event.b));
    bld_drop(&event);
    return worth_it;
}

static void send_state(struct view *v, int status, struct str answer)
{
    struct bld event = bld_of(EVENT_MAX_BYTES);
    struct jw w = begin_event(&event, "state", v);
    jw_put_i64(&w, "status", status);
    jw_key(&w, "value");
    jw_raw(&w, answer);
    bld_str(&event, STR("}\n\n"));
    write_text(v->stream, buf_str(event.b));
    bld_drop(&event);
}

/* ---- views ---- */

static void keep(struct view *v, int status, struct buf *answer)
{
    v->stream->all->kept_bytes += buf_str(answer).len - buf_str(v->sent).len;
    buf_unref(v->sent);
    v->sent = answer;
    v->sent_status = status;
}

static struct buf *take_answer(const struct view *v, struct api_request *rq)
{
    size_t len = buf_str(rq->out.b).len;
    if (rq->status < 400 && (rq->file_name || strcmp(rq->type, JSON_TYPE) != 0))
        reply_problem(rq, 400, "invalid", "a download cannot be live");
    else if (len > ANSWER_MAX_BYTES)
        reply_problem(rq, 413, "tooLarge", "an answer of more than %u bytes cannot be live",
                      ANSWER_MAX_BYTES);
    else if (v->stream->all->kept_bytes - buf_str(v->sent).len + len > KEPT_MAX_BYTES)
        reply_problem(rq, 503, "busy", "the event streams have used up their %u bytes", KEPT_MAX_BYTES);
    struct buf *answer = request_take_reply(rq);
    /* JSON that a broker wrote may have line ends between its values. Here they would end the event. */
    for (uint32_t i = 0; i < answer->len; i++)
        if (answer->data[i] == '\n' || answer->data[i] == '\r')
            answer->data[i] = ' ';
    return answer;
}

static void on_answer(struct api_request *rq, void *arg)
{
    struct view *v = arg;
    v->running = false;
    bool asked_brokers = rq->deadline_ms != 0;
    v->due_ms = clock_mono_ms() + (asked_brokers ? FROM_BROKERS_MS : FROM_MIRROR_MS);
    if (!v->stream->exchange)
        return;
    struct buf *answer = take_answer(v, rq);
    bool same = rq->status == v->sent_status && str_eq(buf_str(answer), buf_str(v->sent));
    bool both_good = rq->status == 200 && v->sent_status == 200;
    if (!same && !(both_good && send_rows(v, buf_str(answer))))
        send_state(v, rq->status, buf_str(answer));
    keep(v, rq->status, answer);
}

/* A path that took the loop 100 ms is not run again for a second. With more streams it rests longer: a hundred tabs
 * with the same long list must leave half of the loop's time to the mirror. */
static uint64_t rest_ms(const struct streams *all, uint64_t took_ms)
{
    uint64_t ms = took_ms * (REST_FACTOR + 2 * all->count);
    return ms < REST_MAX_MS ? ms : REST_MAX_MS;
}

static void run_view(struct view *v, const char user[USER_NAME_MAX], enum role role)
{
    struct streams *all = v->stream->all;
    struct api_request *rq = request_new(all->endpoints, "GET", v->target);
    memcpy(rq->user, user, USER_NAME_MAX);
    rq->role = role;
    v->running = true;
    uint64_t begun_ms = clock_mono_ms();
    steps_run(all->steps, rq, on_answer, v);
    uint64_t rested_ms = begun_ms + rest_ms(all, clock_mono_ms() - begun_ms);
    if (v->due_ms < rested_ms)
        v->due_ms = rested_ms;
}

/* ---- streams ---- */

static void free_stream(struct stream *s)
{
    struct stream **link = &s->all->first;
    while (*link != s)
        link = &(*link)->next;
    *link = s->next;
    s->all->count--;
    if (s->exchange)
        http_stream_end(s->exchange);
    for (uint32_t i = 0; i < s->view_count; i++) {
        keep(&s->views[i], 0, NULL);
        free(s->views[i].target);
    }
    timer_release(&s->timer);
    free(s);
}

static bool has_running_view(const struct stream *s)
{
    for (uint32_t i = 0; i < s->view_count; i++)
        if (s->views[i].running)
            return true;
    return false;
}

/* The login is checked each time: a stream must not outlive it. */
static void refresh(struct stream *s)
{
    char user[USER_NAME_MAX];
    enum role role = logins_identify(s->all->logins, s->exchange, user);
    if (role == ROLE_NONE) {
        http_stream_end(s->exchange);
        s->exchange = NULL;
        return;
    }
    uint64_t now_ms = loop_now_ms(s->all->loop);
    for (struct view *v = s->views; v < s->views + s->view_count; v++)
        if (!v->running && v->due_ms <= now_ms)
            run_view(v, user, role);
    if (now_ms >= s->written_ms + ALIVE_MS)
        write_text(s, STR("event: alive\ndata: {}\n\n"));
}

static void on_tick(void *arg)
{
    struct stream *s = arg;
    if (s->exchange && !http_stream_is_behind(s->exchange))
        refresh(s);
    if (s->exchange || has_running_view(s))
        timer_start(&s->timer, TICK_MS);
    else
        free_stream(s);
}

static void on_gone(void *arg)
{
    struct stream *s = arg;
    s->exchange = NULL;
}

static bool may_open(const struct streams *all, struct api_request *rq)
{
    uint32_t paths = 0;
    for (uint32_t i = 0; i < rq->param_count; i++)
        paths += strcmp(rq->params[i].name, "see") == 0;
    if (!rq->exchange)
        reply_problem(rq, 400, "invalid", "an event stream cannot see an event stream");
    else if (paths == 0 || paths > VIEWS_MAX || paths != rq->param_count)
        reply_problem(rq, 400, "invalid", "give see=PATH 1 to %u times, percent-encoded, and nothing else",
                      VIEWS_MAX);
    else if (all->count >= http_conns_max(rq->exchange->http) / 2)
        reply_problem(rq, 503, "busy", "%u event streams are open, half of connectionsMax", all->count);
    return rq->status == 0;
}

void streams_open(struct streams *all, struct api_request *rq)
{
    if (!may_open(all, rq))
        return;
    struct stream *s = mem_new(1, sizeof *s);
    *s = (struct stream){
        .all = all, .exchange = rq->exchange, .view_count = rq->param_count, .next = all->first};
    rq->exchange = NULL;
    all->first = s;
    all->count++;
    for (uint32_t i = 0; i < s->view_count; i++)
        s->views[i] =
            (struct view){.stream = s, .target = mem_copy(rq->params[i].value, strlen(rq->params[i].value))};
    http_add_header(s->exchange, "Cache-Control", "no-store");
    http_add_header(s->exchange, "X-Accel-Buffering", "no"); /* nginx would gather the events */
    http_stream_begin(s->exchange, "text/event-stream", on_gone, s);
    timer_init(&s->timer, all->loop, on_tick, s);
    timer_start(&s->timer, TICK_MS);
    refresh(s);
}

uint32_t streams_count(const struct streams *all)
{
    return all->count;
}

struct streams *streams_new(struct loop *loop, const struct endpoint *endpoints, struct steps *steps,
                            struct logins *logins)
{
    struct streams *all = mem_new(1, sizeof *all);
    *all = (struct streams){.loop = loop, .endpoints = endpoints, .steps = steps, .logins = logins};
    return all;
}

void streams_free(struct streams *all)
{
    while (all->first)
        free_stream(all->first);
    free(all);
}
