/* definitions.c - see definitions.h. An export is a plan that is never applied: its steps hold what is there. */
#include "admin/plans/definitions.h"

#include <stdlib.h>

#include "admin/absent.h"
#include "admin/plans/groups.h"
#include "admin/plans/named.h"
#include "admin/plans/quotas.h"
#include "admin/plans/topics.h"
#include "common/files/format_version.h"
#include "common/json/json_put.h"
#include "common/protocol/internal_names.h"

static const struct section {
    const char *key;
    const struct step_kind *kind;
    int (*change)(struct step *s, const struct json *settings, struct err *err);
} sections[] = {{"topics", &topic_kind, topics_change},
                {"groups", &group_kind, groups_change},
                {"quotas", &quota_kind, quotas_change},
                {0}};

static bool lists(const struct json *object, const char *key, struct str name)
{
    for (const struct json *item = json_first(object, key); item; item = item->next)
        if (str_eq(json_str(item), name))
            return true;
    return false;
}

/* ---- export ---- */

bool definitions_is_users_topic(struct str name, const struct json_doc *system)
{
    return !lists(json_root(system), "topicList", name) && !str_starts(name, INTERNAL_PREFIX);
}

bool definitions_is_users_group(struct str name)
{
    return !internal_group(name) && !str_is(name, "DEFAULT_CONSUMER"); /* Java's clients refuse that name. */
}

int definitions_gather_topics(struct plan *p, const char *broker, struct err *err)
{
    struct json_doc *system, *all = NULL;
    struct remoting_out q = request_of(GET_SYSTEM_TOPIC_LIST_FROM_BROKER);
    int rc = plan_ask_json(p, broker, &q, STR(""), &system, err);
    rc = rc != 0 ? rc : plan_ask_list(p, broker, GET_ALL_TOPIC_CONFIG, &all, err);
    for (const struct json *t = site_first(all, "topicConfigTable"); t; t = t->next)
        if (definitions_is_users_topic(t->key, system) && !str_starts(t->key, RETRY_PREFIX) &&
            !str_starts(t->key, DLQ_PREFIX))
            topics_value_of_row(&named_add_one(p, &topic_kind, broker, t->key)->before, all, t);
    json_free(system);
    json_free(all);
    return rc;
}

int definitions_gather_groups(struct plan *p, const char *broker, struct err *err)
{
    struct json_doc *all;
    int rc = plan_ask_list(p, broker, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &all, err);
    for (const struct json *g = site_first(all, "subscriptionGroupTable"); g && rc == 0; g = g->next)
        if (definitions_is_users_group(g->key) &&
            !value_set_merged(&named_add_one(p, &group_kind, broker, g->key)->before, g, NULL))
            rc = err_set(err, ERR_TOO_LARGE, "the settings of group %.*s are too long", (int)g->key.len,
                         g->key.p);
    json_free(all);
    return rc;
}

static uint32_t count_brokers(const struct plan *p)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < p->cluster->broker_count; i++)
        count += plan_selects_broker(p, &p->cluster->brokers[i]);
    return count;
}

static int need_brokers(const struct plan *p, struct err *err)
{
    return count_brokers(p) > 0 ? 0 : err_set(err, ERR_NOT_FOUND, "no nameserver knows such a broker");
}

static int gather(struct plan *p, struct err *err)
{
    if (json_get_str(p->args, "topic").len > 0)
        return named_add_existing(p, &topic_kind, err);
    int rc = need_brokers(p, err);
    for (uint32_t i = 0; i < p->cluster->broker_count && rc == 0; i++) {
        const struct route_broker *b = &p->cluster->brokers[i];
        if (!plan_selects_broker(p, b))
            continue;
        rc = definitions_gather_topics(p, b->name, err);
        rc = rc != 0 ? rc : definitions_gather_groups(p, b->name, err);
        rc = rc != 0 ? rc : quotas_gather(p, b->name, err);
    }
    return rc;
}

/* 0: they are one entry. */
static int compare_entries(const struct step *a, const struct step *b)
{
    int order = strcmp(a->topic, b->topic);
    order = order != 0 ? order : strcmp(a->group, b->group);
    order = order != 0 ? order : strcmp(a->subject, b->subject);
    return order != 0 ? order : strcmp(a->before, b->before);
}

static int compare_steps(const void *x, const void *y)
{
    const struct step *a = x, *b = y;
    int order = compare_entries(a, b);
    return order != 0 ? order : strcmp(a->broker, b->broker);
}

static void write_entry(struct jw *w, const struct step *same, uint32_t count, bool is_everywhere)
{
    jw_object(w);
    jw_put_cstr(w, "name", named_name(same));
    value_put(w, "settings", same->before);
    if (!is_everywhere) {
        jw_put_array(w, "brokers");
        for (uint32_t i = 0; i < count; i++)
            jw_cstr(w, same[i].broker);
        jw_end_array(w);
    }
    jw_end_object(w);
}

static void write_sections(struct jw *w, struct plan *p)
{
    if (p->count > 0)
        qsort(p->steps, p->count, sizeof *p->steps, compare_steps);
    uint32_t brokers = count_brokers(p);
    jw_object(w);
    jw_put_u64(w, FORMAT_VERSION_KEY, DEFINITIONS_FORMAT);
    for (const struct section *section = sections; section->key; section++) {
        jw_put_array(w, section->key);
        for (uint32_t first = 0, end = 0; first < p->count; first = end) {
            while (end < p->count && compare_entries(&p->steps[first], &p->steps[end]) == 0)
                end++;
            if (p->steps[first].kind == section->kind)
                write_entry(w, &p->steps[first], end - first, end - first == brokers);
        }
        jw_end_array(w);
    }
    jw_end_object(w);
}

int definitions_export(const struct plan_context *context, const char *cluster, const char *topic,
                       struct jw *w, struct err *err)
{
    struct bld text = bld_of(PLAN_TEXT_MAX_BYTES);
    struct jw args = jw_of(&text);
    jw_object(&args);
    jw_put_cstr(&args, "cluster", cluster ? cluster : "");
    jw_put_cstr(&args, "topic", topic ? topic : "");
    jw_end_object(&args);
    struct plan *p = NULL;
    int rc = absent_check(context->site, cluster, topic, err);
    rc = rc != 0 ? rc : plan_make(context, gather, value_text(&text), &p, err);
    if (rc == 0)
        write_sections(w, p);
    plan_free(p);
    bld_drop(&text);
    return rc;
}

/* ---- import ---- */

static int check_entry(const struct plan *p, const struct json *entry, struct err *err)
{
    char name[PLAN_NAME_MAX + 1], broker[ROUTE_NAME_MAX];
    if (!str_copy(json_get_str(entry, "name"), name, sizeof name) || !name[0])
        return err_set(err, ERR_INVALID, "definitions: each entry needs a name of 1 to %u bytes",
                       PLAN_NAME_MAX);
    for (const struct json *m = entry->first; m; m = m->next) {
        bool is_known = str_is(m->key, "name") || str_is(m->key, "settings") ||
                        (str_is(m->key, "brokers") && m->type == JSON_ARRAY);
        if (!is_known)
            return err_set(err, ERR_INVALID, "%s: \"%.*s\" is not name, settings, or the array brokers", name,
                           (int)m->key.len, m->key.p);
    }
    for (const struct json *b = json_first(entry, "brokers"); b; b = b->next)
        if (!str_copy(json_str(b), broker, sizeof broker) ||
            (!route_find(p->cluster, broker) && !plan_is_absent(p, broker)))
            return err_set(err, ERR_INVALID, "%s: no nameserver knows a broker named %s", name, broker);
    return 0;
}

static bool is_for(const struct json *entry, const char *broker)
{
    return !json_get(entry, "brokers") || lists(entry, "brokers", str_of(broker));
}

/* mqadmin gives the argument keysChecked, because it checks a file itself, with line numbers. */
static int import_entry(const struct plan *p, const struct section *section, struct step *s,
                        const struct json *settings, struct err *err)
{
    int rc = section->change(s, settings, err);
    if (rc == 0 && s->kind == &group_kind && !json_get_bool(p->args, "keysChecked", false))
        rc = groups_check_keys(s, settings, err);
    return rc;
}

static int import_at(struct plan *p, const struct section *section, const struct json *entries,
                     const char *broker, struct err *err)
{
    uint32_t at = p->count;
    for (const struct json *e = entries; e; e = e->next)
        if (is_for(e, broker))
            named_add_one(p, section->kind, broker, json_get_str(e, "name"));
    int rc = plan_read(p, at, err);
    for (const struct json *e = entries; e && rc == 0; e = e->next) {
        struct step *s = is_for(e, broker) ? &p->steps[at++] : NULL;
        if (s && import_entry(p, section, s, json_get(e, "settings"), err) != 0)
            rc = err_set(err, err->code, "%s: %s", named_name(s), err->text);
    }
    return rc;
}

static bool differs(const struct step *s)
{
    return !value_equal(s->before, s->after);
}

int definitions_check_sections(const struct json *definitions, struct err *err)
{
    bool has_section = false, is_object = definitions && definitions->type == JSON_OBJECT;
    for (const struct json *m = is_object ? definitions->first : NULL; m; m = m->next) {
        const struct section *section = sections;
        while (section->key && !str_is(m->key, section->key))
            section++;
        if (!section->key && m->type == JSON_ARRAY && json_get(m->first, "name"))
            return err_set(err, ERR_INVALID, "definitions: \"%.*s\" is not topics, groups or quotas",
                           (int)m->key.len, m->key.p);
        has_section |= section->key != NULL;
    }
    if (!has_section)
        return err_set(err, ERR_INVALID,
                       "definitions: an object with the arrays topics, groups or quotas is wanted");
    return 0;
}

int preview_import_definitions(struct plan *p, struct err *err)
{
    const struct json *definitions = json_get(p->args, "definitions");
    if (format_version_check_json(definitions, DEFINITIONS_FORMAT, err) != 0)
        return err_set(err, ERR_INVALID, "definitions: %s", err->text);
    int rc = definitions_check_sections(definitions, err);
    rc = rc != 0 ? rc : need_brokers(p, err);
    if (rc == 0)
        plan_load_members(p);
    for (const struct section *section = sections; section->key; section++) {
        const struct json *entries = json_first(definitions, section->key);
        for (const struct json *e = entries; e && rc == 0; e = e->next)
            rc = check_entry(p, e, err);
        uint32_t at = 0;
        for (const struct route_broker *b; rc == 0 && (b = plan_next_group(p, &at));) {
            if (plan_selects_broker(p, b))
                rc = import_at(p, section, entries, b->name, err);
            plan_keep(p, differs);
        }
    }
    return rc != 0 ? rc : topics_examine(p, err);
}
