/*
 * light_queues.c - MIGRATION_PENDING with light=true: a page of the light queues, each followed by its offsets.
 *
 * The cursor is a term and a hash bucket. Another leader has other buckets, so in a new term the list begins again.
 */
#include <inttypes.h>
#include <stdio.h>

#include "broker/messaging/migration/handlers.h"
#include "broker/state/light/light.h"
#include "common/protocol/codes.h"
#include "common/protocol/migration.h"

#define PAGE_BUCKETS 2048u /* Limits the work of one turn of the loop. */

struct page {
    const struct state *state;
    const struct light_queue *queue;
    char name[MIGRATION_NAME_MAX + 1];
    struct bld body;
};

static void put_offset(void *arg, const struct light_group *g)
{
    struct page *p = arg;
    struct migration_op op = {
        .kind = MIGRATION_LIGHT_OFFSET, .topic = str_of(p->name), .group = str_of(g->name)};
    op.offset = light_progress(p->state, p->queue, op.group).offset;
    migration_op_put(&p->body, &op);
}

static void put_queue(struct page *p)
{
    const struct light_queue *q = p->queue;
    const struct topic *parent = q->topic_uid != 0 ? state_topic_by_uid(p->state, q->topic_uid) : NULL;
    if (parent)
        snprintf(p->name, sizeof p->name, "%s%.*s$%.*s", LITE_PREFIX, TOPIC_PLAIN_MAX, parent->name,
                 (int)LITE_TOPIC_MAX, q->name);
    else if (q->topic_uid == 0)
        ENSURE(str_copy(light_name_of(q).name, p->name, sizeof p->name));
    else
        return;
    struct migration_op op = {.kind = MIGRATION_LIGHT_END, .topic = str_of(p->name), .offset = light_end(q)};
    migration_op_put(&p->body, &op);
    light_visit_groups(p->state, q, put_offset, p);
}

void migration_list_light_queues(struct request *req)
{
    const struct front *f = req->context;
    uint64_t term = state_place(f->state).term;
    struct str text = remoting_str(req->cmd, "cursor");
    int64_t given_term = 0, bucket = 0;
    if (text.len > 0 &&
        (!str_to_i64(str_cut(&text, '-'), &given_term) || !str_to_i64(text, &bucket) || bucket < 0)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "cursor is not one that an earlier page has given");
        return;
    }
    if ((uint64_t)given_term != term)
        bucket = 0;
    uint32_t end = light_counts(f->state).buckets;
    struct page p = {.state = f->state, .body = bld_of(REMOTING_FRAME_MAX_BYTES / 2)};
    for (uint32_t n = 0; n < PAGE_BUCKETS && bucket < end && buf_str(p.body.b).len < MIGRATION_BATCH_BYTES;
         n++)
        for (p.queue = light_bucket(f->state, (uint32_t)bucket++); p.queue; p.queue = p.queue->next)
            put_queue(&p);
    if (p.body.full) {
        bld_drop(&p.body);
        reply_code(&req->reply, RC_SYSTEM_ERROR, "the offsets of a light queue do not fit into a response");
        return;
    }
    char cursor[48];
    snprintf(cursor, sizeof cursor, "%" PRIu64 "-%" PRId64, term, bucket);
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, (struct str){0});
    if (bucket < end)
        remoting_put_str(&out, "cursor", str_of(cursor));
    reply_out(&req->reply, &out, bld_take(&p.body));
}
