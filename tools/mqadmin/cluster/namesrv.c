/* namesrv.c - what nameservers keep by themselves: keys and values, the order of queues, who may be written to. */
#include "admin/members.h"
#include "admin/operations.h"
#include "admin/scaling/retire.h"
#include "admin/share.h"
#include "common/base/mem.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/cluster/raft.h"

/* ---- keys and values ---- */

static void about_key(struct remoting_out *q, int32_t code, const char *namespace, const char *key)
{
    *q = request_with(code, "namespace", str_of(namespace));
    remoting_put_str(q, "key", str_of(key));
}

static int put_key(struct admin *a, const char *namespace, const char *key, struct str value, struct err *err)
{
    struct remoting_out q;
    about_key(&q, PUT_KV_CONFIG, namespace, key);
    remoting_put_str(&q, "value", value);
    return admin_tell_namesrvs(a, &q, STR(""), err);
}

static int delete_key(struct admin *a, const char *namespace, const char *key, struct err *err)
{
    struct remoting_out q;
    about_key(&q, DELETE_KV_CONFIG, namespace, key);
    return admin_tell_namesrvs(a, &q, STR(""), err);
}

static int update_kv_config(struct admin *a, struct err *err)
{
    int rc = put_key(a, admin_value(a, 's'), admin_value(a, 'k'), str_of(admin_value(a, 'v')), err);
    if (rc == 0)
        report_done(a, a->namesrv_text, "create or update kv config to namespace success.");
    return rc;
}

static const struct admin_verb update_kv_config_verb = {"updateKvConfig",
                                                        "Store a value at all nameservers",
                                                        update_kv_config,
                                                        VERB_CHANGES | VERB_NAMESRV,
                                                        {{'s', "namespace", OPT_REQUIRED, "namespace"},
                                                         {'k', "key", OPT_REQUIRED, "key"},
                                                         {'v', "value", OPT_REQUIRED, "value"}}};

static int delete_kv_config(struct admin *a, struct err *err)
{
    int rc = delete_key(a, admin_value(a, 's'), admin_value(a, 'k'), err);
    if (rc == 0)
        report_done(a, a->namesrv_text, "delete kv config from namespace success.");
    return rc;
}

static const struct admin_verb delete_kv_config_verb = {
    "deleteKvConfig",
    "Delete a value at all nameservers",
    delete_kv_config,
    VERB_CHANGES | VERB_NAMESRV,
    {{'s', "namespace", OPT_REQUIRED, "namespace"}, {'k', "key", OPT_REQUIRED, "key"}}};

/* ---- updateOrderConf ---- */

static int show_order(struct admin *a, struct err *err)
{
    struct remoting_out q;
    about_key(&q, GET_KV_CONFIG, ORDER_NAMESPACE, admin_value(a, 't'));
    struct answer r;
    int rc = site_ask_namesrv(a->site, &q, &r, err);
    if (rc != 0)
        return rc;
    struct str order = answer_str(&r, "value");
    report_note(a, "get orderConf success. topic=[%s], orderConf=[%.*s]\n", admin_value(a, 't'),
                (int)order.len, order.p ? order.p : "");
    report_field(a, NULL, "orderConf");
    report_str(a, order);
    answer_release(&r);
    return 0;
}

/* Java's producers can send nothing to a topic whose order they cannot read. */
static bool is_order(const char *list)
{
    bool any = false;
    for (struct str item; admin_next_item(&list, ";", &item); any = true) {
        size_t name_len = strcspn(item.p, ":;");
        if (name_len == 0 || name_len + 1 >= item.len ||
            name_len + 1 + strspn(item.p + name_len + 1, "0123456789") != item.len)
            return false;
    }
    return any;
}

static int set_order(struct admin *a, struct err *err)
{
    const char *order = admin_value(a, 'v');
    if (!order || !is_order(order))
        return err_set(err, ERR_INVALID, "-m put wants -v like broker-a:8;broker-b:8");
    int rc = put_key(a, ORDER_NAMESPACE, admin_value(a, 't'), str_of(order), err);
    if (rc == 0)
        report_done(a, a->namesrv_text, "update orderConf success. topic=[%s], orderConf=[%s]",
                    admin_value(a, 't'), order);
    return rc;
}

static int update_order_conf(struct admin *a, struct err *err)
{
    const char *method = admin_value(a, 'm');
    if (strcmp(method, "get") == 0)
        return show_order(a, err);
    if (strcmp(method, "put") == 0)
        return set_order(a, err);
    if (strcmp(method, "delete") != 0)
        return err_set(err, ERR_INVALID, "-m %s: get, put or delete is wanted", method);
    int rc = delete_key(a, ORDER_NAMESPACE, admin_value(a, 't'), err);
    if (rc == 0)
        report_done(a, a->namesrv_text, "delete orderConf success. topic=[%s]", admin_value(a, 't'));
    return rc;
}

static const struct admin_verb update_order_conf_verb = {
    "updateOrderConf",
    "Show, set or delete the order of an order topic's queues",
    update_order_conf,
    VERB_CHANGES | VERB_NAMESRV,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     {'m', "method", OPT_REQUIRED, "get, put or delete"},
     {'v', "orderConf", OPT_VALUE | LIST_SEMICOLONS, "with put: broker-a:8;broker-b:8"}}};

/* ---- wipeWritePerm, addWritePerm ---- */

static int change_write_perm(struct admin *a, int32_t code, const char *what, const char *count_field,
                             struct err *err)
{
    const char *broker = admin_value(a, 'b');
    struct remoting_out q = request_with(code, "brokerName", str_of(broker));
    int rc = 0;
    for (uint32_t i = 0; i < a->namesrv.count; i++) {
        const char *address = a->namesrv.at[i];
        struct answer r;
        if (ask_ok(a->site.asker, address, &q, NULL, 0, &r, err) == 0)
            report_done(a, address, "%s write perm of broker[%s] in name server[%s] OK, %lld", what, broker,
                        address, (long long)answer_i64(&r, count_field, 0));
        else
            rc = err->code;
        answer_release(&r);
    }
    return rc;
}

static int wipe_write_perm(struct admin *a, struct err *err)
{
    return change_write_perm(a, WIPE_WRITE_PERM_OF_BROKER, "wipe", "wipeTopicCount", err);
}

static const struct admin_verb wipe_write_perm_verb = {
    "wipeWritePerm",
    "Mark a broker group as not writable in routes",
    wipe_write_perm,
    VERB_CHANGES | VERB_NAMESRV,
    {{'b', "brokerName", OPT_REQUIRED, "name of the group"}}};

static int add_write_perm(struct admin *a, struct err *err)
{
    return change_write_perm(a, ADD_WRITE_PERM_OF_BROKER, "add", "addTopicCount", err);
}

static const struct admin_verb add_write_perm_verb = {
    "addWritePerm",
    "Mark a broker group as writable in routes again",
    add_write_perm,
    VERB_CHANGES | VERB_NAMESRV,
    {{'b', "brokerName", OPT_REQUIRED, "name of the group"}}};

/* Brokers remember each other, too. One that is told passes it on to the rest. */
static void tell_brokers(struct admin *a, struct remoting_out *q)
{
    struct route *cluster;
    struct err why;
    if (site_brokers(a->site, &cluster, &why) != 0)
        return;
    for (uint32_t i = 0; i < cluster->broker_count; i++)
        if (site_ask_group(a->site, &cluster->brokers[i], q, STR(""), NULL, &why) == 0)
            break;
    free(cluster);
}

/* Returns ERR_NOT_FOUND if no nameserver accepts the name. Those that have accepted it before are passed over. */
static int tell_nameservers(struct admin *a, struct remoting_out *q, bool *is_told, struct err *err)
{
    const char *broker = admin_value(a, 'g');
    int rc = ERR_NOT_FOUND;
    for (uint32_t i = 0; i < a->namesrv.count; i++) {
        const char *address = a->namesrv.at[i];
        struct err why;
        int failed = is_told[i] ? 0 : site_ask_address(a->site, address, q, STR(""), NULL, &why);
        if (!failed && !is_told[i])
            report_done(a, address, "clear broker %s metadata from %s success!", broker, address);
        is_told[i] = !failed;
        if (!failed)
            rc = rc == ERR_NOT_FOUND ? 0 : rc;
        else if (failed != ERR_NOT_FOUND)
            rc = err_set(err, failed, "%s", why.text);
    }
    return rc;
}

/* Returns ERR_NOT_FOUND if no catalogue has an absent member of this name. */
static int forget_member(struct admin *a, const char *name, struct err *err)
{
    struct route *running;
    int rc = site_brokers(a->site, &running, err);
    if (rc != 0)
        return rc;
    struct cluster_members members = members_load(a->site, running, STR(""), MEMBERS_ALL);
    const struct cluster_member *member = members_find(&members, str_of(name));
    const struct route_broker *source =
        member && member->is_absent ? members_running_for(&members, member) : NULL;
    struct share_object object = {.prefix = OBJECT_MEMBER, .name = name};
    if (!source)
        rc = ERR_NOT_FOUND;
    else if (share_send(a->site, source, &object, 1, NULL, err) != 0)
        rc = err_set(err, ERR_IO, "%s stays a member of its cluster: %s", name, err->text);
    members_release(&members);
    free(running);
    return rc;
}

/* The members that are only down would take the restored group for a drill when they return. */
static int check_restored(struct admin *a, const char *name, struct err *err)
{
    struct route *running;
    int rc = site_brokers(a->site, &running, err);
    if (rc != 0)
        return rc;
    struct cluster_members members = members_load(a->site, running, STR(""), MEMBERS_ALL);
    const struct cluster_member *lost = members_find(&members, str_of(name));
    for (uint32_t i = 0; lost && members.unconfirmed[0] && i < members.count && rc == 0; i++)
        if (members.at[i].is_absent && &members.at[i] != lost && members.at[i].catalogue == lost->catalogue)
            rc = err_set(
                err, ERR_INVALID,
                "%s may be part of a drill, so %s would take it for a stranger afterwards: start that group "
                "first, or give --force if it is lost too",
                members.unconfirmed, members.at[i].group.name);
    members_release(&members);
    free(running);
    return rc;
}

/* A nameserver that has started since the group went down does not know the name, but spools may ask it too. */
static int clean_broker_metadata(struct admin *a, struct err *err)
{
    if (admin_has(a, 'b') || admin_has(a, 'l'))
        return err_set(err, ERR_INVALID, "-b, -l: a single or living replica is taken out by removeReplica");
    const char *broker = admin_value(a, 'g');
    if (!admin_has(a, 'f') && retire_check_removal(a->site, broker, err) != 0)
        return err_set(err, err->code, "%s (--force skips this check of the order)", err->text);
    if (!admin_has(a, 'f') && check_restored(a, broker, err) != 0)
        return err->code;
    bool *is_told = mem_new(a->namesrv.count + 1, sizeof *is_told);
    struct remoting_out q = request_with(FORGET_BROKER, "brokerName", str_of(broker));
    int rc = admin_has(a, 'f') ? 0 : tell_nameservers(a, &q, is_told, err);
    if (rc == 0 || rc == ERR_NOT_FOUND) {
        int forgotten = forget_member(a, broker, err);
        rc = forgotten == ERR_NOT_FOUND ? rc : forgotten;
    }
    remoting_put_bool(&q, "force", true);
    rc = rc != 0 ? rc : tell_nameservers(a, &q, is_told, err);
    free(is_told);
    tell_brokers(a, &q);
    if (rc == ERR_NOT_FOUND)
        return err_set(err, rc, "no nameserver misses a broker named %s%s", broker,
                       admin_has(a, 'f') ? "" : "; give --force if they have all started since it stopped");
    return rc;
}

static const struct admin_verb clean_broker_metadata_verb = {
    "cleanBrokerMetadata",
    "Remove a dead broker group from the nameservers",
    clean_broker_metadata,
    VERB_CHANGES | VERB_NAMESRV,
    {{'g', "brokerName", OPT_REQUIRED, "name of the group; also -bn"},
     {'f', "force", OPT_FLAG, "also if no nameserver knows the group, or keys would lose their order"},
     {'c', "clusterName", OPT_UNUSED, NO_EFFECT "no two groups have one name"},
     {'b', "brokerControllerIdsToClean", OPT_VALUE, "refused: see removeReplica"},
     {'l', "cleanLivingBroker", OPT_FLAG, "refused: see removeReplica"},
     CONTROLLER_OPTION}};

const struct admin_subject namesrv_verbs = {"Nameservers",
                                            {&update_kv_config_verb, &delete_kv_config_verb,
                                             &update_order_conf_verb, &wipe_write_perm_verb,
                                             &add_write_perm_verb, &clean_broker_metadata_verb}};
