/*
 * offsets.c - verbs that move the offsets of a consumer group, and getConsumerStatus.
 *
 * Each broker group moves all of its offsets or none. So all are asked for a dry run first, and nothing is changed if
 * one objects. Then each gets the request once: after a lost answer a second one would tell wrong offsets "before".
 */
#include "client/admin/plan.h"
#include "common/mem.h"
#include "common/queue_key.h"
#include "tools/mqadmin/ask.h"
#include "tools/mqadmin/report.h"

#define GROUP_OPTION   {'g', "group", OPT_REQUIRED, "the consumer group"}
#define TOPIC_OPTION   {'t', "topic", OPT_REQUIRED, "the topic"}
#define FORCE_OPTION   {'f', "force", OPT_VALUE, "false: no offset moves forward (true)"}
#define CLUSTER_OPTION {'c', "cluster", OPT_VALUE, "brokers of this cluster only"}
#define MOVES          (VERB_CHANGES | VERB_PLANS | VERB_NAMESRV)

/* What the operator wants. Texts but `group` may be NULL. */
struct wish {
    const char *group;
    const char *cluster, *broker; /* only there; a broker by name or address */
    const char *source,
        *list; /* where to: as this group; as this list says (client/admin/plan.h); else by the rest */
    int64_t time_ms, queue_id, offset;
    bool force;
};

/* One broker group's part in it. */
struct part {
    const struct route_broker *broker;
    const char *address; /* of the replica that has answered the dry run */
    struct buf *body;
    struct json_doc *answer; /* the newest */
    const char *result;
    bool may_have_moved;
};

/* ---- asking ---- */

/* *answered: a broker has said yes or no. */
static int ask_move(struct admin *a, const struct wish *w, struct part *p, bool dry_run, bool *answered,
                    struct err *err)
{
    struct remoting_out q;
    remoting_request(&q, REMOTING_JSON, MOVE_OFFSETS, 0, false);
    remoting_put_str(&q, "group", str_of(w->group));
    remoting_put_str(&q, "topic", str_of(admin_value(a, 't')));
    remoting_put_bool(&q, "dryRun", dry_run);
    if (w->source) {
        remoting_put_str(&q, "srcGroup", str_of(w->source));
    } else if (!w->list) {
        remoting_put_i64(&q, "timestamp", w->time_ms);
        remoting_put_i64(&q, "queueId", w->queue_id);
        remoting_put_i64(&q, "offset", w->offset);
        remoting_put_bool(&q, "isForce", w->force);
    }
    struct answer answer = {0};
    struct json_doc *doc = NULL;
    int rc = ask(a->asker, p->address, &q, p->body->data, p->body->len, &answer, err);
    *answered = rc == 0 && answer.code != RC_SERVICE_NOT_AVAILABLE;
    if (rc == 0 && answer.code != RC_SUCCESS)
        rc = err_set(err, ERR_IO, "%s answered %d: %.*s", p->broker->name, answer.code,
                     (int)answer.remark.len, answer.remark.p);
    if (rc == 0)
        rc = json_parse(answer_body(&answer), ADMIN_NODES_MAX, &doc, err);
    answer_release(&answer);
    if (doc) {
        json_free(p->answer);
        p->answer = doc;
    }
    return rc;
}

static int plan_part(struct admin *a, const struct wish *w, struct part *p, struct err *err)
{
    int rc = 0;
    bool answered = false;
    for (uint32_t i = 0; i < p->broker->replica_count && !answered; i++) {
        p->address = p->broker->replicas[i].address;
        rc = ask_move(a, w, p, true, &answered, err);
    }
    p->result = a->dry_run ? "planned" : "not tried";
    return rc;
}

static int move_part(struct admin *a, const struct wish *w, struct part *p, struct err *err)
{
    bool answered;
    int rc = ask_move(a, w, p, false, &answered, err);
    p->result = rc == 0 ? "done" : answered ? "refused" : "unknown";
    p->may_have_moved = rc == 0 || !answered;
    return rc;
}

static bool is_meant(const struct wish *w, const struct route_broker *b)
{
    bool named = !w->broker || strcmp(w->broker, b->name) == 0;
    for (uint32_t i = 0; i < b->replica_count && !named; i++)
        named = strcmp(w->broker, b->replicas[i].address) == 0;
    return named && b->read_queues > 0 && (!w->cluster || strcmp(w->cluster, b->cluster) == 0);
}

/* Fill `parts`, which end with an empty one. */
static int find_parts(const struct wish *w, const struct route *r, struct part *parts, struct err *err)
{
    uint32_t count = 0;
    for (const struct route_broker *b = r->brokers; b < r->brokers + r->broker_count; b++) {
        struct bld body = bld_of(ADMIN_BODY_MAX);
        if (w->list ? plan_body_of(str_of(w->list), b->name, &body) : is_meant(w, b))
            parts[count++] = (struct part){.broker = b, .body = bld_take(&body)};
        bld_drop(&body);
    }
    if (w->list && count != plan_broker_count(str_of(w->list)))
        return err_set(err, ERR_INVALID,
                       "-o: brokers of the topic are wanted, each once: broker-a:0=17,1=4;broker-b:0=9");
    return count > 0 ? 0 : err_set(err, ERR_NO_ROUTE, "the topic has no queues on such a broker");
}

/* ---- reporting ---- */

/* Negative: there is none, or it is unknown. */
static void report_number(struct admin *a, int64_t value)
{
    if (value >= 0)
        report_i64(a, value);
    else if (a->json)
        report_node(a, NULL);
    else
        report_text(a, "-");
}

static void report_queues(struct admin *a, const struct part *parts)
{
    static const struct column columns[] = {
        {"#brokerName", "brokerName", -32}, {"#queueId", "queueId", -8},
        {"#offset", "offset", -12},         {"#before", "before", -12},
        {"#skipped", "skipped", -12},       {"#repeated", "repeated", -12},
        {"#result", "result", 0},           {0}};
    int64_t skipped = 0, repeated = 0, unknown = 0;
    report_table(a, "queues", columns);
    for (const struct part *p = parts; p->broker; p++) {
        for (const struct json *row = admin_first(p->answer, "queues"); row; row = row->next) {
            struct plan_queue q = plan_queue_read(row);
            const int64_t numbers[] = {q.id, q.after, q.before, q.skipped, q.repeated};
            report_text(a, p->broker->name);
            for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
                report_number(a, numbers[i]);
            report_text(a, p->result);
            unknown += q.skipped < 0;
            if (q.skipped >= 0 && (a->dry_run || p->may_have_moved)) {
                skipped += q.skipped;
                repeated += q.repeated;
            }
        }
    }
    report_field(a, "\nMessages skipped: ", "skipped");
    report_i64(a, skipped);
    report_field(a, "Messages repeated: ", "repeated");
    report_i64(a, repeated);
    report_field(a, unknown > 0 ? "Queues without a committed offset, not counted: " : NULL, "uncounted");
    report_i64(a, unknown);
}

static void report_move(struct admin *a, const struct wish *w, const struct part *parts)
{
    struct bld undo = bld_of(ADMIN_BODY_MAX);
    bool online = false;
    for (const struct part *p = parts; p->broker; p++) {
        online |= json_get_bool(json_root(p->answer), "online", false);
        if (p->may_have_moved)
            plan_add_undo(&undo, json_root(p->answer));
    }
    report_queues(a, parts);
    report_field(a, "Consumers online: ", "online");
    report_bool(a, online);
    if (a->dry_run)
        report_note(a, "dry run: nothing was changed\n");
    if (undo.b) {
        struct str list = {(const char *)undo.b->data, undo.b->len};
        report_field(a, NULL, "undo");
        report_str(a, list);
        report_note(a, "To undo: mqadmin setOffsets -n '%s' -g '%s' -t '%s' -o '%.*s'\n", a->namesrv_text,
                    w->group, admin_value(a, 't'), (int)list.len, list.p);
    }
    bld_drop(&undo);
}

/* ---- verbs that move ---- */

static int move(struct admin *a, const struct wish *w, struct err *err)
{
    struct route *r;
    int rc = ask_route(a->asker, &a->namesrv, admin_value(a, 't'), &r, err);
    if (rc != 0)
        return rc;
    struct part *parts = mem_new(r->broker_count + 1, sizeof *parts);
    rc = find_parts(w, r, parts, err);
    for (struct part *p = parts; p->broker && rc == 0; p++)
        rc = plan_part(a, w, p, err);
    if (rc == 0) {
        for (struct part *p = parts; p->broker && rc == 0 && !a->dry_run; p++)
            rc = move_part(a, w, p, err);
        report_move(a, w, parts);
    }
    for (struct part *p = parts; p->broker; p++) {
        buf_unref(p->body);
        json_free(p->answer);
    }
    free(parts);
    free(r);
    return rc;
}

static int reset_by_time(struct admin *a, struct err *err)
{
    struct wish w = {.group = admin_value(a, 'g'),
                     .cluster = admin_value(a, 'c'),
                     .broker = admin_value(a, 'b'),
                     .time_ms = -1};
    if (!admin_has(a, 's') && !admin_has(a, 'o'))
        return err_set(err, ERR_INVALID, "-s or -o is wanted");
    if ((admin_has(a, 'o') && !admin_has(a, 'q')) || (admin_has(a, 'q') && !w.broker))
        return err_set(err, ERR_INVALID, "-o needs -q, and -q needs -b");
    bool to_end = admin_allows(a, 's', "now") || admin_allows(a, 's', "-1");
    int rc = to_end ? 0 : admin_moment(a, 's', 0, &w.time_ms, err);
    rc = rc != 0 ? rc : admin_bool(a, 'f', true, &w.force, err);
    rc = rc != 0 ? rc : admin_number(a, 'q', -1, 0, ROUTE_QUEUES_MAX - 1, &w.queue_id, err);
    rc = rc != 0 ? rc : admin_number(a, 'o', -1, 0, INT64_MAX, &w.offset, err);
    return rc != 0 ? rc : move(a, &w, err);
}

static const struct admin_verb reset_by_time_verb = {
    "resetOffsetByTime",
    "Let a group go on at a time, or one of its queues at an offset",
    reset_by_time,
    MOVES | VERB_OF_TOPIC,
    {GROUP_OPTION,
     TOPIC_OPTION,
     {'s', "timestamp", OPT_VALUE, "now, ms since 1970, or yyyy-MM-dd#HH:mm:ss:SSS"},
     FORCE_OPTION,
     CLUSTER_OPTION,
     {'b', "broker", OPT_VALUE, "this broker only, by name or address"},
     {'q', "queue", OPT_VALUE, "with -b: this queue only"},
     {'o', "offset", OPT_VALUE, "with -q: this offset instead of a time"}}};

static int skip(struct admin *a, struct err *err)
{
    struct wish w = {.group = admin_value(a, 'g'),
                     .cluster = admin_value(a, 'c'),
                     .time_ms = -1,
                     .queue_id = -1,
                     .offset = -1};
    int rc = admin_bool(a, 'f', true, &w.force, err);
    return rc != 0 ? rc : move(a, &w, err);
}

static const struct admin_verb skip_verb = {"skipAccumulatedMessage",
                                            "Let a group pass over all that it has not consumed",
                                            skip,
                                            MOVES | VERB_OF_TOPIC,
                                            {GROUP_OPTION, TOPIC_OPTION, FORCE_OPTION, CLUSTER_OPTION}};

static int clone_offsets(struct admin *a, struct err *err)
{
    return move(a, &(struct wish){.group = admin_value(a, 'd'), .source = admin_value(a, 's')}, err);
}

static const struct admin_verb clone_verb = {
    "cloneGroupOffset",
    "Give a group the offsets of another one",
    clone_offsets,
    MOVES | VERB_OF_TOPIC,
    {{'s', "srcGroup", OPT_REQUIRED, "the group that has them"},
     {'d', "destGroup", OPT_REQUIRED, "the group that gets them"},
     TOPIC_OPTION,
     {'o', "offline", OPT_VALUE, "changes nothing: both groups may be online or not"}}};

static int set_offsets(struct admin *a, struct err *err)
{
    return move(a, &(struct wish){.group = admin_value(a, 'g'), .list = admin_value(a, 'o')}, err);
}

static const struct admin_verb set_offsets_verb = {
    "setOffsets",
    "Set offsets of a group from a list; undoes a reset, skip or clone",
    set_offsets,
    MOVES,
    {GROUP_OPTION,
     TOPIC_OPTION,
     {'o', "offsets", OPT_REQUIRED,
      "broker-a:0=17,1=4;broker-b:0=9 with queues ascending; -1 is no offset"}}};

/* ---- getConsumerStatus ---- */

static void report_client(struct admin *a, const struct json *client)
{
    for (const struct json *row = client->first; row; row = row->next) {
        struct queue_key q;
        if (!queue_key_read(row, &q))
            continue;
        report_str(a, client->key);
        report_text(a, q.broker);
        report_i64(a, q.id);
        report_number(a, json_i64(row, -1));
    }
    if (!client->first) { /* it has no queue, or has not answered */
        report_str(a, client->key);
        for (int column = 0; column < 3; column++)
            report_number(a, -1);
    }
}

static int consumer_status(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#clientId", "clientId", -50},
                                            {"#brokerName", "brokerName", -15},
                                            {"#queueId", "queueId", -15},
                                            {"#offset", "offset", 0},
                                            {0}};
    struct route *r;
    int rc = ask_route(a->asker, &a->namesrv, admin_value(a, 't'), &r, err);
    if (rc != 0)
        return rc;
    struct remoting_out q;
    remoting_request(&q, REMOTING_JSON, INVOKE_BROKER_TO_GET_CONSUMER_STATUS, 0, false);
    remoting_put_str(&q, "group", str_of(admin_value(a, 'g')));
    remoting_put_str(&q, "topic", str_of(admin_value(a, 't')));
    if (admin_has(a, 'i'))
        remoting_put_str(&q, "clientAddr", str_of(admin_value(a, 'i')));
    struct json_doc *doc = NULL;
    for (uint32_t i = 0; i < r->broker_count && !doc; i++) /* clients tell any broker of all their queues */
        rc = admin_group_json(a, &r->brokers[i], &q, &doc, err);
    if (rc == 0)
        report_table(a, NULL, columns);
    for (const struct json *client = admin_first(doc, "consumerTable"); client; client = client->next)
        report_client(a, client);
    json_free(doc);
    free(r);
    return rc;
}

static const struct admin_verb consumer_status_verb = {
    "getConsumerStatus",
    "Ask the members of a group where they are",
    consumer_status,
    VERB_READS | VERB_NAMESRV,
    {GROUP_OPTION, TOPIC_OPTION, {'i', "originClientId", OPT_VALUE, "this member only"}}};

const struct admin_subject offset_verbs = {
    "Offsets of consumers",
    {&reset_by_time_verb, &skip_verb, &clone_verb, &set_offsets_verb, &consumer_status_verb}};
