/*
 * handle_status.c - where the members of a consumer group are on a topic, in their own words (223). The leader asks all
 * of them at once (221). One that does not answer has an empty table: C++ clients never do.
 */
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/clients/remote_members.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/queue_key.h"

#define ASK_MS    2000u /* tools wait for 3 s or more */
#define NODES_MAX (RESET_QUEUES_MAX + 8)

struct survey {
    const struct front *f;
    const struct client_handlers *handlers;
    char group[GROUP_NAME_MAX + 1], topic[TOPIC_NAME_MAX + 1];
    char only[CLIENT_ID_MAX + 1]; /* this member; "": all */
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
    jw_put_object(w, q->client_id);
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

static bool on_remote_answer(void *ctx, const struct remoting_cmd *answer)
{
    on_answer(NULL, ctx, answer ? 0 : ERR_TIMEOUT, answer);
    return false;
}

static void ask(struct survey *s, const struct client *c, bool is_here)
{
    struct question *q = mem_new(1, sizeof *q);
    q->survey = s;
    memcpy(q->client_id, c->id, sizeof c->id);
    s->open++;
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, GET_CONSUMER_STATUS_FROM_CLIENT, 0, false);
    remoting_put_str(&out, "topic", str_of(s->topic));
    remoting_put_str(&out, "group", str_of(s->group));
    if (is_here)
        push_call(s->handlers->pushes, &c->handle, &out, STR(""), ASK_MS, on_answer, q);
    else
        remote_members_ask(s->f, str_of(s->group), c, &out, STR(""), ASK_MS, on_remote_answer, q);
}

/* Returns how many were asked. */
static uint32_t ask_members(struct survey *s, struct clients *table)
{
    const struct client_group *members = clients_group(table, CLIENT_CONSUMER, str_of(s->group));
    if (!members)
        return 0;
    uint32_t count = 0;
    struct walk walk;
    clients_walk_members(table, members, &walk);
    for (const struct client *c; (c = walk_next(&walk));) {
        if (!s->only[0] || strcmp(s->only, c->id) == 0) {
            ask(s, c, table == s->f->clients);
            count++;
        }
    }
    walk_end(&walk);
    return count;
}

static void on_members(void *ctx, struct clients *remote)
{
    struct survey *s = ctx;
    s->w = jw_of(&s->body);
    jw_object(&s->w);
    jw_put_object(&s->w, "consumerTable");
    uint32_t asked = ask_members(s, s->f->clients) + ask_members(s, remote);
    clients_free(remote);
    if (asked > 0) {
        close_one(s);
        return;
    }
    reply_code(&s->request->reply, RC_SYSTEM_ERROR, "no %sconsumer of group %s is online",
               s->only[0] ? "such " : "", s->group);
    gate_end(s->request);
    bld_drop(&s->body);
    free(s);
}

void handle_consumer_status(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    struct str only = remoting_str(req->cmd, "clientAddr");
    struct survey s = {.f = req->context, .handlers = handlers, .body = bld_of(FRONT_BODY_MAX), .open = 1};
    struct str topic = remoting_str(req->cmd, "topic");
    if (!topic_name_ok(topic) || !str_copy(topic, s.topic, sizeof s.topic) ||
        !str_copy(remoting_str(req->cmd, "group"), s.group, sizeof s.group) ||
        (only.len > 0 && !client_id_shorten(only, s.only))) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "topic, group or clientAddr is missing or not allowed");
        return;
    }
    s.request = gate_keep(req);
    remote_members_find(handlers->remote_members, str_of(s.group), on_members, mem_copy(&s, sizeof s));
}
