/* pull_check.c - decides whether a consumer may pull, and with which filter; see pull.h. */
#include "broker/messaging/consume/deferral.h"
#include "broker/messaging/consume/guard.h"
#include "broker/messaging/consume/rewind.h"
#include "broker/messaging/groups/filter_recorder.h"
#include "broker/messaging/groups/group_filters.h"
#include "broker/messaging/pull/pull.h"
#include "broker/messaging/pull/suggest.h"
#include "broker/pipeline/clients/member_copies.h"
#include "broker/pipeline/clients/remote_subscriptions.h"
#include "broker/pipeline/clients/subscription_query.h"
#include "broker/pipeline/clients/subscriptions.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/filter/filters.h"
#include "broker/pipeline/request/gate.h"
#include "broker/pipeline/responses/queue_ref.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/protocol/browse.h"
#include "common/protocol/codes.h"
#include "common/protocol/topic_config.h"

/* The checks of one pull. Each returns false if the request was refused, or starts over later. */
struct check {
    const struct request *req;
    const struct front *f;
    const struct pulling *pulling;
    const struct pull_order *o;
    const struct group *group;
    const struct client_group *members; /* NULL if no heartbeat of the group has come here */
    struct pull_subscription found;
};

bool pull_shares_queues(const struct client_group *members, const struct pull_order *o)
{
    if (o->is_browsing)
        return false;
    if (o->is_shared_elsewhere)
        return true;
    if (!members || members->model.broadcasting)
        return false;
    /* The model is that of the last heartbeat, which during a deployment may come from another kind of consumer. */
    const char *type = members->model.consume_type;
    return o->rebalances || strcmp(type, "CONSUME_PASSIVELY") == 0 ||
           (!o->has_expression && (o->commits || strcmp(type, "CONSUME_POP") == 0));
}

static bool find_filter(struct check *c, struct str type, struct str expression)
{
    struct err err;
    int32_t code = filters_get(c->pulling->filters, type, expression, &c->found.filter, &err);
    if (code != 0)
        reply_code(&c->req->reply, code, "%s", err.text);
    else if (c->found.shared || c->o->commits)
        filter_recorder_note(c->f, c->o->group, c->o->topic, c->found.filter, expression);
    return code == 0;
}

/* Returns true if the pull's group shares its offsets, and its members have different filters. Its commits are then
 * judged by the filter of its pulls, so that must be the member's own. */
static bool needs_own_filter(const struct check *c)
{
    const struct topic *t = state_topic(c->f->state, c->o->topic);
    return t && !(c->members && c->members->model.broadcasting) &&
           group_filters_differ(c->pulling->filter_sets, c->o->group, t);
}

/* Returns the sender's filter according to the other replicas, or NULL. */
static const struct subscription *remote_subscription(const struct check *c, const struct client_group *g)
{
    const struct member_copies *copies = c->pulling->member_copies;
    const struct subscription *s = clients_subscription(g, c->o->topic);
    const struct subscription *copied = member_copies_differing(copies, c->o->group, c->o->topic, s);
    int64_t version = c->o->subscription_version;
    const struct subscription *own =
        copied ? member_copies_of_sender(copies, c->o->group, copied, c->req->kept, version) : NULL;
    if (own)
        return own;
    if (!s || s->version < version)
        return NULL;
    if (member_copies_dispute(copies, g, s, NULL) || needs_own_filter(c))
        return version != 0 ? subscriptions_by_version(s, version) : NULL;
    return s;
}

/* Returns true if the pull may get all messages, because its client compares tags again. No client evaluates an SQL
 * condition again. `members` may be NULL; then only a commit shows that the pull is no forbidden broadcast. */
static bool filters_itself(const struct check *c, const struct client_group *members)
{
    const struct pull_order *o = c->o;
    bool is_clustering = members ? !members->model.broadcasting : o->commits || o->is_shared_elsewhere;
    return (is_clustering || c->group->consume_broadcast_enable) && o->compares_tags &&
           filters_is_by_tags(o->expression_type) && !(is_clustering && needs_own_filter(c));
}

/* Returns true if the pull starts over after its sender has listed its subscriptions. */
static bool asks_sender(const struct check *c)
{
    const struct pending *p = c->req->kept;
    return c->members && !p->on_follower &&
           subscription_query_start(c->pulling->subscription_queries, c->req, c->members);
}

/* No heartbeat has told this replica of the subscription yet: it has just started or lost the connection, or the client
 * has skipped one, and heartbeats are 30 s apart. With errors until then the consumer would stand still, so the leader
 * asks the consumer or the other replicas. */
static bool unknown_subscription(struct check *c)
{
    bool needs_filter = !filters_itself(c, c->members);
    c->found.is_unknown = true;
    /* Broadcasting members that differ get their own filters if possible, which saves sending them everything. */
    if (!needs_filter && !member_copies_differing(c->pulling->member_copies, c->o->group, c->o->topic, NULL))
        return true;
    if (needs_filter && asks_sender(c))
        return false;
    const struct pending *p = c->req->kept;
    const struct client_group *remote = NULL;
    if (!p->on_follower &&
        remote_subscriptions_find(c->pulling->remote_subscriptions, c->req, c->group, &remote) == ERR_AGAIN)
        return false;
    const struct subscription *s = remote ? remote_subscription(c, remote) : NULL;
    if (s && (c->group->consume_broadcast_enable || !remote->model.broadcasting)) {
        c->found.is_unknown = false;
        c->found.edition = REMOTE_EDITION;
        c->found.shared = pull_shares_queues(remote, c->o);
        return find_filter(c, str_of(s->type), str_of(s->expression));
    }
    if (!p->on_follower && filters_itself(c, remote ? remote : c->members)) {
        c->found.shared |= pull_shares_queues(remote, c->o);
        return true;
    }
    reply_code(&c->req->reply, RC_SUBSCRIPTION_NOT_EXIST,
               "the subscription of group %s is not known here yet", c->group->name);
    return false;
}

/* Returns true if `s` is the only filter that is connected here, while the group has others. The sender may be a member
 * with one of those that has lost its connection. */
static bool may_be_of_another_member(const struct check *c, const struct subscription *s)
{
    return s->filter_count == 1 && s->version != c->o->subscription_version && needs_own_filter(c) &&
           !clients_own_subscription(c->f->clients, c->members, c->o->topic, c->req->kept);
}

/* A lite pull names its filter, but must stop waiting when a heartbeat shows that its sender has another by now. */
static uint64_t edition_of_heartbeat(const struct check *c)
{
    const struct pull_order *o = c->o;
    const struct subscription *s = c->members
                                       ? clients_subscription_for(c->f->clients, c->members, o->topic,
                                                                  c->req->kept, o->subscription_version)
                                       : NULL;
    if (!s)
        return 0;
    return str_is(o->expression, s->expression) ? s->edition : REMOTE_EDITION;
}

/* The subscription is the pull's own, or the one that heartbeats have registered. */
static bool find_subscription(struct check *c)
{
    const struct pull_order *o = c->o;
    c->found.shared = pull_shares_queues(c->members, o);
    if (o->has_expression) {
        if (o->rebalances && !str_is(o->expression, "*"))
            c->found.edition = edition_of_heartbeat(c);
        return find_filter(c, o->expression_type, o->expression);
    }
    if (!c->members || !clients_subscribes(c->members))
        return unknown_subscription(c);
    const struct subscription *s = clients_subscription(c->members, o->topic);
    if (!s) {
        if (!asks_sender(c))
            reply_code(&c->req->reply, RC_SUBSCRIPTION_NOT_EXIST, "group %s has no subscription to %.*s here",
                       c->group->name, (int)o->topic.len, o->topic.p);
        return false;
    }
    if (c->members->model.broadcasting && !c->group->consume_broadcast_enable) {
        reply_code(&c->req->reply, RC_NO_PERMISSION, "group %s may not consume broadcasts", c->group->name);
        return false;
    }
    s = clients_subscription_for(c->f->clients, c->members, o->topic, c->req->kept, o->subscription_version);
    if (!s || member_copies_dispute(c->pulling->member_copies, c->members, s, c->req->kept) ||
        may_be_of_another_member(c, s))
        return unknown_subscription(c); /* This member's heartbeat has not arrived yet. */
    c->found.edition = s->edition;
    if (!find_filter(c, str_of(s->type), str_of(s->expression)))
        return false;
    if (c->found.filter && group_filters_have_only(c->pulling->filter_sets, o->group, s))
        c->found.alone_at = s->alone_at;
    return true;
}

bool pull_find_filter(const struct pulling *pulling, const struct request *req,
                      const struct pull_order *order, const struct group *group, struct filter **filter)
{
    const struct front *f = req->context;
    struct check c = {.req = req,
                      .f = f,
                      .pulling = pulling,
                      .o = order,
                      .group = group,
                      .members = clients_group(f->clients, CLIENT_CONSUMER, order->group)};
    bool found = find_subscription(&c);
    *filter = c.found.filter;
    return found;
}

/* A shrinking topic does not wait for those who browse it, so they may finish the queues that have left its route. */
static uint32_t readable_queues(const struct topic *t, const struct pull_order *o)
{
    return o->is_browsing && t->queue_count > t->read_queues ? t->queue_count : t->read_queues;
}

static bool is_allowed(const struct check *c)
{
    const struct pull_order *o = c->o;
    const struct reply_to *to = &c->req->reply;
    const struct topic *t = state_topic(c->f->state, o->topic);
    if (!c->group->consume_enable)
        reply_code(to, RC_NO_PERMISSION, "group %s may not consume (consumeEnable)", c->group->name);
    else if (c->f->settings->reject_pull_consumer && c->members &&
             strcmp(c->members->model.consume_type, "CONSUME_ACTIVELY") == 0)
        reply_code(to, RC_SUBSCRIPTION_NOT_EXIST, "group %s pulls actively (rejectPullConsumerEnable)",
                   c->group->name);
    else if (!t)
        reply_code(to, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)o->topic.len, o->topic.p);
    else if (!((uint32_t)c->f->settings->broker_permission & t->perm & PERM_READ))
        reply_code(to, RC_NO_PERMISSION, "topic %s is not readable", t->name);
    else if (state_banned(c->f->state, o->group, t))
        reply_code(to, RC_NO_PERMISSION, "group %s is forbidden to read topic %s", c->group->name, t->name);
    else if (o->queue_id < 0 || (uint32_t)o->queue_id >= readable_queues(t, o))
        reply_code(to, RC_INVALID_PARAMETER, "queue %d of topic %s does not exist (%u queues)", o->queue_id,
                   t->name, t->read_queues);
    else
        return true;
    return false;
}

/* Commits the consumer offset that a pull carries. Only a changed offset goes into the log. */
static void commit_offset(const struct check *c, const struct request *req)
{
    const struct pulling *pulling = c->pulling;
    const struct pull_order *o = c->o;
    const struct front *f = req->context;
    uint32_t queue_id = (uint32_t)o->queue_id;
    struct offset_name q = {o->group, o->topic, queue_id};
    uint64_t offset = (uint64_t)o->commit_offset, known = UINT64_MAX;
    struct rewind_reader reader;
    if (rewind_find_reader(f, pulling->gather, req->kept, &q, &reader))
        offset = rewind_limit_commit(pulling->rewind, &reader, req, offset);
    if (offset == REWIND_NO_COMMIT ||
        (gather_offset(pulling->gather, o->group, o->topic, queue_id, &known) == 0 && known == offset))
        return;
    /* If too many commits are queued, this one is dropped; the consumer's next commit replaces it. */
    if (!guard_admits_commit(pulling->guard, &q, offset))
        return;
    if ((!c->found.filter || c->found.alone_at != 0) && offset > known &&
        deferrals_can_be_bypassed(pulling->deferrals))
        (void)gather_commit(pulling->gather, o->group, o->topic, queue_id, offset, NULL, NULL);
    else
        (void)deferral_commit(pulling->deferrals, req->kept, &q, offset, NULL, NULL);
}

static void send_to_start(const struct request *req, const struct pull_order *o,
                          enum first_pull_verdict verdict, uint64_t start)
{
    const struct front *f = req->context;
    struct pending *p = req->kept;
    if (verdict == FIRST_PULL_HELD)
        return;
    if (p->on_follower) {
        gate_again(gate_keep(req));
        return;
    }
    if (verdict == FIRST_PULL_LOADS) {
        queue_ref_load(req, &(struct queue_ref){.topic = o->topic, .queue_id = o->queue_id}, start);
        return;
    }
    struct pull_result moved = {.status = verdict == FIRST_PULL_LATE ? rewind_status(req, o, false)
                                                                     : PULL_OFFSET_MOVED,
                                .reason = "OFFSET_RESET",
                                .next_offset = start,
                                .suggested_broker = SUGGEST_LEADER};
    (void)gate_keep(req);
    ENSURE(state_queue_bounds(f->state, o->topic, (uint32_t)o->queue_id, &moved.min_offset,
                              &moved.max_offset) == 0);
    o->done(p, &moved);
    gate_end(p);
}

/* Retention knows a clustering consumer by its group's offsets. Other pulls are reported to the reader tracker. */
static void serve(const struct request *req, const struct check *c)
{
    const struct pull_order *o = c->o;
    const struct topic *topic = state_topic(c->f->state, o->topic);
    if (reader_tracker_holds_pull(c->pulling->reader_tracker, req, o->group, topic->uid, STR(""))) {
        filter_free(c->found.filter);
        return;
    }
    if (!c->found.shared && o->offset > 0 &&
        reader_tracker_awaits_heartbeat(c->pulling->reader_tracker, req->kept, o->group, topic,
                                        (uint32_t)o->queue_id)) {
        filter_free(c->found.filter);
        reply_code(&req->reply, RC_SUBSCRIPTION_NOT_EXIST,
                   "this member of group %s has sent no heartbeat here yet", c->group->name);
        return;
    }
    if (o->commits && o->commit_offset >= 0 && !req->repeated)
        commit_offset(c, req);
    uint64_t start;
    enum first_pull_verdict verdict =
        c->found.shared ? FIRST_PULL_PASSES
                        : reader_tracker_on_pull(c->pulling->reader_tracker, req, o->group, topic,
                                                 (uint32_t)o->queue_id, o->offset, &start);
    if (verdict == FIRST_PULL_PASSES) {
        pull_serve(c->pulling, req, o, &c->found);
    } else {
        filter_free(c->found.filter);
        send_to_start(req, o, verdict, start);
    }
}

/* Returns NULL if the group has yet to be created. */
static const struct group *known_group(const struct front *f, const struct pull_order *o)
{
    static const struct group browsers = {.name = BROWSE_GROUP, .consume_enable = true};
    const struct group *g = state_group(f->state, o->group);
    return !g && o->is_browsing ? &browsers : g;
}

/* A follower refuses nothing, since it may be behind: it forwards the pull to the leader. It also forwards if the
 * consumer's heartbeat has not arrived here, or if the pull commits an offset (clients send no commit to a broker that
 * they know to be a follower). */
static void pull_as_follower(const struct request *req, struct check c)
{
    struct request silent = *req;
    silent.reply.oneway = true;
    c.req = &silent;
    c.group = known_group(c.f, c.o);
    if (c.group && (c.o->has_expression || c.members) && !c.o->commits && !c.o->lacks_offset &&
        is_allowed(&c) && find_subscription(&c))
        serve(req, &c);
    else
        gate_again(gate_keep(req));
}

void pull_start(const struct pulling *pulling, struct request *req, const struct pull_order *o)
{
    const struct front *f = req->context;
    const struct pending *p = req->kept;
    struct check c = {.req = req,
                      .f = f,
                      .pulling = pulling,
                      .o = o,
                      .members = clients_group(f->clients, CLIENT_CONSUMER, o->group)};
    if (p->on_follower) {
        pull_as_follower(req, c);
        return;
    }
    c.group = o->is_browsing ? known_group(f, o) : front_find_group(f, req, o->group);
    if (c.group && is_allowed(&c) && find_subscription(&c))
        serve(req, &c);
}
