/* topic_target.c - compares the live topic with the one in the archive, or creates it with that one's settings. */
#include "tools/mqrecover/topic_target.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "admin/messages/refill.h"
#include "admin/operations.h"
#include "admin/plans/runner.h"
#include "admin/scaling/static_topics.h"
#include "admin/static_layout.h"
#include "broker/state/static/static.h"
#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/json/json_put.h"
#include "common/protocol/attribute_names.h"
#include "common/protocol/retirement.h"

#define ROUTE_WAIT_MS 60000u /* A new topic reaches the nameservers within this time. */
#define ROUTE_POLL_MS 50u

/* ---- a topic that exists ---- */

static void print_change(const char *group, struct str key, struct str now, struct str then)
{
    if (!str_eq(now, then))
        escape_printf("On %s, %.*s is now \"%.*s\" and was \"%.*s\".\n", group, (int)key.len, key.p,
                      (int)now.len, now.len > 0 ? now.p : "", (int)then.len, then.len > 0 ? then.p : "");
}

static int compare(const struct topic_target *t, const struct route_broker *group, const struct json *config,
                   const struct json *then, struct err *err)
{
    const struct json *now = json_get(config, "attributes");
    for (const struct json *a = then->first; a; a = a->next) {
        char key[SITE_TOPIC_MAX];
        if (str_copy(a->key, key, sizeof key))
            print_change(group->name, a->key, json_get_str(now, key), json_str(a));
    }
    if (!json_get(then, ATTR_RESERVE_TIME))
        print_change(group->name, STR(ATTR_RESERVE_TIME), json_get_str(now, ATTR_RESERVE_TIME), STR(""));
    int64_t queues = topic_config_of(config, 0).write_queues;
    if (t->model->static_topic && !static_config_is_static(config))
        escape_printf("On %s, the topic is now ordinary and was static.\n", group->name);
    else if (!t->model->static_topic && group == t->cluster->own && queues != t->model->write_queues)
        escape_printf("On %s, the topic now has %d write queues and had %u.\n", group->name, (int)queues,
                      t->model->write_queues);
    if (t->must_keep && reserve_kept_minutes_of(now) < reserve_kept_minutes_of(then))
        return err_set(
            err, ERR_INVALID,
            "topic %s on %s would not keep the copies as long: set its reserve.time with topic alter",
            t->name, group->name);
    return 0;
}

/* ---- a new topic ---- */

static int put_topic(const struct topic_target *t, const struct topic_config *config, struct str attributes,
                     struct err *err)
{
    struct remoting_out q;
    struct answer answer;
    remoting_put_str(request_put_topic(&q, t->name, config), "attributes", attributes);
    int rc = site_ask_group(t->cluster->site, t->cluster->own, &q, STR(""), &answer, err);
    if (rc == 0)
        answer_release(&answer);
    return rc;
}

static int make_static(const struct topic_target *t, int64_t queues, struct err *err)
{
    struct bld args = bld_of(SIZE_MAX);
    struct jw w = jw_of(&args);
    jw_object(&w);
    jw_put_cstr(&w, "topic", t->name);
    jw_put_i64(&w, "queues", queues);
    jw_put_bool(&w, "convert", true);
    jw_end_object(&w);
    struct runner runner = {.context = {.site = t->cluster->site, .steps_max = STATIC_PIECES_MAX},
                            .preview = preview_update_static_topic,
                            .args = buf_str(args.b)};
    int rc = runner_run(&runner, err);
    runner_release(&runner);
    bld_drop(&args);
    return rc;
}

static int await_route(const struct topic_target *t, struct err *err)
{
    struct site site = t->cluster->site;
    for (uint64_t end_ms = clock_mono_ms() + ROUTE_WAIT_MS; clock_mono_ms() < end_ms;) {
        struct route *route = NULL;
        int rc = site_route(site, t->name, &route, err);
        bool is_listed = rc == 0 && route_find(route, t->cluster->own->name);
        free(route);
        if (is_listed || (rc != 0 && rc != ERR_NO_ROUTE))
            return rc;
        asker_pause(site.asker, ROUTE_POLL_MS);
    }
    return err_set(err, ERR_TIMEOUT, "the nameservers do not list topic %s on %s", t->name,
                   t->cluster->own->name);
}

/* Every queue must take its copies and be readable, whatever an operator had closed before the deletion. */
static int create(const struct topic_target *t, const struct json *attributes, struct err *err)
{
    const struct topic *model = t->model;
    uint32_t queues = model->static_topic ? model->static_topic->mapping.queue_count : model->write_queues;
    struct topic_config config = {.read_queues = model->static_topic ? queues : topic_queues(model),
                                  .write_queues = queues,
                                  .perm = model->perm | TOPIC_PERM_DEFAULT,
                                  .sys_flag = model->sys_flag,
                                  .order = model->order};
    struct bld text = bld_of(SIZE_MAX);
    for (const struct json *a = attributes->first; a; a = a->next)
        if (!str_is(a->key, ATTR_PAUSED_FOR))
            bld_fmt(&text, "%s+%.*s=%.*s", text.b ? "," : "", (int)a->key.len, a->key.p, (int)json_str(a).len,
                    json_str(a).p);
    struct str list = text.b ? buf_str(text.b) : STR("");
    escape_printf("%s %stopic %s on %s with %u queues%s%.*s.\n", t->confirmed ? "Creating" : "Would create",
                  model->static_topic ? "static " : "", t->name, t->cluster->own->name, queues,
                  list.len > 0 ? " and " : "", (int)list.len, list.p);
    if (config.perm != model->perm)
        printf("Its permission was %u, and is %d so that it can be filled.\n", model->perm, (int)config.perm);
    int rc = 0;
    if (t->confirmed) {
        rc = put_topic(t, &config, list, err);
        rc = rc != 0 || !model->static_topic ? rc : make_static(t, queues, err);
        rc = rc != 0 ? rc : await_route(t, err);
    }
    bld_drop(&text);
    return rc;
}

static int prepare(const struct topic_target *t, const struct static_layout *layout,
                   const struct json *attributes, bool *is_absent, struct err *err)
{
    bool exists = false, is_on_own = false;
    for (uint32_t i = 0; i < layout->group_count; i++) {
        const struct route_broker *group = &t->cluster->groups->brokers[i];
        const struct json *config = static_layout_config(layout, i);
        if (config && compare(t, group, config, attributes, err) != 0)
            return err->code;
        exists |= config != NULL;
        is_on_own |= config && group == t->cluster->own;
    }
    *is_absent = !exists && !t->confirmed;
    if (is_on_own)
        return await_route(t, err);
    if (exists && (!t->may_create || t->model->static_topic || layout->mapping.queue_count > 0))
        return 0;
    if (!t->may_create)
        return err_set(err, ERR_NOT_FOUND,
                       "no running broker group has topic %s: create it on one that takes sends", t->name);
    return create(t, attributes, err);
}

int topic_target_prepare(const struct topic_target *t, bool *is_absent, struct err *err)
{
    ENSURE(t->cluster->own || !t->may_create);
    struct static_layout layout;
    struct json_doc *attributes = NULL;
    struct str text = str_of(t->model->attributes);
    int rc = static_layout_load(t->cluster->site, t->cluster->groups, t->name, &layout, err);
    rc = rc != 0 ? rc : json_parse(text.len > 0 ? text : STR("{}"), SITE_NODES_MAX, &attributes, err);
    rc = rc != 0 ? rc : prepare(t, &layout, json_root(attributes), is_absent, err);
    json_free(attributes);
    static_layout_release(&layout);
    return rc;
}
