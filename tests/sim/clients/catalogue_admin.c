/* catalogue_admin.c - changes the objects that catalogue_history.h watches; see catalogue_admin.h. */
#include "tests/sim/clients/catalogue_admin.h"

#include <stdio.h>

#include "broker/state/catalogue/names.h"
#include "common/json/json.h"
#include "tests/lib/chance.h"
#include "tests/sim/clients/channel.h"

#define ADMINS         4u
#define USERS          2u
#define PAUSE_US       (600 * MS) /* mean */
#define HELD_US        (4 * SECOND)
#define OF_USER        0.5
#define DELETE         0.25
#define SHARE          0.65
#define BODY_BYTES     160u
#define BODY_NODES_MAX 32u

struct admin {
    struct admins *all;
    struct channel *channels[SIM_GROUPS_MAX];
    /* These describe the newest change. */
    uint32_t group, object;
    bool deletes;
    bool creates_user; /* An update has found none. */
};

struct admins {
    struct sim_cluster *cluster;
    struct catalogue_history *history;
    uint32_t last_value;
    uint32_t requests[WATCHED_OBJECTS];
    struct admin admins[ADMINS];
};

static void change(void *arg, uint64_t unused, uint64_t unused_too);

static void rest(struct admin *a)
{
    struct world *w = a->all->cluster->groups;
    world_after(w, rng_below(&w->rng, 2 * PAUSE_US), change, a, 0, 0);
}

/* Returns true if a request for the admin's object may be sent now, and counts it. */
static bool may_send(struct admin *a)
{
    uint32_t *requests = &a->all->requests[a->object];
    bool may = *requests < OBJECT_REQUESTS_MAX && channel_connect(a->channels[a->group]);
    *requests += may;
    return may;
}

/* ---- for the cluster ---- */

static uint32_t read_committed(const struct sim_cluster *c, struct str body)
{
    struct json_doc *doc;
    uint32_t groups = 0;
    int rc = json_parse(body, BODY_NODES_MAX, &doc, NULL);
    ENSURE(rc == 0);
    for (const struct json *name = json_first(json_root(doc), "committed"); name; name = name->next)
        for (uint32_t i = 0; i < c->count; i++)
            groups |= str_is(json_str(name), c->groups[i].broker) ? 1u << i : 0;
    json_free(doc);
    return groups;
}

static void on_shared(void *arg, uint64_t mark, const struct remoting_cmd *answer)
{
    struct admin *a = arg;
    struct sim_cluster *c = a->all->cluster;
    rest(a);
    /* Another operator was faster, or a crash has begun a new history. */
    if (answer &&
        (answer_says(answer, "this broker group lacks it") ||
         answer_says(answer, "this broker group has it") || answer_says(answer, "may be part of a drill")))
        return;
    if (answer && answer_is_success(&c->groups[a->group], "a share", answer))
        catalogue_history_shared(a->all->history, a->object, (uint32_t)mark, a->group,
                                 read_committed(c, answer->body));
}

static void share(struct admin *a)
{
    char body[BODY_BYTES];
    struct remoting_out out;
    snprintf(body, sizeof body, "{\"delete\":%s,\"objects\":[{\"name\":\"%s\",\"fields\":[%s]}]}",
             a->deletes ? "true" : "false", watched_objects[a->object],
             a->deletes ? "" : "\"*\",\"definition\"");
    request_begin(&out, CATALOGUE_SHARE);
    channel_send(a->channels[a->group], &out, str_of(body), on_shared,
                 catalogue_history_mark(a->all->history, a->object));
}

/* ---- for one group ---- */

static void send_change(struct admin *a);

static void on_changed(void *arg, uint64_t is_of_user, const struct remoting_cmd *answer)
{
    struct admin *a = arg;
    struct world *w = &a->all->cluster->groups[a->group];
    /* The operator does not know whether the user exists. */
    bool has_guessed_wrong = is_of_user && answer && answer_says(answer, "exist");
    a->creates_user = has_guessed_wrong && !a->deletes && !a->creates_user;
    if (a->creates_user && may_send(a))
        send_change(a);
    else if (!has_guessed_wrong && answer_is_success(w, "a change for one group", answer) &&
             rng_chance(&w->rng, SHARE) && may_send(a))
        share(a);
    else
        rest(a);
}

static void write_deletion(struct remoting_out *out, enum object_kind kind, struct str name)
{
    request_begin(out, kind == KIND_TOPIC   ? DELETE_TOPIC_IN_BROKER
                       : kind == KIND_GROUP ? DELETE_SUBSCRIPTIONGROUP
                                            : AUTH_DELETE_USER);
    remoting_put_str(out, kind == KIND_TOPIC ? "topic" : kind == KIND_GROUP ? "groupName" : "username", name);
}

static void write_update(struct admin *a, struct remoting_out *out, enum object_kind kind, struct str name,
                         char body[BODY_BYTES])
{
    uint32_t value = ++a->all->last_value;
    if (kind == KIND_TOPIC) {
        request_begin(out, UPDATE_AND_CREATE_TOPIC);
        remoting_put_str(out, "topic", name);
        remoting_put_i64(out, "topicSysFlag", value);
    } else if (kind == KIND_GROUP) {
        request_begin(out, UPDATE_AND_CREATE_SUBSCRIPTIONGROUP);
        snprintf(body, BODY_BYTES, "{\"groupName\":\"%s\",\"retryMaxTimes\":%u}", name.p, value);
    } else {
        request_begin(out, a->creates_user ? AUTH_CREATE_USER : AUTH_UPDATE_USER);
        remoting_put_str(out, "username", name);
        snprintf(body, BODY_BYTES, "{\"password\":\"" PASSWORD_PREFIX "%u\",\"userStatus\":\"enable\"}",
                 value);
    }
}

static void send_change(struct admin *a)
{
    struct str object = str_of(watched_objects[a->object]);
    enum object_kind kind = object_kind_of(object);
    char body[BODY_BYTES] = "";
    struct remoting_out out;
    if (a->deletes)
        write_deletion(&out, kind, object_name(object));
    else
        write_update(a, &out, kind, object_name(object), body);
    channel_send(a->channels[a->group], &out, str_of(body), on_changed, kind == KIND_USER);
}

static void change(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct admin *a = arg;
    struct world *w = a->all->cluster->groups;
    (void)unused, (void)unused_too;
    if (w->healing) /* So the catalogue has to converge without a further change. */
        return;
    a->group = (uint32_t)rng_below(&w->rng, a->all->cluster->count);
    bool is_of_user = w->tune.has_access_control && rng_chance(&w->rng, OF_USER);
    a->object = (uint32_t)(is_of_user ? WATCHED_OBJECTS - 1 - rng_below(&w->rng, USERS)
                                      : rng_below(&w->rng, WATCHED_OBJECTS - USERS));
    a->creates_user = false;
    a->deletes = rng_chance(&w->rng, DELETE);
    if (may_send(a))
        send_change(a);
    else
        rest(a);
}

void catalogue_admins_start(struct sim_cluster *c, struct catalogue_history *history)
{
    struct admins *all = world_alloc(c->groups, sizeof *all);
    all->cluster = c;
    all->history = history;
    for (struct admin *a = all->admins; a < all->admins + ADMINS; a++) {
        a->all = all;
        for (uint32_t i = 0; i < c->count; i++)
            a->channels[i] = channel_new(&c->groups[i], &(struct channel_opts){.held_us = HELD_US, .arg = a});
        rest(a);
    }
}
