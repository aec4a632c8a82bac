/* groups.c - see groups.h. */
#include "admin/plans/groups.h"

#include <stdio.h>

#include "admin/operations.h"
#include "admin/plans/fields.h"
#include "admin/plans/member_index.h"
#include "admin/plans/named.h"
#include "admin/plans/offsets.h"
#include "admin/plans/topics.h"
#include "common/json/json_put.h"
#include "common/protocol/pop.h"
#include "common/text/nearest.h"
#include "common/text/spelling.h"

#define GROUPS_AT_ONCE 1000u /* Limits the groups in one request. */

/* Returns the settings of a group that its first consumer creates. The caller frees them. */
static struct json_doc *default_settings(void)
{
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    char *value = NULL;
    jw_object(&w);
    model_write_defaults(&w, MODEL_GROUP, MODEL_SINCE_ROCKETMQ_5);
    jw_end_object(&w);
    value_take(&value, &text);
    struct json_doc *doc = value_parse(value);
    free(value);
    return doc;
}

/* Only our brokers have a catalogue, or answer in a nameserver's place, if only that they are not ready. */
static bool is_ours(struct plan *p, const char *broker, int *rc, struct err *err)
{
    *rc = 0;
    if (members_find(p->context.members, str_of(broker)))
        return true;
    struct remoting_out q = request_of(GET_BROKER_CLUSTER_INFO);
    int answered = plan_ask(p, broker, &q, STR(""), NULL, err);
    *rc = answered == ERR_TIMEOUT || answered == ERR_CLOSED ? answered : 0;
    return answered == 0 || answered == ERR_NOT_LEADER;
}

static int read_one_group(struct plan *p, struct step *s, struct err *err)
{
    struct remoting_out q = request_with(GET_SUBSCRIPTIONGROUP_CONFIG, "group", str_of(s->group));
    struct json_doc *doc;
    int rc = plan_ask_json(p, s->broker, &q, STR(""), &doc, err);
    if (rc == 0)
        s->is_before_unknown = !value_set_node(&s->now, json_root(doc));
    json_free(doc);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int read_each_group(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = read_one_group(p, &run[i], err);
    return rc;
}

/* Asked for one group, RocketMQ makes it. The list of all needs a key that may list all. */
static int read_groups(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    if (run->is_absent)
        return fields_read(p->context.site, p->context.members, run, count, err);
    int rc = 0;
    bool is_known = p->context.target || members_find(p->context.members, str_of(run->broker));
    if (is_known && count < PLAN_LISTED_MIN && is_ours(p, run->broker, &rc, err))
        return read_each_group(p, run, count, err);
    struct json_doc *doc = NULL;
    rc = rc != 0 ? rc : plan_ask_list(p, run->broker, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &doc, err);
    if (rc != 0 && asker_was_denied(p->context.site.asker)) {
        int failed;
        struct err ignored;
        if (is_ours(p, run->broker, &failed, &ignored))
            return read_each_group(p, run, count, err);
        /* Callers tell a denial by the last request. */
        rc = plan_ask_list(p, run->broker, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &doc, err);
    }
    struct member_index groups = member_index_of(site_first(doc, "subscriptionGroupTable"));
    for (struct step *s = run; s < run + count && rc == 0; s++)
        if (!value_set_node(&s->now, member_index_get(&groups, s->group)))
            rc = err_set(err, ERR_TOO_LARGE, "the settings of group %s are too long", s->group);
    free(groups.sorted);
    json_free(doc);
    return rc;
}

/* RocketMQ wants each attribute as "+key", whereas our first releases would store the sign. */
static bool needs_signs(struct plan *p, const struct step *s, int *rc, struct err *err)
{
    struct json_doc *after = value_parse(s->after);
    bool has_attributes = site_first(after, "attributes") != NULL;
    json_free(after);
    return has_attributes && !is_ours(p, s->broker, rc, err);
}

/* Brokers keep an attribute that a request leaves out, so one that only `before` has is sent as "-key". */
static void write_attributes(struct jw *w, const struct json *before, const struct json *attributes,
                             bool adds_signs)
{
    jw_object(w);
    for (const struct json *a = attributes->first; a; a = a->next) {
        char addition[PLAN_NAME_MAX] = "+";
        bool gets_sign = adds_signs && !str_starts(a->key, "+") && !str_starts(a->key, "-") &&
                         str_copy(a->key, addition + 1, sizeof addition - 1);
        jw_key_str(w, gets_sign ? str_of(addition) : a->key);
        jw_node(w, a);
    }
    for (const struct json *a = json_first(before, "attributes"); a; a = a->next) {
        char removal[PLAN_NAME_MAX] = "-";
        if (str_copy(a->key, removal + 1, sizeof removal - 1) && !json_get(attributes, removal + 1))
            jw_put_cstr(w, removal, "");
    }
    jw_end_object(w);
}

static void write_config(struct bld *body, const struct plan *p, const struct step *s, bool adds_signs)
{
    bool replaces = json_get_bool(p->args, "replacesAttributes", false);
    struct json_doc *before = value_parse(s->before), *after = value_parse(s->after);
    struct jw w = jw_of(body);
    jw_object(&w);
    for (const struct json *m = json_root(after)->first; m; m = m->next) {
        jw_key_str(&w, m->key);
        if (str_is(m->key, "attributes") && m->type == JSON_OBJECT)
            write_attributes(&w, replaces ? json_root(before) : NULL, m, adds_signs);
        else
            jw_node(&w, m);
    }
    jw_end_object(&w);
    json_free(before);
    json_free(after);
}

/* Sends these steps in one request. They all delete their groups, or none does. */
static int send_list(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    struct remoting_out q =
        request_of(run->after ? UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST : DELETE_SUBSCRIPTION_GROUP_LIST);
    struct bld body = bld_of(PLAN_TEXT_MAX_BYTES);
    bld_fmt(&body, "{\"cleanOffset\":%s,\"%s\":[", p->drops_offsets ? "true" : "false",
            run->after ? "groupConfigList" : "groupNameList");
    for (const struct step *s = run; s < run + count; s++) {
        struct jw w = jw_of(&body);
        if (s->after)
            write_config(&body, p, s, false);
        else
            jw_cstr(&w, s->group);
        bld_str(&body, s + 1 < run + count ? STR(",") : STR("]}"));
    }
    int rc = body.full ? ERR_UNSUPPORTED : plan_tell(p, run->broker, &q, value_text(&body), NULL, err);
    bld_drop(&body);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        run[i].result = STEP_DONE;
    /* A broker with access control may deny a request because it does not know it. */
    return rc == ERR_INVALID && asker_was_denied(p->context.site.asker) ? ERR_UNSUPPORTED : rc;
}

/* ERR_UNSUPPORTED has the steps that are still planned written one by one, as RocketMQ's always are. */
static int write_lists(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    int rc = 0;
    if (count < PLAN_LISTED_MIN || !is_ours(p, run->broker, &rc, err))
        return ERR_UNSUPPORTED;
    struct step *end = run;
    for (struct step *first = run; first < run + count && rc == 0; first = end) {
        while (end < run + count && end < first + GROUPS_AT_ONCE && end->result == first->result &&
               !end->after == !first->after)
            end++;
        rc = first->result == STEP_PLANNED ? send_list(p, first, (uint32_t)(end - first), err) : 0;
    }
    if (rc != ERR_UNSUPPORTED)
        plan_stop_at(end, run + count);
    return rc;
}

/* Where they can, offsets go by steps of their own: those can be undone. But without cleanOffset, RocketMQ 5.5
 * makes the group again while it deletes it, with the default settings. */
static int write_group(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    if (count > 1)
        return write_lists(p, s, count, err);
    struct remoting_out q;
    struct bld body = bld_of(PLAN_TEXT_MAX_BYTES);
    int rc = 0;
    if (s->after) {
        request_put_group(&q, s->group);
        write_config(&body, p, s, needs_signs(p, s, &rc, err));
    } else {
        request_delete_group(&q, s->group, p->drops_offsets);
        remoting_put_bool(&q, "removeOffset", p->drops_offsets); /* the name of cleanOffset in 4.9 */
    }
    rc = rc != 0 ? rc : plan_tell(p, s->broker, &q, value_text(&body), NULL, err);
    bld_drop(&body);
    return rc;
}

const struct step_kind group_kind = {.name = "group",
                                     .run_max = UINT32_MAX,
                                     .is_object = true,
                                     .prefix = OBJECT_GROUP,
                                     .read = read_groups,
                                     .write = write_group,
                                     .weigh = plan_spare_equal};

int groups_change(struct step *s, const struct json *settings, struct err *err)
{
    int rc = named_check_new(s, MODEL_GROUP, err);
    rc = rc != 0 ? rc : named_merge(s, settings, err);
    /* Brokers take the name from the settings, which must not name another group than the plan shows. */
    struct json name = {.type = JSON_STRING, .key = STR("groupName"), .text = str_of(s->group)};
    struct json_doc *merged = value_parse(s->after);
    if (rc == 0 &&
        !value_set_merged(&s->after, json_root(merged), &(struct json){.type = JSON_OBJECT, .first = &name}))
        rc = err_set(err, ERR_TOO_LARGE, "the settings of group %s are too long", s->group);
    json_free(merged);
    return rc;
}

/* An export may have keys of a newer RocketMQ, so only a near miss is refused in one. */
static int check_imported_key(struct str key, bool is_export, struct err *err)
{
    struct nearest nearest = nearest_to(key);
    for (const struct model_row *row = model_rows(MODEL_GROUP); row; row = model_next(row))
        if (!row->parent)
            nearest_offer(&nearest, row->name);
    /* These are the other keys of RocketMQ's SubscriptionGroupConfig. */
    nearest_offer(&nearest, "groupName");
    nearest_offer(&nearest, "subscriptionDataSet");
    if (nearest.name ? str_is(key, nearest.name) : is_export)
        return 0;
    return err_set(err, ERR_INVALID, "a group has no setting \"%.*s\"%s%s", (int)key.len, key.p,
                   nearest.name ? "; the nearest is " : "", nearest.name ? nearest.name : "");
}

int groups_check_keys(const struct step *s, const struct json *settings, struct err *err)
{
    struct json_doc *before = value_parse(s->before);
    int rc = 0;
    for (const struct json *m = settings ? settings->first : NULL; m && rc == 0; m = m->next) {
        const struct json *had = json_root(before)->first;
        while (had && !str_eq(had->key, m->key))
            had = had->next;
        if (!had && !model_member(MODEL_GROUP, ROW_NONE, m->key))
            rc = check_imported_key(m->key, json_get(settings, "groupName"), err);
    }
    json_free(before);
    return rc;
}

/* Brokers store settings that they do not know, so a misspelt one would be accepted and have no effect. */
static int check_new_settings(const struct json *settings, struct err *err)
{
    for (const struct json *s = settings ? settings->first : NULL; s; s = s->next) {
        const struct model_row *row = model_member(MODEL_GROUP, ROW_NONE, s->key);
        int64_t number = 0;
        if (!row || !row->usual)
            return err_set(err, ERR_INVALID, "settings: a new group has no \"%.*s\"", (int)s->key.len,
                           s->key.p);
        if (s->type != model_json_type(row) ||
            (s->type == JSON_NUMBER && (!str_to_i64(s->text, &number) || number < 0 || number > row->max)))
            return row->type == MODEL_SWITCH
                       ? err_set(err, ERR_INVALID, "%s: true or false is wanted", row->name)
                       : err_set(err, ERR_INVALID, "%s: a whole number from 0 to %lld is wanted", row->name,
                                 (long long)row->max);
    }
    return 0;
}

static bool read_delay(struct str text, int64_t *ms)
{
    return spelling_duration(text, "ms", ms) && *ms >= 1 && *ms <= POP_INVISIBLE_MAX_MS;
}

/* A list of delays is not offered: the SDKs would begin with its first delay, and brokers with its third. */
static int write_retry_policy(struct jw *w, struct str text, struct err *err)
{
    bool is_default = str_is(text, "default");
    const char *dots = text.len > 0 ? memmem(text.p, text.len, "..", 2) : NULL;
    struct str first = dots ? (struct str){text.p, (size_t)(dots - text.p)} : text;
    struct str last = dots ? (struct str){dots + 2, text.len - first.len - 2} : text;
    int64_t first_ms = 0, last_ms = 0;
    if (!is_default && !(read_delay(first, &first_ms) && read_delay(last, &last_ms) && first_ms <= last_ms))
        return err_set(err, ERR_INVALID,
                       "retryDelays \"%.*s\": a delay from 1ms to 7d, a rising range such as 1s..10m, or "
                       "default is wanted",
                       (int)text.len, text.p ? text.p : "");
    jw_object(w);
    jw_put_cstr(w, model_name(ROW_RETRY_TYPE), is_default ? model_row(ROW_RETRY_TYPE)->usual : "EXPONENTIAL");
    if (!is_default) {
        jw_put_object(w, model_name(ROW_EXPONENTIAL));
        jw_put_i64(w, model_name(ROW_INITIAL_DELAY), first_ms);
        jw_put_i64(w, model_name(ROW_LONGEST_DELAY), last_ms);
        jw_put_i64(w, model_name(ROW_DELAY_MULTIPLIER), 2);
        jw_end_object(w);
    }
    jw_end_object(w);
    return 0;
}

/* Puts the policy for the argument retryDelays, if it is given, into *settings, a value. */
static int add_retry_policy(const struct plan *p, char **settings, struct err *err)
{
    if (!json_get(p->args, "retryDelays"))
        return 0;
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    char *policy = NULL;
    int rc = write_retry_policy(&w, json_get_str(p->args, "retryDelays"), err);
    if (rc == 0 && value_take(&policy, &text))
        value_set_member(settings, str_of(model_name(ROW_RETRY_POLICY)), policy);
    bld_drop(&text);
    free(policy);
    return rc;
}

int preview_create_group(struct plan *p, struct err *err)
{
    const struct json *settings = json_get(p->args, "settings");
    if (settings && settings->type != JSON_OBJECT)
        return err_set(err, ERR_INVALID, "settings: an object is wanted");
    struct json_doc *defaults = default_settings();
    int rc = check_new_settings(settings, err);
    char *value = NULL;
    if (rc == 0 && !value_set_merged(&value, json_root(defaults), settings))
        rc = err_set(err, ERR_TOO_LARGE, "the settings are too long");
    rc = rc != 0 ? rc : add_retry_policy(p, &value, err);
    struct json_doc *merged = value_parse(value);
    rc = rc != 0 ? rc : named_add(p, &group_kind, err);
    rc = rc != 0 ? rc : named_create(p, groups_change, json_root(merged), err);
    json_free(merged);
    free(value);
    json_free(defaults);
    return rc;
}

static int change_all(struct plan *p, const char *settings, struct err *err)
{
    struct json_doc *doc = value_parse(settings);
    int rc = named_add_existing(p, &group_kind, err);
    for (uint32_t i = 0; i < p->count && rc == 0; i++)
        rc = groups_change(&p->steps[i], json_root(doc), err);
    json_free(doc);
    return rc;
}

int preview_alter_group(struct plan *p, struct err *err)
{
    char *settings = NULL;
    int rc = value_set_node(&settings, json_get(p->args, "settings"))
                 ? add_retry_policy(p, &settings, err)
                 : err_set(err, ERR_TOO_LARGE, "the settings are too long");
    rc = rc != 0 ? rc : change_all(p, settings, err);
    free(settings);
    return rc;
}

int preview_pause_group(struct plan *p, struct err *err)
{
    return change_all(p, "{\"consumeEnable\":false}", err);
}

int preview_resume_group(struct plan *p, struct err *err)
{
    return change_all(p, "{\"consumeEnable\":true}", err);
}

/* ---- deleting ---- */

static void add_own_topic(struct plan *p, uint32_t group_step, const char *prefix)
{
    const struct step *s = &p->steps[group_step];
    char topic[sizeof RETRY_PREFIX + PLAN_NAME_MAX];
    snprintf(topic, sizeof topic, "%s%s", prefix, s->group);
    plan_add(p, &topic_kind, s->broker, str_of(topic), str_of(s->group));
}

static bool is_no_offset(const struct step *s)
{
    return s->kind != &offset_kind;
}

/* A group without settings here has no step of its own in the plan, so the step of an offset gets the count. */
static struct step *find_bearer(struct plan *p, struct step *group)
{
    for (struct step *s = p->steps; s < p->steps + p->count && !group->before; s++)
        if (s->kind == &offset_kind && s->before && strcmp(s->group, group->group) == 0 &&
            strcmp(s->broker, group->broker) == 0)
            return s;
    return group;
}

void groups_count_backlogs(struct plan *p)
{
    for (struct step *s = p->steps; s < p->steps + p->count; s++) {
        struct step *bearer = s->kind == &group_kind && !s->after ? find_bearer(p, s) : NULL;
        if (bearer && bearer->before)
            bearer->unread = offsets_count_backlog(p, s);
    }
}

/* A group that consumers have only committed for has offsets but no settings. */
int preview_delete_groups(struct plan *p, struct err *err)
{
    int rc = named_add(p, &group_kind, err);
    uint32_t groups = p->count;
    for (uint32_t i = 0; i < groups && rc == 0; i++) {
        add_own_topic(p, i, RETRY_PREFIX);
        add_own_topic(p, i, DLQ_PREFIX);
        if (p->steps[i].is_absent)
            plan_warn(p, "offsetsStay");
    }
    rc = rc != 0 ? rc : plan_read(p, groups, err);
    /* The steps at the first broker name each group once. */
    for (uint32_t i = 0; i < groups && rc == 0 && strcmp(p->steps[i].broker, p->steps->broker) == 0; i++)
        rc = offsets_plan_removal(p, str_of(p->steps[i].group), err);
    if (rc == 0)
        groups_count_backlogs(p);
    if (plan_warns(p, "queueByQueue")) { /* RocketMQ's brokers cannot forget single offsets */
        plan_keep(p, is_no_offset);
        plan_warn(p, "offsetsLost");
    }
    plan_keep(p, step_has_before);
    p->drops_offsets = p->count > 0 && is_no_offset(&p->steps[p->count - 1]); /* they would come last */
    if (rc == 0 && p->count == 0)
        return err_set(err, ERR_NOT_FOUND, "no broker has such a group");
    return rc != 0 ? rc : topics_examine(p, err);
}
