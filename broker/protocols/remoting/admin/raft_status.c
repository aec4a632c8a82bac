/* raft_status.c - writes the answer to RAFT_STATUS; see raft_status.h. */
#include "broker/protocols/remoting/admin/raft_status.h"

#include "broker/cluster/catalogue/identity.h"
#include "broker/cluster/registration/ready.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/go_polls.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/replica/damage.h"
#include "broker/pipeline/replica/leaders.h"
#include "broker/pipeline/replica/member_zone.h"
#include "broker/pipeline/replica/replica_drain.h"
#include "broker/pipeline/request/forming.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/archive/source.h"
#include "common/json/json_put.h"
#include "common/net/addr.h"

static void put_peer_id(struct jw *w, const char *key, dl_peer_t id)
{
    char text[16] = "";
    if (id != DL_NOBODY)
        snprintf(text, sizeof text, "n%u", id - 1);
    jw_put_cstr(w, key, text);
}

static void put_standing(const struct front *f, struct jw *w, dl_peer_t id, const struct dl_peer_view *v)
{
    if (v->foreign)
        jw_put_bool(w, "foreign", true);
    if (!members_is_standby(f->members, id))
        return;
    struct dl_lag lag = dl_node_lag_of(f->node, v->match);
    jw_put_u64(w, "lagMs", lag.ms);
    jw_put_u64(w, "lagBytes", lag.bytes);
}

static void put_peers(const struct front *f, struct jw *w)
{
    jw_put_array(w, "peers");
    for (uint32_t i = 0; i < f->members->count; i++) {
        struct dl_peer_view v;
        dl_peer_t id = f->members->id[i];
        if (id == f->self)
            continue;
        jw_object(w);
        put_peer_id(w, "id", id);
        jw_put_bool(w, "connected", f->transport->is_up(f->transport->impl, id));
        if (dl_node_peer_view(f->node, id, &v)) {
            jw_put_bool(w, "joined", v.joined);
            jw_put_bool(w, "caughtUp", v.caught_up);
            jw_put_u64(w, "match", v.match);
            jw_put_u64(w, "next", v.next);
            jw_put_u64(w, "inflightEntries", v.inflight_entries);
            jw_put_u64(w, "inflightBytes", v.inflight_bytes);
            jw_put_u64(w, "silentMs", v.last_ack_ms == 0 ? 0 : loop_now_ms(f->loop) - v.last_ack_ms);
            put_standing(f, w, id, &v);
        }
        jw_end_object(w);
    }
    jw_end_array(w);
}

static const char *state_of(const struct dl_members *members, uint32_t slot)
{
    if (!members->voter[slot])
        return members->standby[slot] ? "standby" : "learner";
    return members->standby[slot] ? "demoting" : members->id[slot] == members->leaving ? "leaving" : "voter";
}

static void put_members(const struct raft_status *raft_status, struct jw *w)
{
    const struct dl_members *members = raft_status->f->members;
    jw_put_array(w, "members");
    for (uint32_t i = 0; i < members->count; i++) {
        char address[DL_HOST_MAX + sizeof "[]:65535"];
        addr_join(members->address[i].host, members->address[i].port, address, sizeof address);
        jw_object(w);
        put_peer_id(w, "id", members->id[i]);
        jw_put_cstr(w, "address", address);
        jw_put_cstr(w, "state", state_of(members, i));
        if (replica_drain_is_on(raft_status->replica_drain, members->id[i]))
            jw_put_bool(w, "draining", true);
        if (member_zone(raft_status->f, members->id[i]).len > 0)
            jw_put_str(w, "zone", member_zone(raft_status->f, members->id[i]));
        jw_end_object(w);
    }
    jw_end_array(w);
}

static void put_log(const struct front *f, struct jw *w, const struct dl_node_status *s)
{
    struct dl_store_view v;
    dl_store_view(f->store, &v);
    jw_put_u64(w, "ledgerBeginIndex", s->core.begin);
    jw_put_u64(w, "ledgerEndIndex", s->core.last);
    jw_put_u64(w, "ledgerEndTerm", s->core.last_term);
    jw_put_u64(w, "persistedIndex", s->core.persisted);
    jw_put_u64(w, "committedIndex", s->core.commit);
    jw_put_u64(w, "appliedIndex", s->applied);
    jw_put_u64(w, "checkpointedIndex", state_checkpointed(f->state));
    jw_put_u64(w, "beginPosition", v.begin_pos);
    jw_put_u64(w, "endPosition", v.end_pos);
    if (state_is_behind_deletion(f->state))
        jw_put_bool(w, "behindDeletion", true);
}

static void put_site(const struct front *f, struct jw *w, const struct dl_node_status *s)
{
    if (f->settings->zone)
        jw_put_cstr(w, "zone", f->settings->zone);
    if (s->core.source.peer != DL_NOBODY)
        put_peer_id(w, "source", s->core.source.peer);
    if (f->members->promotion.term != 0)
        jw_put_u64(w, "promotedInTerm", f->members->promotion.term);
    if (s->core.superseded)
        jw_put_bool(w, "superseded", true);
}

static void put_damage(const struct damage *d, struct jw *w)
{
    if (damage_now(d)) {
        jw_put_cstr(w, "damaged", damage_now(d));
    }
    if (d->last_repair[0]) {
        jw_put_cstr(w, "repaired", d->last_repair);
    }
}

static void put_disk(const struct front *f, struct jw *w)
{
    struct dl_space space;
    struct dl_store_view log;
    dl_store_space(f->store, &space);
    dl_store_view(f->store, &log);
    jw_put_object(w, "disk");
    jw_put_u64(w, "logBytes", log.end_pos - log.begin_pos);
    jw_put_u64(w, "usedBytes", space.used);
    jw_put_u64(w, "freeBytes", space.available);
    jw_end_object(w);
}

static void put_history(const struct leaders *h, struct jw *w)
{
    jw_put_array(w, "history");
    for (const struct office *o = h->offices; o < h->offices + h->count; o++) {
        jw_object(w);
        jw_put_u64(w, "term", o->term);
        put_peer_id(w, "id", o->leader);
        jw_put_u64(w, "electedAt", o->elected_ms);
        jw_put_u64(w, "parked", o->parked);
        jw_put_u64(w, "refused", o->refused);
        if (o->serving_ms)
            jw_put_u64(w, "servingAt", o->serving_ms);
        if (o->ended_ms) {
            jw_put_u64(w, "endedAt", o->ended_ms);
            jw_put_cstr(w, "why", o->why);
        }
        jw_end_object(w);
    }
    jw_end_array(w);
}

static void put_buckets(struct jw *w, const char *key, struct metric_hist *h)
{
    jw_put_array(w, key);
    for (uint32_t i = 0; i < METRIC_BUCKETS; i++)
        jw_i64(w, (int64_t)metric_get(&h->bucket[i]));
    jw_end_array(w);
}

/* Totals since the start: whoever asks twice has rates and percentiles of the time between. */
static void put_load(const struct raft_status *raft_status, struct jw *w)
{
    struct front_counters *c = raft_status->f->counters;
    jw_put_object(w, "load");
    jw_put_u64(w, "clients", clients_count(raft_status->f->clients));
    jw_put_u64(w, "remotePolls", go_polls_remote_count(raft_status->go_polls));
    jw_put_u64(w, "sendsRefused", metric_get(&gate_counters(raft_status->f->gate)->sends_refused));
    jw_put_u64(w, "quotaRefusals",
               metric_get(&c->quota_rate_refusals) + metric_get(&c->quota_connection_refusals));
    put_buckets(w, "sendBuckets", &c->send_latency);
    put_buckets(w, "fsyncBuckets", &c->fsync_latency);
    jw_end_object(w);
}

static void put_readiness(struct readiness *readiness, struct jw *w)
{
    const char *why = why_not_ready(readiness);
    jw_put_bool(w, "ready", !why);
    if (why)
        jw_put_cstr(w, "notReady", why);
}

void raft_status_put(const struct raft_status *raft_status, struct jw *w, unsigned parts)
{
    const struct front *f = raft_status->f;
    static const char *const role_names[] = {"follower", "precandidate", "candidate", "leader"};
    struct dl_node_status s;
    dl_node_status(f->node, &s);
    jw_put_cstr(w, "group", f->settings->group ? f->settings->group : f->settings->broker_name);
    put_peer_id(w, "self", f->self);
    jw_put_cstr(w, "role", role_names[s.core.role]);
    jw_put_bool(w, "serving", gate_role(f->gate)->serving);
    jw_put_u64(w, "term", s.core.term);
    put_peer_id(w, "leader", s.core.leader);
    put_peer_id(w, "vote", s.core.vote);
    jw_put_bool(w, "joined", s.core.joined);
    if (s.core.fenced)
        jw_put_bool(w, "fenced", true);
    jw_put_bool(w, "caughtUp", s.caught_up);
    put_readiness(raft_status->readiness, w);
    put_log(f, w, &s);
    jw_put_i64(w, "heartbeatMs", f->settings->heartbeat_ms);
    jw_put_u64(w, "level", state_level(f->state));
    jw_put_cstr(w, FIELD_CLUSTER_ID, cluster_id_text(identity_id(f)).text);
    jw_put_u64(w, "elections", s.core.elections);
    jw_put_u64(w, "proposalsWaiting", s.proposals_waiting);
    char missing[FORMING_TEXT_MAX];
    if (forming_waits_for(f->settings, f->node, f->transport, missing)) {
        jw_put_cstr(w, "waitsFor", missing);
    }
    char why[FORMING_TEXT_MAX];
    if (forming_is_stalled(f->node, why)) {
        jw_put_cstr(w, "stalled", why);
    }
    put_site(f, w, &s);
    put_members(raft_status, w);
    put_damage(raft_status->damage, w);
    put_peers(f, w);
    put_disk(f, w);
    if (parts & RAFT_STATUS_HISTORY)
        put_history(raft_status->leaders, w);
    if (parts & RAFT_STATUS_LOAD)
        put_load(raft_status, w);
}
