/* introducer.c - see introducer.h. All goes on in step(); an answer only starts its timer. */
#include "broker/registration/introducer.h"

#include "broker/consume/gather.h"
#include "broker/request/gate.h"
#include "broker/service/create.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/rpc/caller.h"

#define ASK_MS          2000u
#define PACE_MS         2u /* between questions */
#define RETRY_MS        5000u
#define TOPICS_AT_ONCE  64u
#define OFFSETS_AT_ONCE 8192u
#define CALLERS_MAX     32u
#define NODES_MAX       100000u

struct introducer {
    const struct front *f;
    const struct registrar *registrar;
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
};

static void try_later(struct introducer *in)
{
    if (in->failed_uid != 0)
        return;
    in->failed_uid = in->uid;
    in->retry_ms = loop_now_ms(in->f->loop) + RETRY_MS;
}

/* The topic that is looked at; NULL if it is gone or not new, or we do not lead. */
static const struct topic *new_topic(const struct introducer *in)
{
    const struct front *f = in->f;
    const struct topic *t = gate_role(f->gate)->serving ? state_topic_by_uid(f->state, in->uid) : NULL;
    if (!t)
        return NULL;
    struct str name = str_of(t->name);
    if (str_starts(name, RETRY_PREFIX) || str_starts(name, DLQ_PREFIX) || front_is_system_topic(f, name))
        return NULL;
    for (uint32_t id = 0; id < t->queue_count; id++) {
        uint64_t min, max;
        if (state_queue_bounds(f->state, name, id, &min, &max) != 0 || min > 0 ||
            (max > 0 && state_store_time(f->state, name, id, 0) + YOUNG_MS <= clock_wall_ms()))
            return NULL;
    }
    return t;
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
    remoting_put_str(&out, "topic", str_of(t->name));
    remoting_put_bool(&out, "offsetsOnly", true); /* for 300: broadcasting groups must not get any */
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

/* False: there is no room for all its offsets just now. The last queue comes last, so it tells who is done. */
static bool introduce(const struct front *f, struct str group, const struct topic *t, uint32_t *room)
{
    struct str topic = str_of(t->name);
    uint64_t known;
    if (!group_name_ok(group) || gather_offset(f->gather, group, topic, t->read_queues - 1, &known) == 0)
        return true;
    for (uint32_t id = 0; id < t->read_queues; id++) {
        if (gather_offset(f->gather, group, topic, id, &known) == 0)
            continue;
        if (*room == 0 || gather_commit(f->gather, group, topic, id, 0, NULL, NULL) != 0)
            return false;
        --*room;
    }
    LOG_INFO("a group comes with its topic", "group=%.*s topic=%s", (int)group.len, group.p, t->name);
    return true;
}

static void on_groups(void *arg, int err, const struct remoting_cmd *answer)
{
    struct introducer *in = arg;
    struct json_doc *doc;
    const struct json *group = take_answer(in, err, answer, "groupList", &doc);
    const struct topic *t = group ? new_topic(in) : NULL;
    uint32_t room = OFFSETS_AT_ONCE;
    while (t && group && introduce(in->f, json_str(group), t, &room))
        group = group->next;
    if (t && group)
        try_later(in);
    json_free(doc);
}

static void on_route(void *arg, int err, const struct remoting_cmd *answer)
{
    struct introducer *in = arg;
    json_free(in->route);
    in->other = take_answer(in, err, answer, "brokerDatas", &in->route);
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
    json_free(doc);
}

/* A broker group that is down is not in the route, but in the nameserver's list of absent ones. Both questions leave
 * together: with a pause between them, a group that goes or returns just then could be in neither answer. */
static void ask_nameserver(struct introducer *in, struct str address, const struct topic *t)
{
    ask(in, address, ABSENT_BROKERS, t, on_absent);
    ask(in, address, GET_ROUTEINFO_BY_TOPIC, t, on_route);
}

/* False: nobody is left. */
static bool ask_other(struct introducer *in)
{
    const struct json *b = in->other;
    if (b && str_is(json_get_str(b, "brokerName"), in->f->settings->broker_name))
        b = b->next;
    const struct topic *t = b ? new_topic(in) : NULL;
    in->other = t ? b->next : NULL;
    if (t)
        ask(in, json_get_str(json_get(b, "brokerAddrs"), "0"), QUERY_TOPIC_CONSUME_BY_WHO, t, on_groups);
    return t != NULL;
}

/* ---- all topics ---- */

static void begin_at(struct introducer *in, uint32_t uid)
{
    in->uid = uid - 1;
    in->failed_uid = 0;
    in->other = NULL;
}

static void end_round(struct introducer *in)
{
    hang_up(in);
    if (in->failed_uid == 0)
        return;
    uint64_t now_ms = loop_now_ms(in->f->loop);
    timer_start(&in->next, now_ms < in->retry_ms ? (uint32_t)(in->retry_ms - now_ms) : 0);
    if (now_ms >= in->retry_ms)
        begin_at(in, in->failed_uid);
}

static void ask_about_next(struct introducer *in, const char *nameserver)
{
    for (uint32_t n = 0; n < TOPICS_AT_ONCE; n++) {
        if (in->uid >= state_last_topic_uid(in->f->state)) {
            end_round(in);
            return;
        }
        in->uid++;
        const struct topic *t = new_topic(in);
        if (t) {
            ask_nameserver(in, str_of(nameserver), t);
            return;
        }
    }
    timer_start(&in->next, 0);
}

static void step(void *arg)
{
    struct introducer *in = arg;
    const struct gate_role *role = gate_role(in->f->gate);
    if (!role->serving) {
        hang_up(in);
        return;
    }
    if (in->term != role->term)
        begin_at(in, 1);
    in->term = role->term;
    const char *nameserver = registrar_nameserver(in->registrar);
    if (!nameserver && routing_knows_other_groups(in->routing))
        nameserver = in->f->address;
    if (!nameserver)
        timer_start(&in->next, REGISTER_RETRY_MS);
    else if (!ask_other(in))
        ask_about_next(in, nameserver);
}

void introducer_poke(struct introducer *in)
{
    if (!in->asking && (registrar_has_list(in->registrar) || routing_knows_other_groups(in->routing)))
        timer_start(&in->next, 0);
}

struct introducer *introducer_new(const struct front *f, const struct registrar *registrar,
                                  const struct routing *routing)
{
    struct introducer *in = mem_new(1, sizeof *in);
    in->f = f;
    in->registrar = registrar;
    in->routing = routing;
    timer_init(&in->next, f->loop, step, in);
    introducer_poke(in);
    return in;
}

void introducer_free(struct introducer *in)
{
    if (!in)
        return;
    hang_up(in);
    timer_release(&in->next);
    json_free(in->route);
    free(in);
}
