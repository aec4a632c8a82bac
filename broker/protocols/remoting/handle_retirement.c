/*
 * handle_retirement.c - tells tools what this group holds (RETIREMENT_STATUS), and changes its phase of retirement
 * (RETIREMENT_CHANGE). The formats are in docs/internals/formats/stats.md.
 */
#include <sys/param.h>

#include "broker/cluster/catalogue/cluster.h"
#include "broker/cluster/static/exchange.h"
#include "broker/messaging/consume/gather.h"
#include "broker/messaging/groups/policy.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/replica/leaders.h"
#include "broker/pipeline/replica/retirement.h"
#include "broker/pipeline/responses/answer.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/light/light.h"
#include "broker/state/static/static.h"
#include "broker/state/tables/redeliveries.h"
#include "broker/state/tables/resizes.h"
#include "broker/storage/retention/cut.h"
#include "common/base/clock.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/queue_places.h"

#define ROWS_PER_PIECE 256u

struct status {
    struct answer answer; /* Its `last` is the topic that is being written. */
    bool lists_all;
    bool is_ordered; /* of that topic */
    uint32_t place;  /* among the bans, and then the buckets of light queues */
    uint64_t unread_light_queues, unvisited_light_queues;
};

/* Returns a set of one cut. An answer goes in pieces, between which the topic may change, so no cut is kept. */
static struct cut *cut_whole_topic(const struct state *s, const struct topic *t)
{
    struct cut *cut = NULL;
    cut_take_queues(cuts_add(&cut, t), s, 0, t->queue_count);
    return cut;
}

/* All of a queue on which the group has no offset counts, unless routes hide that queue. */
static uint64_t unread_by(const struct admin_handlers *handlers, struct str group, const struct topic *t)
{
    struct cut *cut = cut_whole_topic(handlers->f->state, t);
    uint64_t count = 0, offset;
    for (uint32_t id = 0; id < t->queue_count; id++) {
        bool has_offset = gather_offset(handlers->gather, group, str_of(t->name), id, &offset) == 0;
        if (has_offset || id < topic_queues(t))
            count += cut_count_unread(cut, handlers->f->state, group, id, has_offset ? offset : 0);
    }
    cuts_free(&cut);
    return count;
}

static void note_group(void *has_group, const struct light_group *g)
{
    (void)g;
    *(bool *)has_group = true;
}

/* Its consumers may be offline, or may have read only on other broker groups so far. */
static bool is_unvisited(const struct state *s, const struct light_queue *q)
{
    bool has_group = false;
    light_visit_groups(s, q, note_group, &has_group);
    return q->count > 0 && !has_group;
}

static bool write_light_queues(struct answer *a)
{
    struct status *s = (struct status *)a;
    const struct state *state = a->f->state;
    uint32_t buckets = light_counts(state).buckets;
    for (uint32_t i = 0; s->lists_all && i < ROWS_PER_PIECE && s->place < buckets; i++)
        for (const struct light_queue *q = light_bucket(state, s->place++); q; q = q->next) {
            s->unread_light_queues += light_is_being_read(state, q);
            s->unvisited_light_queues += is_unvisited(state, q);
        }
    if (s->lists_all && s->place < buckets)
        return true;
    uint64_t timers = 0;
    for (uint32_t level = 0; level <= PARKING_LEVELS_MAX; level++)
        timers += state_waiting(state, level);
    jw_put_u64(&a->w, "lightQueues", s->unread_light_queues);
    jw_put_u64(&a->w, "unvisitedLightQueues", s->unvisited_light_queues);
    jw_put_u64(&a->w, "timers", timers);
    jw_put_u64(&a->w, "transactions", state_half_count(state));
    jw_end_object(&a->w);
    return false;
}

static bool write_bans(struct answer *a)
{
    struct status *s = (struct status *)a;
    for (uint32_t i = 0; i < ROWS_PER_PIECE; i++) {
        struct str group;
        const struct topic *t = state_ban(a->f->state, s->place++, &group);
        if (!t) {
            jw_end_array(&a->w);
            s->place = 0;
            a->next = write_light_queues;
            break;
        }
        jw_object(&a->w);
        jw_put_cstr(&a->w, "topic", t->name);
        jw_put_str(&a->w, "group", group);
        jw_end_object(&a->w);
    }
    return true;
}

static bool write_topic(struct answer *a);

static bool write_reader(struct answer *a)
{
    const struct admin_handlers *handlers = a->user;
    struct status *s = (struct status *)a;
    const struct progress *p = walk_next(&a->walk);
    if (p) {
        const struct group *g = state_group(a->f->state, p->group);
        s->is_ordered |= g && policy_is_ordered(g);
        jw_key_str(&a->w, p->group);
        jw_i64(&a->w, (int64_t)unread_by(handlers, p->group, p->topic));
        return true;
    }
    jw_end_object(&a->w);
    jw_put_bool(&a->w, "ordered", s->is_ordered);
    jw_end_object(&a->w);
    a->next = write_topic;
    return true;
}

static void put_counts(struct answer *a, const struct topic *t)
{
    struct cut *cut = cut_whole_topic(a->f->state, t);
    uint64_t stored = 0, waiting = 0;
    for (uint32_t id = 0; id < cut->queue_count; id++) {
        stored += cut->queues[id].end;
        waiting += state_letters_waiting(a->f->state, t, id);
    }
    if (str_starts(str_of(t->name), DLQ_PREFIX))
        jw_put_u64(&a->w, FIELD_WAITING, waiting);
    jw_put_u64(&a->w, "messages", cut->messages);
    jw_put_u64(&a->w, "stored", stored);
    cuts_free(&cut);
}

static bool write_topic(struct answer *a)
{
    struct status *s = (struct status *)a;
    const struct topic *t = state_topic_after(a->f->state, str_of(a->last));
    if (!t) {
        jw_end_object(&a->w);
        jw_put_array(&a->w, "bans");
        a->next = write_bans;
        return true;
    }
    memcpy(a->last, t->name, t->name_len + 1);
    if (!s->lists_all && !t->static_topic && !t->is_paused && strcmp(t->name, TOPIC_OUTBOX) != 0)
        return true;
    jw_put_object(&a->w, t->name);
    jw_put_bool(&a->w, "system", front_is_system_topic(a->f, str_of(t->name)));
    jw_put_bool(&a->w, "static", t->static_topic != NULL);
    if (t->static_topic)
        jw_put_i64(&a->w, "created", t->static_topic->mapping.created);
    jw_put_u64(&a->w, "perm", t->perm);
    if (front_topic_permission(t, front_route_mask(a->f)) & PERM_KEEPS_PLACE)
        jw_put_bool(&a->w, FIELD_KEEPS_PLACE, true);
    jw_key(&a->w, "attributes");
    jw_raw(&a->w, str_of(t->attributes ? t->attributes : "{}"));
    put_counts(a, t);
    jw_put_object(&a->w, "backlogs");
    s->is_ordered = topic_keeps_keys(t);
    state_walk_progress_on_topic(a->f->state, str_of(t->name), answer_new_walk(a));
    a->next = write_reader;
    return true;
}

void handle_retirement_status(struct request *req)
{
    const struct admin_handlers *handlers = req->user;
    const struct front *f = handlers->f;
    struct status *s = answer_new(req, sizeof *s, write_topic);
    struct jw *w = &s->answer.w;
    struct retirement r = retirement_read(f->state);
    /* Each leader grants the whole time: while there was none, clients could not learn the route. */
    uint64_t since_ms =
        MAX((uint64_t)r.since_ms, handlers->leaders->offices[handlers->leaders->count - 1].serving_ms);
    struct err obstacle = {0};
    (void)!exchange_find_obstacle(handlers->statics, STR(""), &obstacle);
    s->lists_all = remoting_bool_or(req->cmd, "all", false);
    jw_object(w);
    jw_put_cstr(w, "phase", retirement_phase_name(r.phase));
    jw_put_u64(w, "ageMs", MAX(clock_wall_ms(), since_ms) - since_ms);
    jw_put_bool(w, "supported", true); /* mqadmin tells us from RocketMQ by this. */
    jw_put_u64(w, "permission", (uint64_t)f->settings->broker_permission);
    jw_put_bool(w, "archives", settings_archives(f->settings));
    jw_put_cstr(w, "obstacle", obstacle.text);
    jw_put_object(w, "topics");
    answer_start(&s->answer);
}

static void on_pushed(void *request)
{
    front_on_topic_put(request, 0, NULL, &(struct state_result){.remark = ""});
}

/* The group may be stopped right after the response. Nameservers then learn from the others whether it is retired. */
static void on_last_phase_changed(void *request, int err, const struct dl_entry *e,
                                  const struct state_result *r)
{
    const struct pending *p = request;
    const struct admin_handlers *handlers = p->user;
    if (err == 0 && r->code == 0)
        cluster_push(handlers->cluster, on_pushed, request);
    else
        front_on_topic_put(request, err, e, r);
}

void handle_retirement_change(struct request *req)
{
    const struct front *f = req->context;
    enum retirement_phase from = retirement_phase_named(remoting_str(req->cmd, "from"));
    enum retirement_phase to = retirement_phase_named(remoting_str(req->cmd, "to"));
    enum retirement_phase now = retirement_read(f->state).phase;
    if (from == RETIREMENT_PHASES || to == RETIREMENT_PHASES)
        reply_code(&req->reply, RC_INVALID_PARAMETER,
                   "from and to must be active, moving, closed, retired or cancelling");
    else if (now != from && now != to)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "another request has changed the group's phase to %s",
                   retirement_phase_name(now));
    else if (from == RETIREMENT_RETIRED || to == RETIREMENT_RETIRED)
        retirement_propose(f, to, on_last_phase_changed, gate_keep(req));
    else
        retirement_propose(f, to, front_on_topic_put, gate_keep(req));
}
