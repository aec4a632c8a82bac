/* share_preview.c - lists the catalogue's members, or the topics, consumer groups and quotas of one of them. */
#include "broker/cluster/catalogue/share_preview.h"

#include "broker/cluster/catalogue/membership.h"
#include "broker/pipeline/access/needs.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/state/tables/accounts.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define RESPONSE_BYTES_MAX (15u << 20)

static void put_members(struct jw *w, const struct front *f, bool may_share, bool is_unconfirmed)
{
    const struct catalogue *c = state_catalogue(f->state);
    jw_put_bool(w, "mayShare", may_share && !is_unconfirmed);
    jw_put_bool(w, "unconfirmed", is_unconfirmed);
    jw_put_bool(w, "hasAccounts", membership_shards(f) == CATALOGUE_SHARDS);
    jw_put_bool(w, "createsGroups", f->settings->auto_create_group);
    jw_put_object(w, "members");
    for (uint32_t i = 0; i < c->member_count; i++) {
        jw_put_object(w, c->members[i].name);
        jw_put_bool(w, "retiring", c->members[i].phase != RETIREMENT_ACTIVE);
        jw_end_object(w);
    }
    jw_end_object(w);
}

/* Accounts are never shown, since their fields include the password. */
static int check_readable(const struct request *req, struct str object, struct err *err)
{
    const struct front *f = req->context;
    enum object_kind kind = object_kind_of(object);
    if (!object_is_valid(object) || (kind != KIND_TOPIC && kind != KIND_GROUP && kind != KIND_QUOTA))
        return err_set(err, ERR_INVALID, "each name must be that of a topic, consumer group or quota");
    const struct account *user = state_user(f->state, req->identity.user);
    struct need need = {kind == KIND_TOPIC ? RESOURCE_TOPIC : RESOURCE_GROUP, object_name(object), ACTION_GET,
                        false};
    bool is_allowed = kind == KIND_QUOTA ? membership_shards(f) < CATALOGUE_SHARDS || (user && user->super)
                                         : admission_allows(f->admission, req, &need);
    return is_allowed ? 0
                      : err_set(err, ERR_NO_PERMISSION, "User:%.*s has no permission to read %.*s",
                                (int)req->identity.user.len, req->identity.user.p, (int)object.len, object.p);
}

static void write_fields(struct jw *w, const struct catalogue *c, struct str object, const char *member)
{
    ENSURE(!object_is_account(object));
    struct object_view view = catalogue_view(c, object, member);
    jw_object(w);
    for (uint32_t i = 0; i < view.count; i++)
        if (view.fields[i].is_set)
            jw_put_str(w, view.fields[i].name.p, view.fields[i].value);
    jw_end_object(w);
    view_clear(&view);
}

static int put_objects(struct jw *w, const struct request *req, struct str name, struct err *err)
{
    const struct front *f = req->context;
    const struct catalogue *c = state_catalogue(f->state);
    const struct catalogue_member *member = catalogue_member(c, name);
    if (!member)
        return err_set(err, ERR_INVALID, "the catalogue has no such member");
    struct json_doc *doc = NULL;
    if (json_parse(req->cmd->body, CATALOGUE_SHARE_MAX + 1, &doc, NULL) != 0 ||
        json_root(doc)->type != JSON_ARRAY) {
        json_free(doc);
        return err_set(err, ERR_INVALID, "the body must be an array of up to %u names", CATALOGUE_SHARE_MAX);
    }
    int rc = 0;
    jw_put_array(w, "objects");
    for (const struct json *object = json_root(doc)->first; object && rc == 0; object = object->next) {
        rc = check_readable(req, json_str(object), err);
        if (rc == 0)
            write_fields(w, c, json_str(object), member->name);
    }
    jw_end_array(w);
    json_free(doc);
    return rc;
}

void share_preview_respond(struct request *req, bool may_share, bool is_unconfirmed)
{
    const struct front *f = req->context;
    if (membership_obstacle(f) || !membership_is_started(f)) {
        reply_code(&req->reply, RC_NOT_SUPPORTED, "this broker group shares no catalogue");
        return;
    }
    struct str member = remoting_str(req->cmd, "member");
    struct bld body = bld_of(RESPONSE_BYTES_MAX);
    struct jw w = jw_of(&body);
    struct err err;
    int rc = 0;
    jw_object(&w);
    if (member.len > 0)
        rc = put_objects(&w, req, member, &err);
    else
        put_members(&w, f, may_share, is_unconfirmed);
    jw_end_object(&w);
    if (rc == 0) {
        reply_body(&req->reply, &body);
    } else {
        bld_drop(&body);
        reply_err(&req->reply, &err);
    }
}
