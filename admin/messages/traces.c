/* traces.c - see admin/messages/traces.h. */
#include "admin/messages/traces.h"

#include <arpa/inet.h>

#include "common/base/mem.h"
#include "common/protocol/compress.h"

/* The record is written and read again, so that its texts are ours. */
static void keep(struct traces *t, const struct trace_record *r, const char *sender)
{
    struct bld out = bld_of(TRACES_RECORD_MAX);
    trace_record_write(&out, r);
    bld_str(&out, str_of(sender));
    if (out.full || t->text_count == TRACES_MAX) {
        bld_drop(&out);
        t->unread++;
        return;
    }
    t->texts = mem_grow(t->texts, t->text_count, &t->text_cap, sizeof *t->texts);
    t->records = mem_grow(t->records, t->count, &t->cap, sizeof *t->records);
    struct buf *text = t->texts[t->text_count++] = bld_take(&out);
    struct trace_record *kept = &t->records[t->count++];
    struct str left = {(const char *)text->data, text->len};
    ENSURE(trace_record_read(&left, kept) == 0);
    if (kept->client.len == 0)
        kept->client = left;
}

void traces_add(struct traces *t, const struct stored *m, struct str id)
{
    struct buf *inflated = NULL;
    if (m->sys_flag & SYS_COMPRESSED &&
        body_inflate(m->sys_flag, m->body.p, m->body.len, BODY_MAX, &inflated) != 0) {
        t->unread++;
        return;
    }
    char sender[INET6_ADDRSTRLEN];
    inet_ntop(m->born_ip_len == 4 ? AF_INET : AF_INET6, m->born_ip, sender, sizeof sender);
    struct str left = inflated ? buf_str(inflated) : m->body;
    while (left.len > 0) {
        struct trace_record r;
        if (trace_record_read(&left, &r) != 0) {
            t->unread++;
        } else if (trace_record_is_about(&r, id)) {
            r.id = id;
            r.time_ms = r.time_ms > 0 ? r.time_ms : m->store_ms % TRACE_NUMBER_MAX;
            keep(t, &r, sender);
        }
    }
    buf_unref(inflated);
}

static struct trace_record *find_beginning(struct traces *t, const struct trace_record *end)
{
    for (uint32_t i = 0; i < t->count; i++)
        if (t->records[i].kind == TRACE_SUB_BEFORE && str_eq(t->records[i].request_id, end->request_id))
            return &t->records[i];
    return NULL;
}

static int by_time(const void *left, const void *right)
{
    const struct trace_record *a = left, *b = right;
    return a->time_ms != b->time_ms ? (a->time_ms < b->time_ms ? -1 : 1) : (int)a->kind - (int)b->kind;
}

void traces_join(struct traces *t)
{
    uint32_t joined = 0;
    for (uint32_t i = 0; i < t->count; i++) {
        struct trace_record *end = &t->records[i];
        if (end->kind != TRACE_SUB_AFTER)
            continue;
        struct trace_record *beginning = find_beginning(t, end);
        end->time_ms = beginning ? beginning->time_ms : end->time_ms - end->cost_ms;
        end->retries = beginning ? beginning->retries : -1;
        if (!beginning)
            continue;
        end->group = beginning->group;
        end->client = beginning->client;
        *beginning = (struct trace_record){.time_ms = INT64_MAX}; /* sorts to the end, and is cut off */
        joined++;
    }
    if (t->count > 0)
        qsort(t->records, t->count, sizeof *t->records, by_time);
    t->count -= joined;
}

const char *traces_result(const struct trace_record *r)
{
    if (r->kind == TRACE_SUB_BEFORE)
        return "unknown";
    return r->success                         ? "success"
           : r->result == TRACE_TIME_OUT      ? "timeout"
           : r->result == TRACE_EXCEPTION     ? "exception"
           : r->result == TRACE_RETURNED_NULL ? "returned null"
                                              : "failed";
}

void traces_release(struct traces *t)
{
    for (uint32_t i = 0; i < t->text_count; i++)
        buf_unref(t->texts[i]);
    free(t->texts);
    free(t->records);
}
