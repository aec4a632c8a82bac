/*
 * reference.c - writes docs/reference/mqadmin.md from the rows of the subcommands.
 *
 * An option that many subcommands have alike is explained once, and a subcommand that has all options of an earlier
 * one refers to that. tests/lint/check-names.py reads the page.
 */
#include <stdlib.h>

#include "common/base/mem.h"
#include "tools/mqadmin/help.h"
#include "tools/mqadmin/lookup.h"
#include "tools/mqadmin/refused.h"

#define COMMON_USES_MIN 3u /* An option with fewer uses is explained where it stands. */

/* An option, and how many subcommands have it with the same letter, kind and meaning. */
struct variant {
    const struct admin_option *option;
    uint32_t uses;
};

struct reference {
    const struct admin_subject *const *subjects;
    struct variant *variants;
    uint32_t variant_count;
};

static bool is_same(const struct admin_option *a, const struct admin_option *b)
{
    return a->letter == b->letter && strcmp(help_marks(a), help_marks(b)) == 0 &&
           admin_option_is_flag(a) == admin_option_is_flag(b) && strcmp(a->name, b->name) == 0 &&
           strcmp(a->meaning, b->meaning) == 0;
}

static bool has_option(const struct admin_verb *v, const struct admin_option *wanted)
{
    for (const struct admin_option *o = v->options; o->name; o++)
        if (is_same(o, wanted))
            return true;
    return false;
}

/* ---- common options ---- */

static void count_use(struct reference *r, const struct admin_option *o)
{
    uint32_t i = 0;
    while (i < r->variant_count && !is_same(r->variants[i].option, o))
        i++;
    if (i == r->variant_count)
        r->variants[r->variant_count++].option = o;
    r->variants[i].uses++;
}

/* The caller frees `variants`. */
static struct reference count_variants(const struct admin_subject *const *subjects)
{
    uint32_t verb_count = 0;
    while (lookup_at(subjects, verb_count))
        verb_count++;
    struct reference r = {subjects, mem_new((size_t)verb_count * ADMIN_OPTIONS_MAX, sizeof *r.variants), 0};
    for (uint32_t i = 0; i < verb_count; i++)
        for (const struct admin_option *o = lookup_at(subjects, i)->options; o->name; o++)
            count_use(&r, o);
    return r;
}

/* Only the most used variant of a name is common, so that the name alone identifies it. */
static bool is_common(const struct reference *r, const struct admin_option *o)
{
    struct variant best = {.uses = COMMON_USES_MIN - 1};
    for (uint32_t i = 0; i < r->variant_count; i++)
        if (r->variants[i].uses > best.uses && strcmp(r->variants[i].option->name, o->name) == 0)
            best = r->variants[i];
    return best.option && is_same(best.option, o);
}

static void print_option(const struct admin_option *o)
{
    printf("- `-%c`, `--%s%s`%s: %s\n", o->letter, o->name, help_argument(o), help_marks(o),
           admin_option_meaning(o));
}

/* ---- subcommands ---- */

/* Returns how many explanations `v` saves by referring to `base`, or 0 if it lacks an option of that. */
static uint32_t count_saved(const struct reference *r, const struct admin_verb *v,
                            const struct admin_verb *base)
{
    uint32_t saved = 0;
    for (const struct admin_option *o = base->options; o->name; o++) {
        if (!has_option(v, o))
            return 0;
        saved += !is_common(r, o);
    }
    return saved;
}

/* Returns the earlier subcommand to which `v` refers, or NULL. One explanation is not worth the reader's detour. */
static const struct admin_verb *find_base(const struct reference *r, const struct admin_verb *v)
{
    const struct admin_verb *best = NULL, *earlier;
    uint32_t most = 1;
    for (uint32_t i = 0; (earlier = lookup_at(r->subjects, i)) != v; i++) {
        uint32_t saved = count_saved(r, v, earlier);
        if (saved > most) {
            most = saved;
            best = earlier;
        }
    }
    return best;
}

static void print_verb(const struct reference *r, const struct admin_verb *v)
{
    char name[LOOKUP_NAME_SIZE];
    printf("\n### %s\n\n%s.%s", lookup_spell(v, name), v->meaning, help_effect(v));
    const struct admin_verb *base = find_base(r, v);
    if (base)
        printf(" Takes the options of `%s`", lookup_spell(base, name));
    const struct admin_option *own[ADMIN_OPTIONS_MAX];
    uint32_t own_count = 0;
    bool takes = base;
    for (const struct admin_option *o = v->options; o->name; o++) {
        if (base && has_option(base, o))
            continue;
        if (is_common(r, o)) {
            printf("%s `--%s`", takes ? "," : " Takes", o->name);
            takes = true;
        } else {
            own[own_count++] = o;
        }
    }
    printf("%s\n%s", takes ? "." : "", own_count > 0 ? "\n" : "");
    for (uint32_t i = 0; i < own_count; i++)
        print_option(own[i]);
}

void help_markdown(const struct admin_subject *const *subjects)
{
    struct reference r = count_variants(subjects);
    printf("# mqadmin: " HELP_PURPOSE "\n");
    for (const char *const *paragraph = help_description; *paragraph; paragraph++)
        printf("\n%s\n", *paragraph);
    printf("\n## Common options\n\nThese are meant where a subcommand \"takes\" an option.\n\n");
    for (uint32_t i = 0; i < r.variant_count; i++)
        if (is_common(&r, r.variants[i].option))
            print_option(r.variants[i].option);
    for (; *subjects; subjects++) {
        printf("\n## %s\n", (*subjects)->title);
        for (const struct admin_verb *const *v = (*subjects)->verbs; *v; v++)
            print_verb(&r, *v);
    }
    free(r.variants);
    printf("\n## Unsupported RocketMQ subcommands\n\n| Subcommands | Reason |\n|---|---|\n");
    const char *verbs, *why;
    for (uint32_t i = 0; (verbs = refused_at(i, &why)); i++)
        printf("| %s | %s |\n", verbs, why);
}
