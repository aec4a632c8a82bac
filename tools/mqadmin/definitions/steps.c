/* steps.c - sorts, finds and adds the steps that stand for definitions. */
#include "tools/mqadmin/definitions/steps.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/plans/accounts.h"
#include "admin/plans/groups.h"
#include "admin/plans/named.h"
#include "admin/plans/quotas.h"
#include "admin/plans/topics.h"

static const struct {
    const struct step_kind *kind;
    const char *prefix; /* A step has it before the entry's name. */
} forms[SECTIONS] = {
    {&topic_kind, ""}, {&group_kind, ""}, {&quota_kind, ""}, {NULL, "Role:"}, {&user_kind, "User:"}};

struct step_key steps_key(const struct step *s)
{
    bool is_rule = s->kind == &rule_kind;
    enum section section = 0;
    while (section < SECTION_USERS && forms[section].kind != s->kind)
        section++;
    if (is_rule && str_starts(str_of(s->subject), forms[SECTION_ROLES].prefix))
        section = SECTION_ROLES;
    return (struct step_key){section, named_name(s) + strlen(forms[section].prefix), s->broker,
                             is_rule ? s->named.at[0] : ""};
}

static int compare_key(const void *key, const void *step)
{
    struct step_key a = *(const struct step_key *)key, b = steps_key(step);
    int order = (int)a.section - (int)b.section;
    order = order != 0 ? order : strcmp(a.name, b.name);
    order = order != 0 ? order : strcmp(a.broker, b.broker);
    return order != 0 || !a.rule ? order : strcmp(a.rule, b.rule);
}

static int compare_steps(const void *a, const void *b)
{
    struct step_key key = steps_key(a);
    return compare_key(&key, b);
}

void steps_sort(struct plan *p)
{
    if (p->count > 0)
        qsort(p->steps, p->count, sizeof *p->steps, compare_steps);
}

const struct step *steps_find(const struct plan *p, uint32_t count, struct step_key key)
{
    return count > 0 ? bsearch(&key, p->steps, count, sizeof *p->steps, compare_key) : NULL;
}

static void add_entry(struct plan *p, uint32_t sorted, const struct definition *d, const char *broker)
{
    struct step_key key = {d->section, d->name, broker, ""};
    char name[PLAN_NAME_MAX];
    snprintf(name, sizeof name, "%s%s", forms[d->section].prefix, d->name);
    if (forms[d->section].kind && !steps_find(p, sorted, key))
        named_add_one(p, forms[d->section].kind, broker, str_of(name));
    for (uint32_t i = 0; i < d->rule_count; i++) {
        key.rule = d->rules[i].field;
        if (!steps_find(p, sorted, key))
            share_names_add(&named_add_one(p, &rule_kind, broker, str_of(name))->named, key.rule, STR(""));
    }
}

void steps_add_missing(struct plan *p, uint32_t sorted, const struct definitions_file *f, bool of_accounts)
{
    uint32_t at = 0;
    for (const struct route_broker *b; (b = plan_next_group(p, &at));) {
        /* The catalogue does not show the accounts of a member that is down. */
        if (!plan_selects_broker(p, b) || (of_accounts && plan_is_absent(p, b->name)))
            continue;
        for (uint32_t i = 0; i < f->count; i++)
            if ((f->at[i].section >= SECTION_ROLES) == of_accounts && file_is_for(&f->at[i], str_of(b->name)))
                add_entry(p, sorted, &f->at[i], b->name);
    }
}

const struct definition *steps_definition(const struct definitions_file *f, const struct step *s)
{
    struct step_key key = steps_key(s);
    const struct definition *d = file_find(f, key.section, key.name, key.broker);
    return d || topics_static_queues(s->before) == 0 ? d : file_find(f, key.section, key.name, NULL);
}
