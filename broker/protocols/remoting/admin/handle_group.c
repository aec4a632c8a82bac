/*
 * handle_group.c - consumer groups: create and change (200, 225), delete (207, 5003), list (201), one (352).
 * Follows RocketMQ's AdminBrokerProcessor.
 *
 * A group's configuration is kept as the JSON that came. So a newer tool that reads it, changes one field and sends it
 * back does not lose the fields that this program does not know.
 */
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/config/group_attributes.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/request/joint.h"
#include "broker/pipeline/responses/answer.h"
#include "broker/protocols/remoting/admin/paging.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"
#include "proto/command.pb-c.h"

#define GROUP_NODES_MAX 400000u
#define GROUP_JSON_MAX  (64u * 1024)
#define MERGED_JSON_MAX (1u << 20) /* Any merge fits; apply refuses a configuration over its own limit. */

/* One of several that `joint` answers for; NULL: the only one. */
static void propose_group(const struct request *req, const struct json *config, struct joint *joint)
{
    const struct front *f = req->context;
    const struct group *old = state_group(f->state, json_get_str(config, "groupName"));
    struct bld text = bld_of(MERGED_JSON_MAX);
    struct jw w = jw_of(&text);
    if (old && remoting_bool_or(req->cmd, "onlyAttributes", false))
        group_attributes_write_only(&w, config, old->config_json);
    else
        group_attributes_write_config(&w, config, old ? old->config_json : NULL);
    bld_bytes(&text, "", 1);
    struct buf *b = bld_take(&text);
    char name[GROUP_NAME_MAX + 1];
    ENSURE(str_copy(json_get_str(config, "groupName"), name, sizeof name));
    Ledgermq__Command__GroupPut put = LEDGERMQ__COMMAND__GROUP_PUT__INIT;
    put.name = name;
    put.config_json = (char *)b->data;
    if (joint)
        propose_command(f->proposals, CMD_GROUP_PUT, &put.base, joint_done, joint);
    else
        gate_propose_command(req, CMD_GROUP_PUT, &put.base);
    buf_unref(b);
}

/* Why this configuration is refused, or NULL. */
static const char *config_fault(const struct json *config)
{
    if (!config || config->type != JSON_OBJECT || !group_name_ok(json_get_str(config, "groupName")))
        return GROUP_NAME_RULE;
    struct bld text = bld_of(GROUP_JSON_MAX);
    struct jw w = jw_of(&text);
    jw_node(&w, config);
    bool full = text.full;
    bld_drop(&text);
    return full ? "the configuration is over 64 KiB" : NULL;
}

/* False: the request was answered. */
static bool check_config(const struct request *req, const struct json *config)
{
    const struct front *f = req->context;
    const char *fault = config_fault(config);
    const struct group *old = fault ? NULL : state_group(f->state, json_get_str(config, "groupName"));
    struct err err;
    if (!fault && group_attributes_check(config, old ? old->config_json : NULL, &err) != 0)
        fault = err.text;
    if (fault)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "subscription group: %s", fault);
    return !fault;
}

/* All or none. */
static void put_list(const struct request *req, const struct json *list)
{
    for (const struct json *n = list ? list->first : NULL; n; n = n->next)
        if (!check_config(req, n))
            return;
    if (json_count(list) == 0) {
        reply_ok(&req->reply);
    } else {
        struct joint *joint = joint_new(req, json_count(list));
        for (const struct json *n = list->first; n; n = n->next)
            propose_group(req, n, joint);
    }
}

void handle_group_put(struct request *req)
{
    struct json_doc *doc;
    struct err err;
    if (json_parse(req->cmd->body, GROUP_NODES_MAX, &doc, &err) != 0) {
        reply_err(&req->reply, &err);
        return;
    }
    if (check_config(req, json_root(doc)))
        propose_group(req, json_root(doc), NULL);
    json_free(doc);
}

void handle_group_put_list(struct request *req)
{
    struct json_doc *doc;
    struct err err;
    if (json_parse(req->cmd->body, GROUP_NODES_MAX, &doc, &err) != 0) {
        reply_err(&req->reply, &err);
        return;
    }
    put_list(req, json_get(json_root(doc), "groupConfigList"));
    json_free(doc);
}

void handle_group_delete(struct request *req)
{
    char name[GROUP_NAME_MAX + 1];
    if (!str_copy(remoting_str(req->cmd, "groupName"), name, sizeof name) || !name[0]) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "groupName is missing or too long");
        return;
    }
    Ledgermq__Command__GroupDelete del = LEDGERMQ__COMMAND__GROUP_DELETE__INIT;
    del.name = name;
    /* cleanOffset in 5.x, removeOffset in 4.9 */
    del.clean_offsets =
        remoting_bool_or(req->cmd, "cleanOffset", false) || remoting_bool_or(req->cmd, "removeOffset", false);
    gate_propose_command(req, CMD_GROUP_DELETE, &del.base);
}

/* One wrong name refuses the whole list. */
static void delete_list(const struct request *req, const struct json *list, bool clean_offsets)
{
    const struct front *f = req->context;
    char name[GROUP_NAME_MAX + 1];
    for (const struct json *n = list->first; n; n = n->next) {
        if (!str_copy(json_str(n), name, sizeof name) || !name[0]) {
            reply_code(&req->reply, RC_INVALID_PARAMETER, "a name in groupNameList is empty or too long");
            return;
        }
    }
    struct joint *joint = joint_new(req, json_count(list));
    for (const struct json *n = list->first; n; n = n->next) {
        Ledgermq__Command__GroupDelete del = LEDGERMQ__COMMAND__GROUP_DELETE__INIT;
        ENSURE(str_copy(json_str(n), name, sizeof name));
        del.name = name;
        del.clean_offsets = clean_offsets;
        propose_command(f->proposals, CMD_GROUP_DELETE, &del.base, joint_done, joint);
    }
}

void handle_group_delete_list(struct request *req)
{
    struct json_doc *doc;
    struct err err;
    if (json_parse(req->cmd->body, GROUP_NODES_MAX, &doc, &err) != 0) {
        reply_err(&req->reply, &err);
        return;
    }
    const struct json *list = json_get(json_root(doc), "groupNameList");
    if (list && list->type == JSON_ARRAY && list->first)
        delete_list(req, list, json_get_bool(json_root(doc), "cleanOffset", false));
    else
        reply_code(&req->reply, RC_INVALID_PARAMETER, "groupNameList must be an array of at least one name");
    json_free(doc);
}

/* Clients merge the forbiddenTable of all pages, so the first one has it whole. */
static void begin_table(struct jw *w, const struct state *s, bool is_first_page)
{
    jw_object(w);
    jw_key(w, "dataVersion");
    front_data_version_json(w, state_groups_version(s));
    jw_key(w, "forbiddenTable");
    if (is_first_page)
        front_bans_json(w, s);
    else
        jw_raw(w, STR("{}"));
    jw_put_object(w, "subscriptionGroupTable");
}

static void write_row(struct jw *w, const struct state *s, const char *name)
{
    jw_key(w, name);
    jw_raw(w, str_of(state_group(s, str_of(name))->config_json));
}

static void end_table(struct jw *w)
{
    jw_end_object(w);
    jw_end_object(w);
}

static const struct paged_list paged_groups = {
    .seq_field = "groupSeq",
    .max_field = "maxGroupNum",
    .total_field = "totalGroupNum",
    .count = state_group_count,
    .version = state_groups_version,
    .name_at = state_group_name_at,
    .place_after = state_group_place_after,
    .write_begin = begin_table,
    .write_row = write_row,
    .write_end = end_table,
};

static bool write_group(struct answer *a)
{
    const struct group *g = state_group_after(a->f->state, str_of(a->last));
    if (g) {
        ENSURE(str_copy(str_of(g->name), a->last, sizeof a->last));
        write_row(&a->w, a->f->state, g->name);
    } else {
        end_table(&a->w);
    }
    return g != NULL;
}

void handle_groups_all(struct request *req)
{
    const struct front *f = req->context;
    if (paging_answer(req, &paged_groups))
        return;
    struct answer *a = answer_new(req, sizeof *a, write_group);
    begin_table(&a->w, f->state, true);
    answer_start(a);
}

/* RocketMQ's proxy refuses a consumer's heartbeat until this request succeeds, so it counts as the group's first use.
 * Our own programs send it to learn whether a group exists. */
static bool is_first_use(const struct request *req, struct str name)
{
    const struct front *f = req->context;
    bool is_consumer =
        !client_is_ours(req->reply.library) || remoting_str(req->cmd, FIELD_LITE_PARENT).len > 0;
    return is_consumer && group_name_ok(name) && front_may_use_group(f, name) &&
           admission_allows(f->admission, req, &(struct need){RESOURCE_GROUP, name, ACTION_SUB, false});
}

void handle_group_get(struct request *req)
{
    const struct front *f = req->context;
    struct str name = remoting_str(req->cmd, "group");
    if (!state_group(f->state, name) && !is_first_use(req, name)) {
        reply_code(&req->reply, RC_SUBSCRIPTION_GROUP_NOT_EXIST, "group %.*s does not exist", (int)name.len,
                   name.p);
        return;
    }
    const struct group *g = front_find_group(f, req, name);
    if (!g)
        return;
    struct bld body = bld_of(FRONT_BODY_MAX);
    bld_str(&body, str_of(g->config_json));
    reply_body(&req->reply, &body);
}
