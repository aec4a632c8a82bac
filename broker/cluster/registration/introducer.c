/* introducer.c - see introducer.h. All goes on in step(); an answer only starts its timer. */
#include "broker/cluster/registration/introducer.h"

#include <sys/param.h>

#include "broker/cluster/catalogue/identity.h"
#include "broker/cluster/registration/peer_progress.h"
#include "broker/messaging/consume/gather.h"
#include "broker/pipeline/context/context.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/replica/nameservers.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/readers/reader_start.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/rpc/caller.h"

#define ASK_MS          2000u
#define PACE_MS         2u /* between questions */
#define RETRY_MS        5000u
#define CLUSTER_MS      250u /* Limits the age of a list of broker groups that is used for further topics. */
#define TOPICS_AT_ONCE  64u
#define OFFSETS_AT_ONCE 8192u
#define MEMBERS_AT_ONCE 1024u
#define CALLERS_MAX     32u
#define NODES_MAX       1000000u

struct introducer {
    const struct front *f;
    struct gather *gather;
    struct reader_tracker *reader_tracker;
    bool asks_broker; /* The last answer came from a broker in a nameserver's place. */
    const struct routing *routing;
    struct timer next;
    bool asking;
    dl_term_t term;           /* in which the following holds */
    uint32_t uid;             /* of the topic that is looked at, or was last; they count from 1 */
    uint32_t failed_uid;      /* the first one to be looked at again; 0: none */
    uint64_t retry_ms;        /* loop time */
    struct json_doc *route;   /* of that topic */
    const struct json *other; /* in it: the next broker group to ask */
    struct caller *callers[CALLERS_MAX];
    uint32_t caller_count;
    enum { NEXT_TOPIC, NEXT_ROUTE, NEXT_GROUPS } phase;
    uint32_t seen_uid;  /* The highest topic that was looked at in this term. */
    uint32_t young_uid; /* This round looks at the young topics from here on. */
    struct peer_progress progress;
    struct json_doc *cluster;
    uint64_t cluster_ms;
    uint32_t cluster_uid;  /* It was listed for this topic. */
    bool knows_absent;     /* The nameserver names the groups that have gone since `cluster` was listed. */
    struct str asked_name; /* The broker group whose answer is awaited; it lies in `route`. */
    bool is_poked;         /* The roster may have new names. */
    uint32_t writes;       /* Offsets and rows that are not applied yet. The next step waits for them. */
    bool is_freed;         /* The last of them frees this struct. */
};

static void try_later(struct introducer *in)
{
    if (in->failed_uid != 0)
        return;
    in->failed_uid = in->uid;
    in->retry_ms = loop_now_ms(in->f->loop) + RETRY_MS;
}

/* The topic that is looked at; NULL if it is gone or no user's topic, or we do not lead. */
static const struct topic *current_topic(const struct introducer *in)
{
    const struct front *f = in->f;
    const struct topic *t = gate_role(f->gate)->serving ? state_topic_by_uid(f->state, in->uid) : NULL;
    if (!t)
        return NULL;
    struct str name = str_of(t->name);
    if (str_starts(name, RETRY_PREFIX) || str_starts(name, DLQ_PREFIX) || front_is_system_topic(f, name))
        return NULL;
    return t;
}

static bool is_young(const struct front *f, const struct topic *t)
{
    struct str name = str_of(t->name);
    for (uint32_t id = 0; id < t->queue_count; id++) {
        uint64_t min, max;
        if (state_queue_bounds(f->state, name, id, &min, &max) != 0 || min > 0 ||
            (max > 0 && state_stored_by(f->state, name, id, 0) + YOUNG_MS <= clock_wall_ms()))
            return false;
    }
    return true;
}

static void meet_peer(struct introducer *in, struct str name)
{
    if (peer_progress_add(&in->progress, in->f, name, in->seen_uid))
        in->retry_ms = 0;
}

static void settle_peer(struct introducer *in, struct str name, bool is_settled)
{
    struct asked_peer *peer = peer_progress_find(&in->progress, name);
    if (peer)
        peer->is_settled = is_settled;
}

/* These broker groups have the topic, so each must answer for itself. */
static void await_peers(struct introducer *in, const struct json *first)
{
    for (const struct json *b = first; b; b = b->next) {
        meet_peer(in, json_get_str(b, "brokerName"));
        settle_peer(in, json_get_str(b, "brokerName"), false);
    }
}

/* ---- writing ---- */

static void end_write(struct introducer *in, uint32_t pause_ms)
{
    if (--in->writes > 0)
        return;
    if (in->is_freed)
        free(in);
    else
        timer_start(&in->next, pause_ms);
}

static void on_committed(void *arg, int err, const struct state_result *refused)
{
    struct introducer *in = arg;
    if (!in->is_freed && (err != 0 || refused)) {
        settle_peer(in, in->asked_name, false);
        try_later(in);
    }
    end_write(in, PACE_MS);
}

static void on_member_recorded(void *arg, int err, const struct dl_entry *e,
                               const struct state_result *result)
{
    (void)e;
    on_committed(arg, err, err == 0 && result->code != 0 ? result : NULL);
}

static void on_recorded(void *arg, int err, const struct dl_entry *e, const struct state_result *result)
{
    struct introducer *in = arg;
    (void)e, (void)result;
    if (err != 0)
        in->term = 0; /* The next step starts over from the replicated rows. */
    end_write(in, err != 0 ? RETRY_MS : 0);
}

/* Returns true if an entry was proposed. */
static bool record_progress(struct introducer *in, bool only_new)
{
    if (!peer_progress_propose(&in->progress, in->f, only_new, on_recorded, in))
        return false;
    in->writes++;
    return true;
}

/* ---- asking ---- */

static void hang_up(struct introducer *in)
{
    while (in->caller_count > 0)
        caller_free(in->callers[--in->caller_count]);
}

static struct caller *caller_for(struct introducer *in, struct str address)
{
    for (uint32_t i = 0; i < in->caller_count; i++)
        if (str_is(address, caller_address(in->callers[i])))
            return in->callers[i];
    char host[256];
    uint16_t port;
    if (address.len == 0 || addr_split(address, host, sizeof host, &port) != 0)
        return NULL;
    if (in->caller_count == CALLERS_MAX)
        hang_up(in);
    return in->callers[in->caller_count++] = caller_new(in->f->loop, host, port, ASK_MS, NULL, NULL);
}

static void ask(struct introducer *in, struct str address, int32_t code, const struct topic *t, caller_fn fn)
{
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, code, 0, false);
    /* A broker pauses between two questions about one topic (broker/cluster/routing/batches.h). */
    if (code != ABSENT_BROKERS || !in->asks_broker)
        remoting_put_str(&out, "topic", str_of(t->name));
    remoting_put_bool(&out, "offsetsOnly", true); /* for 300: broadcasting groups must not get any */
    remoting_put_bool(&out, "broadcasters", true);
    remoting_put_bool(&out, "claims", true);
    char sender[IDENTITY_TEXT_SIZE];
    if (code == QUERY_TOPIC_CONSUME_BY_WHO)
        remoting_put_str(&out, FIELD_SENDER, identity_text(in->f, sender));
    cluster_key_seal(in->f->cluster_key, &out, STR(""));
    struct caller *c = caller_for(in, address);
    in->asking = true;
    if (c)
        caller_send(c, &out, NULL, 0, ASK_MS, fn, in);
    else
        fn(in, ERR_NOT_FOUND, NULL);
}

/* The first element of the list `key` in an answer, or NULL. json_free(*doc). */
static const struct json *take_answer(struct introducer *in, int failed, const struct remoting_cmd *answer,
                                      const char *key, struct json_doc **doc)
{
    in->asking = false;
    timer_start(&in->next, PACE_MS);
    *doc = NULL;
    struct err err;
    if (!failed && answer->code == RC_TOPIC_NOT_EXIST)
        return NULL;
    if (failed || answer->code != RC_SUCCESS || json_parse(answer->body, NODES_MAX, doc, &err) != 0) {
        try_later(in);
        return NULL;
    }
    const struct json *list = json_get(json_root(*doc), key);
    return list ? list->first : NULL;
}

/* ---- one topic ---- */

/* Returns true if the asked peer is the newcomer, and names a group that it has learned from us. */
static bool was_here_first(const struct introducer *in, struct str group, const struct topic *t)
{
    const struct asked_peer *peer = peer_progress_find(&in->progress, in->asked_name);
    if (!peer || t->uid > peer->row.met_uid)
        return false;
    const struct known_reader *row =
        state_reader(in->f->state, &(struct reader_id){t->uid, STR(""), group, STR("")});
    if (row && reader_start_time_ms(row) != 0 && !is_young(in->f, t))
        return true;
    uint64_t offset;
    for (uint32_t id = 0; id < t->read_queues; id++)
        if (gather_offset(in->gather, group, str_of(t->name), id, &offset) == 0 && offset > 0)
            return true;
    return false;
}

/* Returns false if the group's offsets do not all fit now. */
static bool introduce(struct introducer *in, struct str group, const struct topic *t, bool is_owed,
                      uint32_t *room)
{
    struct str topic = str_of(t->name);
    uint64_t known;
    if (!group_name_ok(group) || was_here_first(in, group, t))
        return true;
    in->writes +=
        reader_tracker_introduce_claim(in->reader_tracker, group, t, is_owed, on_member_recorded, in);
    uint32_t room_before = *room;
    for (uint32_t id = 0; id < t->read_queues; id++) {
        if (gather_offset(in->gather, group, topic, id, &known) == 0)
            continue;
        if (*room == 0 || gather_commit(in->gather, group, topic, id, 0, on_committed, in) != 0)
            return false;
        gather_note_start(in->gather, group, topic, id);
        in->writes++;
        --*room;
    }
    if (*room < room_before)
        LOG_INFO("a group comes with its topic", "group=%.*s topic=%s", (int)group.len, group.p, t->name);
    return true;
}

/* Returns false if the members do not all fit now. Those of a newcomer have no claim to an old topic's history. */
static bool introduce_broadcasters(struct introducer *in, const struct json *first, const struct topic *t)
{
    const struct asked_peer *peer = peer_progress_find(&in->progress, in->asked_name);
    if (!first || (peer && t->uid <= peer->row.met_uid && !is_young(in->f, t)))
        return true;
    uint32_t count = 0;
    const struct json *m = first;
    for (; m && count < MEMBERS_AT_ONCE; m = m->next) {
        struct reader_id id = {t->uid, STR(""), json_get_str(m, "group"), json_get_str(m, "clientId")};
        count += reader_tracker_introduce(in->reader_tracker, &id, on_member_recorded, in);
    }
    in->writes += count;
    return !m;
}

static void on_groups(void *arg, int err, const struct remoting_cmd *answer)
{
    struct introducer *in = arg;
    struct json_doc *doc;
    const struct json *group = take_answer(in, err, answer, "groupList", &doc);
    const struct topic *t = doc ? current_topic(in) : NULL;
    uint32_t room = OFFSETS_AT_ONCE;
    /* Both lists are in the same order. If the peer's tables changed between them, the later groups count as owed. */
    const struct json *not_owed = t ? json_first(json_root(doc), "notOwed") : NULL;
    for (; t && group; group = group->next) {
        bool is_owed = !not_owed || !str_eq(json_str(not_owed), json_str(group));
        if (!introduce(in, json_str(group), t, is_owed, &room))
            break;
        not_owed = is_owed ? not_owed : not_owed->next;
    }
    bool has_members_left = t && !introduce_broadcasters(in, json_first(json_root(doc), "broadcasters"), t);
    if ((t && group) || has_members_left)
        try_later(in);
    settle_peer(in, in->asked_name, doc && !group && !has_members_left);
    json_free(doc);
}

/* A broker group whose leader is listed lacks the topic, unless the next answers name it. */
static void settle_listed_peers(struct introducer *in)
{
    for (const struct json *b = json_first(json_root(in->cluster), "brokerAddrTable"); b; b = b->next)
        settle_peer(in, b->key, json_get(json_get(b, "brokerAddrs"), "0") != NULL);
}

static void on_cluster(void *arg, int err, const struct remoting_cmd *answer)
{
    struct introducer *in = arg;
    json_free(in->cluster);
    in->cluster_uid = in->uid;
    in->cluster_ms = loop_now_ms(in->f->loop);
    if (take_answer(in, err, answer, "brokerAddrTable", &in->cluster))
        settle_listed_peers(in);
}

static void on_route(void *arg, int err, const struct remoting_cmd *answer)
{
    struct introducer *in = arg;
    json_free(in->route);
    in->other = take_answer(in, err, answer, "brokerDatas", &in->route);
    bool has_answer = in->route || (err == 0 && answer->code == RC_TOPIC_NOT_EXIST);
    /* A broker's list of absent groups can come later, but its route says whether any is absent. */
    in->knows_absent |= has_answer && remoting_has(answer, FIELD_WHOLE);
    if (!has_answer || (!in->knows_absent && in->cluster_uid != in->uid))
        peer_progress_settle_all(&in->progress, false);
    await_peers(in, in->other);
}

/* We try again only if the answer names a broker group. A failure is no reason to: RocketMQ's nameserver always refuses
 * this question, or leaves it unanswered. */
static void on_absent(void *arg, int failed, const struct remoting_cmd *answer)
{
    struct json_doc *doc;
    struct err err;
    if (failed || answer->code != RC_SUCCESS || json_parse(answer->body, NODES_MAX, &doc, &err) != 0)
        return;
    if (json_root(doc)->first)
        try_later(arg);
    struct introducer *in = arg;
    in->asks_broker = remoting_has(answer, FIELD_FROM_BROKER);
    in->knows_absent |= !in->asks_broker;
    await_peers(in, json_root(doc)->first);
    json_free(doc);
}

/* A broker group that is down is not in the route, but in the nameserver's list of absent ones. Both questions leave
 * together: with a pause between them, a group that goes or returns just then could be in neither answer. */
static void ask_nameserver(struct introducer *in, struct str address, const struct topic *t)
{
    in->phase = NEXT_GROUPS;
    in->knows_absent = false;
    ask(in, address, ABSENT_BROKERS, t, on_absent);
    ask(in, address, GET_ROUTEINFO_BY_TOPIC, t, on_route);
}

/* A peer is asked only once about an old topic. Its later groups are new, and start as their settings say. */
static bool is_to_be_asked(const struct introducer *in, struct str name, const struct topic *t)
{
    const struct asked_peer *peer = peer_progress_find(&in->progress, name);
    return !str_is(name, in->f->settings->broker_name) &&
           ((peer && peer->row.answered_uid < t->uid) || is_young(in->f, t));
}

/* False: nobody is left. */
static bool ask_other(struct introducer *in, const struct topic *t)
{
    const struct json *b = in->other;
    while (b && !is_to_be_asked(in, json_get_str(b, "brokerName"), t))
        b = b->next;
    if (!b)
        return false;
    in->other = b->next;
    in->asked_name = json_get_str(b, "brokerName");
    ask(in, json_get_str(json_get(b, "brokerAddrs"), "0"), QUERY_TOPIC_CONSUME_BY_WHO, t, on_groups);
    return true;
}

static void end_topic(struct introducer *in)
{
    uint64_t now_ms = loop_now_ms(in->f->loop);
    if (!peer_progress_advance(&in->progress, in->uid) && in->retry_ms <= now_ms)
        in->retry_ms = now_ms + RETRY_MS;
    in->seen_uid = MAX(in->seen_uid, in->uid);
    in->phase = NEXT_TOPIC;
}

/* Returns false if the topic needs no further question. */
static bool continue_topic(struct introducer *in, struct str nameserver)
{
    const struct topic *t = current_topic(in);
    if (t && in->phase == NEXT_ROUTE) {
        ask_nameserver(in, nameserver, t);
    } else if (!t || !ask_other(in, t)) {
        end_topic(in);
        return false;
    }
    return true;
}

/* ---- all topics ---- */

static void begin_round(struct introducer *in)
{
    in->young_uid = in->failed_uid != 0 ? in->failed_uid : in->seen_uid + 1;
    in->uid = MIN(in->young_uid, peer_progress_first_due(&in->progress)) - 1;
    in->failed_uid = 0;
    in->phase = NEXT_TOPIC;
}

static void begin_term(struct introducer *in, dl_term_t term)
{
    in->term = term;
    in->seen_uid = in->failed_uid = 0;
    in->is_poked = true;
    peer_progress_load(&in->progress, in->f->state);
    begin_round(in);
}

static void end_round(struct introducer *in)
{
    hang_up(in);
    in->cluster_ms = 0;
    if (record_progress(in, false) ||
        (in->failed_uid == 0 && peer_progress_first_due(&in->progress) > in->uid))
        return;
    uint64_t now_ms = loop_now_ms(in->f->loop);
    timer_start(&in->next, now_ms < in->retry_ms ? (uint32_t)(in->retry_ms - now_ms) : 0);
    if (now_ms >= in->retry_ms)
        begin_round(in);
}

static void ask_for_due_peers(struct introducer *in, struct str nameserver, const struct topic *t)
{
    if (in->cluster && in->knows_absent && loop_now_ms(in->f->loop) < in->cluster_ms + CLUSTER_MS) {
        settle_listed_peers(in);
        ask_nameserver(in, nameserver, t);
    } else {
        in->phase = NEXT_ROUTE;
        ask(in, nameserver, GET_BROKER_CLUSTER_INFO, t, on_cluster);
    }
}

static void ask_about_next(struct introducer *in, struct str nameserver)
{
    for (uint32_t n = 0; n < TOPICS_AT_ONCE; n++) {
        if (in->uid >= state_last_topic_uid(in->f->state)) {
            end_round(in);
            return;
        }
        in->uid++;
        const struct topic *t = current_topic(in);
        peer_progress_settle_all(&in->progress, !t);
        if (t && peer_progress_is_due(&in->progress, in->uid)) {
            ask_for_due_peers(in, nameserver, t);
            return;
        }
        if (t && in->uid >= in->young_uid && is_young(in->f, t)) {
            ask_nameserver(in, nameserver, t);
            return;
        }
        end_topic(in);
    }
    timer_start(&in->next, 0);
}

static void meet_roster(struct introducer *in)
{
    struct str name;
    for (uint32_t i = 0; in->is_poked && (name = routing_group_of_replica(in->routing, i)).len > 0; i++)
        meet_peer(in, name);
    in->is_poked = false;
}

static bool knows_other_groups(const struct introducer *in)
{
    return routing_knows_other_groups(in->routing) || state_peer_groups(in->f->state)->count > 0;
}

static void step(void *arg)
{
    struct introducer *in = arg;
    const struct gate_role *role = gate_role(in->f->gate);
    if (!role->serving)
        hang_up(in);
    if (!role->serving || in->writes > 0)
        return;
    if (in->term != role->term)
        begin_term(in, role->term);
    meet_roster(in);
    if (record_progress(in, true))
        return;
    const char *nameserver = nameservers_first_registered(in->f->nameservers);
    if (!nameserver && knows_other_groups(in))
        nameserver = in->f->address;
    if (!nameserver)
        timer_start(&in->next, REGISTER_RETRY_MS);
    else if (in->phase == NEXT_TOPIC || !continue_topic(in, str_of(nameserver)))
        ask_about_next(in, str_of(nameserver));
}

void introducer_poke(struct introducer *in)
{
    in->is_poked = true;
    if (!in->asking && (nameservers_are_set(in->f->nameservers) || knows_other_groups(in)))
        timer_start(&in->next, 0);
}

struct introducer *introducer_new(const struct front *f, struct gather *gather,
                                  struct reader_tracker *reader_tracker, const struct routing *routing)
{
    struct introducer *in = mem_new(1, sizeof *in);
    in->f = f;
    in->gather = gather;
    in->reader_tracker = reader_tracker;
    in->routing = routing;
    timer_init(&in->next, f->loop, step, in);
    introducer_poke(in);
    return in;
}

void introducer_free(struct introducer *in)
{
    hang_up(in);
    timer_release(&in->next);
    json_free(in->route);
    json_free(in->cluster);
    free(in->progress.peers);
    in->is_freed = true;
    if (in->writes == 0)
        free(in);
}

static void on_change(void *self, const struct front_event *)
{
    struct introducer *i = self;
    if (!i->f->is_stopping)
        introducer_poke(i);
}

static void on_detach(void *self, const struct front_event *)
{
    introducer_free(self);
}

const struct module introducer_module = {{
    [EVENT_REGISTER] = on_change,
    [EVENT_BROKERS_CHANGED] = on_change,
    [EVENT_DETACH] = on_detach,
}};
