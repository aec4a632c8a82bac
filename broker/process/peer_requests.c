/* peer_requests.c - passes a request from another replica to its handler. */
#include "broker/process/peer_requests.h"

#include "broker/messaging/produce/reply_push.h"
#include "broker/messaging/transaction/elsewhere.h"
#include "broker/pipeline/clients/address_clients.h"
#include "broker/pipeline/clients/around.h"
#include "broker/pipeline/clients/go_polls.h"
#include "broker/pipeline/clients/member_copies.h"
#include "broker/pipeline/clients/remote_members.h"
#include "broker/pipeline/replica/freshness.h"
#include "broker/pipeline/replica/replica_drain.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/protocols/remoting/peer_subscriptions.h"
#include "broker/storage/retention/agreement.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/protocol/codes.h"

#define BROKER(module, handler, routing)
#define ROUTING(handler)
#define PEER(module, handler) .fn = (handler), .offset = offsetof(struct modules, module)
#define NO_BROKER

struct peer_row {
    int32_t code;
    request_fn fn;
    size_t offset; /* of its module in struct modules */
};

/* Returns the row for a request of around.h, freshness.h or peer_subscriptions.h, or NULL. */
static const struct peer_row *row_of(int32_t code)
{
    static const struct peer_row rows[] = {
        {.code = HEART_BEAT,
         PEER(client_handlers, peer_subscriptions_receive)}, /* Its row has the handler for clients. */
#define REQUEST(name, number, broker, ...) {.code = (name), broker},
#include "common/protocol/requests.def"
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (rows[i].code == code)
            return rows[i].fn ? &rows[i] : NULL;
    return NULL;
}

void peer_request_serve(struct modules *m, dl_peer_t from, uint64_t ticket, const struct dl_relay *relay)
{
    struct front *f = &m->f;
    struct dl_transport *t = f->transport;
    struct remoting_cmd cmd = {0};
    struct remoting_out out;
    struct buf *answer = NULL;
    struct err err;
    int rc = remoting_decode((const uint8_t *)relay->frame.p, relay->frame.len, &cmd, &err);
    const struct peer_row *row = rc == 0 ? row_of(cmd.code) : NULL;
    if (row) {
        struct request req = {.cmd = &cmd,
                              .frame = relay->frame,
                              .reply = around_reply_to(f, ticket),
                              .context = f,
                              .user = modules_at(m, row->offset)};
        row->fn(&req);
        remoting_release(&cmd);
        return;
    }
    if (rc != 0 || !elsewhere_take(m->elsewhere, from, &cmd, relay->frame))
        rc = ERR_MALFORMED;
    if (rc == 0) {
        remoting_response(&out, &cmd, RC_SUCCESS, (struct str){NULL, 0});
        rc = remoting_encode(&out, NULL, 0, &answer);
    }
    t->relay_reply(t->impl, ticket, rc, answer, NULL);
    remoting_release(&cmd);
}
