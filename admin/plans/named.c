/* named.c - see named.h. */
#include "admin/plans/named.h"

static bool is_of_topics(const struct step_kind *kind)
{
    return strcmp(kind->name, "topic") == 0;
}

const char *named_name(const struct step *s)
{
    return s->kind->of_subjects ? s->subject : is_of_topics(s->kind) ? s->topic : s->group;
}

struct step *named_add_one(struct plan *p, const struct step_kind *kind, const char *broker, struct str name)
{
    if (kind->of_subjects) {
        struct step *s = plan_add(p, kind, broker, STR(""), STR(""));
        step_set_subject(s, name);
        return s;
    }
    return is_of_topics(kind) ? plan_add(p, kind, broker, name, STR(""))
                              : plan_add(p, kind, broker, STR(""), name);
}

static const struct json *first_name(const struct plan *p, const struct step_kind *kind)
{
    if (kind->of_subjects)
        return json_get(p->args, "subject");
    const struct json *list = json_get(p->args, is_of_topics(kind) ? "topics" : "groups");
    return list ? list->first : json_get(p->args, kind->name);
}

static const struct json *next_name(const struct json *name)
{
    return name->parent->type == JSON_ARRAY ? name->next : NULL;
}

int named_add(struct plan *p, const struct step_kind *kind, struct err *err)
{
    const struct json *name = first_name(p, kind);
    do {
        char text[PLAN_NAME_MAX + 1];
        if (!name || !str_copy(json_str(name), text, sizeof text) || !text[0])
            return err_set(err, ERR_INVALID, "%s: a name of 1 to %u bytes is wanted",
                           kind->of_subjects ? "subject" : kind->name, PLAN_NAME_MAX);
    } while ((name = next_name(name)));
    plan_load_members(p);
    uint32_t at = 0;
    for (const struct route_broker *b; (b = plan_next_group(p, &at));)
        if (plan_selects_broker(p, b))
            for (name = first_name(p, kind); name; name = next_name(name))
                named_add_one(p, kind, b->name, name->text);
    return p->count > 0 ? plan_read(p, 0, err)
                        : err_set(err, ERR_NOT_FOUND, "no nameserver knows such a broker");
}

int named_add_existing(struct plan *p, const struct step_kind *kind, struct err *err)
{
    int rc = named_add(p, kind, err);
    plan_keep(p, step_has_before);
    for (const struct json *name = first_name(p, kind); name && rc == 0; name = next_name(name)) {
        uint32_t at = 0;
        while (at < p->count && !str_is(name->text, named_name(&p->steps[at])))
            at++;
        if (at == p->count)
            rc = err_set(err, ERR_NOT_FOUND, "no broker has the %s %.*s", kind->name, (int)name->text.len,
                         name->text.p);
    }
    return rc;
}

int named_create(struct plan *p, int (*change)(struct step *, const struct json *, struct err *),
                 const struct json *settings, struct err *err)
{
    struct step *end = p->steps + p->count, *lacking = p->steps;
    while (lacking < end && lacking->before)
        lacking++;
    int rc = lacking < end ? change(lacking, settings, err) : 0;
    for (struct step *s = p->steps; s < end && rc == 0; s++) {
        if (s->before && (lacking == end || !value_equal(s->before, lacking->after)))
            rc =
                err_set(err, ERR_EXISTS, "%s has the %s %s already", s->broker, s->kind->name, named_name(s));
        else if (s != lacking)
            rc = change(s, settings, err);
    }
    return rc;
}

int named_check_new(const struct step *s, enum model_kind kind, struct err *err)
{
    if (s->before || model_is_name(kind, str_of(named_name(s))))
        return 0;
    return err_set(err, ERR_INVALID, "a %s's name has 1 to %u of a-z A-Z 0-9 %% | _ -", s->kind->name,
                   model_name_max(kind));
}

int named_merge(struct step *s, const struct json *settings, struct err *err)
{
    struct json_doc *before = value_parse(s->before);
    bool good = (!settings || settings->type == JSON_OBJECT) &&
                value_set_merged(&s->after, json_root(before), settings);
    json_free(before);
    return good ? 0
                : err_set(err, ERR_INVALID, "settings: an object of at most %u bytes is wanted",
                          VALUE_MAX_BYTES);
}
