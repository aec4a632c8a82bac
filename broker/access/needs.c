/*
 * needs.c - THE table of what each request code needs; see needs.h. It follows RocketMQ's
 * DefaultAuthorizationContextBuilder and the annotations of its request headers; docs/security/acl.md lists where it
 * differs.
 *
 * A row must name every field by which the handler finds a topic or a group, or a user could be judged by one name and
 * served by another. For the same reason names are read with the handlers' own functions (remoting_str, json_get), and
 * a name that is not valid is refused: the handler might cut "%RETRY%victim\0x" at its NUL.
 */
#include "broker/access/needs.h"

#include "broker/state/base/names.h"
#include "common/base/cut.h"
#include "common/json/json.h"
#include "common/protocol/codes.h"

#define PARTS_MAX      3
#define BODY_NODES_MAX 200000u /* as the most that a handler takes */
#define BODY_KEY_MAX   32u

/* One need, or one for each element of a list. */
struct part {
    enum resource_type type;
    uint32_t actions; /* 0: no more parts */
    /* Where the name stands: a field; or, beginning with a dot, a path through the JSON body, in which a star is each
     * element of a list; or, beginning with a semicolon, a field with any number of names that semicolons separate.
     * NULL: there is no name. */
    const char *where;
    const char *only_with; /* the part counts only if the request has this field */
    bool reads;
};

struct row {
    int32_t code;
    struct part parts[PARTS_MAX];
    uint32_t message; /* actions on the topic of the message that the request names by position */
    bool no_leader;   /* see needs_no_leader */
};

enum {
    PUB = ACTION_PUB,
    SUB = ACTION_SUB,
    CREATE = ACTION_CREATE,
    UPDATE = ACTION_UPDATE,
    DELETE = ACTION_DELETE,
    GET = ACTION_GET,
    LIST = ACTION_LIST,
};

/* clang-format off */
#define TOPIC(where, actions)            {RESOURCE_TOPIC, actions, where, NULL, false}
#define MESSAGES(where, actions)         {RESOURCE_TOPIC, actions, where, NULL, true}
#define GROUP(where, actions)            {RESOURCE_GROUP, actions, where, NULL, false}
#define GROUP_WITH(with, where, actions) {RESOURCE_GROUP, actions, where, with, false}
#define TOPIC_IF_ANY(where, actions)     {RESOURCE_TOPIC, actions, where, where, false}
#define GROUP_IF_ANY(where, actions)     GROUP_WITH(where, where, actions)
#define ALL_TOPICS(actions)              TOPIC(NULL, actions)
#define ALL_GROUPS(actions)              GROUP(NULL, actions)
#define CLUSTER(actions)                 {RESOURCE_CLUSTER, actions, NULL, NULL, false}
#define EVERY_USER                       {RESOURCE_ANY, 0, NULL, NULL, false}
#define MOVES_OFFSETS_OF(group)          GROUP(group, UPDATE), GROUP_IF_ANY("srcGroup", GET), \
                                         TOPIC_IF_ANY("topic", UPDATE)
#define NEEDS(c, ...)                    {.code = c, .parts = {__VA_ARGS__}}
#define NEEDS_AND_MESSAGE(c, part, acts) {.code = c, .parts = {part}, .message = acts}
#define NEEDS_NO_LEADER(c, part)         {.code = c, .parts = {part}, .no_leader = true}
/* clang-format on */

/* Searched from the top, so the frequent codes come first. Left out on purpose, because they lead to everybody's
 * messages or rights: users and rules, RAFT_MEMBERS, BACKUP, BACKUP_EXPORT, DRAIN_CHANGE, UPDATE_NAMESRV_CONFIG, and
 * what brokers say to each other. */
static const struct row rows[] = {
    /* producers */
    NEEDS(SEND_MESSAGE_V2, TOPIC("b", PUB)),
    NEEDS(SEND_BATCH_MESSAGE, TOPIC("b", PUB)),
    NEEDS(SEND_MESSAGE, TOPIC("topic", PUB)),
    NEEDS(SEND_REPLY_MESSAGE_V2, TOPIC("b", PUB)),
    NEEDS(SEND_REPLY_MESSAGE, TOPIC("topic", PUB)),
    NEEDS_AND_MESSAGE(END_TRANSACTION, EVERY_USER, PUB),
    NEEDS_AND_MESSAGE(RECALL_MESSAGE, TOPIC("topic", PUB), PUB),
    /* consumers */
    NEEDS(PULL_MESSAGE, MESSAGES("topic", SUB), GROUP("consumerGroup", SUB)),
    NEEDS(LITE_PULL_MESSAGE, MESSAGES("topic", SUB), GROUP("consumerGroup", SUB)),
    NEEDS(UPDATE_CONSUMER_OFFSET, TOPIC("topic", SUB | UPDATE), GROUP("consumerGroup", SUB | UPDATE)),
    NEEDS(QUERY_CONSUMER_OFFSET, TOPIC("topic", SUB | GET), GROUP("consumerGroup", SUB | GET)),
    NEEDS_AND_MESSAGE(CONSUMER_SEND_MSG_BACK, GROUP("group", SUB), SUB),
    NEEDS(HEART_BEAT, GROUP(".consumerDataSet.*.groupName", SUB),
          TOPIC(".consumerDataSet.*.subscriptionDataSet.*.topic", SUB)),
    NEEDS(UNREGISTER_CLIENT, GROUP_IF_ANY("consumerGroup", SUB)),
    /* With a clientID it does not only ask, but says which queues that member has. */
    NEEDS(GET_CONSUMER_LIST_BY_GROUP, GROUP("consumerGroup", SUB | GET),
          GROUP_WITH("clientID", "consumerGroup", SUB)),
    NEEDS(QUERY_ASSIGNMENT, GROUP(".consumerGroup", SUB), TOPIC(".topic", SUB)),
    NEEDS(LOCK_BATCH_MQ, GROUP(".consumerGroup", SUB), TOPIC(".mqSet.*.topic", SUB)),
    NEEDS(UNLOCK_BATCH_MQ, GROUP(".consumerGroup", SUB), TOPIC(".mqSet.*.topic", SUB)),
    NEEDS(CHECK_CLIENT_CONFIG, EVERY_USER),
    NEEDS(SEARCH_OFFSET_BY_TIMESTAMP, TOPIC("topic", SUB | GET)),
    NEEDS(GET_MAX_OFFSET, TOPIC("topic", SUB | GET)),
    NEEDS(GET_MIN_OFFSET, TOPIC("topic", SUB | GET)),
    NEEDS(GET_EARLIEST_MSG_STORETIME, TOPIC("topic", SUB | GET)),
    /* where brokers and topics are: nameservers tell that to everybody */
    NEEDS_NO_LEADER(GET_ROUTEINFO_BY_TOPIC, EVERY_USER),
    NEEDS_NO_LEADER(GET_BROKER_CLUSTER_INFO, EVERY_USER),
    NEEDS_NO_LEADER(GET_ALL_TOPIC_LIST_FROM_NAMESERVER, EVERY_USER),
    NEEDS_NO_LEADER(GET_TOPICS_BY_CLUSTER, EVERY_USER),
    NEEDS_NO_LEADER(GET_SYSTEM_TOPIC_LIST_FROM_NS, EVERY_USER),
    NEEDS_NO_LEADER(ABSENT_BROKERS, EVERY_USER),
    NEEDS_NO_LEADER(WATCH_LEADER, EVERY_USER),
    NEEDS_NO_LEADER(RAFT_STATUS, EVERY_USER), /* libledgermq looks for the leader with it */
    /* single messages */
    NEEDS(QUERY_MESSAGE, MESSAGES("topic", SUB | GET)),
    NEEDS_AND_MESSAGE(VIEW_MESSAGE_BY_ID, EVERY_USER, SUB | GET),
    NEEDS_AND_MESSAGE(MESSAGE_FACTS, EVERY_USER, GET),
    NEEDS(MESSAGE_RECENT, TOPIC("topic", GET)),
    NEEDS_AND_MESSAGE(CONSUME_MESSAGE_DIRECTLY, GROUP("consumerGroup", SUB), SUB),
    NEEDS_AND_MESSAGE(RESUME_CHECK_HALF_MESSAGE, EVERY_USER, UPDATE),
    /* topics */
    NEEDS(UPDATE_AND_CREATE_TOPIC, TOPIC("topic", CREATE)),
    NEEDS(UPDATE_AND_CREATE_TOPIC_LIST, TOPIC(".topicConfigList.*.topicName", CREATE)),
    NEEDS(DELETE_TOPIC_IN_BROKER, TOPIC("topic", DELETE)),
    NEEDS(DELETE_TOPIC_IN_BROKER_LIST, TOPIC(".topicList.*", DELETE)),
    NEEDS(DELETE_TOPIC_IN_NAMESRV, TOPIC("topic", DELETE)),
    NEEDS(GET_TOPIC_CONFIG, TOPIC("topic", GET)),
    NEEDS(GET_TOPIC_STATS_INFO, TOPIC("topic", GET)),
    NEEDS(QUERY_TOPIC_CONSUME_BY_WHO, TOPIC("topic", GET)),
    NEEDS(RESIZE_PLAN, TOPIC("topic", GET)),
    NEEDS(QUERY_CONSUME_QUEUE, TOPIC("topic", GET), GROUP_IF_ANY("consumerGroup", GET)),
    NEEDS(GET_ALL_TOPIC_CONFIG, ALL_TOPICS(LIST | GET)),
    NEEDS(GET_SYSTEM_TOPIC_LIST_FROM_BROKER, ALL_TOPICS(LIST | GET)),
    /* groups */
    NEEDS(UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, GROUP(".groupName", CREATE)),
    NEEDS(UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, GROUP(".groupConfigList.*.groupName", CREATE)),
    NEEDS(DELETE_SUBSCRIPTIONGROUP, GROUP("groupName", DELETE)),
    NEEDS(DELETE_SUBSCRIPTION_GROUP_LIST, GROUP(".groupNameList.*", DELETE)),
    NEEDS(UPDATE_AND_GET_GROUP_FORBIDDEN, GROUP("group", UPDATE), TOPIC("topic", UPDATE)),
    NEEDS(INVOKE_BROKER_TO_RESET_OFFSET, MOVES_OFFSETS_OF("group")),
    NEEDS(MOVE_OFFSETS, MOVES_OFFSETS_OF("group")),
    NEEDS(CLONE_GROUP_OFFSET, MOVES_OFFSETS_OF("destGroup")),
    NEEDS(GET_SUBSCRIPTIONGROUP_CONFIG, GROUP("group", GET)),
    NEEDS(GET_CONSUMER_CONNECTION_LIST, GROUP("consumerGroup", GET)),
    NEEDS(GET_CONSUMER_RUNNING_INFO, GROUP("consumerGroup", GET)),
    NEEDS(GET_CONSUME_STATS, GROUP("consumerGroup", GET), TOPIC_IF_ANY("topic", GET),
          TOPIC(";topicList", GET)),
    NEEDS(INVOKE_BROKER_TO_GET_CONSUMER_STATUS, GROUP("group", GET), TOPIC_IF_ANY("topic", GET)),
    NEEDS(QUERY_SUBSCRIPTION_BY_CONSUMER, GROUP("group", GET), TOPIC_IF_ANY("topic", GET)),
    NEEDS(QUERY_CONSUME_TIME_SPAN, GROUP_IF_ANY("group", GET), TOPIC("topic", GET)),
    NEEDS(QUERY_TOPICS_BY_CONSUMER, GROUP("group", GET)),
    NEEDS(GET_ALL_SUBSCRIPTIONGROUP_CONFIG, ALL_GROUPS(LIST | GET)),
    /* looking at the cluster */
    NEEDS_NO_LEADER(GET_BROKER_RUNTIME_INFO, CLUSTER(GET)),
    NEEDS_NO_LEADER(GET_BROKER_CONFIG, CLUSTER(GET)),
    NEEDS_NO_LEADER(GET_BROKER_HA_STATUS, CLUSTER(GET)),
    NEEDS(GET_ALL_CONSUMER_OFFSET, CLUSTER(GET)),
    NEEDS(GET_ALL_DELAY_OFFSET, CLUSTER(GET)),
    NEEDS(GET_PRODUCER_CONNECTION_LIST, CLUSTER(GET)),
    NEEDS(GET_ALL_PRODUCER_INFO, CLUSTER(GET)),
    NEEDS(GET_BROKER_CONSUME_STATS, CLUSTER(GET)),
    NEEDS(VIEW_BROKER_STATS_DATA, CLUSTER(GET)),
    NEEDS(STATS_CHANGES, CLUSTER(GET)),
    NEEDS(TRANSACTION_LIST, CLUSTER(GET)),
    NEEDS(TRANSACTION_STATUS, CLUSTER(GET)),
    NEEDS(DRAIN_LIST, CLUSTER(GET)),
    NEEDS(CONTROLLER_GET_METADATA_INFO, CLUSTER(GET)),
    NEEDS(CONTROLLER_GET_SYNC_STATE_DATA, CLUSTER(GET)),
    NEEDS(GET_KV_CONFIG, CLUSTER(GET)),
    NEEDS(GET_KVLIST_BY_NAMESPACE, CLUSTER(GET)),
    NEEDS(GET_NAMESRV_CONFIG, CLUSTER(GET)),
    /* changing it */
    NEEDS(UPDATE_BROKER_CONFIG, CLUSTER(UPDATE)),
    NEEDS(SET_MESSAGE_REQUEST_MODE, CLUSTER(UPDATE)),
    NEEDS(CLEAN_EXPIRED_CONSUMEQUEUE, CLUSTER(UPDATE)),
    NEEDS(CLEAN_UNUSED_TOPIC, CLUSTER(UPDATE)),
    NEEDS(DELETE_EXPIRED_COMMITLOG, CLUSTER(UPDATE)),
    NEEDS(RAFT_TRANSFER, CLUSTER(UPDATE)),
    NEEDS(CONTROLLER_ELECT_MASTER, CLUSTER(UPDATE)),
    NEEDS(FORGET_BROKER, CLUSTER(UPDATE)),
    NEEDS(PUT_KV_CONFIG, CLUSTER(UPDATE)),
    NEEDS(DELETE_KV_CONFIG, CLUSTER(UPDATE)),
    NEEDS(WIPE_WRITE_PERM_OF_BROKER, CLUSTER(UPDATE)),
    NEEDS(ADD_WRITE_PERM_OF_BROKER, CLUSTER(UPDATE)),
    NEEDS(REGISTER_TOPIC_IN_NAMESRV, CLUSTER(UPDATE)),
};

static const struct row *row_of(int32_t code)
{
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (rows[i].code == code)
            return &rows[i];
    return NULL;
}

bool needs_no_leader(int32_t code)
{
    const struct row *row = row_of(code);
    return row && row->no_leader;
}

bool needs_super_without_rules(int32_t code)
{
    const struct row *row = row_of(code);
    return !row || (row->parts[0].type == RESOURCE_CLUSTER && row->parts[0].actions == UPDATE);
}

enum cluster_key_use needs_cluster_key(int32_t code)
{
    switch (code) {
    case REGISTER_BROKER:
    case UNREGISTER_BROKER:
    case QUERY_DATA_VERSION:
    case REPLICA_REPORT:
    case JUDGE_REQUEST:
        return CLUSTER_KEY_NEEDED;
    case GET_BROKER_CLUSTER_INFO:
    case GET_ROUTEINFO_BY_TOPIC:
    case ABSENT_BROKERS:
    case QUERY_TOPIC_CONSUME_BY_WHO:
        return CLUSTER_KEY_SUFFICES;
    default:
        return CLUSTER_KEY_USELESS;
    }
}

/* ---- the names in a request ---- */

struct reading {
    const struct remoting_cmd *cmd;
    struct json_doc *body; /* NULL until a part needs it */
    need_fn fn;
    void *arg;
    struct err *err;
};

static int take_name(const struct reading *r, const struct part *part, struct str name)
{
    if (part->where && !(part->type == RESOURCE_TOPIC ? topic_name_ok(name) : group_name_ok(name)))
        return err_set(r->err, ERR_INVALID, "%s is missing or no valid name", part->where);
    return r->fn(r->arg, &(struct need){part->type, name, part->actions, part->reads}) ? 0
                                                                                       : ERR_NO_PERMISSION;
}

/* `path` is what is left of part->where, without its first dot. `node` may be NULL. */
static int take_path(const struct reading *r, const struct part *part, const struct json *node,
                     struct str path)
{
    if (path.len == 0)
        return take_name(r, part, json_str(node));
    char key[BODY_KEY_MAX];
    ENSURE(str_copy(str_cut(&path, '.'), key, sizeof key));
    if (key[0] != '*')
        return take_path(r, part, json_get(node, key), path);
    int rc = 0;
    for (const struct json *element = node ? node->first : NULL; element && rc == 0; element = element->next)
        rc = take_path(r, part, element, path);
    return rc;
}

static int take_names(const struct reading *r, const struct part *part, struct str names)
{
    int rc = 0;
    while (rc == 0 && names.len > 0) {
        struct str name = str_cut(&names, ';');
        rc = name.len > 0 ? take_name(r, part, name) : 0;
    }
    return rc;
}

static int take_part(struct reading *r, const struct part *part)
{
    if (part->only_with && remoting_str(r->cmd, part->only_with).len == 0)
        return 0;
    if (!part->where)
        return take_name(r, part, STR(""));
    if (part->where[0] == ';')
        return take_names(r, part, remoting_str(r->cmd, part->where + 1));
    if (part->where[0] != '.')
        return take_name(r, part, remoting_str(r->cmd, part->where));
    int rc = r->body ? 0 : json_parse(r->cmd->body, BODY_NODES_MAX, &r->body, r->err);
    return rc != 0 ? rc : take_path(r, part, json_root(r->body), str_of(part->where + 1));
}

int needs_each(const struct remoting_cmd *cmd, need_fn fn, void *arg, struct err *err)
{
    const struct row *row = row_of(cmd->code);
    if (!row)
        return err_set(err, ERR_UNSUPPORTED, "it is for Super users only");
    struct reading r = {.cmd = cmd, .fn = fn, .arg = arg, .err = err};
    int rc = 0;
    for (size_t i = 0; i < PARTS_MAX && row->parts[i].actions != 0 && rc == 0; i++)
        rc = take_part(&r, &row->parts[i]);
    json_free(r.body);
    return rc;
}

/* ---- a message that is named by its position ---- */

bool needs_is_waiting_topic(struct str topic)
{
    return str_eq(topic, STR(TOPIC_DELAYED)) || str_eq(topic, STR(TOPIC_TIMERS)) ||
           str_eq(topic, STR(TOPIC_HALVES)) || str_eq(topic, STR(TOPIC_GIVEN_UP));
}

/* A message that waits belongs to the topic that it is meant for. But subscribers of that topic must not get it before
 * its time: it may be recalled or rolled back yet. Only the broker writes REAL_TOPIC of such a message; in any other
 * message a sender may have written it. */
struct need needs_of_message(int32_t code, const struct message *m)
{
    const struct row *row = row_of(code);
    struct need need = {RESOURCE_TOPIC, m->topic, row ? row->message : 0, true};
    struct str real = message_property(m->properties, PROP_REAL_TOPIC);
    if (needs_is_waiting_topic(m->topic) && real.len > 0 && need.actions != SUB) {
        need.name = real;
        need.actions &= ~(uint32_t)SUB;
    }
    return need;
}
