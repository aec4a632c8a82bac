/*
 * handle_verdict.c - a nameserver, which has no users, shows us an operator's request and asks whether it is allowed
 * (JUDGE_REQUEST; docs/internals/formats/remoting.md, nameserver/guard.h). Nothing is carried out here.
 */
#include "broker/cluster/routing/handlers.h"
#include "broker/pipeline/admission/admission.h"
#include "common/protocol/codes.h"

static int read_client(const struct remoting_cmd *cmd, union addr *client, struct err *err)
{
    char host[ADDR_HOST_MAX];
    uint16_t port;
    if (addr_split(remoting_str(cmd, FIELD_CLIENT_ADDRESS), host, sizeof host, &port) == 0 &&
        addr_numeric(host, port, client))
        return 0;
    return err_set(err, ERR_INVALID, FIELD_CLIENT_ADDRESS " is not of the form 10.0.0.1:4711");
}

static void give_verdict(const struct reply_to *to, struct admission *a, const struct remoting_cmd *asked,
                         const union addr *client)
{
    struct access_verdict v;
    if (!admission_verdict(a, asked, client, &v)) {
        reply_code(to, RC_SERVICE_NOT_AVAILABLE, "no leader has confirmed this replica's users and rules");
        return;
    }
    struct remoting_out out;
    reply_begin(to, &out, RC_SUCCESS, str_of(v.why));
    remoting_put_bool(&out, FIELD_ALLOWED, v.finding == FOUND_ALLOWED);
    if (v.user)
        remoting_put_str(&out, FIELD_USER, str_of(account_name(v.user)));
    reply_out(to, &out, NULL);
}

/* The key is checked here again, since aclPermissive lets strangers pass. They could try out secrets and addresses
 * without leaving a trace of it in the audit trail. */
void routing_handle_verdict(struct request *req)
{
    const struct front *f = ((const struct desk *)req->user)->contacts.f;
    struct str frame = req->cmd->body;
    struct remoting_cmd asked = {0};
    union addr client;
    struct err err;
    int rc = f->admission ? cluster_key_check(f->cluster_key, req->cmd, &err)
                          : err_set(&err, ERR_NO_PERMISSION,
                                    "this broker judges nothing: authenticationEnabled is false");
    rc = rc != 0 ? rc : read_client(req->cmd, &client, &err);
    rc = rc != 0 ? rc : remoting_decode((const uint8_t *)frame.p, frame.len, &asked, &err);
    if (rc == 0)
        give_verdict(&req->reply, f->admission, &asked, &client);
    else
        reply_err(&req->reply, &err);
    remoting_release(&asked);
}
