/* message.c - sendMessage, which goes through libledgermq. */

#include "common/base/escape.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cli/library.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/cluster/raft.h"

/* ---- sendMessage ---- */

static int make_message(struct admin *a, lmq_message **out, struct err *err)
{
    const char *body = admin_value(a, 'p');
    lmq_message *m = lmq_message_new(admin_value(a, 't'), body, strlen(body));
    lmq_status s = m ? LMQ_OK : LMQ_INVALID;
    if (s == LMQ_OK && admin_has(a, 'k'))
        s = lmq_message_set_keys(m, admin_value(a, 'k'));
    if (s == LMQ_OK && admin_has(a, 'c'))
        s = lmq_message_set_tag(m, admin_value(a, 'c'));
    int64_t queue;
    if (s == LMQ_OK && admin_has(a, 'b') && admin_has(a, 'i')) {
        int rc = admin_number(a, 'i', 0, 0, INT32_MAX, &queue, err);
        if (rc != 0) {
            lmq_message_free(m);
            return rc;
        }
        s = lmq_message_set_queue(m, admin_value(a, 'b'), (int32_t)queue);
    }
    if (s != LMQ_OK) {
        lmq_message_free(m);
        return err_set(err, ERR_INVALID,
                       "topic, body, key or tag is empty, too long, or has bytes that separate properties");
    }
    *out = m;
    return 0;
}

static void print_sent(const struct admin *a, const lmq_send_result *r)
{
    if (!a->json) {
        escape_printf("%-32s  %-4s  %-20s    %-32s  %s\n", "#Broker Name", "#QID", "#Send Result", "#MsgId",
                      "#OffsetMsgId");
        escape_printf("%-32s  %-4d  %-20s    %-32s  %s\n", r->broker, r->queue_id, "SEND_OK", r->message_id,
                      r->offset_id);
        return;
    }
    struct admin_out o;
    admin_out_begin(&o);
    jw_object(&o.w);
    jw_put_cstr(&o.w, "brokerName", r->broker);
    jw_put_i64(&o.w, "queueId", r->queue_id);
    jw_put_i64(&o.w, "queueOffset", r->queue_offset);
    jw_put_cstr(&o.w, "result", "SEND_OK");
    jw_put_cstr(&o.w, "msgId", r->message_id);
    jw_put_cstr(&o.w, "offsetMsgId", r->offset_id);
    jw_end_object(&o.w);
    admin_out_print(&o);
}

static int send_message(struct admin *a, struct err *err)
{
    lmq_message *m = NULL;
    lmq_client *client = NULL;
    lmq_producer *producer = NULL;
    if (admin_has(a, 'i') && !admin_has(a, 'b'))
        return err_set(err, ERR_INVALID, "-i (qid) wants -b (broker name)");
    bool traced;
    if (admin_bool(a, 'm', false, &traced, err) != 0)
        return ERR_INVALID;
    int rc = make_message(a, &m, err);
    rc = rc != 0 ? rc
                 : admin_start_producer(a, traced ? CLIENT_TRACED : CLIENT_PLAIN, &client, &producer, err);
    lmq_error e;
    char waiting[512];
    lmq_send_result result;
    if (rc == 0 && admin_send(a, producer, m, &result, &e) != LMQ_OK) {
        /* A group that is still waiting for its replicas has no topics yet. Say that, and
         * not that the topic is missing. */
        rc = admin_find_waiting(a, waiting, sizeof waiting) ? err_set(err, ERR_NO_ROUTE, "%s", waiting)
                                                            : admin_failed(&e, err);
    }
    if (rc == 0)
        print_sent(a, &result);
    lmq_producer_free(producer);
    lmq_client_free(client);
    lmq_message_free(m);
    return rc;
}

static const struct admin_verb send_message_verb = {
    "sendMessage",
    "Send a message",
    send_message,
    VERB_CHANGES | VERB_NAMESRV,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     {'p', "body", OPT_REQUIRED, "body, UTF-8"},
     {'k', "key", OPT_VALUE | LIST_BLANKS, "keys, separated by blanks"},
     {'c', "tags", OPT_VALUE, "tag"},
     {'b', "broker", OPT_VALUE, "broker name"},
     {'i', "qid", OPT_VALUE, "with -b: queue"},
     {'m', "msgTraceEnable", OPT_VALUE, "write a trace record of the send (false)"}}};

const struct admin_subject message_verbs = {"Sending", {&send_message_verb}};
