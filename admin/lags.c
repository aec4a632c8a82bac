/* lags.c - see admin/lags.h. */
#include "admin/lags.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "common/protocol/queue_key.h"

bool lags_queue_of(const struct json *member, lmq_queue *out)
{
    struct queue_key q;
    if (!queue_key_read(member, &q))
        return false;
    out->id = q.id;
    return str_copy(str_of(q.topic), out->topic, sizeof out->topic) &&
           str_copy(str_of(q.broker), out->broker, sizeof out->broker);
}

static void add_row(struct lags *l, const struct json *member)
{
    struct lag_row r = {.end = json_get_i64(member, "brokerOffset", 0),
                        .offset = -1,
                        .consumed_ms = json_get_i64(member, "lastTimestamp", 0),
                        .lag_ms = json_get_i64(member, "lagMillis", -1),
                        .stuck_ms = json_get_i64(member, "stuckMillis", -1),
                        .stuck_position = json_get_i64(member, "stuckPosition", -1),
                        .stuck_offset = json_get_i64(member, "stuckOffset", -1),
                        .pop = json_get_bool(member, "pop", false),
                        .retried = json_get_i64(member, "retried", 0),
                        .max_attempt = json_get_i64(member, "maxAttempt", 0)};
    (void)str_copy(json_get_str(member, "clientId"), r.client, sizeof r.client);
    if (!json_get_bool(member, "neverCommitted", false)) {
        r.offset = json_get_i64(member, "consumerOffset", 0);
        r.lag =
            r.end - r.offset - json_get_i64(member, "acknowledged", 0) - json_get_i64(member, "deleted", 0);
        r.in_flight = json_get_i64(member, "pullOffset", r.offset) - r.offset;
    }
    l->lag += r.lag;
    l->in_flight += r.in_flight;
    l->pop |= r.pop;
    l->retried += r.retried;
    if (r.max_attempt > l->max_attempt)
        l->max_attempt = r.max_attempt;
    if (l->count == LAGS_ROWS_MAX || !lags_queue_of(member, &r.queue))
        return;
    l->rows = mem_grow(l->rows, l->count, &l->cap, sizeof *l->rows);
    l->rows[l->count++] = r;
}

void lags_add(struct lags *l, const struct json *stats)
{
    for (const struct json *member = json_first(stats, "offsetTable"); member; member = member->next)
        add_row(l, member);
    l->tps += json_double(json_get(stats, "consumeTps"), 0);
}

static int by_queue(const void *a, const void *b)
{
    const lmq_queue *x = &((const struct lag_row *)a)->queue, *y = &((const struct lag_row *)b)->queue;
    int order = strcmp(x->topic, y->topic);
    order = order != 0 ? order : strcmp(x->broker, y->broker);
    return order != 0 ? order : (x->id > y->id) - (x->id < y->id);
}

static int by_falling_lag(const void *a, const void *b)
{
    const struct lag_row *x = a, *y = b;
    return x->lag == y->lag ? by_queue(a, b) : x->lag < y->lag ? 1 : -1;
}

void lags_sort(struct lags *l, bool by_lag)
{
    if (l->count > 0)
        qsort(l->rows, l->count, sizeof *l->rows, by_lag ? by_falling_lag : by_queue);
}

/* ---- stacks: for each thread a line "name   TID: 7 STATE: RUNNABLE", then a line for each frame ---- */

static const char *find(struct str in, const char *text)
{
    return memmem(in.p, in.len, text, strlen(text));
}

void lags_busy_threads(struct str stacks, const char *group, const char *message_id, char *text, size_t size)
{
    struct str thread = STR("");
    size_t len = 0;
    text[0] = '\0';
    for (const char *end; stacks.len > 0 && (end = find(stacks, "\n"));) {
        struct str line = {stacks.p, (size_t)(end - stacks.p)};
        stacks = (struct str){end + 1, stacks.len - line.len - 1};
        const char *id = find(line, "TID: ");
        if (id) {
            thread = (struct str){line.p, (size_t)(id - line.p)};
            while (thread.len > 0 && thread.p[thread.len - 1] == ' ')
                thread.len--;
        }
        bool busy = (message_id[0] && find(line, message_id)) ||
                    (find(line, "$ConsumeRequest.run") && find(thread, group));
        if (busy && len + thread.len + 2 <= size)
            len += (size_t)snprintf(text + len, size - len, "%s%.*s", len > 0 ? "," : "", (int)thread.len,
                                    thread.p);
    }
}
