/* query.c - verbs that look for messages: by id, by key, by their place in a queue. */
#include <inttypes.h>
#include <stdlib.h>

#include "admin/messages/find.h"
#include "admin/messages/jsonl.h"
#include "admin/messages/resend.h"
#include "admin/operations.h"
#include "common/base/escape.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/compress.h"
#include "tools/mqadmin/cli/library.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/messages/transfer.h"
#include "tools/mqadmin/topics/survey.h"

#define KEYS_SHOWN   64
#define COPIES_SHOWN 1000u /* of one id */
#define ID_MAX       256

/* ---- one message in full ---- */

static const char *property(const struct stored *m, const char *key, char text[1024])
{
    (void)str_copy(message_property(m->properties, key), text, 1024);
    return text[0] != '\0' ? text : "null";
}

static void print_properties(const struct stored *m)
{
    struct str left = m->properties, key, value;
    const char *between = "";
    escape_printf("%-20s {", "Properties:");
    while (props_next(&left, &key, &value)) {
        escape_printf("%s%.*s=%.*s", between, (int)key.len, key.p, (int)value.len, value.p);
        between = ", ";
    }
    printf("}\n");
}

static void print_stored(const struct admin *a, const char *id, const struct stored *m)
{
    escape_printf("%-20s %s\n", "OffsetID:", id);
    escape_printf("%-20s %.*s\n", "Topic:", (int)m->topic.len, m->topic.p);
    char text[1024];
    escape_printf("%-20s [%s]\n", "Tags:", property(m, "TAGS", text));
    escape_printf("%-20s [%s]\n", "Keys:", property(m, "KEYS", text));
    escape_printf("%-20s %d\n", "Queue ID:", m->queue_id);
    escape_printf("%-20s %" PRId64 "\n", "Queue Offset:", m->queue_offset);
    escape_printf("%-20s %" PRId64 "\n", "CommitLog Offset:", m->physical_offset);
    escape_printf("%-20s %d\n", "Reconsume Times:", m->reconsume_times);
    char time[32];
    escape_printf("%-20s %s\n", "Born Timestamp:", admin_time(m->born_ms, time));
    escape_printf("%-20s %s\n", "Store Timestamp:", admin_time(m->store_ms, time));
    char host[HOST_TEXT_MAX];
    stored_host(m->born_ip, m->born_ip_len, m->born_port, host);
    escape_printf("%-20s %s\n", "Born Host:", host);
    stored_host(m->store_ip, m->store_ip_len, m->store_port, host);
    escape_printf("%-20s %s\n", "Store Host:", host);
    escape_printf("%-20s %d\n", "System Flag:", m->sys_flag);
    print_properties(m);
    if (admin_has(a, 'f')) {
        escape_printf("%-20s ", "Message Body:");
        escape_write(stdout, m->body);
        putchar('\n');
    } else {
        escape_printf("%-20s %zu\n", "Message Body Size:", m->body.len);
    }
}

static void put_stored(struct jw *w, const char *id, const struct stored *m)
{
    struct str left = m->properties, key, value;
    jw_object(w);
    jw_put_cstr(w, "offsetMsgId", id);
    jw_put_str(w, "topic", m->topic);
    jw_put_i64(w, "queueId", m->queue_id);
    jw_put_i64(w, "queueOffset", m->queue_offset);
    jw_put_i64(w, "commitLogOffset", m->physical_offset);
    jw_put_i64(w, "reconsumeTimes", m->reconsume_times);
    jw_put_i64(w, "bornTimestamp", m->born_ms);
    jw_put_i64(w, "storeTimestamp", m->store_ms);
    char host[HOST_TEXT_MAX];
    stored_host(m->born_ip, m->born_ip_len, m->born_port, host);
    jw_put_cstr(w, "bornHost", host);
    stored_host(m->store_ip, m->store_ip_len, m->store_port, host);
    jw_put_cstr(w, "storeHost", host);
    jw_put_i64(w, "sysFlag", m->sys_flag);
    jw_put_object(w, "properties");
    while (props_next(&left, &key, &value)) {
        jw_key_str(w, key);
        jw_str(w, value);
    }
    jw_end_object(w);
    jw_put_str(w, "body", m->body);
    jw_end_object(w);
}

/* ---- one message, given to a consumer ---- */

#define DIRECT_OPTIONS                                                                        \
    {'g', "consumerGroup", OPT_VALUE, "with -d: have a member of this group consume it now"}, \
        {'d', "clientId", OPT_VALUE, "that member"}

static void print_consumed(struct admin *a, const struct json *result)
{
    struct str outcome = resend_outcome(result), remark = json_get_str(result, "remark");
    remark = remark.p ? remark : STR("null");
    report_field(a, "ConsumeMessageDirectlyResult ", NULL);
    report_fmt(a, "[order=%s, autoCommit=%s, consumeResult=%.*s, remark=%.*s, spentTimeMills=%" PRId64 "]",
               json_get_bool(result, "order", false) ? "true" : "false",
               json_get_bool(result, "autoCommit", true) ? "true" : "false", (int)outcome.len, outcome.p,
               (int)remark.len, remark.p, json_get_i64(result, "spentTimeMills", 0));
}

/* One replica is asked, once: after a lost answer the message may have been consumed. */
static int consume_directly(struct admin *a, const char *id, struct str topic, struct admin_out *json,
                            struct err *err)
{
    if (!admin_has(a, 'g') || !admin_has(a, 'd'))
        return err_set(err, ERR_INVALID, "-g and -d go together");
    struct route_broker b;
    uint64_t position;
    int rc = find_place(a->site, id, &b, &position, err);
    if (rc != 0)
        return rc;
    struct remoting_out q;
    resend_directly(&q, str_of(id), topic, str_of(admin_value(a, 'g')), str_of(admin_value(a, 'd')));
    if (a->dry_run) /* there is no answer to read */
        return site_ask_address(a->site, b.replicas[0].address, &q, STR(""), NULL, err);
    struct json_doc *doc;
    asker_wait_for(a->site.asker, CONSUMER_ANSWER_MS);
    rc = site_address_json(a->site, b.replicas[0].address, &q, &doc, err);
    if (rc == 0 && a->json)
        jw_node(&json->w, json_root(doc));
    else if (rc == 0)
        print_consumed(a, json_root(doc));
    json_free(doc);
    return rc;
}

/* ---- one message, sent again ---- */

static int send_again(struct admin *a, const char *id, const struct stored *m, struct admin_out *json,
                      struct err *err)
{
    if (str_starts(m->topic,
                   RETRY_PREFIX)) /* the copy would go to the first topic, and so to all its groups */
        return err_set(err, ERR_INVALID, "message %s is one group's retry: have it consumed with -g and -d",
                       id);
    lmq_send_result sent;
    int rc = admin_send_copy(a, m, &sent, err);
    if (rc != 0)
        return rc;
    report_note(a, "originalMsgId=%s SendResult [sendStatus=SEND_OK, msgId=%s, offsetMsgId=%s]\n", id,
                sent.message_id, sent.offset_id);
    jw_object(&json->w);
    jw_put_cstr(&json->w, "originalMsgId", id);
    jw_put_cstr(&json->w, "msgId", sent.message_id);
    jw_put_cstr(&json->w, "offsetMsgId", sent.offset_id);
    jw_end_object(&json->w);
    return 0;
}

/* ---- what was found ---- */

static int show(struct admin *a, struct stored m, bool again, struct admin_out *json, struct err *err)
{
    char id[OFFSET_ID_MAX + 1];
    stored_offset_id(&m, id);
    if (m.damaged)
        return err_set(err, ERR_DAMAGED, "the body of message %s does not fit its CRC", id);
    if (admin_has(a, 'g') || admin_has(a, 'd'))
        return consume_directly(a, id, m.topic, json, err);
    if (again)
        return send_again(a, id, &m, json, err);
    struct charset *charset;
    if (transfer_charset(a, 'f', &charset, err) != 0)
        return ERR_INVALID;
    struct buf *plain = NULL;
    if (m.sys_flag & SYS_COMPRESSED &&
        body_inflate(m.sys_flag, m.body.p, m.body.len, ADMIN_BODY_MAX, &plain) == 0)
        m.body = buf_str(plain);
    struct buf *decoded = charset_decode(charset, &m.body);
    if (a->json)
        put_stored(&json->w, id, &m);
    else
        print_stored(a, id, &m);
    buf_unref(decoded);
    buf_unref(plain);
    return 0;
}

typedef int finder(struct admin *a, const char *item, struct admin_out *json, struct err *err);

/* Call `find` for each item of a list with commas. */
static int show_each(struct admin *a, const char *list, finder *find, struct err *err)
{
    int rc = 0;
    struct admin_out json;
    admin_out_begin(&json);
    jw_array(&json.w);
    for (const char *p = list; rc == 0 && *p != '\0'; p += strspn(p, ", ")) {
        char item[ID_MAX];
        size_t len = strcspn(p, ", ");
        if (!str_copy((struct str){p, len}, item, sizeof item))
            rc = err_set(err, ERR_INVALID, "\"%.40s...\" is longer than %d bytes", p, ID_MAX - 1);
        else
            rc = find(a, item, &json, err);
        p += len;
    }
    jw_end_array(&json.w);
    if (rc == 0 && a->json)
        admin_out_print(&json);
    else
        bld_drop(&json.text);
    return rc;
}

#define BODY_OPTION \
    {'f', "bodyFormat", OPT_VALUE, "print the body, which is in this charset, such as UTF-8 or GBK"}
#define CLUSTER_OPTION \
    {'c', "cluster", OPT_UNUSED, NO_EFFECT "the topic or the id says which brokers are asked"}

/* ---- queryMsgByUniqueKey, queryMsgById ---- */

/* A sender that got no answer may have sent it again, so there can be several. Release `s` in any case. */
static int find_copies(struct admin *a, const char *id, struct search *s, struct err *err)
{
    s->topic = admin_value(a, 't');
    s->key = id;
    s->unique = true;
    s->max = COPIES_SHOWN;
    int rc = find_by_key(a->site, NULL, s, err);
    if (s->count > 0 && !admin_has(a, 'a')) /* one is enough, even if another group has not answered */
        return 0;
    if (rc == 0 && s->count == 0)
        rc = err_set(err, ERR_NOT_FOUND, "topic %s has no message with the id %s", s->topic, id);
    return rc;
}

static int find_by_unique_key(struct admin *a, const char *id, struct admin_out *json, struct err *err)
{
    struct search s = {0};
    bool all = admin_has(a, 'a') && !admin_has(a, 'd');
    int rc = admin_period(a, 's', &s.begin_ms, &s.end_ms, err);
    rc = rc != 0 ? rc : find_copies(a, id, &s, err);
    for (uint32_t i = 0; rc == 0 && i < (all ? s.count : 1); i++)
        rc = show(a, s.hits[i].m, false, json, err);
    search_release(&s);
    return rc;
}

static int query_msg_by_unique_key(struct admin *a, struct err *err)
{
    return show_each(a, admin_value(a, 'i'), find_by_unique_key, err);
}

static const struct admin_verb query_msg_by_unique_key_verb = {
    "queryMsgByUniqueKey",
    "Show the message with an id that its sender made",
    query_msg_by_unique_key,
    VERB_CHANGES | VERB_NAMESRV | VERB_OF_TOPIC,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     {'i', "msgId", OPT_REQUIRED | LIST_COMMAS, "the sender's message id; several with commas"},
     {'a', "showAll", OPT_FLAG, "all that have this id, not only the first"},
     {'s', "startTime", OPT_VALUE, "stored at or after this time"},
     {'e', "endTime", OPT_VALUE, "stored at or before this time"},
     DIRECT_OPTIONS,
     BODY_OPTION,
     CLUSTER_OPTION}};

/* Both kinds of id have 32 digits. As with RocketMQ, what leads nowhere as an offset id is looked for as a sender's. */
static int find_by_id(struct admin *a, const char *id, struct admin_out *json, struct err *err)
{
    struct route_broker b;
    uint64_t position;
    struct answer r;
    struct stored m;
    bool again;
    if (admin_bool(a, 's', false, &again, err) != 0)
        return ERR_INVALID;
    int rc = find_place(a->site, id, &b, &position, err);
    rc = rc != 0 ? rc : find_at(a->site, &b, position, &r, &m, err);
    if (rc == 0) {
        rc = show(a, m, again, json, err);
        answer_release(&r);
    } else if (admin_has(a, 't')) {
        struct search s = {.end_ms = INT64_MAX};
        struct err why;
        int found = find_copies(a, id, &s, &why);
        if (found == 0)
            rc = show(a, s.hits[0].m, again, json, err);
        else if (rc == ERR_INVALID) /* it was no offset id */
            rc = err_set(err, found, "%s", why.text);
        search_release(&s);
    }
    return rc;
}

static int query_msg_by_id(struct admin *a, struct err *err)
{
    return show_each(a, admin_value(a, 'i'), find_by_id, err);
}

static const struct admin_verb query_msg_by_id_verb = {
    "queryMsgById",
    "Show the message with an id that a broker or its sender gave",
    query_msg_by_id,
    VERB_CHANGES,
    {{'i', "msgId", OPT_REQUIRED | LIST_COMMAS, "message id of either kind; several with commas"},
     {'t', "topic", OPT_VALUE, "topic name; needed for an id that the sender made"},
     {'s', "sendMessage", OPT_VALUE, "true: send a copy to its topic, with a new id (false)"},
     DIRECT_OPTIONS,
     BODY_OPTION,
     {'u', "unitName", OPT_UNUSED, NO_EFFECT "it labels RocketMQ's client; name the nameservers with -n"},
     CLUSTER_OPTION}};

/* ---- queryMsgByOffset ---- */

static int pull_one(struct admin *a, const struct route_broker *b, const struct pull_fields *pull,
                    struct admin_out *json, struct err *err)
{
    struct remoting_out q;
    struct answer r;
    wire_pull(&q, pull);
    request_physical(&q);
    struct err why;
    int rc = site_ask_group(a->site, b, &q, STR(""), &r, &why);
    if (rc != 0)
        return err_set(err, rc, "no message at offset %" PRId64 " (see topic status): %s", pull->offset,
                       why.text);
    struct rd left = rd_of(answer_body(&r).p, answer_body(&r).len);
    struct stored m;
    rc = stored_next(&left, &m, err);
    if (rc == 0 && m.queue_offset != pull->offset)
        rc = err_set(err, ERR_NOT_FOUND, "no message at offset %" PRId64 " any more", pull->offset);
    rc = rc != 0 ? rc : show(a, m, false, json, err);
    answer_release(&r);
    return rc;
}

static int find_by_offset(struct admin *a, const char *offset, struct admin_out *json, struct err *err)
{
    struct pull_fields pull = {
        .group = TOOLS_GROUP, .topic = admin_value(a, 't'), .expression = "*", .max = 1};
    if (!str_to_i64(str_of(offset), &pull.offset) || pull.offset < 0)
        return err_set(err, ERR_INVALID, "-o %s: an offset is a whole number from 0 on", offset);
    struct route *route;
    const char *route_topic = admin_value(a, admin_has(a, 'r') ? 'r' : 't');
    int rc = admin_number(a, 'i', 0, 0, INT32_MAX, &pull.queue_id, err);
    rc = rc != 0 ? rc : site_route(a->site, route_topic, &route, err);
    if (rc != 0)
        return rc;
    const struct route_broker *b = route_find(route, admin_value(a, 'b'));
    rc = b ? pull_one(a, b, &pull, json, err)
           : err_set(err, ERR_NOT_FOUND, "topic %s is not at broker %s", route_topic, admin_value(a, 'b'));
    free(route);
    return rc;
}

static int query_msg_by_offset(struct admin *a, struct err *err)
{
    return show_each(a, admin_value(a, 'o'), find_by_offset, err);
}

static const struct admin_verb query_msg_by_offset_verb = {
    "queryMsgByOffset",
    "Show the message at an offset of a queue",
    query_msg_by_offset,
    VERB_READS | VERB_NAMESRV,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     {'b', "brokerName", OPT_REQUIRED, "broker name"},
     {'i', "queueId", OPT_REQUIRED, "queue"},
     {'o', "offset", OPT_REQUIRED | LIST_COMMAS, "offset in the queue; several with commas"},
     {'r', "routeTopic", OPT_VALUE, "the topic whose route names the broker, for a light queue (-t)"},
     BODY_OPTION}};

/* ---- queryMsgByKey ---- */

static void report_hits(struct admin *a, const struct search *s)
{
    static const struct column columns[] = {{"#Message ID", "msgId", -49},
                                            {"#QID", "queueId", 4},
                                            {"#Offset", "queueOffset", 39},
                                            {NULL, "brokerName", 0},
                                            {NULL, "offsetMsgId", 0},
                                            {NULL, "storeTimestamp", 0},
                                            {0}};
    report_table(a, "messages", columns);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct stored *m = &s->hits[i].m;
        char id[OFFSET_ID_MAX + 1];
        stored_offset_id(m, id);
        report_str(a, message_property(m->properties, PROP_UNIQ_KEY));
        report_i64(a, m->queue_id);
        report_i64(a, m->queue_offset);
        report_text(a, s->hits[i].broker);
        report_text(a, id);
        report_i64(a, m->store_ms);
    }
    report_field(a, NULL, "more");
    report_bool(a, s->more);
    if (s->more)
        report_cut("messages, which are older", 'm');
}

static int query_msg_by_key(struct admin *a, struct err *err)
{
    struct search s = {.topic = admin_value(a, 't'), .key = admin_value(a, 'k')};
    s.unique = !admin_allows(a, 'p', "K");
    if (s.unique && !admin_allows(a, 'p', "U"))
        return err_set(err, ERR_INVALID, "-p %s: K or U is wanted; for tags see printMsg -s",
                       admin_value(a, 'p'));
    int64_t max;
    int rc = admin_number(a, 'm', KEYS_SHOWN, 1, SEARCH_HITS_MAX, &max, err);
    rc = rc != 0 ? rc : admin_period(a, 'b', &s.begin_ms, &s.end_ms, err);
    if (rc != 0)
        return rc;
    s.max = (uint32_t)max;
    rc = find_by_key(a->site, NULL, &s, err);
    if (rc == 0 || s.count > 0)
        report_hits(a, &s);
    search_release(&s);
    return rc;
}

static const struct admin_verb query_msg_by_key_verb = {
    "queryMsgByKey",
    "List the newest messages that have a key",
    query_msg_by_key,
    VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     {'k', "msgKey", OPT_REQUIRED, "one of the message's keys"},
     {'b', "beginTimestamp", OPT_VALUE, "stored at or after this time"},
     {'e', "endTimestamp", OPT_VALUE, "stored at or before this time"},
     {'m', "maxNum", OPT_VALUE, "maximum number (64)"},
     {'p', "keyType", OPT_VALUE, "K: a key; U: the sender's message id (K)"},
     {'l', "lastKey", OPT_REFUSED,
      "refused: it is a cursor in RocksDB; for older messages give -e, or a larger -m"},
     CLUSTER_OPTION}};

const struct admin_subject query_verbs = {"Finding messages",
                                          {&query_msg_by_id_verb, &query_msg_by_key_verb,
                                           &query_msg_by_unique_key_verb, &query_msg_by_offset_verb}};
