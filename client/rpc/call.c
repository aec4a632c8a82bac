/* call.c - see call.h. */
#include "client/rpc/call.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/mem.h"
#include "common/protocol/full_topic.h"

#define TABLE_FIRST 256u
/* In a frame whose header is binary: length 4, form and header length 4, code 2, language 1, version 2. */
#define OPAQUE_AT 13u

static struct call **place_of(const struct call_table *t, uint32_t opaque)
{
    return &t->at[opaque & (t->cap - 1)];
}

static void grow(struct call_table *t)
{
    struct call_table old = *t;
    t->cap = old.cap == 0 ? TABLE_FIRST : old.cap * 2;
    t->at = mem_new(t->cap, sizeof *t->at);
    for (uint32_t i = 0; i < old.cap; i++)
        if (old.at[i])
            *place_of(t, old.at[i]->opaque) = old.at[i];
    free(old.at);
}

static uint32_t take_opaque(struct call_table *t)
{
    uint32_t opaque = t->next_opaque;
    t->next_opaque = (opaque + 1) & INT32_MAX;
    return opaque;
}

void call_table_add(struct call_table *t, struct call *c)
{
    if (2 * (t->count + 1) > t->cap)
        grow(t);
    do
        c->opaque = take_opaque(t);
    while (*place_of(t, c->opaque));
    *place_of(t, c->opaque) = c;
    t->count++;
    put_be32(c->frame->data + OPAQUE_AT, c->opaque);
}

void call_table_remove(struct call_table *t, const struct call *c)
{
    *place_of(t, c->opaque) = NULL;
    t->count--;
}

struct call *call_table_find(const struct call_table *t, uint32_t opaque)
{
    struct call *c = t->cap > 0 ? *place_of(t, opaque) : NULL;
    return c && c->opaque == opaque ? c : NULL;
}

uint32_t call_table_skip(struct call_table *t, struct buf *frame)
{
    uint32_t opaque = take_opaque(t);
    put_be32(frame->data + OPAQUE_AT, opaque);
    return opaque;
}

void call_table_release(struct call_table *t)
{
    free(t->at);
}

void call_explain(const struct call *c, int err, const struct remoting_cmd *answer, char *text, size_t size)
{
    const char *s = c->attempts == 1 ? "" : "s";
    const struct failure *last = &c->last;
    if (says_topic_is_full(answer)) { /* The remark ends with a command, so a long one loses its beginning. */
        size_t cut = answer->remark.len < size ? 0 : answer->remark.len - (size - sizeof "...");
        snprintf(text, size, "%s%.*s", cut > 0 ? "..." : "", (int)(answer->remark.len - cut),
                 answer->remark.len > 0 ? answer->remark.p + cut : "");
        return;
    }
    if (answer)
        snprintf(text, size, "answer %d after %u attempt%s: %.*s", answer->code, c->attempts, s,
                 (int)answer->remark.len, answer->remark.len > 0 ? answer->remark.p : "");
    else if (last->address[0] == '\0')
        snprintf(text, size, "%s after %u attempt%s", err_text(err), c->attempts, s);
    else if (last->code != 0)
        snprintf(text, size, "%s after %u attempt%s; last: %s answered %d: %s", err_text(err), c->attempts, s,
                 last->address, last->code, last->remark);
    else
        snprintf(text, size, "%s after %u attempt%s; last: %s: %s", err_text(err), c->attempts, s,
                 last->address, last->remark);
}
