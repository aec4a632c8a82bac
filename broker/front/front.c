/*
 * front.c - builds this room and passes on the news from below. See front.h.
 */
#include "broker/front/front.h"

#include <arpa/inet.h>

#include "broker/clients/clients.h"
#include "broker/clients/go_polls.h"
#include "broker/clients/member_copies.h"
#include "broker/clients/peer_hints.h"
#include "broker/clients/push.h"
#include "broker/clients/remote_subscriptions.h"
#include "broker/clients/subscription_query.h"
#include "broker/cluster/cluster.h"
#include "broker/config/live_settings.h"
#include "broker/consume/finished.h"
#include "broker/consume/gather.h"
#include "broker/consume/guard.h"
#include "broker/consume/hold.h"
#include "broker/consume/pop_progress.h"
#include "broker/consume/reset_notice.h"
#include "broker/consume/rewind.h"
#include "broker/consume/stuck.h"
#include "broker/context/counters.h"
#include "broker/delay/deliver.h"
#include "broker/filter/filters.h"
#include "broker/lite/lite.h"
#include "broker/message/parking.h"
#include "broker/message/unique.h"
#include "broker/pop/pop.h"
#include "broker/produce/trace_share.h"
#include "broker/quota/slots.h"
#include "broker/quota/throttle.h"
#include "broker/remoting/handlers.h"
#include "broker/request/forming.h"
#include "broker/retention/age_clock.h"
#include "broker/retention/disk_space.h"
#include "broker/retention/move.h"
#include "broker/retention/reader_tracker.h"
#include "broker/retention/retention.h"
#include "broker/scaling/drainer.h"
#include "broker/scaling/resizer.h"
#include "broker/service/admission.h"
#include "broker/service/audit_events.h"
#include "broker/service/create.h"
#include "broker/service/detachment.h"
#include "broker/service/freshness.h"
#include "broker/service/leaders.h"
#include "broker/service/level.h"
#include "broker/service/replica_drain.h"
#include "broker/service/route_lookup.h"
#include "broker/service/watchers.h"
#include "broker/static/static.h"
#include "broker/stats/flows.h"
#include "broker/stats/pulls.h"
#include "broker/stats/rate.h"
#include "broker/stats/recent.h"
#include "broker/transaction/elsewhere.h"
#include "broker/transaction/hasten.h"
#include "broker/transaction/questions.h"
#include "broker/transaction/recipients.h"
#include "common/base/clock.h"
#include "common/base/crc.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/protocol/broker_ids.h"
#include "common/protocol/codes.h"
#include "common/protocol/unsupported.h"

/* A new leader creates the groups of the connected consumers, a piece at a time. */
struct wanting {
    struct piecework work;
    struct walk groups;
};

/* Returns true if the client may have sent this request to the group address, and not to this replica's own. */
static bool may_mean_group_address(const struct front *f, const struct request *req)
{
    const struct settings *s = f->settings;
    const struct conn *conn = s->group_address ? conn_by_id(f->loop, req->handle.id) : NULL;
    if (!conn)
        return false;
    /* A load balancer connects to the replica's own port. Our tools never go through it for one replica's figures. */
    if (s->group_address_mode == GROUP_ADDRESS_EXTERNAL)
        return !client_is_ours(req->reply.library);
    uint16_t port = conn_listener_port(conn);
    return port != s->listen_port && port != s->listen_port - VIP_PORT_DISTANCE;
}

/* The group address is broker id 0, whose statistics RocketMQ's tools take for the master's. While the group has no
 * leader, they get this replica's. */
static bool asks_for_leaders_figures(const struct front *f, const struct request *req)
{
    const struct gate_role *role = gate_role(f->gate);
    return role->leader != DL_NOBODY && role->leader != f->self && may_mean_group_address(f, req);
}

/* Our own clients follow the leader, and those of gRPC or of the group address go on at another replica. */
static void note_traffic(const struct front *f, const struct request *req, const struct dispatch_row *row)
{
    if (req->conn && !client_is_ours(req->reply.library) &&
        (row->flags & ROW_LEADER || row->code == HEART_BEAT) && !may_mean_group_address(f, req))
        replica_drain_on_request(f->replica_drain, req->handle.id, row->flags & ROW_LEADER);
}

/* Not inlined, so that other requests do not pay for its stack frame. */
__attribute__((noinline)) static void run_on_leader(const struct front *f, struct request *req,
                                                    const struct dispatch_row *row)
{
    gate_run(f->gate, req, &(struct dispatch_row){row->code, row->name, row->fn, ROW_LEADER});
}

static void run(struct request *req, const struct dispatch_row *row)
{
    struct front *f = req->user;
    if (!req->kept)
        level_raise(f);
    note_traffic(f, req, row);
    if (row->code == PULL_MESSAGE && !go_polls_admit(f->go_polls, req))
        return;
    if (row->code == GET_BROKER_RUNTIME_INFO && asks_for_leaders_figures(f, req))
        run_on_leader(f, req, row);
    else
        gate_run(f->gate, req, row);
}

static bool may_pass_on(struct pending *p)
{
    const struct front *f = p->user;
    return admission_allows_still(f->admission, p);
}

static void on_arrival(void *arg, const struct topic *t, uint32_t queue_id, uint64_t max_offset)
{
    struct front *f = arg;
    (void)max_offset;
    hold_on_arrival(f->hold, (struct str){t->name, t->name_len}, queue_id);
    pops_on_arrival(f->pops, t->uid);
    if (t->name_len == strlen(TOPIC_OUTBOX) && strcmp(t->name, TOPIC_OUTBOX) == 0)
        statics_on_outbox(f->statics);
}

static void on_static_progress(const struct front *f, uint32_t topic_uid)
{
    pops_on_arrival(f->pops, topic_uid);
}

/* Whether a queue counts as stuck or as left alone depends on who subscribes. */
static void on_subscribers_changed(void *arg, struct str topic)
{
    struct front *f = arg;
    const struct topic *t = f->stopped ? NULL : state_topic(f->state, topic);
    if (t)
        flows_touch(f->flows, t->uid);
}

static void sample_rates(struct front *f)
{
    front_rate_sample(&f->rates->put, metric_get(&f->counters->sends));
    front_rate_sample(&f->rates->get, metric_get(&f->counters->pull_messages));
    front_rate_sample(&f->rates->pulls, metric_get(&f->counters->pulls));
    uint32_t hour = clock_hour();
    if (f->rates->hour > hour + 12) { /* midnight, not a clock that was set back a little */
        front_rate_new_day(&f->rates->put);
        front_rate_new_day(&f->rates->get);
    }
    f->rates->hour = hour;
}

static void on_second(void *arg)
{
    struct front *f = arg;
    sample_rates(f);
    flows_look(f->flows);
    stuck_look(f->stuck);
    char missing[FORMING_TEXT_MAX];
    bool waits = forming_waits_for(f->settings, f->node, f->transport, missing);
    gate_set_missing(f->gate, waits ? missing : "");
    /* Not in the first second: nobody has been called yet. */
    if (waits && f->rates->put.count > 1)
        LOG_WARN_EVERY(10000, "no leader, and the store is new or fenced: waits for others",
                       "self=n%u for=\"%s\"", f->self - 1, missing);
    char why[FORMING_TEXT_MAX];
    if (f->rates->put.count > 1 && forming_is_stalled(f->node, why))
        LOG_WARN_EVERY(10000, "stalled", "self=n%u why=\"%s\"", f->self - 1, why);
    if (gate_role(f->gate)->serving) /* An earlier proposal of one may have been refused. */
        front_ensure_system_topics(f);
    detachment_look(f);
    level_look(f);
    rewind_on_second(f->rewind);
    resizer_look(f);
    elsewhere_tell(f->elsewhere);
    timer_start(&f->second, 1000);
}

void front_init(struct front *f)
{
    audit_started(f);
    dispatch_init(&f->dispatch, handler_rows, handler_row_count, f);
    f->dispatch.run = run;
    f->dispatch.why_not = unsupported_reason;
    f->dispatch.on_response = pushes_on_response;
    f->live_settings = live_settings_new(f->conf, f->state);
    f->counters = mem_new(1, sizeof *f->counters);
    f->lock_splits = mem_new(1, sizeof *f->lock_splits);
    f->rates = mem_new(1, sizeof *f->rates);
    f->leaders = mem_new(1, sizeof *f->leaders);
    f->wanting = mem_new(1, sizeof *f->wanting);
    f->pieces = mem_new(1, sizeof *f->pieces);
    pieces_init(f->pieces, f->loop);
    f->rng = mem_new(1, sizeof *f->rng);
    rng_seed(f->rng, f->seed);
    f->proposals = proposals_new(f->loop, f->node, f->state);
    f->pushes = pushes_new(f);
    f->watchers = watchers_new(f->loop, f->self);
    f->clients = clients_new(f->loop, f->settings, f->state, f->pushes);
    struct gate_opts gate = {.loop = f->loop,
                             .settings = f->settings,
                             .node = f->node,
                             .store = f->store,
                             .state = f->state,
                             .transport = f->transport,
                             .dispatch = &f->dispatch,
                             .proposals = f->proposals,
                             .clients = f->clients,
                             .client_id = clients_id_of,
                             .may_pass_on = may_pass_on,
                             .on_response_dropped = pops_on_response_dropped,
                             .self = f->self};
    f->gate = gate_new(&gate);
    f->peer_hints = peer_hints_new(f);
    f->member_copies = member_copies_new(f);
    f->go_polls = go_polls_new(f);
    f->replica_drain = replica_drain_new(f);
    f->freshness = freshness_new(f);
    f->throttle = throttle_new(f);
    f->slots = slots_new(f);
    f->admission = admission_new(f);
    admission_guard(f, &f->dispatch);
    f->unique = mem_new(1, sizeof *f->unique);
    uint32_t host = f->own_ip.s_addr ? ntohl(f->own_ip.s_addr) : crc32c(0, f->address, strlen(f->address));
    *f->unique = (struct unique){host, f->started_ms, 0};
    f->recent = recent_new(f->started_ms);
    f->trace_share = mem_new(1, sizeof *f->trace_share);
    f->questions = questions_new();
    f->recipients = recipients_new(f);
    f->pulls = pulls_new();
    f->flows = flows_new(f);
    clients_on_topic(f->clients, on_subscribers_changed, f);
    f->stuck = stuck_new(f);
    f->filters = filters_new(f->settings);
    f->gather = gather_new(f);
    f->remote_subscriptions = remote_subscriptions_new(f);
    f->subscription_queries = subscription_queries_new(f);
    f->guard = guard_new(f);
    f->rewind = rewind_new(f);
    f->reset_notices = reset_notices_new(f);
    f->finished = finished_new(f);
    f->hold = hold_new(f->loop, f->pieces);
    f->pops = pops_new(f);
    f->lite = lite_new(f);
    f->deliver = deliver_new(f);
    f->drainer = drainer_new(f);
    f->hasten = hasten_new(f);
    f->elsewhere = elsewhere_new(f, hasten_start);
    f->route_lookup = route_lookup_new(f);
    f->cluster = cluster_new(f);
    f->statics = statics_new(f, on_static_progress);
    f->mover = mover_new(f);
    f->retention = retention_new(f);
    f->reader_tracker =
        reader_tracker_new(f, retention_clock(f->retention), retention_agreement(f->retention));
    f->delays = mem_new(1, sizeof *f->delays);
    /* settings_group has looked. */
    ENSURE(delay_levels_read(f->settings->delay_levels, f->delays, NULL) == 0);
    f->check_pauses = mem_new(1, sizeof *f->check_pauses);
    if (*f->settings->check_levels)
        ENSURE(delay_levels_read(f->settings->check_levels, f->check_pauses, NULL) == 0);
    f->disk_space = disk_space_new(f->loop, f->settings, f->store, f->node);
    state_on_arrival(f->state, on_arrival, f);
    timer_init(&f->second, f->loop, on_second, f);
    timer_start(&f->second, 0);
}

void front_stop(struct front *f)
{
    f->stopped = true;
    cluster_stop(f->cluster);
    statics_stop(f->statics);
    route_lookup_free(f->route_lookup); /* Its requests are answered while the transport is still there. */
    buf_unref(f->address_clients);
    f->route_lookup = NULL;
    admission_stop(f->admission);
    gate_stop(f->gate);
    timer_stop(&f->second);
    disk_space_stop(f->disk_space);
    retention_stop(f->retention);
    pops_stop(f->pops);
    hold_on_not_serving(f->hold);
    gather_on_not_serving(f->gather);
}

void front_release(struct front *f)
{
    timer_release(&f->second);
    pieces_release(f->pieces); /* before the tables that works go through */
    disk_space_free(f->disk_space);
    proposals_free(f->proposals);
    hold_free(f->hold);
    pops_free(f->pops);
    lite_free(f->lite);
    filters_free(f->filters);
    gather_free(f->gather);
    cluster_free(f->cluster);
    statics_free(f->statics);
    pulls_free(f->pulls);
    flows_free(f->flows);
    stuck_free(f->stuck);
    remote_subscriptions_free(f->remote_subscriptions);
    reset_notices_free(f->reset_notices);
    guard_free(f->guard);
    rewind_free(f->rewind);
    finished_free(f->finished);
    deliver_free(f->deliver);
    drainer_free(f->drainer);
    hasten_free(f->hasten);
    elsewhere_free(f->elsewhere);
    mover_free(f->mover);
    retention_free(f->retention);
    reader_tracker_free(f->reader_tracker);
    replica_drain_free(f->replica_drain);
    go_polls_free(f->go_polls);
    member_copies_free(f->member_copies);
    peer_hints_free(f->peer_hints);
    clients_free(f->clients);
    pushes_free(f->pushes);
    subscription_queries_free(f->subscription_queries);
    watchers_free(f->watchers);
    questions_free(f->questions);
    recipients_free(f->recipients);
    admission_free(f->admission);
    slots_free(f->slots);
    throttle_free(f->throttle);
    freshness_free(f->freshness);
    gate_free(f->gate);
    live_settings_free(f->live_settings);
    dispatch_release(&f->dispatch);
    free(f->delays);
    free(f->check_pauses);
    free(f->pieces);
    free(f->unique);
    free(f->trace_share);
    recent_free(f->recent);
    free(f->rng);
    free(f->counters);
    free(f->rates);
    free(f->lock_splits);
    free(f->leaders);
    free(f->wanting);
}

/* A group of connected consumers whose configuration or retry topic no leader has made yet? One piece of wanting. */
static bool want_group(void *arg)
{
    struct front *f = arg;
    const struct client_group *g = gate_role(f->gate)->serving ? walk_next(&f->wanting->groups) : NULL;
    if (g)
        front_want_group(f, str_of(g->name), !g->model.broadcasting);
    else
        walk_end(&f->wanting->groups);
    return g != NULL;
}

static void want_groups(struct front *f)
{
    if (f->wanting->work.waits) { /* from the last time it led, and not done yet */
        pieces_stop(f->pieces, &f->wanting->work);
        walk_end(&f->wanting->groups);
    }
    f->wanting->work = (struct piecework){.next = want_group, .arg = f};
    clients_walk_groups(f->clients, CLIENT_CONSUMER, &f->wanting->groups);
    pieces_start(f->pieces, &f->wanting->work);
}

static void note_leader(struct front *f, dl_peer_t last, const struct gate_role *is)
{
    bool is_down = last != DL_NOBODY && last != f->self && !f->transport->is_up(f->transport->impl, last);
    struct gate_counters *gate = gate_counters(f->gate);
    leaders_note(f->leaders, &(struct leaders_news){.term = is->term,
                                                    .self = f->self,
                                                    .leader = is->leader,
                                                    .serving = is->serving,
                                                    .last_is_down = is_down,
                                                    .parked = metric_get(&gate->waited),
                                                    .refused = metric_get(&gate->sends_refused),
                                                    .now_ms = clock_wall_ms()});
}

void front_on_changed(struct front *f, const struct dl_node_status *status)
{
    struct gate_role was = *gate_role(f->gate);
    struct gate_role is = {status->serving, status->core.leader, status->core.term, status->core.superseded};
    if (is.serving &&
        !was.serving) /* before the requests that have waited: front_on_applied may come later */
        live_settings_update(f->live_settings);
    gate_on_changed(f->gate, &is);
    note_leader(f, was.leader, &is);
    replica_drain_on_changed(f->replica_drain);
    watchers_on_changed(f->watchers, &is);
    if (was.serving && !is.serving) {
        hold_on_not_serving(f->hold);
        gather_on_not_serving(f->gather);
    }
    if (is.serving && !was.serving) {
        LOG_INFO("serving", "group=%s term=%llu self=n%u", f->settings->broker_name,
                 (unsigned long long)is.term, f->self - 1);
        audit_leading(f, is.term);
        pulls_begin(f->pulls, loop_now_ms(f->loop));
        front_ensure_system_topics(f);
        detachment_look(f);
        level_look(f);
        rewind_on_second(f->rewind);
        deliver_look(f->deliver);
        drainer_look(f->drainer);
        hasten_start(f->hasten);
        statics_wake(f->statics);
    }
    cluster_on_change(f->cluster);
    if (is.serving && !was.serving) /* It changes the catalogue, whose author the line above may replace. */
        want_groups(f);
    /* A consumer whose rebalance has failed during an outage would try again only after 20 s. */
    if (is.leader != DL_NOBODY && gate_take_outage(f->gate))
        clients_tell_consumers(f->clients);
    if (is.leader != was.leader || is.serving != was.serving || is.superseded)
        f->register_now(f->register_arg);
}

void front_on_applied(struct front *f)
{
    struct state_changes changes = state_take_changes(f->state);
    if (changes.catalogue)
        cluster_on_change(f->cluster);
    if (changes.topics)
        statics_wake(f->statics);
    if (changes.quota_deleted)
        throttle_prune(f->throttle);
    if (changes.overrides) {
        detachment_update(f);
        live_settings_update(f->live_settings);
    }
    if (changes.overrides && gate_role(f->gate)->serving)
        front_ensure_system_topics(f);
    if (changes.overrides || changes.migration || (changes.topics && gate_role(f->gate)->serving))
        f->register_now(f->register_arg);
    if (gate_role(f->gate)->serving)
        recent_on_commit(f->recent, state_applied(f->state), gate_role(f->gate)->term, clock_wall_ms());
    (void)pop_progress_time(f);
    age_clock_on_applied(retention_clock(f->retention));
    freshness_on_applied(f->freshness);
    gate_on_applied(f->gate);
    hold_run(f->hold);
    drainer_look(f->drainer);
    deliver_look(f->deliver);
}

void front_on_peer(struct front *f, dl_peer_t peer, bool is_up)
{
    peer_hints_on_peer(f->peer_hints, peer, is_up);
    go_polls_on_peer(f->go_polls, peer, is_up);
    if (is_up)
        member_copies_send_all(f->member_copies, peer);
    else
        replica_drain_on_peer_down(f->replica_drain, peer);
}

void front_on_conn_closed(struct front *f, uint64_t conn_id)
{
    admission_on_close(f->admission, conn_id);
    pushes_on_close(f->pushes, conn_id);
    watchers_on_close(f->watchers, conn_id);
    questions_on_close(f->questions, conn_id);
    clients_on_close(f->clients, conn_id);
    go_polls_on_close(f->go_polls, conn_id);
    replica_drain_on_close(f->replica_drain, conn_id);
    hold_on_close(f->hold, conn_id);
    gate_on_close(f->gate, conn_id);
}
