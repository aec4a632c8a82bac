/*
 * handle_brokers.c - what other brokers send (REPLICA_REPORT; 103, 104 and 322 when they have us in namesrvAddr), and
 * what operators would change at a nameserver.
 */
#include "broker/cluster/routing/handlers.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

void routing_handle_report(struct request *req)
{
    struct desk *desk = req->user;
    contacts_answer(&desk->contacts, &req->reply, req->cmd->body, false);
}

/* A broker that has us in its namesrvAddr registers here. We only note who it is: its topics are asked for when a
 * client wants them. */
void routing_handle_register(struct request *req)
{
    struct desk *desk = req->user;
    struct card card = {.cluster = remoting_str(req->cmd, "clusterName"),
                        .broker = remoting_str(req->cmd, "brokerName"),
                        .address = remoting_str(req->cmd, "brokerAddr")};
    struct err err;
    if (card_check(&card, &err) != 0) {
        routing_reply_code(&req->reply, false, RC_SYSTEM_ERROR, "%s", err.text);
        return;
    }
    bool is_replica = !str_eq(card.address, remoting_str(req->cmd, "groupAddress"));
    if (is_replica && contacts_refresh(&desk->contacts))
        contacts_introduce(&desk->contacts, &card);
    routing_handle_nothing(req);
}

/* A broker that leaves, and a topic that is deleted, are missing in the next survey anyway. */
void routing_handle_nothing(struct request *req)
{
    struct bld none = bld_of(0);
    routing_reply_body(&req->reply, false, &none);
}

void routing_handle_refused(struct request *req)
{
    routing_reply_code(&req->reply, false, RC_NOT_SUPPORTED,
                       "request code %d not supported: this is a broker, and only a nameserver has that",
                       req->cmd->code);
}

/* ---- a group is gone for good: all brokers are told ---- */

struct forgetting {
    struct desk *desk;
    struct reply_to reply;
    struct question question;
    bool was_known;
    char broker[ROUTES_NAME_MAX + 1];
};

static void end_forgetting(void *arg, const struct view *view)
{
    struct forgetting *fg = arg;
    struct bld none = bld_of(0);
    if (fg->was_known)
        routing_reply_body(&fg->reply, view && view->whole, &none);
    else if (view)
        routing_reply_code(&fg->reply, false, RC_QUERY_NOT_FOUND, "no broker that is down is named %s",
                           fg->broker);
    else
        routing_reply_not_ready(&fg->reply);
    fg->desk->errands--;
    free(fg);
}

/* The others are told even if we do not know the group: one of them may have been down the last time. */
static void on_looked(void *arg, const struct view *view)
{
    struct forgetting *fg = arg;
    struct contacts *c = &fg->desk->contacts;
    if (!view || view_has_group(view, str_of(fg->broker))) {
        end_forgetting(fg, view);
        return;
    }
    fg->question.forget = str_of(fg->broker);
    fg->was_known = roster_forget(&c->roster, fg->question.forget);
    if (fg->was_known)
        LOG_INFO("broker forgotten", "broker=%s", fg->broker);
    survey_start(c, &fg->question, end_forgetting, fg);
}

void routing_handle_forget(struct request *req)
{
    struct desk *desk = req->user;
    if (desk->errands == DESK_ERRANDS_MAX) {
        routing_reply_busy(&req->reply);
        return;
    }
    struct forgetting *fg = mem_new(1, sizeof *fg);
    *fg = (struct forgetting){.desk = desk, .reply = req->reply};
    desk->errands++;
    if (!str_copy(remoting_str(req->cmd, "brokerName"), fg->broker, sizeof fg->broker))
        fg->broker[0] = '\0'; /* no group has either name */
    survey_start(&desk->contacts, &fg->question, on_looked, fg);
}
