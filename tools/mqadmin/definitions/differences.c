/* differences.c - describes each change by the settings that differ. */
#include "tools/mqadmin/definitions/differences.h"

#include <stdlib.h>

#include "admin/plans/accounts.h"
#include "admin/plans/topics.h"
#include "tools/mqadmin/definitions/canonical.h"
#include "tools/mqadmin/definitions/yaml_export.h"

static void write_value(struct bld *line, const char *value)
{
    struct json_doc *doc = value_parse(value ? value : "\"none\"");
    yaml_export_inline(line, json_root(doc));
    json_free(doc);
}

/* `usual` is the default as JSON, or NULL. */
static void describe_setting(struct bld *line, const char *name, const char *usual, const struct json *before,
                             const struct json *after, bool is_new)
{
    char *from = NULL, *to = NULL;
    value_set_node(&from, before);
    value_set_node(&to, after);
    if (!value_equal(from ? from : usual, to ? to : usual)) {
        bld_fmt(line, "%s%s: ", line->b ? ", " : "", name);
        if (!is_new) {
            write_value(line, from ? from : usual);
            bld_str(line, STR(" -> "));
        }
        write_value(line, to ? to : usual);
    }
    free(from);
    free(to);
}

static void describe(struct bld *line, const struct step *s, const char *from, const char *to)
{
    static const char *const rule_keys[] = {"decision", "actions", "sourceIps", NULL};
    struct json_doc *before = value_parse(from), *after = value_parse(to);
    const struct json *had = json_root(before), *gets = json_root(after);
    const struct model_row *row =
        s->kind == &rule_kind ? NULL : model_rows(section_forms[steps_key(s).section].kind);
    for (const char *const *key = rule_keys; *key && to && s->kind == &rule_kind; key++)
        describe_setting(line, *key, key[1] ? NULL : "[]", json_get(had, *key), json_get(gets, *key), !from);
    for (; row && to; row = model_next(row)) {
        if (!model_node(row, had) && !model_node(row, gets))
            continue;
        char *usual = canonical_default(row);
        if (row->parent ? model_is_attribute(row) : row->type != MODEL_ATTRIBUTES)
            describe_setting(line, row->name, usual, model_node(row, had), model_node(row, gets), !from);
        free(usual);
    }
    json_free(before);
    json_free(after);
}

static void describe_step(struct bld *line, const struct step *s)
{
    struct step_key key = steps_key(s);
    if (s->kind == &rule_kind) {
        bld_fmt(line, "%s",
                key.rule + strlen(str_starts(str_of(key.rule), FIELD_RULE "Custom:") ? FIELD_RULE "Custom:"
                                                                                     : FIELD_RULE));
        describe(line, s, s->before, s->after);
        return;
    }
    char *from = canonical_minimal(section_forms[key.section].kind, s->before),
         *to = canonical_minimal(section_forms[key.section].kind, s->after);
    describe(line, s, from, to);
    if (s->password && s->result != STEP_UNCHANGED)
        bld_fmt(line, "%sanother password", line->b ? ", " : "");
    free(from);
    free(to);
}

/* `line` has the details of the step `last`, or that is NULL. They often fit the next topic too. */
static void report_step(struct admin *a, const struct step *s, const struct step *last, struct bld *line)
{
    if (!last || s->kind != &topic_kind || !value_equal(s->before, last->before) ||
        !value_equal(s->after, last->after)) {
        bld_drop(line);
        *line = bld_of(PLAN_TEXT_MAX_BYTES);
        describe_step(line, s);
    }
    report_text(a, !s->before ? "create" : s->after ? "alter" : "delete");
    report_text(a, s->kind->name);
    report_text(a, s->kind == &rule_kind ? s->subject : steps_key(s).name);
    report_text(a, s->broker);
    report_json(a, str_of(s->before ? s->before : "null"));
    report_json(a, str_of(s->after ? s->after : "null"));
    report_str(a, value_text(line));
}

/* The other settings of a topic that exists have steps of their own. */
static void report_static(struct admin *a, const struct static_change *change, struct bld *line)
{
    char before[64], after[64], all_groups[] = "*";
    snprintf(before, sizeof before, "{\"" STATIC_KEY "\":%u}", change->present_queues);
    snprintf(after, sizeof after, "{\"" STATIC_KEY "\":%u}",
             (uint32_t)topics_static_queues(change->topic->settings));
    bool is_new = change->present_queues == 0;
    report_step(a,
                &(struct step){.kind = &topic_kind,
                               .broker = all_groups,
                               .topic = change->topic->name,
                               .before = is_new ? NULL : before,
                               .after = is_new ? change->topic->settings : after},
                NULL, line);
}

uint32_t differences_report(struct admin *a, const struct plan *p, const struct static_changes *statics)
{
    static const struct column columns[] = {{"#Change", "change", -7},  {"#Kind", "kind", -5},
                                            {"#Name", "name", -20},     {"#Broker", "brokerName", -10},
                                            {NULL, "before", 0},        {NULL, "after", 0},
                                            {"#Details", "details", 0}, {0}};
    uint32_t count = statics->count;
    for (uint32_t i = 0; i < p->count; i++)
        count += compare_differs(&p->steps[i]);
    if (count > 0 || a->json)
        report_table(a, "changes", columns);
    struct bld line = {0};
    for (uint32_t i = 0; i < statics->count; i++)
        report_static(a, &statics->at[i], &line);
    for (const struct step *s = p->steps, *last = NULL; s < p->steps + p->count; s++) {
        if (!compare_differs(s))
            continue;
        report_step(a, s, last, &line);
        last = s;
    }
    bld_drop(&line);
    fflush(stdout);
    return count;
}
