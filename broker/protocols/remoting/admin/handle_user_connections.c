/*
 * handle_user_connections.c - lists the connections to this replica on which a user has signed a request
 * (USER_CONNECTIONS). Admission sees every request, so the list also has clients that send no heartbeats.
 */
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/runtime/pieces.h"

#define CLIENTS_AT_ONCE 256u /* One piece of the answer looks at so many. */

/* Any replica answers for itself, so the gate keeps no record of the request, which answer.h would need. */
struct listing {
    const struct front *f;
    struct reply_to reply;
    char user[ACCOUNT_NAME_MAX + 1];
    struct walk walk;
    struct piecework work;
    struct bld body;
    struct jw w;
};

static void write_connection(struct listing *l, const struct signed_connection *c)
{
    char address[ADDR_TEXT_MAX];
    addr_text(&c->peer, address);
    const char *client_id = clients_id_of(l->f->clients, c->handle.id);
    bool is_remoting = c->handle.ops == client_handle_of_conn(l->f->loop, c->handle.id).ops;
    jw_object(&l->w);
    jw_put_cstr(&l->w, "clientAddr", address);
    jw_put_cstr(&l->w, "protocol", is_remoting ? "remoting" : "grpc");
    if (client_id)
        jw_put_cstr(&l->w, "clientId", client_id);
    jw_put_u64(&l->w, "lastRequestTimestamp", clock_wall_ms() - (loop_now_ms(l->f->loop) - c->signed_ms));
    jw_end_object(&l->w);
}

static void drop(void *arg)
{
    struct listing *l = arg;
    walk_end(&l->walk);
    bld_drop(&l->body);
    free(l);
}

static bool write_piece(void *arg)
{
    struct listing *l = arg;
    for (uint32_t i = 0; i < CLIENTS_AT_ONCE && walk_peek(&l->walk); i++) {
        struct signed_connection c;
        if (admission_next_connection(&l->walk, l->user, &c))
            write_connection(l, &c);
    }
    if (walk_peek(&l->walk))
        return true;
    jw_end_array(&l->w);
    jw_end_object(&l->w);
    reply_body(&l->reply, &l->body);
    drop(l);
    return false;
}

void handle_user_connections(struct request *req)
{
    const struct front *f = req->context;
    struct str user = remoting_str(req->cmd, "username");
    if (!account_name_ok(user)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "username is missing or no valid name");
        return;
    }
    if (!f->admission) {
        reply_code(&req->reply, RC_ILLEGAL_OPERATION,
                   "connections have no users, because authenticationEnabled is false");
        return;
    }
    struct listing *l = mem_new(1, sizeof *l);
    *l = (struct listing){.f = f,
                          .reply = req->reply,
                          .work = {.next = write_piece, .drop = drop, .arg = l, .client = req->handle.id},
                          .body = bld_of(FRONT_BODY_MAX)};
    ENSURE(str_copy(user, l->user, sizeof l->user));
    admission_walk_connections(f->admission, &l->walk);
    l->w = jw_of(&l->body);
    jw_object(&l->w);
    jw_put_array(&l->w, "connections");
    pieces_start(f->pieces, &l->work);
}
