/* connection.c - which consumers and producers are connected. */
#include <stdlib.h>

#include "admin/connections.h"
#include "common/protocol/release.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/report.h"

#define CLIENT_COLUMNS(id, address, language, version, user)                         \
    {id, "clientId", -35}, {address, "clientAddr", -21}, {language, "language", -9}, \
        {version, "version", -16}, {NULL, "protocol", 0}, {user, "user", 0}

/* Clients are connected to all brokers of their topics: the first one that knows the group speaks for all. */
static int ask_any(struct admin *a, const struct route *groups, struct remoting_out *q, struct json_doc **out,
                   struct err *err)
{
    int rc = err_set(err, ERR_NOT_FOUND, "no nameserver knows a broker");
    for (uint32_t i = 0; i < groups->broker_count && rc != 0; i++)
        rc = site_group_json(a->site, &groups->brokers[i], q, out, err);
    return rc;
}

static void report_client(struct admin *a, const struct json *client)
{
    char version[RELEASE_NAME_SIZE];
    report_str(a, json_get_str(client, "clientId"));
    report_str(a, json_get_str(client, "clientAddr"));
    report_str(a, json_get_str(client, "language"));
    /* The version of a gRPC client is that of the broker's translation, so people see the protocol in its place. */
    bool is_grpc = str_is(json_get_str(client, "protocol"), "grpc");
    report_text(a, is_grpc ? "gRPC" : release_name(json_get_i64(client, "version", 0), version));
    report_text(a, is_grpc ? "grpc" : "remoting");
    report_node(a, json_get(client, "user"));
}

/* ---- consumerConnection ---- */

static void report_consumers(struct admin *a, const struct json_doc *doc)
{
    static const struct column clients[] = {
        CLIENT_COLUMNS("#ClientId", "#ClientAddr", "#Language", "#Version", "#User"), {0}};
    static const struct column topics[] = {
        {"#Topic", "topic", -19}, {"#SubExpression", "subString", 0}, {NULL, "expressionType", 0}, {0}};
    static const struct column facts[] = {{"\nConsumeType: ", "consumeType", 0},
                                          {"MessageModel: ", "messageModel", 0},
                                          {"ConsumeFromWhere: ", "consumeFromWhere", 0},
                                          {0}};
    report_table(a, "connections", clients);
    for (const struct json *c = site_first(doc, "connectionSet"); c; c = c->next)
        report_client(a, c);
    report_note(a, "\nBelow is subscription:\n");
    report_table(a, "subscriptions", topics);
    for (const struct json *s = site_first(doc, "subscriptionTable"); s; s = s->next)
        report_row(a, s);
    for (const struct column *f = facts; f->key; f++) {
        report_field(a, f->title, f->key);
        report_node(a, json_get(json_root(doc), f->key));
    }
}

/* All brokers are candidates, not only those of the retry topic: a group that broadcasts may have none. */
static int consumer_connection(struct admin *a, struct err *err)
{
    struct remoting_out q = request_of(GET_CONSUMER_CONNECTION_LIST);
    remoting_put_str(&q, "consumerGroup", str_of(admin_value(a, 'g')));
    struct route *groups = NULL;
    struct json_doc *doc = NULL;
    int rc = admin_chosen(a, &groups, err);
    rc = rc != 0 ? rc : ask_any(a, groups, &q, &doc, err);
    if (rc == 0)
        report_consumers(a, doc);
    json_free(doc);
    free(groups);
    return rc;
}

static const struct admin_verb consumer_connection_verb = {
    "consumerConnection",
    "List the members of a consumer group, and its subscriptions",
    consumer_connection,
    VERB_READS,
    {{'g', "consumerGroup", OPT_REQUIRED, "consumer group"},
     {'b', "brokerAddr", OPT_VALUE, "as this broker sees them"}}};

/* ---- producerConnection ---- */

static int producer_connection(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"", NULL, 0}, CLIENT_COLUMNS("", "", "", "", ""), {0}};
    struct remoting_out q = request_of(GET_PRODUCER_CONNECTION_LIST);
    remoting_put_str(&q, "producerGroup", str_of(admin_value(a, 'g')));
    struct route *groups = NULL;
    struct json_doc *doc = NULL;
    int rc = site_route(a->site, admin_value(a, 't'), &groups, err);
    rc = rc != 0 ? rc : ask_any(a, groups, &q, &doc, err);
    report_table(a, NULL, columns);
    unsigned number = 0;
    for (const struct json *c = site_first(doc, "connectionSet"); c; c = c->next) {
        report_fmt(a, "%04u", ++number);
        report_client(a, c);
    }
    json_free(doc);
    free(groups);
    return rc;
}

static const struct admin_verb producer_connection_verb = {
    "producerConnection",
    "List the members of a producer group",
    producer_connection,
    VERB_READS | VERB_NAMESRV,
    {{'g', "producerGroup", OPT_REQUIRED, "producer group"},
     {'t', "topic", OPT_REQUIRED, "a topic to which it sends"}}};

/* ---- producer ---- */

static void report_producer(struct admin *a, struct str group, const struct json *p)
{
    struct str id = json_get_str(p, "clientId"), address = json_get_str(p, "remoteIP"),
               language = json_get_str(p, "language"), user = json_get_str(p, "user");
    report_str(a, group);
    report_node(a, p);
    report_fmt(a,
               "producer group (%.*s) instance : clientId=%.*s,remoteIP=%.*s, language=%.*s, version=%lld, "
               "lastUpdateTimestamp=%lld%s%.*s",
               (int)group.len, group.p, (int)id.len, id.p, (int)address.len, address.p, (int)language.len,
               language.p, (long long)json_get_i64(p, "version", 0),
               (long long)json_get_i64(p, "lastUpdateTimestamp", 0), user.len > 0 ? ", user=" : "",
               (int)user.len, user.len > 0 ? user.p : "");
}

static int producer(struct admin *a, struct err *err)
{
    static const struct column columns[] = {
        {NULL, "producerGroup", 0}, {NULL, "instance", 0}, {"", NULL, 0}, {0}};
    struct remoting_out q = request_of(GET_ALL_PRODUCER_INFO);
    struct json_doc *doc;
    int rc = site_address_json(a->site, admin_value(a, 'b'), &q, &doc, err);
    report_table(a, NULL, columns);
    for (const struct json *group = site_first(doc, "data"); group; group = group->next)
        for (const struct json *p = group->first; p; p = p->next)
            report_producer(a, group->key, p);
    json_free(doc);
    return rc;
}

static const struct admin_verb producer_verb = {"producer",
                                                "List all producers of a broker",
                                                producer,
                                                VERB_READS,
                                                {{'b', "broker", OPT_REQUIRED, "address of the broker"}}};

/* ---- user connections ---- */

static void report_connection(void *a, const char *broker, const char *replica, const struct json *c)
{
    report_text(a, broker);
    report_text(a, replica);
    report_str(a, json_get_str(c, "clientAddr"));
    report_str(a, json_get_str(c, "protocol"));
    report_time(a, json_get_i64(c, "lastRequestTimestamp", 0));
    report_node(a, json_get(c, "clientId"));
}

/* The user need not exist, because the connections of a deleted one stay open. */
static int user_connections(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#Broker Name", "brokerName", -16},
                                            {"#Replica", "brokerAddr", -21},
                                            {"#ClientAddr", "clientAddr", -21},
                                            {"#Protocol", "protocol", -9},
                                            {"#Last Request", "lastRequestTimestamp", -23},
                                            {"#ClientId", "clientId", 0},
                                            {0}};
    struct route *groups;
    int rc = admin_cluster_named(a, admin_value(a, 'c'), &groups, err);
    if (rc != 0)
        return rc;
    report_table(a, NULL, columns);
    rc = connections_of_user(a->site, groups, admin_value(a, 'u'), report_connection, a, err);
    free(groups);
    return rc;
}

static const struct admin_verb user_connections_verb = {
    "userConnections",
    "List a user's connections to all replicas",
    user_connections,
    VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
    {{'u', "user", OPT_NAME, "the user's name, which is its AccessKey"},
     {'c', "cluster", OPT_VALUE, "in this cluster only"}}};

const struct admin_subject connection_verbs = {
    "Connections",
    {&user_connections_verb, &consumer_connection_verb, &producer_connection_verb, &producer_verb}};
