/*
 * handle_share.c - answers CATALOGUE_SHARE: makes what this group has, or has deleted, the whole cluster's.
 *
 * It pulls first, so that the new records replace all that the running members have said. It responds after those have
 * committed them, and names the others.
 */
#include "broker/cluster/catalogue/cluster.h"
#include "broker/cluster/catalogue/membership.h"
#include "broker/cluster/catalogue/peers.h"
#include "broker/cluster/catalogue/share_preview.h"
#include "broker/pipeline/access/needs.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/tables/accounts.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"

#define BODY_NODES_MAX     20000u
#define RESPONSE_BYTES_MAX (1u << 20)

typedef Ledgermq__Command__CatalogueObject Object;

struct share {
    struct pending *request;
    Ledgermq__Command__CatalogueShare command;
    Object objects[CATALOGUE_SHARE_MAX], *list[CATALOGUE_SHARE_MAX];
    char user[ACCOUNT_NAME_MAX + 1];
    uint64_t writes; /* of the catalogue, with this change */
};

static void share_free(struct share *share)
{
    for (Object *o = share->objects; o < share->objects + share->command.n_objects; o++) {
        for (size_t i = 0; i < o->n_fields; i++)
            free(o->fields[i]);
        free(o->fields);
        free(o->name);
    }
    free(share);
}

static void finish(struct share *share)
{
    gate_end(share->request);
    share_free(share);
}

/* ---- the request ---- */

static int read_object(const struct json *node, bool deletes, Object *o, struct err *err)
{
    struct str name = json_get_str(node, "name");
    ledgermq__command__catalogue_object__init(o);
    o->name = mem_copy(name.p, name.len);
    o->fields = mem_new(json_count(json_get(node, "fields")), sizeof *o->fields);
    if (!object_is_valid(name))
        return err_set(err, ERR_INVALID, "\"%.200s\" names no object of the catalogue", o->name);
    for (const struct json *field = json_first(node, "fields"); field; field = field->next) {
        struct str text = json_str(field);
        if (text.len == 0 || text.len >= RULE_FIELD_SIZE || memchr(text.p, '\0', text.len))
            return err_set(err, ERR_INVALID, "a field of %.200s has an invalid name", o->name);
        o->fields[o->n_fields++] = mem_copy(text.p, text.len);
    }
    if (deletes != (o->n_fields == 0))
        return err_set(err, ERR_INVALID, "%.200s needs either fields or \"delete\"", o->name);
    return 0;
}

static int read_body(struct share *share, struct str body, struct err *err)
{
    struct json_doc *doc;
    int rc = json_parse(body, BODY_NODES_MAX, &doc, err);
    if (rc != 0)
        return rc;
    uint32_t count = json_count(json_get(json_root(doc), "objects"));
    share->command.deletes = json_get_bool(json_root(doc), "delete", false);
    if (count == 0 || count > CATALOGUE_SHARE_MAX)
        rc = err_set(err, ERR_INVALID, "objects must be an array of 1 to %u", CATALOGUE_SHARE_MAX);
    for (const struct json *node = json_first(json_root(doc), "objects"); node && rc == 0;
         node = node->next) {
        size_t i = share->command.n_objects++;
        share->list[i] = &share->objects[i];
        rc = read_object(node, share->command.deletes, share->list[i], err);
    }
    json_free(doc);
    return rc;
}

/* ---- rights ---- */

static bool authorizes(const struct front *f)
{
    return settings_authorizes(f->settings) && !f->settings->acl_permissive;
}

/* The rights are those of the request that makes the change on one group. */
static bool is_allowed(const struct request *req, struct str object, bool deletes)
{
    const struct front *f = req->context;
    const struct account *user = state_user(f->state, req->identity.user);
    enum object_kind kind = object_kind_of(object);
    struct need need = {kind == KIND_TOPIC ? RESOURCE_TOPIC : RESOURCE_GROUP, object_name(object),
                        deletes ? ACTION_DELETE : ACTION_CREATE, false};
    if (kind == KIND_MEMBER)
        need = (struct need){RESOURCE_CLUSTER, str_of(f->settings->cluster_name), ACTION_UPDATE, false};
    else if (kind != KIND_TOPIC && kind != KIND_GROUP)
        return membership_shards(f) < CATALOGUE_SHARDS || (user && user->super);
    return admission_allows(f->admission, req, &need);
}

static bool is_field_allowed(const struct request *req, struct str object, struct str field)
{
    const struct front *f = req->context;
    if (object_kind_of(object) != KIND_TOPIC || !field_is_of_consumer(field))
        return is_allowed(req, object, false);
    struct need cluster = {RESOURCE_CLUSTER, str_of(f->settings->cluster_name), ACTION_UPDATE, false};
    if (str_starts(field, FIELD_MODE))
        return admission_allows(f->admission, req, &cluster);
    struct need topic = {RESOURCE_TOPIC, object_name(object), ACTION_UPDATE, false};
    struct need group = {RESOURCE_GROUP, str_of(field.p + strlen(FIELD_BAN)), ACTION_UPDATE, false};
    return admission_allows(f->admission, req, &topic) && admission_allows(f->admission, req, &group);
}

static bool may_change(const struct request *req, const Object *o)
{
    bool may = o->n_fields > 0 || is_allowed(req, str_of(o->name), true);
    for (size_t i = 0; may && i < o->n_fields; i++)
        may = is_field_allowed(req, str_of(o->name), str_of(o->fields[i]));
    return may;
}

/* Returns a member on which the user is not an enabled Super user, or NULL. */
static const char *member_without_super(const struct catalogue *c, struct str subject)
{
    for (uint32_t i = 0; i < c->member_count; i++) {
        struct object_view view = catalogue_view(c, subject, c->members[i].name);
        bool is_super =
            view_exists(&view, subject) && view_get(&view, FIELD_SUPER).p && view_get(&view, FIELD_ENABLED).p;
        view_clear(&view);
        if (!is_super && !c->members[i].is_joining)
            return c->members[i].name;
    }
    return NULL;
}

/* Without this check, a right on this group alone would reach the others. */
static bool has_rights_everywhere(const struct catalogue *c, const struct account *user)
{
    if (user->super)
        return !member_without_super(c, str_of(user->subject));
    bool has_them = catalogue_is_uniform(c, str_of(user->subject));
    for (uint32_t i = 0; i < user->role_count; i++)
        has_them &= catalogue_is_uniform(c, str_of(user->roles[i]->subject));
    return has_them;
}

static bool may_share(const struct front *f, struct str name)
{
    const struct account *user = state_user(f->state, name);
    return !authorizes(f) || (user && has_rights_everywhere(state_catalogue(f->state), user));
}

static bool only_removes_members(const struct share *share)
{
    for (size_t i = 0; i < share->command.n_objects; i++)
        if (object_kind_of(str_of(share->objects[i].name)) != KIND_MEMBER)
            return false;
    return share->command.deletes;
}

/* Returns why the catalogue cannot carry this change, or NULL. The text may be stored in `err`. */
static const char *obstacle(const struct front *f, const struct share *share, struct err *err)
{
    struct cluster *cluster = share->request->user;
    if (membership_obstacle(f))
        return membership_obstacle(f);
    if (!membership_is_started(f))
        return "this broker group has met no other that has a catalogue";
    for (size_t i = 0; i < share->command.n_objects; i++)
        if (object_shard(str_of(share->objects[i].name)) >= membership_shards(f))
            return "users and rules travel only between groups that enforce access control";
    /* A group that removes a member meanwhile becomes a stranger to those that still have it. */
    if (peers_doubt_history(cluster_peers(cluster)) && !only_removes_members(share))
        return "this broker group may be part of a drill, and has yet to meet the other members";
    if (may_share(f, str_of(share->user)))
        return NULL;
    const struct account *user = state_user(f->state, str_of(share->user));
    if (!user || !user->super || !user->enabled)
        return "this user does not have the same rights on all members";
    /* A lost member can no longer grant rights, so its removal must not depend on them. */
    if (only_removes_members(share))
        return NULL;
    err_set(
        err, ERR_NO_PERMISSION,
        "%s is not an enabled Super user on %s: make it one there, with -b and the key of that group's admin",
        user->subject, member_without_super(state_catalogue(f->state), str_of(user->subject)));
    return err->text;
}

/* ---- pull, propose, push ---- */

static void put_members(struct jw *w, const char *key, const struct share *share, bool has_it)
{
    struct cluster *cluster = share->request->user;
    const struct front *f = share->request->context;
    const struct catalogue *c = state_catalogue(f->state);
    jw_put_array(w, key);
    for (const struct catalogue_member *m = c->members; m < c->members + c->member_count; m++) {
        const struct peer_status *peer = peers_status(cluster_peers(cluster), m->name);
        if (has_it == (strcmp(m->name, c->self) == 0 || (peer && peer->pushed_writes > share->writes)))
            jw_cstr(w, m->name);
    }
    jw_end_array(w);
}

static void on_pushed(void *arg)
{
    struct share *share = arg;
    struct bld body = bld_of(RESPONSE_BYTES_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    put_members(&w, "committed", share, true);
    put_members(&w, "following", share, false);
    jw_end_object(&w);
    reply_body(&share->request->reply, &body);
    finish(share);
}

static void on_shared(void *arg, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct share *share = arg;
    struct cluster *cluster = share->request->user;
    const struct front *f = share->request->context;
    (void)e;
    if (gate_reply_if_failed(&share->request->reply, err, r)) {
        finish(share);
        return;
    }
    share->writes = state_catalogue(f->state)->writes;
    cluster_push(cluster, on_pushed, share);
}

static void on_pulled(void *arg)
{
    struct share *share = arg;
    struct cluster *cluster = share->request->user;
    struct pending *p = share->request;
    const struct front *f = p->context;
    struct err err;
    const char *why_not = obstacle(f, share, &err);
    if (!f->stopped)
        peers_confirm_history(cluster_peers(cluster));
    if (f->stopped || !gate_can_write(f->gate)) {
        gate_again(p);
        share_free(share);
    } else if (why_not) {
        reply_code(&p->reply, RC_NOT_SUPPORTED, "%s", why_not);
        finish(share);
    } else {
        propose_command(f->proposals, CMD_CATALOGUE_SHARE, &share->command.base, on_shared, share);
    }
}

void cluster_handle_share(struct request *req)
{
    struct cluster *cluster = req->user;
    const struct front *f = req->context;
    if (remoting_bool_or(req->cmd, "dryRun", false)) {
        share_preview_respond(req, membership_is_started(f) && may_share(f, req->identity.user),
                              peers_doubt_history(cluster_peers(cluster)));
        return;
    }
    if (gate_is_full(f->gate, req->frame.len)) {
        gate_refuse_full(req->kept);
        return;
    }
    struct share *share = mem_new(1, sizeof *share);
    struct err err;
    ledgermq__command__catalogue_share__init(&share->command);
    share->command.objects = share->list;
    int rc = read_body(share, req->cmd->body, &err);
    for (size_t i = 0; rc == 0 && i < share->command.n_objects; i++)
        if (!may_change(req, &share->objects[i]))
            rc = err_set(&err, ERR_NO_PERMISSION, "this user may not change %s", share->objects[i].name);
    if (rc != 0) {
        reply_err(&req->reply, &err);
        share_free(share);
        return;
    }
    (void)str_copy(req->identity.user, share->user, sizeof share->user);
    share->request = gate_keep(req);
    cluster_pull(cluster, on_pulled, share);
}
