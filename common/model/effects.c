/* effects.c - decides whether a change of a value can lose messages, move keys or widen access. No other code does. */
#include "common/auth/rules.h"
#include "common/model/model.h"
#include "common/protocol/catalogue_status.h"
#include "common/protocol/reserve_time.h"

#define WRITE_BIT 2         /* of a topic's perm */
#define NO_RANK   INT64_MIN /* The value is unset and has no default, or the broker's settings decide. */

/* ---- single values ---- */

static struct str resolve(const struct model_row *row, struct str value)
{
    return value.len == 0 || str_is(value, VALUE_UNSET) ? str_of(row->usual) : model_from_field(row, value);
}

/* Returns a number by which values of the row can be ordered. */
static int64_t rank_of(const struct model_row *row, struct str value)
{
    char spelt[MODEL_TEXT_SIZE];
    int64_t number;
    /* Brokers ignore a wrong value that an earlier release has stored, such as a reserve.time of "7days". */
    if (row->type == MODEL_RETENTION_TIME)
        return topic_reserve_minutes(value) > 0 ? topic_reserve_minutes(value) : NO_RANK;
    if (model_check(row, value, spelt, NULL) == 0)
        value = str_of(spelt);
    else if (row->type != MODEL_NUMBER || !str_to_i64(value, &number))
        value = str_of(row->usual);
    if (row->type == MODEL_SWITCH)
        return str_is(value, "true");
    if (row->type == MODEL_WORD)
        return model_word_index(row->words, value, NULL);
    if (!str_to_i64(value, &number))
        return NO_RANK;
    return number <= 0 && (row->flags & MODEL_ZERO_IS_UNLIMITED) ? INT64_MAX : number;
}

static bool triggers(const struct model_row *row, enum model_trigger when, struct str before,
                     struct str after)
{
    if (when == WHEN_NEVER || str_eq(before, after))
        return false;
    if (row->type == MODEL_TEXT || row->type == MODEL_ROLE_NAMES)
        return true;
    int64_t from = rank_of(row, before), to = rank_of(row, after);
    /* The broker's own retention time may be any, but it is not for ever. */
    if (from == NO_RANK || to == NO_RANK)
        return row->type == MODEL_RETENTION_TIME && from != to && to != RESERVE_FOREVER;
    switch (when) {
    case WHEN_LOWER:
        return to < from;
    case WHEN_HIGHER:
        return to > from;
    case WHEN_BITS_ADDED:
        return (to & ~from) != 0;
    case WHEN_WRITE_BIT_CHANGES:
        return ((to ^ from) & WRITE_BIT) != 0;
    default:
        return to != from;
    }
}

unsigned model_effects(const struct model_row *row, struct str before, struct str after)
{
    before = resolve(row, before);
    after = resolve(row, after);
    return (triggers(row, row->loses, before, after) ? EFFECT_LOSES_MESSAGES : 0) |
           (triggers(row, row->moves, before, after) ? EFFECT_MOVES_KEYS : 0) |
           (triggers(row, row->widens, before, after) ? EFFECT_WIDENS_ACCESS : 0);
}

/* ---- objects ---- */

static bool has_all(const struct json *list, const struct json *wanted)
{
    for (const struct json *item = wanted ? wanted->first : NULL; item; item = item->next) {
        const struct json *same = list ? list->first : NULL;
        while (same && !str_eq(json_str(same), json_str(item)))
            same = same->next;
        if (!same)
            return false;
    }
    return true;
}

static struct str value_in(const struct model_row *row, const struct json *settings)
{
    if (row->id == ROW_RESERVE_TIME &&
        reserve_kept_minutes_of(json_get(settings, model_name(ROW_TOPIC_ATTRIBUTES))) == RESERVE_FOREVER)
        return STR("forever");
    return model_value(row->id, settings);
}

unsigned model_row_effects(const struct model_row *row, const struct json *before, const struct json *after)
{
    if (!row->loses && !row->moves && !row->widens)
        return 0;
    if (row->type != MODEL_ROLE_NAMES)
        return model_effects(row, value_in(row, before), value_in(row, after));
    const struct json *had = model_node(row, before), *gets = model_node(row, after);
    return has_all(had, gets) && has_all(gets, had) ? 0 : model_effects(row, STR(""), STR("others"));
}

/* ---- access rules ---- */

static bool has_same_sources(const struct rule *a, const struct rule *b)
{
    return a->source_count == b->source_count &&
           memcmp(a->sources, b->sources, a->source_count * sizeof *a->sources) == 0;
}

void model_rule_restrict(struct rule *rule, const struct rule *other)
{
    if (rule->allows != other->allows) {
        if (rule->allows)
            *rule = *other;
    } else if (rule->allows) {
        rule->actions &= has_same_sources(rule, other) ? other->actions : 0;
    } else {
        rule->actions |= other->actions;
        rule->source_count = has_same_sources(rule, other) ? rule->source_count : 0;
    }
}

unsigned model_rule_effects(const struct rule *before, const struct rule *after)
{
    static const struct rule none = {.allows = true};
    after = after ? after : &none;
    struct rule both = *after;
    model_rule_restrict(&both, before ? before : &none);
    bool is_same =
        both.allows == after->allows && both.actions == after->actions && has_same_sources(&both, after);
    return is_same ? 0 : EFFECT_WIDENS_ACCESS;
}
