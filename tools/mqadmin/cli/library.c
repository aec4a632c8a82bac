/* library.c - see library.h. */
#define MQADMIN_LIBRARY_C
#include "tools/mqadmin/cli/library.h"

#include "admin/messages/resend.h"
#include "common/protocol/codes.h"
#include "tools/mqadmin/cli/dry_run.h"

int admin_failed(const lmq_error *e, struct err *err)
{
    return err_set(err, ERR_IO, "%s", e->text);
}

lmq_options *admin_options(const struct admin *a)
{
    lmq_options *o = lmq_options_new();
    /* main.c has read these files, so their names are not too long. */
    ENSURE(!a->key_file || lmq_options_set(o, "accessKeyFile", a->key_file, NULL) == LMQ_OK);
    ENSURE(!a->tls_file || lmq_options_set(o, "tlsConfigFile", a->tls_file, NULL) == LMQ_OK);
    return o;
}

int admin_start_client(struct admin *a, enum client_mode mode, lmq_client **out, struct err *err)
{
    lmq_options *o = admin_options(a);
    int rc = 0;
    lmq_error e;
    /* The brokers' own maxMessageSize decides what an operator may send again. */
    ENSURE(lmq_options_set(o, "maxMessageSize", "15728640", NULL) == LMQ_OK);
    ENSURE(lmq_options_set(o, "batchMaxDelayMs", mode == CLIENT_BATCHING ? "1" : "0", NULL) == LMQ_OK);
    ENSURE(lmq_options_set(o, "batchMaxBytes", "8192", NULL) == LMQ_OK);
    if (lmq_options_set(o, "namesrvAddr", a->namesrv_text, &e) != LMQ_OK ||
        lmq_options_set(o, "enableMsgTrace", mode == CLIENT_TRACED ? "true" : "false", &e) != LMQ_OK ||
        lmq_client_new(o, out, &e) != LMQ_OK)
        rc = admin_failed(&e, err);
    lmq_options_free(o);
    return rc;
}

lmq_status admin_send(struct admin *a, lmq_producer *producer, lmq_message *m, lmq_send_result *sent,
                      lmq_error *e)
{
    size_t size;
    (void)lmq_message_body(m, &size);
    struct remoting_out q = request_with(SEND_MESSAGE, "topic", str_of(lmq_message_topic(m)));
    remoting_put_str(&q, "keys", str_of(lmq_message_keys(m)));
    remoting_put_i64(&q, "bytes", (int64_t)size);
    memset(sent, 0, sizeof *sent);
    return dry_run_passes(a, "(by route)", &q, STR("")) ? lmq_producer_send(producer, m, sent, e) : LMQ_OK;
}

lmq_status admin_send_async(const struct admin *a, lmq_producer *producer, const lmq_message *m,
                            lmq_send_callback callback, void *arg, lmq_error *e)
{
    ENSURE(a->verb->flags & VERB_CHANGES && !a->dry_run);
    return lmq_producer_send_async(producer, m, callback, arg, e);
}

lmq_status admin_send_batch(const struct admin *a, lmq_producer *producer, lmq_message *const *messages,
                            size_t count, lmq_error *e)
{
    ENSURE(a->verb->flags & VERB_CHANGES && !a->dry_run);
    lmq_send_result sent;
    return lmq_producer_send_batch(producer, messages, count, &sent, e);
}

int admin_start_producer(struct admin *a, enum client_mode mode, lmq_client **client, lmq_producer **producer,
                         struct err *err)
{
    lmq_error e;
    int rc = admin_start_client(a, mode, client, err);
    if (rc == 0 && lmq_producer_new(*client, "mqadmin_producer", producer, &e) != LMQ_OK)
        rc = admin_failed(&e, err);
    return rc;
}

int admin_send_copy(struct admin *a, const struct stored *found, lmq_send_result *sent, struct err *err)
{
    char topic[SITE_TOPIC_MAX];
    (void)str_copy(found->topic, topic, sizeof topic);
    lmq_message *m;
    lmq_client *client = NULL;
    lmq_producer *producer = NULL;
    lmq_error e;
    int rc = resend_copy(found, "", topic, STR(""), &m, err);
    rc = rc != 0 ? rc : admin_start_producer(a, CLIENT_PLAIN, &client, &producer, err);
    if (rc == 0 && admin_send(a, producer, m, sent, &e) != LMQ_OK)
        rc = admin_failed(&e, err);
    lmq_producer_free(producer);
    lmq_client_free(client);
    lmq_message_free(m);
    return rc;
}
