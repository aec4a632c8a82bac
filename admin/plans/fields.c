/* fields.c - compares values field by field, and reads a member's values from the catalogue. */
#include "admin/plans/fields.h"

#include <stdlib.h>
#include <sys/param.h>

#include "admin/plans/named.h"
#include "admin/static_layout.h"
#include "common/base/cut.h"
#include "common/json/json_put.h"
#include "common/model/model.h"
#include "common/protocol/quota.h"

#define OBJECTS_AT_ONCE 100u /* So many of the longest values fit into one response. */

/* The catalogue has these settings of a topic beside its attributes. */
static const enum model_id topic_settings[] = {ROW_READ_QUEUES, ROW_WRITE_QUEUES,   ROW_PERM,
                                               ROW_ORDER,       ROW_TOPIC_SYS_FLAG, ROW_NONE};

static const char *field_of(enum model_id id)
{
    return model_row(id)->field ? model_row(id)->field : model_name(id);
}

/* Direct plans have kinds of their own, with the same names. */
static bool is_named(const struct step_kind *kind, const char *name)
{
    return strcmp(kind->name, name) == 0;
}

/* ---- comparing ---- */

void fields_add_named(struct share_names *fields, const struct json *settings)
{
    for (const enum model_id *id = topic_settings; *id; id++)
        if (json_get(settings, model_name(*id)))
            share_names_add(fields, field_of(*id), STR(""));
    for (const struct json *a = json_first(settings, "attributes"); a; a = a->next)
        share_names_add(fields, FIELD_ATTRIBUTE, a->key);
}

static bool topics_agree(const char *field, const struct json *a, const struct json *b)
{
    if (str_starts(str_of(field), FIELD_ATTRIBUTE)) {
        const char *key = field + strlen(FIELD_ATTRIBUTE);
        return str_eq(json_get_str(json_get(a, "attributes"), key),
                      json_get_str(json_get(b, "attributes"), key));
    }
    for (const enum model_id *id = topic_settings; *id; id++)
        if (strcmp(field, field_of(*id)) == 0 &&
            json_get_i64(a, model_name(*id), 0) != json_get_i64(b, model_name(*id), 0))
            return false;
    return true;
}

/* An empty list of attributes is the same as none. */
static char *with_attributes(const struct json *settings)
{
    struct json none = {.type = JSON_OBJECT, .key = STR("attributes")};
    char *value = NULL;
    value_set_merged(&value, &(struct json){.type = JSON_OBJECT, .first = &none}, settings);
    return value;
}

static bool definitions_agree(const struct json *a, const struct json *b)
{
    char *x = with_attributes(a), *y = with_attributes(b);
    bool agree = x && y && value_equal(x, y);
    free(x);
    free(y);
    return agree;
}

bool fields_agree(const struct step_kind *kind, const char *field, const char *a, const char *b)
{
    if (!a || !b)
        return a == b || strcmp(field, FIELD_DEFINITION) != 0;
    if (value_equal(a, b))
        return true;
    struct json_doc *x = value_parse(a), *y = value_parse(b);
    bool agree = is_named(kind, "topic") ? topics_agree(field, json_root(x), json_root(y))
                                         : definitions_agree(json_root(x), json_root(y));
    json_free(x);
    json_free(y);
    return agree;
}

void fields_add_changed(struct share_names *fields, const struct step *s)
{
    if (s->is_before_unknown || !fields_agree(s->kind, FIELD_DEFINITION, s->before, s->after))
        share_names_add(fields, FIELD_DEFINITION, STR(""));
    if (!is_named(s->kind, "topic") || !s->after)
        return;
    struct json_doc *before = value_parse(s->before), *after = value_parse(s->after);
    struct share_names all = {0};
    fields_add_named(&all, json_root(before));
    fields_add_named(&all, json_root(after));
    for (uint32_t i = 0; i < all.count; i++)
        if (!s->before || !topics_agree(all.at[i], json_root(before), json_root(after)))
            share_names_add(fields, all.at[i], STR(""));
    share_names_clear(&all);
    json_free(before);
    json_free(after);
}

/* ---- reading ---- */

/* The catalogue does not have this number. Without a running owner, any number marks the topic as static. */
static int64_t count_static_queues(struct site site, const char *topic)
{
    struct static_layout layout;
    struct err ignored;
    (void)!static_layout_of_topic(site, topic, &layout, &ignored);
    int64_t count = layout.mapping.queue_count;
    static_layout_release(&layout);
    return MAX(count, 1);
}

static void write_topic(struct jw *w, struct site site, const char *topic, const struct json *fields)
{
    struct str queues = json_get_str(fields, FIELD_QUEUES);
    jw_object(w);
    if (str_is(json_get_str(fields, FIELD_DEFINITION), TOPIC_IS_STATIC))
        jw_put_i64(w, STATIC_KEY, count_static_queues(site, topic));
    for (const enum model_id *id = topic_settings; *id; id++)
        if (json_get(fields, field_of(*id)))
            jw_put_str(w, model_name(*id),
                       strcmp(field_of(*id), FIELD_QUEUES) == 0 ? str_cut(&queues, ' ')
                                                                : json_get_str(fields, field_of(*id)));
    jw_put_object(w, "attributes");
    for (const struct json *field = fields->first; field; field = field->next) {
        struct str key = field->key;
        if (!str_starts(key, FIELD_ATTRIBUTE))
            continue;
        (void)str_cut(&key, ':');
        jw_key_str(w, key);
        jw_node(w, field);
    }
    jw_end_object(w);
    jw_end_object(w);
}

static void write_quota(struct jw *w, struct str limits)
{
    jw_object(w);
    for (enum quota_limit i = 0; i < QUOTA_LIMITS; i++)
        jw_put_str(w, model_quota_name(i), str_cut(&limits, ' '));
    jw_end_object(w);
}

static int read_value(struct site site, struct step *s, const struct json *fields, struct err *err)
{
    struct str definition = json_get_str(fields, FIELD_DEFINITION);
    if (definition.len == 0)
        return 0;
    struct bld text = bld_of(PLAN_TEXT_MAX_BYTES);
    struct jw w = jw_of(&text);
    if (is_named(s->kind, "topic"))
        write_topic(&w, site, s->topic, fields);
    else if (is_named(s->kind, "quota"))
        write_quota(&w, definition);
    else
        bld_str(&text, definition);
    struct json_doc *doc = NULL;
    int rc = json_parse(value_text(&text), VALUE_MAX_BYTES, &doc, err);
    if (rc == 0 && s->kind->value_of)
        s->kind->value_of(&s->now, json_root(doc));
    else if (rc == 0 && !value_set_node(&s->now, json_root(doc)))
        rc = err_set(err, ERR_TOO_LARGE, "the settings of group %s are too long", s->group);
    json_free(doc);
    bld_drop(&text);
    return rc;
}

static void write_names(struct bld *body, const struct step *run, uint32_t count)
{
    struct jw w = jw_of(body);
    jw_array(&w);
    for (const struct step *s = run; s < run + count; s++) {
        const char *prefix = s->kind->prefix;
        ENSURE(prefix);
        char name[sizeof OBJECT_TOPIC + PLAN_NAME_MAX];
        snprintf(name, sizeof name, "%s%s", prefix, named_name(s));
        jw_cstr(&w, name);
    }
    jw_end_array(&w);
}

static int read_batch(struct site site, const struct route_broker *source, struct step *run, uint32_t count,
                      struct err *err)
{
    struct bld body = bld_of(PLAN_TEXT_MAX_BYTES);
    write_names(&body, run, count);
    struct remoting_out q = request_of(CATALOGUE_SHARE);
    remoting_put_bool(&q, "dryRun", true);
    remoting_put_str(&q, "member", str_of(run->broker));
    struct answer answer;
    struct json_doc *doc = NULL;
    int rc = site_ask_group(site, source, &q, value_text(&body), &answer, err);
    rc = rc != 0 ? rc : site_parse(&answer, &doc, err);
    uint32_t rows = 0;
    for (const struct json *row = site_first(doc, "objects"); row && rows < count && rc == 0; row = row->next)
        rc = read_value(site, &run[rows++], row, err);
    if (rc == 0 && rows < count)
        rc = err_set(err, ERR_MALFORMED, "%s has described only %u of %u objects", source->name, rows, count);
    json_free(doc);
    bld_drop(&body);
    return rc != 0 && asker_was_denied(site.asker) ? ERR_INVALID : rc; /* as from plan_ask */
}

int fields_read(struct site site, const struct cluster_members *members, struct step *run, uint32_t count,
                struct err *err)
{
    const struct route_broker *source =
        members_running_for(members, members_find(members, str_of(run->broker)));
    if (!source)
        return err_set(err, ERR_IO, "no running broker group can tell what %s has", run->broker);
    int rc = 0;
    for (uint32_t at = 0; at < count && rc == 0; at += OBJECTS_AT_ONCE)
        rc = read_batch(site, source, run + at, MIN(count - at, OBJECTS_AT_ONCE), err);
    return rc;
}

uint32_t fields_count_absent_holders(const struct plan *p, const struct step *topic)
{
    const struct cluster_members *members = p->context.members;
    uint32_t count = 0;
    for (uint32_t i = 0; members && i < members->count; i++) {
        struct step there = {.kind = topic->kind, .broker = members->at[i].group.name, .topic = topic->topic};
        struct err ignored; /* That member's own step meets the same fault. */
        if (members->at[i].is_absent && fields_read(p->context.site, members, &there, 1, &ignored) == 0)
            count += there.now != NULL;
        free(there.now);
    }
    return count;
}
