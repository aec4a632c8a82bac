/* objects.c - runs and reports the plans for one topic or group. The name's option is called as the plan's argument. */
#include "tools/mqadmin/daily/objects.h"

#include <sys/param.h>

#include "admin/plans/groups.h"
#include "admin/plans/named.h"
#include "admin/plans/topics.h"
#include "tools/mqadmin/cli/effects.h"
#include "tools/mqadmin/cli/report.h"

static const struct column step_columns[] = {{"#Kind", "kind", -6},
                                             {"#Name", "name", -24},
                                             {"#Broker Name", "brokerName", -16},
                                             {"#Action", "action", -7},
                                             {"#Result", "result", 0},
                                             {NULL, "before", 0},
                                             {NULL, "after", 0},
                                             {0}};

static void begin_arguments(const struct admin *a, struct admin_out *args)
{
    const struct admin_option *name = admin_name_option(a->verb);
    planning_begin(args);
    planning_put(a, args, name->name, name->letter);
    planning_put(a, args, "cluster", 'c');
}

static void report_steps(struct admin *a, const struct plan *p)
{
    effects_print_changes(a, p);
    report_table(a, "steps", step_columns);
    for (uint32_t i = 0; i < p->count; i++) {
        const struct step *s = &p->steps[i];
        report_text(a, s->kind->name);
        if (s->kind->of_queues)
            report_fmt(a, "%s:%lld", s->topic, (long long)s->queue_id);
        else
            report_text(a, named_name(s));
        report_text(a, s->broker);
        report_text(a, !s->after ? "delete" : s->before ? "alter" : "create");
        report_text(a, planning_result(s));
        report_json(a, str_of(s->before ? s->before : "null"));
        report_json(a, str_of(s->after ? s->after : "null"));
    }
}

int objects_change(struct admin *a, plan_preview *preview, object_arguments *put, struct err *err)
{
    struct admin_out args;
    begin_arguments(a, &args);
    int rc = put ? put(a, &args.w, err) : 0;
    rc = rc != 0 ? rc : planning_run(a, preview, &args, report_steps, err);
    bld_drop(&args.text);
    if (rc != ERR_EXISTS || !admin_has(a, 'i'))
        return rc;
    report_notice("%s", err->text);
    if (a->json)
        report_table(a, "steps", step_columns);
    return 0;
}

static int preview_existing(struct plan *p, struct err *err)
{
    return named_add_existing(p, json_get(p->args, "topic") ? &topic_kind : &group_kind, err);
}

int objects_read(struct admin *a, struct plan **out, struct err *err)
{
    struct admin_out args;
    begin_arguments(a, &args);
    jw_end_object(&args.w);
    struct plan_context context = {.site = a->site, .steps_max = PLANNING_STEPS_MAX};
    int rc = plan_make(&context, preview_existing, admin_out_text(&args), out, err);
    bld_drop(&args.text);
    return rc;
}

int objects_add_settings(const struct admin *a, enum model_kind kind, char **settings, struct err *err)
{
    for (const struct model_row *row = model_rows(kind); row; row = model_next(row)) {
        char text[MODEL_TEXT_SIZE];
        snprintf(text, sizeof text, "--%s", row->plain ? row->plain : "");
        const struct admin_option *o = admin_find_option(a->verb, str_of(text));
        if (!o || !admin_has(a, o->letter))
            continue;
        /* Like all options, these are stricter than a file: they take no "yes", no product and no negative count. */
        if (row->type == MODEL_SWITCH && admin_bool(a, o->letter, false, &(bool){false}, err) != 0)
            return ERR_INVALID;
        if (row->type == MODEL_NUMBER && !row->plain_words &&
            admin_number(a, o->letter, 0, MAX(row->min, 0), row->max, &(int64_t){0}, err) != 0)
            return ERR_INVALID;
        struct str given = str_of(o->kind == OPT_FLAG ? "true" : admin_value(a, o->letter));
        if (model_check_plain(row, given, text, NULL) != 0)
            return err_set(err, ERR_INVALID, "--%s %s: %s is wanted", o->name, given.p,
                           model_form(row, true, text));
        struct str value = str_of(text);
        if (row->type ==
            MODEL_RETENTION_TIME) /* It keeps the unit that was typed, and "default" removes it. */
            value = str_eq(model_from_plain(row, given), given) ? model_respell(row, given, text) : STR("");
        if (!value_add_row(settings, row, value))
            return err_set(err, ERR_INVALID, "%s is given twice", row->name);
    }
    return 0;
}

int objects_require_change(const struct admin *a, const char *letters, struct err *err)
{
    if (admin_has_any(a, letters))
        return 0;
    return err_set(err, ERR_INVALID, "no setting is named; mqadmin %s -h lists them", a->name);
}
