/* handle_status.c - answers CATALOGUE_STATUS and CATALOGUE_DIFFERENCES, with which tools examine a cluster. */
#include "broker/cluster/catalogue/cluster.h"
#include "broker/cluster/catalogue/differences.h"
#include "broker/cluster/catalogue/member_status.h"
#include "broker/cluster/catalogue/membership.h"
#include "broker/cluster/catalogue/peers.h"
#include "broker/pipeline/access/needs.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/tables/accounts.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define RESPONSE_BYTES_MAX (15u << 20)

/* ---- the members ---- */

static bool is_excluded(enum relation relation)
{
    return relation == RELATION_PEER_REMOVED || relation == RELATION_PEER_IS_COPY;
}

static void write_member_status(void *arg, const struct member_status *s)
{
    struct jw *w = arg;
    jw_object(w);
    jw_put_cstr(w, "name", s->name);
    jw_put_bool(w, "member", s->is_member);
    jw_put_cstr(w, "state", s->state);
    jw_put_u64(w, "lagMs", s->lag_ms);
    jw_put_cstr(w, "cause", s->cause);
    if (s->address) {
        jw_put_cstr(w, "address", s->address);
        jw_put_cstr(w, FIELD_CLUSTER_ID, cluster_id_text(s->cluster_id).text);
        jw_put_bool(w, "excluded", is_excluded(s->relation));
        jw_put_bool(w, "excludesUs", is_excluded(relation_reverse(s->relation)));
    }
    jw_end_object(w);
}

static void reply_status(const struct front *f, struct cluster *cluster, const struct reply_to *to)
{
    struct bld body = bld_of(RESPONSE_BYTES_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_cstr(&w, "cluster", f->settings->cluster_name);
    jw_put_cstr(&w, "name", f->settings->broker_name);
    jw_put_cstr(&w, FIELD_CLUSTER_ID, cluster_id_text(identity_id(f)).text);
    jw_put_bool(&w, "excluded", peers_exclude_us(cluster_peers(cluster)));
    jw_put_bool(&w, "unconfirmed", state_catalogue_is_unconfirmed(f->state));
    if (membership_obstacle(f))
        jw_put_cstr(&w, "obstacle", membership_obstacle(f));
    jw_put_array(&w, "groups");
    member_status_visit(f, cluster, write_member_status, &w);
    jw_end_array(&w);
    jw_end_object(&w);
    reply_body(to, &body);
}

static void on_pulled(void *arg)
{
    struct pending *p = arg;
    struct cluster *cluster = p->user;
    const struct front *f = p->context;
    if (f->stopped || !gate_role(f->gate)->serving) {
        gate_again(p);
        return;
    }
    reply_status(f, cluster, &p->reply);
    gate_end(p);
}

/* An operator who has checked an upgrade with doctor may rely on the groups knowing each other. */
static void refresh(struct cluster *cluster, struct pending *p)
{
    peers_expect_upgrades(cluster_peers(cluster));
    cluster_pull(cluster, on_pulled, p);
}

void cluster_handle_status(struct request *req)
{
    struct cluster *cluster = req->user;
    const struct front *f = req->context;
    if (!remoting_bool_or(req->cmd, "refresh", false))
        reply_status(f, cluster, &req->reply);
    else if (gate_is_full(f->gate, req->frame.len))
        gate_refuse_full(req->kept);
    else
        refresh(cluster, gate_keep(req));
}

/* ---- the differences ---- */

struct page {
    const struct request *req;
    struct jw w;
    uint64_t hidden;
};

/* The rights are those of the request that lists such objects. */
static bool may_list(const struct request *req, struct str object)
{
    const struct front *f = req->context;
    if (object_is_account(object)) {
        ENSURE(f->admission); /* An open group compares no accounts. */
        const struct account *user = state_user(f->state, req->identity.user);
        return user && user->super;
    }
    struct need need = {object_kind_of(object) == KIND_GROUP ? RESOURCE_GROUP : RESOURCE_TOPIC, STR(""),
                        ACTION_LIST | ACTION_GET, false};
    return admission_allows(f->admission, req, &need);
}

static void add_difference(void *arg, const struct difference *d)
{
    struct page *page = arg;
    if (may_list(page->req, d->object))
        difference_write(d, &page->w);
    else
        page->hidden++;
}

void cluster_handle_differences(struct request *req)
{
    const struct front *f = req->context;
    struct bld body = bld_of(RESPONSE_BYTES_MAX);
    struct page page = {.req = req, .w = jw_of(&body)};
    struct difference_scan scan = {.shard_count = membership_shards(f),
                                   .needs_groups = !f->settings->auto_create_group,
                                   .visit = add_difference,
                                   .arg = &page};
    struct str text = remoting_str(req->cmd, "cursor");
    int64_t cursor = 0;
    if (text.len > 0 && (!str_to_i64(text, &cursor) || cursor < 0 || cursor >> 32 >= CATALOGUE_SHARDS)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "cursor must be the \"next\" of the previous page");
        return;
    }
    scan.shard = (uint32_t)(cursor >> 32);
    scan.position = (uint32_t)cursor;
    jw_object(&page.w);
    jw_put_array(&page.w, "differences");
    bool is_done = membership_obstacle(f) || !membership_is_started(f) ||
                   differences_scan(state_catalogue(f->state), &scan);
    jw_end_array(&page.w);
    jw_put_u64(&page.w, "hidden", page.hidden);
    if (!is_done)
        jw_put_u64(&page.w, "next", (uint64_t)scan.shard << 32 | scan.position);
    jw_end_object(&page.w);
    reply_body(&req->reply, &body);
}
