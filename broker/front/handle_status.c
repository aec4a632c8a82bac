/*
 * handle_status.c - where the members of a consumer group are on a topic, in their own words (223). The leader asks all
 * of them at once (221). One that does not answer has an empty table: C++ clients never do.
 */
#include "broker/front/clients.h"
#include "broker/front/handlers.h"
#include "broker/front/push.h"
#include "common/codes.h"
#include "common/mem.h"
#include "common/queue_key.h"

#define ASK_MS    2000u /* tools wait for 3 s or more */
#define NODES_MAX (RESET_QUEUES_MAX + 8)

struct survey {
    struct pending *request;
    struct bld body;
    struct jw w;
    uint32_t open; /* questions, and one more while they are being sent */
};

struct question {
    struct survey *survey;
    char client_id[CLIENT_ID_MAX + 1];
};

static void close_one(struct survey *s)
{
    if (--s->open > 0)
        return;
    jw_end_object(&s->w);
    jw_end_object(&s->w);
    reply_body(&s->request->reply, &s->body);
    gate_end(s->request);
    free(s);
}

/* Written anew and not copied, so that one client cannot spoil the answer about all. */
static void write_offset(struct jw *w, const struct json *row)
{
    struct queue_key q;
    if (!queue_key_read(row, &q))
        return;
    queue_key_write(w, str_of(q.topic), str_of(q.broker), (uint32_t)q.id);
    jw_i64(w, json_i64(row, -1));
}

static void on_answer(const struct front *f, void *ctx, int failed, const struct remoting_cmd *answer)
{
    struct question *q = ctx;
    struct jw *w = &q->survey->w;
    struct json_doc *doc;
    struct err err;
    (void)f;
    jw_key(w, q->client_id);
    jw_object(w);
    if (!failed && answer->code == RC_SUCCESS && json_parse(answer->body, NODES_MAX, &doc, &err) == 0) {
        const struct json *table = json_get(json_root(doc), "messageQueueTable");
        for (const struct json *row = table ? table->first : NULL; row; row = row->next)
            write_offset(w, row);
        json_free(doc);
    }
    jw_end_object(w);
    close_one(q->survey);
    free(q);
}

static void ask(const struct request *req, struct survey *s, const struct client *c)
{
    const struct front *f = req->user;
    struct question *q = mem_new(1, sizeof *q);
    q->survey = s;
    memcpy(q->client_id, c->id, sizeof c->id);
    s->open++;
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, GET_CONSUMER_STATUS_FROM_CLIENT, 0, false);
    remoting_put_str(&out, "topic", remoting_str(req->cmd, "topic"));
    remoting_put_str(&out, "group", remoting_str(req->cmd, "group"));
    push_call(f->pushes, c->conn_id, &out, (struct str){NULL, 0}, ASK_MS, on_answer, q);
}

void handle_consumer_status(struct request *req)
{
    const struct front *f = req->user;
    struct str group = remoting_str(req->cmd, "group");
    struct str only = remoting_str(req->cmd, "clientAddr"); /* a client id */
    const struct client_group *members = clients_group(f->clients, CLIENT_CONSUMER, group);
    if (!topic_name_ok(remoting_str(req->cmd, "topic"))) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "the name of the topic is missing or not allowed");
        return;
    }
    if (!members || (only.len > 0 && !clients_member(members, only))) {
        reply_code(&req->reply, RC_SYSTEM_ERROR, "no %sconsumer of group %.*s is online",
                   members ? "such " : "", (int)group.len, group.p);
        return;
    }
    struct survey *s = mem_new(1, sizeof *s);
    *s = (struct survey){.request = gate_keep(req), .body = bld_of(FRONT_BODY_MAX), .open = 1};
    s->w = jw_of(&s->body);
    jw_object(&s->w);
    jw_key(&s->w, "consumerTable");
    jw_object(&s->w);
    struct walk walk;
    clients_walk_members(f->clients, members, &walk);
    for (const struct client *c; (c = walk_next(&walk));) {
        if (only.len == 0 || str_is(only, c->id))
            ask(req, s, c);
    }
    walk_end(&walk);
    close_one(s);
}
