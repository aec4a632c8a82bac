/* dry_run.c - see dry_run.h. */
#include "tools/mqadmin/cli/dry_run.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/report.h"

#define READS(code)   {#code, code, true}
#define CHANGES(code) {#code, code, false}

static const struct request {
    const char *name;
    int32_t code;
    bool reads;
} requests[] = {
    READS(ABSENT_BROKERS),
    READS(AUTH_GET_ACL),
    READS(AUTH_GET_USER),
    READS(AUTH_LIST_ACL),
    READS(AUTH_LIST_USER),
    READS(DRAIN_LIST),
    READS(CONTROLLER_GET_METADATA_INFO),
    READS(GET_ALL_CONSUMER_OFFSET),
    READS(GET_ALL_PRODUCER_INFO),
    READS(GET_ALL_SUBSCRIPTIONGROUP_CONFIG),
    READS(GET_ALL_TOPIC_CONFIG),
    READS(GET_ALL_TOPIC_LIST_FROM_NAMESERVER),
    READS(GET_BROKER_CLUSTER_INFO),
    READS(GET_BROKER_CONFIG),
    READS(GET_BROKER_CONSUME_STATS),
    READS(GET_BROKER_HA_STATUS),
    READS(GET_BROKER_RUNTIME_INFO),
    READS(GET_CONSUMER_CONNECTION_LIST),
    READS(GET_CONSUMER_LIST_BY_GROUP),
    READS(GET_CONSUMER_RUNNING_INFO),
    READS(GET_CONSUME_STATS),
    READS(GET_EARLIEST_MSG_STORETIME),
    READS(GET_KV_CONFIG),
    READS(GET_MAX_OFFSET),
    READS(GET_MIN_OFFSET),
    READS(GET_NAMESRV_CONFIG),
    READS(GET_PRODUCER_CONNECTION_LIST),
    READS(GET_ROUTEINFO_BY_TOPIC),
    READS(GET_SUBSCRIPTIONGROUP_CONFIG),
    READS(GET_SYSTEM_TOPIC_LIST_FROM_BROKER),
    READS(GET_SYSTEM_TOPIC_LIST_FROM_NS),
    READS(GET_TOPICS_BY_CLUSTER),
    READS(GET_TOPIC_CONFIG),
    READS(GET_TOPIC_STATS_INFO),
    READS(INVOKE_BROKER_TO_GET_CONSUMER_STATUS),
    READS(MESSAGE_FACTS),
    READS(MESSAGE_RECENT),
    READS(PULL_MESSAGE),
    READS(QUERY_CONSUMER_OFFSET),
    READS(QUERY_CONSUME_QUEUE),
    READS(QUERY_CONSUME_TIME_SPAN),
    READS(QUERY_MESSAGE),
    READS(QUERY_SUBSCRIPTION_BY_CONSUMER),
    READS(QUERY_TOPICS_BY_CONSUMER),
    READS(QUERY_TOPIC_CONSUME_BY_WHO),
    READS(RAFT_STATUS),
    READS(RESIZE_PLAN),
    READS(SEARCH_OFFSET_BY_TIMESTAMP),
    READS(STATS_CHANGES),
    READS(TRANSACTION_LIST),
    READS(TRANSACTION_STATUS),
    READS(VIEW_BROKER_STATS_DATA),
    READS(VIEW_MESSAGE_BY_ID),
    CHANGES(ADD_WRITE_PERM_OF_BROKER),
    CHANGES(AUTH_CREATE_ACL),
    CHANGES(AUTH_CREATE_USER),
    CHANGES(AUTH_DELETE_ACL),
    CHANGES(AUTH_DELETE_USER),
    CHANGES(AUTH_UPDATE_ACL),
    CHANGES(AUTH_UPDATE_USER),
    CHANGES(BACKUP),
    CHANGES(BACKUP_EXPORT),
    CHANGES(CLEAN_EXPIRED_CONSUMEQUEUE),
    CHANGES(CLEAN_UNUSED_TOPIC),
    CHANGES(CONSUME_MESSAGE_DIRECTLY),
    CHANGES(DELETE_EXPIRED_COMMITLOG),
    CHANGES(DELETE_KV_CONFIG),
    CHANGES(DELETE_SUBSCRIPTIONGROUP),
    CHANGES(DELETE_TOPIC_IN_BROKER),
    CHANGES(DELETE_TOPIC_IN_NAMESRV),
    CHANGES(DRAIN_CHANGE),
    CHANGES(INVOKE_BROKER_TO_RESET_OFFSET),
    CHANGES(FORGET_BROKER),
    CHANGES(MOVE_OFFSETS),
    CHANGES(PUT_KV_CONFIG),
    CHANGES(RAFT_MEMBERS),
    CHANGES(RAFT_TRANSFER),
    CHANGES(RESUME_CHECK_HALF_MESSAGE),
    CHANGES(SEND_MESSAGE),
    CHANGES(SET_MESSAGE_REQUEST_MODE),
    CHANGES(UPDATE_AND_CREATE_SUBSCRIPTIONGROUP),
    CHANGES(UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST),
    CHANGES(UPDATE_AND_CREATE_TOPIC),
    CHANGES(UPDATE_AND_CREATE_TOPIC_LIST),
    CHANGES(UPDATE_BROKER_CONFIG),
    CHANGES(UPDATE_CONSUMER_OFFSET),
    CHANGES(UPDATE_NAMESRV_CONFIG),
    CHANGES(WIPE_WRITE_PERM_OF_BROKER),
};

static const struct request *find_request(int32_t code)
{
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++)
        if (requests[i].code == code)
            return &requests[i];
    fatal("request %d has no row in " __FILE__, code);
}

/* Only our own codes can be trusted with this field: a RocketMQ broker would ignore it and make the change. */
static bool asks_for_plan(const struct remoting_out *q)
{
    for (uint32_t i = 0; q->code >= RAFT_STATUS && i < q->field_count; i++)
        if (str_is(q->fields[i].key, "dryRun"))
            return str_is(q->fields[i].value, "true");
    return false;
}

static void hold(struct jw *w, const char *address, const struct remoting_out *q, struct str body)
{
    jw_object(w);
    jw_put_cstr(w, "to", address);
    jw_put_cstr(w, "request", find_request(q->code)->name);
    jw_key(w, "fields");
    jw_object(w);
    for (uint32_t i = 0; i < q->field_count; i++) {
        jw_key_str(w, q->fields[i].key);
        jw_str(w, q->fields[i].value);
    }
    jw_end_object(w);
    jw_key(w, "body");
    bool has_password = q->code == AUTH_CREATE_USER || q->code == AUTH_UPDATE_USER;
    jw_str(w, has_password ? STR("(not shown: it may have a password)") : body);
    jw_end_object(w);
}

bool dry_run_passes(struct admin *a, const char *address, const struct remoting_out *q, struct str body)
{
    if (find_request(q->code)->reads || asks_for_plan(q))
        return true;
    ENSURE(a->verb->flags & VERB_CHANGES);
    if (a->held)
        hold(&a->held->w, address, q, body);
    return !a->dry_run;
}

static bool on_request(void *a, const char *address, const struct remoting_out *q, struct str body)
{
    return dry_run_passes(a, address, q, body);
}

/* ---- running ---- */

static int run(struct admin *a, int (*fn)(struct admin *, struct err *), struct err *err)
{
    report_begin(a);
    int rc = fn(a, err);
    if (!report_end(a, rc != 0))
        return err_set(err, ERR_TOO_LARGE, "more than %u MiB of JSON: ask for less", ADMIN_OUT_MAX >> 20);
    return rc;
}

/* The verb takes its requests for granted and prints "success", which nobody must read. */
static int run_unheard(struct admin *a, struct err *err)
{
    int heard = dup(STDOUT_FILENO), nowhere = open("/dev/null", O_WRONLY);
    if (heard < 0 || nowhere < 0 || dup2(nowhere, STDOUT_FILENO) < 0)
        fatal("cannot turn the output to /dev/null: %s", strerror(errno));
    int rc = run(a, a->verb->run, err);
    fflush(stdout);
    dup2(heard, STDOUT_FILENO);
    close(heard);
    close(nowhere);
    return rc;
}

static int report_held(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#Would Send To", "to", -22},
                                            {"#Request", "request", -36},
                                            {"#Fields", "fields", -7},
                                            {"#Body", "body", 0},
                                            {0}};
    jw_end_array(&a->held->w);
    struct answer held = {.body = bld_take(&a->held->text)};
    struct json_doc *doc;
    if (site_parse(&held, &doc, err) != 0)
        return err_set(err, ERR_TOO_LARGE, "too many requests to list them; nothing was changed");
    report_table(a, "wouldSend", columns);
    for (const struct json *request = json_root(doc)->first; request; request = request->next)
        report_row(a, request);
    report_note(a, "dry run: nothing was changed\n");
    json_free(doc);
    return 0;
}

int dry_run_or_run(struct admin *a, struct err *err)
{
    asker_filter(a->asker, on_request, a);
    if (!a->dry_run || (a->verb->flags & VERB_PLANS))
        return run(a, a->verb->run, err);
    struct admin_out held;
    admin_out_begin(&held);
    jw_array(&held.w);
    a->held = &held;
    int rc = run_unheard(a, err);
    rc = rc != 0 ? rc : run(a, report_held, err);
    a->held = NULL;
    bld_drop(&held.text);
    return rc;
}
