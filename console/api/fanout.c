/* fanout.c - see fanout.h. */
#include "console/api/fanout.h"

#include "common/base/mem.h"
#include "common/protocol/release.h"

#define FANOUT_MAX_BYTES (2u << 20) /* of all its answers: some 15,000 clients */
#define NODE_MIN_BYTES   5u         /* on average, in an honest answer */

struct fanout *fanout_new(const struct mirror *m, const struct census_topic *t)
{
    struct fanout *f = mem_new(1, sizeof *f + m->fleet.broker_count * sizeof f->targets[0]);
    for (uint32_t i = 0; i < m->fleet.broker_count; i++) {
        const struct broker *b = m->fleet.brokers[i];
        if (t && !census_share(t, &b->feed.source))
            continue;
        broker_route(b, &f->targets[f->count].broker);
        f->targets[f->count++].why = broker_why(b);
    }
    return f;
}

void fanout_prepare(struct api_request *rq)
{
    rq->carried = fanout_new(known_mirror(rq), NULL);
    rq->release = fanout_free;
}

void fanout_free(void *fanout)
{
    struct fanout *f = fanout;
    for (uint32_t i = 0; i < f->count; i++)
        json_free(f->targets[i].answer);
    free(f);
}

const char *fanout_why(const struct api_request *rq, int rc)
{
    if (rc == ERR_UNSUPPORTED)
        return "notSupported";
    if (rc != 0 && asker_was_denied(rq->asker))
        return "refused";
    return rc == ERR_TIMEOUT ? "silent" : rc == ERR_CLOSED ? "unreachable" : "malformed";
}

void fanout_ask(struct fanout *f, const struct api_request *rq, struct remoting_out *q)
{
    size_t bytes_left = FANOUT_MAX_BYTES;
    for (struct target *t = f->targets; t < f->targets + f->count; t++) {
        if (t->why)
            continue;
        struct answer answer = {0};
        struct err err;
        int rc = site_ask_group(request_site(rq), &t->broker, q, STR(""), &answer, &err);
        struct str body = answer_body(&answer);
        if (rc == 0 && body.len > bytes_left)
            t->why = "tooLarge";
        else if (rc == 0 && json_parse(body, (uint32_t)body.len / NODE_MIN_BYTES + 16, &t->answer, &err) == 0)
            bytes_left -= body.len;
        else if ((rc != ERR_NOT_FOUND && rc != ERR_NO_ROUTE) || asker_was_denied(rq->asker))
            t->why = fanout_why(rq, rc);
        answer_release(&answer);
    }
}

void fanout_end_rows(struct jw *w, const struct fanout *f)
{
    jw_end_array(w);
    fanout_end(w, f);
}

void fanout_end(struct jw *w, const struct fanout *f)
{
    jw_put_array(w, "missing");
    for (uint32_t i = 0; i < f->count; i++)
        known_write_missing(w, f->targets[i].broker.name, f->targets[i].why, 0);
    jw_end_array(w);
    jw_end_object(w);
}

void fanout_put_client(struct jw *w, const struct json *client, struct str address)
{
    char version[RELEASE_NAME_SIZE];
    jw_put_str(w, "id", json_get_str(client, "clientId"));
    jw_put_str(w, "address", address);
    if (put_unless_null(w, "user", json_get(client, "user")))
        jw_str(w, json_get_str(client, "user"));
    jw_put_str(w, "language", json_get_str(client, "language"));
    bool is_grpc = str_is(json_get_str(client, "protocol"), "grpc");
    jw_put_cstr(w, "version", is_grpc ? "gRPC" : release_name(json_get_i64(client, "version", 0), version));
    jw_put_cstr(w, "protocol", is_grpc ? "grpc" : "remoting");
}
