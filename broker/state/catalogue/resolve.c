/* resolve.c - decides which value of a field holds when several records speak of it. */
#include "broker/state/catalogue/view.h"
#include "common/model/model.h"
#include "common/protocol/reserve_time.h"

static struct view_field field_of(const struct catalogue_record *r)
{
    return (struct view_field){.name = r->field, .value = r->value, .is_set = r->is_set};
}

/* ---- accounts: less access wins ---- */

/* A missing rule counts as one that allows nothing. */
static struct rule rule_of(const struct view_field *field)
{
    struct rule rule = {.allows = true};
    if (field && field->is_set) {
        struct rd in = rd_of(field->value.p, field->value.len);
        ENSURE(rule_read(&in, &rule));
    }
    return rule;
}

/* Neither of two passwords is the stricter one. Nor is either of two lists of roles, since a role may deny. */
static bool is_incomparable(struct str field)
{
    return str_is(field, FIELD_PASSWORD) || str_is(field, FIELD_ROLES);
}

static void restrict_field(struct object_view *view, struct str name, const struct view_field *other)
{
    const struct view_field *own = view_find(view, name);
    if (view_fields_equal(own, other))
        return;
    struct view_field result = own && is_incomparable(name) ? *own : (struct view_field){.name = name};
    struct bld bytes = bld_of(RULE_BYTES_MAX);
    if (str_starts(name, FIELD_RULE)) {
        struct rule theirs = rule_of(other), rule = rule_of(own);
        model_rule_restrict(&rule, &theirs);
        result.is_set = rule.actions != 0;
        if (result.is_set)
            rule_write(&bytes, &rule);
        result.value = buf_str(bytes.b);
    }
    result.is_contested = true;
    view_put(view, &result);
    bld_drop(&bytes);
}

static void disable_if_undecided(struct object_view *view)
{
    bool is_undecided = false;
    for (uint32_t i = 0; i < view->count; i++)
        is_undecided |= view->fields[i].is_contested && is_incomparable(view->fields[i].name);
    if (is_undecided)
        view_put(view, &(struct view_field){.name = STR(FIELD_ENABLED), .is_contested = true});
}

void view_restrict(struct object_view *view, const struct object_view *other)
{
    for (uint32_t i = 0; i < view->count; i++)
        if (!view_find(other, view->fields[i].name))
            restrict_field(view, view->fields[i].name, NULL);
    for (uint32_t i = 0; i < other->count; i++)
        restrict_field(view, other->fields[i].name, &other->fields[i]);
    disable_if_undecided(view);
}

/* ---- all else: keeping messages wins ---- */

static int definition_rank(const struct catalogue_record *r)
{
    if (!r->is_set)
        return 0;
    return str_is(r->value, TOPIC_IS_REPLACED) ? 1 : str_is(r->value, TOPIC_IS_STATIC) ? 3 : 2;
}

static int64_t reserve_minutes(const struct catalogue_record *r)
{
    return r->is_set ? reserve_kept_minutes(topic_reserve_minutes(r->value), false) : RESERVE_DEFAULT;
}

static bool wins_over(const struct catalogue_record *a, const struct catalogue_record *b)
{
    bool is_own = a->member.len > 0, is_retention = str_is(a->field, FIELD_RESERVE_TIME);
    if (str_is(a->field, FIELD_DEFINITION) && definition_rank(a) != definition_rank(b))
        return definition_rank(a) > definition_rank(b);
    if (str_starts(a->field, FIELD_BAN) && a->is_set != b->is_set)
        return a->is_set;
    /* The default retention is not known here, so a member keeps what it has. */
    if (is_own != (b->member.len > 0))
        return is_own == is_retention;
    return !is_own && a->time_ms != b->time_ms ? a->time_ms > b->time_ms : a->author > b->author;
}

/* ---- which records count ---- */

uint64_t view_base(struct record_span field)
{
    uint64_t base = 0;
    for (uint32_t i = 0; i < field.count && field.at[i]->member.len == 0; i++)
        base += record_digest(field.at[i]);
    return base;
}

struct candidates {
    const char *member;
    uint64_t base;
    bool is_overridden; /* The member has records, and their authors had seen the cluster's records. */
};

static bool is_candidate(const struct candidates *c, const struct catalogue_record *r)
{
    if (r->member.len == 0)
        return !c->is_overridden;
    return str_is(r->member, c->member) && !(r->is_inherited && c->base != 0 && r->base != c->base);
}

static struct candidates candidates_of(struct record_span field, const char *member)
{
    struct candidates c = {.member = member, .base = view_base(field)};
    uint32_t own = 0, informed = 0;
    for (uint32_t i = 0; i < field.count; i++)
        if (field.at[i]->member.len > 0 && is_candidate(&c, field.at[i])) {
            own++;
            informed += field.at[i]->base == c.base;
        }
    c.is_overridden = own > 0 && informed == own;
    return c;
}

/* Precedence has chosen between a time and the default, which cannot be compared. Of the times, the longest holds, and
 * "forever" also holds against the default. */
static const struct catalogue_record *extend_retention(const struct candidates *c, struct record_span field,
                                                       const struct catalogue_record *best)
{
    for (uint32_t i = 0; i < field.count; i++) {
        int64_t kept = reserve_minutes(best), other = reserve_minutes(field.at[i]);
        if (is_candidate(c, field.at[i]) && other > kept &&
            (kept != RESERVE_DEFAULT || other == RESERVE_FOREVER))
            best = field.at[i];
    }
    return best;
}

static void resolve_field(struct object_view *view, struct record_span field, const char *member)
{
    struct candidates c = candidates_of(field, member);
    const struct catalogue_record *best = NULL;
    bool is_contested = false;
    for (uint32_t i = 0; i < field.count; i++) {
        const struct catalogue_record *r = field.at[i];
        if (!is_candidate(&c, r))
            continue;
        is_contested |= best && (r->is_set != best->is_set || !str_eq(r->value, best->value));
        best = !best || wins_over(r, best) ? r : best;
    }
    if (!best)
        return;
    if (is_contested && str_is(best->field, FIELD_RESERVE_TIME))
        best = extend_retention(&c, field, best);
    struct view_field result = field_of(best);
    result.is_contested = is_contested;
    view_put(view, &result);
    for (uint32_t i = 0; is_contested && object_is_account(best->object) && i < field.count; i++) {
        struct view_field other = field_of(field.at[i]);
        if (is_candidate(&c, field.at[i]))
            restrict_field(view, other.name, &other);
    }
}

struct object_view view_resolve(struct record_span object, const char *member)
{
    struct object_view view = {0};
    while (object.count > 0)
        resolve_field(&view, span_take_field(&object), member);
    disable_if_undecided(&view);
    return view;
}
