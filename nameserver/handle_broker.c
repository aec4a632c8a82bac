/*
 * handle_broker.c - what brokers say and ask: I am here, with these topics (103); I am leaving (104); do you know
 * my data already? (322); I am alive (904); who else has my name? (901).
 *
 * Follows RocketMQ's DefaultRequestProcessor and RouteInfoManager.
 */

#include "common/base/crc.h"
#include "common/base/libc.h"
#include "common/base/log.h"
#include "common/json/json_put.h"
#include "common/protocol/catalogue_feed.h"
#include "common/protocol/cluster_id.h"
#include "common/protocol/codes.h"
#include "nameserver/clusters.h"
#include "nameserver/handlers.h"
#include "nameserver/nameserver.h"
#include "nameserver/promotions.h"
#include "nameserver/register_body.h"
#include "nameserver/retirements.h"

#define CRC_MASK          0x7FFFFFFFu /* UtilAll.crc32 */
#define VERSION_NODES_MAX 64u
/* A larger body leaves free memory behind, which is given back to the system. */
#define TRIM_BYTES (1024u * 1024)

#define FOUNDED_NAMESPACE "LEDGERMQ_FOUNDED" /* It has a key for each broker name with dLegerFoundOnce. */

/* ---- 103 ---- */

static bool is_stored_as_founded(const struct nameserver *ns, struct str broker)
{
    return kv_get(kv_store_table(ns->kv), STR(FOUNDED_NAMESPACE), broker).p != NULL;
}

static void on_founding_stored(void *arg, const struct err *err)
{
    (void)arg;
    if (err->code != 0)
        LOG_WARN_EVERY(10000, "a founded group is not remembered on disk", "cause=\"%s\"", err->text);
}

static void store_founding(const struct request *req, const struct routes_registration *reg)
{
    struct nameserver *ns = req->user;
    if (reg->id == ROUTES_LEADER && remoting_bool_or(req->cmd, "foundOnce", false) &&
        !is_stored_as_founded(ns, reg->broker))
        kv_store_change(ns->kv, STR(FOUNDED_NAMESPACE), reg->broker, reg->cluster, on_founding_stored, NULL);
}

/* 0; or the body is damaged and the broker has been told so. */
static int check_crc(const struct request *req)
{
    const struct remoting_cmd *cmd = req->cmd;
    uint32_t said = (uint32_t)remoting_i64_or(cmd, "bodyCrc32", 0);
    if (said == 0 || said == (crc32_zlib(cmd->body.p, cmd->body.len) & CRC_MASK))
        return 0;
    LOG_WARN_EVERY(1000, "registration refused", "peer=%s cause=\"bodyCrc32 differs\"", conn_peer(req->conn));
    reply_code(&req->reply, RC_SYSTEM_ERROR,
               "crc32 not match: the body of %zu bytes does not have bodyCrc32 %u", cmd->body.len, said);
    return ERR_MALFORMED;
}

static int read_registration(const struct request *req, struct routes_registration *reg, struct err *err)
{
    const struct nameserver *ns = req->user;
    const struct remoting_cmd *cmd = req->cmd;
    int64_t timeout_ms = remoting_i64_or(cmd, "heartbeatTimeoutMillis", 0);
    *reg = (struct routes_registration){
        .cluster = remoting_str(cmd, "clusterName"),
        .broker = remoting_str(cmd, "brokerName"),
        .addr = remoting_str(cmd, "brokerAddr"),
        .ha_addr = remoting_str(cmd, "haServerAddr"),
        .named_addrs = remoting_str(cmd, "advertisedListeners"),
        .group_addr = remoting_str(cmd, "groupAddress"),
        .group_named_addrs = remoting_str(cmd, "groupListeners"),
        .group = (uint32_t)remoting_i64_or(cmd, "groupMark", 0),
        .zone = remoting_str(cmd, FIELD_ZONE),
        .standby = remoting_bool_or(cmd, "standby", false),
        .has_standbys = remoting_bool_or(cmd, "hasStandbys", false),
        .promoted = remoting_i64_or(cmd, "promoted", 0),
        .conn_id = conn_id(req->conn),
        .timeout_ms = timeout_ms > 0 ? (uint64_t)timeout_ms : 0,
        .may_be_partial = cmd->language == LANG_JAVA,
        .migrated = remoting_bool_or(cmd, "migrated", false),
        .cluster_id = cluster_id_parse(remoting_str(cmd, FIELD_CLUSTER_ID)),
        .was_accepted = remoting_bool_or(cmd, FIELD_WAS_ACCEPTED, false),
        .was_refused = remoting_bool_or(cmd, FIELD_WAS_REFUSED, false),
        .is_early = nameserver_is_early(ns),
        .was_elsewhere = remoting_bool_or(cmd, FIELD_WAS_ELSEWHERE, false),
        .has_epoch = remoting_has(cmd, FIELD_GROUP_EPOCH),
        .epoch = remoting_i64_or(cmd, FIELD_GROUP_EPOCH, 0),
        .is_sole_voter = remoting_bool_or(cmd, FIELD_SOLE_VOTER, false),
        .is_copy = remoting_bool_or(cmd, FIELD_IS_COPY, false),
    };
    if (remoting_i64(cmd, "brokerId", &reg->id) != 0)
        return err_set(err, ERR_INVALID, "brokerId is missing or not a number");
    return 0;
}

static void log_news(const struct request *req, const struct routes_registration *reg,
                     const struct routes_answer *answer)
{
    static const char *const events[] = {NULL, "broker registered", "broker changed its id"};
    if (events[answer->news])
        LOG_INFO(events[answer->news], "name=%.*s id=%lld address=%.*s term=%lld topics=%u peer=%s",
                 (int)reg->broker.len, reg->broker.p, (long long)reg->id, (int)reg->addr.len, reg->addr.p,
                 (long long)reg->version.state, reg->topic_count, conn_peer(req->conn));
}

static void answer_registration(const struct request *req, const struct routes_answer *answer)
{
    struct nameserver *ns = req->user;
    struct bld body = bld_of(BODY_MAX_BYTES);
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
    if (answer->leader_addr.len > 0) {
        remoting_put_str(&out, "masterAddr", answer->leader_addr);
        remoting_put_str(&out, "haServerAddr", answer->leader_ha_addr);
    }
    if (promotions_lacked(req).len > 0)
        remoting_put_str(&out, "promotion", promotions_lacked(req));
    if (remoting_i64_or(req->cmd, "brokerId", -1) == ROUTES_LEADER)
        clusters_note_leader(ns->clusters, req, &out);
    if (ns->settings->return_order_config)
        (void)kv_namespace_json(kv_store_table(ns->kv), STR(ORDER_TOPIC_NAMESPACE), &body);
    if (body.full)
        bld_drop(&body); /* the broker is registered all the same */
    reply_out(&req->reply, &out, body.b ? bld_take(&body) : NULL);
}

/* Returns true if a leader from before the latest promotion has been refused. */
static bool refused_as_superseded(const struct request *req)
{
    struct str promotion = promotions_lacked(req);
    if (promotion.len == 0 || remoting_i64_or(req->cmd, "brokerId", -1) != ROUTES_LEADER)
        return false;
    LOG_WARN_EVERY(10000, "registration refused", "peer=%s cause=\"another site was promoted\"",
                   conn_peer(req->conn));
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SYSTEM_ERROR, STR("another site of this group was promoted"));
    remoting_put_str(&out, "promotion", promotion);
    reply_out(&req->reply, &out, NULL);
    return true;
}

static void refuse_stranger(const struct request *req, const struct routes_registration *reg,
                            enum routes_refusal refusal, const struct err *err)
{
    struct nameserver *ns = req->user;
    struct remoting_out out;
    conn_set_data(req->conn, ns); /* as for an accepted broker */
    strangers_add(&ns->strangers, reg, refusal);
    reply_begin(&req->reply, &out, RC_SYSTEM_ERROR, str_of(err->text));
    if (refusal == ROUTES_OTHER_CLUSTER || refusal == ROUTES_RESTORED_COPY)
        remoting_put_bool(&out, refusal == ROUTES_OTHER_CLUSTER ? FIELD_STRANGER : FIELD_IS_COPY, true);
    reply_out(&req->reply, &out, NULL);
}

void handle_register(struct request *req)
{
    struct nameserver *ns = req->user;
    struct register_body body = {0};
    if (check_crc(req) != 0)
        return;
    struct routes_registration reg;
    struct err err;
    int rc = read_registration(req, &reg, &err);
    /* A promotion of ours must not fence a stranger that has the same brokerName. */
    if (routes_check_cluster(ns->routes, &reg, NULL) == 0 && refused_as_superseded(req))
        return;
    rc = rc != 0 ? rc : register_body_decode(req->cmd->body, &body, &err);
    struct routes_answer answer = {0};
    if (rc == 0) {
        reg.version = body.version;
        reg.topics = body.topics;
        reg.topic_count = body.topic_count;
        reg.mappings = body.mappings;
        reg.mapping_count = body.mapping_count;
        /* A member that was away deletes topics by itself, and no tool tells us then. */
        bool drop_missing =
            ns->settings->delete_missing_topics || remoting_bool_or(req->cmd, FIELD_HAS_CATALOGUE, false);
        rc = routes_register(ns->routes, &reg, drop_missing, nameserver_now_ms(ns), &answer, &err);
    }
    if (rc == 0) {
        conn_set_data(req->conn, ns); /* so that on_close in nameserver.c forgets the broker */
        strangers_remove(&ns->strangers, reg.conn_id);
        log_news(req, &reg, &answer);
        store_founding(req, &reg);
        promotions_note(req);
        if (reg.id == ROUTES_LEADER)
            retirements_note(req);
        answer_registration(req, &answer);
    } else {
        LOG_WARN_EVERY(10000, "registration refused", "peer=%s cause=\"%s\"", conn_peer(req->conn), err.text);
        if (rc == ERR_FOREIGN)
            refuse_stranger(req, &reg, answer.refusal, &err);
        else
            reply_code(&req->reply, RC_SYSTEM_ERROR, "%s", err.text);
    }
    register_body_release(&body);
    if (req->cmd->body.len >= TRIM_BYTES)
        (void)malloc_trim(0);
}

/* ---- the others ---- */

void handle_unregister(struct request *req)
{
    struct nameserver *ns = req->user;
    struct str broker = remoting_str(req->cmd, "brokerName"), addr = remoting_str(req->cmd, "brokerAddr");
    if (routes_unregister(ns->routes, broker, addr, conn_id(req->conn)))
        LOG_INFO("broker unregistered", "name=%.*s address=%.*s", (int)broker.len, broker.p, (int)addr.len,
                 addr.p);
    reply_ok(&req->reply);
}

static void version_json(struct bld *out, const struct routes_version *version)
{
    struct jw w = jw_of(out);
    jw_object(&w);
    jw_put_i64(&w, "counter", version->counter);
    jw_put_i64(&w, "stateVersion", version->state);
    jw_put_i64(&w, "timestamp", version->timestamp);
    jw_end_object(&w);
}

void handle_query_version(struct request *req)
{
    struct nameserver *ns = req->user;
    if (remoting_has(req->cmd, FIELD_CATALOGUE_BATCH)) {
        clusters_take_batch(ns->clusters, req);
        return;
    }
    struct bld body = bld_of(256);
    struct json_doc *doc;
    struct err err;
    if (json_parse(req->cmd->body, VERSION_NODES_MAX, &doc, &err) != 0) {
        reply_code(&req->reply, RC_SYSTEM_ERROR, "the body is not a DataVersion: %s", err.text);
        return;
    }
    struct routes_registration who = {
        .broker = remoting_str(req->cmd, "brokerName"),
        .addr = remoting_str(req->cmd, "brokerAddr"),
        .id = remoting_i64_or(req->cmd, "brokerId", ROUTES_LEADER),
        .conn_id = conn_id(req->conn),
        .version = register_version_of(json_root(doc)),
    };
    json_free(doc);
    const struct routes_version *known;
    bool same = routes_query_version(ns->routes, &who, nameserver_now_ms(ns), &known);
    if (known)
        version_json(&body, known);
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_bool(&out, "changed", !same);
    if (same && who.id == ROUTES_LEADER)
        clusters_note_leader(ns->clusters, req, &out);
    reply_out(&req->reply, &out, bld_take(&body));
}

void handle_heartbeat(struct request *req)
{
    struct nameserver *ns = req->user;
    if (routes_heartbeat(ns->routes, remoting_str(req->cmd, "brokerName"),
                         remoting_str(req->cmd, "brokerAddr"), conn_id(req->conn), nameserver_now_ms(ns)))
        conn_set_data(req->conn, ns); /* as in handle_register */
    reply_ok(&req->reply);
}

void handle_members(struct request *req)
{
    struct nameserver *ns = req->user;
    struct bld body = bld_of(BODY_MAX_BYTES);
    struct str broker = remoting_str(req->cmd, "brokerName");
    routes_members_json(ns->routes, remoting_str(req->cmd, "clusterName"), broker, came_by(req), &body);
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
    if (routes_had_leader(ns->routes, broker) || is_stored_as_founded(ns, broker))
        remoting_put_bool(&out, "founded", true);
    reply_out(&req->reply, &out, bld_take(&body));
}
