/*
 * handle_reading.c - an operator says whether a group may read a topic (353), and how (401). Follows RocketMQ's
 * AdminBrokerProcessor and QueryAssignmentProcessor.
 */
#include "broker/clients/forms.h"
#include "broker/remoting/handlers.h"
#include "broker/request/gate.h"
#include "broker/service/level.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/unsupported.h"
#include "proto/command.pb-c.h"

#define MODE_NODES_MAX 100u

static void reply_readable(const struct reply_to *to, const Ledgermq__Command__BanPut *ban)
{
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_cstr(&w, "group", ban->group);
    jw_put_cstr(&w, "topic", ban->topic);
    jw_put_bool(&w, "readable", !ban->banned);
    jw_end_object(&w);
    reply_body(to, &body);
}

static void on_ban(struct pending *p, int err, const struct dl_entry *e, const struct state_result *r)
{
    if (err || r->code != 0) {
        gate_reply_result(p, err, e, r);
        return;
    }
    Ledgermq__Command__BanPut *ban =
        ledgermq__command__ban_put__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
    ENSURE(ban);
    reply_readable(&p->reply, ban);
    ledgermq__command__ban_put__free_unpacked(ban, NULL);
}

/* Without the field "readable" it only asks. */
void handle_group_forbidden(struct request *req)
{
    const struct front *f = req->user;
    char group[GROUP_NAME_MAX + 1], topic[TOPIC_NAME_MAX + 1];
    if (!str_copy(remoting_str(req->cmd, "group"), group, sizeof group) ||
        !str_copy(remoting_str(req->cmd, "topic"), topic, sizeof topic) || !group[0] || !topic[0]) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "group or topic is missing or too long");
        return;
    }
    const struct topic *t = state_topic(f->state, str_of(topic));
    Ledgermq__Command__BanPut ban = LEDGERMQ__COMMAND__BAN_PUT__INIT;
    ban.group = group;
    ban.topic = topic;
    if (!remoting_has(req->cmd, "readable")) {
        ban.banned = t && state_banned(f->state, str_of(group), t);
        reply_readable(&req->reply, &ban);
    } else if (level_require(req, LEVEL_SEARCH, "forbidding a topic to a group")) {
        ban.banned = !remoting_bool_or(req->cmd, "readable", true);
        gate_propose(req, CMD_BAN_PUT, propose_pack(f->proposals, &ban.base), on_ban);
    }
}

/* Every group has the mode PULL, so there is nothing to store. */
void handle_consume_mode(struct request *req)
{
    struct json_doc *doc;
    struct err err;
    if (json_parse(req->cmd->body, MODE_NODES_MAX, &doc, &err) != 0)
        reply_err(&req->reply, &err);
    else if (str_is(json_get_str(json_root(doc), "mode"), "PULL"))
        reply_ok(&req->reply);
    else
        reply_code(&req->reply, RC_NOT_SUPPORTED, "%s", unsupported_reason(POP_MESSAGE));
    json_free(doc);
}
