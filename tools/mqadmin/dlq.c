/*
 * dlq.c - dlqList, dlqResend, dlqExport: messages that a consumer group could not handle. They lie in the topic
 * %DLQ%group, and stay there whatever is done with them.
 *
 * dlqResend gives them back to that group alone, under their old ids: other groups have handled them, and this one may
 * have done half of the work. A payment must not be made twice by an operator who wants it to be made at last.
 *
 * `dlqResend -i all` remembers how far it came, as the offset of the tools' own consumer group on that topic: the next
 * `all` goes on from there. After one that was killed it repeats up to 32 messages, and leaves none out. With a filter
 * (-s, -b, -e) it begins there, too, but does not move the offset: that would pass over those that were left out. So
 * the same filter sends the same messages again.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "client/wire.h"
#include "common/base64.h"
#include "common/codes.h"
#include "common/json_put.h"
#include "common/jsonstr.h"
#include "common/mem.h"
#include "tools/mqadmin/ask.h"
#include "tools/mqadmin/library.h"
#include "tools/mqadmin/report.h"

#define SHOWN_DEFAULT 100
#define PULL_COUNT    32u

/* Which dead letters. */
#define DLQ_FILTER                                                                              \
    {'s', "subExpression", OPT_VALUE, "with these tags only: \"a || b\""},                      \
        {'b', "beginTimestamp", OPT_VALUE, "dead from here on, ms or yyyy-MM-dd#HH:mm:ss:SSS"}, \
        {'e', "endTimestamp", OPT_VALUE, "dead before, ms or yyyy-MM-dd#HH:mm:ss:SSS"}

struct letters {
    struct admin *a;
    const char *group;
    char topic[300], retries[300]; /* %DLQ%group and %RETRY%group */
    lmq_client *client;
    lmq_puller *puller;
    const char *tags; /* "*": any */
    int64_t begin_ms, end_ms;
    bool go_on;     /* behind those that were sent again */
    bool remembers; /* how far it came */
    int64_t left;   /* as many are wanted at most */
    /* What is done with each. */
    int (*take)(struct letters *l, const lmq_message *m, struct err *err);
    struct admin_out out; /* --json, or the line of a file */
    lmq_producer *producer;
    char *body; /* instead of the message's; NULL: its own */
    size_t body_len;
    FILE *file;
    int64_t exported, passed_over;
};

/* Where it was sent when it failed for the first time. */
static const char *first_topic(const lmq_message *m)
{
    return lmq_message_property(m, PROP_RETRY_TOPIC);
}

/* ---- reading ---- */

static bool has_filter(const struct admin *a)
{
    return admin_has(a, 's') || admin_has(a, 'b') || admin_has(a, 'e');
}

static int begin(struct letters *l, struct admin *a, struct err *err)
{
    lmq_error e;
    l->a = a;
    l->tags = admin_has(a, 's') ? admin_value(a, 's') : "*";
    int rc = admin_period(a, 'b', &l->begin_ms, &l->end_ms, err);
    if (rc != 0)
        return rc;
    l->group = admin_value(a, 'g');
    int len = snprintf(l->topic, sizeof l->topic, "%s%s", DLQ_PREFIX, l->group);
    if (len < 0 || (size_t)len >= sizeof l->topic)
        return err_set(err, ERR_INVALID, "no consumer group has a name of %zu bytes", strlen(l->group));
    snprintf(l->retries, sizeof l->retries, "%s%s", RETRY_PREFIX, l->group);
    rc = admin_start_client(a, &l->client, err);
    if (rc == 0 && lmq_puller_new(l->client, TOOLS_GROUP, &l->puller, &e) != LMQ_OK)
        rc = admin_failed(&e, err);
    return rc;
}

static void end(struct letters *l)
{
    lmq_producer_free(l->producer);
    lmq_puller_free(l->puller);
    lmq_client_free(l->client);
    free(l->body);
}

static lmq_status find_range(const struct letters *l, const lmq_queue *q, int64_t *from, int64_t *to,
                             lmq_error *e)
{
    int64_t sent;
    lmq_status s = lmq_puller_offset(l->puller, q, LMQ_OFFSET_MIN, from, e);
    if (s == LMQ_OK)
        s = lmq_puller_offset(l->puller, q, LMQ_OFFSET_MAX, to, e);
    if (s != LMQ_OK || !l->go_on)
        return s;
    s = lmq_puller_offset(l->puller, q, LMQ_OFFSET_COMMITTED, &sent, e);
    if (s == LMQ_OK && sent > *from)
        *from = sent;
    return s == LMQ_NOT_FOUND ? LMQ_OK : s;
}

/* *at moves on behind the last one that was taken. */
static int take_pulled(struct letters *l, const lmq_pulled *p, int64_t *at, struct err *err)
{
    for (size_t i = 0; i < lmq_pulled_count(p) && l->left > 0; i++) {
        const lmq_message *m = lmq_pulled_message(p, i);
        int64_t dead_ms = lmq_message_store_ms(m);
        int rc = dead_ms >= l->begin_ms && dead_ms < l->end_ms ? l->take(l, m, err) : 0;
        if (rc != 0)
            return rc;
        *at = lmq_message_queue_offset(m) + 1;
    }
    if (lmq_pulled_next_offset(p) > *at && l->left > 0)
        *at = lmq_pulled_next_offset(p);
    return 0;
}

static int read_queue(struct letters *l, const lmq_queue *q, struct err *err)
{
    int64_t at, to;
    lmq_error e;
    if (find_range(l, q, &at, &to, &e) != LMQ_OK)
        return admin_failed(&e, err);
    for (int rc = 0; at < to && l->left > 0;) {
        lmq_pulled *p;
        int64_t before = at;
        if (lmq_puller_pull(l->puller, q, l->tags, at, PULL_COUNT, 0, &p, &e) != LMQ_OK)
            return admin_failed(&e, err);
        rc = take_pulled(l, p, &at, err);
        lmq_pulled_free(p);
        if (l->remembers && at > before && admin_commit(l->a, l->puller, q, at, &e) != LMQ_OK)
            return rc != 0 ? rc : admin_failed(&e, err);
        if (rc != 0)
            return rc;
        if (at == before && l->left > 0)
            return err_set(err, ERR_IO, "offset %" PRId64 " of %s cannot be read", at, q->topic);
    }
    return 0;
}

static int read_all(struct letters *l, struct err *err)
{
    lmq_queue *queues;
    size_t count;
    lmq_error e;
    lmq_status s = lmq_puller_queues(l->puller, l->topic, &queues, &count, &e);
    if (s == LMQ_NO_ROUTE)
        return err_set(err, ERR_NOT_FOUND, "group %s has no dead letters: %s", l->group, e.text);
    if (s != LMQ_OK)
        return admin_failed(&e, err);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = read_queue(l, &queues[i], err);
    free(queues);
    return rc;
}

/* ---- dlqList, dlqExport ---- */

static void put_body(struct jw *w, const lmq_message *m)
{
    size_t size;
    const char *body = lmq_message_body(m, &size);
    if (jsonstr_is_utf8((struct str){body, size})) {
        jw_key(w, "body");
        jw_str(w, (struct str){body, size});
        return;
    }
    char *text = mem_new(BASE64_CHARS(size) + 1, 1);
    base64_write(body, size, text);
    jw_put_cstr(w, "bodyBase64", text);
    free(text);
}

static void put_letter(struct jw *w, const lmq_message *m)
{
    const char *name, *value;
    jw_object(w);
    jw_put_cstr(w, "offsetMsgId", lmq_message_offset_id(m));
    jw_put_cstr(w, "msgId", lmq_message_id(m));
    jw_put_cstr(w, "topic", first_topic(m));
    jw_put_i64(w, "reconsumeTimes", lmq_message_reconsume_times(m));
    jw_put_i64(w, "bornTimestamp", lmq_message_born_ms(m));
    jw_put_i64(w, "storeTimestamp", lmq_message_store_ms(m));
    jw_key(w, "properties");
    jw_object(w);
    for (size_t i = 0; (name = lmq_message_property_at(m, i, &value)); i++)
        jw_put_cstr(w, name, value);
    jw_end_object(w);
    put_body(w, m);
    jw_end_object(w);
}

static int list_letter(struct letters *l, const lmq_message *m, struct err *err)
{
    char time[32];
    size_t size;
    (void)err;
    l->left--;
    if (l->a->json) {
        put_letter(&l->out.w, m);
        return 0;
    }
    (void)lmq_message_body(m, &size);
    printf("%-32s  %-32s  %6d  %-24s  %8zu  %s\n", lmq_message_offset_id(m), first_topic(m),
           lmq_message_reconsume_times(m), admin_time(lmq_message_store_ms(m), time), size,
           lmq_message_keys(m));
    return 0;
}

static int dlq_list(struct admin *a, struct err *err)
{
    struct letters l = {.take = list_letter};
    int rc = admin_number(a, 'c', SHOWN_DEFAULT, 1, INT64_MAX, &l.left, err);
    if (rc != 0)
        return rc;
    admin_out_begin(&l.out);
    if (a->json)
        jw_array(&l.out.w);
    rc = begin(&l, a, err);
    if (rc == 0 && !a->json)
        printf("%-32s  %-32s  %6s  %-24s  %8s  %s\n", "#OffsetMsgId", "#Topic", "#Tries", "#Stored", "#Bytes",
               "#Keys");
    rc = rc != 0 ? rc : read_all(&l, err);
    if (a->json && rc == 0) {
        jw_end_array(&l.out.w);
        admin_out_print(&l.out);
    } else {
        bld_drop(&l.out.text);
    }
    end(&l);
    return rc;
}

static const struct admin_verb dlq_list_verb = {"dlqList",
                                                "List messages that a consumer group could not handle",
                                                dlq_list,
                                                VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
                                                {{'g', "consumerGroup", OPT_REQUIRED, "consumer group"},
                                                 DLQ_FILTER,
                                                 {'c', "messageNumber", OPT_VALUE, "at most so many (100)"}}};

static int export_letter(struct letters *l, const lmq_message *m, struct err *err)
{
    admin_out_begin(&l->out);
    put_letter(&l->out.w, m);
    bld_bytes(&l->out.text, "\n", 1);
    struct buf *line = bld_take(&l->out.text);
    bool written = line && fwrite(line->data, 1, line->len, l->file) == line->len;
    buf_unref(line);
    l->exported++;
    return written ? 0 : err_set(err, ERR_IO, "%s: %s", admin_value(l->a, 'o'), strerror(errno));
}

static int dlq_export(struct admin *a, struct err *err)
{
    struct letters l = {.take = export_letter, .left = INT64_MAX};
    const char *path = admin_value(a, 'o');
    int rc = begin(&l, a, err);
    if (rc == 0 && !(l.file = fopen(path, "w")))
        rc = err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    rc = rc != 0 ? rc : read_all(&l, err);
    if (l.file && fclose(l.file) != 0 && rc == 0)
        rc = err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    if (rc == 0)
        printf(a->json ? "{\"exported\":%" PRId64 "}\n" : "%" PRId64 " dead letters exported\n", l.exported);
    end(&l);
    return rc;
}

static const struct admin_verb dlq_export_verb = {"dlqExport",
                                                  "Write such messages to a file, one JSON object a line",
                                                  dlq_export,
                                                  VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
                                                  {{'g', "consumerGroup", OPT_REQUIRED, "consumer group"},
                                                   DLQ_FILTER,
                                                   {'o', "outputFile", OPT_REQUIRED, "path of the file"}}};

/* ---- dlqResend ---- */

/* How many ids there are in "id,id, ..."; `id` not NULL: how many are this one. */
static int64_t count_ids(const char *ids, const char *id)
{
    int64_t n = 0;
    for (struct str item; admin_next_item(&ids, ", ", &item);)
        n += !id || str_is(item, id);
    return n;
}

/* A message as it was sent, or with another body. NULL: it cannot be sent. */
static lmq_message *make_message(const struct letters *l, const lmq_message *m, const char *topic)
{
    lmq_message *copy = lmq_message_copy(m);
    const char *name, *value;
    if (copy && l->body) {
        lmq_message *edited = lmq_message_new(topic, l->body, l->body_len);
        for (size_t i = 0; edited && (name = lmq_message_property_at(copy, i, &value)); i++)
            (void)lmq_message_set_property(edited, name, value);
        if (edited)
            (void)lmq_message_set_flag(edited, lmq_message_flag(copy));
        lmq_message_free(copy);
        copy = edited;
    }
    if (copy)
        (void)lmq_message_set_topic(copy, topic);
    if (copy && str_starts(str_of(topic), RETRY_PREFIX)) {
        /* Its consumers want to know where the message comes from, and whether they have seen it. It has one queue,
         * where brokers put retries. */
        (void)lmq_message_set_property(copy, PROP_UNIQ_KEY, lmq_message_property(m, PROP_UNIQ_KEY));
        (void)lmq_message_set_property(copy, "ORIGIN_MESSAGE_ID",
                                       lmq_message_property(m, "ORIGIN_MESSAGE_ID"));
        if (first_topic(m)[0] != '\0')
            (void)lmq_message_set_property(copy, PROP_RETRY_TOPIC, first_topic(m));
        (void)lmq_message_set_queue(copy, lmq_message_broker(m), 0);
    }
    return copy;
}

/* Send it. ERR_INVALID, ERR_DAMAGED: this one can never be sent so. */
static int resend(const struct letters *l, const lmq_message *m, const char *topic, lmq_send_result *sent,
                  struct err *err)
{
    const char *id = lmq_message_offset_id(m);
    lmq_error e;
    if (topic[0] == '\0')
        return err_set(err, ERR_INVALID, "message %s does not say from which topic it came: give -t (topic)",
                       id);
    if (lmq_message_is_raw(m) && !l->body)
        return err_set(err, ERR_DAMAGED, "the body of message %s is damaged, or compressed in an unknown way",
                       id);
    lmq_message *copy = make_message(l, m, topic);
    if (!copy)
        return err_set(err, ERR_INVALID, "message %s cannot be sent to \"%s\"", id, topic);
    lmq_status s = admin_send(l->a, l->producer, copy, sent, &e);
    lmq_message_free(copy);
    return s == LMQ_OK ? 0 : admin_failed(&e, err);
}

static int resend_letter(struct letters *l, const lmq_message *m, struct err *err)
{
    const char *id = lmq_message_offset_id(m);
    const char *topic = admin_has(l->a, 't') ? admin_value(l->a, 't') : first_topic(m)[0] ? l->retries : "";
    lmq_send_result sent;
    if (!l->go_on && count_ids(admin_value(l->a, 'i'), id) == 0)
        return 0;
    int rc = resend(l, m, topic, &sent, err);
    if (l->go_on && (rc == ERR_INVALID || rc == ERR_DAMAGED)) { /* or no `all` would ever come behind it */
        fprintf(stderr, "mqadmin: passed over: %s\n", err->text);
        l->passed_over++;
        return 0;
    }
    if (rc != 0)
        return rc;
    l->left -= l->go_on ? 0 : 1;
    report_text(l->a, id);
    report_text(l->a, topic);
    report_text(l->a, sent.offset_id);
    return 0;
}

static int read_body(struct letters *l, const char *path, struct err *err)
{
    FILE *f = fopen(path, "rb");
    if (!f)
        return err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    l->body = mem_new(BODY_MAX + 1, 1);
    l->body_len = fread(l->body, 1, BODY_MAX + 1, f);
    bool failed = ferror(f);
    fclose(f);
    if (failed)
        return err_set(err, ERR_IO, "%s cannot be read", path);
    if (l->body_len == 0 || l->body_len > BODY_MAX)
        return err_set(err, ERR_INVALID, "%s: a body has 1 to %u bytes", path, BODY_MAX);
    return 0;
}

static int read_wishes(struct letters *l, const struct admin *a, struct err *err)
{
    const char *ids = admin_value(a, 'i');
    l->go_on = strcmp(ids, "all") == 0;
    l->remembers = l->go_on && !has_filter(a);
    l->left = l->go_on ? INT64_MAX : count_ids(ids, NULL);
    if (l->left == 0)
        return err_set(err, ERR_INVALID, "-i (msgId) wants offset message ids, or all");
    if (!l->go_on && has_filter(a))
        return err_set(err, ERR_INVALID, "-s, -b and -e choose among all: they want -i all");
    if (!admin_has(a, 'f'))
        return 0;
    if (l->left != 1)
        return err_set(err, ERR_INVALID, "-f (bodyFile) is for one message: give its id with -i");
    return read_body(l, admin_value(a, 'f'), err);
}

static int dlq_resend(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#Dead Letter", "deadOffsetMsgId", -32},
                                            {"#Topic", "topic", -32},
                                            {"#OffsetMsgId", "offsetMsgId", 0},
                                            {0}};
    struct letters l = {.take = resend_letter};
    lmq_error e;
    int rc = read_wishes(&l, a, err);
    rc = rc != 0 ? rc : begin(&l, a, err);
    if (rc == 0 && lmq_producer_new(l.client, "mqadmin_producer", &l.producer, &e) != LMQ_OK)
        rc = admin_failed(&e, err);
    if (rc == 0)
        report_table(a, NULL, columns);
    rc = rc != 0 ? rc : read_all(&l, err);
    if (rc == 0 && l.passed_over > 0)
        rc = err_set(err, ERR_INVALID, "%" PRId64 " dead letters were passed over", l.passed_over);
    if (rc == 0 && !l.go_on && l.left > 0)
        rc = err_set(err, ERR_NOT_FOUND,
                     "%" PRId64 " of these ids are not among the dead letters of group %s (dlqList)", l.left,
                     l.group);
    end(&l);
    return rc;
}

static const struct admin_verb dlq_resend_verb = {
    "dlqResend",
    "Give such messages to their consumer group again",
    dlq_resend,
    VERB_CHANGES | VERB_NAMESRV | VERB_OF_CLUSTER,
    {{'g', "consumerGroup", OPT_REQUIRED, "consumer group"},
     {'i', "msgId", OPT_REQUIRED,
      "offset message ids with commas; or all, behind those that \"all\" without a filter sent before"},
     DLQ_FILTER,
     {'t', "topic", OPT_VALUE, "to a topic instead, for all groups that read it"},
     {'f', "bodyFile", OPT_VALUE, "with one id: a file that has another body"}}};

const struct admin_subject dlq_verbs = {"Dead letters", {&dlq_list_verb, &dlq_resend_verb, &dlq_export_verb}};
