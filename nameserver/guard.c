/* guard.c - see guard.h. */
#include "nameserver/guard.h"

#include <stdio.h>

#include "common/auth/signature.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define LINE_IDLE_MS   60000u
#define LOG_EVERY_MS   1000u
#define USER_MAX_BYTES 256u

/* An operator's request, while brokers are asked. They are chosen at the start, since routes change meanwhile. */
struct waiting {
    LIST_ENTRY(waiting) link;
    struct guard *g;
    const struct dispatch_row *row;
    struct request req; /* without cmd and conn; its frame lies in `frame` */
    char peer[ADDR_TEXT_MAX];
    char brokers[GUARD_ASKED_MAX][ROUTES_NAME_MAX + 1];
    uint32_t broker_count, asked;
    bool may_be_judged_later; /* A broker was out of reach, or not ready. */
    char frame[];
};

/* Every request that is checked ends here. `user` is its proven sender, or NULL. Without `fault` it is allowed. */
static void conclude(struct guard *g, struct request *req, const struct dispatch_row *row, const char *user,
                     const struct err *fault)
{
    bool passes = !fault || g->settings->acl_permissive;
    struct audit_judgement judgement = {.verdict = AUDIT_ALLOWED, .request = row->name, .user = user};
    if (fault) {
        judgement.verdict = passes ? AUDIT_TOLERATED : AUDIT_REFUSED;
        judgement.why = fault->text;
        g->refused++;
        LOG_WARN_EVERY(LOG_EVERY_MS, "no permission", "request=%s peer=%s refused=%s cause=\"%s\"", row->name,
                       conn_peer(req->conn), passes ? "false" : "true", fault->text);
    }
    audit_request(g->audit, req, &judgement);
    if (passes)
        row->fn(req);
    else
        reply_err(&req->reply, fault);
}

/* ---- asking brokers ---- */

/* Handlers use the connection, so the request of a client that has left is dropped. */
static void end_waiting(struct waiting *w, const char *user, const struct err *fault)
{
    struct request *req = &w->req;
    struct remoting_cmd cmd = {0};
    struct err err;
    /* It has been read once before. */
    ENSURE(remoting_decode((const uint8_t *)req->frame.p, req->frame.len, &cmd, &err) == 0);
    req->cmd = &cmd;
    req->conn = conn_by_id(w->g->lines.loop, req->reply.conn_id);
    if (req->conn)
        conclude(w->g, req, w->row, user, fault);
    remoting_release(&cmd);
    LIST_REMOVE(w, link);
    free(w);
}

static void ask_next(struct waiting *w);

static void on_answer(void *arg, int failed, const struct remoting_cmd *answer)
{
    struct waiting *w = arg;
    struct str words = failed ? str_of(err_text(failed)) : answer->remark;
    struct err fault;
    w->may_be_judged_later |=
        failed || answer->code == RC_SERVICE_NOT_AVAILABLE || answer->code == RC_SYSTEM_BUSY;
    if (!failed && answer->code == RC_SUCCESS && remoting_has(answer, FIELD_ALLOWED)) {
        char user[USER_MAX_BYTES];
        bool has_user =
            remoting_has(answer, FIELD_USER) && str_copy(remoting_str(answer, FIELD_USER), user, sizeof user);
        err_set(&fault, ERR_NO_PERMISSION, "%.*s (request from %s, judged by %s)", (int)words.len, words.p,
                w->peer, w->brokers[w->asked - 1]);
        end_waiting(w, has_user ? user : NULL,
                    remoting_bool_or(answer, FIELD_ALLOWED, false) ? NULL : &fault);
    } else if (w->asked < w->broker_count && !w->g->closed) {
        ask_next(w);
    } else {
        err_set(&fault, w->may_be_judged_later ? ERR_NOT_LEADER : ERR_NO_PERMISSION,
                "no broker has said whether this is allowed; the last one asked, %s: %.*s",
                w->brokers[w->asked - 1], (int)words.len, words.p);
        end_waiting(w, NULL, &fault);
    }
}

static void ask_next(struct waiting *w)
{
    struct remoting_out out;
    remoting_request(&out, REMOTING_BINARY, JUDGE_REQUEST, 0, false);
    remoting_put_str(&out, FIELD_CLIENT_ADDRESS, str_of(w->peer));
    lines_send(&w->g->lines, str_of(w->brokers[w->asked++]), &out, w->req.frame, GUARD_ASK_MS, on_answer, w);
}

static int check_room(const struct guard *g, const struct request *req, struct err *err)
{
    if (req->frame.len > GUARD_FRAME_MAX_BYTES)
        return err_set(err, ERR_NO_PERMISSION,
                       "an operator's request may have %u bytes, and this one has %zu", GUARD_FRAME_MAX_BYTES,
                       req->frame.len);
    uint32_t all = 0, same = 0;
    const struct waiting *w;
    LIST_FOREACH(w, &g->waiting, link) {
        all++;
        same += w->req.reply.conn_id == req->reply.conn_id;
    }
    if (all == GUARD_WAITING_MAX || same == GUARD_CONN_WAITING_MAX)
        return err_set(err, ERR_BUSY,
                       "%u requests wait for a broker's verdict, %u of them on this connection", all, same);
    return 0;
}

/* 0: on_answer follows, or has been called already. */
static int ask_brokers(struct guard *g, const struct request *req, const struct dispatch_row *row,
                       struct err *err)
{
    if (signature_access_key(req->cmd).len == 0)
        return err_set(err, ERR_NO_PERMISSION,
                       "this nameserver takes %s only with an AccessKey and a signature", row->name);
    int rc = check_room(g, req, err);
    if (rc != 0)
        return rc;
    const char *brokers[GUARD_ASKED_MAX];
    uint32_t count = routes_some_addresses(g->routes, brokers, GUARD_ASKED_MAX);
    if (count == 0)
        return err_set(err, ERR_NOT_LEADER, "no broker is registered that could say whether this is allowed");
    struct waiting *w = mem_new(1, sizeof *w + req->frame.len);
    *w = (struct waiting){.g = g, .row = row, .broker_count = count};
    w->req = *req;
    w->req.frame.p = w->frame;
    memcpy(w->frame, req->frame.p, req->frame.len);
    snprintf(w->peer, sizeof w->peer, "%s", conn_peer(req->conn));
    for (uint32_t i = 0; i < count; i++)
        snprintf(w->brokers[i], sizeof w->brokers[i], "%s", brokers[i]);
    LIST_INSERT_HEAD(&g->waiting, w, link);
    ask_next(w);
    return 0;
}

/* ---- the door ---- */

void guard_run(struct guard *g, struct request *req, const struct dispatch_row *row)
{
    struct err fault;
    if (!g->settings->authentication || row->flags & BY_ANYBODY) {
        audit_request(g->audit, req, &(struct audit_judgement){.request = row->name});
        row->fn(req);
    } else if (row->flags & BY_OPERATORS && !cluster_key_is_claimed(g->key, req->cmd)) {
        if (ask_brokers(g, req, row, &fault) != 0)
            conclude(g, req, row, NULL, &fault);
    } else {
        int rc = row->flags & BY_BROKERS
                     ? cluster_key_check(g->key, req->cmd, &fault)
                     : err_set(&fault, ERR_NO_PERMISSION, "brokers may not send %s", row->name);
        conclude(g, req, row, NULL, rc != 0 ? &fault : NULL);
    }
}

int guard_read_key(const struct settings *s, struct cluster_key **out, struct err *err)
{
    int rc = cluster_key_new(&s->cluster_key, out, err);
    if (rc == 0 && s->authentication && !*out)
        return err_set(
            err, ERR_INVALID,
            "authenticationEnabled: no broker could register, since neither "
            "innerClientAuthenticationCredentials nor innerClientAuthenticationCredentialsFile is set");
    return rc;
}

int guard_open(struct guard *g, struct loop *loop, struct err *err)
{
    int rc = guard_read_key(g->settings, &g->key, err);
    g->lines = (struct lines){.loop = loop, .key = g->key};
    return rc;
}

void guard_hang_up(struct guard *g)
{
    uint64_t now_ms = loop_now_ms(g->lines.loop);
    lines_close_older(&g->lines, now_ms > LINE_IDLE_MS ? now_ms - LINE_IDLE_MS : 0);
}

void guard_close(struct guard *g)
{
    g->closed = true;
    lines_close_older(&g->lines, UINT64_MAX);
    cluster_key_free(g->key);
}
